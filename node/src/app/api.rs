//! Builds the API behind the public port from the adapters of a role.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::http::StatusCode;
use stint_idgen::allocator::NamespaceName;
use stint_idgen::{CodeKey, Key, KeyCodec};
use tokio_util::sync::CancellationToken;

use super::Runtime;
use super::brand::brand;
use super::link_settings::LinkSettings;
use super::own_worker::OwnWorker;
use crate::batch::Batcher;
use crate::cache::memory::MemoryLinkCache;
use crate::clicks::{self, ClickOptions, Collector};
use crate::config::{Config, Role};
use crate::domain::access::ApiKeyHash;
use crate::http::capacity::Capacity;
use crate::http::cursor::Cursors;
use crate::http::limits::LimitedClients;
use crate::http::sessions::Sessions;
use crate::http::state::{Api, HttpSettings, IdApi, RequestIds};
use crate::ids::blocks::BlockOptions;
use crate::ids::raft::{RaftIdOptions, RaftIds};
use crate::ids::snowflake::SnowflakeIds;
use crate::keys_file::KeysFile;
use crate::lifecycle::Tasks;
use crate::metrics::{ClickMetrics, HttpMetrics, KeyMetrics, LinkMetrics, Registry};
use crate::ports::abuse_store::AbuseStore;
use crate::ports::audit_store::AuditStore;
use crate::ports::click_store::ClickStore;
use crate::ports::coordination::Allocator;
use crate::ports::entropy::random_128;
use crate::ports::id_source::{KeySource, NamespaceSource};
use crate::ports::key_store::KeyStore;
use crate::ports::link_search::LinkSearch;
use crate::ports::link_store::{CreateOutcome, Edit, Editor, LinkStore, NewLink, VisitOutcome};
use crate::ports::people_store::PeopleStore;
use crate::ports::record_store::RecordStore;
use crate::ports::shared_stats::SharedStatsStore;
use crate::ports::short_domain_store::ShortDomainStore;
use crate::ports::spawn::Spawn;
use crate::problem::Failures;
use crate::redis_server::RedisServer;
use crate::service::allocators::OperateAllocators;
use crate::service::audit::AuditLog;
use crate::service::cluster::{InspectCluster, KnownServers, ReservedIds};
use crate::service::create::{CreateLinks, WriteShares};
use crate::service::decode_ids::DecodeIds;
use crate::service::domains::ManageDomains;
use crate::service::edits::{Edited, make_edits};
use crate::service::health::{Health, Optional};
use crate::service::issue_ids::IssueIds;
use crate::service::keys::tokens::Tokens;
use crate::service::keys::{ConfiguredKeys, IdentifyCallers, ManageKeys};
use crate::service::known_people::KnownPeople;
use crate::service::links::ManageLinks;
use crate::service::lists::{ListLinks, ReadLists};
use crate::service::long_reads::LongReads;
use crate::service::manage_short_domains::ManageShortDomains;
use crate::service::namespaces::ManageNamespaces;
use crate::service::passwords::Passwords;
use crate::service::people::ManagePeople;
use crate::service::pools::ManagePools;
use crate::service::reports::ManageReports;
use crate::service::resolve::ResolveLinks;
use crate::service::shared_stats::ShareStats;
use crate::service::short_domains::ShortDomains;
use crate::service::stats::{LinkStats, RankLinks, SumUpClicks};
use crate::service::tiers::Tiers;
use crate::service::warm_up::WarmUp;
use crate::service::workers::LeaseWorkers;
use crate::tasks;

/// How long a request for IDs waits for a new block before it is answered with 503.
const ID_PATIENCE: Duration = Duration::from_secs(2);
/// How long startup waits for the blocked domains. Without any database server, cached links must redirect anyway.
const DOMAINS_READ_WITHIN: Duration = Duration::from_secs(2);

/// Everything that a database stores, except clicks.
pub(super) trait Database:
    LinkStore
    + RecordStore
    + LinkSearch
    + KeyStore
    + PeopleStore
    + AbuseStore
    + AuditStore
    + ShortDomainStore
    + SharedStatsStore
{
}

impl<
    S: LinkStore
        + RecordStore
        + LinkSearch
        + KeyStore
        + PeopleStore
        + AbuseStore
        + AuditStore
        + ShortDomainStore
        + SharedStatsStore,
> Database for S
{
}

/// What the routes of all nodes use if the node has a database.
pub(super) struct DatabaseParts {
    keys: Arc<ManageKeys>,
    people: Arc<KnownPeople>,
    codec: Arc<KeyCodec>,
    sessions: Sessions,
    audit: AuditLog,
}

/// What the API of every node is built from.
pub(super) struct IdParts<'a> {
    pub(super) allocator: Arc<dyn Allocator>,
    /// The source of IDs for the namespaces that clients create.
    pub(super) namespaces: Arc<RaftIds>,
    /// The source of Snowflake IDs, if they are enabled.
    pub(super) snowflakes: Option<Arc<SnowflakeIds>>,
    pub(super) health: Health,
    pub(super) clients: LimitedClients,
    pub(super) keys: ConfiguredKeys,
    /// The namespaces of which to reserve IDs at once.
    pub(super) warm: &'a [NamespaceName],
    pub(super) settings: HttpSettings,
    pub(super) registry: &'a Registry,
    pub(super) background: &'a Tasks,
    /// Cancelled when the servers stop.
    pub(super) stopping: CancellationToken,
}

/// The additional parts of the API on nodes that serve links.
pub(super) struct LinkParts<'a> {
    pub(super) code_key: &'a CodeKey,
    pub(super) settings: LinkSettings,
    pub(super) database: Arc<dyn Database>,
    /// The source of link keys.
    pub(super) link_keys: Arc<dyn KeySource>,
    /// The caches in front of the store.
    pub(super) tiers: Tiers,
    /// How many batches of new links may be written at the same time.
    pub(super) write_batches: usize,
    /// How many connections to the database the node can have.
    pub(super) connections: u32,
    pub(super) clicks: Arc<Collector>,
    pub(super) click_store: Arc<dyn ClickStore>,
    /// What the node knows about itself and its servers.
    pub(super) known: Arc<dyn KnownServers>,
}

/// The cache for links in this process's memory.
pub(super) fn local_cache(config: &Config, runtime: &Runtime) -> Arc<MemoryLinkCache> {
    let (entries, ttl) = (config.cache.l1_entries, config.cache.l1_ttl.get());
    Arc::new(MemoryLinkCache::new(entries, ttl, Arc::clone(&runtime.clock)))
}

/// The admin key and the file of keys, if they are configured.
pub(super) fn configured_keys(config: &Config) -> anyhow::Result<ConfiguredKeys> {
    let open = |file: &String| KeysFile::open(Path::new(file)).map(Arc::new);
    let file = config.auth.keys_path.as_ref().map(open).transpose().context("the API keys (auth.keys_path)")?;
    Ok(ConfiguredKeys { admin: config.auth.admin_key.as_ref().map(|key| ApiKeyHash::of(key.expose())), file })
}

/// Starts counting clicks in `store`, through `stream` if there is one.
pub(super) fn start_clicks(
    config: &Config,
    links: &LinkSettings,
    stream: Option<RedisServer>,
    store: Arc<dyn ClickStore>,
    registry: &Registry,
    background: &Tasks,
    runtime: &Runtime,
) -> Arc<Collector> {
    let domains = Some(Arc::clone(&links.targets.own_host.domains) as _);
    let options = ClickOptions { domains, ..ClickOptions::new(config.clicks.queue_size) };
    clicks::start(
        ClickOptions { keep_days: config.clicks.keep_days, countries: links.countries.clone(), ..options },
        stream,
        store,
        Arc::clone(&runtime.clock),
        Arc::clone(&runtime.entropy),
        background,
        ClickMetrics::new(registry),
    )
}

/// Builds the API that every node has.
pub(super) fn id_api(parts: IdParts<'_>, database: Option<DatabaseParts>, runtime: &Runtime) -> IdApi {
    let people = database.as_ref().map(|database| Arc::clone(&database.people));
    let (keys, codec, sessions, audit) = match database {
        Some(DatabaseParts { keys, codec, sessions, audit, .. }) => (Some(keys), Some(codec), Some(sessions), audit),
        None => (None, None, None, AuditLog { store: None, clock: Arc::clone(&runtime.clock) }),
    };
    let IdParts { allocator, registry, background, .. } = parts;
    let namespaces: Arc<dyn NamespaceSource> = parts.namespaces;
    let failures = Arc::new(Failures::default());
    let (reported, stop) = (Arc::clone(&failures), background.stopping());
    background.start("failure log", async move { reported.report(stop).await });
    let key_metrics = KeyMetrics::new(registry);
    if let Some(file) = parts.keys.file.clone() {
        background.start_endless("keys file", file.watch(key_metrics.clone()));
    }
    let mut health = parts.health;
    if !parts.warm.is_empty() {
        let warm_up = WarmUp::default();
        background.start_endless("warm-up", warm_up.clone().run(Arc::clone(&namespaces), parts.warm.to_vec()));
        // A node with links is ready as soon as it can redirect.
        health = if codec.is_some() { health.with(Optional(warm_up)) } else { health.with(warm_up) };
    }
    if let Some(worker) = parts.snowflakes.clone().map(OwnWorker) {
        health = if codec.is_some() { health.with(Optional(worker)) } else { health.with(worker) };
    }
    IdApi {
        ids: IssueIds::new(Arc::clone(&namespaces), parts.snowflakes.map(|ids| ids as _), key_metrics),
        workers: LeaseWorkers::new(Arc::clone(&allocator), Arc::clone(&runtime.entropy)),
        pools: ManagePools::new(Arc::clone(&allocator), audit.clone()),
        namespaces: ManageNamespaces::new(namespaces, Arc::clone(&allocator), audit.clone()),
        decode: DecodeIds::new(Arc::clone(&allocator), codec),
        callers: IdentifyCallers::new(parts.keys, keys, people),
        known_domains: None,
        sessions,
        audit,
        allocators: OperateAllocators::new(allocator),
        health,
        clock: Arc::clone(&runtime.clock),
        traces: runtime.traces.clone(),
        http_metrics: HttpMetrics::new(registry),
        link_metrics: LinkMetrics::new(registry),
        clients: parts.clients,
        failures,
        settings: parts.settings,
        request_ids: RequestIds::new(process_number(runtime)),
        capacity: Capacity::default(),
        stopping: parts.stopping,
    }
}

/// Builds the API of a node with links, and starts the workers that write them.
pub(super) async fn link_api(parts: IdParts<'_>, links: LinkParts<'_>, runtime: &Runtime) -> Api {
    let LinkParts { code_key, mut settings, database, tiers, .. } = links;
    let (clock, entropy) = (|| Arc::clone(&runtime.clock), || Arc::clone(&runtime.entropy));
    let (store, background) = (|| Arc::clone(&database), parts.background);
    let (codec, audit) = (Arc::new(KeyCodec::new(code_key)), AuditLog { store: Some(store()), clock: clock() });
    let keys = Arc::new(ManageKeys::new(store(), audit.clone(), clock(), entropy()));
    let cluster = InspectCluster::new(links.known, Arc::clone(&parts.allocator), parts.health.clone(), clock());
    let (sessions, people) = (Sessions::new(code_key, entropy()), Arc::new(KnownPeople::new(store(), clock())));
    let shared = DatabaseParts { keys: keys.clone(), people: people.clone(), codec: codec.clone(), sessions, audit };
    let domains = Arc::clone(&settings.targets.own_host.domains);
    let common = IdApi { known_domains: Some(Arc::clone(&domains)), ..id_api(parts, Some(shared), runtime) };
    let Workers { writes, edits, visits } =
        start_workers(&(store() as _), &tiers, links.write_batches, background, &common.link_metrics);
    background.start_endless("key uses", tasks::save_key_uses(Arc::clone(&keys)));
    settings.watch_files(background, &common.link_metrics.broken_lists);
    let create = Arc::new(CreateLinks {
        keys: links.link_keys,
        store: store(),
        writes,
        edits,
        shares: WriteShares::default(),
        domains: Arc::new(ShortDomains::new(domains, store(), &tiers, clock())),
        resolve: ResolveLinks::new(store(), tiers.clone(), codec.clone(), visits, settings.ignore_case, clock()).into(),
        tiers,
        codec: Arc::clone(&codec),
        targets: Arc::clone(&settings.targets),
        knows_countries: settings.countries.is_some() || common.settings.country_header.is_some(),
        passwords: Passwords::new(entropy()),
        clock: clock(),
        entropy: entropy(),
    });
    let (audit, reads) = (common.audit.clone(), Arc::new(LongReads::new(links.connections)));
    let ranks = start_ranks(links.click_store, &create, store(), reads, background);
    Api {
        tokens: Tokens::new(code_key, common.callers.clone(), Arc::clone(&keys)),
        people: ManagePeople::new(store(), people, common.callers.clone(), audit.clone(), entropy()),
        common: Arc::new(common),
        links: start_links(&create, &database, &audit, &ranks, background),
        resolve: Arc::clone(&create.resolve),
        passwords: create.passwords.clone(),
        lists: ReadLists { lists: Arc::clone(&ranks.lists), reads: Arc::clone(&ranks.reads) },
        manage_short_domains: ManageShortDomains::new(&create, store(), audit.clone()),
        short_domains: Arc::clone(&create.domains),
        domains: start_domains(&create, store(), audit.clone(), background).await,
        create,
        targets: settings.targets,
        countries: settings.countries,
        reports: ManageReports::new(store(), store(), audit.clone()),
        clicks: links.clicks,
        stats: LinkStats::new(Arc::clone(&ranks.store), Arc::clone(&ranks.reads), clock()),
        shared_stats: ShareStats { store: store(), ranks: ranks.clone(), audit, entropy: entropy() },
        ranks,
        keys,
        codec,
        sso: settings.sso.map(|sso| sso.build(code_key, runtime)),
        cursors: Cursors::new(code_key, entropy()),
        cluster,
        manual: runtime.manual,
    }
}

/// Refuses a public URL on a further domain. Its short URLs would lead to the links of that domain.
pub(super) fn check_public_host(api: &Api) -> anyhow::Result<()> {
    let host = api.short_domains.public_host();
    anyhow::ensure!(
        api.short_domains.by_host(host).is_none(),
        "the public URL (http.public_url) can't be on {host}, which is a further short domain: use another host"
    );
    Ok(())
}

/// Starts to erase what has been in the bin for long enough.
fn start_links(
    create: &Arc<CreateLinks>,
    database: &Arc<dyn Database>,
    audit: &AuditLog,
    ranks: &RankLinks,
    background: &Tasks,
) -> ManageLinks {
    let (records, teams) = (Arc::clone(database), Arc::clone(database));
    let (clicks, reads) = (Arc::clone(&ranks.store), Arc::clone(&ranks.reads));
    let links = ManageLinks { create: Arc::clone(create), audit: audit.clone(), records, clicks, teams, reads };
    background.start("bin cleanup", tasks::empty_bin(links.clone(), background.stopping()));
    links
}

/// Starts to keep the search index and the sums of past clicks up to date.
fn start_ranks(
    clicks: Arc<dyn ClickStore>,
    create: &CreateLinks,
    search: Arc<dyn LinkSearch>,
    reads: Arc<LongReads>,
    background: &Tasks,
) -> RankLinks {
    let lists = Arc::new(ListLinks {
        store: Arc::clone(&create.store),
        search,
        codec: Arc::clone(&create.codec),
        resolve: Arc::clone(&create.resolve),
        targets: Arc::clone(&create.targets),
    });
    background.start("search index", tasks::index_links(Arc::clone(&lists), background.stopping()));
    let ranks = RankLinks { store: clicks, lists, reads, wanted: Arc::default() };
    let summing = SumUpClicks::new(ranks.clone(), Arc::clone(&create.clock));
    background.start_endless("sums of clicks", tasks::sum_up_clicks(summing));
    ranks
}

/// Reads the blocked and the short domains before the first redirect, and then follows their changes.
async fn start_domains(
    create: &CreateLinks,
    store: Arc<dyn AbuseStore>,
    audit: AuditLog,
    background: &Tasks,
) -> Arc<ManageDomains> {
    let domains = ManageDomains::new(store, Arc::clone(&create.targets), Arc::clone(&create.domains), audit);
    let reading = async {
        while domains.refresh().await.is_err() {
            tokio::time::sleep(DOMAINS_READ_WITHIN / 40).await;
        }
    };
    // The task below logs why this failed.
    let _ = tokio::time::timeout(DOMAINS_READ_WITHIN, reading).await;
    let domains = Arc::new(domains);
    background.start_endless("blocked domains", tasks::follow_domains(Arc::clone(&domains)));
    domains
}

/// The random number with which all request IDs of this process begin.
fn process_number(runtime: &Runtime) -> u32 {
    u32::from_be_bytes(random_128(&*runtime.entropy)[..4].try_into().expect("four bytes"))
}

/// Handles of the workers that write. A write continues even if its request is cancelled.
struct Workers {
    writes: Batcher<NewLink, CreateOutcome>,
    edits: Batcher<(Editor, Key, Edit), Edited>,
    visits: Batcher<Key, VisitOutcome>,
}

fn start_workers(
    store: &Arc<dyn LinkStore>,
    tiers: &Tiers,
    write_batches: usize,
    background: &Tasks,
    metrics: &LinkMetrics,
) -> Workers {
    let stop = background.stopping();
    let (creating, sizes) = (Arc::clone(store), metrics.batch_size.clone());
    let (writes, worker) = Batcher::new(stop.clone(), write_batches, move |links: Vec<_>| {
        let store = Arc::clone(&creating);
        sizes.record(u32::try_from(links.len()).unwrap_or(u32::MAX));
        async move { store.create(links).await }
    });
    background.start("link writer", worker);
    let counting = Arc::clone(store);
    let (editing, noting) = (Arc::clone(store), tiers.clone());
    let (edits, worker) = Batcher::new(stop.clone(), 1, move |edits| {
        let (store, tiers) = (Arc::clone(&editing), noting.clone());
        async move { make_edits(&*store, &tiers, edits).await }
    });
    background.start("link editor", worker);
    let (visits, worker) = Batcher::new(stop, 1, move |keys| {
        let store = Arc::clone(&counting);
        async move { store.count_visits(keys).await }
    });
    background.start("visit counter", worker);
    Workers { writes, edits, visits }
}

/// How the node reserves IDs. `label` is its name in the allocators' records.
pub(super) fn id_options(config: &Config, label: String) -> RaftIdOptions {
    RaftIdOptions {
        label,
        headroom: config.ids.headroom.get(),
        min_block: config.ids.min_block,
        min_links_block: min_links_block(config),
        max_block: config.ids.max_block,
        patience: ID_PATIENCE,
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

/// The IDs that this node has reserved, according to its metrics.
pub(super) fn reserved_ids(registry: &Registry) -> Vec<ReservedIds> {
    let headroom = registry.id_headroom().into_iter();
    headroom
        .map(|((namespace, source), lasts)| ReservedIds { namespace, from_allocators: source == "raft", lasts })
        .collect()
}

/// The smallest block of link keys. A node that has just started hasn't measured its rate yet, so it requests enough
/// for ten minutes at 100 links a second. The unused keys that it loses when it stops don't matter: there are 880
/// billion seven-character codes.
fn min_links_block(config: &Config) -> u64 {
    config.ids.min_block.max(60_000).min(config.ids.max_block)
}

/// The settings of the public port of a node with this role.
pub(super) fn http_settings(config: &Config, role: Role, public_url: &str) -> anyhow::Result<HttpSettings> {
    Ok(HttpSettings {
        public_url: public_url.to_owned(),
        brand: brand(&config.pages)?,
        redirect_status: StatusCode::from_u16(config.http.redirect_status.get()).expect("it was checked: 301 to 308"),
        confirm_limited: config.http.confirm_limited,
        cors_origins: config.http.cors_origins.clone(),
        home_url: config.links.home_url.clone(),
        unknown_url: config.links.unknown_url.clone(),
        expired_url: config.links.expired_url.clone(),
        anonymous_create: config.anonymous_create(role),
        lists_anonymous: role == Role::Dev,
        country_header: config.clicks.country_header.clone(),
        sso_label: config.sso.issuer.is_some().then(|| config.sso.label.to_string()),
        max_body_size: config.http.max_body_size.as_usize(),
        request_timeout: config.http.request_timeout.get(),
    })
}
