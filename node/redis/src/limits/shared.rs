//! A limiter that counts in Redis, by Redis's clock, together with all other nodes. While Redis is unavailable, each
//! node counts by itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use redis::{RedisError, Script};
use stint_model::access::ports::rate_limiter::{RateLimiter, Taken};
use stint_model::access::rate::{Client, Policy, Rate};
use stint_model::ports::error_chain::Chain;

use super::LocalLimiter;
use super::bucket::Mode;
use crate::server::{RedisServer, within};

/// The token bucket of `Bucket::step` in Lua, in microseconds. Returns how many actions are granted, how many are left,
/// and the time until the next token.
///
/// - `KEYS`: the client.
/// - `ARGV`: the time to refill one token, the capacity, the number of actions, and 1 if they have already happened.
///
/// The stored time is capped, because Redis's clock may have been set back.
const USE_ACTIONS: &str = r"
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local interval, count, wanted = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local period = interval * count
local stored = tonumber(redis.call('GET', KEYS[1]) or 0) or 0
local full_at = math.min(math.max(stored, now), now + 2 * period)
local available = math.max(math.floor((now + period - full_at) / interval), 0)
local granted = math.min(available, wanted)
local used = granted
if ARGV[4] == '1' then used = wanted end
full_at = math.min(full_at + used * interval, now + 2 * period)
if full_at > now then
  redis.call('SET', KEYS[1], string.format('%.0f', full_at), 'PX', math.ceil((full_at - now) / 1000))
end
local left = available - granted
return {granted, left, math.max(full_at + (left + 1) * interval - now - period, 0)}
";

/// Counts the actions of clients on all nodes.
#[derive(Debug)]
pub struct SharedLimiter {
    server: RedisServer,
    script: Script,
    /// The prefix of the Redis keys for this policy's clients.
    prefix: String,
    policy: Policy,
    interval_us: u64,
    count: u32,
    local: Arc<LocalLimiter>,
    /// Whether the last call fell back to the local limiter, so that only changes are logged.
    is_local: AtomicBool,
}

impl SharedLimiter {
    /// Limits each client to `rate`, with Redis keys that begin with `prefix`. Falls back to `local` while Redis is
    /// unavailable.
    pub fn new(server: RedisServer, prefix: &str, policy: Policy, rate: Rate, local: Arc<LocalLimiter>) -> Self {
        Self {
            server,
            script: Script::new(USE_ACTIONS),
            prefix: format!("{prefix}rate:{}:", policy.name()),
            policy,
            interval_us: u64::try_from(rate.interval().as_micros()).unwrap_or(u64::MAX).max(1),
            count: rate.count.get(),
            local,
            is_local: AtomicBool::new(false),
        }
    }

    async fn use_actions(&self, client: Client, wanted: u32, mode: Mode) -> Taken {
        match self.ask(client, wanted, mode).await {
            Ok(taken) => {
                if self.is_local.swap(false, Ordering::Relaxed) {
                    tracing::info!(policy = self.policy.name(), "rate limits are shared by all nodes again");
                }
                taken
            }
            Err(error) => {
                if !self.is_local.swap(true, Ordering::Relaxed) {
                    let policy = self.policy.name();
                    tracing::warn!(
                        policy,
                        error = %Chain(&error),
                        "can't count rate limits in Redis; this node counts them by itself"
                    );
                }
                self.local.use_actions(client, wanted, mode)
            }
        }
    }

    async fn ask(&self, client: Client, wanted: u32, mode: Mode) -> Result<Taken, RedisError> {
        let (mut connection, generation) = self.server.connection_with_generation().await?;
        let asking = async {
            let key = self.server.key_space().await?.key(format!("{}{client}", self.prefix));
            let mut call = self.script.key(key);
            call.arg(self.interval_us).arg(self.count).arg(wanted).arg(i32::from(mode == Mode::Owe));
            call.invoke_async(&mut connection).await
        };
        let answer: Result<(u32, u32, u64), RedisError> = within(self.server.timeouts().redirect, asking).await;
        let (granted, left, next_us) = answer.inspect_err(|error| self.server.report_failure_of(generation, error))?;
        Ok(Taken { granted, left, next: Duration::from_micros(next_us) })
    }
}

#[async_trait]
impl RateLimiter for SharedLimiter {
    async fn take(&self, client: Client, wanted: u32) -> Taken {
        self.use_actions(client, wanted, Mode::Take).await
    }

    async fn charge(&self, client: Client) -> Taken {
        self.use_actions(client, 1, Mode::Owe).await
    }
}

#[cfg(test)]
mod tests;
