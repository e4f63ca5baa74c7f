//! The lease of a Snowflake worker ID, as the node that holds it sees it: for which timestamps it can create IDs, and
//! when to renew it.
//!
//! Only [`WorkerWindow::accepts`] is needed for uniqueness. It allows an ID only if the timestamp *in the ID* lies
//! within the lease's window, so two holders of a worker ID never create the same ID, whatever their clocks say. In
//! addition, the holder stops by its monotonic clock. Otherwise, a holder whose wall clock stopped or went back could
//! use a lease that ended long ago.

use std::time::Duration;

use crate::allocator::{LeaseId, WorkerLease};
use crate::snowflake::WorkerId;

/// The holder stops before the end of a lease and leaves this fraction (1/8) of it unused. That covers IDs that are
/// being created when the lease ends, and clocks that run at different speeds, with a wide margin.
const STOP_MARGIN_DIVISOR: u32 = 8;

/// The minimum time that is left unused at the end of a lease. One eighth of the shortest lease (10 s) is slightly
/// more.
const MIN_STOP_MARGIN: Duration = Duration::from_secs(1);

/// A lease is renewed after half of its time. The rest, except for the unused part at the end, is for retries.
const RENEWAL_DIVISOR: u32 = 2;

/// A worker ID, the timestamps that it can be used for, and how long the holder can use it by its own monotonic clock.
///
/// Parameters called `monotonic` or `now` are times of a clock that never goes back, the same clock for all calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkerWindow {
    worker: WorkerId,
    lease: LeaseId,
    not_before_ms: u64,
    lease_until_ms: u64,
    /// When the request for the last grant or renewal of the lease was sent.
    anchor: Duration,
    /// The duration of the lease, counted from `anchor`.
    length: Duration,
}

impl WorkerWindow {
    /// Creates the window of a lease whose request was sent at the monotonic time `sent_at`.
    ///
    /// The allocator sets the lease's timestamp later than that. Counting from `sent_at` therefore ends the lease too
    /// early rather than too late. If the request was retried, pass the time of the first attempt.
    pub const fn new(granted: &WorkerLease, sent_at: Duration) -> Self {
        Self {
            worker: granted.worker,
            lease: granted.lease,
            not_before_ms: granted.not_before_ms,
            lease_until_ms: granted.lease_until_ms,
            anchor: sent_at,
            length: length(granted),
        }
    }

    /// Applies a renewal whose request was sent at `sent_at`. Renewals of another lease are ignored, and so are late
    /// replies that would end this lease earlier.
    pub fn renew(&mut self, renewed: &WorkerLease, sent_at: Duration) {
        if renewed.lease != self.lease || renewed.worker != self.worker {
            return;
        }
        self.lease_until_ms = self.lease_until_ms.max(renewed.lease_until_ms);
        if sent_at.saturating_add(length(renewed)) > self.end() {
            (self.anchor, self.length) = (sent_at, length(renewed));
        }
    }

    /// The worker ID.
    pub const fn worker(&self) -> WorkerId {
        self.worker
    }

    /// The lease's number.
    pub const fn lease(&self) -> LeaseId {
        self.lease
    }

    /// The first Unix millisecond of the lease.
    pub const fn not_before_ms(&self) -> u64 {
        self.not_before_ms
    }

    /// One past the lease's last Unix millisecond.
    pub const fn lease_until_ms(&self) -> u64 {
        self.lease_until_ms
    }

    /// Whether an ID with this timestamp can be issued. Call this for each ID after creating it.
    pub const fn accepts(&self, decoded_timestamp_ms: u64) -> bool {
        self.not_before_ms <= decoded_timestamp_ms && decoded_timestamp_ms < self.lease_until_ms
    }

    /// Whether new IDs can be created at the monotonic time `now`. False from [`Self::stop_at`] on.
    pub fn may_issue(&self, now: Duration) -> bool {
        now < self.stop_at()
    }

    /// The monotonic time at which the holder must stop creating IDs.
    pub fn stop_at(&self) -> Duration {
        let margin = (self.length / STOP_MARGIN_DIVISOR).max(MIN_STOP_MARGIN);
        self.anchor.saturating_add(self.length.saturating_sub(margin))
    }

    /// The monotonic time at which to renew the lease.
    pub fn renew_at(&self) -> Duration {
        self.anchor.saturating_add(self.length / RENEWAL_DIVISOR)
    }

    /// Whether to renew the lease at the monotonic time `now`. After its end, request a new lease instead.
    pub fn renewal_due(&self, now: Duration) -> bool {
        self.renew_at() <= now
    }

    fn end(&self) -> Duration {
        self.anchor.saturating_add(self.length)
    }
}

/// The duration of the lease from its timestamp on. If its window begins later, this includes the wait.
const fn length(granted: &WorkerLease) -> Duration {
    Duration::from_millis(granted.lease_until_ms.saturating_sub(granted.stamped_at_ms))
}

#[cfg(test)]
mod tests;
