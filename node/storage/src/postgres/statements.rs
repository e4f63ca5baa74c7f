//! Runs statements on the primary or a replica, with time limits and retries.
//!
//! **Invariant: with synchronous replication, a write succeeds only if a standby has it.** Postgres commits locally
//! before it waits for the standby. If that wait is interrupted, the rows are visible although no standby may have
//! them, and after a cancel Postgres even reports success. So wherever a result rests on rows that were only found, or
//! on a commit that had to wait, another commit must succeed first.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use sqlx::{Executor as _, SqlStr};
use stint_model::links::ports::link_store::NEXT_SERVER_AFTER;
use stint_model::ports::store_error::StoreError;
use tokio::time::{Instant, Timeout, timeout};

use super::Connection;
use super::connection::{ANSWERED_WITHIN, is_broken, is_server_failure, no_answer};
use super::servers::{Commits, Primary, Servers};
use super::{PgTransaction, failed};

/// How long a statement is repeated after its connection broke. Other connections may have died with the primary too,
/// and then a new primary must take over. Callers wait only a little longer than for a commit.
pub(super) const MAX_RETRY_TIME: Duration = Duration::from_secs(2);
/// How long statements are prepared ahead of a transaction. Much longer, and the connection would count as silent.
const PREPARED_WITHIN: Duration = Duration::from_millis(4500);
/// A write that took longer than this may have waited for a standby until somebody cancelled the wait, and so may not
/// be replicated. The driver doesn't pass on the server's warning about this.
const MAY_BE_CANCELLED_AFTER: Duration = Duration::from_millis(100);

/// A transaction that changes nothing, but is written to the WAL. So its commit waits until a standby has everything
/// that was committed before. The lock conflicts with no change that Stint makes.
const EMPTY_COMMIT: &str = "SELECT FROM settings WHERE name = 'schema_min_version' FOR KEY SHARE";

/// Whether a statement may be repeated after this error.
pub(super) type CanRetry = fn(&sqlx::Error) -> bool;

impl Servers {
    /// Runs a query on the primary, and repeats it if the connection breaks.
    pub(super) async fn read<T, F>(
        &self,
        operation: &'static str,
        work: impl Fn(Connection) -> F,
    ) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        self.retry_while(operation, Self::primary, is_broken, work).await.map(|(_, found)| found)
    }

    /// Runs a change on the primary, and repeats it for a while after errors for which `can_retry` is true. Also
    /// returns the primary.
    pub(super) async fn write<T, F>(
        &self,
        operation: &'static str,
        can_retry: CanRetry,
        work: impl Fn(Connection) -> F,
    ) -> Result<(Arc<Primary>, T), StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        let began = Instant::now();
        let (primary, answer) = self.retry_while(operation, Self::writable_primary, can_retry, work).await?;
        self.confirm_if_slow(&primary, began).await.map_err(failed(operation))?;
        Ok((primary, answer))
    }

    /// Begins a transaction on the primary. As this is the first statement, it also shows whether the connection still
    /// works.
    ///
    /// On each connection, the first use of a statement costs an additional round trip. For the statements in
    /// `prepared`, that happens before the transaction. Postgres must be able to infer their parameters' exact types.
    pub(super) async fn begin(
        &self,
        operation: &'static str,
        prepared: &[&'static str],
    ) -> Result<(Arc<Primary>, PgTransaction), StoreError> {
        let began = Instant::now();
        let open = |mut connection: Connection| async move {
            for statement in prepared {
                if began.elapsed() > PREPARED_WITHIN {
                    break;
                }
                connection.prepare(SqlStr::from_static(statement)).await?;
            }
            PgTransaction::begin(connection, None).await
        };
        self.retry_while(operation, Self::writable_primary, is_broken, open).await
    }

    async fn retry_while<T, F>(
        &self,
        operation: &'static str,
        find_primary: fn(&Self) -> Result<Arc<Primary>, StoreError>,
        can_retry: CanRetry,
        work: impl Fn(Connection) -> F,
    ) -> Result<(Arc<Primary>, T), StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        // A statement that found its pool closed was never sent, and the next attempt gets the new pool.
        let can_retry = |error: &sqlx::Error| can_retry(error) || matches!(error, sqlx::Error::PoolClosed);
        let started = Instant::now();
        loop {
            let primary = find_primary(self)?;
            let working = async { work(primary.pool.acquire().await?).await };
            match self.run_on(&primary, working).await {
                Ok(answer) => return Ok((primary, answer)),
                Err(error) if can_retry(&error) && started.elapsed() < MAX_RETRY_TIME => {}
                Err(error) => return Err(failed(operation)(error)),
            }
        }
    }

    /// Waits until a synchronous standby has everything that is visible on the primary, if commits wait for one.
    pub(super) async fn confirm(&self, primary: &Primary) -> Result<(), sqlx::Error> {
        if self.commits() == Commits::Local {
            return Ok(());
        }
        let committing = async { sqlx::query(EMPTY_COMMIT).execute(&mut *primary.pool.acquire().await?).await };
        self.run_on(primary, committing).await.map(drop)
    }

    /// Waits for the synchronous standby ([`Self::confirm`]) if the write that started at `began` was slow. Somebody
    /// may have cancelled that write's own wait for the standby.
    pub(super) async fn confirm_if_slow(&self, primary: &Primary, began: Instant) -> Result<(), sqlx::Error> {
        if began.elapsed() > MAY_BE_CANCELLED_AFTER { self.confirm(primary).await } else { Ok(()) }
    }

    /// Waits for an answer of the primary. Reports a failure if the error means that the server may no longer be the
    /// primary.
    pub(super) fn run_on<T>(
        &self,
        primary: &Primary,
        work: impl Future<Output = Result<T, sqlx::Error>>,
    ) -> impl Future<Output = Result<T, sqlx::Error>> {
        boxed_within(ANSWERED_WITHIN, work).map(|answer| {
            let answer = answer.unwrap_or_else(|_| {
                primary.pool.report_silence();
                Err(no_answer())
            });
            match &answer {
                Err(error) if is_server_failure(error) => self.report_failure(primary, error),
                Err(error) => self.failed_writes.note_error(primary.timeline, error),
                Ok(_) => {}
            }
            answer
        })
    }

    /// How long to wait for a replica. The limit is shorter if the primary can be asked instead.
    pub(super) fn replica_time_limit(&self) -> Duration {
        if self.primary().is_ok() { NEXT_SERVER_AFTER } else { ANSWERED_WITHIN }
    }
}

/// The result of `work`, if it arrives in time.
pub(super) fn within<T>(
    time_limit: Duration,
    work: impl Future<Output = Result<T, sqlx::Error>>,
) -> impl Future<Output = Result<T, sqlx::Error>> {
    boxed_within(time_limit, work).map(|answer| answer.unwrap_or_else(|_| Err(no_answer())))
}

/// Boxes `work`, and adds a timeout. A future that may open a connection is large, and unboxed it would enlarge every
/// future that wraps it.
fn boxed_within<F: Future>(time_limit: Duration, work: F) -> Timeout<Pin<Box<F>>> {
    timeout(time_limit, Box::pin(work))
}
