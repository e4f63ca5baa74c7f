//! Limits the log lines about a state that can change often, such as who leads. This is internal to Stint.

use std::time::Duration;

const LINES: u32 = 5;
const WINDOW: Duration = Duration::from_mins(1);

/// Lets five events a minute through. Of further events, it keeps the latest for the next minute, so the log always ends
/// with the current state.
#[derive(Debug)]
pub struct Throttle<E> {
    window_began: Duration,
    lines: u32,
    latest: Option<E>,
    skipped: u64,
}

impl<E> Default for Throttle<E> {
    fn default() -> Self {
        Self { window_began: Duration::ZERO, lines: 0, latest: None, skipped: 0 }
    }
}

impl<E> Throttle<E> {
    /// Call this regularly, with the monotonic time and any new event. Returns the event to log now, and how many were
    /// skipped before it.
    pub fn pass(&mut self, now: Duration, event: Option<E>) -> Option<(E, Option<u64>)> {
        if let Some(event) = event {
            self.skipped += u64::from(self.latest.replace(event).is_some());
        }
        if self.lines == 0 || now >= self.window_began + WINDOW {
            self.window_began = now;
            self.lines = 0;
        }
        let event = self.latest.take_if(|_| self.lines < LINES)?;
        self.lines += 1;
        Some((event, Some(std::mem::take(&mut self.skipped)).filter(|skipped| *skipped > 0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_five_lines_the_latest_event_waits_for_the_next_minute() {
        let mut throttle = Throttle::default();
        let mut at =
            |second: u64| throttle.pass(Duration::from_secs(second), (100..120).contains(&second).then_some(second));
        let passed: Vec<_> = (0..300).filter_map(|second| Some((second, at(second)?))).collect();
        let expected = [100, 101, 102, 103, 104].map(|second| (second, (second, None)));
        assert_eq!(passed, [&expected[..], &[(160, (119, Some(14)))]].concat());
    }
}
