//! The state of the thread that writes the log: whether it has failed or waits for the disk, and what it has written.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use metrics::Histogram;
use parking_lot::Mutex;

use super::super::options::GroupOptions;
use crate::ports::clock::Clock;

/// The state of the writer thread, for monitoring.
#[derive(Debug)]
pub(super) struct Health {
    clock: Arc<dyn Clock>,
    failed: OnceLock<String>,
    /// When the current transaction began, in milliseconds of the monotonic clock plus one; 0 if there is none.
    writing_since: AtomicU64,
    last_duration: Mutex<Duration>,
    entries: AtomicU64,
    /// The duration of each transaction.
    durations: Option<Histogram>,
}

impl Health {
    pub(super) fn new(options: &GroupOptions) -> Self {
        let durations = options.metrics.as_ref().map(|metrics| metrics.fsync_duration.clone());
        let (writing_since, entries) = (AtomicU64::new(0), AtomicU64::new(0));
        Self {
            clock: Arc::clone(&options.clock),
            failed: OnceLock::new(),
            writing_since,
            last_duration: Mutex::default(),
            entries,
            durations,
        }
    }

    /// Why writing has failed permanently, if it has.
    pub(super) fn failure(&self) -> Option<&str> {
        self.failed.get().map(String::as_str)
    }

    /// Records that writing has failed permanently.
    pub(super) fn fail(&self, why: String) {
        // The writer ends after the first failure, so there is no second one.
        let _ = self.failed.set(why);
    }

    /// How long the current write has been waiting for the disk.
    pub(super) fn waiting(&self) -> Duration {
        match self.writing_since.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            since => self.clock.monotonic().saturating_sub(Duration::from_millis(since - 1)),
        }
    }

    /// How long the last transaction took.
    pub(super) fn last_duration(&self) -> Duration {
        *self.last_duration.lock()
    }

    /// How many log entries were written.
    pub(super) fn entries(&self) -> u64 {
        self.entries.load(Ordering::Relaxed)
    }

    /// Runs and times a transaction that writes this number of entries.
    pub(super) fn observe<T>(&self, entries: u64, transaction: impl FnOnce() -> T) -> T {
        let began = self.clock.monotonic();
        self.writing_since.store(u64::try_from(began.as_millis()).unwrap_or(u64::MAX - 1) + 1, Ordering::Relaxed);
        let result = transaction();
        let took = self.clock.monotonic().saturating_sub(began);
        *self.last_duration.lock() = took;
        self.writing_since.store(0, Ordering::Relaxed);
        if let Some(durations) = &self.durations {
            durations.record(took);
        }
        self.entries.fetch_add(entries, Ordering::Relaxed);
        result
    }
}
