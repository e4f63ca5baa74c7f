//! Rate limits: decides whether a client can continue or must wait.
//!
//! Requests for unknown codes and API keys are charged after the lookup, because only the lookup shows that they are
//! unknown. If a client has used up this allowance, the node refuses its further requests until the allowance has
//! recovered. All nodes share the allowance, but each node keeps its own list of refused clients.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quick_cache::sync::Cache;
use stint_model::access::ports::rate_limiter::{RateLimiter, Taken};
use stint_model::access::rate::{Client, Policy, Rate};
use stint_model::ports::clock::Clock;

/// The maximum number of refused clients to remember.
const MAX_REFUSED_CLIENTS: usize = 10_000;

/// The configured limits. Clones share what they count.
#[derive(Clone, Debug)]
pub struct RateLimits {
    limits: Vec<Limit>,
    refused: Arc<RefusedClients>,
}

/// The limit of one policy.
#[derive(Clone, Debug)]
pub struct Limit {
    /// The limited action.
    pub policy: Policy,
    /// The allowance of each client.
    pub rate: Rate,
    /// The counter of used actions.
    pub limiter: Arc<dyn RateLimiter>,
}

/// The result of a rate limit check for one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Allowance {
    pub policy: Policy,
    /// The whole allowance.
    pub rate: Rate,
    /// How many actions the client requested.
    pub wanted: u32,
    /// How many actions were granted, and how many are left.
    pub taken: Taken,
}

/// A client has used up its allowance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Excess {
    pub policy: Policy,
    /// The whole allowance.
    pub rate: Rate,
    /// The time until the next action is available.
    pub wait: Duration,
}

/// Clients whose requests are refused before the lookup, because they asked for too many unknown codes or API keys.
#[derive(Debug)]
struct RefusedClients {
    /// The end of each client's refusal, as a monotonic time.
    until: Cache<Client, Duration>,
    /// When the last refusal ends, in nanoseconds. After that, no client needs to be looked up.
    last_ns: AtomicU64,
    clock: Arc<dyn Clock>,
}

impl RateLimits {
    /// Creates the limits. There can be at most one for each policy.
    pub fn new(limits: Vec<Limit>, clock: Arc<dyn Clock>) -> Self {
        let refused = RefusedClients { until: Cache::new(MAX_REFUSED_CLIENTS), last_ns: AtomicU64::new(0), clock };
        Self { limits, refused: Arc::new(refused) }
    }

    /// Whether any limit depends on the client's address.
    pub fn depend_on_address(&self) -> bool {
        self.limits.iter().any(|limit| limit.policy != Policy::Create)
    }

    /// Whether there is a limit for this policy.
    pub fn is_set(&self, policy: Policy) -> bool {
        self.limit(policy).is_some()
    }

    /// Takes `wanted` actions from the client's allowance, or as many as are left. Returns `None` if there is no limit.
    pub async fn take(&self, policy: Policy, client: Client, wanted: u32) -> Option<Allowance> {
        let limit = self.limit(policy)?;
        Some(Allowance { policy, rate: limit.rate, wanted, taken: limit.limiter.take(client, wanted).await })
    }

    /// Takes one action from the client's allowance and returns the new state. Returns `None` if there is no limit.
    ///
    /// # Errors
    /// [`Excess`] if the allowance is used up.
    pub async fn take_one(&self, policy: Policy, client: Client) -> Result<Option<Allowance>, Excess> {
        match self.take(policy, client, 1).await {
            Some(allowance) if allowance.is_short() => Err(allowance.excess()),
            allowance => Ok(allowance),
        }
    }

    /// Checks whether the client can make a request that may be for an unknown code or API key.
    ///
    /// # Errors
    /// [`Excess`] if it made too many such requests.
    pub fn admit(&self, client: Client) -> Result<(), Excess> {
        let Some(limit) = self.limit(Policy::Guess) else { return Ok(()) };
        match self.refused.remaining(client) {
            Some(wait) => Err(Excess { policy: Policy::Guess, rate: limit.rate, wait }),
            None => Ok(()),
        }
    }

    /// Records that the client asked for an unknown code or API key.
    ///
    /// # Errors
    /// [`Excess`] if it did so too often. Return this error to the client, and don't reveal that the code or key is
    /// unknown.
    pub async fn note_guess(&self, client: Client) -> Result<(), Excess> {
        let Some(limit) = self.limit(Policy::Guess) else { return Ok(()) };
        let taken = limit.limiter.charge(client).await;
        if taken.granted > 0 {
            return Ok(());
        }
        self.refused.add(client, taken.next);
        Err(Excess { policy: Policy::Guess, rate: limit.rate, wait: taken.next })
    }

    fn limit(&self, policy: Policy) -> Option<&Limit> {
        self.limits.iter().find(|limit| limit.policy == policy)
    }
}

impl Allowance {
    /// Whether the client got fewer actions than it requested.
    pub const fn is_short(&self) -> bool {
        self.taken.granted < self.wanted
    }

    /// The error for a client that got fewer actions than it requested.
    pub const fn excess(&self) -> Excess {
        Excess { policy: self.policy, rate: self.rate, wait: self.taken.next }
    }
}

impl Excess {
    /// After how many seconds the client may try again.
    pub fn retry_after(&self) -> u64 {
        whole_seconds(self.wait).max(1)
    }
}

/// The seconds of a time, rounded up, so that no client tries too early.
pub fn whole_seconds(time: Duration) -> u64 {
    time.as_secs() + u64::from(time.subsec_nanos() > 0)
}

impl RefusedClients {
    /// How much longer the client is refused, if it is.
    fn remaining(&self, client: Client) -> Option<Duration> {
        let last = Duration::from_nanos(self.last_ns.load(Ordering::Relaxed));
        if last.is_zero() {
            return None;
        }
        let now = self.clock.monotonic();
        if now >= last {
            return None;
        }
        self.until.get(&client)?.checked_sub(now).filter(|wait| !wait.is_zero())
    }

    fn add(&self, client: Client, wait: Duration) {
        let until = self.clock.monotonic() + wait;
        self.until.insert(client, until);
        self.last_ns.fetch_max(u64::try_from(until.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}
