//! Logs when this member's disk becomes slow, and when it is well again.

use std::time::Duration;

use crate::disk::STALLED_AFTER;
use crate::ports::throttle::Throttle;
use crate::time::milliseconds;

/// The limit of the alert `StintAllocatorSlow`.
pub(in crate::group) const SLOW_WRITE: Duration = Duration::from_millis(140);
/// Good disks have a slow write now and then, so it takes this many in a row, or one that stalls.
const SLOW_WRITES: u32 = 3;
/// The disk is well again after a fast write, and this long without a slow one.
const WELL_AFTER: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
pub(super) struct DiskSample {
    /// How many entries were written. If this is unchanged, `write_time` may be that of an old write.
    pub(super) entries: u64,
    pub(super) waiting: Duration,
    pub(super) write_time: Duration,
}

#[derive(Debug, Default)]
pub(super) struct DiskLog {
    entries: u64,
    slow_in_a_row: u32,
    /// When the last slow write was seen, while the disk counts as slow.
    slow_at: Option<Duration>,
    throttle: Throttle<(bool, Duration)>,
}

impl DiskLog {
    pub(super) fn observe(&mut self, now: Duration, sample: DiskSample) {
        let change = self.change(now, sample).map(|is_slow| (is_slow, sample.write_time));
        let Some(((is_slow, write_time), skipped)) = self.throttle.pass(now, change) else { return };
        let write_ms = milliseconds(write_time);
        if is_slow {
            tracing::warn!(write_ms, skipped, "this member's disk is slow");
        } else {
            tracing::info!(write_ms, skipped, "this member's disk is fast again");
        }
    }

    /// Whether the disk is slow, if that has changed.
    fn change(&mut self, now: Duration, DiskSample { entries, waiting, write_time }: DiskSample) -> Option<bool> {
        let was_slow = self.slow_at.is_some();
        if std::mem::replace(&mut self.entries, entries) != entries || waiting > STALLED_AFTER {
            self.slow_in_a_row = if write_time > SLOW_WRITE { self.slow_in_a_row.saturating_add(1) } else { 0 };
            if write_time > STALLED_AFTER || self.slow_in_a_row >= if was_slow { 1 } else { SLOW_WRITES } {
                self.slow_at = Some(now);
            }
        }
        self.slow_at
            .take_if(|slow_at| self.slow_in_a_row == 0 && write_time <= SLOW_WRITE && now >= *slow_at + WELL_AFTER);
        Some(self.slow_at.is_some()).filter(|is_slow| *is_slow != was_slow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_takes_three_slow_writes_or_a_stall() {
        let ms = Duration::from_millis;
        let mut log = DiskLog::default();
        let mut see = |now, entries, waiting, write_time| {
            log.change(ms(now), DiskSample { entries, waiting: ms(waiting), write_time: ms(write_time) })
        };
        assert_eq!([1, 2, 3, 4].map(|second| see(second * 1_000, 1, 0, 700)), [None; 4], "one write, seen often");
        assert_eq!([see(5_000, 2, 0, 700), see(6_000, 3, 0, 700)], [None, Some(true)]);
        assert_eq!([see(7_000, 4, 0, 2), see(8_000, 4, 0, 2)], [None, Some(false)]);
        assert_eq!([see(9_000, 4, 900, 900), see(9_200, 4, 1_100, 1_100)], [None, Some(true)]);
        assert_eq!(see(60_000, 5, 0, 5_000), None, "no fast write has shown that it is well");
    }
}
