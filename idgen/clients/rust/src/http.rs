//! One request for IDs. Its time and the size of its answer are limited. The API key goes only to the given server, and
//! is masked in everything that comes back.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use ureq::Agent;
use ureq::http::{Response, Uri};
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig};

use crate::error::{Error, Problem};
use crate::slots::SLOTS;
use crate::stock::Range;
use crate::tokens::{self, Tokens};

/// Enough for 100,000 IDs, even if each has its own range.
const MAX_ANSWER_BYTES: u64 = 8 << 20;
/// How much of an answer an error quotes.
const MAX_QUOTED_CHARS: usize = 1_000;
/// The upper limit for `Retry-After`. Maintenance pages often ask for an hour, but end earlier.
const MAX_RETRY_AFTER: Duration = Duration::from_mins(1);
/// How long a connection is reused. Some proxies close theirs after 5 seconds.
const MAX_IDLE: Duration = Duration::from_secs(4);
/// How many clients of a process keep idle connections. ureq closes those only at the client's next request, so a
/// client for each tenant would use up the open files.
const MAX_POOLS: usize = 128;
static CLIENTS: AtomicUsize = AtomicUsize::new(0);
const USER_AGENT: &str = concat!("stint-ids-rust/", env!("CARGO_PKG_VERSION"));
const MISDIRECTED: &str = "the answer is for another namespace: check the proxy";
const FOREIGN: &str = "the answer isn't Stint's: check the address and the proxy";
const MISSING_KEY: &str = "the API key is missing or empty";
const INVALID_KEY: &str = "the API key contains a line break or another character that isn't printable ASCII";

/// Why a request brought no IDs.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// A permanent error: a retry on this node would get the same answer.
    #[error("answered {0}")]
    Refused(Problem),
    #[error("answered {problem}")]
    Temporary { problem: Problem, retry_after: Duration },
    #[error("failed: {0}")]
    NoAnswer(String),
}

/// The format in which IDs are requested: the field `as` of the request.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Form {
    Ranges,
    /// Single IDs as decimal strings, for calls that wait for their own request.
    String,
}

/// Where a request goes.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) url: &'a str,
    /// Whether to close the idle connections to this server, instead of using one.
    pub(crate) must_reconnect: bool,
}

/// The HTTP client. It doesn't implement `Debug`, because it holds the API key.
pub(crate) struct Http {
    agent: Agent,
    key: String,
    tokens: Arc<Tokens>,
}

impl Drop for Http {
    fn drop(&mut self) {
        CLIENTS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The body of a successful answer.
#[derive(Deserialize)]
struct Issued {
    namespace: Option<String>,
    ranges: Option<Vec<Range>>,
    ids: Option<Vec<String>>,
}

impl Http {
    pub(crate) fn new(key: String, timeout: Duration, tls: TlsConfig, tokens: Arc<Tokens>) -> Result<Self, Error> {
        if timeout.is_zero() {
            return Err(Error::Setup("the timeout is 0, so no request could succeed".to_owned()));
        }
        let has_pool = CLIENTS.fetch_add(1, Ordering::Relaxed) < MAX_POOLS;
        let config = Agent::config_builder()
            .timeout_global(Some(timeout))
            .tls_config(tls)
            .user_agent(USER_AGENT)
            .http_status_as_error(false)
            .max_redirects(0)
            .max_idle_connections(if has_pool { SLOTS } else { 0 })
            .max_idle_connections_per_host(SLOTS)
            .max_idle_age(MAX_IDLE)
            // ureq would send even plain HTTP, with the key, through a proxy that is meant for the internet.
            .proxy(None);
        Ok(Self { agent: config.build().new_agent(), key, tokens })
    }

    /// Refuses a key that is empty, or can't be sent in a header.
    pub(crate) fn check_key(&self) -> Result<(), Problem> {
        let detail = if self.key.is_empty() {
            MISSING_KEY
        } else if self.key.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
            return Ok(());
        } else {
            INVALID_KEY
        };
        Err(Problem { status: 401, kind: "unauthorized".to_owned(), detail: detail.to_owned() })
    }

    /// Ends the requests in progress. All later ones fail.
    pub(crate) fn interrupt(&self) {
        self.agent.clone().shutdown();
    }

    /// Requests IDs from one server, and returns valid ranges with 1 to `count` IDs in total. With [`Form::String`],
    /// returns exactly `count` ranges of one ID each.
    pub(crate) fn post(
        &self,
        server: Target<'_>,
        namespace: &str,
        count: u64,
        form: Form,
    ) -> Result<Vec<Range>, Failure> {
        let body = json!({ "namespace": namespace, "count": count, "as": form }).to_string();
        let attempt = |server, tokens: &[String]| {
            self.send(server, &body, tokens).map_err(|error| Failure::NoAnswer(self.quote(&error.to_string())))
        };
        let mut sent = self.tokens.current();
        let mut answer = attempt(server, &sent)?;
        if !sent.is_empty() && [400, 431].contains(&answer.status().as_u16()) {
            sent.clear(); // A proxy may refuse the header.
            answer = attempt(Target { must_reconnect: true, ..server }, &sent)?;
        }
        let status = answer.status().as_u16();
        let read = if form == Form::Ranges { ranges } else { singles };
        if status == 200
            && let Ok(issued) = serde_json::from_slice::<Issued>(answer.body())
        {
            if issued.namespace.as_ref().is_some_and(|named| named != namespace) {
                let problem = Problem { status, kind: String::new(), detail: MISDIRECTED.to_owned() };
                return Err(Failure::Temporary { problem, retry_after: Duration::ZERO });
            }
            if let Some(ranges) = read(issued, count) {
                self.tokens.renew(&sent, answer.headers());
                return Ok(ranges);
            }
        }
        let problem = self.problem(status, answer.body());
        if (300..500).contains(&status) && ![408, 425, 429].contains(&status) {
            return Err(Failure::Refused(problem));
        }
        let seconds = answer.headers().get("Retry-After").and_then(|value| value.to_str().ok()?.parse().ok());
        Err(Failure::Temporary { problem, retry_after: Duration::from_secs(seconds.unwrap_or(0)).min(MAX_RETRY_AFTER) })
    }

    fn send(&self, server: Target<'_>, body: &str, tokens: &[String]) -> Result<Response<Vec<u8>>, ureq::Error> {
        let mut request = self.agent.post(format!("{}/api/v1/ids", server.url));
        if server.must_reconnect {
            // Only then, because ureq doesn't cache the TLS settings of a request that has its own configuration.
            request = request.config().max_idle_age(Duration::ZERO).build();
        }
        if !tokens.is_empty() {
            request = request.header(tokens::HEADER, tokens.join(","));
        }
        let (head, body) = request
            .header("Authorization", format!("Bearer {}", self.key))
            .content_type("application/json")
            .send(body)?
            .into_parts();
        Ok(Response::from_parts(head, body.into_with_config().limit(MAX_ANSWER_BYTES).read_to_vec()?))
    }

    /// Describes an answer without IDs. Other servers' pages aren't quoted, because they may show the key.
    fn problem(&self, status: u16, body: &[u8]) -> Problem {
        #[derive(Deserialize)]
        struct Body {
            r#type: String,
            detail: Option<String>,
        }
        match serde_json::from_slice::<Body>(body) {
            Ok(body) if status >= 300 => {
                let kind = self.quote(body.r#type.rsplit('/').next().unwrap_or_default());
                Problem { status, kind, detail: self.quote(&body.detail.unwrap_or_default()) }
            }
            _ => Problem { status, kind: String::new(), detail: FOREIGN.to_owned() },
        }
    }

    fn quote(&self, text: &str) -> String {
        text.replace(&self.key, "***").chars().take(MAX_QUOTED_CHARS).collect()
    }
}

/// Returns the ranges of an answer, if all are valid and have 1 to `count` IDs together.
fn ranges(issued: Issued, count: u64) -> Option<Vec<Range>> {
    let ranges = issued.ranges?;
    let total =
        ranges.iter().try_fold(0_u64, |total, range| total.checked_add(range.is_valid().then(|| range.len())?))?;
    (1..=count).contains(&total).then_some(ranges)
}

/// Returns a range for each ID of an answer, if it has `count` decimal strings.
fn singles(issued: Issued, count: u64) -> Option<Vec<Range>> {
    let ids = issued.ids.filter(|ids| ids.len() as u64 == count)?;
    ids.iter().map(|id| Range::single(id)).collect()
}

/// Checks the URLs of the servers, and returns them without a final slash.
pub(crate) fn urls(servers: &[String]) -> Result<Vec<String>, Error> {
    if servers.is_empty() {
        return Err(Error::Setup("the list of servers is empty".to_owned()));
    }
    // The error doesn't quote the URL, which may contain a password.
    let invalid = |number| {
        Error::Setup(format!(
            "server number {number} must be a URL such as http://node-1:8080, without a user, a password or a query"
        ))
    };
    (1..).zip(servers).map(|(number, server)| url(server).ok_or_else(|| invalid(number))).collect()
}

fn url(server: &str) -> Option<String> {
    if server.contains(['@', '?', '#', ',']) || server.matches("://").count() > 1 {
        return None;
    }
    let uri: Uri = server.trim_ascii().parse().ok()?;
    let scheme = uri.scheme_str().filter(|scheme| ["http", "https"].contains(scheme))?;
    // With a port that isn't a number up to 65535, ureq would use the default one.
    let authority = uri.authority().filter(|all| all.port().is_some() || all.as_str() == all.host())?;
    (!authority.host().is_empty()).then(|| format!("{scheme}://{authority}{}", uri.path().trim_end_matches('/')))
}

/// Trusts only the certificates in these PEM texts, or the system's if there are no texts. If the system has none
/// either, as in a container without files, it trusts Mozilla's list, which ureq contains.
pub(crate) fn tls(urls: &[String], authorities: &[Vec<u8>]) -> Result<TlsConfig, Error> {
    let mut roots = Vec::new();
    for pem in authorities {
        roots.extend(certificates(pem)?);
    }
    if authorities.is_empty() && urls.iter().any(|url| url.starts_with("https:")) {
        let system = rustls_native_certs::load_native_certs().certs;
        roots.extend(system.iter().map(|der| Certificate::from_der(der).to_owned()));
    }
    let roots = if roots.is_empty() { RootCerts::WebPki } else { RootCerts::new_with_certs(&roots) };
    Ok(TlsConfig::builder().root_certs(roots).build())
}

fn certificates(pem: &[u8]) -> Result<Vec<Certificate<'static>>, Error> {
    let invalid = |cause: &str| Error::Setup(format!("the certificate authority {cause}"));
    let mut found = Vec::new();
    for item in ureq::tls::parse_pem(pem) {
        if let PemItem::Certificate(certificate) = item.map_err(|_| invalid("is damaged: it isn't valid PEM"))? {
            found.push(certificate);
        }
    }
    if found.is_empty() {
        return Err(invalid(
            "has no line `-----BEGIN CERTIFICATE-----`: pass the contents of a PEM file, not its name",
        ));
    }
    Ok(found)
}
