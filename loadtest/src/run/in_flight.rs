//! The request that each user is waiting for. If an interrupted run can't wait for the answers, these requests still
//! count.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::times::Sample;
use crate::pace::Slot;
use crate::wire::Operation;

/// A request that was sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sending {
    pub(crate) target: usize,
    pub(crate) operation: Operation,
    pub(crate) slot: Slot,
    pub(crate) sent: Instant,
}

/// The request of each user, by the user's number.
#[derive(Debug)]
pub(crate) struct InFlight(Vec<Mutex<Option<Sending>>>);

impl InFlight {
    pub(super) fn new(users: u32) -> Self {
        Self((0..users).map(|_| Mutex::default()).collect())
    }

    pub(crate) fn begin(&self, user: usize, sending: Sending) {
        *self.0[user].lock() = Some(sending);
    }

    pub(super) fn take(&self, user: usize) -> Option<Sending> {
        self.0[user].lock().take()
    }

    pub(super) fn take_all(&self) -> impl Iterator<Item = Sending> {
        (0..self.0.len()).filter_map(|user| self.take(user))
    }
}

impl Sending {
    /// The times of this request, in a load that `began` then. `service` is its time from sending.
    pub(super) fn sample(self, began: Instant, service: Duration, is_correct: bool) -> Sample {
        let Self { target, operation, slot, sent } = self;
        let (due, timed_from) = match slot {
            Slot::Now => (sent, sent),
            Slot::Awaited { due, woke } => (due, woke),
            Slot::Overdue { due } => (due, due),
        };
        let was_overdue = matches!(slot, Slot::Overdue { .. });
        Sample { target, operation, due: due - began, waited: sent - timed_from, service, was_overdue, is_correct }
    }
}
