//! The reserved IDs, and when to request how many more. Each ID is taken at most once.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use serde::Deserialize;

const MIN_COUNT: u64 = 100;
/// The most IDs in one request. This limits the gap that a process leaves, and is the most for Snowflake IDs.
const MAX_COUNT: u64 = 100_000;
/// A busy client holds more: up to a tenth of what it has issued in about ten minutes. These times are in seconds.
const LONG_AVERAGE: f64 = 600.0;
const EARNED: f64 = 60.0;
const SHORT_AVERAGE: f64 = 10.0;

/// The IDs `start`, `start + step`, … below `end`.
#[derive(Deserialize)]
pub(crate) struct Range {
    start: u64,
    end: u64,
    #[serde(default = "one")]
    step: u64,
}

const fn one() -> u64 {
    1
}

impl Range {
    /// The range of one decimal ID, if that fits into 63 bits.
    pub(crate) fn single(decimal: &str) -> Option<Self> {
        let start: u64 = decimal.parse().ok().filter(|_| !decimal.starts_with('+'))?;
        Some(Self { start, end: start.checked_add(1)?, step: 1 }).filter(Self::is_valid)
    }

    /// The first ID of a valid range.
    pub(crate) const fn first(&self) -> i64 {
        self.start.cast_signed()
    }

    /// Whether the range isn't empty, ends one step after its last ID, and has only IDs that fit into 63 bits.
    pub(crate) fn is_valid(&self) -> bool {
        self.start < self.end
            && (self.end - self.start).is_multiple_of(self.step)
            && i64::try_from(self.end - self.step).is_ok()
    }

    /// The number of IDs in a valid range.
    pub(crate) const fn len(&self) -> u64 {
        (self.end - self.start) / self.step
    }
}

pub(crate) struct Stock {
    reserve: Duration,
    /// After this time, reserved IDs are dropped.
    max_age: Option<Duration>,
    /// The reserved ranges with their arrival times, the oldest first. No range is empty.
    ranges: VecDeque<(Range, Instant)>,
    left: u64,
    /// How many IDs the last request asked for.
    last_count: u64,
    max_count: u64,
    /// A busy client refills with so many IDs left already.
    spare: u64,
    /// False for Snowflake and scrambled IDs.
    may_earn: bool,
    /// IDs a second, as moving averages.
    long_rate: f64,
    short_rate: f64,
    used: u64,
    used_since: Instant,
}

impl Stock {
    pub(crate) fn new(reserve: Duration, is_snowflake: bool) -> Self {
        Self {
            reserve,
            max_age: is_snowflake.then(|| (2 * reserve).max(Duration::from_secs(1))),
            ranges: VecDeque::new(),
            left: 0,
            last_count: MIN_COUNT / 10,
            max_count: MAX_COUNT,
            spare: 0,
            may_earn: !is_snowflake,
            long_rate: 0.0,
            short_rate: 0.0,
            used: 0,
            used_since: Instant::now(),
        }
    }

    pub(crate) fn take(&mut self) -> Option<i64> {
        self.drop_expired();
        let (range, _) = self.ranges.front_mut()?;
        let id = range.start;
        range.start += range.step;
        if range.start == range.end {
            self.ranges.pop_front();
        }
        self.left -= 1;
        self.used += 1;
        Some(id.cast_signed())
    }

    fn drop_expired(&mut self) {
        let Some(max_age) = self.max_age else { return };
        while let Some((range, _)) = self.ranges.pop_front_if(|(_, arrived)| arrived.elapsed() >= max_age) {
            self.left -= range.len();
        }
    }

    pub(crate) fn left(&mut self) -> u64 {
        self.drop_expired();
        self.left
    }

    /// Whether to refill: at most half of the last request's count or the spare IDs are left, or even the newest IDs are
    /// past half of `max_age`.
    pub(crate) fn is_low(&self) -> bool {
        let is_aging = |max_age| self.ranges.back().is_some_and(|(_, arrived)| arrived.elapsed() > max_age / 2);
        self.left <= self.spare.max(self.last_count / 2) || self.max_age.is_some_and(is_aging)
    }

    /// Returns how many IDs to request, and begins to measure the rate again. `None` if the rate has fallen, so that
    /// enough are left, unless calls are waiting for more.
    pub(crate) fn order(&mut self, is_awaited: bool) -> Option<u64> {
        let elapsed = self.used_since.elapsed().max(Duration::from_millis(1));
        let enough = u128::from(self.used) * self.reserve.as_millis() / elapsed.as_millis();
        self.spare = self.earn(elapsed.as_secs_f64()).saturating_sub(MAX_COUNT);
        (self.used, self.used_since) = (0, Instant::now());
        let wanted = u64::try_from(enough).ok().filter(|_| self.spare == 0).unwrap_or(MAX_COUNT);
        // At most ten times as many as before, so that a short burst doesn't reserve IDs for hours.
        let count = wanted.clamp(MIN_COUNT, self.max_count).min(10 * self.last_count);
        (is_awaited || self.is_low()).then_some(count)
    }

    /// Adds the used IDs to the rates. Returns how many IDs this client may hold, if that is more than usual.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        clippy::cast_sign_loss,
        reason = "it is an estimate"
    )]
    fn earn(&mut self, seconds: f64) -> u64 {
        let rate = self.used as f64 / seconds;
        self.long_rate += (self.long_rate - rate) * (-seconds / LONG_AVERAGE).exp_m1();
        self.short_rate += (self.short_rate - rate) * (-seconds / SHORT_AVERAGE).exp_m1();
        let earned = (self.long_rate * EARNED).min(self.short_rate * self.reserve.as_secs_f64());
        if self.may_earn { earned as u64 } else { 0 }
    }

    /// Gives up the earned reserve, because the namespace has few IDs left.
    pub(crate) const fn economize(&mut self) {
        self.long_rate = 0.0;
        self.spare = 0;
    }

    /// Adds the valid ranges that a request for `count` IDs has brought.
    pub(crate) fn add(&mut self, count: u64, ranges: Vec<Range>) {
        let now = Instant::now();
        self.last_count = count;
        // Unsorted IDs mean a scrambled namespace (encrypted counters), which may have few IDs. The highest ID
        // approximates its size, so reserve at most about a thousandth of that.
        if !ranges.is_sorted_by_key(|range| range.start) {
            let highest = ranges.iter().map(|range| range.start).max().unwrap_or_default();
            self.max_count = (highest / 1_000).clamp(MIN_COUNT, MAX_COUNT);
            self.may_earn = false;
        }
        self.left += ranges.iter().map(Range::len).sum::<u64>();
        self.ranges.extend(ranges.into_iter().map(|range| (range, now)));
    }
}
