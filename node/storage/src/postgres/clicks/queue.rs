//! Keeps clicks in the Postgres table `click_queue` until they are added to the statistics.
//!
//! Any number of nodes append to the queue at the same time, and the node that holds the lease counts what is in it.
//!
//! A node that gets no answer delivers its chunk again, although the first attempt may have committed. So the
//! transaction that appends a chunk also records its ID in `click_chunks`, and leaves out the chunks that are recorded
//! already. If two transactions have the same chunk, the second waits for that row until the first has ended.

use std::time::Duration;

use async_trait::async_trait;
use sqlx::{Connection as _, Postgres, Transaction};
use stint_model::links::ports::click_queue::{Backlog, Batch, ClickChunk, ClickQueue, Counted, TransactionTime};
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use tokio::time::Instant;

use super::{PgClickStore, counting};
use crate::clicks::chunks::{Spans, fresh_chunks, spans};
use crate::clicks::queue;
use crate::postgres::Connection;

/// How often the queue is searched from its very beginning, for example for batches with low numbers after a failover.
const WHOLE_QUEUE_EVERY: Duration = Duration::from_secs(10);
/// How many IDs before the oldest known batch a scan starts, because a batch can commit after batches with higher IDs.
const LATE_BATCHES: i64 = 1000;

/// The batch ID at which scans of the queue start. While a dump runs, Postgres can't vacuum deleted batches, and a scan
/// from the beginning would read all these dead rows.
#[derive(Clone, Copy, Debug)]
pub(super) struct QueueStart {
    batch: i64,
    found_at: Instant,
}

#[async_trait]
impl ClickQueue for PgClickStore {
    async fn enqueue(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<(), StoreError> {
        let enqueue = |mut db: Connection| async move {
            let mut transaction = db.begin().await?;
            let fresh = record_chunks(&mut transaction, &spans(chunks.iter().map(|chunk| chunk.id)), now).await?;
            let batches = queue::new_batches(fresh_chunks(chunks, fresh));
            append(&mut transaction, &batches, now).await?;
            transaction.commit().await
        };
        self.write("queue clicks", enqueue).await
    }

    async fn backlog(&self) -> Result<Option<Backlog>, StoreError> {
        let known = self.queue_start.lock().filter(|start| start.found_at.elapsed() < WHOLE_QUEUE_EVERY);
        let first = known.map_or(0, |start| start.batch);
        let find = |mut db: Connection| async move {
            sqlx::query_as(queue::BACKLOG).bind(first).fetch_optional(&mut *db).await
        };
        let found: Option<(i64, i64, i64)> = self.servers.read("look for queued clicks", find).await?;
        // Only a scan of the whole queue moves the start. A shorter scan can't see a batch before the start, and if it
        // renewed `found_at`, no scan would ever find that batch.
        if known.is_none()
            && let Some((oldest, ..)) = found
        {
            *self.queue_start.lock() = Some(QueueStart { batch: oldest - LATE_BATCHES, found_at: Instant::now() });
        }
        Ok(found.map(queue::backlog))
    }

    async fn acquire_lease(&self, process: u128, time: Duration) -> Result<bool, StoreError> {
        // A lease that ends more than a minute ahead counts as expired: it was taken while the server's clock was
        // wrong.
        let take = "UPDATE click_turn SET process = $1, until = now() + make_interval(secs => $2)
                    WHERE process = $1 OR until NOT BETWEEN now() AND now() + interval '1 minute'";
        let take = |mut db: Connection| async move {
            sqlx::query(take).bind(format!("{process:032x}")).bind(time.as_secs_f64()).execute(&mut *db).await
        };
        Ok(self.write("acquire the lease to count clicks", take).await?.rows_affected() > 0)
    }

    async fn batches(&self, per_owner: u32) -> Result<Vec<Batch>, StoreError> {
        let first = self.queue_start.lock().map_or(0, |start| start.batch);
        let find = |mut db: Connection| async move {
            sqlx::query_as(queue::BATCHES).bind(i64::from(per_owner)).bind(first).fetch_all(&mut *db).await
        };
        Ok(self.servers.read("list the queued clicks", find).await?.into_iter().map(queue::batch).collect())
    }

    async fn count_batches(&self, ids: &[i64]) -> Result<Counted, StoreError> {
        counting::count_batches(&self.servers, ids).await
    }

    fn transaction_time(&self) -> TransactionTime {
        counting::transaction_time(self.round_trip())
    }

    fn round_trip(&self) -> Duration {
        self.servers.round_trip()
    }

    async fn drop_excess(&self, max_cost: u32) -> Result<u64, StoreError> {
        let delete = |mut db: Connection| async move {
            sqlx::query_scalar(queue::DROP_EXCESS).bind(i64::from(max_cost)).fetch_all(&mut *db).await
        };
        Ok(self.write("drop queued clicks", delete).await?.into_iter().map(i64::unsigned_abs).sum())
    }
}

/// Inserts batches into `click_queue`.
async fn append(
    transaction: &mut Transaction<'_, Postgres>,
    batches: &[queue::NewBatch],
    now: UnixMs,
) -> sqlx::Result<()> {
    sqlx::query(
        "INSERT INTO click_queue (at, clicks, owner_id, part, cost, counts)
         SELECT $1, * FROM unnest($2::bigint[], $3::bigint[], $4::integer[], $5::integer[], $6::bytea[])",
    )
    .bind(now.get())
    .bind(batches.iter().map(|batch| batch.clicks).collect::<Vec<_>>())
    .bind(batches.iter().map(|batch| batch.owner).collect::<Vec<_>>())
    .bind(batches.iter().map(|batch| batch.partition).collect::<Vec<_>>())
    .bind(batches.iter().map(|batch| batch.cost).collect::<Vec<_>>())
    .bind(batches.iter().map(|batch| &batch.counts[..]).collect::<Vec<_>>())
    .execute(&mut **transaction)
    .await
    .map(drop)
}

/// Records chunk IDs in `click_chunks`, for deduplication. Returns the IDs that weren't recorded before.
///
/// `RETURNING` shows only the new row, in which old and new bits of `seen` look the same. So the statement also stores
/// the bits that it has added, in `fresh`. All transactions lock the rows in the same order, so they can't deadlock.
async fn record_chunks(transaction: &mut Transaction<'_, Postgres>, spans: &Spans, now: UnixMs) -> sqlx::Result<Spans> {
    let processes: Vec<String> = spans.keys().map(|(process, _)| format!("{process:032x}")).collect();
    let numbers: Vec<i64> = spans.keys().map(|(_, span)| *span).collect();
    let bits: Vec<i64> = spans.values().copied().collect();
    let rows: Vec<(String, i64, i64)> = sqlx::query_as(
        "INSERT INTO click_chunks AS held (process, span, seen, fresh, at)
         SELECT process, span, seen, seen, $4
         FROM unnest($1::text[]::uuid[], $2::bigint[], $3::bigint[]) AS given (process, span, seen)
         ORDER BY process, span
         ON CONFLICT (process, span) DO UPDATE SET
             fresh = excluded.seen & ~held.seen, seen = held.seen | excluded.seen, at = greatest(held.at, excluded.at)
         RETURNING replace(process::text, '-', ''), span, fresh",
    )
    .bind(processes)
    .bind(numbers)
    .bind(bits)
    .bind(now.get())
    .fetch_all(&mut **transaction)
    .await?;
    let fresh = rows.into_iter().map(|(process, span, fresh)| {
        let process = u128::from_str_radix(&process, 16).map_err(|error| sqlx::Error::Decode(error.into()))?;
        Ok(((process, span), fresh))
    });
    fresh.collect()
}
