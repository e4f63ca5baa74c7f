//! Appends chunks to the database's queue, in transactions that stay short whatever the chunks contain.
//!
//! The chunks of a failed transaction are set aside, and each is tried again alone. So a chunk that always fails
//! doesn't hold up the others. A chunk never changes and keeps its number, so it can be repeated if the result is
//! unknown.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use stint_model::links::ports::click_queue::{ChunkId, ClickChunk, ClickQueue};
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::store_error::StoreError;
use stint_tasks::batch::batch_size::BatchSize;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::chunks::{MAX_COST, cost_of_chunk};

/// The size of a transaction, in bytes of `Count::cost`. Transactions must be short, because they block other clicks,
/// and in SQLite all other writes.
const BATCH_SIZE: BatchSize = BatchSize::new(4 * MAX_COST, 32 * MAX_COST, Duration::from_millis(200));
/// The most round trips that a transaction of any size needs: four, two more on a new connection, and one to confirm
/// the commit. Their time doesn't make batches smaller.
const ROUND_TRIPS: u32 = 7;
/// How long a transaction may take before it is given up. Its result is then unknown.
const TIMEOUT: Duration = Duration::from_secs(5);
/// If this many chunks have failed, the database is probably down. Further clicks then stay in Redis or in memory.
const MAX_FAILED: usize = 128;
/// The backoff after a failed retry. Meanwhile, only new chunks are written.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Queues chunks and writes them to the database. Each chunk has a label `T`, which `write` returns after the commit.
#[derive(Debug)]
pub(super) struct Writer<T> {
    queue: Arc<dyn ClickQueue>,
    clock: RetentionClock,
    appended: Arc<Notify>,
    batch_size: BatchSize,
    waiting: VecDeque<(T, ClickChunk)>,
    failed: VecDeque<(T, ClickChunk)>,
    retry_at: Instant,
}

/// Why a transaction failed. It may have been committed all the same.
#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("clicks can't be counted")]
    Store(#[from] StoreError),
    #[error("counting clicks took longer than {TIMEOUT:?}")]
    TimedOut,
}

impl<T: Send + Sync> Writer<T> {
    /// A writer that notifies `appended` after each transaction.
    pub(super) fn new(queue: Arc<dyn ClickQueue>, clock: RetentionClock, appended: Arc<Notify>) -> Self {
        let waiting = VecDeque::new();
        let failed = VecDeque::new();
        Self { queue, clock, appended, batch_size: BATCH_SIZE, waiting, failed, retry_at: Instant::now() }
    }

    /// The free space in the next transaction, in bytes of `Count::cost`. It is 0 while too many chunks have failed.
    pub(super) fn room(&self) -> usize {
        let used = self.waiting.iter().map(|(_, chunk)| cost_of_chunk(chunk)).sum();
        if self.failed.len() < MAX_FAILED { self.batch_size().saturating_sub(used) } else { 0 }
    }

    /// The size of the next transaction, at least one full chunk: if every commit is slow, less would only lower the
    /// throughput.
    fn batch_size(&self) -> usize {
        self.batch_size.size().max(MAX_COST)
    }

    pub(super) fn push(&mut self, label: T, chunk: ClickChunk) {
        self.waiting.push_back((label, chunk));
    }

    /// Whether there are chunks that haven't been tried yet.
    pub(super) fn has_untried(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// The labels of the chunks that have failed and wait for a retry.
    pub(super) fn failed(&self) -> impl ExactSizeIterator<Item = &T> {
        self.failed.iter().map(|(label, _)| label)
    }

    /// All chunks that aren't committed yet.
    pub(super) fn chunks(&self) -> impl Iterator<Item = &ClickChunk> {
        self.failed.iter().chain(&self.waiting).map(|(_, chunk)| chunk)
    }

    /// Forgets the chunks for which `keep` returns false.
    pub(super) fn retain(&mut self, keep: impl Fn(&T, ChunkId) -> bool) {
        self.failed.retain(|(label, chunk)| keep(label, chunk.id));
        self.waiting.retain(|(label, chunk)| keep(label, chunk.id));
    }

    /// Runs at most one transaction. Returns the labels of its chunks.
    pub(super) async fn write(&mut self) -> Result<Vec<T>, WriteError> {
        let started = Instant::now();
        let is_retry = !self.failed.is_empty() && started >= self.retry_at;
        let batch = if is_retry { self.failed.pop_front().into_iter().collect() } else { self.next_batch() };
        let (labels, chunks): (Vec<T>, Vec<ClickChunk>) = batch.into_iter().unzip();
        if chunks.is_empty() {
            return Ok(labels);
        }
        match in_time(self.queue.enqueue(&chunks, self.clock.stamp())).await {
            Ok(()) => {
                self.appended.notify_one();
                let took = started.elapsed().saturating_sub(ROUND_TRIPS * self.queue.round_trip());
                self.batch_size.succeeded(chunks.iter().map(cost_of_chunk).sum(), took);
                Ok(labels)
            }
            Err(error) => {
                if is_retry {
                    // The backoff includes the attempt's duration, so that slow retries take less than half of the
                    // writer's time.
                    self.retry_at = Instant::now() + started.elapsed() + RETRY_AFTER;
                } else {
                    self.batch_size.failed();
                }
                self.failed.extend(labels.into_iter().zip(chunks));
                Err(error)
            }
        }
    }

    /// Takes the waiting chunks that fit into one transaction. The first is always taken, or a chunk above the limit
    /// would block the queue forever.
    fn next_batch(&mut self) -> Vec<(T, ClickChunk)> {
        let mut cost = 0;
        let fitting = self.waiting.iter().take_while(|(_, chunk)| {
            let is_first = cost == 0;
            cost += cost_of_chunk(chunk);
            is_first || cost <= self.batch_size()
        });
        let length = fitting.count();
        self.waiting.drain(..length).collect()
    }
}

/// Gives a transaction up if it takes too long.
pub(super) async fn in_time<R>(transaction: impl Future<Output = Result<R, StoreError>>) -> Result<R, WriteError> {
    with_extra_time(Duration::ZERO, transaction).await
}

/// Like [`in_time`], for a transaction that may need `extra` time before it begins.
pub(super) async fn with_extra_time<R>(
    extra: Duration,
    transaction: impl Future<Output = Result<R, StoreError>>,
) -> Result<R, WriteError> {
    Ok(timeout(TIMEOUT + extra, transaction).await.map_err(|_| WriteError::TimedOut)??)
}
