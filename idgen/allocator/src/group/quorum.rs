//! Checks that enough voters answer before the members or the leader of the group change.
//!
//! **Invariant: a change never leaves a working group without a majority.** If no majority of the voters answers after
//! a change, the group stops permanently, because undoing the change needs a majority too. So the leader first waits
//! for heartbeats: every running voter answers one within tens of milliseconds.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::Precondition;
use tokio::time::{Instant, sleep};

use super::super::types::{NodeId, TypeConfig};
use super::Group;
use super::leader::{CONTACT_TIMEOUT, POLL_INTERVAL, silence};
use crate::ports::coordination::{CoordinationError, MemberError};

/// How many entries the next leader may be behind. With more lag, it couldn't catch up before the other voters elect
/// another leader.
const MAX_LAG: u64 = 100;

/// The members can't be changed without a leader.
#[derive(Debug, thiserror::Error)]
#[error(
    "there is no leader: a majority of the voters ({voters}) must run and reach each other; if their data is lost, see \
     \"When a majority is lost\" in docs/running/allocator.md"
)]
struct NoLeader {
    voters: String,
}

impl Group {
    /// The voters, including those that a change in progress removes.
    pub(super) fn voters(&self) -> BTreeSet<NodeId> {
        self.voter_sets().into_iter().flatten().collect()
    }

    /// The voters after the change in progress, if there is one.
    pub(super) fn future_voters(&self) -> BTreeSet<NodeId> {
        self.voter_sets().pop().unwrap_or_default()
    }

    /// The sets of voters. While a change is in progress there are two: each needs a majority, and the second one will
    /// remain.
    pub(super) fn voter_sets(&self) -> Vec<BTreeSet<NodeId>> {
        self.raft.metrics().borrow_watched().membership_config.membership().get_joint_config().clone()
    }

    /// The error for a change that fails because there is no leader.
    pub(super) fn no_leader(&self) -> MemberError {
        let source = Box::new(NoLeader { voters: list(&self.voters()) });
        CoordinationError::Unavailable { source }.into()
    }

    /// The precondition that the members don't change from now on. Two concurrent changes may each leave a majority,
    /// but not both together. So a change only applies to the members for which it was checked.
    pub(super) fn unchanged(&self) -> Precondition<TypeConfig> {
        let last_membership_log_id = *self.raft.metrics().borrow_watched().membership_config.log_id();
        Precondition::LastMembershipLogId { last_membership_log_id }
    }

    /// Checks that a majority answers, both of the current voters and of the voters `after` the change.
    pub(super) async fn check_majority(&self, after: &BTreeSet<NodeId>) -> Result<(), MemberError> {
        let asked = Instant::now();
        loop {
            let answering = self.answering(asked);
            let now = self.voter_sets();
            let is_led = now.iter().all(|voters| has_majority(voters, &answering));
            if is_led && has_majority(after, &answering) {
                return Ok(());
            }
            if asked.elapsed() >= self.scaled(CONTACT_TIMEOUT) {
                // If this leader has no majority, another member may know a newer leader.
                return Err(if is_led { refused(no_majority(after, &answering)) } else { self.no_leader() });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The voter that can take over leadership: `to` if given. Otherwise it prefers a healthy voter, then the highest
    /// priority, and then the most complete log.
    pub(super) async fn successor(&self, to: Option<NodeId>) -> Result<NodeId, MemberError> {
        let own = self.identity.node_id;
        let voters: BTreeSet<_> = self.voters().into_iter().filter(|voter| *voter != own).collect();
        let candidates = match to {
            Some(to) if !voters.contains(&to) => return Err(refused(format!("node {to} is not a voter"))),
            Some(to) => BTreeSet::from([to]),
            None if voters.is_empty() => return Err(refused("there is no other voter to lead")),
            None => voters,
        };
        let asked = Instant::now();
        loop {
            let answering = self.answering(asked);
            let lags = candidates.intersection(&answering).map(|&voter| (self.lag(voter), voter));
            let polled = self.poller.current();
            let is_sick = |voter| !polled.iter().any(|hello| hello.node_id == voter && self.is_well(hello));
            let best =
                lags.min_by_key(|&(lag, voter)| (lag > MAX_LAG, is_sick(voter), Reverse(self.priority_of(voter)), lag));
            let has_healthy_candidate = !candidates.iter().copied().all(is_sick);
            let may_wait = asked.elapsed() < self.scaled(CONTACT_TIMEOUT);
            match best {
                // A sick voter may just have answered its heartbeat sooner than a healthy one.
                Some((_, voter)) if is_sick(voter) && has_healthy_candidate && may_wait => sleep(POLL_INTERVAL).await,
                Some((lag, voter)) if lag <= MAX_LAG => return Ok(voter),
                _ if may_wait => sleep(POLL_INTERVAL).await,
                Some((lag, voter)) => {
                    return Err(refused(format!(
                        "node {voter} is {lag} entries behind, so node {own} remains the leader: try again when \
                         `stint cluster status` shows less than {MAX_LAG}"
                    )));
                }
                None => {
                    return Err(refused(format!("{}, so node {own} remains the leader", not_answering(&candidates))));
                }
            }
        }
    }

    /// This member, and the healthy members that have acknowledged a heartbeat since `asked`.
    fn answering(&self, asked: Instant) -> BTreeSet<NodeId> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let others = metrics.heartbeat.iter().flat_map(|heard| heard.keys().copied()).filter(|it| self.counts(*it));
        let heard = others.filter(|member| silence(&metrics, *member).is_some_and(|silence| silence < asked.elapsed()));
        heard.chain([self.identity.node_id]).collect()
    }

    /// How many entries a member is behind, according to the leader.
    pub(super) fn lag(&self, member: NodeId) -> u64 {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = metrics.replication.as_ref().and_then(|replication| replication.get(&member)?.as_ref());
        let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
        next(metrics.last_log_index).saturating_sub(next(matched.map(|id| id.index)))
    }
}

pub(super) fn has_majority(voters: &BTreeSet<NodeId>, answering: &BTreeSet<NodeId>) -> bool {
    voters.intersection(answering).count() > voters.len() / 2
}

/// Why a change that leaves these voters is refused, and what to do instead.
fn no_majority(after: &BTreeSet<NodeId>, answering: &BTreeSet<NodeId>) -> String {
    let silent: BTreeSet<_> = after.difference(answering).copied().collect();
    let first = silent.first().expect("a majority is missing");
    format!(
        "this would stop the group permanently: a majority of the remaining voters ({}) must answer, but {}; start \
         node {first} again, or remove it first: `stint cluster remove {first}`",
        list(after),
        not_answering(&silent)
    )
}

fn not_answering(nodes: &BTreeSet<NodeId>) -> String {
    if nodes.len() == 1 {
        format!("node {} does not answer", list(nodes))
    } else {
        format!("nodes {} do not answer", list(nodes))
    }
}

pub(super) fn refused(message: impl Into<String>) -> MemberError {
    MemberError::Refused(message.into())
}

fn list(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_is_more_than_half_of_the_voters() {
        let answering = BTreeSet::from([1, 2, 7]);
        for (voters, expected) in [
            (vec![1], true),
            (vec![3], false),
            (vec![1, 3], false),
            (vec![1, 2], true),
            (vec![1, 2, 3], true),
            (vec![1, 3, 4], false),
            (vec![1, 2, 3, 4], false),
            (vec![1, 2, 3, 4, 5], false),
            (vec![1, 2, 3, 4, 7], true),
        ] {
            assert_eq!(has_majority(&voters.iter().copied().collect(), &answering), expected, "{voters:?}");
        }
    }
}
