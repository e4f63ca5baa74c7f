//! A service that uses the Redis port, with a library for Redis.

use async_trait::async_trait;
use fastrand::Rng;
use redis::{AsyncCommands as _, AsyncConnectionConfig, RedisResult};

use super::{ADMIN_KEY, ANSWER_TIMEOUT, Caller, Outcome, Request, Target};
use crate::schedule::catalog::{LINKS, prefix_of};
use crate::schedule::history::{Answer, Proof};

#[derive(Debug)]
pub(super) struct RedisCaller;

#[async_trait]
impl Caller for RedisCaller {
    fn uses(&self, target: &Target) -> bool {
        target.name != LINKS
    }

    async fn call(&mut self, request: Request<'_>, random: &mut Rng) -> anyhow::Result<Outcome> {
        let one_in = if prefix_of(&request.target.name).is_some() { 2 } else { 10 };
        let seed = if random.u8(..one_in) == 0 { Some(random.u64(..20_000)) } else { None };
        let answer = match increment(&request, seed).await {
            Ok(last) => Answer::Ids((last + 1 - request.count..=last).collect()),
            Err(error) if error.code().is_some() => Answer::Refused(error.to_string()),
            Err(error) => Answer::Failed(error.to_string()),
        };
        Ok(request.outcome(Proof::None, answer))
    }
}

/// Sends the seed, if there is one, and returns the last of the IDs.
async fn increment(request: &Request<'_>, seed: Option<u64>) -> RedisResult<u64> {
    let client = redis::Client::open(format!("redis://:{ADMIN_KEY}@{}", request.server.resp_address))?;
    let config = AsyncConnectionConfig::new().set_response_timeout(Some(ANSWER_TIMEOUT));
    let mut connection = client.get_multiplexed_async_connection_with_config(&config).await?;
    let key = request.target.name.replace('.', ":");
    if let Some(seed) = seed {
        let _: bool = connection.set_nx(&key, seed).await?;
    }
    connection.incr(&key, request.count).await
}
