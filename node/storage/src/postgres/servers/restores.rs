//! Raises the high-water marks of used link keys (the table `lanes`) after the database was restored from a backup,
//! because the old marks are below keys that were issued since.
//!
//! A restored dump is detected by its tables, which are new. A data directory or volume that was rolled back can't be
//! distinguished from a server that was only restarted. So the marks jump after each restart: the longer ago a node
//! last checked the server, the further.

use sqlx::PgConnection;
use stint_idgen::allocator::forgotten_links;
use stint_model::ids::ports::block_store::{POSTGRES_SOURCE, REDIS_SOURCE};

/// The name of the row in `settings` with the last [`MarksLocation`], by which nodes detect a restore or restart.
pub(super) const SETTING: &str = "marks_kept_in";

/// An SQL expression that identifies the table `lanes`: the cluster's system identifier and the table's OID. In a
/// restored dump, it differs.
macro_rules! marks_table {
    () => {
        "(SELECT system_identifier FROM pg_control_system()) || '/' || 'lanes'::regclass::oid"
    };
}
pub(super) use marks_table;

/// Selects the current [`MarksLocation`]: the identity of the table `lanes`, the server's start time, and the time now.
pub(super) const LOCATION: &str = concat!(
    "SELECT ",
    marks_table!(),
    ", extract(epoch FROM pg_postmaster_start_time())::text, (extract(epoch FROM clock_timestamp()) * 1000)::bigint"
);

/// Skips `$1` link keys in the key ranges (*lanes*) of Redis and Postgres, by raising their high-water marks. A missing
/// lane is created with the mark `$2` on the timeline `$3`. Marks that are 0 or missing jump as well, because the first
/// blocks may have been lost.
const JUMP_AHEAD: &str = "
INSERT INTO lanes (lane, source, mark, timeline) VALUES (1, $4, $2, $3), (2, $5, $2, $3)
ON CONFLICT (lane) DO UPDATE SET mark = lanes.mark + $1";

const SAVE_LOCATION: &str = "
INSERT INTO settings (name, value) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value";

/// A fingerprint by which nodes detect a restore or restart: the identity of the table `lanes` and its database
/// cluster, the start time of the server, and when this was recorded.
#[derive(Debug, PartialEq, Eq)]
struct MarksLocation {
    table: String,
    started: String,
    recorded_ms: i64,
}

impl MarksLocation {
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ').map(str::to_owned);
        let (table, started) = (words.next()?, words.next()?);
        Some(Self { table, started, recorded_ms: words.next()?.parse().ok()? })
    }

    /// How many link keys to skip. This is 0 unless the database was restored or restarted since `last` was recorded.
    fn jump_from(&self, last: &Self) -> u64 {
        let since_ms = u64::try_from(self.recorded_ms - last.recorded_ms).unwrap_or(0);
        let restored = self.table != last.table;
        if restored || self.started != last.started { forgotten_links(since_ms, restored) } else { 0 }
    }
}

/// Skips ahead in the link keys that Redis and Postgres issue, if the database was restored or restarted since a node
/// last checked it. This happens once for all nodes. `after_promotions` is how many keys are skipped for the failovers
/// that led to this timeline.
pub(super) async fn jump_if_restored(
    transaction: &mut PgConnection,
    timeline: i32,
    after_promotions: i64,
) -> sqlx::Result<()> {
    let known = sqlx::query_scalar("SELECT value FROM settings WHERE name = $1 FOR UPDATE").persistent(false);
    let known: Option<String> = known.bind(SETTING).fetch_optional(&mut *transaction).await?;
    let current: (String, String, i64) =
        sqlx::query_as(LOCATION).persistent(false).fetch_one(&mut *transaction).await?;
    let current = MarksLocation { table: current.0, started: current.1, recorded_ms: current.2 };
    let jump = match known.as_deref().and_then(MarksLocation::parse) {
        Some(known) => current.jump_from(&known),
        // No location is recorded: the database is new, or was restored from a dump of an older version of Stint.
        None if is_new(transaction).await? => 0,
        None => forgotten_links(0, true),
    };
    if jump > 0 {
        let jump = i64::try_from(jump).unwrap_or(i64::MAX);
        // A failover may have lost a row of `lanes`, so a new row also skips the link keys that a failover skips.
        let first = jump.saturating_add(after_promotions);
        let jumping = sqlx::query(JUMP_AHEAD).persistent(false).bind(jump).bind(first).bind(timeline);
        jumping.bind(REDIS_SOURCE).bind(POSTGRES_SOURCE).execute(&mut *transaction).await?;
        tracing::info!(jump, "the database was restarted or restored: skipping link keys that may have been issued");
    }
    let note = format!("{} {} {}", current.table, current.started, current.recorded_ms);
    sqlx::query(SAVE_LOCATION).persistent(false).bind(SETTING).bind(note).execute(transaction).await?;
    Ok(())
}

/// Whether no source of keys has used the database yet.
async fn is_new(transaction: &mut PgConnection) -> sqlx::Result<bool> {
    sqlx::query_scalar("SELECT NOT EXISTS (SELECT FROM lanes)").persistent(false).fetch_one(transaction).await
}
