//! The state that handlers share: [`IdApi`] for the routes of all nodes, and [`Api`] for those that need a database.

use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue, StatusCode};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use stint_clicks::{Collector, Countries};
use stint_idgen::{Key, KeyCodec};
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::short_domain::DomainId;
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::Witnesses;
use stint_model::ports::entropy::Entropy;
use stint_service::access::audit::AuditLog;
use stint_service::access::keys::tokens::Tokens;
use stint_service::access::keys::{IdentifyCallers, ManageKeys};
use stint_service::access::passwords::{PasswordTries, Passwords};
use stint_service::access::people::ManagePeople;
use stint_service::diagnosis::InspectCluster;
use stint_service::health::Health;
use stint_service::ids::allocators::OperateAllocators;
use stint_service::ids::decode::DecodeIds;
use stint_service::ids::issue::IssueIds;
use stint_service::ids::namespaces::ManageNamespaces;
use stint_service::ids::patterns::ManagePatterns;
use stint_service::ids::pools::ManagePools;
use stint_service::ids::workers::LeaseWorkers;
use stint_service::links::create::CreateLinks;
use stint_service::links::lists::ReadLists;
use stint_service::links::manage::ManageLinks;
use stint_service::links::manage_short_domains::ManageShortDomains;
use stint_service::links::reports::ManageReports;
use stint_service::links::resolve::ResolveLinks;
use stint_service::links::short_domains::{KnownDomains, ShortDomains};
use stint_service::links::stats::LinkStats;
use stint_service::links::stats::shared::ShareStats;
use stint_service::links::targets::TargetPolicy;
use stint_service::links::targets::domains::ManageDomains;
use stint_telemetry::metrics::{HttpMetrics, LinkMetrics, SignInMetrics};
use stint_telemetry::traces::Traces;
use tokio_util::sync::CancellationToken;

use super::access::cursor::Cursors;
use super::access::sessions::Sessions;
use super::access::sso::Sso;
use super::limits::LimitedClients;
use super::limits::capacity::Capacity;
use super::site::brand::Brand;
use super::site::language::Languages;
use super::site::manual::Manual;
use crate::problem::Failures;

/// The placeholder in short URLs whose domain this node hasn't loaded yet. Falling back to a real domain would be
/// wrong, because the same name can belong to another link there.
const UNKNOWN_DOMAIN: &str = "https://unknown.invalid";

/// What every node needs to answer requests. A node that serves only IDs has nothing else.
#[derive(Debug)]
pub struct IdApi {
    pub ids: IssueIds,
    /// Checks the tokens that callers send back, and issues new ones.
    pub witnesses: Arc<dyn Witnesses>,
    /// Creates, changes and lists namespaces.
    pub namespaces: ManageNamespaces,
    /// Creates, changes and lists namespace patterns, such as `tickets.*`.
    pub patterns: ManagePatterns,
    /// Leases worker IDs.
    pub workers: LeaseWorkers,
    /// Creates and changes pools of worker IDs.
    pub pools: ManagePools,
    pub decode: DecodeIds,
    /// Finds out who sends a request.
    pub callers: IdentifyCallers,
    /// The sessions of browsers.
    pub sessions: Sessions,
    /// Counts failed sign-ins.
    pub failed_sign_ins: SignInMetrics,
    /// The runbook and the other documents below `/docs`.
    pub manual: Manual,
    /// `None` on a node that serves only IDs.
    pub shortener: Option<Shortener>,
    /// Records administrative changes.
    pub audit: AuditLog,
    /// The allocator, to show its state and audit, and to change its members.
    pub allocators: OperateAllocators,
    pub health: Health,
    /// Shows the state of all servers.
    pub cluster: Arc<InspectCluster>,
    pub clock: Arc<dyn Clock>,
    /// Where spans of requests are sent.
    pub traces: Traces,
    pub http_metrics: HttpMetrics,
    /// Rate limits.
    pub clients: LimitedClients,
    /// Logs failed requests.
    pub failures: Arc<Failures>,
    pub settings: HttpSettings,
    pub request_ids: RequestIds,
    /// Limits what one sender's requests may use.
    pub capacity: Capacity,
    /// Cancelled when the server stops, which ends streaming responses.
    pub stopping: CancellationToken,
}

/// What the layers around all routes need for links.
#[derive(Debug)]
pub struct Shortener {
    /// For the look of error pages.
    pub known_domains: Arc<KnownDomains>,
    /// For the redirects and new links that time out.
    pub metrics: LinkMetrics,
}

/// What the routes for links and API keys need: a database, and everything in [`IdApi`].
#[derive(Debug)]
pub struct Api {
    /// The state that ID-only nodes have too.
    pub common: Arc<IdApi>,
    pub create: Arc<CreateLinks>,
    pub link_metrics: LinkMetrics,
    /// Managing links.
    pub links: ManageLinks,
    /// Listing and searching links.
    pub lists: ReadLists,
    /// Following links.
    pub resolve: Arc<ResolveLinks>,
    /// Where links may lead.
    pub targets: Arc<TargetPolicy>,
    /// Checks the passwords of links.
    pub passwords: Passwords,
    /// Limits the wrong passwords for each link and client.
    pub password_tries: Arc<PasswordTries>,
    /// Finds a visitor's country, for links that redirect by country.
    pub countries: Option<Arc<Countries>>,
    pub entropy: Arc<dyn Entropy>,
    /// Blocked and allowed domains.
    pub domains: Arc<ManageDomains>,
    /// The domains of short URLs.
    pub short_domains: Arc<ShortDomains>,
    /// Registers, changes and removes short domains.
    pub manage_short_domains: ManageShortDomains,
    /// Visitors' reports.
    pub reports: ManageReports,
    /// Records clicks.
    pub clicks: Arc<Collector>,
    /// Showing how often links were followed.
    pub stats: LinkStats,
    /// Sharing statistics.
    pub shared_stats: ShareStats,
    pub keys: Arc<ManageKeys>,
    /// People and teams.
    pub people: ManagePeople,
    /// Handles the tokens that clients of YOURLS and Shlink send in place of an API key.
    pub tokens: Tokens,
    /// Single sign-on, if it is set up.
    pub sso: Option<Sso>,
    /// Converts link keys to codes and back.
    pub codec: Arc<KeyCodec>,
    /// Encrypts and decrypts pagination cursors.
    pub cursors: Cursors,
}

/// Settings of the public port.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct HttpSettings {
    /// What short URLs begin with, without a final slash.
    pub public_url: String,
    /// Whether the public URL is a loopback address, which other machines can't use.
    pub is_local: bool,
    /// Whether the front page links to the page "IDs".
    pub advertises_ids: bool,
    /// The port for the Redis protocol, if the node has one.
    pub resp: Option<RespPort>,
    /// The port for HTTPS, if the node has one.
    pub https_port: Option<u16>,
    /// The name and look of the pages.
    pub brand: Arc<Brand>,
    /// The languages of the pages for visitors.
    pub languages: Arc<Languages>,
    /// The status of a redirect: 301, 302, 307 or 308.
    pub redirect_status: StatusCode,
    /// Whether visitors must confirm before they follow a link with a visit limit.
    pub confirm_limited: bool,
    /// The origins of sites whose scripts may call the API. `*` stands for all.
    pub cors_origins: Vec<String>,
    /// Where visitors of the front page are sent.
    pub home_url: Option<TargetUrl>,
    /// Where visitors of unknown codes are sent.
    pub unknown_url: Option<TargetUrl>,
    /// Where visitors of expired and used-up links are sent.
    pub expired_url: Option<TargetUrl>,
    /// Whether anybody may create links without a key.
    pub anonymous_create: bool,
    /// The file with the admin key, which the sign-in page names.
    pub admin_key_file: Option<String>,
    /// Whether the pages list links that were created without an API key together with the team `admin`'s links.
    pub lists_anonymous: bool,
    /// The setting `clicks.keep_quarter_hour_days`.
    pub quarter_hour_days: u16,
    /// The header in which a trusted proxy names the visitor's country.
    pub country_header: Option<HeaderName>,
    /// The name of the provider of single sign-on, if there is one.
    pub sso_label: Option<String>,
    /// The largest body, in bytes.
    pub max_body_size: usize,
    /// How long a request may take.
    pub request_timeout: Duration,
}

/// How clients reach the port for the Redis protocol.
#[derive(Clone, Copy, Debug)]
pub struct RespPort {
    pub address: SocketAddr,
    pub has_tls: bool,
}

impl IdApi {
    /// False on a node that serves only IDs.
    pub const fn has_links(&self) -> bool {
        self.shortener.is_some()
    }
}

impl HttpSettings {
    /// The path prefix under which clients reach this server: the path of the public URL, such as `/s`, or empty.
    pub fn base_path(&self) -> &str {
        let host = self.public_url.find("://").map_or(0, |scheme| scheme + 3);
        self.public_url[host..].find('/').map_or("", |path| &self.public_url[host + path..])
    }
}

/// The ID of a request, for handlers that need it.
#[derive(Clone, Debug, Default)]
pub struct RequestId(pub String);

/// Generates request IDs: a random number for each process, and a counter.
#[derive(Debug)]
pub struct RequestIds {
    process: u32,
    next: AtomicU64,
}

impl RequestIds {
    /// `process` is a random number with which all request IDs of this process begin.
    pub const fn new(process: u32) -> Self {
        Self { process, next: AtomicU64::new(1) }
    }

    /// The next ID, such as `9f0c21aa-1d`.
    pub(super) fn next(&self) -> HeaderValue {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        // Each redirect needs an ID, and `format!` would allocate a second time.
        let mut text = [b'-'; 8 + 1 + 16];
        let length = 8 + 1 + (number | 1).ilog2() as usize / 4 + 1;
        write_hex(&mut text[..8], self.process.into());
        write_hex(&mut text[9..length], number);
        HeaderValue::from_bytes(&text[..length]).expect("digits are ASCII")
    }
}

/// Fills `digits` with the last hexadecimal digits of `number`.
fn write_hex(digits: &mut [u8], mut number: u64) {
    for digit in digits.iter_mut().rev() {
        *digit = b"0123456789abcdef"[(number % 16) as usize];
        number /= 16;
    }
}

impl Deref for Api {
    type Target = IdApi;

    fn deref(&self) -> &IdApi {
        &self.common
    }
}

/// Lets the same extractors work with [`Api`] and with [`IdApi`] as the state.
impl AsRef<IdApi> for Api {
    fn as_ref(&self) -> &IdApi {
        self
    }
}

impl AsRef<Self> for IdApi {
    fn as_ref(&self) -> &Self {
        self
    }
}

impl Api {
    /// The name of a link in its short URL: its alias, or else the code that is generated from its link
    /// key (numeric ID).
    pub fn code(&self, link: &Link) -> String {
        self.code_of(link.key, link.alias.as_ref())
    }

    /// The name in a link's short URL: `alias`, or else the code that is generated from the link key (numeric ID).
    pub fn code_of(&self, key: Key, alias: Option<&Alias>) -> String {
        match alias {
            Some(alias) => alias.as_str().to_owned(),
            None => self.codec.code(key).as_str().to_owned(),
        }
    }

    /// The link's name for URLs such as `/ui/links/{name}`. This is the generated code if the alias would need a
    /// domain, or percent-encoding, which some proxies would undo.
    pub fn path_name(&self, link: &Link) -> String {
        let fits =
            |alias: &&Alias| link.domain().is_none() && alias.as_str().is_ascii() && !alias.as_str().contains('/');
        self.code_of(link.key, link.alias.as_ref().filter(fits))
    }

    /// The short URL of a code in ASCII, for headers and QR codes.
    pub(crate) fn encoded_short_url(&self, domain: Option<DomainId>, code: &str) -> String {
        let code = utf8_percent_encode(code, CONTROLS);
        let Some(id) = domain else { return format!("{}/{code}", self.settings.public_url) };
        format!("{}/{code}", self.short_domains.by_id(id).as_ref().map_or(UNKNOWN_DOMAIN, |domain| &domain.url))
    }

    /// The short URL of a code, as people read it.
    pub fn short_url(&self, domain: Option<DomainId>, code: &str) -> String {
        let Some(id) = domain else { return format!("{}/{code}", self.settings.public_url) };
        format!(
            "{}/{code}",
            self.short_domains.by_id(id).as_ref().map_or(UNKNOWN_DOMAIN, |domain| &domain.readable_url)
        )
    }

    /// The host of a link's short domain. `None` if the link is on the first domain, which is the public URL's host.
    pub fn host_of(&self, link: &Link) -> Option<String> {
        let known = self.short_domains.by_id(link.domain()?);
        Some(
            known
                .map_or_else(|| UNKNOWN_DOMAIN.trim_start_matches("https://").to_owned(), |domain| domain.host.clone()),
        )
    }
}
