//! What a server is: a primary or a replica, of which database cluster, and how far its log is.

use std::time::Duration;

use sqlx::{Executor, PgConnection, Row};
use stint_model::domain::database::Standbys;
use stint_model::domain::warning::Warning;
use tokio::time::Instant;

use super::allowance::Allowance;
use crate::postgres::connection::code;

/// Reads everything about a server, with functions that any role may call. It uses the flushed position of the log,
/// because the written one can go back in a crash. The name of a WAL file begins with the timeline, which only a
/// primary can tell.
const CHECK: &str = "/* stint check */
SELECT pg_is_in_recovery() AS in_recovery,
       (SELECT system_identifier FROM pg_control_system()) AS system,
       current_setting('transaction_read_only') = 'on' AS read_only,
       current_setting('synchronous_standby_names') <> '' AS synchronous,
       CASE WHEN NOT pg_is_in_recovery() THEN substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8) END AS timeline,
       CASE WHEN pg_is_in_recovery() THEN (pg_last_wal_replay_lsn() - '0/0')::bigint
            ELSE (pg_current_wal_flush_lsn() - '0/0')::bigint END AS position,
       (pg_last_wal_receive_lsn() - '0/0')::bigint AS received,
       (SELECT received_tli FROM pg_stat_wal_receiver) AS following,
       CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END AS paused,
       extract(epoch FROM clock_timestamp() - pg_last_xact_replay_timestamp())::float8 AS replay_age,
           (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS unix_ms";

/// The same for a server that doesn't show its log, such as Amazon Aurora. It counts as being on timeline 1.
const CHECK_WITHOUT_LOG: &str = "/* stint check */
SELECT (SELECT system_identifier FROM pg_control_system()) AS system,
       current_setting('transaction_read_only') = 'on' AS read_only,
       current_setting('synchronous_standby_names') <> '' AS synchronous,
       CASE WHEN NOT pg_is_in_recovery() THEN '1' END AS timeline,
       NULL::bigint AS position, NULL::bigint AS received, NULL::integer AS following, false AS paused,
       NULL::float8 AS replay_age,
           (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS unix_ms";

/// The result of a check.
#[derive(Clone, Debug)]
pub(super) struct Check {
    /// When it began.
    pub(super) at: Instant,
    pub(super) answered_at: Instant,
    /// The server's clock.
    pub(super) unix_ms: u64,
    /// Who has held a snapshot for too long, if it is a primary.
    pub(super) old_snapshot: Option<String>,
    pub(super) pooler_warning: Option<Warning>,
    /// The identity that a cluster shares with its replicas.
    pub(super) system: i64,
    /// What the server is.
    pub(super) role: Role,
    /// Whether it shows its log. If not, its timeline, position and lag are unknown.
    pub(super) shows_log: bool,
    /// What its commits wait for.
    pub(super) commits: Commits,
    /// The replicas for which they wait, if it is a primary.
    pub(super) standbys: Option<Standbys>,
    /// What it allows the nodes, if it is a primary.
    pub(super) allowance: Option<Allowance>,
    /// Why it has refused a newer connection than that of the check, if it is a primary.
    pub(super) refusal: Option<String>,
}

/// What the commits of a server wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::postgres) enum Commits {
    /// Only its own disk.
    #[default]
    Local,
    /// A synchronous standby.
    Replicated,
    /// A synchronous standby that doesn't answer.
    Stuck,
}

/// The primary has no synchronous standby. Each further change would occupy a connection on it until it has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("commits wait for a synchronous standby that doesn't answer")]
pub struct StuckCommits;

/// What a server is.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Role {
    /// It isn't in recovery.
    Primary {
        timeline: u32,
        /// How far it has flushed its log.
        position: u64,
        /// Whether it takes writes.
        writable: bool,
    },
    /// It is in recovery.
    Replica(Progress),
}

/// The progress of a replica.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Progress {
    /// How far it has replayed the log.
    pub(super) replayed: u64,
    /// How far it has received the log.
    pub(super) received: Option<u64>,
    /// The timeline that it receives, if the role may see it.
    pub(super) following: Option<u32>,
    /// Whether an operator has paused replay.
    pub(super) paused: bool,
    /// How long ago the last replayed transaction was committed, according to the server's clock.
    pub(super) replay_age: Option<Duration>,
}

/// What identifies the primary that a connection must lead to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lineage {
    /// The cluster's system identifier.
    pub(super) system: i64,
    /// The timeline, as Postgres counts it.
    pub(super) timeline: u32,
    /// As in [`Check::shows_log`].
    pub(super) shows_log: bool,
}

impl Check {
    /// The lineage, if the server is a primary.
    pub(super) const fn lineage(&self) -> Option<Lineage> {
        match self.role {
            Role::Primary { timeline, .. } => {
                Some(Lineage { system: self.system, timeline, shows_log: self.shows_log })
            }
            Role::Replica(_) => None,
        }
    }
}

/// Checks the connected server. Returns `None` if it isn't the primary of this lineage.
pub(super) async fn check_primary(connection: &mut PgConnection, lineage: Lineage) -> sqlx::Result<Option<Check>> {
    let check = check(connection, lineage.shows_log).await?;
    Ok((check.lineage() == Some(lineage)).then_some(check))
}

/// Whether the server refused a function that reads its log: as not supported (0A000), because of its settings (55000),
/// or as unknown (42883).
pub(super) fn hides_log(error: &sqlx::Error) -> bool {
    ["0A000", "55000", "42883"].map(Some).contains(&code(error))
}

/// Reads the role of the connected server. With `shows_log`, also reads its timeline and the position of its log.
pub(super) async fn check(connection: &mut PgConnection, shows_log: bool) -> sqlx::Result<Check> {
    let at = Instant::now();
    // Not prepared, so that nothing is left in the session and PgBouncer can share it.
    let row = connection.fetch_one(sqlx::raw_sql(if shows_log { CHECK } else { CHECK_WITHOUT_LOG })).await?;
    let unsigned = |value: i64| u64::try_from(value).unwrap_or(0);
    let position = row.try_get::<Option<i64>, _>("position")?.map_or(0, unsigned);
    let role = match row.try_get::<Option<&str>, _>("timeline")? {
        Some(timeline) => Role::Primary {
            timeline: u32::from_str_radix(timeline, 16).map_err(|error| sqlx::Error::Decode(Box::new(error)))?,
            position,
            writable: !row.try_get::<bool, _>("read_only")?,
        },
        None => Role::Replica(Progress {
            replayed: position,
            received: row.try_get::<Option<i64>, _>("received")?.map(unsigned),
            following: row.try_get::<Option<i32>, _>("following")?.and_then(|timeline| timeline.try_into().ok()),
            paused: row.try_get("paused")?,
            replay_age: row
                .try_get::<Option<f64>, _>("replay_age")?
                .and_then(|seconds| Duration::try_from_secs_f64(seconds.max(0.0)).ok()),
        }),
    };
    let commits = if row.try_get("synchronous")? { Commits::Replicated } else { Commits::Local };
    Ok(Check {
        at,
        answered_at: Instant::now(),
        unix_ms: unsigned(row.try_get("unix_ms")?),
        old_snapshot: None,
        pooler_warning: None,
        system: row.try_get("system")?,
        role,
        shows_log,
        commits,
        standbys: None,
        allowance: None,
        refusal: None,
    })
}
