//! The two things that Stint remembers about trouble that repeats: whether it has begun, and how often it occurred.

use std::time::Duration;

use tokio::time::Instant;

/// Whether the last attempt has failed. With it, a task logs only the first failure and the recovery.
#[derive(Clone, Debug, Default)]
pub struct Outage(bool);

impl Outage {
    /// Notes a failure. Returns whether it is the first in a row.
    pub const fn begins(&mut self) -> bool {
        !std::mem::replace(&mut self.0, true)
    }

    /// Notes a success. Returns whether a failure came before it.
    pub const fn ends(&mut self) -> bool {
        std::mem::replace(&mut self.0, false)
    }
}

/// Events of one kind that belong together. The log, the failures and the losses each have their own rule for its end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Episode {
    pub(crate) count: u64,
    pub(crate) first: Instant,
    pub(crate) last: Instant,
}

impl Default for Episode {
    /// An episode that begins now.
    fn default() -> Self {
        let now = Instant::now();
        Self { count: 0, first: now, last: now }
    }
}

impl Episode {
    pub(crate) fn add(&mut self, count: u64) {
        self.count += count;
        self.last = Instant::now();
    }

    /// Whether the diagnosis still reports it.
    pub(crate) fn is_recent(&self) -> bool {
        self.last.elapsed() < Duration::from_mins(1)
    }
}
