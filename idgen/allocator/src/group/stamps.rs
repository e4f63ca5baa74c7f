//! The timestamps of the entries that this member proposes. They follow the clocks of the majority.
//!
//! A brief jump of the clocks moves them by a few seconds at most. Once a majority has agreed on its new time for
//! [`STEADY_FOR`], the timestamps follow that time, as a new leader's would.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use stint_idgen::allocator::{MAX_DRIFT, Stamper};

use super::poller::MajorityTime;
use crate::ports::clock::Clock;
use crate::ports::coordination::Condition;

const STEADY_FOR: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct Stamps {
    clock: Arc<dyn Clock>,
    /// The last term in which this member led, and the generator of that term's timestamps.
    current: Mutex<Option<(u64, Stamper)>>,
    /// Since when the clocks have agreed without a jump, as the majority's Unix time and as monotonic time.
    steady_since: Mutex<Option<(u64, Duration)>>,
    refused: AtomicU64,
    was_ahead: AtomicBool,
}

impl Stamps {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            current: Mutex::new(None),
            steady_since: Mutex::new(None),
            refused: AtomicU64::new(0),
            was_ahead: AtomicBool::new(false),
        }
    }

    /// Records the time that most members' clocks show. Returns whether they have agreed for [`STEADY_FOR`] without a
    /// jump, so that log timestamps may catch up with them in one step.
    pub(super) fn observe(&self, time: Option<MajorityTime>) -> bool {
        let now = self.clock.monotonic();
        let mut steady = self.steady_since.lock();
        *steady = time.filter(|time| time.is_agreed).map(|time| {
            let has_not_jumped = |&(first_ms, since): &(u64, Duration)| {
                let expected = Duration::from_millis(first_ms) + now.saturating_sub(since);
                expected.abs_diff(Duration::from_millis(time.unix_ms)) <= MAX_DRIFT
            };
            steady.filter(has_not_jumped).unwrap_or((time.unix_ms, now))
        });
        steady.is_some_and(|(_, since)| now >= since + STEADY_FOR)
    }

    /// The timestamp for the next log entry of `term`. `last_ms` is the highest timestamp applied so far.
    pub(super) fn next(&self, term: u64, time: MajorityTime, last_ms: u64) -> u64 {
        let mut current = self.current.lock();
        let known = current.take().filter(|(of_term, _)| *of_term == term).map(|(_, stamper)| stamper);
        // Keep a new stamper only if the clocks agree. A stamper limits the drift from its first timestamp, so if that
        // timestamp were far behind, all later timestamps would be too.
        let is_kept = known.is_some() || time.is_agreed;
        let mut stamper = known.unwrap_or_else(|| Stamper::new(last_ms));
        let mut at_ms = stamper.stamp(time.unix_ms, self.clock.monotonic());
        if self.observe(Some(time)) && at_ms < time.unix_ms {
            tracing::warn!(by_ms = time.unix_ms - at_ms, "most clocks were set ahead: the group's time follows them");
            stamper = Stamper::new(at_ms);
            at_ms = stamper.stamp(time.unix_ms, self.clock.monotonic());
        }
        *current = if is_kept { Some((term, stamper)) } else { None };

        let is_ahead = at_ms < time.unix_ms || self.clock.unix_ms() > at_ms + Condition::CLOCK_TOLERANCE_MS;
        self.refused.fetch_add(is_ahead.into(), Ordering::Relaxed);
        if !self.was_ahead.swap(is_ahead, Ordering::Relaxed) && is_ahead {
            tracing::error!(
                at_ms,
                "the wall clock jumped ahead: timestamps don't follow it until most clocks have agreed for 30 s"
            );
        }
        at_ms
    }

    /// Forgets this term's earlier timestamps, so that the next timestamp is chosen as at the start of a term.
    pub(super) fn reset(&self) {
        *self.current.lock() = None;
    }

    /// How many log entries got an earlier timestamp than a wall clock showed, because that clock had jumped ahead.
    pub(super) fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::TestClock;

    #[tokio::test(start_paused = true)]
    async fn only_a_time_on_which_a_majority_has_agreed_for_30_s_is_followed() {
        let clock = TestClock::new();
        let stamps = Stamps::new(Arc::clone(&clock) as _);
        // Runs for `seconds` with the majority's time `by_s` ahead. Returns how many seconds the last timestamp is
        // ahead.
        let ahead = async |by_s: u64, is_agreed, seconds| {
            let mut at_ms = 0;
            for _ in 0..seconds {
                tokio::time::advance(Duration::from_secs(1)).await;
                clock.advance_wall(1_000);
                at_ms = stamps.next(1, MajorityTime { unix_ms: clock.unix_ms() + by_s * 1_000, is_agreed }, 0);
            }
            (at_ms - clock.unix_ms()) / 1_000
        };
        assert_eq!(ahead(0, true, 60).await, 0);
        assert_eq!(ahead(600, true, 29).await, 5);
        assert_eq!(ahead(0, true, 9).await, 0);
        assert_eq!(ahead(600, false, 60).await, 5);
        assert_eq!(ahead(300, true, 20).await, 5);
        assert_eq!(ahead(600, true, 30).await, 5);
        assert_eq!(ahead(600, true, 1).await, 600);
    }
}
