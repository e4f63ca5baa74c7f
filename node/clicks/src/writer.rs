//! Appends chunks to the database's queue, in transactions that stay short whatever the chunks contain.
//!
//! The chunks of a failed transaction are set aside, and each is tried again alone. So a chunk that always fails doesn't
//! hold up the others. A chunk never changes and keeps its number, so it can be repeated if the result is unknown.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use stint_model::ports::click_queue::{ChunkId, ClickChunk, ClickQueue};
use stint_model::ports::link_store::StoreError;
use stint_model::ports::retention_clock::RetentionClock;
use stint_tasks::batch::batch_size::BatchSize;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::subchunks::{MAX_COST, cost_of_chunk};

/// The cost of a transaction. Other clicks wait for it, and in SQLite all other writes do.
const BATCH_SIZE: BatchSize = BatchSize::new(4 * MAX_COST, 32 * MAX_COST, Duration::from_millis(200));
/// How long a transaction may take before it is given up. Its result is then unknown.
const TIMEOUT: Duration = Duration::from_secs(5);
/// If this many chunks have failed, the database is probably down. Further clicks wait where they are.
const MAX_FAILED: usize = 128;
/// How long other chunks have the database to themselves after a chunk has failed again.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The chunks that wait for the database. Each has a label `T`, by which the caller learns that it has arrived.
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
        let (waiting, failed) = (VecDeque::new(), VecDeque::new());
        Self { queue, clock, appended, batch_size: BATCH_SIZE, waiting, failed, retry_at: Instant::now() }
    }

    /// The cost of the chunks that the caller should add before the next transaction.
    pub(super) fn room(&self) -> usize {
        let used = self.waiting.iter().map(|(_, chunk)| cost_of_chunk(chunk)).sum();
        if self.failed.len() < MAX_FAILED { self.batch_size().saturating_sub(used) } else { 0 }
    }

    /// Never less than a full chunk: if every commit is slow, smaller transactions would only count fewer clicks.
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

    /// The labels of the chunks that were set aside.
    pub(super) fn failed(&self) -> impl ExactSizeIterator<Item = &T> {
        self.failed.iter().map(|(label, _)| label)
    }

    /// All chunks that haven't arrived yet.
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
                self.batch_size.succeeded(chunks.iter().map(cost_of_chunk).sum(), started.elapsed());
                Ok(labels)
            }
            Err(error) => {
                if is_retry {
                    // With this, chunks that fail slowly get less than half of the time.
                    self.retry_at = Instant::now() + started.elapsed() + RETRY_AFTER;
                } else {
                    self.batch_size.failed();
                }
                self.failed.extend(labels.into_iter().zip(chunks));
                Err(error)
            }
        }
    }

    /// See [`ClickQueue::split_chunk`].
    pub(super) async fn divide(&self, whole: ChunkId, mark: ChunkId) -> Result<bool, WriteError> {
        in_time(self.queue.split_chunk(whole, mark, self.clock.stamp())).await
    }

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
    Ok(timeout(TIMEOUT, transaction).await.map_err(|_| WriteError::TimedOut)??)
}
