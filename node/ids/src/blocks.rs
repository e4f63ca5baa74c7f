//! Issues link keys from blocks that a counter in Redis or Postgres hands out. Each of the two has its own *lane*
//! (range of keys).
//!
//! **Invariant: no key is issued twice, even if the counter loses its data.** A block is used only after the database's
//! primary has raised the lane's high-water mark past the block, and only while the database stays on the same timeline
//! (that is, until a failover).

#[cfg(test)]
pub(super) mod testing;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use stint_idgen::allocator::NamespaceName;
use stint_idgen::{IdRange, Key, Lane, Pool};
use stint_model::ids::ports::block_store::{BlockStore, POSTGRES_SOURCE, REDIS_SOURCE};
use stint_model::ids::ports::id_source::{IdError, KeySource};
use stint_model::ports::clock::Clock;
use stint_model::ports::spawn::Spawn;
use stint_telemetry::metrics::{IdMetrics, Registry};
use tokio::sync::watch;
use tokio::time::timeout;

use super::postgres_blocks::PostgresBlocks;
use super::redis_blocks::RedisBlocks;
pub use crate::buffer::BlockOptions;
use crate::buffer::{BlockSource, Ended, IdBuffer, NoBlock, TimelineWatch};
use stint_redis::server::RedisServer;

/// How long one attempt to get a block may take. A block that arrives later is never used.
const TAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Issues link keys (the links' primary keys) from blocks that a counter in Redis or Postgres hands out.
#[derive(Debug)]
pub struct LaneKeys {
    lane: Lane,
    buffer: Arc<IdBuffer>,
    metrics: IdMetrics,
}

/// The options and dependencies that [`LaneKeys`] needs besides its block source.
#[derive(Clone, Debug)]
pub struct LaneParts {
    /// How large blocks are, and how long to wait for them.
    pub options: BlockOptions,
    /// The Postgres primary's timeline, which changes at a failover. Reserved IDs are then discarded.
    pub timelines: watch::Receiver<Option<u32>>,
    pub registry: Registry,
    /// The clock, to measure rates.
    pub clock: Arc<dyn Clock>,
    /// Starts the refill task.
    pub spawn: Arc<dyn Spawn>,
}

/// Wraps a block source: adds a timeout, and cuts blocks off at the end of the source's range of link keys.
#[derive(Debug)]
struct LaneSource {
    lane: Lane,
    source: Box<dyn BlockSource>,
    metrics: IdMetrics,
}

impl LaneKeys {
    /// Issues link keys from a counter in Redis, whose name contains `deployment`. `store` records how far Redis' lane
    /// (range of link keys) is used. The lane should already be claimed (`stint_service::ids::fence::claim_block_lane`).
    /// Otherwise, the first request for a block claims it.
    pub fn redis(server: RedisServer, store: Arc<dyn BlockStore>, deployment: &str, parts: LaneParts) -> Self {
        let metrics = IdMetrics::new(&parts.registry, REDIS_SOURCE);
        let source = RedisBlocks::new(server, store, deployment, metrics.clone());
        Self::start(Lane::Redis, Box::new(source), metrics, parts)
    }

    /// Issues link keys from a counter in Postgres. The first request for a block creates the counter's row if needed.
    pub fn postgres(store: Arc<dyn BlockStore>, parts: LaneParts) -> Self {
        let metrics = IdMetrics::new(&parts.registry, POSTGRES_SOURCE);
        Self::start(Lane::Postgres, Box::new(PostgresBlocks::new(store)), metrics, parts)
    }

    fn start(lane: Lane, source: Box<dyn BlockSource>, metrics: IdMetrics, parts: LaneParts) -> Self {
        let source = LaneSource { lane, source, metrics: metrics.clone() };
        let buffer = IdBuffer::start(
            NamespaceName::links(),
            Box::new(source),
            TimelineWatch::new(parts.timelines),
            parts.options,
            metrics.clone(),
            parts.clock,
            &*parts.spawn,
        );
        Self { lane, buffer, metrics }
    }

    /// Checks that the node has reserved link keys left. The error is a message for operators.
    pub fn readiness(&self) -> Result<(), String> {
        self.buffer.readiness()
    }
}

#[async_trait]
impl KeySource for LaneKeys {
    async fn next_key(&self) -> Result<Key, IdError> {
        let counter = self.buffer.draw(1, Pool::next).await?;
        self.metrics.issued_to_links.increment(1);
        self.lane.key(counter).ok_or(IdError::Exhausted)
    }
}

#[async_trait]
impl BlockSource for LaneSource {
    async fn take(&mut self, want: u64) -> Result<IdRange, NoBlock> {
        let late = Err(NoBlock::Late { waited: TAKE_TIMEOUT });
        let taken = timeout(TAKE_TIMEOUT, self.source.take(want)).await.unwrap_or(late)?;
        let block = IdRange::new(taken.start(), taken.end().min(Lane::CAPACITY));
        let block = block.map_err(|_| NoBlock::Ended(Ended::Exhausted))?;
        self.metrics.set_lane_used(self.lane, block.end());
        Ok(block)
    }
}
