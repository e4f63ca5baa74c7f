//! Finds members whose logs have diverged, because a majority was rolled back and went on without them.
//!
//! Members compare their last applied entries in each poll. One that still has the lost entries must stop. Raft can't
//! repair it, because Raft never replaces an applied entry, and treats entries with the same term and index as
//! identical. But its log may be the only proof of the rollback, since snapshots of several machines are never
//! simultaneous. So it first reports its position to the others, as a node does (`super::rollback`).
//!
//! **Invariant: a member stops for another history only after that history has recovered.**

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use tokio::time::sleep;

use super::Group;
use super::poller::Answers;
use crate::recent_entries::Progress;
use crate::rpc::{Hello, Refusal, RefusalKind};
use crate::types::{Member, NodeId, StoredMembership, TypeConfig};

/// The pause between two attempts to report to members that have no leader.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);

/// Why a member must not take part any more.
#[derive(Debug, thiserror::Error)]
#[error(
    "this member and node {other} have different histories, because the group went on with data that was rolled back; \
     replace this member (see \"Replacing a member\" in docs/running/allocator.md)"
)]
pub(crate) struct OtherHistory {
    other: NodeId,
}

impl Group {
    /// Polls the other members, and returns their answers. Fails if this member's history has to give way to another.
    ///
    /// The history with the later recovery wins, because its skip covers the IDs that the other one has granted. If no
    /// recovery explains the difference, the majority continues, and each other member makes it recover.
    pub(super) async fn poll_and_check_history(&self) -> Result<Answers, OtherHistory> {
        let mut is_logged = false;
        loop {
            let answers = self.poller.ask().await;
            let diverged: Vec<&Hello> = answers.values().flatten().filter(|hello| hello.has_other_history).collect();
            if let Some(winner) = diverged.iter().find(|hello| self.has_recovered_later(hello)) {
                return Err(OtherHistory { other: winner.node_id });
            }
            if diverged.is_empty() {
                return Ok(answers);
            }
            let Some(membership) = self.poller.membership().await else { return Ok(answers) };
            if agrees_with_majority(&membership, &answers) {
                return Ok(answers);
            }
            for hello in diverged {
                if let Some(member) = membership.membership().get_node(&hello.node_id)
                    && self.makes_recover(member).await
                {
                    return Err(OtherHistory { other: hello.node_id });
                }
            }
            if !is_logged {
                is_logged = true;
                tracing::error!(
                    "members have different histories, because data was rolled back; waiting for a leader to skip \
                     ahead: start all members, and if this lasts, run `stint cluster recover`"
                );
            }
            sleep(REPORT_INTERVAL).await;
        }
    }

    /// Refuses the entries of a leader whose log differs from those that this member has applied.
    ///
    /// Such a leader can call before a poll has noticed the difference. openraft would then replace the entries, and
    /// apply the later ones to a state that no other member has. The member would also lose its proof of the rollback.
    pub(crate) fn check_shares_history(&self, request: &AppendEntriesRequest<TypeConfig>) -> Result<(), Refusal> {
        // A deposed leader may have other entries too, and must learn from openraft's answer that it was deposed.
        if request.vote.leader_id.term < self.raft.metrics().borrow_watched().current_term {
            return Ok(());
        }
        let recent_entries = self.state.recent_entries();
        let mut ids = request.prev_log_id.into_iter().chain(request.entries.iter().map(|entry| entry.log_id));
        if ids.any(|id| recent_entries.excludes(id)) {
            let node_id = self.identity.node_id;
            return Err(Refusal::new(RefusalKind::Target, format!("node {node_id} has another history")));
        }
        Ok(())
    }

    fn has_recovered_later(&self, other: &Hello) -> bool {
        let own_ms = self.state.read(|replica| replica.state.restored_at_ms());
        other.position.is_some_and(|position| position.restored_at_ms > own_ms)
    }

    /// Reports this member's progress to the leader of `other`. Returns whether that leader has recovered since.
    async fn makes_recover(&self, other: &Member) -> bool {
        let Some(own) = self.progress() else { return false };
        let answer = self.peers.report(&other.address, own, self.proposer.submit_timeout).await;
        let leaders = answer.ok().and_then(|answer| Progress::of_headers(answer.headers()));
        leaders.is_some_and(|leaders| leaders.generation > own.generation)
    }
}

/// Whether the polling member and the voters that share its history are a majority.
fn agrees_with_majority(membership: &StoredMembership, answers: &Answers) -> bool {
    let voters: Vec<NodeId> = membership.voter_ids().collect();
    let answering = answers.values().flatten().filter(|hello| voters.contains(&hello.node_id));
    let agreeing = answering.filter(|hello| !hello.has_other_history).count();
    agreeing + 1 > voters.len() / 2
}
