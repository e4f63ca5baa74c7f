//! The servers' addresses. They are checked before the load begins, so that a mistake causes one error line instead of
//! ten thousand failed requests.

pub(crate) mod namespace;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures_util::future::join_all;
use reqwest::{Client, Url};

use crate::cli::{Options, ScenarioName};
use crate::resp::Port;
use crate::verify::metrics::Snapshot;
use crate::wire::{Api, Reply, chain};

/// After the load, a target that takes longer to report its health gets no more requests.
const ALIVE_WITHIN: Duration = Duration::from_secs(2);

/// A node, a proxy, or a node's Redis port.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    /// The URL without a slash at the end.
    pub(crate) base: String,
    /// The same without a user name and password, for reports.
    pub(crate) name: String,
    /// Set for a Redis port.
    pub(crate) port: Option<Port>,
    /// The version of Stint, if the target has reported it.
    pub(crate) version: Option<String>,
}

impl Target {
    fn new(url: &Url, port: Option<Port>) -> Self {
        let [base, name] = [url, &without_credentials(url)].map(|url| url.as_str().trim_end_matches('/').to_owned());
        Self { base, name, port, version: None }
    }
}

/// The URL as errors and reports show it.
fn without_credentials(url: &Url) -> Url {
    let mut shown = url.clone();
    // These fail only for URLs without a host.
    let _ = (shown.set_username(""), shown.set_password(None));
    shown
}

/// The API key, if there is one.
pub(crate) fn key(options: &Options) -> anyhow::Result<Option<String>> {
    let key = match &options.key_file {
        Some(path) => {
            let text = std::fs::read_to_string(path);
            Some(text.with_context(|| format!("--key-file {} can't be read", path.display()))?)
        }
        None => options.key.clone(),
    };
    let Some(key) = key.map(|key| key.trim().to_owned()) else { return Ok(None) };
    ensure!(
        !key.is_empty() && key.chars().all(|c| c.is_ascii_graphic()),
        "the API key must be one line without spaces"
    );
    Ok(Some(key))
}

/// All targets, those with HTTP first. `key` is the password of Redis ports.
pub(crate) fn all(options: &Options, key: Option<&str>) -> anyhow::Result<Vec<Target>> {
    let ports = options.resp_targets.iter().map(|text| resp_target(text, key, options));
    options.targets.iter().map(|text| http_target(text)).chain(ports).collect()
}

fn http_target(text: &str) -> anyhow::Result<Target> {
    let url = http_url(text, "--target")?;
    let target = Target::new(&url, None);
    let has_only_path = url.query().is_none() && url.fragment().is_none();
    ensure!(has_only_path, "--target {} must not have a query or fragment", target.name);
    Ok(target)
}

fn resp_target(text: &str, key: Option<&str>, options: &Options) -> anyhow::Result<Target> {
    // The error doesn't quote the text, which may contain a password.
    let url = text.parse::<Url>().ok().filter(|url| matches!(url.scheme(), "redis" | "rediss") && url.has_host());
    let url = url.context("--resp-target must be a URL such as redis://127.0.0.1:6380, or rediss://… for TLS")?;
    let target = Target::new(&url, None);
    let port = Port::new(&url, key, options.ca_file.as_deref());
    Ok(Target { port: Some(port.with_context(|| format!("--resp-target {} can't be used", target.name))?), ..target })
}

/// The URLs of the metrics pages. If a URL has no path, `/metrics` is used.
pub(crate) async fn metrics_pages(options: &Options) -> anyhow::Result<Vec<Url>> {
    let mut pages = Vec::new();
    for text in &options.metrics_urls {
        let mut url = http_url(text, "--metrics-url")?;
        if url.path() == "/" {
            url.set_path("/metrics");
        }
        pages.extend(at_all_addresses(url).await);
    }
    Ok(pages)
}

/// Returns one URL for each IP address of the host, such as the replicas of a scaled service. Uses only IPv4, because a
/// node that also has an IPv6 address would count twice.
async fn at_all_addresses(url: Url) -> Vec<Url> {
    let (Some(name), Some(port), "http") = (url.domain(), url.port_or_known_default(), url.scheme()) else {
        return vec![url];
    };
    // If a name can't be resolved, reading its page fails later.
    let resolved = tokio::net::lookup_host((name, port)).await.into_iter().flatten();
    let addresses: BTreeSet<IpAddr> = resolved.map(|address| address.ip()).filter(IpAddr::is_ipv4).collect();
    if addresses.len() < 2 {
        return vec![url];
    }
    let at = |address| {
        let mut page = url.clone();
        // `set_ip_host` can't fail for an `http` URL.
        page.set_ip_host(address).is_ok().then_some(page)
    };
    addresses.into_iter().filter_map(at).collect()
}

fn http_url(text: &str, option: &str) -> anyhow::Result<Url> {
    let parsed = text.parse();
    // Whatever precedes an `@` may be a password, also in a text that is no valid URL.
    let text = text.rsplit_once('@').map_or_else(|| text.to_owned(), |(_, rest)| format!("…@{rest}"));
    let url: Url = parsed.with_context(|| format!("{option} {text} is not a URL"))?;
    ensure!(
        matches!(url.scheme(), "http" | "https") && url.has_host(),
        "{option} {text} must begin with http:// or https://"
    );
    Ok(url)
}

/// Checks that every HTTP target is a Stint server and allows the requests of the scenarios, and notes its version.
/// Returns the scenarios to run: without a shortener, the smoke test runs only `ids`.
pub(crate) async fn check(api: &Api, targets: &mut [Target], options: &Options) -> anyhow::Result<Vec<ScenarioName>> {
    let mut scenarios = options.scenarios();
    for target in targets.iter_mut().filter(|target| target.port.is_none()) {
        target.version = check_health(api, target).await?;
        if scenarios != [ScenarioName::Ids] && !creates_links(api, target).await? {
            ensure!(options.smoke, "{} serves only IDs (501): add --scenario ids", target.name);
            scenarios = vec![ScenarioName::Ids];
        }
    }
    if scenarios.contains(&ScenarioName::Visitors) {
        let reply = Reply::to(api.get(&targets[0].base, "stats")).await;
        ensure!(
            !matches!(reply, Ok(Reply { status: 401 | 403, .. })),
            "the scenario `visitors` checks the statistics, which needs an API key with the scope links:read: set \
             --key-file or STINT_KEY"
        );
    }
    Ok(scenarios)
}

/// Checks that the target is a Stint server, and returns its version.
async fn check_health(api: &Api, Target { base, name, .. }: &Target) -> anyhow::Result<Option<String>> {
    let health = api.health(base).send().await.map_err(|error| unreachable(name, error))?;
    let status = health.status().as_u16();
    ensure!(matches!(status, 200 | 503), "{name} is not a Stint server: GET /health returned {status}");
    let health: serde_json::Value = health.json().await.unwrap_or_default();
    Ok(health["version"].as_str().map(str::to_owned))
}

/// Checks that this client may create links, without creating any: an invalid body must get 400 or 422, not 401 or 403.
/// `false` if the target serves only IDs.
async fn creates_links(api: &Api, Target { base, name, .. }: &Target) -> anyhow::Result<bool> {
    let reply =
        Reply::to(api.create_with_empty_body(base)).await.map_err(|fault| anyhow::anyhow!("{name}: {fault}"))?;
    match (reply.status, api.has_key()) {
        (400 | 422, _) => Ok(true),
        (501, _) => Ok(false),
        (401, true) => bail!("{name} doesn't know the API key (401): check --key-file, --key or STINT_KEY"),
        (401, false) => bail!("{name} doesn't create links without an API key (401): set --key-file or STINT_KEY"),
        (403, _) => bail!("the API key may not create links at {name} (403): it needs the scope links:write"),
        (status, _) => bail!("{name} can't be used: POST /api/v1/links returned {status} ({})", reply.problem()),
    }
}

/// The indexes of the HTTP targets that are healthy now, for the checks after a load. If none is, those of all targets,
/// so that the checks fail with the cause.
pub(crate) async fn living(api: &Api, targets: &[Target]) -> Vec<usize> {
    let is_healthy = async |target: &Target| {
        Reply::to(api.health(&target.base).timeout(ALIVE_WITHIN)).await.is_ok_and(|reply| reply.status == 200)
    };
    let healthy = join_all(targets.iter().map(is_healthy)).await;
    let is_any_healthy = healthy.contains(&true);
    (0..targets.len()).filter(|&target| healthy[target] || !is_any_healthy).collect()
}

fn unreachable(base: &str, error: reqwest::Error) -> anyhow::Error {
    let cause = chain(&error.without_url());
    if cause.contains("certificate") {
        return anyhow::anyhow!(
            "the certificate of {base} isn't trusted: set --ca-file to its CA certificate ({cause})"
        );
    }
    anyhow::anyhow!("no response from {base}: check --target, and whether the server is running ({cause})")
}

/// Reads all metrics pages.
pub(crate) async fn scrape(client: &Client, pages: &[Url]) -> anyhow::Result<Snapshot> {
    let mut snapshot = Snapshot::default();
    for page in pages {
        let reply = Reply::to(client.get(page.clone())).await;
        let page = without_credentials(page);
        let reply = reply.map_err(|fault| anyhow::anyhow!("--metrics-url {page}: {fault}"))?;
        ensure!(reply.status == 200, "--metrics-url {page} returned {}", reply.status);
        let text = String::from_utf8_lossy(&reply.body);
        let node = Snapshot::parse(&text)
            .map_err(|line| anyhow::anyhow!("--metrics-url {page} isn't a metrics page: `{line:.60}`"))?;
        ensure!(node.lowest("stint_build_info", &[]).is_some(), "--metrics-url {page} has no metrics of Stint");
        snapshot.add(node);
    }
    Ok(snapshot)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_about_a_url_has_no_password() {
        for wrong in ["me:secret@a", "http://me:secret@a:port", "http://me:secret@a/?b"] {
            assert!(!format!("{:#}", http_target(wrong).unwrap_err()).contains("secret"), "{wrong}");
        }
    }

    #[test]
    fn bases_have_no_slash_at_the_end_and_names_no_password() {
        assert_eq!(http_target("http://a:8080/").unwrap().base, "http://a:8080");
        let target = http_target("https://me:secret@a/x/").unwrap();
        assert_eq!((target.base.as_str(), target.name.as_str()), ("https://me:secret@a/x", "https://a/x"));
        for wrong in ["a:8080", "ftp://a", "http://", "http://a/?b", "127.0.0.1"] {
            assert!(http_target(wrong).is_err(), "{wrong}");
        }
    }
}
