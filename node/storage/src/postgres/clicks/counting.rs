//! The transaction that moves batches from the queue into the statistics, and how long it may take.
//!
//! Far from the primary, most of its time goes into round trips that even the smallest transaction needs. Smaller
//! batches can't save that time, so it is reported as overhead.

use std::time::Duration;

use stint_model::links::ports::click_queue::{Counted, TransactionTime};
use stint_model::ports::store_error::StoreError;
use tokio::time::Instant;

use super::{LOCK, lock_statistics, rows};
use crate::clicks::additions::Additions;
use crate::clicks::queue::{FORGET_RESETS, RESETS};
use crate::postgres::connection::{STATEMENT_TIMEOUT, was_rolled_back};
use crate::postgres::servers::Servers;
use crate::postgres::statements::{MAX_RETRY_TIME, within};
use crate::postgres::{PgTransaction, failed};

/// The round trips of a small transaction after its `BEGIN`.
const ROUND_TRIPS: u32 = 18;
const USUAL_TIME: Duration = Duration::from_secs(1);
/// The longest time including the round trips. A transaction only blocks a reset, and deleting or handing over a
/// clicked link. These requests time out after 4 s.
const LONGEST_TIME: Duration = Duration::from_secs(3);
/// The time that is left for the rows even if the round trips use up [`LONGEST_TIME`].
const MIN_TIME_FOR_ROWS: Duration = Duration::from_millis(750);

const TAKE: &str = "DELETE FROM click_queue WHERE id = ANY($1::bigint[]) RETURNING id, counts";
const HANDED_OVER: &str = "SELECT key FROM former_owners WHERE key = ANY($1::bigint[])";

pub(super) fn transaction_time(round_trip: Duration) -> TransactionTime {
    let longest = LONGEST_TIME.saturating_sub(ROUND_TRIPS * round_trip).max(MIN_TIME_FOR_ROWS);
    TransactionTime { usual: USUAL_TIME.min(longest * 2 / 3), longest }
}

/// Counts these batches. Repeats the transaction if Postgres has rolled it back, for example after a deadlock.
pub(super) async fn count_batches(servers: &Servers, ids: &[i64]) -> Result<Counted, StoreError> {
    let operation = "count clicks";
    let statements = [&[LOCK, TAKE, RESETS, HANDED_OVER][..], &rows::STATEMENTS].concat();
    let began = Instant::now();
    loop {
        let (primary, transaction) = servers.begin(operation, &statements).await?;
        let overhead = began.elapsed() + ROUND_TRIPS * servers.round_trip();
        // With only the limit of `run_on`, a transaction that is too large would look like a silent connection.
        let clicks = match servers.run_on(&primary, within(STATEMENT_TIMEOUT, count(transaction, ids))).await {
            Err(error) if was_rolled_back(&error) && began.elapsed() < MAX_RETRY_TIME => continue,
            counted => counted.map_err(failed(operation))?,
        };
        let committed = Instant::now();
        servers.confirm_if_slow(&primary, began).await.map_err(failed(operation))?;
        return Ok(Counted { clicks, overhead: overhead + committed.elapsed() });
    }
}

async fn count(mut transaction: PgTransaction, ids: &[i64]) -> sqlx::Result<u64> {
    lock_statistics(&mut transaction).await?;
    let batches = sqlx::query_as(TAKE).bind(ids).fetch_all(&mut *transaction).await?;
    let resets = sqlx::query_as(RESETS).fetch_all(&mut *transaction).await?;
    if !resets.is_empty() {
        sqlx::query(FORGET_RESETS).execute(&mut *transaction).await?;
    }
    let mut additions = Additions::of(batches, resets).await?;
    let handed_over = sqlx::query_scalar(HANDED_OVER).bind(additions.keys()).fetch_all(&mut *transaction).await?;
    additions.count_by_owner(handed_over);
    rows::add(&mut transaction, &additions).await?;
    transaction.commit().await.map(|()| additions.clicks)
}
