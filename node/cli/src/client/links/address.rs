//! Finds the API's address of the link that a command names by its code, its alias or its short URL.

use anyhow::{Context as _, ensure};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use stint_import::host_in;
use url::Url;

use super::domains::{encode, is_registered, list};
use crate::client::Connection;
use crate::client::http::ApiClient;

/// The path and the query for a link on the `chosen` domain, or on the host of its short URL.
pub(super) async fn address_of(
    client: &ApiClient,
    link: &str,
    chosen: Option<&str>,
    connection: &Connection,
) -> anyhow::Result<(String, String)> {
    let Ok(url) = Url::parse(link) else {
        if let Some(host) = chosen {
            ensure!(
                is_registered(client, host).await?,
                "{host} is no short domain of this server; see `stint domains list`"
            );
        }
        return Ok(address(link, chosen));
    };
    let host = host_in(link).unwrap_or_default();
    if let Some(chosen) = chosen {
        ensure!(chosen == host, "the short URL is on {host}, and not on {chosen}; leave out --domain");
    }
    let public_url = match list(client).await {
        Err(error) if error.status() == Some(403) => None,
        listed => Some(listed?.public_url),
    };
    let first_domain = public_url.as_deref().unwrap_or(connection.url.as_str());
    let is_first = public_url.as_deref().and_then(host_in).as_ref() == Some(&host);
    if !host.is_empty() && !is_first && is_registered(client, &host).await? {
        return Ok(address(name_below(first_domain, &url).unwrap_or(url.path()), Some(&host)));
    }
    let name = [first_domain, connection.url.as_str()].into_iter().find_map(|base| name_below(base, &url));
    let name = name.with_context(|| {
        let code = url.path().trim_matches('/');
        format!("{url} is no short URL of this server; if you mean the link `{code}`, give only that code")
    })?;
    Ok(address(name, None))
}

/// The name in a URL that begins with `base`. The scheme and the port can differ, because of proxies.
fn name_below<'a>(base: &str, url: &'a Url) -> Option<&'a str> {
    let host = |url: &Url| {
        let host = url.host_str()?.trim_end_matches('.');
        Some(if matches!(host, "127.0.0.1" | "[::1]") { "localhost" } else { host }.to_owned())
    };
    let base = Url::parse(base).ok().filter(|base| host(base) == host(url))?;
    url.path().strip_prefix(base.path().trim_end_matches('/'))?.strip_prefix('/')
}

fn address(name: &str, host: Option<&str>) -> (String, String) {
    let name = percent_decode_str(name.trim_matches('/')).decode_utf8_lossy();
    let query = host.map_or_default(|host| format!("?domain={}", encode(host)));
    (format!("/api/v1/links/{}", utf8_percent_encode(&name, NON_ALPHANUMERIC)), query)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_url_below_the_base_has_a_name() {
        let path = |url: &str| Some(address(name_below("https://example.com/s", &url.parse().unwrap())?, None).0);
        assert_eq!(path("http://example.com/s/2023/é/").unwrap(), "/api/v1/links/2023%2F%C3%A9");
        for other in ["https://example.com/pricing", "https://example.com/sale", "https://example.org/s/a"] {
            assert_eq!(path(other), None);
        }
    }
}
