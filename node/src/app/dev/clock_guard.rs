//! Keeps a wrong clock from erasing the bin and the statistics.
//!
//! A machine that boots with a date weeks ahead would find that everything has expired. But Stint may just as well have
//! been off for that long, and nothing here can tell. So after a long jump, clean-ups stay at their last time until Stint
//! has run for a day, which leaves time to correct the clock. That day is counted by the monotonic clock, and saved.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use stint_model::durable::PendingFile;
use stint_model::health::warning::Warning;
use stint_model::ports::clock::Clock;
use stint_model::ports::retention_clock::{LastCleanup, RetentionClock};
use tokio::sync::watch;

/// How long Stint must run after a jump before it believes the clock.
const BELIEVED_AFTER: Duration = Duration::from_hours(24);
/// A shorter gap gets no warning, because a laptop is often off for some days.
const WARNED_AFTER_DAYS: u64 = 14;
const TICK: Duration = Duration::from_mins(1);
/// Without a jump, the file is written only this often.
const SAVED_EVERY_MS: u64 = 3_600_000;

pub(super) struct ClockGuard {
    /// Holds the time of the last clean-up in Unix milliseconds, and `doubted_for` in seconds.
    file: PathBuf,
    clock: Arc<dyn Clock>,
    last_cleanup: LastCleanup,
    /// How long Stint has run since the jump.
    doubted_for: Duration,
    saved: Option<(u64, Duration)>,
    warnings: watch::Sender<Vec<Warning>>,
}

impl ClockGuard {
    /// Without the file, the clock is believed. If the file is damaged, it is doubted.
    pub(super) fn open(file: PathBuf, clock: Arc<dyn Clock>) -> Self {
        let parse = |text: String| {
            let (unix_ms, seconds) = text.trim().split_once(' ')?;
            Some((unix_ms.parse().ok()?, Duration::from_secs(seconds.parse().ok()?)))
        };
        let (unix_ms, doubted_for) = match fs::read_to_string(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => (clock.unix_ms(), Duration::ZERO),
            read => read.ok().and_then(parse).unwrap_or_default(),
        };
        let (last_cleanup, warnings) = (LastCleanup::new(unix_ms), watch::Sender::default());
        let mut guard = Self { file, clock, last_cleanup, doubted_for, saved: None, warnings };
        guard.advance(Duration::ZERO);
        guard
    }

    pub(super) fn retention(&self) -> RetentionClock {
        RetentionClock::since(Arc::clone(&self.clock), self.last_cleanup.clone())
    }

    pub(super) fn warnings(&self) -> watch::Receiver<Vec<Warning>> {
        self.warnings.subscribe()
    }

    /// Follows the clock; never returns.
    pub(super) async fn keep(mut self) {
        loop {
            self.save().await;
            tokio::time::sleep(TICK).await;
            self.advance(TICK);
        }
    }

    fn advance(&mut self, elapsed: Duration) {
        let now = self.clock.unix_ms();
        self.doubted_for = self.doubted_for.saturating_add(elapsed);
        let is_gap_long = now.saturating_sub(self.last_cleanup.get()) >= WARNED_AFTER_DAYS * 86_400_000;
        if !self.last_cleanup.doubts(now) || self.doubted_for >= BELIEVED_AFTER {
            self.last_cleanup.set(now);
            self.doubted_for = Duration::ZERO;
            self.warnings.send_replace(Vec::new());
        } else if is_gap_long && self.warnings.borrow().is_empty() {
            let warning = Warning::new(
                format!("the clock is over {WARNED_AFTER_DAYS} days past the last clean-up"),
                "correct the clock if it is wrong; the bin and old statistics are kept until Stint has run for 24 hours",
            );
            tracing::warn!("{warning}");
            self.warnings.send_replace(vec![warning]);
        }
    }

    async fn save(&mut self) {
        let state = (self.last_cleanup.get(), self.doubted_for);
        if self.saved.is_some_and(|saved| saved.0.abs_diff(state.0) < SAVED_EVERY_MS && saved.1 == state.1) {
            return;
        }
        let (file, text) = (self.file.clone(), format!("{} {}", state.0, state.1.as_secs()));
        // After a failure, the older file stays, which only makes the next start more careful.
        if matches!(tokio::task::spawn_blocking(move || replace(&file, &text)).await, Ok(Ok(()))) {
            self.saved = Some(state);
        }
    }
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    let pending = PendingFile::create(path, &path.with_extension("new"), 0o666)?;
    writeln!(pending.file(), "{text}")?;
    pending.replace()
}

#[cfg(test)]
mod tests {
    use stint_model::ports::clock::ManualClock;

    use super::*;

    const DAY: Duration = Duration::from_hours(24);

    #[tokio::test]
    async fn a_long_jump_is_believed_after_a_day_of_running_in_several_parts() {
        let (dir, clock) = (tempfile::tempdir().unwrap(), Arc::new(ManualClock::default()));
        // Runs for some hours. Returns how far clean-ups are then behind the clock, and whether there is a warning.
        let run = async |hours| {
            let mut guard = ClockGuard::open(dir.path().join("file"), clock.clone());
            guard.advance(Duration::from_hours(hours));
            guard.save().await;
            let retention = guard.retention();
            (retention.stamp().since(retention.agreed().unwrap()), !guard.warnings().borrow().is_empty())
        };
        assert_eq!(run(0).await, (Duration::ZERO, false));
        clock.advance(2 * DAY);
        assert_eq!(run(1).await, (Duration::ZERO, false));
        clock.advance(13 * DAY);
        assert_eq!(run(1).await, (13 * DAY, false));
        assert_eq!(run(23).await, (Duration::ZERO, false));
        clock.advance(14 * DAY);
        assert_eq!(run(12).await, (14 * DAY, true));
        assert_eq!(run(11).await, (14 * DAY, true));
        assert_eq!(run(1).await, (Duration::ZERO, false));
        clock.advance(14 * DAY);
        assert_eq!(run(23).await, (14 * DAY, true), "each jump gets its own day");
    }
}
