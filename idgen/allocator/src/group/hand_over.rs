//! Replaces a leader that sends heartbeats but can't serve. If its disk hangs, it hands over. If the others can't
//! connect to it, they stop following it.
//!
//! Guarantees: the leader writes nothing to hand over. It is replaced only if the healthy members are a majority
//! without it, so a stall of shared storage causes neither an election nor an exit.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::raft::{TransferLeaderError, TransferLeaderRequest};
use tokio::time::{Instant, sleep};

use super::Group;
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
        self.leader().filter(|leader| *leader == self.identity.node_id)?;
        let waiting = Some(self.disk.waiting()).filter(|waiting| *waiting > STALLED_AFTER)?;
        let answers = self.survey.ask().await;
        // A member without lag has written the entries for which this disk is still waiting.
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
    pub(crate) fn check_can_call(&self, leader: NodeId) -> Result<(), Refusal> {
        if self.cannot_call() == Some(leader) {
            let mut cut_off = self.others(|hello| hello.cannot_call == Some(leader));
            cut_off.insert(self.identity.node_id);
            if self.can_elect(&cut_off) {
                return Err(Refusal::new(RefusalKind::Unavailable, "most members can't connect to this leader"));
            }
        }
        Ok(())
    }

    /// The other healthy members that answered a recent poll, and whose answer satisfies `fits`.
    fn others(&self, fits: impl Fn(&Hello) -> bool) -> BTreeSet<NodeId> {
        let fitting = self.survey.current().into_iter().filter(|hello| fits(hello) && self.counts(hello.node_id));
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
