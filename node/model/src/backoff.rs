//! The pauses between attempts that keep failing.

use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};

/// Pauses that double, up to a limit. They have no jitter, so that a simulation can be repeated.
#[derive(Debug)]
pub struct Backoff {
    pauses: ExponentialBackoff,
    has_paused: bool,
}

impl Backoff {
    /// Begins with the `first` pause.
    pub fn new(first: Duration, longest: Duration) -> Self {
        let builder = ExponentialBuilder::new().with_min_delay(first).with_max_delay(longest).without_max_times();
        Self { pauses: builder.build(), has_paused: false }
    }

    /// The pause after one more failure.
    pub fn next_pause(&mut self) -> Duration {
        self.has_paused = true;
        self.pauses.next().expect("the number of attempts has no limit")
    }

    /// Whether an attempt has failed before.
    pub const fn has_paused(&self) -> bool {
        self.has_paused
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest_and_never_end() {
        let mut backoff = Backoff::new(Duration::from_millis(125), Duration::from_millis(750));
        assert!(!backoff.has_paused());
        let pauses: Vec<u128> = (0..1_000).map(|_| backoff.next_pause().as_millis()).collect();
        assert_eq!(pauses[..4], [125, 250, 500, 750]);
        assert_eq!(pauses[999], 750);
        assert!(backoff.has_paused());
    }
}
