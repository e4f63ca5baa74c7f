//! The arithmetic of a rate limit's token bucket, in nanoseconds.

use std::time::Duration;

use stint_model::access::ports::rate_limiter::Taken;
use stint_model::access::rate::Rate;

/// The parameters of a token bucket. Each action of a client takes one token.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bucket {
    /// The time to refill one token, in nanoseconds.
    interval: u64,
    /// The bucket's capacity, in tokens.
    count: u64,
}

/// Whether a client can use more actions than it has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Actions beyond the limit are refused.
    Take,
    /// The actions have already happened, so any excess over the limit becomes a debt.
    Owe,
}

impl Bucket {
    pub(super) fn new(rate: Rate) -> Self {
        Self { interval: nanoseconds(rate.interval()), count: rate.count.get().into() }
    }

    /// Takes `wanted` tokens at `now`. `full_at` is when the client's bucket is full again. Returns the new `full_at`,
    /// and the result.
    pub(super) fn step(self, full_at: u64, now: Duration, wanted: u32, mode: Mode) -> (u64, Taken) {
        let (now, period) = (nanoseconds(now), self.interval * self.count);
        let full_at = full_at.max(now);
        let available = (now + period).saturating_sub(full_at) / self.interval;
        let granted = available.min(wanted.into());
        let used = if mode == Mode::Owe { wanted.into() } else { granted };
        let full_at = (full_at + used * self.interval).min(now + 2 * period);
        let left = available - granted;
        let next = (full_at + (left + 1) * self.interval).saturating_sub(now + period);
        let small = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
        (full_at, Taken { granted: small(granted), left: small(left), next: Duration::from_nanos(next) })
    }
}

/// The time in nanoseconds. 64 bits are enough for 584 years.
fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
