//! Finds the group's leader, and forwards the calls that only the leader can answer. A member forwards a call once: if
//! it fails, the caller must try again.
//!
//! Without this, a node would get no IDs while the leader isn't in its list of addresses, for example after a member
//! was replaced, or while it can reach only followers.

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Response};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;
use openraft::{Instant as _, RaftMetrics};
use tokio::time::{Instant, sleep};

use super::super::channel::CallError;
use super::super::types::{Member, NodeId, TypeConfig};
use super::Group;
use crate::recent_entries::Progress;

/// After this time without contact, the leader counts as lost. It is the time of twenty heartbeats.
pub(super) const CONTACT_TIMEOUT: Duration = Duration::from_secs(1);
/// How often to poll Raft's state while waiting for a leader or for heartbeats.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl Group {
    /// The term in which this member leads, once it has applied all entries of earlier terms.
    pub fn leading(&self) -> Option<u64> {
        self.proposer.leading()
    }

    /// The current leader, as far as this member knows.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader?;
        if self.is_led(&metrics) { Some(leader) } else { None }
    }

    /// The last known leader, if it is another member.
    pub(crate) fn other_leader(&self) -> Option<(NodeId, Member)> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader.filter(|leader| *leader != self.identity.node_id)?;
        let member = metrics.membership_config.membership().get_node(&leader)?.clone();
        Some((leader, member))
    }

    /// The addresses of the voters, if this member has contact with a leader. Otherwise they may be out of date.
    pub(crate) fn current_addresses(&self) -> Option<Vec<String>> {
        self.leader()?;
        self.voters().into_iter().map(|voter| Some(self.member(voter)?.address)).collect()
    }

    /// Waits until this member can act as the leader, or knows another leader. Gives up after `within`.
    pub(crate) async fn await_leader(&self, within: Duration) {
        let began = Instant::now();
        let is_missing = || self.leader().is_none_or(|leader| leader == self.identity.node_id);
        while self.leading().is_none() && is_missing() && began.elapsed() < within {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Passes a call on to the leader, if another member leads. Stops waiting when the leader changes, because a
    /// leader that hangs or is cut off never answers.
    pub(super) async fn ask_leader(
        &self,
        path: &'static str,
        seen: Option<Progress>,
        body: Vec<u8>,
        within: Duration,
    ) -> Option<Result<Response<Bytes>, CallError>> {
        let (leader, member) = self.other_leader()?;
        let mut headers = HeaderMap::new();
        Progress::put_into(seen, &mut headers);
        let (peer, began) = (self.peers.peer(leader, &member), Instant::now());
        Some(tokio::select! {
            biased;
            answer = peer.call_with(path, headers, body, within) => answer,
            () = self.leader_replaced(leader) => {
                Err(CallError::Silent { address: member.address.clone(), waited: began.elapsed() })
            }
        })
    }

    /// Resolves when a member other than `leader` leads.
    pub(super) async fn leader_replaced(&self, leader: NodeId) {
        let mut metrics = self.raft.metrics();
        while metrics.borrow_watched().current_leader.is_none_or(|current| current == leader) {
            if metrics.changed().await.is_err() {
                // openraft has stopped. The call has its own deadline.
                return std::future::pending().await;
            }
        }
    }

    /// Whether the leader in openraft's metrics still leads: after openraft has stopped, or while it waits for a
    /// quorum, the metrics still contain the last leader.
    pub(super) fn is_led(&self, metrics: &RaftMetrics<TypeConfig>) -> bool {
        let is_alone = metrics.membership_config.voter_ids().nth(1).is_none();
        metrics.running_state.is_ok()
            && (is_alone || self.since_contact(metrics).is_some_and(|silence| silence < self.scaled(CONTACT_TIMEOUT)))
    }

    /// How long this member hasn't heard from a leader, or as the leader from a quorum.
    pub(super) fn since_contact(&self, metrics: &RaftMetrics<TypeConfig>) -> Option<Duration> {
        if metrics.current_leader == Some(metrics.id) {
            metrics.last_quorum_acked.as_ref().map(|acked| acked.elapsed())
        } else {
            self.leader_heard.lock().map(|heard| heard.elapsed())
        }
    }

    /// Whether this member leads, and `member` answers its heartbeats.
    pub(super) fn hears(&self, member: NodeId) -> bool {
        silence(&self.raft.metrics().borrow_watched(), member).is_some_and(|time| time < self.scaled(CONTACT_TIMEOUT))
    }

    /// Records a request for this member's vote. If the candidate has a longer log, or an equal log and a higher
    /// number, this member lets it go first in the next election.
    pub(crate) fn note_candidate(&self, request: &VoteRequest<TypeConfig>) {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let rival = request.vote.leader_id;
        if (request.last_log_id.map(|id| id.index), rival.voted_for) > (metrics.last_log_index, metrics.id) {
            self.elections.give_way(rival.term);
        }
    }

    /// Records that the leader of this term has contacted this member.
    pub(crate) fn record_leader_contact(&self, term: u64) {
        self.proposer.note_leader(term);
        *self.leader_heard.lock() = Some(Instant::now());
    }
}

/// How long the leader has not heard from a member; `None` if it never did, or if another member leads.
pub(super) fn silence(metrics: &RaftMetrics<TypeConfig>, node_id: NodeId) -> Option<Duration> {
    metrics.heartbeat.as_ref()?.get(&node_id)?.as_ref().map(|acknowledged| acknowledged.elapsed())
}
