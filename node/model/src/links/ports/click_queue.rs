//! The queue in the database where clicks are safe until they are added to the statistics.
//!
//! Nodes deliver clicks in numbered *chunks*. The queue keeps them in *batches*, each with one owner's counts.
//! **Invariant: a chunk enters the queue once, and a batch leaves it in the transaction that counts it.**

use std::time::Duration;

use async_trait::async_trait;

use crate::access::OwnerId;
use crate::links::statistics::count::Count;
use crate::ports::store_error::StoreError;
use crate::values::timestamp::UnixMs;

/// Identifies a chunk of clicks, so that it is counted once even if it is delivered several times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ChunkId {
    /// The process that collected the clicks. The number is random and new at each start.
    pub process: u128,
    /// The chunk's number in that process, starting with 1.
    pub seq: u64,
}

/// The clicks that one process collected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClickChunk {
    pub id: ChunkId,
    pub counts: Vec<Count>,
}

impl ClickChunk {
    /// The number of clicks by people.
    pub fn clicks(&self) -> u64 {
        self.counts.iter().map(Count::clicks).sum()
    }
}

/// A batch in the queue, without its counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Batch {
    /// Later batches have higher numbers.
    pub id: i64,
    pub owner: Option<OwnerId>,
    /// Which of the 16 fixed subsets of the owner's links these clicks are for. Counting a partition's batches together
    /// writes each of its links once.
    pub partition: i32,
    /// What it costs to count this batch alone, in the unit of [`Count::cost`].
    pub cost: usize,
}

/// The oldest and the newest batch of a click queue that isn't empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backlog {
    /// When the oldest batch arrived.
    pub since: UnixMs,
    /// The number of the newest batch.
    pub newest: i64,
}

/// How long a transaction that counts clicks may take, without its [overhead](Counted::overhead).
#[derive(Clone, Copy, Debug)]
pub struct TransactionTime {
    pub usual: Duration,
    /// The limit if more time lets one transaction count a whole partition (a fixed subset of an owner's links). At
    /// least 1.5 times `usual`.
    pub longest: Duration,
}

/// The result of a transaction that counts clicks.
#[derive(Clone, Copy, Debug)]
pub struct Counted {
    /// The clicks of the batches that were still waiting.
    pub clicks: u64,
    /// The time that a smaller transaction would have taken too: for connecting, and for round trips to the database.
    pub overhead: Duration,
}

/// Keeps clicks until they are counted. A call that fails may have had its effect, and can safely be repeated.
#[async_trait]
pub trait ClickQueue: Send + Sync + std::fmt::Debug + 'static {
    /// Appends chunks in one transaction, except those that were appended before.
    async fn enqueue(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<(), StoreError>;

    /// `None` if the queue is empty.
    async fn backlog(&self) -> Result<Option<Backlog>, StoreError>;

    /// Acquires or renews the lease for counting clicks, for `time` from now. Returns false if another process holds
    /// it. The lease only avoids duplicate work: the counts are right without it.
    async fn acquire_lease(&self, process: u128, time: Duration) -> Result<bool, StoreError>;

    /// The oldest batches of each owner.
    async fn batches(&self, per_owner: u32) -> Result<Vec<Batch>, StoreError>;

    /// Moves these batches into the statistics, in one transaction.
    async fn count_batches(&self, ids: &[i64]) -> Result<Counted, StoreError>;

    /// How long [`ClickQueue::count_batches`] may take without holding up other work.
    fn transaction_time(&self) -> TransactionTime;

    /// The round-trip time to the database.
    fn round_trip(&self) -> Duration {
        Duration::ZERO
    }

    /// Deletes the newest batches of each owner whose batches together cost more than `max_cost`. Returns the number of
    /// dropped clicks.
    async fn drop_excess(&self, max_cost: u32) -> Result<u64, StoreError>;
}

/// The clicks that are on their way from the nodes to the queue.
#[async_trait]
pub trait ClicksInTransit: Send + Sync + std::fmt::Debug + 'static {
    /// Waits until the clicks from before this call have arrived. Fails if that takes several seconds.
    async fn arrived(&self) -> Result<(), StoreError>;
}
