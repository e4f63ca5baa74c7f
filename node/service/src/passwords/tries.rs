//! Limits how fast one client can guess one person's password.
//!
//! Each pair of client and email address has its own allowance, so a stranger can't lock a person out. Unknown addresses
//! are counted too, so the limit doesn't reveal who has an account.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::unsync::Cache;
use stint_model::domain::person::Address;
use stint_model::domain::rate::Client;
use stint_model::ports::clock::Clock;

use super::PeopleError;
use crate::limits::whole_seconds;

/// After this many wrong passwords, a client gets one try in each [`INTERVAL`].
const BURST: u32 = 10;
const INTERVAL: Duration = Duration::from_secs(5);
/// Far more than a node can check in the 50 s after which an allowance is full again.
const MAX_PAIRS: usize = 50_000;

#[derive(Debug)]
pub(super) struct PasswordTries {
    /// The monotonic time at which a pair's allowance is full again, by the pair's hash.
    full_at: Mutex<Cache<u64, Duration>>,
    hasher: RandomState,
    clock: Arc<dyn Clock>,
}

impl PasswordTries {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { full_at: Mutex::new(Cache::new(MAX_PAIRS)), hasher: RandomState::new(), clock }
    }

    /// Runs `check` if the client has a try left. The try is taken first, so that concurrent guesses can't exceed the
    /// allowance, and is given back unless the password was wrong. Without a client, there is no limit.
    pub(super) async fn limit(
        &self,
        client: Option<Client>,
        address: &Address,
        check: impl Future<Output = Result<(), PeopleError>>,
    ) -> Result<(), PeopleError> {
        let Some(client) = client else { return check.await };
        let pair = self.hasher.hash_one((client, address));
        self.take(pair)?;
        let checked = check.await;
        if !matches!(checked, Err(PeopleError::WrongPassword)) {
            self.give_back(pair);
        }
        checked
    }

    fn take(&self, pair: u64) -> Result<(), PeopleError> {
        let now = self.clock.monotonic();
        let mut all = self.full_at.lock();
        let full_at = all.get(&pair).map_or(now, |before| now.max(*before)) + INTERVAL;
        let wait = full_at.saturating_sub(now + INTERVAL * BURST);
        if !wait.is_zero() {
            return Err(PeopleError::TooManyTries { retry_after: whole_seconds(wait) });
        }
        all.insert(pair, full_at);
        Ok(())
    }

    fn give_back(&self, pair: u64) {
        let mut all = self.full_at.lock();
        if let Some((_, full_at)) = all.remove(&pair)
            && full_at > self.clock.monotonic() + INTERVAL
        {
            all.insert(pair, full_at.saturating_sub(INTERVAL));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt as _;
    use stint_model::ports::clock::ManualClock;

    use super::*;

    #[tokio::test]
    async fn ten_tries_that_are_wrong_or_unfinished_leave_one_for_every_five_seconds() {
        let clock = Arc::new(ManualClock::default());
        let tries = PasswordTries::new(clock.clone());
        let client = Some(Client::V4(1));
        let address = "editor@example.com".parse().unwrap();
        let attempt = |outcome| tries.limit(client, &address, ready(outcome));
        for _ in 0..5 {
            attempt(Ok(())).await.unwrap();
            assert!(matches!(attempt(Err(PeopleError::WrongPassword)).await, Err(PeopleError::WrongPassword)));
            assert!(tries.limit(client, &address, pending()).now_or_never().is_none());
        }
        for _ in 0..2 {
            assert!(matches!(attempt(Ok(())).await, Err(PeopleError::TooManyTries { retry_after: 5 })));
            clock.advance(INTERVAL);
            assert!(matches!(attempt(Err(PeopleError::WrongPassword)).await, Err(PeopleError::WrongPassword)));
        }
    }
}
