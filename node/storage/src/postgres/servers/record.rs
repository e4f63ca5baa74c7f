//! What a database records about the servers and timelines on which nodes have used it.
//!
//! **Invariant: an answer belongs to the timeline that is recorded on the server that gave it.** A replica can have
//! commits that the primary lacks, after a failover or a recovery. Its position doesn't show that for long, because the
//! primary soon writes past it. But it never gets the row `timeline` of `settings` that nodes write on the new primary.

use std::sync::Arc;

use sqlx::{PgConnection, Row as _};
use stint_model::health::database::LossyFailover;

use super::succession::Recorded;
use super::{lossy_failover, restores};
use crate::postgres::connection::{code, fetch_unless_locked};

/// How many link keys are skipped after each promotion of a replica: more than a lagging replica may have missed.
pub(in crate::postgres) const JUMP: i64 = 1 << 28;

/// What stands in place of the code key's fingerprint while `stint move` fills the database. Older releases may print
/// it as the fingerprint.
pub(in crate::postgres) const MOVING: &str = "none yet (`stint move` has not finished)";

/// Takes the advisory lock under which nodes record timelines. Its number is arbitrary. Without the time limit, a
/// transaction would stay on the server after its node has given up.
const LOCK: &str = "SET LOCAL lock_timeout = '4s'; SELECT pg_advisory_xact_lock(495875550836)";

/// Selects a server's [`TimelineRecord`].
pub(in crate::postgres) const READ_RECORD: &str = "SELECT value FROM settings WHERE name = 'timeline'";

/// Selects a [`Record`]. It includes the timeline in `lanes`, because older releases record it only there. `$1` is
/// [`restores::SETTING`], and `$2` is [`lossy_failover::SETTING`].
const READ: &str = concat!(
    "SELECT (SELECT value FROM settings WHERE name = 'code_key') AS code_key,
            (SELECT value FROM settings WHERE name = 'system_identifier') AS required_system,
            (SELECT value FROM settings WHERE name = 'timeline') AS timeline,
            (SELECT value FROM settings WHERE name = $2) AS lossy_failover,
            (SELECT max(timeline) FROM lanes WHERE lane IN (1, 2)) AS lanes_timeline,
            EXISTS (SELECT FROM lanes) AS has_lanes,
            (SELECT split_part(value, ' ', 1) FROM settings WHERE name = $1) <> ",
    restores::marks_table!(),
    " AS was_moved"
);

/// Stores the setting `timeline`. Its value is the timeline (`$1`), its offset (`$2`), and when it began (`$3`, or
/// now).
const WRITE: &str = "
INSERT INTO settings (name, value)
VALUES ('timeline', concat_ws(' ', $1, $2, coalesce($3, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)))
ON CONFLICT (name) DO UPDATE SET value = excluded.value RETURNING split_part(value, ' ', 3)::bigint, value";

/// A promoted replica may not know the last blocks of link keys that the database recorded or issued. So the high-water
/// marks of used keys jump ahead, once for each timeline. A mark of 0 jumps as well, because the first blocks may be
/// missing. On timeline 1, there was no promotion yet. In a copy of the database, the rows of `lanes` may be on a
/// higher timeline than the server.
const JUMP_MARKS: &str = "
UPDATE lanes SET mark = mark + $2, timeline = $1 WHERE lane IN (1, 2) AND timeline <> $1";

/// The row `timeline` of `settings`: a number, its offset, and when the timeline began. Compare the whole value, because
/// two promoted replicas can have the same number. It is empty if the server has no such row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TimelineRecord(Arc<str>);

/// What nodes have recorded in the tables `settings` and `lanes` about their use of this database.
#[derive(Debug, sqlx_macros::FromRow)]
pub(super) struct Record {
    /// The fingerprint of the code key with which the database was first used.
    pub(super) code_key: Option<String>,
    /// The system identifier that the operator requires.
    pub(super) required_system: Option<String>,
    was_moved: Option<bool>,
    timeline: Option<String>,
    lossy_failover: Option<String>,
    lanes_timeline: Option<i32>,
    has_lanes: bool,
}

impl TimelineRecord {
    pub(super) fn new(value: Option<&str>) -> Self {
        Self(value.unwrap_or_default().into())
    }

    /// Reads the connected server's record. `None` if that is impossible for now, as while the table is locked.
    pub(super) async fn read(connection: &mut PgConnection) -> sqlx::Result<Option<Self>> {
        match fetch_unless_locked(connection, READ_RECORD).await {
            Ok(rows) => Ok(Some(Self::new(rows.first().map(|row| row.try_get(0)).transpose()?))),
            // There is no such table, or the role can't read it.
            Err(error) if code(&error).is_some_and(|code| code.starts_with("42")) => Ok(Some(Self::default())),
            Err(sqlx::Error::Database(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether a server on which [`Self::read`] has `found` this is another server than the one with this record. A
    /// table that is locked or unreadable proves nothing.
    pub(super) fn is_contradicted_by(&self, found: Option<&Self>) -> bool {
        found.is_some_and(|found| found.number() > 0 && found != self)
    }

    /// The timeline, including its offset, or 0.
    pub(super) fn number(&self) -> u32 {
        self.0.split(' ').next().and_then(|number| number.parse().ok()).unwrap_or(0)
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }
}

impl Record {
    /// Reads what nodes have recorded about their use of this database. Returns `None` if the database has no schema.
    /// The statements are unnamed for connection poolers, so they need a transaction.
    pub(super) async fn read(transaction: &mut PgConnection) -> sqlx::Result<Option<Self>> {
        let has_schema = sqlx::query_scalar("SELECT to_regclass('lanes') IS NOT NULL").persistent(false);
        let has_schema: bool = has_schema.fetch_one(&mut *transaction).await?;
        if !has_schema {
            return Ok(None);
        }
        let read = sqlx::query_as(READ).persistent(false).bind(restores::SETTING).bind(lossy_failover::SETTING);
        read.fetch_optional(transaction).await
    }

    pub(super) fn lossy_failover(&self) -> Option<LossyFailover> {
        lossy_failover::parse(self.lossy_failover.as_deref()?)
    }

    pub(super) fn timeline_record(&self) -> TimelineRecord {
        TimelineRecord::new(self.timeline.as_deref())
    }

    /// Parses the stored settings: on which timeline nodes last used the database, and whether it was moved since.
    pub(super) fn recorded(&self) -> Recorded {
        let word = |at: usize| self.timeline.as_deref()?.split(' ').nth(at)?.parse::<i64>().ok();
        let number = |found: Option<i64>| found.and_then(|found| u32::try_from(found).ok()).unwrap_or(0);
        Recorded {
            was_moved: self.was_moved,
            has_lanes: self.has_lanes,
            offset: number(word(1)),
            timeline: number(word(0).max(self.lanes_timeline.map(i64::from))),
            began: word(2),
        }
    }
}

/// Waits until no other node is recording a timeline.
pub(super) async fn lock(transaction: &mut PgConnection) -> sqlx::Result<()> {
    sqlx::raw_sql(LOCK).execute(transaction).await.map(drop)
}

/// Records that the database is used on this timeline, and skips the link keys whose use a failover or restore may have
/// lost. Returns when the timeline began, and its record.
pub(super) async fn write(
    transaction: &mut PgConnection,
    before: &Recorded,
    timeline: u32,
    offset: u32,
) -> sqlx::Result<(Option<i64>, TimelineRecord)> {
    let write = sqlx::query_as(WRITE).persistent(false).bind(i64::from(timeline)).bind(i64::from(offset));
    let write = write.bind(before.began.filter(|_| before.timeline == timeline));
    let (began, value): (_, String) = write.fetch_one(&mut *transaction).await?;
    let jump = if timeline > 1 { JUMP * i64::from(before.promotions_to(timeline)) } else { 0 };
    let timeline = i32::try_from(timeline).unwrap_or(i32::MAX);
    sqlx::query(JUMP_MARKS).persistent(false).bind(timeline).bind(jump).execute(&mut *transaction).await?;
    restores::jump_if_restored(transaction, timeline, jump).await?;
    Ok((began, TimelineRecord::new(Some(&value))))
}
