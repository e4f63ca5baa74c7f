//! Decides whether a batch should wait for the callers of the previous one.
//!
//! Callers that send a request right after each answer tend to split into two groups, which take turns. Each then waits
//! for the other group's batch as well as its own. One short wait merges them, and they stay merged as long as each
//! batch waits for them. But independent callers never come back, so for them a wait is only a delay.
//!
//! Merged callers are easy to recognize: almost nobody arrives while their batch is in progress. Two groups that take
//! turns look like steady traffic, so now and then a batch waits anyway, to find out.

/// Under steady traffic, one in this many batches waits in vain.
const TRIED_EVERY: u32 = 32;
/// Callers count as merged if a batch had at least this many for each one that arrived while it was in progress.
const MERGED_RATIO: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Gathering {
    batches_since_wait: u32,
}

impl Gathering {
    /// Whether to wait after a batch of `size` requests, during which `arrived` more have come.
    pub(super) const fn pays(&mut self, size: usize, arrived: usize) -> bool {
        self.batches_since_wait += 1;
        let waits = size >= MERGED_RATIO * arrived || self.batches_since_wait >= TRIED_EVERY;
        if waits {
            self.batches_since_wait = 0;
        }
        waits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_callers_are_always_waited_for_and_steady_traffic_rarely() {
        let waits = |size, arrived| {
            let mut gathering = Gathering::default();
            (0..320).filter(|_| gathering.pays(size, arrived)).count()
        };
        assert_eq!([waits(64, 0), waits(60, 4), waits(5, 5), waits(32, 32)], [320, 320, 10, 10]);
    }
}
