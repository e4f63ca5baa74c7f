//! Section `database`: the Postgres servers.

use std::fmt;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use url::Url;

use super::secret::MASK;
use super::text;
use super::value::BadValue;

/// libpq's security-related environment variables, each with the URL parameter for which it is the default. The driver
/// would ignore most of them, and a misspelt `PGSSLMODE`. It reads the variables for address and user by itself.
const VARIABLES: [(&str, &str); 15] = [
    ("PGCHANNELBINDING", "channel_binding"),
    ("PGGSSENCMODE", "gssencmode"),
    ("PGREQUIREAUTH", "require_auth"),
    ("PGREQUIREPEER", "requirepeer"),
    ("PGREQUIRESSL", "requiressl"),
    ("PGSERVICE", "service"),
    ("PGSSLCERT", "sslcert"),
    ("PGSSLCERTMODE", "sslcertmode"),
    ("PGSSLCRL", "sslcrl"),
    ("PGSSLCRLDIR", "sslcrldir"),
    ("PGSSLKEY", "sslkey"),
    ("PGSSLMINPROTOCOLVERSION", "ssl_min_protocol_version"),
    ("PGSSLMODE", "sslmode"),
    ("PGSSLNEGOTIATION", "sslnegotiation"),
    ("PGSSLROOTCERT", "sslrootcert"),
];

/// Section `database`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DatabaseConfig {
    /// The servers that can be the primary, one URL each.
    #[serde(deserialize_with = "servers", serialize_with = "text::list::serialize")]
    pub primary_urls: Vec<DatabaseUrl>,
    /// Read replicas, one URL each.
    #[serde(deserialize_with = "servers", serialize_with = "text::list::serialize")]
    pub replica_urls: Vec<DatabaseUrl>,
    /// The maximum number of connections to each server.
    pub pool_size: u32,
}

/// The URL of one Postgres server. `Debug` and `Display` mask the password.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseUrl {
    given: Url,
    /// The configured URL plus the defaults from libpq's environment variables.
    complete: Url,
}

impl DatabaseConfig {
    /// Adds defaults from libpq's environment variables to each URL. They are prepended, so that the URL's own
    /// parameters win.
    pub(super) fn add_defaults(&mut self, environment: &[(String, String)]) {
        let value = |variable: &str| environment.iter().find(|(name, value)| name == variable && !value.is_empty());
        let defaults: Vec<_> =
            VARIABLES.iter().filter_map(|(variable, parameter)| Some((*parameter, &value(variable)?.1))).collect();
        for DatabaseUrl { given, complete } in self.primary_urls.iter_mut().chain(&mut self.replica_urls) {
            // If the URL has no host, the driver would prefer a Unix socket to `PGHOSTADDR`.
            let host = value("PGHOSTADDR").filter(|_| !given.has_host()).map(|(_, address)| ("host", address));
            if host.is_some() || !defaults.is_empty() {
                let mut query = complete.query_pairs_mut();
                query.clear().extend_pairs(host).extend_pairs(&defaults).extend_pairs(given.query_pairs());
            }
        }
    }
}

impl DatabaseUrl {
    /// The URL with its password (percent-encoded), for connecting.
    pub fn expose(&self) -> &str {
        self.complete.as_str()
    }

    /// Splits a libpq URL into one URL for each host. It can contain several: `postgres://u:p@h1:5432,h2/db`.
    fn parse_hosts(text: &str) -> Result<Vec<Self>, BadValue> {
        let (scheme, rest) = text.split_once("://").ok_or_else(malformed)?;
        if !matches!(scheme, "postgres" | "postgresql") {
            return Err(BadValue::new(format!("scheme {scheme:?} is not postgres:// or postgresql://")));
        }
        let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let (user, hosts) = authority.rsplit_once('@').map_or(("", authority), |(user, hosts)| (user, hosts));
        let at = if user.is_empty() { "" } else { "@" };
        // libpq allows `user@` without a host if `?host=` names a socket. The URL parser doesn't, so insert a dummy
        // host, which the driver ignores.
        let lacks_host = !user.is_empty() && (hosts.is_empty() || hosts.starts_with(':'));
        let filler = if lacks_host && (path.contains("?host=") || path.contains("&host=")) { "localhost" } else { "" };
        let parse = |host| {
            let given = Url::parse(&format!("{scheme}://{user}{at}{filler}{host}{path}")).map_err(|_| malformed())?;
            Ok(Self { complete: given.clone(), given })
        };
        hosts.split(',').map(parse).collect()
    }
}

fn malformed() -> BadValue {
    not_a_url("postgres://user:password@host:5432/name")
}

/// The error for an invalid URL. It doesn't contain the URL, which has a password.
pub(super) fn not_a_url(example: &str) -> BadValue {
    BadValue::new(format!(
        "is not a URL such as {example} (in a password write @ : / ? # % as %40 %3A %2F %3F %23 %25)"
    ))
}

fn servers<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<DatabaseUrl>, D::Error> {
    let mut servers = Vec::new();
    for text in text::list::texts(deserializer)? {
        servers.extend(DatabaseUrl::parse_hosts(&text).map_err(D::Error::custom)?);
    }
    Ok(servers)
}

/// The URL with masked passwords. They can be in the authority and in the query (`?password=`, `?sslpassword=`).
/// There, an `&` or `#` that isn't percent-encoded cuts a password in two, so a part without a name is masked too.
pub(super) fn masked(url: &Url) -> Url {
    let mut url = url.clone();
    if url.password().is_some() {
        // This fails only for a URL without a host, which has no password.
        let _ = url.set_password(Some(MASK));
    }
    if let Some(query) = url.query() {
        let mask = |pair: &str| match pair.split_once('=') {
            Some((name, value)) if is_secret(name, value) => format!("{name}={MASK}"),
            None if !pair.is_empty() => MASK.to_owned(),
            _ => pair.to_owned(),
        };
        let query = query.split('&').map(mask).collect::<Vec<_>>().join("&");
        url.set_query(Some(&query));
    }
    if url.fragment().is_some() {
        url.set_fragment(Some(MASK));
    }
    url
}

/// Whether a URL parameter holds a password, a token, or an inline PEM key.
fn is_secret(name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["pass", "secret", "token", "scram_"].iter().any(|part| name.contains(part)) || value.contains("-----BEGIN")
}

impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(masked(&self.given).as_str())
    }
}

impl fmt::Debug for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
