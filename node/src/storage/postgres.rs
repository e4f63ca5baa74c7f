//! Shared storage in Postgres. One primary takes all writes. Replicas are read where a slightly older answer is enough.
//!
//! A successful result is durable and exact, even if connections break. If one breaks during a commit, creating links
//! finds out whether the commit succeeded, reads are repeated, and other changes return an error that says the result
//! is unknown.

mod change;
mod changes;
pub mod clicks;
mod connection;
mod create;
mod fence;
mod links;
mod portable;
mod row;
mod schema;
mod search;
pub mod servers;
#[cfg(test)]
mod tests;
mod visits;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::PgPool;
use sqlx::{Postgres, Transaction};
use stint_idgen::Key;
use tokio::time::{Instant, timeout};

pub use self::schema::{MigrateReport, SchemaError, check_schema, migrate};

use self::connection::{
    PoolerError, STATEMENT_TIMEOUT, is_broken, is_pooler_error, is_server_failure, no_answer, was_rolled_back,
};
use self::links::{read_aliases, read_links};
use self::servers::{Primary, Servers};
use crate::batch::Batcher;
use crate::domain::alias::Alias;
use crate::domain::link::Link;
use crate::ports::link_store::StoreError;
use crate::ports::spawn::Spawn;

/// How long a statement is repeated after its connection broke. Other connections may have died with the primary too,
/// and then a new primary must take over. Callers wait only a little longer than for a commit.
const MAX_RETRY_TIME: Duration = Duration::from_secs(2);
/// The pause between attempts while there is no primary.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How long to wait for an answer. The server stops a statement before that, so this limit is only reached if the
/// server is cut off or hangs.
const ANSWERED_WITHIN: Duration = STATEMENT_TIMEOUT.saturating_add(Duration::from_secs(1));
/// How long to wait for a replica if the primary can be asked instead. A replica that hangs is only taken out of
/// rotation seconds later.
const REPLICA_ANSWERED_WITHIN: Duration = Duration::from_millis(500);

type PgTransaction = Transaction<'static, Postgres>;

/// Links and keys in Postgres.
#[derive(Debug)]
pub struct PgStore {
    servers: Arc<Servers>,
    /// Reads links from the primary. All callers that wait share a statement.
    links: Batcher<Key, Option<Link>>,
    /// Reads the keys of aliases from the primary in the same way.
    aliases: Batcher<Alias, Option<Key>>,
}

impl PgStore {
    /// A store on `servers`, with workers that `spawn` starts. The schema must be checked before the store is used.
    pub fn new(servers: Arc<Servers>, spawn: &dyn Spawn) -> Self {
        let reading = Arc::clone(&servers);
        let (links, worker) = Batcher::new(spawn.stopping(), 1, move |keys| read_links(Arc::clone(&reading), keys));
        spawn.spawn("link reader", Box::pin(worker));
        let reading = Arc::clone(&servers);
        let (aliases, worker) =
            Batcher::new(spawn.stopping(), 1, move |aliases| read_aliases(Arc::clone(&reading), aliases));
        spawn.spawn("alias reader", Box::pin(worker));
        Self { servers, links, aliases }
    }

    /// Runs `work` on the primary, and repeats it if the connection breaks. So it must be safe to run twice.
    async fn run_repeatable<T, F>(&self, operation: &'static str, work: impl Fn(PgPool) -> F) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        self.servers.retry_while(operation, is_broken, work).await.map(|(_, found)| found)
    }

    /// Runs `work`, which must not take effect twice, on the primary. Repeats it only if it certainly had no effect.
    async fn run_unrepeatable<T, F>(&self, operation: &'static str, work: impl Fn(PgPool) -> F) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        self.servers.retry_while(operation, was_rolled_back, work).await.map(|(_, done)| done)
    }

    /// Begins a transaction on the primary. As this is the first statement, it also shows whether the connection still
    /// works.
    async fn begin(&self, operation: &'static str) -> Result<(Arc<Primary>, PgTransaction), StoreError> {
        self.servers.retry_while(operation, is_broken, |pool: PgPool| async move { pool.begin().await }).await
    }
}

impl Servers {
    /// Runs `work` on the primary, and repeats it for a while after errors for which `can_retry` is true. Also returns
    /// the primary.
    async fn retry_while<T, F>(
        &self,
        operation: &'static str,
        can_retry: fn(&sqlx::Error) -> bool,
        work: impl Fn(PgPool) -> F,
    ) -> Result<(Arc<Primary>, T), StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        let started = Instant::now();
        loop {
            let primary = self.primary()?;
            match self.run_on(&primary, work(primary.pool.clone())).await {
                Ok(answer) => return Ok((primary, answer)),
                Err(error) if can_retry(&error) && started.elapsed() < MAX_RETRY_TIME => {}
                Err(error) => return Err(failed(operation)(error)),
            }
        }
    }

    /// Waits for an answer of the primary. Reports a failure if the error means that the server may no longer be the
    /// primary.
    async fn run_on<T>(
        &self,
        primary: &Primary,
        work: impl Future<Output = Result<T, sqlx::Error>>,
    ) -> Result<T, sqlx::Error> {
        let answer = within(ANSWERED_WITHIN, work).await;
        if let Err(error) = &answer
            && is_server_failure(error)
        {
            self.report_failure(primary, error);
        }
        answer
    }

    /// A replica's answer, if it arrives in time. The time limit is shorter if the primary can be asked instead.
    async fn ask_replica<T>(&self, work: impl Future<Output = Result<T, sqlx::Error>>) -> Result<T, sqlx::Error> {
        let time_limit = if self.primary().is_ok() { REPLICA_ANSWERED_WITHIN } else { ANSWERED_WITHIN };
        within(time_limit, work).await
    }
}

async fn within<T>(time_limit: Duration, work: impl Future<Output = Result<T, sqlx::Error>>) -> Result<T, sqlx::Error> {
    timeout(time_limit, work).await.unwrap_or_else(|_| Err(no_answer()))
}

/// Converts a driver's error to the port's error, and names the operation.
fn failed(operation: &'static str) -> impl Fn(sqlx::Error) -> StoreError {
    move |error| match error {
        sqlx::Error::Decode(source) => match source.downcast::<StoreError>() {
            Ok(error) => *error,
            Err(_) => StoreError::Corrupt { what: operation },
        },
        sqlx::Error::ColumnDecode { .. } | sqlx::Error::ColumnNotFound(_) => StoreError::Corrupt { what: operation },
        error if is_pooler_error(&error) => StoreError::Unavailable { operation, source: Arc::new(PoolerError(error)) },
        error => StoreError::Unavailable { operation, source: Arc::new(error) },
    }
}
