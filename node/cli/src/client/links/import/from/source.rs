//! The API of a running Shlink or YOURLS, from which `--from` reads pages of links, newest first.
//!
//! The key is sent only after the server has shown which product it is, never in a URL, and never after a redirect. It
//! is removed from errors, because they can quote the server.

use anyhow::{Context as _, anyhow, bail, ensure};
use hyper::StatusCode;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value};
use stint_config::Secret;
use url::Url;

use crate::client::error::ClientError;
use crate::client::http::{Answer, ApiClient, Call, PATIENT};
use crate::client::table::printable;

const KEY_VARIABLE: &str = "STINT_FROM_KEY";
const YOURLS_API: &str = "/yourls-api.php";
/// Path suffixes to strip from `--from`, because people paste the URL of the API or the admin page.
const ENDINGS: [&str; 6] = [YOURLS_API, "/admin/index.php", "/admin", "/rest/v3", "/rest/v2", "/rest"];

/// A running shortener that was identified as Shlink or YOURLS.
pub(super) struct Source {
    client: ApiClient,
    product: Product,
    key: Secret,
}

#[derive(Clone, Copy)]
enum Product {
    /// Shlink, with the version of its REST API.
    Shlink(u8),
    Yourls,
}

/// Some links as the server describes them, and how many it has in all.
pub(super) struct Page {
    pub(super) links: Vec<Value>,
    pub(super) total: usize,
}

/// The address of the server, without a slash at its end. Errors don't repeat the text, because it may contain a key.
pub(super) fn address(text: &str) -> anyhow::Result<Url> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let mut url = url.context("--from needs the address of a Shlink or YOURLS, such as https://sho.rt")?;
    ensure!(
        url.username().is_empty() && url.password().is_none() && url.query().is_none(),
        "the address after --from can't have a user, password or query; put the key into {KEY_VARIABLE}"
    );
    let path = url.path().trim_end_matches('/').to_owned();
    url.set_path(ENDINGS.iter().find_map(|ending| path.strip_suffix(ending)).unwrap_or(&path));
    url.set_fragment(None);
    Ok(url)
}

/// The short URL of a link from Shlink or YOURLS, which identifies the link.
pub(super) fn short_url(link: &Value) -> Option<&str> {
    link.get("shortUrl").or_else(|| link.get("shorturl"))?.as_str()
}

impl Source {
    /// Finds out which product answers at `address`.
    pub(super) async fn open(address: &Url, key: Option<&Secret>) -> anyhow::Result<Self> {
        // A public YOURLS needs no key.
        let key = Secret::new(key.map_or("", Secret::expose).trim_start_matches('\u{feff}').trim());
        let address = address.as_str().trim_end_matches('/');
        let client = ApiClient::new(address, None, PATIENT)?;
        let health = probe(&client, &Call::get("/rest/health")).await?;
        if let Some(version) = json(&health).filter(|it| it["status"].is_string()).and_then(|it| major(&it)) {
            // Shlink 3.0 lacks version 3 of the API, so all of 3.x gets version 2.
            return Ok(Self { client, product: Product::Shlink(if version > 3 { 3 } else { 2 }), key });
        }
        let answer =
            probe(&client, &Call::asking_form(YOURLS_API, &[("action", "version"), ("format", "json")])).await?;
        if json(&answer).is_some_and(|it| it.get("version").or_else(|| it.get("errorCode")).is_some()) {
            return Ok(Self { client, product: Product::Yourls, key });
        }
        if let Some(location) = health.location.filter(|location| location.ends_with("/rest/health")) {
            bail!("{address} redirects; use --from {}", printable(location.trim_end_matches("/rest/health")));
        }
        bail!(
            "{address} is neither a Shlink nor a YOURLS: /rest/health answered {}, and {YOURLS_API} {}",
            health.status,
            answer.status
        )
    }

    pub(super) const fn name(&self) -> &'static str {
        match self.product {
            Product::Shlink(_) => "Shlink",
            Product::Yourls => "YOURLS",
        }
    }

    /// The page with this number, from 0. The order of links that were created in the same second isn't defined.
    pub(super) async fn page(&self, number: usize, size: usize) -> anyhow::Result<Page> {
        let call = match self.product {
            Product::Shlink(version) => {
                let query = format!("orderBy=dateCreated-DESC&itemsPerPage={size}&page={}", number + 1);
                Call::get(format!("/rest/v{version}/short-urls?{query}")).with_api_key(&self.key)?
            }
            Product::Yourls => {
                let (start, limit) = ((number * size).to_string(), size.to_string());
                let list = [("action", "stats"), ("filter", "last"), ("format", "json")];
                let range = [("start", start.as_str()), ("limit", &limit), ("signature", self.key.expose())];
                Call::asking_form(YOURLS_API, &[list, range].concat())
            }
        };
        let page = self.client.send(&call, |answer| self.read_page(answer)).await;
        page.map_err(|error| self.without_key(error))
    }

    /// Adds a Shlink link's redirect rules, as JSON in the field `redirectRules`. Shlink has rules since 4.0, and its
    /// list says since 4.3 which links have some.
    pub(super) async fn with_rules(&self, mut link: Value) -> anyhow::Result<Value> {
        if !matches!(self.product, Product::Shlink(3)) || link["hasRedirectRules"] == false {
            return Ok(link);
        }
        let encoded = |field: &str| link[field].as_str().map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
        let code = encoded("shortCode").context("Shlink lists a link without its short code")?;
        let domain = encoded("domain").map_or_default(|domain| format!("?domain={domain}"));
        let call = Call::get(format!("/rest/v3/short-urls/{code}/redirect-rules{domain}")).with_api_key(&self.key)?;
        let read = |answer: Answer| match json(&answer) {
            Some(body) if answer.status.is_success() => Ok(Some(body["redirectRules"].to_string())),
            // The link was deleted meanwhile. If it had rules, the import refuses it.
            _ if answer.status == StatusCode::NOT_FOUND => Ok(None),
            _ => Err(ClientError::Unexpected { url: answer.url, status: answer.status, hint: String::new() }),
        };
        if let Some(rules) = self.client.send(&call, read).await.map_err(|error| self.without_key(error))? {
            link["redirectRules"] = rules.into();
        }
        Ok(link)
    }

    fn without_key(&self, error: ClientError) -> anyhow::Error {
        match (explain(error).to_string(), self.key.expose()) {
            (text, "") => anyhow!(text),
            (text, key) => anyhow!(text.replace(key, "***")),
        }
    }

    fn read_page(&self, answer: Answer) -> Result<Page, ClientError> {
        let page = json(&answer).filter(|_| answer.status.is_success()).and_then(|body| match self.product {
            Product::Shlink(_) => shlink_page(body),
            Product::Yourls => yourls_page(body),
        });
        page.filter(|page| page.links.iter().all(|link| short_url(link).is_some())).ok_or_else(|| {
            let hint = match (answer.status, self.product) {
                (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, product) => {
                    let key = if matches!(product, Product::Yourls) { "signature token" } else { "API key" };
                    format!("; put a valid {key} of {} into {KEY_VARIABLE}", self.name())
                }
                _ => format!(", and not with a list of {}'s links", self.name()),
            };
            ClientError::Unexpected { url: answer.url, status: answer.status, hint }
        })
    }
}

/// Sends a request without the key. Only the errors of a server that is busy or restarting count as errors.
async fn probe(client: &ApiClient, call: &Call) -> anyhow::Result<Answer> {
    let read = |answer: Answer| match answer.status.as_u16() {
        429 | 502..=504 => Err(ClientError::Unexpected { url: answer.url, status: answer.status, hint: String::new() }),
        _ => Ok(answer),
    };
    Ok(client.send(call, read).await.map_err(explain)?)
}

/// Removes the hint "is `stint` running there?", which doesn't apply to another shortener.
fn explain(error: ClientError) -> ClientError {
    match error {
        ClientError::Unreachable { server, reason, .. } => ClientError::Unreachable { server, reason, refused: false },
        error => error,
    }
}

fn json(answer: &Answer) -> Option<Value> {
    // PHP prints its warnings before the answer.
    let start = answer.body.windows(2).position(|pair| pair == b"{\"").unwrap_or(0);
    let parse = |from: usize| serde_json::from_slice::<Value>(&answer.body[from..]).ok();
    parse(0).or_else(|| parse(start)).filter(Value::is_object)
}

/// The first number of Shlink's version. Builds without a number count as new.
fn major(health: &Value) -> Option<u32> {
    Some(health["version"].as_str()?.split('.').next()?.parse().unwrap_or(u32::MAX))
}

fn shlink_page(mut body: Value) -> Option<Page> {
    let total = number(body.pointer("/shortUrls/pagination/totalItems")?)?;
    let Value::Array(links) = body.pointer_mut("/shortUrls/data")?.take() else { return None };
    Some(Page { links, total })
}

/// The links are fields with the names `link_1`, `link_2` and so on. A page without any has no `links`.
fn yourls_page(mut body: Value) -> Option<Page> {
    let total = number(body.pointer("/stats/total_links")?)?;
    let mut fields = if let Value::Object(fields) = body["links"].take() { fields } else { Map::new() };
    let links = (1..=fields.len()).map(|number| fields.remove(&format!("link_{number}"))).collect::<Option<_>>()?;
    Some(Page { links, total })
}

/// Older versions of YOURLS write numbers as strings.
fn number(value: &Value) -> Option<usize> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())?.try_into().ok()
}
