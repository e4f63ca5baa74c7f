//! Checks whether the database and the ID sources fit this node, before it follows links or issues link keys. The
//! checks are repeated until all servers they need have answered.

use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use stint_config::IdSourceKind;
use stint_id_sources::raft::links_spec;
use stint_idgen::{CodeKey, Lane};
use stint_model::ports::coordination::Allocator;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::store_error::StoreError;
use stint_redis::server::RedisServer;
use stint_service::ids::fence::{
    FenceError, check_code_key, check_raft_lane, check_workers, claim_block_lane, same_code_key,
};
use stint_storage::postgres::PgStore;
use stint_storage::postgres::servers::{CheckError, Servers};
use tokio::time::{Instant, sleep};

/// The pause between two attempts.
const BETWEEN_TRIES: Duration = Duration::from_millis(250);
/// How long after the start failed checks aren't logged. The first attempts normally fail, because no server has
/// answered yet.
const QUIET_FOR: Duration = Duration::from_secs(2);

/// How long startup waits for the checks before it continues without them, if the primary is near or missing.
const CHECKED_WITHIN: Duration = Duration::from_secs(3);
/// Finding the primary and checking it take fewer round trips than this.
const ROUND_TRIPS: u32 = 120;
const MOST_TRAVEL_TIME: Duration = Duration::from_secs(22);

/// Returns when startup should no longer wait for the checks.
pub(super) async fn overdue(servers: &Servers) {
    let started = Instant::now();
    sleep(CHECKED_WITHIN).await;
    while started.elapsed() < CHECKED_WITHIN + travel_time(servers) {
        sleep(BETWEEN_TRIES).await;
    }
}

/// The time for the checks' round trips, some of which go to replicas. It is zero unless a primary answers and isn't
/// refused, because otherwise the checks make no progress.
fn travel_time(servers: &Servers) -> Duration {
    if servers.round_trip().is_zero() {
        return Duration::ZERO;
    }
    MOST_TRAVEL_TIME.min(ROUND_TRIPS * servers.longest_round_trip())
}

/// The startup checks of the database and of the sources of link keys.
#[derive(Debug)]
pub(super) struct StartChecks {
    pub(super) servers: Arc<Servers>,
    pub(super) store: Arc<PgStore>,
    pub(super) allocator: Arc<dyn Allocator>,
    pub(super) redis: Option<RedisServer>,
    pub(super) code_key: CodeKey,
    pub(super) sources: Vec<IdSourceKind>,
    /// The time of the start in Unix milliseconds, if a lost or replaced ID source is to be repaired.
    pub(super) repair_at_ms: Option<u64>,
}

/// Why a check failed.
enum Failure {
    /// A server is unreachable. The check is repeated.
    NotYet(String),
    /// A server answered, but doesn't fit this node. Waiting won't help.
    Refused(anyhow::Error),
}

impl StartChecks {
    /// Repeats the checks until all of them pass.
    ///
    /// # Errors
    /// One line that says what doesn't fit.
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let (started, mut last_reason) = (Instant::now(), String::new());
        let mut unchecked = self.sources.as_slice();
        loop {
            match self.once(&mut unchecked).await {
                Ok(()) if last_reason.is_empty() => return Ok(()),
                Ok(()) => {
                    tracing::info!("the database is checked, so this node creates links");
                    return Ok(());
                }
                Err(Failure::Refused(error)) => return Err(error),
                Err(Failure::NotYet(reason)) if reason == last_reason => {}
                Err(Failure::NotYet(_)) if started.elapsed() < QUIET_FOR + travel_time(&self.servers) => {}
                Err(Failure::NotYet(reason)) => {
                    tracing::warn!(reason, "the database can't be checked yet, so this node creates no links");
                    last_reason = reason;
                }
            }
            sleep(BETWEEN_TRIES).await;
        }
    }

    /// Runs the checks once. Removes each source that passes from `unchecked`, so that a retry doesn't repeat its
    /// repair.
    async fn once(&self, unchecked: &mut &[IdSourceKind]) -> Result<(), Failure> {
        if let Some(stored) = self.servers.check().await? {
            same_code_key(&self.code_key, stored)?;
            // From now on the node serves redirects, if necessary with data from replicas.
            self.servers.admit();
        } else if self.servers.status().primary.is_some() {
            self.servers.admit();
        }
        // The deployment ID can be read from a replica, so clicks can be buffered in Redis while the primary is down.
        let id = self.servers.deployment_id().await?;
        if let Some((redis, id)) = self.redis.as_ref().zip(id) {
            redis.set_deployment(id);
        }
        check_code_key(&*self.store, &self.code_key).await?;
        if id.is_none() {
            return Err(Failure::NotYet("the database has no deployment ID yet".to_owned()));
        }
        let repair = self.repair_at_ms.is_some();
        while let Some((source, rest)) = unchecked.split_first() {
            match source {
                IdSourceKind::Raft => {
                    check_raft_lane(&*self.allocator, &*self.store, links_spec(), repair).await?;
                }
                IdSourceKind::Redis => claim_block_lane(&*self.store, Lane::Redis, self.repair_at_ms).await?,
                IdSourceKind::Postgres => claim_block_lane(&*self.store, Lane::Postgres, self.repair_at_ms).await?,
                IdSourceKind::Snowflake => check_workers(&*self.allocator, &*self.store, repair).await?,
            }
            *unchecked = rest;
        }
        Ok(())
    }
}

impl From<CheckError> for Failure {
    fn from(error: CheckError) -> Self {
        let chain = Chain(&error).to_string();
        if error.is_refusal() { Self::Refused(anyhow!(chain)) } else { Self::NotYet(chain) }
    }
}

impl From<FenceError> for Failure {
    fn from(error: FenceError) -> Self {
        let chain = Chain(&error).to_string();
        match error {
            FenceError::Store(StoreError::Refused { .. }) => Self::Refused(anyhow!(chain)),
            FenceError::Allocator(_) | FenceError::Store(_) => Self::NotYet(chain),
            _ => Self::Refused(anyhow!(chain)),
        }
    }
}
