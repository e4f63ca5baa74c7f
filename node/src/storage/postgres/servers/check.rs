//! What a server is: a primary or a replica, of which database cluster, and how far its log is.

use std::time::Duration;

use sqlx::{Executor, PgConnection, Row};
use tokio::time::Instant;

/// Reads everything about a server, with functions that any role may call. It uses the flushed position of the log,
/// because the written one can go back in a crash. The name of a WAL file begins with the timeline, which only a
/// primary can tell.
const CHECK: &str = "
SELECT pg_is_in_recovery() AS in_recovery,
       (SELECT system_identifier FROM pg_control_system()) AS system,
       current_setting('transaction_read_only') = 'on' AS read_only,
       CASE WHEN NOT pg_is_in_recovery() THEN substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8) END AS timeline,
       CASE WHEN pg_is_in_recovery() THEN (pg_last_wal_replay_lsn() - '0/0')::bigint
            ELSE (pg_current_wal_flush_lsn() - '0/0')::bigint END AS position,
       (pg_last_wal_receive_lsn() - '0/0')::bigint AS received,
       (SELECT received_tli FROM pg_stat_wal_receiver) AS following,
       CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END AS paused,
       extract(epoch FROM clock_timestamp() - pg_last_xact_replay_timestamp())::float8 AS replay_age";

/// The result of a check.
#[derive(Clone, Debug)]
pub(super) struct Check {
    /// When it began.
    pub(super) at: Instant,
    /// The identity that a cluster shares with its replicas.
    pub(super) system: i64,
    /// What the server is.
    pub(super) role: Role,
}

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
    /// The timeline.
    pub(super) timeline: u32,
}

impl Check {
    /// The lineage, if the server is a primary.
    pub(super) const fn lineage(&self) -> Option<Lineage> {
        match self.role {
            Role::Primary { timeline, .. } => Some(Lineage { system: self.system, timeline }),
            Role::Replica(_) => None,
        }
    }
}

/// The lineage of the server that a connection leads to. `None` if it isn't a primary.
pub(super) async fn read_lineage(connection: &mut PgConnection) -> sqlx::Result<Option<Lineage>> {
    Ok(check(connection).await?.lineage())
}

/// Reads the role and log position of the connected server.
pub(super) async fn check(connection: &mut PgConnection) -> sqlx::Result<Check> {
    let at = Instant::now();
    // Not prepared, so that nothing is left in the session and PgBouncer can share it.
    let row = connection.fetch_one(sqlx::raw_sql(CHECK)).await?;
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
    Ok(Check { at, system: row.try_get("system")?, role })
}
