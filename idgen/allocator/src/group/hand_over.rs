//! Replaces a leader that sends heartbeats but can't serve.
//!
//! Raft elects a new leader only when the heartbeats stop, and two faults don't stop them. If the leader's disk hangs,
//! the leader notices that itself, and transfers the leadership to a member with a faster disk. If the others can't
//! connect to the leader although its own calls reach them, they refuse its heartbeats, and so cause an election.
//!
//! Guarantees: the leader writes nothing to hand over. It is replaced only if the healthy members are a majority
//! without it, so a stall of shared storage causes neither an election nor an exit.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::raft::{TransferLeaderError, TransferLeaderRequest};
use tokio::time::{Instant, sleep};

use super::Group;
use super::poller::CURRENT_FOR;
use super::quorum::has_majority;
use crate::disk::STALLED_AFTER;
use crate::rpc::{Hello, Refusal, RefusalKind};
use crate::types::{NodeId, TypeConfig};

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The pause after an attempt to transfer leadership, so that it can take effect.
const PAUSE: Duration = Duration::from_secs(1);

impl Group {
    /// Transfers leadership whenever this leader's disk hangs and a healthier member can lead; never returns.
    pub(crate) async fn hand_over_when_sick(&self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            let Some(to) = self.better_leader().await else { continue };
            tracing::warn!(to, "this member's disk doesn't answer: handing over the leadership");
            // This fails only if Raft has stopped.
            let _ = self.raft.trigger().transfer_leader(to).await;
            sleep(self.scaled(PAUSE)).await;
        }
    }

    /// The successor of this member, if it leads and its disk hangs.
    async fn better_leader(&self) -> Option<NodeId> {
        if self.leader() != Some(self.identity.node_id) {
            return None;
        }
        let waiting = self.disk.waiting();
        if waiting <= STALLED_AFTER {
            return None;
        }
        let answers = self.poller.ask().await;
        // A member without lag has written the entries for which this disk is still waiting. The successor must win
        // without this member, which can't write its vote. So the faster members must be a majority.
        let faster = self.others(|hello| self.lag(hello.node_id) == 0 && hello.write_time * 2 < waiting);
        let can_win = |candidate: &NodeId| {
            let Some(Some(hello)) = answers.get(candidate) else { return false };
            // For the members that this leader can't reach, it takes the candidate's word.
            let unreached = hello.healthy_peers.iter().filter(|peer| matches!(answers.get(peer), Some(None)));
            self.can_elect(&unreached.chain(&faster).copied().collect())
        };
        self.future_voters().intersection(&faster).copied().find(can_win)
    }

    /// The other members that answer this one, and whose data and disks let them vote.
    pub(crate) fn healthy_peers(&self) -> BTreeSet<NodeId> {
        self.others(|hello| hello.write_time <= STALLED_AFTER)
    }

    /// Refuses the heartbeats of a leader that a majority can't connect to, so that they elect another one.
    ///
    /// Raft alone would keep such a leader, because its own calls still get through. But no node could send it a
    /// command, so no IDs would be granted until somebody repairs the network.
    pub(crate) fn check_can_call(&self, leader: NodeId) -> Result<(), Refusal> {
        if self.cannot_call() == Some(leader) {
            let own = self.identity.node_id;
            let settled_after = self.scaled(CURRENT_FOR);
            let mut cut_off = self.others(|hello| is_cut_off(hello, leader, own, settled_after));
            cut_off.insert(own);
            if self.can_elect(&cut_off) {
                return Err(Refusal::new(RefusalKind::Unavailable, "most members can't connect to this leader"));
            }
        }
        Ok(())
    }

    /// The other healthy members that answered a recent poll, and whose answer satisfies `fits`.
    fn others(&self, fits: impl Fn(&Hello) -> bool) -> BTreeSet<NodeId> {
        let fitting = self.poller.current().into_iter().filter(|hello| fits(hello) && self.counts(hello.node_id));
        fitting.map(|hello| hello.node_id).collect()
    }

    pub(super) fn can_elect(&self, members: &BTreeSet<NodeId>) -> bool {
        self.voter_sets().iter().all(|voters| has_majority(voters, members))
    }

    /// Handles the leader's request to transfer leadership, to this member or to another.
    pub(crate) async fn follow_hand_over(&self, request: TransferLeaderRequest<TypeConfig>) -> Result<(), String> {
        self.elections.await_successor(request.from_leader().leader_id.term);
        // Retry on a slow disk: openraft waits only one election timeout for the last entries to be flushed.
        let deadline = Instant::now() + 2 * self.disk.write_time().min(STALLED_AFTER);
        loop {
            match self.raft.handle_transfer_leader(request.clone()).await.map_err(|stopped| stopped.to_string())? {
                Err(TransferLeaderError::LogNotFlushed { .. }) if Instant::now() < deadline => {}
                outcome => return outcome.map_err(|error| error.to_string()),
            }
        }
    }
}

/// Whether the member that has sent `hello` to the member `own` can't connect to `leader`.
///
/// Usually the member says so in `cannot_call`. But if the leader can't reach the member either, the member may never
/// have learned who leads. It then only shows that it reaches `own` and not the leader. That is also true for a moment
/// after any start, while its connections are being opened, so it counts only once the member has run for
/// `settled_after`.
fn is_cut_off(hello: &Hello, leader: NodeId, own: NodeId, settled_after: Duration) -> bool {
    let misses_leader = hello.healthy_peers.contains(&own) && !hello.healthy_peers.contains(&leader);
    hello.cannot_call == Some(leader) || (misses_leader && hello.uptime >= settled_after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_has_just_started_does_not_count_against_the_leader() {
        let (leader, own) = (1, 2);
        let counts = |uptime_s, peers: &[NodeId]| {
            let uptime = Duration::from_secs(uptime_s);
            let hello =
                Hello { node_id: 3, uptime, healthy_peers: peers.iter().copied().collect(), ..Hello::default() };
            is_cut_off(&hello, leader, own, CURRENT_FOR)
        };
        assert!(counts(3, &[own]));
        assert!(!counts(2, &[own]), "its connection to the leader may still be opening");
        assert!(!counts(3, &[leader, own]));
        assert!(!counts(3, &[]), "it reaches nobody, so the fault is its own");
    }
}
