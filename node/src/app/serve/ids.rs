//! Starts the sources of a node's IDs: blocks for namespaces, Snowflake IDs, and link keys from one source or several.

use std::sync::Arc;

use stint_config::{Config, IdSourceKind};
use stint_id_sources::blocks::{LaneKeys, LaneParts};
use stint_id_sources::fallback::{FallbackKeys, NamedSource};
use stint_id_sources::raft::RaftIds;
use stint_id_sources::snowflake::{CrateGenerators, SnowflakeIds, SnowflakeOptions};
use stint_model::ids::ports::id_source::KeySource;
use stint_model::ports::coordination::Allocator;
use stint_redis::server::RedisServer;
use stint_storage::postgres::PgStore;
use stint_storage::postgres::servers::Servers;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{FallbackMetrics, IdMetrics, Registry, SnowflakeMetrics};

use crate::app::Runtime;
use crate::app::api::{block_options, id_options};

/// What the sources of link keys need. They start after the database was checked.
#[derive(Clone, Debug)]
pub(super) struct IdSources {
    pub(super) label: String,
    pub(super) allocator: Arc<dyn Allocator>,
    pub(super) store: Arc<PgStore>,
    pub(super) servers: Arc<Servers>,
    pub(super) redis: Option<RedisServer>,
    pub(super) snowflakes: Option<Arc<SnowflakeIds>>,
    /// Distinguishes this deployment from others that use the same Redis.
    pub(super) deployment: String,
    pub(super) registry: Registry,
    pub(super) background: Tasks,
}

impl IdSources {
    /// Starts the configured sources. The first one is preferred.
    pub(super) fn start(&self, config: &Config, runtime: &Runtime) -> Arc<dyn KeySource> {
        let mut sources: Vec<NamedSource> =
            config.ids.sources().filter_map(|kind| self.source(kind, config, runtime)).collect();
        match sources.len() {
            1 => sources.remove(0).1,
            _ => Arc::new(FallbackKeys::start(sources, FallbackMetrics::new(&self.registry), &self.background)),
        }
    }

    /// Starts one source. `None` if something that it needs isn't configured, which was checked before.
    fn source(&self, kind: IdSourceKind, config: &Config, runtime: &Runtime) -> Option<NamedSource> {
        let store = Arc::clone(&self.store);
        let source: NamedSource = match kind {
            IdSourceKind::Raft => ("raft", Arc::new(self.raft(config, runtime))),
            IdSourceKind::Redis => {
                let server = self.redis.clone()?;
                ("redis", Arc::new(LaneKeys::redis(server, store, &self.deployment, self.parts(config, runtime))))
            }
            IdSourceKind::Postgres => ("postgres", Arc::new(LaneKeys::postgres(store, self.parts(config, runtime)))),
            IdSourceKind::Snowflake => ("snowflake", Arc::clone(self.snowflakes.as_ref()?) as _),
        };
        Some(source)
    }

    fn raft(&self, config: &Config, runtime: &Runtime) -> RaftIds {
        RaftIds::start(
            Arc::clone(&self.allocator),
            Some(Arc::clone(&self.store) as _),
            id_options(config, self.label.clone()),
            IdMetrics::new(&self.registry, "raft"),
            Arc::clone(&runtime.clock),
            Arc::clone(&runtime.entropy),
            Arc::new(self.background.clone()),
        )
    }

    fn parts(&self, config: &Config, runtime: &Runtime) -> LaneParts {
        LaneParts {
            options: block_options(config),
            timelines: self.servers.timelines(),
            registry: self.registry.clone(),
            clock: Arc::clone(&runtime.clock),
            spawn: Arc::new(self.background.clone()),
        }
    }
}

/// Starts the source of Snowflake IDs, if it is enabled.
pub(super) fn start_snowflakes(
    config: &Config,
    label: &str,
    allocator: &Arc<dyn Allocator>,
    registry: &Registry,
    background: &Tasks,
    runtime: &Runtime,
) -> Option<Arc<SnowflakeIds>> {
    (config.ids.source == IdSourceKind::Snowflake).then(|| {
        Arc::new(SnowflakeIds::start(
            Arc::clone(allocator),
            SnowflakeOptions { label: label.to_owned(), ..SnowflakeOptions::default() },
            Arc::new(CrateGenerators),
            SnowflakeMetrics::new(registry),
            Arc::clone(&runtime.clock),
            Arc::clone(&runtime.entropy),
            background,
        ))
    })
}

/// Starts the source of IDs for all namespaces except `links`.
pub(super) fn start_namespaces(
    config: &Config,
    label: &str,
    allocator: &Arc<dyn Allocator>,
    registry: &Registry,
    background: &Tasks,
    runtime: &Runtime,
) -> Arc<RaftIds> {
    Arc::new(RaftIds::start(
        Arc::clone(allocator),
        None,
        id_options(config, label.to_owned()),
        IdMetrics::new(registry, "raft"),
        Arc::clone(&runtime.clock),
        Arc::clone(&runtime.entropy),
        Arc::new(background.clone()),
    ))
}
