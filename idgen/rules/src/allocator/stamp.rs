//! The leader's timestamps for log entries. The allocator has no other source of time.
//!
//! Timestamps never decrease. Within a term, they never run ahead of the leader's monotonic clock by more than
//! [`MAX_DRIFT`], so a single wrong reading of the wall clock can't expire leases that are still in use.

use std::time::Duration;

/// How far the timestamps of a term can run ahead of the monotonic clock.
pub const MAX_DRIFT: Duration = Duration::from_millis(MAX_DRIFT_MS);
pub(super) const MAX_DRIFT_MS: u64 = 5_000;

/// Creates the timestamps of one leader's term. Each term needs a new stamper.
#[derive(Clone, Debug)]
pub struct Stamper {
    last_ms: u64,
    /// The term's first timestamp, and the monotonic time when it was created. The drift is measured from here. If it
    /// were measured from one timestamp to the next, it would add up.
    anchor: Option<(u64, Duration)>,
    refused: u64,
}

impl Stamper {
    /// Creates the stamper for a new term. `last_applied_ms` is the state's clock, and no timestamp will be below it.
    ///
    /// The first timestamp is the wall clock's time without a limit, so that a group can continue after it was down for
    /// days.
    pub const fn new(last_applied_ms: u64) -> Self {
        Self { last_ms: last_applied_ms, anchor: None, refused: 0 }
    }

    /// Returns the timestamp for a log entry, in Unix milliseconds. It is the wall clock's time, or the last timestamp
    /// if the wall clock is behind it. If the wall clock jumps ahead, the timestamp follows only up to the allowed
    /// drift, and the case is counted. `monotonic` is the time of a clock that never goes back, the same clock for all
    /// calls.
    pub fn stamp(&mut self, wall_ms: u64, monotonic: Duration) -> u64 {
        let wanted = wall_ms.max(self.last_ms);
        let (first_ms, since) = *self.anchor.get_or_insert((wanted, monotonic));
        let allowed = monotonic.saturating_sub(since).saturating_add(MAX_DRIFT);
        let limit_ms = first_ms.saturating_add(u64::try_from(allowed.as_millis()).unwrap_or(u64::MAX));
        if wanted > limit_ms {
            self.refused = self.refused.saturating_add(1);
        }
        self.last_ms = wanted.min(limit_ms).max(self.last_ms);
        self.last_ms
    }

    /// How many timestamps of this term were limited because the wall clock had jumped ahead.
    pub const fn refused(&self) -> u64 {
        self.refused
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn stamps_follow_the_wall_clock_and_never_go_back() {
        let mut stamper = Stamper::new(1_000);
        let stamps = [(500, 0), (1_200, 300), (1_100, 400), (1_200, 500), (1_900, 1_000)]
            .map(|(wall_ms, monotonic)| stamper.stamp(wall_ms, ms(monotonic)));
        assert_eq!(stamps, [1_000, 1_200, 1_200, 1_200, 1_900]);
        assert_eq!(stamper.refused(), 0);
    }

    #[test]
    fn the_first_stamp_of_a_term_takes_the_wall_clock_as_it_is() {
        assert_eq!(Stamper::new(1_000).stamp(u64::MAX, ms(0)), u64::MAX);
    }

    #[test]
    fn a_jump_past_the_drift_is_refused_and_counted_until_the_clock_is_right_again() {
        let mut stamper = Stamper::new(0);
        assert_eq!(stamper.stamp(10_000, ms(0)), 10_000);
        assert_eq!(stamper.stamp(15_101, ms(100)), 15_100);
        assert_eq!(stamper.stamp(u64::MAX, ms(100)), 15_100);
        assert_eq!(stamper.refused(), 2);
        assert_eq!(stamper.stamp(10_200, ms(200)), 15_100, "stamps never go back");
        assert_eq!(stamper.stamp(15_300, ms(300)), 15_300);
        assert_eq!(stamper.refused(), 2);
    }

    #[test]
    fn small_jumps_do_not_add_up_past_the_drift() {
        let mut stamper = Stamper::new(0);
        let stamps = [(0, 0), (4_000, 0), (8_000, 0), (8_000, 3_000)]
            .map(|(wall_ms, monotonic)| stamper.stamp(wall_ms, ms(monotonic)));
        assert_eq!(stamps, [0, 4_000, 5_000, 8_000]);
    }

    #[test]
    fn a_monotonic_clock_that_goes_back_allows_no_more_than_the_drift() {
        let mut stamper = Stamper::new(0);
        let stamps =
            [(1_000, 9_000), (6_000, 0), (6_001, 0)].map(|(wall_ms, monotonic)| stamper.stamp(wall_ms, ms(monotonic)));
        assert_eq!(stamps, [1_000, 6_000, 6_000]);
    }
}
