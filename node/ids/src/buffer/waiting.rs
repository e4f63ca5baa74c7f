//! Counts the IDs for which requests are waiting, so that the next block is as large as they need, and no larger.

use parking_lot::Mutex;

/// The number of IDs that all waiting requests want together.
#[derive(Debug, Default)]
pub(super) struct WaitingDraws(Mutex<u64>);

/// A waiting request for `count` IDs. It is included in the total until it succeeds or is dropped.
pub(super) struct WaitingDraw<'a> {
    all: &'a WaitingDraws,
    count: u64,
}

impl WaitingDraws {
    pub(super) fn add(&self, count: u64) -> WaitingDraw<'_> {
        *self.0.lock() += count;
        WaitingDraw { all: self, count }
    }

    /// How many IDs the waiting requests need beyond the `reserved` IDs.
    pub(super) fn lacking(&self, reserved: impl FnOnce() -> u64) -> u64 {
        self.0.lock().saturating_sub(reserved())
    }
}

impl WaitingDraw<'_> {
    /// Runs `draw`, and on success subtracts this request from the total, under one lock. Otherwise, the refill task
    /// could see the IDs gone but the request still waiting, and would request them again.
    pub(super) fn attempt<T>(&mut self, draw: impl FnOnce() -> Option<T>) -> Option<T> {
        let mut total = self.all.0.lock();
        let drawn = draw()?;
        *total -= self.count;
        // Leave nothing for `drop` to subtract.
        self.count = 0;
        Some(drawn)
    }
}

impl Drop for WaitingDraw<'_> {
    fn drop(&mut self) {
        *self.all.0.lock() -= self.count;
    }
}
