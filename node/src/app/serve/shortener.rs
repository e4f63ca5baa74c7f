//! A shortener with Postgres, Redis and a source of link keys. Startup fails if a dependency rejects the node, for
//! example because of wrong credentials. If a dependency is unreachable, the node starts without it and keeps trying.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use stint_api::http;
use stint_cli::args::ServeArgs;
use stint_config::{Config, DatabaseUrl, IdSourceKind, RedisUrl, Role};
use stint_id_sources::redis_blocks::RedisTimeline;
use stint_idgen::CodeKey;
use stint_idgen::allocator::NamespaceName;
use stint_model::ids::ports::block_store::{POSTGRES_SOURCE, REDIS_SOURCE};
use stint_model::links::ports::click_store::ClickStore;
use stint_model::links::ports::shared_cache::SharedCache;
use stint_model::ports::coordination::{Allocator, Availability};
use stint_model::ports::error_chain::Chain;
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::spawn::Spawn;
use stint_model::ports::timeline::TimelineRegister;
use stint_redis::cache::disabled::NoSharedCache;
use stint_redis::cache::redis::{RedisLinkCache, listen, prefix_of};
use stint_redis::server::RedisServer;
use stint_service::health::Allocators;
use stint_service::links::caches::Tiers;
use stint_service::links::caches::changes::FollowChanges;
use stint_service::links::create::writers::Batching;
use stint_service::tasks::OldChanges;
use stint_service::tasks::changes::follow_changes;
use stint_storage::postgres::PgStore;
use stint_storage::postgres::clicks::PgClickStore;
use stint_storage::postgres::servers::{Adopts, Deployment, MAX_REPLICA_LAG, ServerOptions, Servers};
use stint_tasks::cleanup::keep_clean;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{CacheMetrics, DatabaseMetrics, IdMetrics, Registry};
use tokio::sync::Notify;

use super::checks::{StartChecks, overdue};
use super::deferred_keys::DeferredKeys;
use super::health::{SharedStorage, health};
use super::ids::{IdSources, start_namespaces, start_snowflakes};
use super::{Reserved, ServeNode, label};
use crate::app::Runtime;
use crate::app::api::{IdParts, configured_keys, http_settings};
use crate::app::frontend::Ports;
use crate::app::known_servers::NodeComponents;
use crate::app::limits::rate_limits;
use crate::app::link_settings::LinkSettings;
use crate::app::links::{LinkParts, check_public_host, link_api, local_cache};

/// How many full batches of new links may be on their way to the primary. While one waits for the disk, the next is
/// sent.
const WRITE_BATCHES: usize = 2;

/// Wakes the tasks that read what other nodes announce through Redis.
#[derive(Debug, Default)]
struct Hints {
    changes: Arc<Notify>,
    timeline: Arc<Notify>,
}

/// Starts a node that creates and follows links.
///
/// # Errors
/// One line about the dependency that rejects the node.
pub(super) async fn start_shortener(
    config: &Config,
    allocator: Arc<dyn Allocator>,
    availability: Arc<dyn Availability>,
    registry: Registry,
    args: &ServeArgs,
    runtime: &Runtime,
) -> anyhow::Result<ServeNode> {
    let ports = Ports::bind(config)?;
    let settings = LinkSettings::read(config, ports.address, ports.https_address)?;
    let code_key = configured_code_key(config)?;
    // The code key's fingerprint identifies the deployment. It isn't secret. It stays the same when the database is
    // replaced, so nodes keep the highest Postgres timeline of the old and the new database in the same place.
    let deployment = code_key.fingerprint();
    let (label, background, has_allocators) = (label(&ports), Tasks::default(), !config.cluster.allocators.is_empty());
    let (redis, hints) = open_redis(config, &background).await?;
    let register = timeline_register(config, &allocator, redis.as_ref(), &deployment, &hints.timeline);
    let ours = Deployment { register, code_key: Some(deployment.clone()), adopts: adopts(args) };
    let servers = open_database(config, ours, &registry, &background).await?;
    let store = Arc::new(PgStore::new(Arc::clone(&servers), &background));
    if has_allocators {
        super::witness::start(&allocator, Arc::clone(&servers), Arc::clone(&store), &background);
    }
    let snowflakes = start_snowflakes(config, &label, &allocator, &registry, &background, runtime);
    let sources = IdSources {
        label: label.clone(),
        allocator: Arc::clone(&allocator),
        store: Arc::clone(&store),
        servers: Arc::clone(&servers),
        redis: redis.clone(),
        snowflakes: snowflakes.clone(),
        deployment: deployment.clone(),
        registry: registry.clone(),
        background: background.clone(),
    };
    let keys = start_keys(sources.clone(), config, code_key.clone(), args.repair_ids, runtime).await?;
    let tiers = start_caches(config, sources, hints.changes, runtime);
    let retention = RetentionClock::new(Arc::clone(&runtime.clock), servers.clone());
    let monitor = registry.task("change-cleanup", "delete old changes");
    background.start_endless("change cleanup", keep_clean(OldChanges(store.clone()), retention.clone(), monitor));
    let click_store: Arc<dyn ClickStore> = Arc::new(PgClickStore::new(Arc::clone(&servers)));
    let namespaces = start_namespaces(config, &label, &allocator, &registry, &background, runtime);
    let reserved = Reserved { namespaces: Arc::clone(&namespaces), snowflakes: snowflakes.clone() };
    let known = NodeComponents {
        storage: Some(Arc::new(SharedStorage {
            servers: Arc::clone(&servers),
            keys: Arc::clone(&keys),
            clock: Arc::clone(&runtime.clock),
        })),
        redis: redis.clone(),
        ..NodeComponents::new(label, &registry, has_allocators.then(|| Arc::clone(&availability)))
    };
    let allocators = has_allocators.then(|| Allocators::with_reserved_ids(availability, Arc::new(reserved)));
    let id_parts = IdParts {
        allocator,
        namespaces,
        snowflakes,
        health: health(&servers, &keys, redis.as_ref(), allocators),
        known,
        clients: rate_limits(config, redis.as_ref().zip(Some(deployment.as_str())), &registry, runtime),
        keys: configured_keys(config)?,
        warm: &config.ids.warm,
        settings: http_settings(config, Role::Serve, &ports)?,
        registry: &registry,
        background: &background,
        stopping: ports.stopping(),
    };
    let links = LinkParts {
        code_key: &code_key,
        stores: store.stores(),
        link_keys: keys,
        tiers,
        batching: Batching::Shared(WRITE_BATCHES),
        // The rest of the pool stays free for redirects, new links and reports.
        concurrent_edits: (config.database.pool_size as usize / 4).max(1),
        connections: config.database.pool_size,
        clicks: &config.clicks,
        click_stream: redis,
        retention,
        settings,
        click_store,
    };
    let api = Arc::new(link_api(id_parts, links, runtime).await);
    check_public_host(&api)?;
    let routes = http::router(Arc::clone(&api), stint_pages::routes(&api));
    ServeNode::open(ports, routes, &api.common, background, registry, runtime)
}

pub(super) fn configured_code_key(config: &Config) -> anyhow::Result<CodeKey> {
    let code_key = config.codes.key.as_ref().context("there is no code key: set STINT_CODE_KEY")?;
    code_key.expose().parse().context("the code key (codes.key)")
}

/// Which kind of database may replace the original at this start, according to `--adopt-database` and `--repair-ids`.
const fn adopts(args: &ServeArgs) -> Adopts {
    match (args.repair_ids, args.adopt_database) {
        (true, _) => Adopts::Anything,
        (false, true) => Adopts::Copy,
        (false, false) => Adopts::Nothing,
    }
}

/// The configured Redis server. This doesn't connect to it yet.
///
/// # Errors
/// If its URL is invalid.
pub(in crate::app) fn redis_server(config: &Config) -> anyhow::Result<Option<RedisServer>> {
    let open =
        |url: &RedisUrl| RedisServer::open(url).map_err(|error| anyhow!("Redis (cache.redis_url): {}", Chain(&error)));
    config.cache.redis_url.as_ref().map(open).transpose()
}

/// The configured database servers.
pub(in crate::app) fn database_servers(config: &Config) -> ServerOptions {
    let urls = |urls: &[DatabaseUrl]| urls.iter().map(|url| url.expose().to_owned()).collect();
    ServerOptions {
        primary_urls: urls(&config.database.primary_urls),
        replica_urls: urls(&config.database.replica_urls),
        pool_size: config.database.pool_size,
        max_replica_lag: MAX_REPLICA_LAG,
    }
}

/// Connects to the configured Redis server, and keeps it connected. Fails only if the server rejects the node.
async fn open_redis(config: &Config, background: &Tasks) -> anyhow::Result<(Option<RedisServer>, Hints)> {
    let hints = Hints::default();
    let Some(server) = redis_server(config)? else { return Ok((None, hints)) };
    server.startup_check().await?.log();
    let kept = server.clone();
    background.start_endless("Redis connection", async move { kept.keep_connected().await });
    let woken = vec![Arc::clone(&hints.changes), Arc::clone(&hints.timeline)];
    background.start_endless("change hints", listen(server.clone(), woken));
    Ok((Some(server), hints))
}

/// Where the nodes share the highest Postgres timeline, by which they recognize an old primary: in the allocators, or
/// in Redis if there are none.
pub(super) fn timeline_register(
    config: &Config,
    allocator: &Arc<dyn Allocator>,
    redis: Option<&RedisServer>,
    deployment: &str,
    announced: &Arc<Notify>,
) -> Option<Arc<dyn TimelineRegister>> {
    if config.cluster.allocators.is_empty() {
        Some(Arc::new(RedisTimeline::new(redis?.clone(), deployment, Arc::clone(announced))))
    } else {
        Some(Arc::new(Arc::clone(allocator)))
    }
}

/// Starts watching the database servers. Fails if one of them rejects the node.
async fn open_database(
    config: &Config,
    deployment: Deployment,
    registry: &Registry,
    background: &Tasks,
) -> anyhow::Result<Arc<Servers>> {
    let options = database_servers(config);
    for unreachable in Servers::startup_check(&options).await? {
        tracing::warn!(error = %unreachable, "a database server can't be reached; starting without it");
    }
    let metrics = Arc::new(DatabaseMetrics::new(registry));
    Ok(Arc::new(Servers::start(&options, deployment, metrics, background)?))
}

/// Starts the sources of link keys as soon as the database was checked. If this takes too long, the checks continue in
/// the background.
async fn start_keys(
    sources: IdSources,
    config: &Config,
    code_key: CodeKey,
    repair_ids: bool,
    runtime: &Runtime,
) -> anyhow::Result<Arc<DeferredKeys>> {
    let checks = StartChecks {
        servers: Arc::clone(&sources.servers),
        store: Arc::clone(&sources.store),
        allocator: Arc::clone(&sources.allocator),
        redis: sources.redis.clone(),
        code_key,
        sources: config.ids.sources().collect(),
        repair_at_ms: repair_ids.then(|| runtime.clock.unix_ms()),
    };
    let keys = Arc::new(DeferredKeys::default());
    let (source, registry, background) = (config.ids.source, sources.registry.clone(), sources.background.clone());
    let (config, deferred, runtime) = (config.clone(), Arc::clone(&keys), runtime.clone());
    let servers = Arc::clone(&sources.servers);
    let mut checking = Box::pin(async move {
        checks.run().await?;
        deferred.set_source(sources.start(&config, &runtime));
        anyhow::Ok(())
    });
    let outcome = tokio::select! {
        passed = &mut checking => Some(passed),
        () = overdue(&servers) => None,
    };
    if let Some(passed) = outcome {
        passed?;
    } else {
        report_no_headroom(source, &registry);
        // This task ends only if a check fails. That ends the node.
        background.start_endless("start checks", async move {
            match checking.await {
                Ok(()) => std::future::pending().await,
                Err(error) => tracing::error!(error = %format!("{error:#}"), "the database doesn't fit this node"),
            }
        });
    }
    Ok(keys)
}

/// Sets the headroom metric (how long the reserved link keys will last) to zero, until their source starts and reports
/// it. An alert uses this metric.
fn report_no_headroom(source: IdSourceKind, registry: &Registry) {
    let source = match source {
        IdSourceKind::Raft => "raft",
        IdSourceKind::Redis => REDIS_SOURCE,
        IdSourceKind::Postgres => POSTGRES_SOURCE,
        // Snowflake IDs have no blocks. The metric of their lease starts at zero.
        IdSourceKind::Snowflake => return,
    };
    IdMetrics::new(registry, source).set_headroom(&NamespaceName::links(), Duration::ZERO, true);
}

/// The caches in front of the store, and the tasks that keep them up to date with the change record.
fn start_caches(config: &Config, sources: IdSources, hints: Arc<Notify>, runtime: &Runtime) -> Tiers {
    let IdSources { store, redis, deployment, registry, background, .. } = sources;
    let (local, metrics) = (local_cache(config, runtime), CacheMetrics::new(&registry));
    let has_redis = redis.is_some();
    let shared: Arc<dyn SharedCache> = match redis {
        None => Arc::new(NoSharedCache),
        Some(server) => {
            let (clock, entropy) = (Arc::clone(&runtime.clock), &*runtime.entropy);
            let (stop, prefix) = (background.stopping(), prefix_of(&deployment));
            let (cache, worker) =
                RedisLinkCache::new(server, &prefix, Arc::clone(&local), metrics.clone(), clock, entropy, stop);
            background.start("shared cache", worker);
            Arc::new(cache)
        }
    };
    let changes = FollowChanges::new(store.clone(), Arc::clone(&local), Arc::clone(&shared));
    let progress = changes.progress();
    let following = follow_changes(changes, hints, metrics, Arc::clone(&runtime.clock), background.stopping());
    background.start("changes", following);
    let tiers = Tiers::with_shared_cache(local, shared, progress);
    if has_redis {
        background.start_endless("popular links", tiers.clone().keep_popular_links_shared(store));
    }
    tiers
}
