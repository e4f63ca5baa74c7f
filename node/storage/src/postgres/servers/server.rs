//! One configured server: its address, how to connect to it, and the pools of connections to it.

use std::net::IpAddr;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, PgConnection};
use stint_ports::names;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::address::{Address, Notes};
use super::check::Lineage;
use super::pool::Pool;
use super::probe_error::ProbeError;
use super::record::TimelineRecord;

/// How long a check waits for a connection.
pub(super) const CONNECT_DEADLINE: Duration = Duration::from_secs(2);

pub(super) struct Server {
    /// `host:port`, as messages name it.
    pub(super) name: String,
    /// The server's number among the replicas, for metrics.
    pub(super) number: String,
    /// Whether the server is in `primary_urls`, and so may be chosen as the primary.
    pub(super) may_be_primary: bool,
    /// Wakes the task that watches this server, for an immediate check over a new connection.
    pub(super) wake: Notify,
    /// The database name, search path and warnings from the server's URL.
    pub(super) notes: Notes,
    /// Whether the server is known to be a pooler in transaction mode, whose clients share sessions.
    pub(super) is_pooled: AtomicBool,
    options: PgConnectOptions,
    /// The cached IP address, which connections use while DNS lookups of the host are slow.
    pinned: Mutex<Option<IpAddr>>,
}

impl std::fmt::Debug for Server {
    /// Omits the connection options, because they contain the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server")
            .field("name", &self.name)
            .field("may_be_primary", &self.may_be_primary)
            .finish_non_exhaustive()
    }
}

impl Server {
    pub(super) fn parse(url: &str, may_be_primary: bool, number: usize) -> Result<Self, ProbeError> {
        let Address { name, options, notes } = Address::parse(url, number)?;
        Ok(Self {
            name,
            number: number.to_string(),
            may_be_primary,
            wake: Notify::new(),
            notes,
            options,
            pinned: Mutex::default(),
            is_pooled: AtomicBool::new(false),
        })
    }

    /// Whether both are the same database on the same server.
    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self.name == other.name && self.options.get_database() == other.options.get_database()
    }

    /// Resolves the host name. If DNS is slow, caches the IP address for new connections, because the driver's own
    /// lookup would use up their timeout.
    pub(super) async fn look_up(&self) {
        let host = self.options.get_host();
        if self.options.get_socket().is_some() || host.starts_with('/') {
            return;
        }
        let addresses = names::resolve(host, self.options.get_port()).await.unwrap_or_default();
        let address = match addresses[..] {
            _ if names::slowness(host).is_none() => None,
            [only] => Some(only),
            // As the driver does, this takes the first address that accepts a connection.
            _ => timeout(CONNECT_DEADLINE, TcpStream::connect(&*addresses))
                .await
                .ok()
                .and_then(|it| it.ok()?.peer_addr().ok()),
        };
        *self.pinned.lock() = address.map(|address| address.ip());
    }

    /// The options for the next connection.
    pub(super) fn options(&self) -> PgConnectOptions {
        // Setting a TLS option makes the driver read the certificates again, which may have been renewed.
        let options = self.options.clone().ssl_mode(self.options.get_ssl_mode());
        match *self.pinned.lock() {
            Some(address) => options.hostaddr(address),
            None => options,
        }
    }

    /// Opens a connection outside the pool, as health checks need. Its statements aren't logged, because they run twice
    /// a second.
    pub(super) fn connect(&self) -> impl Future<Output = sqlx::Result<PgConnection>> + use<> {
        let options = self.options().disable_statement_logging();
        async move { options.connect().await }
    }

    /// Creates a connection pool. With `primary`, the pool is for writing, and only accepts connections to that primary.
    pub(super) fn pool(&self, size: u32, primary: Option<(Lineage, TimelineRecord)>) -> Pool {
        Pool::new(self.options(), size, primary)
    }
}
