//! How long each preferred voter must be well before it gets the lead, and how long it has been.
//!
//! All times are since this member's start. Every member counts, so that any later leader knows who keeps failing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::types::NodeId;

/// How often a wait doubles at most: from 30 seconds to 16 minutes.
const MAX_DOUBLINGS: u32 = 5;

#[derive(Debug, Default)]
pub(super) struct TransferBackoff {
    /// The last known leader, and since when it has led.
    leader: Option<(NodeId, Duration)>,
    /// How often each member has lost the lead.
    losses: BTreeMap<NodeId, u32>,
    /// The term to which `well_since` applies.
    term: Option<u64>,
    well_since: BTreeMap<NodeId, Duration>,
}

impl TransferBackoff {
    /// Notes the current leader, if one is known. A member that has led for the longest wait is forgiven its losses.
    pub(super) fn note_leader(&mut self, now: Duration, leader: Option<NodeId>, shortest: Duration) {
        let Some(leader) = leader else { return };
        if let Some((former, _)) = self.leader.take_if(|(known, _)| *known != leader) {
            self.note_loss(former);
        }
        let (_, since) = self.leader.get_or_insert((leader, now));
        if now.saturating_sub(*since) >= shortest * (1 << MAX_DOUBLINGS) {
            self.losses.remove(&leader);
        }
    }

    pub(super) fn note_loss(&mut self, member: NodeId) {
        let losses = self.losses.entry(member).or_default();
        *losses = losses.saturating_add(1);
    }

    /// Notes which members are well now. `term` is the one in which this member leads, if it does.
    pub(super) fn note_well(&mut self, now: Duration, term: Option<u64>, well: &BTreeSet<NodeId>) {
        if self.term != term {
            self.term = term;
            self.start_again();
        }
        self.well_since.retain(|member, _| well.contains(member));
        for &member in well {
            self.well_since.entry(member).or_insert(now);
        }
    }

    /// Lets all members wait from the beginning.
    pub(super) fn start_again(&mut self) {
        self.well_since.clear();
    }

    pub(super) fn well_for(&self, now: Duration, member: NodeId) -> Duration {
        self.well_since.get(&member).map_or(Duration::ZERO, |since| now.saturating_sub(*since))
    }

    /// How long the member must be well. One loss is no sign of sickness: any restart causes one.
    pub(super) fn wait(&self, member: NodeId, shortest: Duration) -> Duration {
        let losses = self.losses.get(&member).copied().unwrap_or(0);
        shortest * (1 << losses.saturating_sub(1).min(MAX_DOUBLINGS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAIT: Duration = Duration::from_secs(30);

    #[test]
    fn the_wait_doubles_from_the_second_loss_up_to_its_limit_until_the_member_has_led_for_as_long() {
        let mut backoff = TransferBackoff::default();
        let seconds = Duration::from_secs;
        let after_each_loss = [0; 8].map(|now| {
            for leader in [Some(3), None, Some(3), None, Some(1)] {
                backoff.note_leader(seconds(now), leader, WAIT);
            }
            backoff.wait(3, WAIT).as_secs()
        });
        assert_eq!(after_each_loss, [30, 60, 120, 240, 480, 960, 960, 960]);
        let while_leading = [0, 959, 960].map(|now| {
            backoff.note_leader(seconds(now), Some(3), WAIT);
            backoff.wait(3, WAIT).as_secs()
        });
        assert_eq!(while_leading, [960, 960, 30]);
    }

    #[test]
    fn a_member_must_be_well_without_a_break_and_within_one_term() {
        let mut backoff = TransferBackoff::default();
        let looks =
            [(0, 1, true), (10, 1, true), (11, 1, false), (12, 1, true), (20, 1, true), (21, 2, true), (25, 2, true)];
        let well_for = looks.map(|(now, term, is_well)| {
            let now = Duration::from_secs(now);
            backoff.note_well(now, Some(term), &is_well.then_some(3).into_iter().collect());
            backoff.well_for(now, 3).as_secs()
        });
        assert_eq!(well_for, [0, 10, 0, 0, 8, 0, 4]);
    }
}
