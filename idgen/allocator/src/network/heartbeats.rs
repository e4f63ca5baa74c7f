//! Slows down the heartbeats that no confirmation needs.
//!
//! For each batch of IDs from memory, openraft calls all followers, but waits only for a majority. It has one heartbeat
//! in flight for each follower. So holding back a surplus answer lets that follower sit out the next rounds. To Raft,
//! this is only a slower network, which can't affect safety.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::types::NodeId;

/// The pause of a follower that was too late to matter. If a faster one fails, one batch waits this long.
const AFTER_SURPLUS: Duration = Duration::from_millis(5);
/// Each heartbeat to a dead member costs a lookup and a connection. Regular heartbeats are further apart than this.
const AFTER_FAILURE: Duration = Duration::from_millis(25);

/// Who has answered the leader's rounds of confirmation.
#[derive(Debug, Default)]
pub(crate) struct Heartbeats {
    /// The number of the latest round.
    pub(super) round: u64,
    /// How many followers make a majority with the leader.
    needed: usize,
    /// The last round that each follower has answered.
    answered: BTreeMap<NodeId, u64>,
}

impl Heartbeats {
    /// `members` includes learners. They don't confirm, so each one takes a further answer.
    pub(crate) const fn begin_round(&mut self, voters: usize, members: usize) {
        self.round += 1;
        self.needed = voters / 2 + (members - voters);
    }

    /// How long to hold back the outcome of a heartbeat that was sent during `round`.
    pub(super) fn pause(&mut self, follower: NodeId, round: u64, is_answered: bool) -> Option<Duration> {
        if !is_answered {
            return Some(AFTER_FAILURE);
        }
        let earlier = self.answered.values().filter(|answered| **answered >= round).count();
        let is_first_answer = self.answered.insert(follower, round).unwrap_or(0) < round;
        (is_first_answer && earlier >= self.needed).then_some(AFTER_SURPLUS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_failures_and_answers_beyond_a_majority_are_held_back() {
        let mut heartbeats = Heartbeats::default();
        assert_eq!([2, 3].map(|follower| heartbeats.pause(follower, 0, true)), [None; 2], "without windows");
        heartbeats.begin_round(5, 5);
        assert_eq!(heartbeats.pause(5, 1, false), Some(AFTER_FAILURE));
        assert_eq!([2, 3, 4, 2].map(|it| heartbeats.pause(it, 1, true)), [None, None, Some(AFTER_SURPLUS), None]);
    }
}
