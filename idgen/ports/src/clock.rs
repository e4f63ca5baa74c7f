//! The clock, passed as a parameter so that tests can control it.

use std::time::Duration;

use rustix::time::ClockId;

#[cfg(not(target_vendor = "apple"))]
const SINCE_BOOT: ClockId = ClockId::Boottime;
/// On macOS, `CLOCK_MONOTONIC` keeps running while the machine sleeps.
#[cfg(target_vendor = "apple")]
const SINCE_BOOT: ClockId = ClockId::Monotonic;

/// A source of time. One implementation reads the machine's clocks. The others are for tests.
pub trait Clock: Send + Sync + std::fmt::Debug + 'static {
    /// Milliseconds since the Unix epoch. The value can jump in both directions.
    fn unix_ms(&self) -> u64;

    /// The time since an arbitrary moment, which is fixed for this process. It never goes back.
    fn monotonic(&self) -> Duration;
}

/// The machine's clocks.
#[derive(Debug)]
pub struct SystemClock;

impl Clock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "the one place that reads the machine's clocks")]
    fn unix_ms(&self) -> u64 {
        let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    /// The time since the machine started. Unlike `Instant`, it includes the time while the machine is suspended.
    /// Otherwise, the wall clock would seem to jump when the machine wakes up.
    fn monotonic(&self) -> Duration {
        let now = rustix::time::clock_gettime(SINCE_BOOT);
        Duration::new(now.tv_sec.unsigned_abs(), now.tv_nsec.unsigned_abs().try_into().unwrap_or(0))
    }
}

/// A clock for tests. It only changes when the test moves it, and starts at 2026-01-01T00:00:00Z.
#[derive(Debug, Default)]
pub struct ManualClock {
    elapsed: parking_lot::Mutex<Duration>,
}

impl ManualClock {
    const START_UNIX_MS: u64 = 1_767_225_600_000;

    /// Moves both clocks forward.
    pub fn advance(&self, by: Duration) {
        *self.elapsed.lock() += by;
    }
}

impl Clock for ManualClock {
    fn unix_ms(&self) -> u64 {
        Self::START_UNIX_MS + u64::try_from(self.monotonic().as_millis()).unwrap_or(u64::MAX)
    }

    fn monotonic(&self) -> Duration {
        *self.elapsed.lock()
    }
}
