//! Asks the other members about themselves, and finds the time on which their clocks agree.
//!
//! **Invariant: the group's time is one that the clocks of a majority have reached.** So no minority can move it ahead.
//! The last clock reading of a stopped member is extrapolated with this member's monotonic clock. So after a failover,
//! it still breaks the tie between two clocks that differ.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::timeout;

use super::distance::RoundTrips;
use crate::network::Peers;
use crate::ports::clock::Clock;
use crate::ports::coordination::Condition;
use crate::rpc::{Hello, RecoveryState};
use crate::state_machine::{Raft, StateMachine};
use crate::types::{Member, NodeId, StoredMembership};

/// How long a member may take to answer. Nodes wait for 500 ms before they ask another member.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);
/// The local clock is used if it is this close to the majority's time, because network delay skews remote readings.
const PRECISION_MS: u64 = 500;
/// After this time, a member's answer to a poll is stale.
pub(super) const CURRENT_FOR: Duration = Duration::from_secs(3);

/// The answer of each other member, or `None` if it gave none.
pub(super) type Answers = BTreeMap<NodeId, Option<Hello>>;

/// What this member knows about the others.
#[derive(Debug)]
pub(super) struct PeerPoller {
    node_id: NodeId,
    raft: Raft,
    state: StateMachine,
    peers: Peers,
    clock: Arc<dyn Clock>,
    /// The last answer of each member, and the monotonic time of its arrival.
    last: Mutex<BTreeMap<NodeId, (Hello, Duration)>>,
    pub(super) round_trips: RoundTrips,
    /// A leader that has left a query unanswered, until it answers a poll.
    pub(super) silent_leader: Mutex<Option<NodeId>>,
}

/// The latest time that a majority of the voters has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MajorityTime {
    pub(super) unix_ms: u64,
    /// Whether the clocks of a majority are close to `unix_ms`. Otherwise `unix_ms` may be far behind the real time.
    pub(super) is_agreed: bool,
}

impl PeerPoller {
    pub(super) fn new(node_id: NodeId, raft: Raft, state: StateMachine, peers: Peers, clock: Arc<dyn Clock>) -> Self {
        Self {
            node_id,
            raft,
            state,
            peers,
            clock,
            last: Mutex::default(),
            round_trips: RoundTrips::default(),
            silent_leader: Mutex::default(),
        }
    }

    /// The members, from Raft's state, because openraft's metrics are still empty right after the start. `None` once
    /// Raft has stopped.
    pub(super) async fn membership(&self) -> Option<Arc<StoredMembership>> {
        self.raft.with_raft_state(|state| Arc::clone(state.membership_state.effective())).await.ok()
    }

    /// Polls all other members for their [`Hello`], and stores the answers.
    pub(super) async fn ask(&self) -> Answers {
        let Some(membership) = self.membership().await else { return Answers::new() };
        let others = membership.nodes().filter(|(node_id, _)| **node_id != self.node_id);
        let asked: Vec<_> = others.map(|(&node_id, member)| self.ask_one(node_id, member)).collect();
        let answers: Answers = join_all(asked).await.into_iter().collect();
        self.last.lock().retain(|node_id, _| answers.contains_key(node_id));
        answers
    }

    async fn ask_one(&self, node_id: NodeId, member: &Member) -> (NodeId, Option<Hello>) {
        let asked = self.clock.monotonic();
        let within = self.peers.round_trip().scale(ANSWER_TIMEOUT);
        let own = self.state.recent_entries().last();
        let mut hello = timeout(within, self.peers.hello_at(&member.address, own)).await.ok().and_then(Result::ok);
        if let Some(Hello { position: Some(theirs), has_other_history, .. }) = &mut hello {
            // Check for diverged logs on this side too: only the member with the longer log can compare both positions.
            *has_other_history |= self.state.recent_entries().contradicts(*theirs);
        }
        let arrived = self.clock.monotonic();
        // If this process was suspended meanwhile, the answer can be older than the timeout.
        let hello = hello.filter(|hello| hello.incarnation == member.incarnation && arrived <= asked + within);
        if let Some(hello) = &hello {
            self.last.lock().insert(node_id, (hello.clone(), arrived));
            self.round_trips.note(node_id, arrived.saturating_sub(asked));
            self.silent_leader.lock().take_if(|silent| *silent == node_id);
        }
        (node_id, hello)
    }

    /// Whether the member's last answer says that its data may lack entries or has diverged.
    pub(super) fn is_recovering(&self, node_id: NodeId) -> bool {
        self.last
            .lock()
            .get(&node_id)
            .is_some_and(|(hello, _)| hello.recovery_state != RecoveryState::Whole || hello.has_other_history)
    }

    pub(super) fn has_other_history(&self, node_id: NodeId) -> bool {
        self.last.lock().get(&node_id).is_some_and(|(hello, _)| hello.has_other_history)
    }

    pub(super) fn free_bytes(&self, node_id: NodeId) -> Option<u64> {
        self.last.lock().get(&node_id)?.0.free_bytes
    }

    pub(super) fn leader_priority(&self, node_id: NodeId) -> u32 {
        self.last.lock().get(&node_id).map_or(0, |(hello, _)| hello.leader_priority)
    }

    /// The members' last answers, however old.
    pub(super) fn last_answers(&self) -> Vec<Hello> {
        self.last.lock().values().map(|(hello, _)| hello.clone()).collect()
    }

    /// The members' last answers, unless they are stale.
    pub(super) fn current(&self) -> Vec<Hello> {
        self.answered_within(self.peers.round_trip().scale(CURRENT_FOR))
    }

    /// The members' last answers, unless they are older than `limit`.
    pub(super) fn answered_within(&self, limit: Duration) -> Vec<Hello> {
        let now = self.clock.monotonic();
        self.last
            .lock()
            .values()
            .filter(|(_, arrived)| now < *arrived + limit)
            .map(|(hello, _)| hello.clone())
            .collect()
    }

    /// Estimates a member's wall clock now.
    pub(super) fn clock_ms(&self, node_id: NodeId) -> Option<u64> {
        if node_id == self.node_id {
            return Some(self.clock.unix_ms());
        }
        let (reading, arrived) = self.last.lock().get(&node_id).map(|(hello, arrived)| (hello.clock_ms, *arrived))?;
        let since_ms = u64::try_from(self.clock.monotonic().saturating_sub(arrived).as_millis()).ok()?;
        Some(reading.saturating_add(since_ms))
    }

    /// The latest time that a majority of the voters' clocks has reached. `None` if too few voters have ever answered.
    pub(super) fn time(&self) -> Option<MajorityTime> {
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        let voters = membership.membership().get_joint_config().last()?;
        let readings = voters.iter().filter_map(|&voter| self.clock_ms(voter)).collect();
        MajorityTime::of(readings, voters.len(), self.clock.unix_ms())
    }
}

impl MajorityTime {
    fn of(mut readings: Vec<u64>, voters: usize, own_ms: u64) -> Option<Self> {
        readings.sort_unstable();
        let reached = *readings.iter().rev().nth(voters / 2)?;
        let close = readings.iter().filter(|reading| reading.abs_diff(reached) <= Condition::CLOCK_TOLERANCE_MS);
        let unix_ms = if own_ms.abs_diff(reached) <= PRECISION_MS { own_ms } else { reached };
        Some(Self { unix_ms, is_agreed: close.count() > voters / 2 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_minority_moves_the_time_ahead() {
        const RIGHT: u64 = 100_000;
        const AHEAD: u64 = 900_000;
        for (own_first, voters, expected) in [
            (vec![AHEAD], 1, Some((AHEAD, true))),
            (vec![AHEAD], 3, None),
            (vec![AHEAD, RIGHT], 3, Some((RIGHT, false))),
            (vec![AHEAD, RIGHT, RIGHT], 3, Some((RIGHT, true))),
            (vec![0, RIGHT, RIGHT], 3, Some((RIGHT, true))),
            (vec![RIGHT + 9, RIGHT, RIGHT], 3, Some((RIGHT + 9, true))),
            (vec![AHEAD, AHEAD, RIGHT], 5, Some((RIGHT, false))),
            (vec![AHEAD, AHEAD, RIGHT, RIGHT, RIGHT], 5, Some((RIGHT, true))),
        ] {
            let time = MajorityTime::of(own_first.clone(), voters, own_first[0]);
            assert_eq!(time.map(|time| (time.unix_ms, time.is_agreed)), expected, "{own_first:?}");
        }
    }
}
