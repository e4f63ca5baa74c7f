//! The timestamps of the entries that this member proposes. They follow the clocks of the majority.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use stint_idgen::allocator::Stamper;

use super::survey::MajorityTime;
use crate::ports::clock::Clock;
use crate::ports::coordination::Condition;

/// Creates timestamps.
#[derive(Debug)]
pub(super) struct Stamps {
    clock: Arc<dyn Clock>,
    /// The last term in which this member led, and its stamper.
    current: Mutex<Option<(u64, Stamper)>>,
    refused: AtomicU64,
    was_ahead: AtomicBool,
}

impl Stamps {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, current: Mutex::new(None), refused: AtomicU64::new(0), was_ahead: AtomicBool::new(false) }
    }

    /// The next timestamp of `term`. `last_ms` is the state's clock.
    pub(super) fn next(&self, term: u64, time: MajorityTime, last_ms: u64) -> u64 {
        let mut current = self.current.lock();
        let known = current.take().filter(|(of_term, _)| *of_term == term).map(|(_, stamper)| stamper);
        // A stamper never gets far ahead of its first time, so it must not begin with one that may be far behind.
        let is_kept = known.is_some() || time.is_agreed;
        let mut stamper = known.unwrap_or_else(|| Stamper::new(last_ms));
        let at_ms = stamper.stamp(time.unix_ms, self.clock.monotonic());
        *current = is_kept.then_some((term, stamper));

        let is_ahead = at_ms < time.unix_ms || self.clock.unix_ms() > at_ms + Condition::CLOCK_TOLERANCE_MS;
        self.refused.fetch_add(is_ahead.into(), Ordering::Relaxed);
        if !self.was_ahead.swap(is_ahead, Ordering::Relaxed) && is_ahead {
            tracing::error!(at_ms, "the wall clock jumped ahead: timestamps don't follow it");
        }
        at_ms
    }

    /// Lets the next timestamp be the first of its term.
    pub(super) fn reset(&self) {
        *self.current.lock() = None;
    }

    /// How many timestamps didn't follow a wall clock that was ahead.
    pub(super) fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }
}
