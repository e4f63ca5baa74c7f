//! `stint dev`: a complete shortener in one process, with embedded storage.

mod clock_guard;
mod health;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use stint_allocator::group::{Group, GroupOptions};
use stint_allocator::metrics::MemberMetrics;
use stint_api::http;
use stint_config::{Config, Role, Secret};
use stint_id_sources::raft::{RaftIdOptions, RaftIds, links_spec};
use stint_idgen::CodeKey;
use stint_model::access::ApiKeyHash;
use stint_model::ids::periods::period_at;
use stint_model::ids::ports::fence_store::FenceStore;
use stint_model::ports::coordination::Allocator;
use stint_model::ports::entropy::Entropy;
use stint_service::access::keys::ConfiguredKeys;
use stint_service::ids::fence::{check_code_key, check_raft_lane};
use stint_service::links::caches::Tiers;
use stint_service::links::create::writers::Batching;
use stint_storage::sqlite::{READERS, SqliteStore};
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{IdMetrics, Registry, condition_metrics, mark_embedded, member_metrics, pool_metrics};

use self::clock_guard::ClockGuard;
use self::health::watch_health;
use super::api::{ID_PATIENCE, IdParts, configured_keys, http_settings, id_options};
use super::frontend::{Frontend, Ports};
use super::known_servers::NodeComponents;
use super::limits::rate_limits;
use super::link_settings::LinkSettings;
use super::links::{LinkParts, check_public_host, link_api, local_cache};
use super::{CLOSED_WITHIN, Runtime};
use crate::data_dir::{DataDir, SecretKey};

/// A running `dev` node.
#[derive(Debug)]
pub struct DevNode {
    /// The address of the public port.
    pub address: SocketAddr,
    pub https_address: Option<SocketAddr>,
    pub admin_address: SocketAddr,
    /// What short URLs begin with.
    pub public_url: String,
    pub admin_key: Secret,
    /// Whether this start generated the admin key.
    pub admin_key_is_new: bool,
    /// The file with the admin key. `None` if the key comes from the configuration.
    pub admin_key_file: Option<PathBuf>,
    frontend: Frontend,
    background: Tasks,
    group: Arc<Group>,
    store: Arc<SqliteStore>,
    /// Keeps other processes from opening the directory until everything above is closed.
    _dir: DataDir,
}

/// Starts a complete shortener with embedded storage. The configuration must already be checked: see
/// `Loaded::check_dev`.
///
/// # Errors
/// One line that says what is wrong and what to do.
pub async fn start_dev(config: &Config, repair_ids: bool, runtime: Runtime) -> anyhow::Result<DevNode> {
    // Ports are bound first: a port in use is the most common mistake, and nothing has been changed yet.
    let ports = Ports::bind(config)?;
    let (address, admin_address, public_url) = (ports.address, ports.admin_address, ports.public_url.clone());
    let https_address = ports.https_address;
    let link_settings = LinkSettings::read(config, address, https_address)?;
    let mut settings = http_settings(config, Role::Dev, &ports)?;
    let keys = configured_keys(config)?;
    let dir = DataDir::open(&config.cluster.data_dir)?;
    // Reads the code key before anything is written, so that a missing one is reported in time.
    let code_key = read_code_key(config, &dir, &*runtime.entropy)?;
    let admin_key = read_admin_key(config, &dir, &*runtime.entropy)?;

    let (registry, background) = (Registry::new()?, Tasks::default());
    let raft_metrics = member_metrics(&registry);
    let group = Arc::new(open_group(&dir, config, repair_ids, raft_metrics.clone(), &runtime).await?);
    let store = open_store_or_stop(&dir, &code_key, &group, repair_ids).await?;

    let ids = Arc::new(start_ids(config, &group, &store, &registry, &background, &runtime));
    let (health, storage) = watch_health(&store, &group, &ids, &background).await;
    let admin_key_file = config.auth.admin_key.is_none().then(|| dir.admin_key_file());
    // The visitors of a public site needn't learn the server's paths.
    if settings.is_local {
        settings.admin_key_file = admin_key_file.as_ref().map(|file| file.display().to_string());
    }
    let clock_guard = ClockGuard::open(dir.last_cleanup(), Arc::clone(&runtime.clock));
    let mut known = NodeComponents::new("dev".to_owned(), &registry, Some(group.clone()));
    known.cleanup_warnings.push(clock_guard.warnings());
    let id_parts = IdParts {
        allocator: Arc::clone(&group) as _,
        namespaces: Arc::clone(&ids),
        snowflakes: None,
        health,
        known: NodeComponents { is_embedded: true, storage: Some(storage), ..known },
        clients: rate_limits(config, None, &registry, &runtime),
        keys: ConfiguredKeys { admin: Some(ApiKeyHash::of(&admin_key.text)), ..keys },
        warm: &config.ids.warm,
        settings,
        registry: &registry,
        background: &background,
        stopping: ports.stopping(),
    };
    let links = LinkParts {
        code_key: &code_key,
        stores: store.stores(),
        link_keys: ids,
        tiers: Tiers::local_only(local_cache(config, &runtime)),
        batching: Batching::LargeForBulk,
        concurrent_edits: 1,
        connections: READERS,
        clicks: &config.clicks,
        click_stream: None,
        retention: clock_guard.retention(),
        settings: link_settings,
        click_store: Arc::clone(&store) as _,
    };
    let api = Arc::new(Box::pin(link_api(id_parts, links, &runtime)).await);
    check_public_host(&api)?;
    let frontend =
        ports.open(http::router(Arc::clone(&api), stint_pages::routes(&api)), &api.common, &registry, &runtime)?;
    start_housekeeping(&background, &registry, raft_metrics, &group);
    if runtime.cleans_up {
        background.start_endless("clock guard", clock_guard.keep());
    }
    Ok(DevNode {
        address,
        https_address,
        admin_address,
        public_url,
        admin_key_is_new: admin_key.new,
        admin_key: Secret::new(admin_key.text),
        admin_key_file,
        frontend,
        background,
        group,
        store,
        _dir: dir,
    })
}

impl DevNode {
    /// Resolves when the node can't continue, because a task or a server ended.
    pub async fn failed(&self) {
        self.frontend.failed(&self.background).await;
    }

    /// Shuts down gracefully. Acknowledged writes are kept in any case. Returns false if something had to be cut off.
    pub async fn stop(self) -> bool {
        let drained = self.frontend.stop().await;
        let finished = self.background.finish(self.frontend.deadline()).await;
        let closed = tokio::time::timeout(CLOSED_WITHIN, async {
            self.group.stop().await;
            self.store.close().await;
        });
        drained & finished & closed.await.is_ok()
    }
}

fn read_admin_key(config: &Config, dir: &DataDir, entropy: &dyn Entropy) -> anyhow::Result<SecretKey> {
    let configured = config.auth.admin_key.as_ref().map(|key| SecretKey { text: key.expose().to_owned(), new: false });
    configured.map_or_else(|| Ok(dir.admin_key(entropy)?), Ok)
}

fn read_code_key(config: &Config, dir: &DataDir, entropy: &dyn Entropy) -> anyhow::Result<CodeKey> {
    let (text, origin) = match &config.codes.key {
        Some(key) => (key.expose().to_owned(), "codes.key"),
        None => (dir.code_key(entropy)?.text, "the file code.key in the data directory"),
    };
    text.parse().with_context(|| format!("the code key ({origin})"))
}

async fn open_group(
    dir: &DataDir,
    config: &Config,
    restored: bool,
    metrics: MemberMetrics,
    runtime: &Runtime,
) -> anyhow::Result<Group> {
    let (clock, entropy) = (Arc::clone(&runtime.clock), Arc::clone(&runtime.entropy));
    let options = GroupOptions { restored, metrics: Some(metrics), ..GroupOptions::new(clock, entropy) };
    let group =
        Group::open_single(&dir.raft(), config.cluster.node_id, options).await.context("the allocator can't start")?;
    group.use_ordered_window(config.cluster.ordered_window);
    Ok(group)
}

/// Opens the database. If this fails, stops the allocator, so that its log is closed properly.
async fn open_store_or_stop(
    dir: &DataDir,
    code_key: &CodeKey,
    group: &Group,
    repair_ids: bool,
) -> anyhow::Result<Arc<SqliteStore>> {
    let store = open_store(&dir.database(), code_key, group, repair_ids).await;
    if store.is_err() {
        group.stop().await;
    }
    store
}

/// Opens the database, and checks that it belongs to this code key and this allocator.
pub(super) async fn open_store(
    file: &Path,
    code_key: &CodeKey,
    allocator: &dyn Allocator,
    repair_ids: bool,
) -> anyhow::Result<Arc<SqliteStore>> {
    let store = Arc::new(SqliteStore::open(file).await?);
    let check = async {
        check_code_key(&*store, code_key).await?;
        check_raft_lane(allocator, &*store, links_spec(), repair_ids).await
    };
    if let Err(error) = check.await {
        // Closes the database completely. Otherwise a write-ahead log is left, and SQLite would apply it to a database
        // that is restored in its place.
        store.close().await;
        return Err(error.into());
    }
    Ok(store)
}

fn start_ids(
    config: &Config,
    group: &Arc<Group>,
    store: &Arc<SqliteStore>,
    registry: &Registry,
    background: &Tasks,
    runtime: &Runtime,
) -> RaftIds {
    let fence: Arc<dyn FenceStore> = Arc::clone(store) as _;
    RaftIds::start(
        Arc::clone(group) as _,
        Some(fence),
        // The allocator is in this process, so `cluster.round_trip` doesn't apply.
        RaftIdOptions { patience: ID_PATIENCE, ..id_options(config, "dev".to_owned()) },
        IdMetrics::new(registry, "raft"),
        Arc::clone(&runtime.clock),
        Arc::clone(&runtime.entropy),
        Arc::new(background.clone()),
    )
}

fn start_housekeeping(background: &Tasks, registry: &Registry, raft_metrics: MemberMetrics, group: &Arc<Group>) {
    super::start_telemetry(background, registry.clone());
    mark_embedded(registry);
    group.use_calendar(period_at);
    let kept = Arc::clone(group);
    background.start_endless("allocator upkeep", async move { kept.keep_up().await });
    let measured = Arc::clone(group);
    background.start_endless("raft metrics", async move { measured.report(&raft_metrics).await });
    let (measured, pools) = (Arc::clone(group), pool_metrics(registry));
    background.start_endless("pool metrics", async move { measured.report_pools(&pools).await });
    let (measured, gauges) = (Arc::clone(group), condition_metrics(registry));
    background.start_endless("clock metrics", async move { measured.report_condition(&gauges).await });
    let group = Arc::clone(group);
    background.start_endless("allocator watch", async move {
        let reason = group.failed().await;
        tracing::error!(
            reason,
            "the allocator has stopped: without a restart, there are no new IDs once the reserved ones are used up"
        );
        std::future::pending::<()>().await;
    });
}
