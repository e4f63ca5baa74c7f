//! Notices when the process has stood still: it was stopped or swapped out, its virtual machine was paused, or it got no
//! CPU time. Requests then wait in the kernel's queues, where the metrics of requests can't see them.
//!
//! A timer ticks many times a second, and each tick measures how late it is. One delay of over a second is a stall. A CPU
//! limit looks different: the kernel stops the process again and again, each time for a fraction of a second. So
//! shorter delays are added up, and count as one stall if they fill most of ten seconds. Smaller sums don't count at
//! all, because every healthy process has them, and `StintProcessStalls` would fire everywhere.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use stint_ports::throttle::Throttle;
use tokio::time::{Instant, sleep};

use crate::episodes::milliseconds;
use crate::metrics::Registry;

/// A pause goes unnoticed while the timer sleeps anyway, so this is well below the 100 ms in which Linux applies a CPU
/// limit.
const TICK: Duration = Duration::from_millis(25);
/// A longer delay is a stall by itself.
const LONG_DELAY: Duration = Duration::from_secs(1);
/// The time over which shorter delays are added up.
const PERIOD: Duration = Duration::from_secs(10);

static LACKS_CPU_TIME: AtomicBool = AtomicBool::new(false);

/// Whether short delays have filled most of the last period of ten seconds. Always false unless [`watch`] runs.
pub fn lacks_cpu_time() -> bool {
    LACKS_CPU_TIME.load(Ordering::Relaxed)
}

/// Logs and counts each stall when it has ended; never returns.
pub async fn watch(registry: Registry) {
    let began = Instant::now();
    let mut detector = Detector::default();
    let mut throttle = Throttle::default();
    // One reading ends a tick and begins the next, so that no stall falls between them.
    let mut last = began;
    loop {
        sleep(TICK).await;
        let now = Instant::now();
        let new_stall = detector.tick(now - last);
        last = now;
        LACKS_CPU_TIME.store(detector.lacks_cpu_time, Ordering::Relaxed);
        if let Some(Stall::Pause(time) | Stall::ShortDelays(time)) = new_stall {
            registry.count_stall(time);
        }
        if let Some((stall, skipped)) = throttle.pass(now - began, new_stall) {
            let (time, cause) = match stall {
                Stall::Pause(time) => (time, "it was paused, or lacked CPU time or memory"),
                Stall::ShortDelays(time) => {
                    (time, "for most of ten seconds, it waited for CPU time; check its CPU limit")
                }
            };
            let when = if new_stall.is_some() { "" } else { " earlier in the last minute" };
            tracing::warn!(stalled_ms = milliseconds(time), skipped, "this process stood still{when}: {cause}");
        }
    }
}

/// A stall, with the time that the process has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stall {
    Pause(Duration),
    ShortDelays(Duration),
}

/// Finds stalls in the lengths of the timer's ticks.
#[derive(Debug, Default)]
struct Detector {
    /// How much of the current period has passed. Long pauses are left out, because they are counted by themselves.
    elapsed: Duration,
    /// The sum of the short delays in the current period.
    delayed: Duration,
    /// The verdict on the last whole period.
    lacks_cpu_time: bool,
}

impl Detector {
    fn tick(&mut self, length: Duration) -> Option<Stall> {
        let delay = length.saturating_sub(TICK);
        if delay > LONG_DELAY {
            return Some(Stall::Pause(delay));
        }
        self.elapsed += length;
        self.delayed += delay;
        if self.elapsed < PERIOD {
            return None;
        }
        let delayed = self.delayed;
        let lacks_cpu_time = delayed > self.elapsed / 2;
        *self = Self { lacks_cpu_time, ..Self::default() };
        if lacks_cpu_time { Some(Stall::ShortDelays(delayed)) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stalls(detector: &mut Detector, ticks: usize, delay_ms: u64) -> Vec<Stall> {
        (0..ticks).filter_map(|_| detector.tick(TICK + Duration::from_millis(delay_ms))).collect()
    }

    #[test]
    fn short_delays_are_one_stall_only_if_they_fill_most_of_ten_seconds() {
        let mut detector = Detector::default();
        assert_eq!(stalls(&mut detector, 2_000, 25), [], "half of the time is not enough");
        assert_eq!(stalls(&mut detector, 200, 75), [Stall::ShortDelays(Duration::from_millis(7_500)); 2]);
        assert!(detector.lacks_cpu_time);
        assert_eq!(stalls(&mut detector, 400, 1), []);
        assert!(!detector.lacks_cpu_time);
    }

    #[test]
    fn a_long_pause_is_counted_once() {
        let mut detector = Detector::default();
        assert_eq!(stalls(&mut detector, 1, 9_000), [Stall::Pause(Duration::from_secs(9))]);
        assert_eq!(stalls(&mut detector, 800, 1), []);
    }
}
