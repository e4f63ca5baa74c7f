//! Builds the API that every node has from the adapters of a role.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::http::StatusCode;
use metrics::Counter;
use stint_api::diagnosis::export_findings;
use stint_api::http::access::sessions::Sessions;
use stint_api::http::limits::LimitedClients;
use stint_api::http::limits::capacity::Capacity;
use stint_api::http::state::{HttpSettings, IdApi, RequestIds};
use stint_api::problem::Failures;
use stint_config::{Config, Role};
use stint_id_sources::blocks::BlockOptions;
use stint_id_sources::raft::{RaftIdOptions, RaftIds};
use stint_id_sources::snowflake::SnowflakeIds;
use stint_idgen::KeyCodec;
use stint_idgen::allocator::NamespaceName;
use stint_model::access::ApiKeyHash;
use stint_model::ids::ports::id_source::NamespaceSource;
use stint_model::ports::coordination::Allocator;
use stint_model::ports::entropy::random_128;
use stint_model::ports::spawn::Spawn;
use stint_service::access::audit::AuditLog;
use stint_service::access::keys::{ConfiguredKeys, IdentifyCallers, ManageKeys};
use stint_service::access::keys_file::KeysFile;
use stint_service::access::known_people::KnownPeople;
use stint_service::diagnosis::InspectCluster;
use stint_service::health::{Health, Optional};
use stint_service::ids::allocators::OperateAllocators;
use stint_service::ids::decode::DecodeIds;
use stint_service::ids::issue::IssueIds;
use stint_service::ids::namespaces::ManageNamespaces;
use stint_service::ids::patterns::ManagePatterns;
use stint_service::ids::pools::ManagePools;
use stint_service::ids::warm_up::WarmUp;
use stint_service::ids::workers::LeaseWorkers;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::losses::DroppedWork;
use stint_telemetry::metrics::{FindingMetrics, HttpMetrics, KeyMetrics, LinkMetrics, Registry, SignInMetrics};
use tokio_util::sync::CancellationToken;

use super::Runtime;
use super::brand::{brand, languages};
use super::frontend::Ports;
use super::known_servers::NodeComponents;
use super::own_worker::OwnWorker;

/// How long a request for IDs waits for a new block before it is answered with 503.
pub(super) const ID_PATIENCE: Duration = Duration::from_secs(2);

/// The optional parts of the ID API, which only a node with a database has.
pub(super) struct DatabaseParts {
    pub(super) keys: Arc<ManageKeys>,
    pub(super) people: Arc<KnownPeople>,
    pub(super) codec: Arc<KeyCodec>,
    pub(super) audit: AuditLog,
}

/// What the API of every node is built from.
pub(super) struct IdParts<'a> {
    pub(super) allocator: Arc<dyn Allocator>,
    /// The source of IDs for the namespaces that clients create.
    pub(super) namespaces: Arc<RaftIds>,
    /// The source of Snowflake IDs, if they are enabled.
    pub(super) snowflakes: Option<Arc<SnowflakeIds>>,
    pub(super) health: Health,
    pub(super) known: NodeComponents,
    pub(super) clients: LimitedClients,
    pub(super) keys: ConfiguredKeys,
    /// The namespaces whose IDs the node reserves at startup, before their first request (`ids.warm`).
    pub(super) warm: &'a [NamespaceName],
    pub(super) settings: HttpSettings,
    pub(super) registry: &'a Registry,
    pub(super) background: &'a Tasks,
    /// Cancelled when the servers stop.
    pub(super) stopping: CancellationToken,
}

/// The admin key and the file of keys, if they are configured.
pub(super) fn configured_keys(config: &Config) -> anyhow::Result<ConfiguredKeys> {
    let open = |file: &String| KeysFile::open(Path::new(file)).map(Arc::new);
    let file = config.auth.keys_path.as_ref().map(open).transpose().context("the API keys (auth.keys_path)")?;
    Ok(ConfiguredKeys { admin: config.auth.admin_key.as_ref().map(|key| ApiKeyHash::of(key.expose())), file })
}

fn start_failure_log(registry: &Registry, background: &Tasks, allocator: Arc<dyn Allocator>) -> Arc<Failures> {
    let failures = Arc::new(Failures::new(registry));
    let (reported, stop) = (Arc::clone(&failures), background.stopping());
    background.start("failure log", async move { reported.report(&*allocator, stop).await });
    failures
}

/// Builds the API that every node has.
pub(super) fn id_api(
    parts: IdParts<'_>,
    database: Option<DatabaseParts>,
    sessions: Sessions,
    runtime: &Runtime,
) -> IdApi {
    let clock = || Arc::clone(&runtime.clock);
    let people = database.as_ref().map(|database| Arc::clone(&database.people));
    let (keys, codec, audit) = match database {
        Some(DatabaseParts { keys, codec, audit, .. }) => (Some(keys), Some(codec), audit),
        None => (None, None, AuditLog { store: None, clock: clock(), dropped: Counter::noop() }),
    };
    let IdParts { allocator, registry, background, .. } = parts;
    let namespaces: Arc<dyn NamespaceSource> = parts.namespaces.clone();
    runtime.traces.count_dropped_in(registry.loss(DroppedWork::Spans));
    let failures = start_failure_log(registry, background, Arc::clone(&allocator));
    let key_metrics = KeyMetrics::new(registry);
    if let Some(file) = parts.keys.file.clone() {
        background.start_endless("keys file", file.watch(key_metrics.clone()));
    }
    let mut health = parts.health;
    if !parts.warm.is_empty() {
        let warm_up = WarmUp::default();
        background.start_endless("warm-up", warm_up.clone().run(Arc::clone(&namespaces), parts.warm.to_vec()));
        // On a node with links, the warm-up doesn't delay readiness, because redirects need no IDs.
        health = if codec.is_some() { health.with(Optional(warm_up)) } else { health.with(warm_up) };
    }
    if let Some(worker) = parts.snowflakes.clone().map(OwnWorker) {
        health = if codec.is_some() { health.with(Optional(worker)) } else { health.with(worker) };
    }
    let known =
        NodeComponents { namespaces: Some(parts.namespaces), snowflakes: parts.snowflakes.clone(), ..parts.known };
    // Every node exports the same series, so that sums over a fleet have a value.
    drop(LinkMetrics::new(registry));
    let cluster = Arc::new(InspectCluster::new(Arc::new(known), allocator.clone(), health.clone(), clock()));
    background.start_endless("finding metrics", export_findings(Arc::clone(&cluster), FindingMetrics::new(registry)));
    IdApi {
        cluster,
        ids: IssueIds::new(Arc::clone(&namespaces), parts.snowflakes.map(|ids| ids as _), key_metrics),
        witnesses: Arc::clone(&allocator).witnesses(),
        workers: LeaseWorkers::new(Arc::clone(&allocator), Arc::clone(&runtime.entropy)),
        pools: ManagePools::new(Arc::clone(&allocator), audit.clone()),
        namespaces: ManageNamespaces::new(Arc::clone(&namespaces), Arc::clone(&allocator), audit.clone(), clock()),
        patterns: ManagePatterns::new(namespaces, Arc::clone(&allocator), audit.clone()),
        decode: DecodeIds::new(Arc::clone(&allocator), codec),
        callers: IdentifyCallers::new(parts.keys, keys, people),
        shortener: None,
        sessions,
        failed_sign_ins: SignInMetrics::new(registry),
        manual: runtime.manual,
        audit,
        allocators: OperateAllocators::new(allocator),
        health,
        clock: clock(),
        traces: runtime.traces.clone(),
        http_metrics: HttpMetrics::new(registry),
        clients: parts.clients,
        failures,
        settings: parts.settings,
        request_ids: RequestIds::new(process_number(runtime)),
        capacity: Capacity::default(),
        stopping: parts.stopping,
    }
}

/// The random number with which all request IDs of this process begin.
fn process_number(runtime: &Runtime) -> u32 {
    u32::from_be_bytes(random_128(&*runtime.entropy)[..4].try_into().expect("four bytes"))
}

/// How the node reserves IDs. `label` is its name in the allocators' records.
pub(super) fn id_options(config: &Config, label: String) -> RaftIdOptions {
    RaftIdOptions {
        label,
        headroom: config.ids.headroom.get(),
        min_block: config.ids.min_block,
        min_links_block: min_links_block(config),
        max_block: config.ids.max_block,
        // A namespace that matches a pattern such as `tickets.*` is created by its first request, which therefore needs
        // several Raft commits.
        patience: ID_PATIENCE.max(config.cluster.round_trip.get() * 16),
    }
}

/// How the node reserves blocks of link keys.
pub(super) fn block_options(config: &Config) -> BlockOptions {
    BlockOptions {
        headroom: config.ids.headroom.get(),
        min_block: min_links_block(config),
        max_block: config.ids.max_block,
        patience: ID_PATIENCE,
    }
}

/// The smallest block of link keys. A node that has just started hasn't measured its rate yet, so it requests enough
/// for ten minutes at 100 links a second. The unused keys that it loses when it stops don't matter: there are 880
/// billion seven-character codes.
fn min_links_block(config: &Config) -> u64 {
    config.ids.min_block.max(60_000).min(config.ids.max_block)
}

/// The settings of the public port of a node with this role.
pub(super) fn http_settings(config: &Config, role: Role, ports: &Ports) -> anyhow::Result<HttpSettings> {
    let is_local = config.http.public_url_at(ports.address).is_loopback();
    Ok(HttpSettings {
        public_url: ports.public_url.clone(),
        is_local,
        // With another public URL, `stint dev` is somebody's shortener, whose visitors have no use for IDs.
        advertises_ids: role == Role::Dev && is_local,
        resp: ports.resp(),
        https_port: ports.https_address.map(|address| address.port()),
        brand: brand(&config.pages)?,
        languages: languages(&config.pages)?,
        redirect_status: StatusCode::from_u16(config.http.redirect_status.get()).expect("it was checked: 301 to 308"),
        confirm_limited: config.http.confirm_limited,
        cors_origins: config.http.cors_origins.clone(),
        home_url: config.links.home_url.clone(),
        unknown_url: config.links.unknown_url.clone(),
        expired_url: config.links.expired_url.clone(),
        anonymous_create: config.auth.anonymous_create.is_allowed(),
        admin_key_file: None,
        lists_anonymous: role == Role::Dev,
        quarter_hour_days: config.clicks.keep_quarter_hour_days,
        country_header: config.clicks.country_header.clone(),
        sso_label: config.sso.issuer.is_some().then(|| config.sso.label.to_string()),
        max_body_size: config.http.max_body_size.as_usize(),
        request_timeout: config.http.request_timeout.get(),
    })
}
