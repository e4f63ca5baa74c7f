//! Decides how much background work goes into one transaction.
//!
//! A fixed number of rows doesn't limit the time, because one row can cost a thousand times as much as another. So the
//! caller measures its work in a unit of cost, such as bytes, and the size follows the time that a batch really took.

use std::time::Duration;

/// After a failure, the batch size is divided by this. It must shrink fast, because each failure may take a whole
/// timeout.
const SHRINK: usize = 4;

/// The size of the next batch. It is never 0, and a batch takes at least one item even if that costs more.
#[derive(Clone, Copy, Debug)]
pub struct BatchSize {
    size: usize,
    largest: usize,
    least: usize,
    aim: Duration,
}

impl BatchSize {
    /// Batches that should take about `aim`. The first has the size `first`, and none has more than `largest`.
    pub const fn new(first: usize, largest: usize, aim: Duration) -> Self {
        Self { size: first, largest, least: 1, aim }
    }

    /// Sets the size below which slow but successful batches don't shrink. If a distant or slow database exceeds the
    /// target time at any size, smaller batches would only lower the throughput.
    #[must_use]
    pub const fn at_least(self, least: usize) -> Self {
        Self { least, ..self }
    }

    /// Changes the time that batches should take.
    pub const fn set_aim(&mut self, aim: Duration) {
        self.aim = aim;
    }

    /// The size limit of the next batch, in the caller's unit, such as rows or bytes.
    pub const fn size(&self) -> usize {
        self.size
    }

    /// Records that a batch of this cost succeeded. The size at most doubles, because the next items may be slower.
    pub fn succeeded(&mut self, cost: usize, took: Duration) {
        let fitting = cost as u128 * self.aim.as_micros() / took.as_micros().max(1);
        let fitting = usize::try_from(fitting).unwrap_or(usize::MAX);
        let doubled = cost.saturating_mul(2);
        let size = if took > self.aim { fitting } else { fitting.min(doubled).max(self.size) };
        self.size = size.max(self.least.min(doubled.max(self.size)));
        self.size = self.size.clamp(1, self.largest);
    }

    /// Records that a batch failed.
    pub fn failed(&mut self) {
        self.size = (self.size / SHRINK).max(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AIM: Duration = Duration::from_millis(100);

    #[test]
    fn failures_shrink_a_batch_to_one_item_and_quick_batches_grow_it_again() {
        let mut batch_size = BatchSize::new(1000, 1000, AIM);
        let sizes: Vec<usize> = (0..6).map(|_| (batch_size.failed(), batch_size.size()).1).collect();
        assert_eq!(sizes, [250, 62, 15, 3, 1, 1]);
        for _ in 0..10 {
            batch_size.succeeded(batch_size.size(), AIM / 10);
        }
        assert_eq!(batch_size.size(), 1000);
    }

    #[test]
    fn the_size_follows_the_time_of_a_slow_batch_and_ignores_a_small_quick_one() {
        let mut batch_size = BatchSize::new(1000, 4000, AIM);
        batch_size.succeeded(1000, AIM * 5);
        assert_eq!(batch_size.size(), 200);
        batch_size.succeeded(3, AIM / 100);
        assert_eq!(batch_size.size(), 200);
    }

    #[test]
    fn a_database_that_is_always_slow_gets_batches_of_the_least_size() {
        let mut batch_size = BatchSize::new(1, 4000, AIM).at_least(100);
        for _ in 0..10 {
            batch_size.succeeded(batch_size.size(), AIM * 2);
        }
        assert_eq!(batch_size.size(), 100);
    }
}
