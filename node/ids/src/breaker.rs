//! A circuit breaker: after one caller has waited without success, all callers fail immediately for a second. Then one
//! caller at a time may wait again, until the source answers.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// How long all callers fail immediately.
const OPEN_FOR: Duration = Duration::from_secs(1);

/// A circuit breaker that decides whether a request may wait for its ID source, or must fail fast. It starts closed.
#[derive(Debug, Default)]
pub(super) struct Breaker {
    open_until: Mutex<Option<Instant>>,
}

impl Breaker {
    /// Whether the caller may wait for the ID source. `patience` is the caller's timeout: a half-open breaker admits no
    /// other caller for that long.
    pub(super) fn admits(&self, patience: Duration) -> bool {
        let mut open_until = self.open_until.lock();
        let Some(until) = *open_until else { return true };
        let now = Instant::now();
        let admitted = now >= until;
        if admitted {
            *open_until = Some(now + patience);
        }
        admitted
    }

    /// Opens the breaker, after a caller has waited without success.
    pub(super) fn trip(&self) {
        *self.open_until.lock() = Some(Instant::now() + OPEN_FOR);
    }

    /// Closes the breaker, after the ID source has answered.
    pub(super) fn reset(&self) {
        *self.open_until.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENCE: Duration = Duration::from_secs(2);

    #[tokio::test(start_paused = true)]
    async fn after_a_failed_wait_all_callers_fail_for_a_second_and_then_one_at_a_time_waits() {
        let breaker = Breaker::default();
        assert!(breaker.admits(PATIENCE) && breaker.admits(PATIENCE));
        breaker.trip();
        assert!(!breaker.admits(PATIENCE));
        tokio::time::advance(OPEN_FOR).await;
        assert_eq!([(); 2].map(|()| breaker.admits(PATIENCE)), [true, false]);
        // The caller that was allowed to wait may have been cancelled.
        tokio::time::advance(PATIENCE).await;
        assert!(breaker.admits(PATIENCE) && !breaker.admits(PATIENCE));
        breaker.reset();
        assert!(breaker.admits(PATIENCE) && breaker.admits(PATIENCE));
    }
}
