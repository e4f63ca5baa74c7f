//! Tries the connections and checks of a start, for `stint doctor`.
//!
//! **Invariant: nothing is written to the database, the allocators or Redis.**

use std::sync::Arc;
use std::time::Duration;

use stint_allocator::disk::free_bytes;
use stint_config::{Config, IdSourceKind, Role};
use stint_idgen::Lane;
use stint_model::health::database::{Cause, Database, WriteBlocker};
use stint_model::links::ports::click_queue::ClickQueue as _;
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::ports::coordination::{Allocator, Availability as _};
use stint_model::ports::retention_clock::RetentionClock;
use stint_redis::server::RedisServer;
use stint_service::diagnosis::{Contact, Overview};
use stint_service::ids::fence;
use stint_service::ids::fence::{FenceError, same_code_key};
use stint_storage::postgres::PgStore;
use stint_storage::postgres::clicks::PgClickStore;
use stint_storage::postgres::servers::Servers;
use stint_tasks::lifecycle::Tasks;
use tokio::time::timeout;

use super::shortener::{configured_code_key, database_servers, redis_server, timeline_register};
use crate::app::{StartReport, allocators_client, check_start};

/// The timeout for reading the newest Postgres timeline from the allocators or Redis. If no node has stored a timeline
/// yet, the read never returns.
const TIMELINE_WITHIN: Duration = Duration::from_millis(300);
/// The timeout for the whole database check, in case a server hangs between two steps. It is longer than the steps' own
/// timeouts.
const DATABASE_WITHIN: Duration = Duration::from_secs(30);

/// What a node with this configuration would find if it started now.
pub(crate) async fn rehearse_start(config: &Config) -> Overview {
    let database = (!config.ids.only).then(Database::default);
    let mut rehearsal = Rehearsal { config, found: Overview { database, ..Overview::default() } };
    let outcome = Box::pin(rehearsal.run()).await;
    rehearsal.note(outcome);
    rehearsal.found
}

/// A dry run of a node's start. Its methods return an error where a real node would exit.
struct Rehearsal<'a> {
    config: &'a Config,
    found: Overview,
}

impl Rehearsal<'_> {
    async fn run(&mut self) -> anyhow::Result<()> {
        let config = self.config;
        let StartReport { warnings, certificates, .. } = check_start(config, Role::Serve)?;
        self.found.certificates = certificates;
        let allocators = allocators_client(&config.cluster)?;
        if !config.cluster.allocators.is_empty() {
            self.found.contact = Some(Contact::new(allocators.ask_for_leader().await, allocators.is_rejected()));
            self.found = std::mem::take(&mut self.found).with_status_of(&*allocators, SystemClock.unix_ms()).await;
            self.found.never_reached_allocators = !allocators.was_reached();
        }
        if !config.cluster.peers.is_empty() {
            self.found.free_bytes = free_bytes(&config.cluster.data_dir);
        }
        if config.ids.only {
            return Ok(());
        }
        self.found.warnings.extend(warnings);
        let redis = redis_server(config)?;
        if let Some(redis) = &redis {
            let outcome = self.try_redis(redis).await;
            self.note(outcome);
        }
        let trying = timeout(DATABASE_WITHIN, self.try_database(allocators, redis.as_ref())).await;
        trying.unwrap_or_else(|_| Err(anyhow::anyhow!("the database stopped answering while it was checked")))
    }

    fn note(&mut self, outcome: anyhow::Result<()>) {
        self.found.refusals.extend(outcome.err().map(|error| format!("{error:#}")));
    }

    async fn try_redis(&mut self, redis: &RedisServer) -> anyhow::Result<()> {
        self.found.warnings.extend(redis.startup_check().await?.warning());
        let failure = redis.failure();
        self.found.awaits_link_keys =
            failure.is_some() && self.config.ids.sources().all(|source| source == IdSourceKind::Redis);
        self.found.redis = Some(failure.map_or(Ok(()), Err));
        Ok(())
    }

    async fn try_database(&mut self, allocator: Arc<dyn Allocator>, redis: Option<&RedisServer>) -> anyhow::Result<()> {
        let code_key = configured_code_key(self.config)?;
        let newest = match timeline_register(self.config, &allocator, redis, &code_key.fingerprint(), &Arc::default()) {
            Some(register) => timeout(TIMELINE_WITHIN, register.raised_above(0)).await.unwrap_or(0),
            None => 0,
        };
        let (servers, warnings) =
            Servers::rehearse(&database_servers(self.config), code_key.fingerprint(), newest).await?;
        self.found.warnings.extend(warnings);
        match servers.check().await {
            Ok(stored) => {
                stored.map(|stored| same_code_key(&code_key, stored)).transpose()?;
                servers.admit();
            }
            Err(error) if error.is_refusal() => return Err(error.into()),
            Err(_) => {}
        }
        let servers = Arc::new(servers);
        if let Ok(Some(backlog)) = PgClickStore::new(Arc::clone(&servers)).backlog().await {
            self.found.click_delay =
                RetentionClock::new(Arc::new(SystemClock), servers.clone()).stamp().since(backlog.since);
        }
        let database = self.found.database.insert(servers.database(&SystemClock));
        match &self.found.contact {
            Some(Contact::Works) => self.compare_lanes(&*allocator, servers).await?,
            Some(_) => {
                database.write_blocker.get_or_insert(WriteBlocker { cause: Cause::Unconfirmed, detail: String::new() });
            }
            None => {}
        }
        Ok(())
    }

    async fn compare_lanes(&self, allocator: &dyn Allocator, servers: Arc<Servers>) -> Result<(), FenceError> {
        let readers = Tasks::default();
        let store = PgStore::new(servers, &readers);
        for source in self.config.ids.sources() {
            let lane = match source {
                IdSourceKind::Raft => Lane::Raft,
                IdSourceKind::Snowflake => Lane::Reserved,
                IdSourceKind::Redis | IdSourceKind::Postgres => continue,
            };
            match fence::rehearse(allocator, &store, lane).await {
                // Unreachable servers were already reported by the earlier steps.
                Err(FenceError::Allocator(_)) => {}
                Err(FenceError::Store(error)) if error.retryable() => {}
                compared => compared?,
            }
        }
        Ok(())
    }
}
