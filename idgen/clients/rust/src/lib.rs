//! Unique IDs from a namespace of Stint. The client reserves ranges of IDs in the background and counts through them,
//! so almost no call waits for the network.
//!
//! ```no_run
//! # async fn example(key: &str) -> Result<(), stint_ids::Error> {
//! let orders = stint_ids::Ids::new(["http://node-1:8080", "http://node-2:8080"], key, "orders")?;
//! orders.next()?; // 4711
//! orders.text("ord")?; // "ord_00000000004k8"
//! orders.next_async().await?; // 4713, on any runtime
//! # Ok(())
//! # }
//! ```

#![warn(missing_docs)]

mod client;
mod cluster;
mod error;
mod http;
mod refill;
mod shared;
mod slots;
mod stock;
#[cfg(test)]
mod tests;
mod tokens;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use crate::client::Client;
use crate::cluster::Cluster;
pub use crate::error::{Error, Problem};
use crate::http::{Form, Http};
use crate::shared::Shared;
use crate::tokens::Tokens;

/// The upper limit for configured durations, so that adding them to the clock can't overflow.
const YEAR: Duration = Duration::from_hours(365 * 24);

/// Issues the IDs of one namespace.
///
/// Create one when your program starts. Clones are cheap and share the reserved IDs. Dropping the last one
/// [closes](Self::close) the client.
#[derive(Clone)]
pub struct Ids {
    client: Client,
    namespace: Arc<str>,
    shared: Arc<Shared>,
}

/// How a namespace's reserve is doing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The reserved IDs.
    pub left: u64,
    /// Each server's last error since IDs last arrived, without the API key.
    pub failure: Option<String>,
}

impl Ids {
    /// Creates a client with the default options. It sends no request until you need an ID.
    ///
    /// # Errors
    ///
    /// As for [`Builder::build`].
    pub fn new(
        servers: impl IntoIterator<Item = impl AsRef<str>>,
        key: impl AsRef<str>,
        namespace: impl Into<String>,
    ) -> Result<Self, Error> {
        Self::builder(servers, key, namespace).build()
    }

    /// Returns a builder for a client with other options. `servers` are URLs such as `http://node-1:8080`, and `key` is
    /// an API key.
    pub fn builder(
        servers: impl IntoIterator<Item = impl AsRef<str>>,
        key: impl AsRef<str>,
        namespace: impl Into<String>,
    ) -> Builder {
        Builder {
            servers: servers.into_iter().map(|url| url.as_ref().to_owned()).collect(),
            key: key.as_ref().trim_ascii().to_owned(), // Keys from files end with a line break.
            namespace: namespace.into(),
            reserve: Duration::from_mins(1),
            timeout: Duration::from_secs(3),
            patience: Duration::from_secs(10),
            authorities: Vec::new(),
            on_demand: false,
        }
    }

    /// Returns an ID that nobody else gets. It is never negative, and fits a `BIGINT` column.
    ///
    /// If no reserved IDs are left, this blocks the thread. In async code, use [`next_async`](Self::next_async).
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] or [`Error::Unavailable`] if no IDs are left and no server issues new ones. [`Error::Closed`]
    /// or [`Error::Forked`] if the client can't be used any more. [`Error::Setup`] if no thread can be started.
    pub fn next(&self) -> Result<i64, Error> {
        self.client.check_process()?;
        self.shared.next()
    }

    /// Like [`next`](Self::next), but waits without blocking the thread. It works on any runtime, and loses no
    /// reserved ID if you cancel it.
    ///
    /// # Errors
    ///
    /// As for [`next`](Self::next).
    pub async fn next_async(&self) -> Result<i64, Error> {
        self.client.check_process()?;
        self.shared.next_async().await
    }

    /// Returns a new ID as text, such as `ord_00000000004k8`. These texts sort like the IDs, also in columns that
    /// ignore case.
    ///
    /// # Errors
    ///
    /// As for [`next`](Self::next).
    pub fn text(&self, prefix: &str) -> Result<String, Error> {
        Ok(as_text(prefix, self.next()?))
    }

    /// Like [`text`](Self::text), but waits without blocking the thread.
    ///
    /// # Errors
    ///
    /// As for [`next`](Self::next).
    pub async fn text_async(&self, prefix: &str) -> Result<String, Error> {
        Ok(as_text(prefix, self.next_async().await?))
    }

    /// Says how many IDs are left, and why a refill fails. It neither waits nor sends a request.
    pub fn status(&self) -> Status {
        self.client.status(&self.namespace)
    }

    /// Gives up the reserved IDs, and ends all waiting calls, the request in progress and the client's threads. This
    /// applies to all clones, and doesn't wait.
    pub fn close(&self) {
        self.client.close();
    }
}

impl fmt::Debug for Ids {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ids").field("namespace", &self.namespace).finish_non_exhaustive()
    }
}

impl Client {
    /// Creates a client with the default options.
    ///
    /// # Errors
    ///
    /// As for [`Builder::build_client`].
    pub fn new(servers: impl IntoIterator<Item = impl AsRef<str>>, key: impl AsRef<str>) -> Result<Self, Error> {
        Self::builder(servers, key).build_client()
    }

    /// Returns a builder for a client with other options. End with [`Builder::build_client`].
    pub fn builder(servers: impl IntoIterator<Item = impl AsRef<str>>, key: impl AsRef<str>) -> Builder {
        Ids::builder(servers, key, "")
    }
}

/// The options of a client, from [`Ids::builder`] or [`Client::builder`]. Times above a year count as a year.
#[derive(Clone)]
#[must_use = "call `build` to create the client"]
pub struct Builder {
    servers: Vec<String>,
    key: String,
    namespace: String,
    reserve: Duration,
    timeout: Duration,
    patience: Duration,
    authorities: Vec<Vec<u8>>,
    on_demand: bool,
}

impl Builder {
    /// How long the reserved IDs should last at the current rate: by default a minute. A request has 100 to 100,000
    /// IDs. To hold more, a client must have issued ten times as many in about the last ten minutes.
    ///
    /// Snowflake IDs contain the time of their reservation, so they are dropped after twice this time, or after a
    /// second if that is longer.
    pub fn reserve(mut self, time: Duration) -> Self {
        self.reserve = time.min(YEAR);
        self
    }

    /// How long one request to a server may take: by default 3 seconds.
    pub fn timeout(mut self, time: Duration) -> Self {
        self.timeout = time.min(YEAR);
        self
    }

    /// How long a call waits if no IDs are left: by default 10 seconds.
    pub fn patience(mut self, time: Duration) -> Self {
        self.patience = time.min(YEAR);
        self
    }

    /// Whether each call waits for a request, instead of taking a reserved ID: by default, only in an ordered
    /// namespace. Calls then fail while Stint is unreachable.
    pub const fn on_demand(mut self, on_demand: bool) -> Self {
        self.on_demand = on_demand;
        self
    }

    /// Trusts the certificates in this PEM text, instead of the system's. Further calls add more.
    pub fn certificate_authority(mut self, pem: impl Into<Vec<u8>>) -> Self {
        self.authorities.push(pem.into());
        self
    }

    /// Creates the client. It sends no request until you need an ID.
    ///
    /// # Errors
    ///
    /// [`Error::Setup`] if a URL or an option is invalid, or the namespace is empty.
    pub fn build(self) -> Result<Ids, Error> {
        if self.namespace.is_empty() {
            return Err(Error::Setup("the namespace is missing".to_owned()));
        }
        let namespace = self.namespace.clone();
        let client = self.build_client()?;
        Ok(Ids { shared: client.namespace(&namespace)?, namespace: namespace.into(), client })
    }

    /// Creates a client for any number of namespaces. It sends no request until you need an ID.
    ///
    /// # Errors
    ///
    /// [`Error::Setup`] if a URL or an option is invalid.
    pub fn build_client(self) -> Result<Client, Error> {
        let servers = http::urls(&self.servers)?;
        let tls = http::tls(&servers, &self.authorities)?;
        let http = Http::new(self.key, self.timeout, tls, Tokens::of(&servers))?;
        let cluster = Cluster::new(servers, http);
        let form = if self.on_demand { Form::String } else { Form::Ranges };
        Client::with(cluster, self.reserve, self.patience, form)
    }
}

/// Leaves out the key, and the URLs, which may contain a password until `build` has checked them.
impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder")
            .field("namespace", &self.namespace)
            .field("reserve", &self.reserve)
            .field("timeout", &self.timeout)
            .field("patience", &self.patience)
            .field("on_demand", &self.on_demand)
            .finish_non_exhaustive()
    }
}

fn as_text(prefix: &str, id: i64) -> String {
    const DIGITS: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz"; // Crockford's Base32: no i, l, o and u
    let digits = (0..13).rev().map(|place| char::from(DIGITS[(id.cast_unsigned() >> (5 * place) & 31) as usize]));
    prefix.chars().chain(['_']).chain(digits).collect()
}

/// Compiles the examples of the manual.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Manual;
