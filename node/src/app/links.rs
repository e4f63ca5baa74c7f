//! Builds the use cases for links from the adapters of a role, and starts their tasks.

use std::sync::Arc;
use std::time::Duration;

use stint_api::http::access::cursor::Cursors;
use stint_api::http::access::sessions::Sessions;
use stint_api::http::state::{Api, IdApi, Shortener};
use stint_clicks::{ClickOptions, Clicks, OldClicks};
use stint_config::{ClicksConfig, Config, Span};
use stint_idgen::{CodeKey, KeyCodec};
use stint_link_cache::MemoryLinkCache;
use stint_model::ids::ports::id_source::KeySource;
use stint_model::links::ports::click_store::ClickStore;
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::spawn::Spawn;
use stint_redis::server::RedisServer;
use stint_service::access::audit::AuditLog;
use stint_service::access::keys::ManageKeys;
use stint_service::access::keys::tokens::Tokens;
use stint_service::access::known_people::KnownPeople;
use stint_service::access::passwords::{PasswordTries, Passwords};
use stint_service::access::people::ManagePeople;
use stint_service::links::caches::Tiers;
use stint_service::links::create::writers::{Batching, Writers};
use stint_service::links::create::{CreateLinks, SpareKeys, TeamsByName};
use stint_service::links::edits::Edits;
use stint_service::links::lists::{ListLinks, ReadLists};
use stint_service::links::long_reads::LongReads;
use stint_service::links::manage::ManageLinks;
use stint_service::links::manage_short_domains::ManageShortDomains;
use stint_service::links::reports::ManageReports;
use stint_service::links::resolve::ResolveLinks;
use stint_service::links::resolve::visits::CountVisits;
use stint_service::links::short_domains::ShortDomains;
use stint_service::links::stats::LinkStats;
use stint_service::links::stats::shared::ShareStats;
use stint_service::links::targets::domains::ManageDomains;
use stint_service::tasks;
use stint_storage::Stores;
use stint_tasks::cleanup::keep_clean;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::losses::DroppedWork;
use stint_telemetry::metrics::{ClickMetrics, LinkMetrics, Registry};

use super::Runtime;
use super::api::{DatabaseParts, IdParts, id_api};
use super::link_settings::LinkSettings;

/// How long startup waits for the blocked domains. Without any database server, cached links must redirect anyway.
const DOMAINS_READ_WITHIN: Duration = Duration::from_secs(2);

/// The additional parts of the API on nodes that serve links.
pub(super) struct LinkParts<'a> {
    pub(super) code_key: &'a CodeKey,
    pub(super) settings: LinkSettings,
    pub(super) stores: Stores,
    /// The source of link keys.
    pub(super) link_keys: Arc<dyn KeySource>,
    /// The caches in front of the store.
    pub(super) tiers: Tiers,
    pub(super) batching: Batching,
    /// How many links may be edited at the same time.
    pub(super) concurrent_edits: usize,
    /// How many connections to the database the node can have.
    pub(super) connections: u32,
    pub(super) clicks: &'a ClicksConfig,
    pub(super) click_stream: Option<RedisServer>,
    pub(super) retention: RetentionClock,
    pub(super) click_store: Arc<dyn ClickStore>,
}

/// The cache for links in this process's memory.
pub(super) fn local_cache(config: &Config, runtime: &Runtime) -> Arc<MemoryLinkCache> {
    let (entries, ttl) = (config.cache.l1_entries, config.cache.l1_ttl.map(Span::get));
    Arc::new(MemoryLinkCache::new(entries, ttl, Arc::clone(&runtime.clock)))
}

fn start_clicks(links: &LinkParts<'_>, registry: &Registry, background: &Tasks, runtime: &Runtime) -> Clicks {
    let options = ClickOptions {
        domains: Some(Arc::clone(&links.settings.targets.own_host.domains) as _),
        count_interval: links.clicks.count_interval.get(),
        countries: links.settings.countries.clone(),
        ..ClickOptions::new(links.clicks.queue_size)
    };
    stint_clicks::start(
        options,
        links.click_stream.clone(),
        Arc::clone(&links.click_store),
        links.retention.clone(),
        Arc::clone(&runtime.entropy),
        background,
        ClickMetrics::new(registry),
    )
}

fn start_cleanups(links: &LinkParts<'_>, parts: &mut IdParts<'_>, clicks: &ClickMetrics) {
    let (LinkParts { stores, retention, .. }, IdParts { background, registry, known, .. }) = (links, parts);
    let statistics = OldClicks::new(Arc::clone(&links.click_store), links.clicks.retention());
    known.cleanup_warnings.push(statistics.warnings());
    background.start_endless("click cleanup", keep_clean(statistics, retention.clone(), clicks.cleanup.clone()));
    let keys = tasks::OldIdempotencyKeys(Arc::clone(&stores.links));
    let monitor = registry.task("idempotency-cleanup", "delete old idempotency keys");
    background.start_endless("idempotency cleanup", keep_clean(keys, retention.clone(), monitor));
    let bin = tasks::OldLinksInBin(Arc::clone(&stores.records));
    let monitor = registry.task("bin-cleanup", "erase old links in the bin");
    background.start_endless("bin cleanup", keep_clean(bin, retention.clone(), monitor));
}

/// Builds the API of a node with links, and starts the workers that write them.
pub(super) async fn link_api(mut parts: IdParts<'_>, links: LinkParts<'_>, runtime: &Runtime) -> Api {
    let IdParts { background, registry, .. } = parts;
    let clicks = start_clicks(&links, registry, background, runtime);
    if runtime.cleans_up {
        start_cleanups(&links, &mut parts, &clicks.metrics);
    }
    let LinkParts { code_key, mut settings, stores, tiers, .. } = links;
    let (clock, entropy) = (|| Arc::clone(&runtime.clock), || Arc::clone(&runtime.entropy));
    let store = || Arc::clone(&stores.links);
    parts.known.clicks = Some(clicks.metrics);
    parts.known.countries.clone_from(&settings.countries);
    let codec = Arc::new(KeyCodec::new(code_key));
    let audit = AuditLog { store: Some(stores.audit), clock: clock(), dropped: registry.loss(DroppedWork::Records) };
    let keys = Arc::new(ManageKeys::new(stores.keys, audit.clone(), clock(), entropy()));
    let sessions = Sessions::new(code_key, entropy());
    let sso_policy = settings.sso.as_ref().map_or_default(super::sso::SsoSettings::policy);
    let people = Arc::new(KnownPeople::new(stores.people.clone(), sso_policy, clock()));
    let shared =
        DatabaseParts { keys: keys.clone(), people: people.clone(), codec: codec.clone(), audit: audit.clone() };
    let targets = Arc::clone(&settings.targets);
    let known_domains = Arc::clone(&targets.own_host.domains);
    let link_metrics = LinkMetrics::new(registry);
    let shortener = Shortener { known_domains: known_domains.clone(), metrics: link_metrics.clone() };
    let common = IdApi { shortener: Some(shortener), ..id_api(parts, Some(shared), sessions, runtime) };
    settings.watch_files(background, &link_metrics.broken_lists, &registry.failures.monitor("read a list of domains"));

    let domains = Arc::new(ShortDomains::new(known_domains.clone(), stores.domains, &tiers, clock()));
    let visits = CountVisits::start(store(), common.settings.request_timeout, background);
    let resolve = ResolveLinks::new(store(), tiers.clone(), codec.clone(), visits, settings.ignore_case, clock());
    let resolve = Arc::new(resolve);
    let edits = Arc::new(Edits::start(store(), tiers.clone(), links.concurrent_edits, background));
    let passwords = Passwords::new(entropy());
    let reads = Arc::new(LongReads::new(links.connections));
    let create = Arc::new(CreateLinks {
        keys: links.link_keys,
        retention: links.retention.clone(),
        spare_keys: SpareKeys::new(&*runtime.entropy),
        teams: TeamsByName::new(stores.people.clone()),
        store: store(),
        writes: Writers::start(&store(), links.batching, &link_metrics, background),
        shares: CreateLinks::shares(),
        edits: edits.clone(),
        domains: domains.clone(),
        resolve: resolve.clone(),
        tiers,
        codec: codec.clone(),
        targets: targets.clone(),
        knows_countries: settings.countries.is_some() || common.settings.country_header.is_some(),
        passwords: passwords.clone(),
        clock: clock(),
        entropy: entropy(),
    });
    let manage = ManageLinks {
        create: create.clone(),
        edits,
        store: store(),
        resolve: resolve.clone(),
        codec: codec.clone(),
        targets: targets.clone(),
        domains: domains.clone(),
        passwords: passwords.clone(),
        clock: clock(),
        audit: audit.clone(),
        records: stores.records,
        clicks: links.click_store.clone(),
        clicks_in_transit: clicks.in_transit,
        teams: stores.people.clone(),
        reads: reads.clone(),
    };
    let lists = Arc::new(ListLinks {
        store: store(),
        search: stores.search,
        codec: codec.clone(),
        resolve: resolve.clone(),
        targets: targets.clone(),
    });
    let stats = LinkStats::new(links.click_store, lists.clone(), reads.clone(), clock());
    let blocked = ManageDomains::new(stores.abuse.clone(), targets.clone(), domains.clone(), audit.clone());

    let monitor = registry.task("key-uses", "record the use of API keys");
    background.start_endless("key uses", tasks::save_key_uses(keys.clone(), monitor));
    let monitor = registry.task("tag-sums", "add up the past clicks of a tag");
    background.start_endless("tag sums", stats.clone().keep_sums(monitor));
    let monitor = registry.task("resets", "finish resets of statistics");
    background.start_endless("resets", manage.clone().finish_resets(monitor));
    let monitor = registry.task("search-index", "add links to the search index");
    background.start("search index", tasks::index_links(lists.clone(), monitor, background.stopping()));
    Api {
        tokens: Tokens::new(code_key, common.callers.clone(), keys.clone()),
        people: ManagePeople::new(
            stores.people.clone(),
            people,
            common.callers.clone(),
            audit.clone(),
            entropy(),
            links.retention,
        ),
        common: Arc::new(common),
        link_metrics,
        links: manage,
        resolve: Arc::clone(&resolve),
        passwords,
        password_tries: PasswordTries::new(clock()),
        lists: ReadLists { lists: lists.clone(), reads: reads.clone() },
        manage_short_domains: ManageShortDomains::new(
            domains.clone(),
            targets.clone(),
            stores.people,
            ReadLists { lists, reads },
            audit.clone(),
        ),
        short_domains: domains,
        domains: start_domains(blocked, registry, background).await,
        create,
        targets,
        countries: settings.countries,
        entropy: entropy(),
        reports: ManageReports::new(stores.abuse, store(), Arc::clone(&resolve), audit.clone()),
        clicks: clicks.collector,
        shared_stats: ShareStats { store: stores.shared_stats, stats: stats.clone(), audit, entropy: entropy() },
        stats,
        keys,
        codec,
        sso: settings.sso.map(|sso| sso.build(code_key, runtime)),
        cursors: Cursors::new(code_key, entropy()),
    }
}

/// Refuses a public URL whose host is also registered as a further short domain. The first domain's short URLs would
/// lead to the links of that other domain.
pub(super) fn check_public_host(api: &Api) -> anyhow::Result<()> {
    let host = api.short_domains.public_host();
    anyhow::ensure!(
        api.short_domains.by_host(host).is_none(),
        "the public URL (http.public_url) can't be on {host}, which is a further short domain: use another host"
    );
    Ok(())
}

/// Reads the blocked and the short domains before the first redirect, and then follows their changes.
async fn start_domains(domains: ManageDomains, registry: &Registry, background: &Tasks) -> Arc<ManageDomains> {
    let reading = async {
        while domains.refresh().await.is_err() {
            tokio::time::sleep(DOMAINS_READ_WITHIN / 40).await;
        }
    };
    // A timeout is ignored here: the background task below retries, and logs the error.
    let _ = tokio::time::timeout(DOMAINS_READ_WITHIN, reading).await;
    let domains = Arc::new(domains);
    background.start_endless(
        "blocked domains",
        tasks::follow_domains(Arc::clone(&domains), registry.task("domains", "read the blocked domains")),
    );
    domains
}
