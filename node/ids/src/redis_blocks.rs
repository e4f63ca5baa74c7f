//! Takes blocks of link keys from a counter in Redis, and confirms each block in the database.
//!
//! Redis can lose its count: after FLUSHALL, a restart without persistence, the promotion of an outdated replica, the
//! restore of an old snapshot, or a change of server. So its count is only a guess at the next free ID. A block is used
//! only if the primary could raise its high-water mark of used keys from the block's start, or from below it, to the
//! block's end. Otherwise the block is skipped and the count in Redis is corrected.

#[cfg(test)]
mod tests;
mod timeline;

use std::sync::Arc;

use async_trait::async_trait;
use redis::{ErrorKind, RedisError, Script, ServerErrorKind};
use stint_idgen::{IdRange, Lane};
use stint_model::ids::ports::block_store::{BlockStore, REDIS_SOURCE};
use stint_telemetry::metrics::IdMetrics;
pub use timeline::RedisTimeline;

use crate::buffer::{BlockSource, Ended, NoBlock};
use stint_redis::server::RedisServer;

/// How many blocks in a row the database may refuse before the refill backs off. The database refuses a block if
/// another node has recorded a higher block first, or if Redis has lost its counter.
const ATTEMPTS: u32 = 8;

/// Resets the Redis counter to the database's high-water mark, unless the counter is an integer between the mark and
/// the end of Redis' range of link keys. Values are compared as text, because Lua's numbers can't hold them exactly.
/// The counter has no TTL, so that `volatile-*` policies don't evict it.
const CORRECT_COUNTER: &str = r"
local function below(a, b) return #a < #b or (#a == #b and a < b) end
local mark, last = ARGV[1], ARGV[2]
local count = redis.call('TYPE', KEYS[1]).ok == 'string' and redis.call('GET', KEYS[1]) or ''
local is_number = count == '0' or string.match(count, '^[1-9]%d*$')
if is_number and not below(count, mark) and not below(last, count) then return 0 end
redis.call('SET', KEYS[1], mark)
return 1
";

/// Gets blocks of link keys by incrementing a counter in Redis, and confirms each block in the database.
#[derive(Debug)]
pub(super) struct RedisBlocks {
    server: RedisServer,
    store: Arc<dyn BlockStore>,
    /// The name of the counter in Redis.
    counter: String,
    correct_counter: Script,
    metrics: IdMetrics,
    /// How far Redis' range of link keys is used, as last seen in the database, which may be further by now. `None`
    /// until the range is known to belong to Redis.
    mark: Option<u64>,
}

impl RedisBlocks {
    pub(super) fn new(server: RedisServer, store: Arc<dyn BlockStore>, deployment: &str, metrics: IdMetrics) -> Self {
        let counter = format!("stint:ids:{deployment}");
        Self { server, store, counter, correct_counter: Script::new(CORRECT_COUNTER), metrics, mark: None }
    }

    async fn key(&self) -> Result<Vec<u8>, NoBlock> {
        Ok(self.server.key_space().await.map_err(redis_failed)?.key(self.counter.as_str()))
    }

    /// Reads from the database how far Redis' range of link keys is used. Claims the range if no source has it yet.
    async fn read_mark(&mut self) -> Result<u64, NoBlock> {
        let known = self.store.claim_lane(Lane::Redis, REDIS_SOURCE).await?;
        if known.source != REDIS_SOURCE {
            return Err(NoBlock::Ended(Ended::LaneTaken));
        }
        self.mark = Some(known.mark);
        Ok(known.mark)
    }

    /// Gets the next `want` IDs from the counter in Redis. Returns `None` if the counter isn't a number within Redis'
    /// range of link keys.
    async fn count(&self, want: u64) -> Result<Option<IdRange>, NoBlock> {
        let mut connection = self.server.connection().await.map_err(redis_failed)?;
        let answer: Result<i64, RedisError> =
            redis::cmd("INCRBY").arg(self.key().await?).arg(want).query_async(&mut connection).await;
        match answer {
            Ok(end) => {
                let end = u64::try_from(end).ok().filter(|end| *end <= Lane::CAPACITY);
                Ok(end.and_then(|end| IdRange::new(end.checked_sub(want)?, end).ok()))
            }
            Err(error) if is_about_the_value(&error) => Ok(None),
            Err(error) => {
                self.server.report_failure(&error);
                Err(redis_failed(error))
            }
        }
    }

    /// Raises the counter in Redis to `mark`, the database's count of used link keys, if it is behind. Returns whether
    /// it was changed.
    async fn correct_counter(&self, mark: u64) -> Result<bool, NoBlock> {
        let mut connection = self.server.connection().await.map_err(redis_failed)?;
        let mut script = self.correct_counter.key(self.key().await?);
        script.arg(mark.to_string()).arg(Lane::CAPACITY.to_string());
        match script.invoke_async::<i64>(&mut connection).await {
            Ok(changed) => Ok(changed != 0),
            Err(error) => {
                self.server.report_failure(&error);
                Err(redis_failed(error))
            }
        }
    }

    /// Called when the database has refused a block. Either a faster node has recorded a higher block, which is
    /// harmless, or Redis has lost its count, which is corrected here.
    async fn recover(&mut self, refused: Option<IdRange>) -> Result<u64, NoBlock> {
        let mark = self.read_mark().await?;
        if self.correct_counter(mark).await? {
            self.metrics.repairs.increment(1);
            if let Some(block) = refused {
                tracing::warn!(
                    counted = block.start(),
                    mark,
                    "the ID counter in Redis was behind the database's mark, so it was raised: Redis has lost data, or \
                     nodes use different Redis servers; no ID is repeated"
                );
            } else {
                tracing::warn!(
                    mark,
                    "the ID counter in Redis had an invalid value, so it was set to the database's mark: another \
                     program has changed it; no ID is repeated"
                );
            }
        }
        Ok(mark)
    }
}

#[async_trait]
impl BlockSource for RedisBlocks {
    async fn take(&mut self, want: u64) -> Result<IdRange, NoBlock> {
        let mut mark = match self.mark {
            Some(mark) => mark,
            None => self.read_mark().await?,
        };
        for _ in 0..ATTEMPTS {
            let want = want.min(Lane::CAPACITY.saturating_sub(mark));
            if want == 0 {
                return Err(NoBlock::Ended(Ended::Exhausted));
            }
            let block = self.count(want).await?;
            if let Some(block) = block
                && self.store.fence_block(Lane::Redis, REDIS_SOURCE, block).await?
            {
                self.mark = Some(block.end());
                return Ok(block);
            }
            mark = self.recover(block).await?;
        }
        Err(NoBlock::Behind { attempts: ATTEMPTS })
    }
}

/// Whether the counter's value caused the error: it isn't a whole number, is too large to add to, or isn't a string.
fn is_about_the_value(error: &RedisError) -> bool {
    error.code() == Some("WRONGTYPE")
        || (error.kind() == ErrorKind::Server(ServerErrorKind::ResponseError)
            && error.detail().is_some_and(|detail| detail.contains("not an integer") || detail.contains("overflow")))
}

fn redis_failed(error: RedisError) -> NoBlock {
    NoBlock::Redis(Box::new(error))
}
