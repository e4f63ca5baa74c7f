//! Limits how fast one client can guess one password: that of a person, or that of a link.
//!
//! Each pair of client and subject has its own allowance, so a stranger can't lock anybody else out.

use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::unsync::Cache;
use stint_model::access::rate::Client;
use stint_model::ports::clock::Clock;

use crate::access::limits::whole_seconds;

/// After this many wrong passwords, a client gets one try in each [`INTERVAL`].
const BURST: u32 = 10;
const INTERVAL: Duration = Duration::from_secs(5);
/// Far more than a node can check in the 50 s after which an allowance is full again.
const MAX_PAIRS: usize = 50_000;

/// The allowances of all clients for one kind of password.
#[derive(Debug)]
pub struct PasswordTries {
    /// The monotonic time at which a pair's allowance is full again, by the pair's hash.
    full_at: Mutex<Cache<u64, Duration>>,
    hasher: RandomState,
    clock: Arc<dyn Clock>,
}

/// The allowance of one client for one password.
#[derive(Debug)]
pub struct Tries {
    all: Arc<PasswordTries>,
    pair: u64,
}

/// The client has no try left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many wrong passwords; try again in {retry_after} s")]
pub struct TooManyTries {
    pub retry_after: u64,
}

impl PasswordTries {
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { full_at: Mutex::new(Cache::new(MAX_PAIRS)), hasher: RandomState::new(), clock })
    }

    /// The allowance of a client for the password of `subject`.
    pub fn of(self: &Arc<Self>, client: Client, subject: impl Hash) -> Tries {
        Tries { all: Arc::clone(self), pair: self.hasher.hash_one((client, subject)) }
    }
}

impl Tries {
    /// Refuses a client who has no try left, without taking one.
    pub(crate) fn check(&self) -> Result<(), TooManyTries> {
        self.after_one_more(&self.all.full_at.lock()).map(drop)
    }

    pub(crate) fn take(&self) -> Result<(), TooManyTries> {
        let mut all = self.all.full_at.lock();
        let full_at = self.after_one_more(&all)?;
        all.insert(self.pair, full_at);
        Ok(())
    }

    pub(crate) fn give_back(&self) {
        let mut all = self.all.full_at.lock();
        if let Some((_, full_at)) = all.remove(&self.pair)
            && full_at > self.all.clock.monotonic() + INTERVAL
        {
            all.insert(self.pair, full_at.saturating_sub(INTERVAL));
        }
    }

    /// When the allowance would be full again after another wrong password.
    fn after_one_more(&self, all: &Cache<u64, Duration>) -> Result<Duration, TooManyTries> {
        let now = self.all.clock.monotonic();
        let full_at = all.get(&self.pair).map_or(now, |before| now.max(*before)) + INTERVAL;
        let wait = full_at.saturating_sub(now + INTERVAL * BURST);
        if wait.is_zero() { Ok(full_at) } else { Err(TooManyTries { retry_after: whole_seconds(wait) }) }
    }
}

#[cfg(test)]
mod tests {
    use stint_model::ports::clock::ManualClock;

    use super::*;

    #[test]
    fn ten_tries_that_are_not_given_back_leave_one_for_every_five_seconds() {
        let clock = Arc::new(ManualClock::default());
        let all = PasswordTries::new(clock.clone());
        let tries = all.of(Client::V4(1), "editor@example.com");
        for _ in 0..10 {
            tries.take().unwrap();
            tries.give_back();
            tries.check().unwrap();
            tries.take().unwrap();
        }
        for _ in 0..2 {
            assert_eq!([tries.check(), tries.take()], [Err(TooManyTries { retry_after: 5 }); 2]);
            clock.advance(INTERVAL);
            tries.take().unwrap();
        }
        all.of(Client::V4(2), "editor@example.com").take().unwrap();
        all.of(Client::V4(1), "viewer@example.com").take().unwrap();
    }
}
