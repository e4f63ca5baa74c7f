//! The health-check query: whether a server is a primary or a replica, its database cluster, and its WAL position.

use std::time::Duration;

use sqlx::{Executor, PgConnection, Row};
use stint_model::health::database::Standbys;
use stint_model::health::warning::Warning;
use tokio::time::Instant;

use super::allowance::Allowance;
use super::record::TimelineRecord;
use crate::postgres::connection::code;

/// Reads everything about a server, with functions that any role may call. It uses the flushed WAL position, because
/// the written one can go back in a crash. The name of a WAL file begins with the timeline, which only a primary can
/// tell.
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

/// The health-check query for a server without WAL functions, such as Amazon Aurora. A primary counts as being on
/// timeline 1.
const CHECK_WITHOUT_LOG: &str = "/* stint check */
SELECT (SELECT system_identifier FROM pg_control_system()) AS system,
       current_setting('transaction_read_only') = 'on' AS read_only,
       current_setting('synchronous_standby_names') <> '' AS synchronous,
       CASE WHEN NOT pg_is_in_recovery() THEN '1' END AS timeline,
       NULL::bigint AS position, NULL::bigint AS received, NULL::integer AS following, false AS paused,
       NULL::float8 AS replay_age,
           (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS unix_ms";

/// The result of one health check of a Postgres server.
#[derive(Clone, Debug)]
pub(super) struct Check {
    /// When the check began.
    pub(super) at: Instant,
    pub(super) answered_at: Instant,
    /// The server's clock.
    pub(super) unix_ms: u64,
    /// On a primary, a description of the session or slot that has held a snapshot for too long, and so blocks vacuum.
    pub(super) old_snapshot: Option<String>,
    pub(super) warnings: Vec<Warning>,
    /// The identity that a cluster shares with its replicas.
    pub(super) system: i64,
    pub(super) role: Role,
    /// Whether the server supports the WAL functions. If not, its timeline, WAL position and lag are unknown.
    pub(super) shows_log: bool,
    /// Whether commits are local, replicated synchronously, or stuck waiting for a standby.
    pub(super) commits: Commits,
    /// On a primary with synchronous replication, how many standbys are needed and how many are connected.
    pub(super) standbys: Option<Standbys>,
    /// On a primary, the connection limit and the insert privilege of the nodes' role.
    pub(super) allowance: Option<Allowance>,
    /// The error with which a primary rejected the last new connection, while the check's older connection still works.
    pub(super) refusal: Option<String>,
    /// The server's timeline record, if this check has read it.
    pub(super) record: Option<TimelineRecord>,
}

/// What the commits of a server wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::postgres) enum Commits {
    /// Commits wait only for the server's own disk.
    #[default]
    Local,
    /// Commits wait for a synchronous standby.
    Replicated,
    /// Commits hang, because the synchronous standby doesn't answer.
    Stuck,
}

/// Writes are refused, because the primary has lost its synchronous standby. Each write would block a connection until
/// a standby is back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("commits wait for a synchronous standby that doesn't answer")]
pub struct StuckCommits;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Role {
    /// The server isn't in recovery.
    Primary {
        timeline: u32,
        /// The WAL position (LSN) that the primary has flushed.
        position: u64,
        /// False if `transaction_read_only` is on.
        writable: bool,
    },
    /// The server is in recovery.
    Replica(Progress),
}

/// The progress of a replica.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Progress {
    /// The WAL position (LSN) that the replica has replayed.
    pub(super) replayed: u64,
    /// The WAL position (LSN) that the replica has received.
    pub(super) received: Option<u64>,
    /// The timeline that the replica streams. `None` if the database role may not see it.
    pub(super) following: Option<u32>,
    /// Whether an operator has paused replay.
    pub(super) paused: bool,
    /// How long ago the last replayed transaction was committed, according to the server's clock.
    pub(super) replay_age: Option<Duration>,
}

/// Identifies a primary by its database cluster and timeline. Connections for writing are checked against it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lineage {
    /// The cluster's system identifier.
    pub(super) system: i64,
    /// The timeline that Postgres reports, without the offset that nodes add after a restore or upgrade.
    pub(super) timeline: u32,
    /// Whether the server supports the WAL functions. Amazon Aurora doesn't.
    pub(super) shows_log: bool,
}

impl Check {
    /// The database cluster and timeline, if the server is a primary.
    pub(super) const fn lineage(&self) -> Option<Lineage> {
        match self.role {
            Role::Primary { timeline, .. } => {
                Some(Lineage { system: self.system, timeline, shows_log: self.shows_log })
            }
            Role::Replica(_) => None,
        }
    }
}

/// Checks the connected server. Returns `None` if it isn't the primary of the database cluster and timeline in
/// `lineage`.
pub(super) async fn check_primary(connection: &mut PgConnection, lineage: Lineage) -> sqlx::Result<Option<Check>> {
    let check = check(connection, lineage.shows_log).await?;
    Ok((check.lineage() == Some(lineage)).then_some(check))
}

/// Whether the server refused a WAL function: as not supported (0A000), because of its settings (55000), or as unknown
/// (42883).
pub(super) fn hides_log(error: &sqlx::Error) -> bool {
    ["0A000", "55000", "42883"].map(Some).contains(&code(error))
}

/// Reads the role of the connected server. With `shows_log`, also reads its timeline and WAL position.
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
        warnings: Vec::new(),
        system: row.try_get("system")?,
        role,
        shows_log,
        commits,
        standbys: None,
        allowance: None,
        refusal: None,
        record: None,
    })
}
