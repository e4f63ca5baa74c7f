//! Shared storage in Postgres. One primary takes all writes. Replicas are read where a slightly older answer is enough.
//!
//! A successful result is durable and exact, even if connections break. If one breaks during a commit, creating links
//! finds out whether the commit succeeded, reads are repeated, and other changes return an error that says the result
//! is unknown.

mod change_record;
pub mod clicks;
mod connection;
mod create;
mod edit;
mod fence;
mod intake;
mod links;
mod lookups;
mod migration;
mod portable;
mod refusal;
pub(crate) mod row;
mod schema;
mod search;
pub mod servers;
mod statements;
mod streams;
#[cfg(test)]
mod tests;
mod visits;
mod witness;

use std::future::Future;
use std::sync::Arc;

use sqlx::{Postgres, Transaction};
use stint_idgen::Key;
use stint_model::links::alias::Alias;
use stint_model::ports::spawn::Spawn;
use stint_model::ports::store_error::StoreError;
use tokio::sync::RwLock;

use self::connection::{PoolerError, is_broken, is_pooler_error, was_rolled_back};
pub use self::intake::{Intake, Record};
use self::lookups::Lookups;
pub use self::migration::{MigrateError, MigrateReport, migrate, migrate_primary};
pub use self::schema::SchemaError;
use self::servers::Servers;
use crate::Stores;

/// A connection of a pool, to which it returns when it is dropped.
type Connection = sqlx::pool::PoolConnection<Postgres>;
type PgTransaction = Transaction<'static, Postgres>;

/// Links and keys in Postgres.
#[derive(Clone, Debug)]
pub struct PgStore {
    servers: Arc<Servers>,
    links: Lookups<Key>,
    aliases: Lookups<Alias>,
    /// Edits that may overlap share this lock. An edit that must run alone on this node takes it exclusively.
    editing: Arc<RwLock<()>>,
    streak: Arc<create::Streak>,
}

impl PgStore {
    /// A store on `servers`, with workers that `spawn` starts. The schema must be checked before the store is used.
    pub fn new(servers: Arc<Servers>, spawn: &dyn Spawn) -> Self {
        let links = Lookups::start(&servers, spawn);
        let aliases = Lookups::start(&servers, spawn);
        Self { servers, links, aliases, editing: Arc::default(), streak: Arc::default() }
    }

    /// This database as an implementation of each storage trait.
    pub fn stores(&self) -> Stores {
        Stores::of(self)
    }

    /// Runs `work` on the primary, and retries if the connection breaks. So `work` must be idempotent.
    async fn run_repeatable<T, F>(
        &self,
        operation: &'static str,
        work: impl Fn(Connection) -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        self.servers.write(operation, is_broken, work).await.map(|(_, found)| found)
    }

    /// Runs `work`, which must not take effect twice, on the primary. Repeats it only if it certainly had no effect.
    async fn run_unrepeatable<T, F>(
        &self,
        operation: &'static str,
        work: impl Fn(Connection) -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        self.servers.write(operation, was_rolled_back, work).await.map(|(_, done)| done)
    }
}

/// Converts a sqlx error to a [`StoreError`] that names the operation.
fn failed(operation: &'static str) -> impl Fn(sqlx::Error) -> StoreError {
    move |error| match error {
        sqlx::Error::Decode(source) => match source.downcast::<StoreError>() {
            Ok(error) => *error,
            Err(_) => StoreError::Corrupt { what: operation },
        },
        sqlx::Error::ColumnDecode { .. } | sqlx::Error::ColumnNotFound(_) => StoreError::Corrupt { what: operation },
        error if is_pooler_error(&error) => StoreError::Unavailable { operation, source: Arc::new(PoolerError(error)) },
        error if connection::code(&error) == Some("57014") => StoreError::timed_out(operation, error),
        error if refusal::is_permanent(&error) => StoreError::Refused {
            operation,
            is_about_values: refusal::is_about_values(&error),
            source: Arc::new(error),
        },
        error => StoreError::Unavailable { operation, source: Arc::new(error) },
    }
}
