//! Logs each new leader with its term, and the time without one.

use std::time::Duration;

use super::START_PATIENCE;
use crate::ports::throttle::Throttle;
use crate::time::milliseconds;
use crate::types::NodeId;

/// The leader with which this member has contact.
#[derive(Clone, Copy, Debug)]
pub(super) struct Leadership {
    pub(super) leader: NodeId,
    pub(super) term: u64,
    /// The time since the last contact.
    pub(super) silence: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Change {
    /// `None` if this member has lost its leader.
    leader: Option<NodeId>,
    previous: Option<NodeId>,
    term: Option<u64>,
    is_new_term: bool,
    /// The time since the last contact with the previous leader, or since this member's start.
    leaderless: Duration,
}

#[derive(Debug)]
pub(super) struct LeaderLog {
    node_id: NodeId,
    /// An election that is over sooner gets no warning.
    patience: Duration,
    /// The last leader and its term.
    known: Option<(NodeId, u64)>,
    last_contact: Duration,
    is_missing: bool,
    throttle: Throttle<Change>,
}

impl LeaderLog {
    pub(super) fn new(node_id: NodeId, patience: Duration) -> Self {
        let throttle = Throttle::default();
        Self { node_id, patience, known: None, last_contact: Duration::ZERO, is_missing: false, throttle }
    }

    /// `now` is the time since this member's start.
    pub(super) fn observe(&mut self, now: Duration, leadership: Option<Leadership>) {
        let change = self.change(now, leadership);
        let Some((change, skipped)) = self.throttle.pass(now, change) else { return };
        let Change { leader, previous, term, is_new_term, leaderless } = change;
        let (node_id, leaderless_ms) = (self.node_id, milliseconds(leaderless));
        let what = match leader {
            None => {
                let why =
                    if previous == Some(node_id) { ": it has led, and has lost contact with the majority" } else { "" };
                return tracing::warn!(
                    node_id,
                    previous,
                    term,
                    leaderless_ms,
                    skipped,
                    "this member has no leader{why}"
                );
            }
            Some(leader) if is_new_term => format!("member {leader} is the leader"),
            Some(leader) => format!("member {leader} is still the leader, and the contact is back"),
        };
        tracing::info!(node_id, leader, previous, term, leaderless_ms, skipped, "{what}");
    }

    fn change(&mut self, now: Duration, leadership: Option<Leadership>) -> Option<Change> {
        let (previous, last_term) = self.known.unzip();
        let leaderless = now.saturating_sub(self.last_contact);
        let Some(Leadership { leader, term, silence }) = leadership else {
            let is_late = leaderless >= if previous.is_some() { self.patience } else { START_PATIENCE };
            let is_news = is_late && !std::mem::replace(&mut self.is_missing, true);
            return is_news.then_some(Change {
                leader: None,
                previous,
                term: last_term,
                is_new_term: false,
                leaderless,
            });
        };
        self.last_contact = now.saturating_sub(silence);
        let is_new_term = self.known.replace((leader, term)) != Some((leader, term));
        let is_news = std::mem::take(&mut self.is_missing) || is_new_term;
        is_news.then_some(Change { leader: Some(leader), previous, term: Some(term), is_new_term, leaderless })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_without_a_leader_counts_from_the_last_contact_and_only_a_long_one_is_a_warning() {
        let ms = Duration::from_millis;
        let mut log = LeaderLog::new(3, ms(1_000));
        let mut see = |now, seen: Option<(NodeId, u64, u64)>| {
            let leadership = seen.map(|(leader, term, silence)| Leadership { leader, term, silence: ms(silence) });
            let change = log.change(ms(now), leadership)?;
            Some((change.leader, change.previous, change.is_new_term, change.leaderless.as_millis()))
        };
        assert_eq!(see(9_000, None), None, "the others may still be starting");
        assert_eq!(see(9_500, Some((1, 1, 0))), Some((Some(1), None, true, 9_500)));
        assert_eq!((see(20_400, Some((1, 1, 400))), see(20_450, None)), (None, None));
        assert_eq!(see(20_500, Some((2, 2, 0))), Some((Some(2), Some(1), true, 500)));
        assert_eq!((see(21_500, None), see(22_000, None)), (Some((None, Some(2), false, 1_000)), None));
        assert_eq!(see(30_500, Some((2, 2, 0))), Some((Some(2), Some(2), false, 10_000)));
    }
}
