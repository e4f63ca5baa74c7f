//! One configured server: its address, how to connect to it, and the pools of connections to it.

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, PgConnection};
use tokio::sync::Notify;

use super::address::{Address, Notes, with_fresh_certificates};
use super::check::Lineage;
use super::pool::Pool;
use super::probe_error::ProbeError;

/// One configured server.
pub(super) struct Server {
    /// `host:port`, as messages name it.
    pub(super) name: String,
    /// Its number among the replicas, for metrics.
    pub(super) number: String,
    /// Whether it may be the primary.
    pub(super) may_be_primary: bool,
    /// Wakes the task that watches this server, for an immediate check over a new connection.
    pub(super) wake: Notify,
    /// What its URL says besides how to connect.
    pub(super) notes: Notes,
    options: PgConnectOptions,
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
    /// Parses a URL.
    pub(super) fn parse(url: &str, may_be_primary: bool, number: usize) -> Result<Self, ProbeError> {
        let Address { name, options, notes } = Address::parse(url, number)?;
        Ok(Self { name, number: number.to_string(), may_be_primary, wake: Notify::new(), notes, options })
    }

    /// Whether both are the same database on the same server.
    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self.name == other.name && self.options.get_database() == other.options.get_database()
    }

    /// A separate connection. Its statements aren't logged, because they run twice a second.
    pub(super) async fn connect(&self) -> sqlx::Result<PgConnection> {
        with_fresh_certificates(&self.options).disable_statement_logging().connect().await
    }

    /// A pool of connections. With a lineage, it is for writing, and only connects to the primary of this lineage.
    pub(super) fn pool(&self, size: u32, primary: Option<Lineage>) -> Pool {
        Pool::new(with_fresh_certificates(&self.options), size, primary)
    }
}
