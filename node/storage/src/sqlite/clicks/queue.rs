//! Keeps clicks in the SQLite table `click_queue` until they are added to the statistics.
//!
//! The tables and the deduplication of chunks are those of `postgres/clicks/queue.rs`, which explains them. Here, one
//! process has the file and one connection writes, so no lease or order of locks is needed.

use std::time::Duration;

use async_trait::async_trait;
use sqlx::{Sqlite, Transaction};
use stint_model::links::ports::click_queue::{Backlog, Batch, ClickChunk, ClickQueue, Counted, TransactionTime};
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;

use super::rows;
use crate::clicks::additions::Additions;
use crate::clicks::chunks::{Spans, fresh_chunks, spans};
use crate::clicks::queue;
use crate::sqlite::{SqliteStore, begin, failed};

/// A reset of a link's statistics discards its queued clicks up to `last_batch`. This caps that value at the highest ID
/// in the queue. After a move to Postgres, new batch IDs continue from there, and an old reset must not discard their
/// clicks.
const LOWER_RESETS: &str = "UPDATE click_resets SET last_batch = min(last_batch, (SELECT max(id) FROM click_queue))";

#[async_trait]
impl ClickQueue for SqliteStore {
    async fn enqueue(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<(), StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin queueing clicks");
        let fresh = record_chunks(&mut transaction, spans(chunks.iter().map(|chunk| chunk.id)), now).await?;
        append(&mut transaction, queue::new_batches(fresh_chunks(chunks, fresh)), now)
            .await
            .map_err(failed("queue clicks"))?;
        transaction.commit().await.map_err(failed("queue clicks"))?;
        writer.done();
        Ok(())
    }

    async fn backlog(&self) -> Result<Option<Backlog>, StoreError> {
        let found = sqlx::query_as(queue::BACKLOG).bind(0).fetch_optional(&self.readers).await;
        Ok(found.map_err(failed("look for queued clicks"))?.map(queue::backlog))
    }

    /// Always grants the lease, because only one process can open the SQLite file.
    async fn acquire_lease(&self, _: u128, _: Duration) -> Result<bool, StoreError> {
        Ok(true)
    }

    async fn batches(&self, per_owner: u32) -> Result<Vec<Batch>, StoreError> {
        let found = sqlx::query_as(queue::BATCHES).bind(per_owner).bind(0).fetch_all(&self.readers).await;
        Ok(found.map_err(failed("list the queued clicks"))?.into_iter().map(queue::batch).collect())
    }

    async fn count_batches(&self, ids: &[i64]) -> Result<Counted, StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin counting clicks");
        let additions = take_batches(&mut transaction, ids).await.map_err(failed("take clicks from the queue"))?;
        rows::add(&mut transaction, &additions).await?;
        transaction.commit().await.map_err(failed("commit clicks"))?;
        writer.done();
        Ok(Counted { clicks: additions.clicks, overhead: Duration::ZERO })
    }

    /// Counting transactions must be short, because they block all other writes in SQLite.
    fn transaction_time(&self) -> TransactionTime {
        TransactionTime { usual: Duration::from_millis(200), longest: Duration::from_millis(300) }
    }

    async fn drop_excess(&self, max_cost: u32) -> Result<u64, StoreError> {
        let mut writer = self.writer().await?;
        let deleted = sqlx::query_scalar(queue::DROP_EXCESS).bind(max_cost).fetch_all(&mut *writer).await;
        let clicks = deleted.map_err(failed("drop queued clicks"))?.into_iter().map(i64::unsigned_abs).sum();
        writer.done();
        Ok(clicks)
    }
}

/// Inserts batches into `click_queue`.
async fn append(
    transaction: &mut Transaction<'_, Sqlite>,
    batches: Vec<queue::NewBatch>,
    now: UnixMs,
) -> sqlx::Result<()> {
    for queue::NewBatch { clicks, owner, partition, cost, counts } in batches {
        let insert = "INSERT INTO click_queue (at, clicks, owner_id, part, cost, counts) VALUES (?, ?, ?, ?, ?, ?)";
        let insert =
            sqlx::query(insert).bind(now.get()).bind(clicks).bind(owner).bind(partition).bind(cost).bind(counts);
        insert.execute(&mut **transaction).await?;
    }
    Ok(())
}

async fn take_batches(transaction: &mut Transaction<'_, Sqlite>, ids: &[i64]) -> sqlx::Result<Additions> {
    let take = "DELETE FROM click_queue WHERE id IN (SELECT value FROM json_each(?)) RETURNING id, counts";
    let batches = sqlx::query_as(take).bind(serde_json::json!(ids).to_string()).fetch_all(&mut **transaction).await?;
    let resets = sqlx::query_as(queue::RESETS).fetch_all(&mut **transaction).await?;
    for statement in [queue::FORGET_RESETS, LOWER_RESETS] {
        sqlx::query(statement).execute(&mut **transaction).await?;
    }
    let mut additions = Additions::of(batches, resets).await?;
    let find = sqlx::query_scalar("SELECT key FROM former_owners WHERE key IN (SELECT value FROM json_each(?))");
    additions.count_by_owner(
        find.bind(serde_json::json!(additions.keys()).to_string()).fetch_all(&mut **transaction).await?,
    );
    Ok(additions)
}

/// Records chunk IDs in `click_chunks`, for deduplication. Returns the IDs that weren't recorded before.
async fn record_chunks(
    transaction: &mut Transaction<'_, Sqlite>,
    mut spans: Spans,
    now: UnixMs,
) -> Result<Spans, StoreError> {
    for ((process, span), bits) in &mut spans {
        *bits = sqlx::query_scalar(
            "INSERT INTO click_chunks (process, span, seen, fresh, at) VALUES (?1, ?2, ?3, ?3, ?4)
             ON CONFLICT (process, span) DO UPDATE SET
                 fresh = excluded.seen & ~seen, seen = seen | excluded.seen, at = max(at, excluded.at)
             RETURNING fresh",
        )
        .bind(process.to_be_bytes().to_vec())
        .bind(span)
        .bind(*bits)
        .bind(now.get())
        .fetch_one(&mut **transaction)
        .await
        .map_err(failed("record chunks of clicks"))?;
    }
    Ok(spans)
}
