//! Estimates how fast IDs are used, and computes the block size that lasts for a given time.
//!
//! No fixed size suits every node. With small blocks, a busy node asks often, and soon runs dry if the allocators fail.
//! With large blocks, a quiet node leaves a large gap at each restart. So a node reports its total of claimed IDs from
//! time to time, and sizes its next block by a moving average of the rate.
//!
//! The caller passes the time. The estimate only affects how many IDs are requested, never who owns them, so it can be
//! rough.

use std::time::Duration;

/// The time constants of the moving average. It follows a rising rate within seconds, so that the pool doesn't run dry.
/// It follows a falling rate slowly, so that blocks don't shrink during a short pause.
const RISE: Duration = Duration::from_secs(2);
const FALL: Duration = Duration::from_mins(1);

/// The shortest interval over which a rate is measured. Shorter intervals are merged with the next.
const MIN_SPAN: Duration = Duration::from_millis(50);

/// Estimates how many IDs are claimed per second, with an exponentially weighted moving average.
#[derive(Clone, Debug, Default)]
pub struct Demand {
    last: Option<(u64, Duration)>,
    per_second: f64,
}

impl Demand {
    /// Creates an estimate of 0.
    pub fn new() -> Self {
        Self::default()
    }

    /// Records that `claimed_total` IDs had been claimed at the monotonic time `at`.
    pub fn observe(&mut self, claimed_total: u64, at: Duration) {
        let Some((total, since)) = self.last else {
            self.last = Some((claimed_total, at));
            return;
        };
        let span = at.saturating_sub(since);
        if span < MIN_SPAN {
            return;
        }
        self.last = Some((claimed_total, at));
        let sample = to_f64(claimed_total.saturating_sub(total)) / span.as_secs_f64();
        let time_constant = if sample > self.per_second { RISE } else { FALL };
        // Observations come at irregular intervals, so a sample's weight depends on the time that it covers. With a
        // fixed weight, ten samples in one second would move the estimate far more than one sample of that second.
        let weight = 1.0 - (-span.as_secs_f64() / time_constant.as_secs_f64()).exp();
        self.per_second += (sample - self.per_second) * weight;
    }

    /// The estimated rate, in IDs per second.
    pub fn per_second(&self) -> f64 {
        self.per_second
    }

    /// The number of IDs that last for `headroom` at the estimated rate, but at least `min` and at most `max`. If `min`
    /// is above `max`, it returns `max`.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates, and is bounded")]
    pub fn block_size(&self, headroom: Duration, min: u64, max: u64) -> u64 {
        let ids = (self.per_second * headroom.as_secs_f64()).ceil() as u64;
        ids.max(min).min(max)
    }

    /// How long `remaining` IDs last at the estimated rate: zero if none remain, `Duration::MAX` if they don't run out.
    pub fn headroom(&self, remaining: u64) -> Duration {
        if remaining == 0 {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64(to_f64(remaining) / self.per_second).unwrap_or(Duration::MAX)
    }
}

#[expect(clippy::cast_precision_loss, reason = "rounding above 2^53 does no harm")]
const fn to_f64(ids: u64) -> f64 {
    ids as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_mins(1);

    /// Observes a steady rate once a second.
    fn run(demand: &mut Demand, start: (u64, u64), per_second: u64, seconds: u64) -> (u64, u64) {
        for second in 1..=seconds {
            demand.observe(start.0 + second * per_second, Duration::from_secs(start.1 + second));
        }
        (start.0 + seconds * per_second, start.1 + seconds)
    }

    #[test]
    fn without_demand_the_smallest_block_is_requested_and_never_runs_out() {
        let mut demand = Demand::new();
        assert_eq!(demand.block_size(10 * MINUTE, 1_000, 1_000_000), 1_000);
        assert_eq!(demand.headroom(5), Duration::MAX);
        assert_eq!(demand.headroom(0), Duration::ZERO);
        demand.observe(u64::MAX, Duration::MAX);
        assert_eq!(demand.block_size(Duration::MAX, 0, u64::MAX), 0);
    }

    #[test]
    fn a_steady_rate_is_found_and_a_block_lasts_for_the_headroom() {
        let mut demand = Demand::new();
        run(&mut demand, (0, 0), 500, 120);
        assert!((499.0..=501.0).contains(&demand.per_second()), "{demand:?}");
        assert!((299_000..=301_000).contains(&demand.block_size(10 * MINUTE, 1, u64::MAX)), "{demand:?}");
        assert!((590..=610).contains(&demand.headroom(300_000).as_secs()), "{demand:?}");
        assert_eq!(demand.headroom(0), Duration::ZERO);
    }

    #[test]
    fn the_estimate_rises_within_seconds_and_falls_slowly() {
        let mut demand = Demand::new();
        let now = run(&mut demand, (0, 0), 10, 60);
        let now = run(&mut demand, now, 10_000, 5);
        assert!(demand.per_second() > 9_000.0, "{demand:?}");
        run(&mut demand, now, 0, 10);
        assert!(demand.per_second() > 7_000.0, "{demand:?}");
    }

    #[test]
    fn the_block_stays_within_its_bounds() {
        let mut demand = Demand::new();
        run(&mut demand, (0, 0), u64::MAX / 1_000, 100);
        assert_eq!(demand.block_size(Duration::MAX, 1, 5_000), 5_000);
        assert_eq!(demand.block_size(Duration::MAX, 1, u64::MAX), u64::MAX);
        assert_eq!(demand.block_size(Duration::ZERO, 7, 5_000), 7);
    }

    #[test]
    fn observations_close_together_or_out_of_order_do_not_spoil_the_estimate() {
        let mut demand = Demand::new();
        let (total, second) = run(&mut demand, (0, 0), 100, 60);
        let before = demand.per_second();
        let now = Duration::from_secs(second);
        demand.observe(total + 1_000_000, now + Duration::from_millis(1));
        demand.observe(total, now.checked_sub(Duration::from_secs(9)).unwrap());
        assert!((demand.per_second() - before).abs() < 1e-9);
        demand.observe(0, now + Duration::from_secs(1));
        assert!(demand.per_second().is_finite() && demand.per_second() <= before);
    }
}
