//! Tracks which server is the primary, and which replicas can be read.
//!
//! Each server is checked twice a second. A server is written to only if it accepts writes, belongs to this database,
//! and is on the highest timeline that any node has seen. A replica is read only if it has the primary's history, and
//! isn't too far behind. `servers/rules.rs` has each rule and its reason. Callers run their own statements, and report
//! failures to this module.

mod address;
mod admission;
mod allowance;
mod check;
mod deployment_id;
mod distance;
mod failed_writes;
mod lag;
mod logins;
mod lossy_failover;
mod parameters;
mod pool;
mod pooler;
mod primary;
mod probe;
mod probe_error;
mod reasons;
mod record;
mod rehearsal;
mod restores;
mod rotation;
mod rules;
mod search_path;
mod sequences;
mod server;
mod snapshots;
mod standbys;
mod startup_check;
mod state;
mod status;
mod succession;
mod tracker;
mod watch;
mod writable;

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

pub use admission::CheckError;
use admission::NotAdmitted;
pub(super) use check::Commits;
pub use check::StuckCommits;
use failed_writes::FailedWrites;
pub(super) use pool::Pool;
pub use primary::Deployment;
pub use probe_error::ProbeError;
use reasons::PrimaryLost;
pub(super) use record::{JUMP, MOVING, READ_RECORD};
pub(super) use rotation::ReadReplica;
use server::Server;
use sqlx::postgres::PgConnectOptions;
pub use status::{NoPrimary, ServersStatus};
use stint_model::ports::retention_clock::DatabaseClock;
use stint_model::ports::spawn::Spawn;
use stint_model::ports::store_error::StoreError;
use stint_telemetry::metrics::DatabaseMetrics;
pub use succession::Adopts;
use tokio::sync::watch as channel;
use tracker::Tracker;
pub(super) use writable::{Writable, connect_writable};

use super::failed;

/// The maximum lag of a replica, unless it is configured otherwise. Caches remember changes for twice as long.
pub const MAX_REPLICA_LAG: Duration = Duration::from_secs(30);

/// The configured servers and limits.
#[derive(Clone)]
pub struct ServerOptions {
    /// Servers that may be the primary, one URL each.
    pub primary_urls: Vec<String>,
    /// Read replicas, one URL each.
    pub replica_urls: Vec<String>,
    /// The maximum number of connections to each server, besides the one that checks it.
    pub pool_size: u32,
    /// The maximum lag of a replica that is read.
    pub max_replica_lag: Duration,
}

/// The database servers, which background tasks check regularly.
#[derive(Debug)]
pub struct Servers {
    tracker: Arc<Tracker>,
    next: AtomicUsize,
    is_watched: bool,
    is_admitted: AtomicBool,
    pub(super) failed_writes: FailedWrites,
}

/// The primary of one timeline.
#[derive(Debug)]
pub struct Primary {
    pub(super) pool: Pool,
    /// The primary's Postgres timeline, plus the offset that keeps it rising after a restore or upgrade.
    pub(super) timeline: u32,
}

impl std::fmt::Debug for ServerOptions {
    /// Omits the URLs, because they contain passwords.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServerOptions")
            .field("primary_urls", &self.primary_urls.len())
            .field("replica_urls", &self.replica_urls.len())
            .field("pool_size", &self.pool_size)
            .field("max_replica_lag", &self.max_replica_lag)
            .finish()
    }
}

impl ServerOptions {
    /// All configured servers, each once. Replicas have the numbers from 1 on, followed by the others.
    fn servers(&self) -> Result<Vec<Server>, ProbeError> {
        let replicas = self.replica_urls.len();
        let primaries = (replicas + 1..).zip(&self.primary_urls).map(|(number, url)| (number, url, true));
        let replicas = (1..).zip(&self.replica_urls).map(|(number, url)| (number, url, false));
        let mut servers: Vec<Server> = Vec::new();
        for (number, url, may_be_primary) in primaries.chain(replicas) {
            let server = Server::parse(url, may_be_primary, number)?;
            if !servers.iter().any(|known| known.is_same_as(&server)) {
                servers.push(server);
            }
        }
        Ok(servers)
    }
}

impl Servers {
    /// Checks the URLs and reads the files that they name.
    ///
    /// # Errors
    /// If a URL or a file can't be used.
    pub fn check_options(options: &ServerOptions) -> Result<(), ProbeError> {
        options.servers().map(drop)
    }

    /// Checks each server once, before anything is started. Returns the errors of unreachable servers, which may
    /// recover.
    ///
    /// # Errors
    /// If a server rejects this node, or a URL can't be used.
    pub async fn startup_check(options: &ServerOptions) -> Result<Vec<ProbeError>, ProbeError> {
        let remarks = startup_check::startup_check(&options.servers()?).await?;
        for warning in remarks.warnings {
            tracing::warn!("{warning}");
        }
        Ok(remarks.unreachable)
    }

    /// Starts watching the servers. This doesn't wait for them, and unreachable ones are checked again.
    ///
    /// # Errors
    /// If a URL can't be used.
    pub fn start(
        options: &ServerOptions,
        deployment: Deployment,
        metrics: Arc<DatabaseMetrics>,
        spawn: &dyn Spawn,
    ) -> Result<Self, ProbeError> {
        let servers = options.servers()?;
        let tracker = Arc::new(Tracker::new(servers, options.pool_size, options.max_replica_lag, Some(metrics)));
        let choosing = primary::choose(Arc::clone(&tracker), deployment, spawn.stopping());
        spawn.spawn("database primary", Box::pin(choosing));
        for index in 0..tracker.servers.len() {
            let watching = watch::watch(Arc::clone(&tracker), index, spawn.stopping());
            spawn.spawn("database watch", Box::pin(watching));
        }
        Ok(Self::watched(tracker))
    }

    fn watched(tracker: Arc<Tracker>) -> Self {
        Self {
            tracker,
            next: AtomicUsize::new(0),
            is_watched: true,
            is_admitted: AtomicBool::new(false),
            failed_writes: FailedWrites::default(),
        }
    }

    /// One server, which is used as the primary without a check.
    ///
    /// # Errors
    /// [`StoreError`], if the URL can't be used.
    pub fn single(url: &str, pool_size: u32) -> Result<Self, StoreError> {
        let options: PgConnectOptions = url.parse().map_err(failed("read the database's URL"))?;
        let pool = Pool::new(options.application_name("stint node"), pool_size, None);
        let tracker = Tracker::new(Vec::new(), pool_size, MAX_REPLICA_LAG, None);
        tracker.install(Some(Primary { pool, timeline: 1 }));
        Ok(Self { is_watched: false, is_admitted: AtomicBool::new(true), ..Self::watched(Arc::new(tracker)) })
    }

    /// The primary, if one is known and [`Servers::admit`] has allowed reads and writes.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`], immediately.
    pub(super) fn primary(&self) -> Result<Arc<Primary>, StoreError> {
        let missing = || StoreError::Unavailable { operation: "find the primary", source: Arc::new(self.no_primary()) };
        if !self.is_admitted() {
            return Err(StoreError::Unavailable { operation: "find the primary", source: Arc::new(NotAdmitted) });
        }
        self.tracker.primary().ok_or_else(missing)
    }

    /// The primary, unless its commits are stuck.
    ///
    /// # Errors
    /// [`StoreError`], immediately.
    pub(super) fn writable_primary(&self) -> Result<Arc<Primary>, StoreError> {
        let primary = self.primary().map_err(|error| match error {
            StoreError::Unavailable { operation, source } if self.tracker.state().denies_writes() => {
                StoreError::Refused { operation, is_about_values: false, source }
            }
            error => error,
        })?;
        if self.commits() == Commits::Stuck {
            return Err(StoreError::Unavailable { operation: "write to the primary", source: Arc::new(StuckCommits) });
        }
        Ok(primary)
    }

    /// Whether the primary's commits are local, replicated synchronously, or stuck waiting for a standby.
    pub(super) fn commits(&self) -> Commits {
        self.tracker.commits()
    }

    /// Records the outcome of a replica read in the metrics. A timeout isn't counted as a failure, because long reports
    /// fall back to the primary.
    pub(super) fn note_replica_read(&self, error: Option<&sqlx::Error>) {
        if let Some(metrics) = self.tracker.metrics.as_ref().filter(|_| !error.is_some_and(concerns_server)) {
            metrics.replica_reads.note_error(error.map(ToString::to_string));
        }
    }

    /// Reports that a statement on the primary failed. The server is checked again immediately. If it is down or no
    /// longer accepts writes, there is no primary until it answers.
    pub(super) fn report_failure(&self, primary: &Primary, error: &sqlx::Error) {
        if !self.is_watched || !concerns_server(error) {
            return;
        }
        // An immediate check needs a new login. If callers wait because logins are slow, that check would be slow too,
        // and the pool would be replaced again and again, before its own logins finish. The regular checks notice a
        // server that is down or hangs.
        if matches!(error, sqlx::Error::PoolTimedOut) {
            return;
        }
        let mut state = self.tracker.state();
        // A late error from a replaced primary says nothing about the current one.
        let in_use = state.current.filter(|_| state.timeline == primary.timeline);
        let Some(index) = in_use else { return };
        if fails_every_statement(error) {
            self.tracker.drop_primary(&mut state, &PrimaryLost::StatementFailed(error.to_string()));
        }
        drop(state);
        self.tracker.servers[index].wake.notify_one();
    }

    /// The timeline of the primary, with notifications of changes. `None` while there is no primary.
    pub fn timelines(&self) -> channel::Receiver<Option<u32>> {
        self.tracker.timelines()
    }
}

impl DatabaseClock for Servers {
    fn database_ms(&self) -> Option<u64> {
        self.tracker.state().database_ms()
    }
}

/// Whether an error is about the server, not about the statement.
fn concerns_server(error: &sqlx::Error) -> bool {
    match error {
        sqlx::Error::Database(error) => error.code().is_some_and(|code| {
            // Read-only, connection lost, out of resources, shutting down or starting.
            code == "25006" || ["08", "53", "57P", "58"].iter().any(|class| code.starts_with(class))
        }),
        sqlx::Error::Io(_) | sqlx::Error::Protocol(_) | sqlx::Error::PoolTimedOut | sqlx::Error::Tls(_) => true,
        _ => false,
    }
}

/// Whether the next statement would fail in the same way.
fn fails_every_statement(error: &sqlx::Error) -> bool {
    match error {
        sqlx::Error::Database(error) => error.code().is_some_and(|code| code == "25006"),
        sqlx::Error::Io(error) => error.kind() == std::io::ErrorKind::ConnectionRefused,
        _ => false,
    }
}
