//! Stores the latest Postgres timeline (failover epoch) in Redis, for deployments without allocators.
//!
//! If Redis loses its data, the timeline is lost too, until a node that uses it stores it again. Nodes also work while
//! Redis is down. They are then as safe from an old primary as nodes without Redis.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use redis::{RedisError, Script};
use stint_model::ports::coordination::CoordinationError;
use stint_model::ports::timeline::TimelineRegister;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use stint_redis::server::{CHANNEL, RedisServer};

/// How often the stored Postgres timeline is polled if no pub/sub message arrives. Some Redis services charge for each
/// command.
const READ_INTERVAL: Duration = Duration::from_secs(10);
/// The shortest pause between two reads of the timeline. Every pub/sub message triggers a read, but most messages are
/// about changed links.
const PAUSE: Duration = Duration::from_millis(500);

/// Raises the stored Postgres timeline, and returns it. Timelines have 32 bits, so Lua's numbers hold them exactly. A
/// stored value that isn't a number is ignored.
const RAISE: &str = r"
local stored = redis.call('TYPE', KEYS[1]).ok == 'string' and tonumber(redis.call('GET', KEYS[1])) or 0
local new = tonumber(ARGV[1])
if stored >= new and stored < 4294967296 then return stored end
redis.call('SET', KEYS[1], ARGV[1])
return new
";

/// The highest Postgres timeline (failover epoch), stored in Redis so that nodes recognize an old primary.
#[derive(Debug)]
pub struct RedisTimeline {
    server: RedisServer,
    key: String,
    raise: Script,
    announced: Arc<Notify>,
    /// The highest Postgres timeline that this node wanted to store.
    own: AtomicU32,
}

impl RedisTimeline {
    /// The stored timeline of one deployment. The name contains `deployment`, because separate deployments may share a
    /// Redis. `announced` is notified after each message on [`CHANNEL`].
    pub fn new(server: RedisServer, deployment: &str, announced: Arc<Notify>) -> Self {
        let key = format!("stint:timeline:{deployment}");
        Self { server, key, raise: Script::new(RAISE), announced, own: AtomicU32::new(0) }
    }

    /// Reads the stored timeline. If it is below the highest timeline that this node has seen, raises it again.
    async fn read(&self) -> Option<u32> {
        let mut connection = self.server.connection().await.ok()?;
        // One command costs less than a script. If the value is invalid, the script replaces it.
        let stored: Option<u32> = redis::cmd("GET").arg(&self.key).query_async(&mut connection).await.unwrap_or(None);
        let own = self.own.load(Ordering::Relaxed);
        if stored.unwrap_or(0) < own { self.raise(own).await.ok() } else { stored }
    }
}

#[async_trait]
impl TimelineRegister for RedisTimeline {
    async fn raise(&self, timeline: u32) -> Result<u32, CoordinationError> {
        self.own.fetch_max(timeline, Ordering::Relaxed);
        let mut connection = self.server.connection().await.map_err(unavailable)?;
        let stored = self.raise.key(&self.key).arg(timeline).invoke_async(&mut connection).await.map_err(|error| {
            self.server.report_failure(&error);
            CoordinationError::OutcomeUnknown { source: Box::new(error) }
        })?;
        if stored == timeline && timeline > 1 {
            // If this fails, the other nodes find the timeline at their next read.
            let _ = redis::cmd("PUBLISH").arg(CHANNEL).arg("1").exec_async(&mut connection).await;
        }
        Ok(stored)
    }

    async fn raised_above(&self, timeline: u32) -> u32 {
        loop {
            if let Some(stored) = self.read().await.filter(|stored| *stored > timeline) {
                return stored;
            }
            sleep(PAUSE).await;
            let _ = timeout(READ_INTERVAL, self.announced.notified()).await;
        }
    }

    fn is_optional(&self) -> bool {
        true
    }
}

fn unavailable(error: RedisError) -> CoordinationError {
    CoordinationError::Unavailable { source: Box::new(error) }
}
