//! Counts roughly how often links were found in memory lately. Links can share a counter, and a hit can get lost.

use std::sync::atomic::{AtomicU8, Ordering};

use stint_idgen::Key;

/// The number of counters. It is a prime, so that evenly spaced link keys still spread over all counters.
const COUNTERS: u16 = 65_521;

#[derive(Debug)]
pub(super) struct Hits(Box<[AtomicU8]>);

impl Hits {
    pub(super) fn new() -> Self {
        Self((0..COUNTERS).map(|_| AtomicU8::new(0)).collect())
    }

    /// Counts a hit. A saturated counter isn't written, so cores don't contend for the counter of a busy link.
    pub(super) fn count(&self, key: Key) {
        let counter = self.counter(key);
        if let Some(more) = counter.load(Ordering::Relaxed).checked_add(1) {
            counter.store(more, Ordering::Relaxed);
        }
    }

    pub(super) fn of(&self, key: Key) -> u8 {
        self.counter(key).load(Ordering::Relaxed)
    }

    pub(super) fn halve(&self) {
        for counter in &self.0 {
            counter.store(counter.load(Ordering::Relaxed) / 2, Ordering::Relaxed);
        }
    }

    fn counter(&self, key: Key) -> &AtomicU8 {
        &self.0[usize::try_from(key.get().unsigned_abs() % u64::from(COUNTERS)).unwrap_or(0)]
    }
}
