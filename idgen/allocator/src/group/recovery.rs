//! Keeps a member whose data is a copy, or whose log was rolled back, out of quorums until that is safe.
//!
//! Raft assumes that a member remembers what it has confirmed. Suppose that members 1 and 2 have committed a grant
//! while member 3 was behind, and that member 2 then starts from a backup. Members 2 and 3 are a majority, and neither
//! has the grant. They could elect a leader that grants the same IDs again.
//!
//! So such a member is `Waiting`, and takes no part in Raft until it knows a *goal*: a term and an entry that are not
//! before anything it has forgotten. From then on it follows no earlier term, and votes for no shorter log. There are
//! two ways to a goal, and both end in the state `Whole`:
//!
//! - `CatchingUp`: the others commit a command without it. Their leader has all committed entries, and the member
//!   replicates them.
//! - `Restoring`: the others are too few for that. Then nobody knows what was committed, so all voters treat their data
//!   as a copy. The goal is the best log among them, and its leader skips IDs as after a restore. This needs every
//!   voter, because one that came later could overwrite the skip with a better log.
//!
//! **Invariant: a member that may have forgotten entries or votes helps no leader that may lack them.**

use std::io;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;
use tokio::time::timeout;

use super::poller::Answers;
use super::{Group, NO_CHANGE};
use crate::ports::coordination::{Allocator, ClusterStatus};
use crate::rpc::{LogEnd, RecoveryState, Refusal, RefusalKind, path};
use crate::types::{LogId, Member, NodeId, Vote};

/// A placeholder candidate, for a vote that only raises the term. Real member numbers begin with 1.
const NOBODY: NodeId = 0;
/// How long the leader may take to answer.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// The advice in errors about a member that stays out of Raft because its data may be incomplete.
pub(super) const WAITING: &str = "it doesn't count until it has caught up with the other members: start all of them; \
    if that isn't possible, see \"Replacing a member\" and \"When a majority is lost\" in docs/running/allocator.md";

impl Group {
    /// Whether this member's data is trusted, or how far its recovery is.
    pub(crate) fn recovery_state(&self) -> RecoveryState {
        *self.recovery_state.lock()
    }

    /// Checks that this member may take part in Raft.
    pub(crate) fn check_takes_part(&self) -> Result<(), Refusal> {
        if matches!(self.recovery_state(), RecoveryState::Waiting { .. }) { Err(self.lacks_entries()) } else { Ok(()) }
    }

    /// Checks that this member may vote for a candidate whose log ends with `last`.
    pub(crate) fn check_may_elect(&self, candidate: NodeId, last: Option<LogId>) -> Result<(), Refusal> {
        if self.poller.has_other_history(candidate) {
            return Err(Refusal::new(RefusalKind::Target, format!("node {candidate} has another history")));
        }
        match self.recovery_state() {
            RecoveryState::Whole => Ok(()),
            RecoveryState::CatchingUp { goal } | RecoveryState::Restoring { goal, .. } if pair(last) >= goal.last => {
                Ok(())
            }
            _ => Err(self.lacks_entries()),
        }
    }

    /// The refusal of a member whose data may lack entries. The caller logs it once.
    pub(crate) fn lacks_entries(&self) -> Refusal {
        let node_id = self.identity.node_id;
        Refusal::new(RefusalKind::Target, format!("the data of node {node_id} may lack entries, so {WAITING}"))
    }

    /// Stops taking part in Raft, because the data may lack what this member has confirmed.
    pub(crate) async fn distrust_data(&self, why: &str) {
        let Some(own) = self.log_end().await else { return };
        self.raft.runtime_config().elect(false);
        *self.recovery_state.lock() = RecoveryState::Waiting { own };
        self.distrusted.notify_one();
        tracing::error!("{why}, so {WAITING}");
    }

    /// Advances this member's recovery by one step. Starts a recovery if too many other members have lost entries.
    pub(super) async fn recover(&self, answers: &Answers) -> io::Result<()> {
        let _marking = self.marking.lock().await;
        match self.recovery_state() {
            // This member's data is intact, but it may have been behind: a majority could have committed entries
            // without it, and some of that majority have now lost them. The rest are too few to commit anything, so the
            // waiting members would wait forever. This member joins them, so that all can restore together.
            RecoveryState::Whole | RecoveryState::CatchingUp { .. } if self.too_many_wait(answers) => {
                self.disk.mark_as_copy().await?;
                self.distrust_data("too many other members have lost entries, which this one may lack too").await;
            }
            RecoveryState::Whole => {}
            RecoveryState::Waiting { own } => {
                // If the leader has revealed the loss, the data still looks like the original. Without the mark, a
                // restart would make the member trust it again.
                self.disk.mark_as_copy().await?;
                if let Some(goal) = self.best_copy(own, answers) {
                    self.proposer.restore_after(Some(goal.term));
                    self.take_part(goal.term, RecoveryState::Restoring { own, goal }).await;
                } else if let Some(goal) = self.leaders_log(answers).await {
                    self.take_part(goal.term, RecoveryState::CatchingUp { goal }).await;
                }
            }
            RecoveryState::CatchingUp { goal } => {
                self.stand_for_election(goal).await;
                if self.state.read(|replica| pair(replica.last_applied)) >= goal.last {
                    self.trust_data().await?;
                }
            }
            RecoveryState::Restoring { goal, .. } => {
                self.stand_for_election(goal).await;
                // Send a no-op, because the leader skips IDs before its first command. If it fails, the next step
                // retries.
                let _ = timeout(LEADER_TIMEOUT, self.submit(NO_CHANGE)).await;
                if self.state.read(|replica| replica.last_commands) > Some(goal.term) {
                    self.trust_data().await?;
                }
            }
        }
        Ok(())
    }

    /// Whether so many voters stay out of Raft, because their data may be incomplete, that the remaining voters aren't
    /// a majority.
    fn too_many_wait(&self, answers: &Answers) -> bool {
        let waits =
            |voter: &&NodeId| matches!(recovery_state_of(answers, **voter), Some(RecoveryState::Waiting { .. }));
        self.voter_sets().iter().any(|voters| voters.iter().filter(waits).count() >= voters.len().div_ceil(2))
    }

    /// The end of the most complete log among the voters, with a new term. `None` unless all voters treat their data as
    /// possibly incomplete.
    fn best_copy(&self, own: LogEnd, answers: &Answers) -> Option<LogEnd> {
        let mut best = own;
        let mut others = self.voters();
        let is_voter = others.remove(&self.identity.node_id);
        if !is_voter {
            return None;
        }
        for voter in others {
            let (RecoveryState::Waiting { own } | RecoveryState::Restoring { own, .. }) =
                recovery_state_of(answers, voter)?
            else {
                return None;
            };
            best = LogEnd { term: best.term.max(own.term), last: best.last.max(own.last) };
        }
        // A later term, so that a member that still leads steps down.
        Some(LogEnd { term: best.term + 1, ..best })
    }

    /// The end of the leader's log, after the leader has committed a no-op without this member.
    ///
    /// The leader's word alone wouldn't do: it may have been deposed, and lack the entries that this member has
    /// forgotten. The commit proves that a majority without this member still follows it.
    async fn leaders_log(&self, answers: &Answers) -> Option<LogEnd> {
        let (node_id, member) = self.find_leader(answers).await?;
        let leader = self.peers.peer(node_id, &member);
        leader.call(path::SUBMIT, NO_CHANGE.encode(), self.proposer.submit_timeout).await.ok()?;
        let status = leader.call(path::STATUS, Vec::new(), self.scaled(LEADER_TIMEOUT)).await.ok()?;
        let ClusterStatus { leader, term, last_applied_index, .. } = serde_json::from_slice(&status).ok()?;
        if leader != Some(node_id) {
            return None;
        }
        Some(LogEnd { term, last: Some((term, last_applied_index?)) })
    }

    /// Asks the others for the leader, which may have joined after the end of this member's log.
    async fn find_leader(&self, answers: &Answers) -> Option<(NodeId, Member)> {
        for &node_id in answers.keys() {
            if recovery_state_of(answers, node_id) == Some(RecoveryState::Whole)
                && let Ok(status) = self.peers.status(&self.member(node_id)?.address).await
                && let Some(leader) = status.members.into_iter().find(|member| Some(member.node_id) == status.leader)
            {
                return Some((leader.node_id, Member { address: leader.address, incarnation: leader.incarnation }));
            }
        }
        None
    }

    /// Rejoins Raft. First casts a placeholder vote in `term`, so that Raft refuses leaders of earlier terms and can't
    /// vote twice in `term`.
    async fn take_part(&self, term: u64, recovery_state: RecoveryState) {
        let own = self.raft.metrics().borrow_watched().vote;
        let Ok(last_log_id) = self.raft.with_raft_state(|state| state.log_ids.last().copied()).await else { return };
        let request = VoteRequest { vote: Vote::new(term, NOBODY), last_log_id, leadership_transfer_from: Some(own) };
        if self.raft.vote(request).await.is_ok_and(|answer| answer.vote.leader_id.term >= term) {
            *self.recovery_state.lock() = recovery_state;
        }
    }

    /// Lets this member be a candidate only once its log has reached the goal. It would otherwise vote for itself, and
    /// so for a log that is too short.
    async fn stand_for_election(&self, goal: LogEnd) {
        let has_reached_goal = self.log_end().await.is_some_and(|own| own.last >= goal.last);
        self.raft.runtime_config().elect(has_reached_goal);
    }

    async fn trust_data(&self) -> io::Result<()> {
        // Entries can be applied before they are on this disk. If the data were marked as the original first, a power
        // cut could leave a trusted log that ends before the goal. This write changes nothing, but it goes through the
        // log's queue, so it returns only after all earlier entries are on disk.
        self.disk.join_cluster(self.cluster.clone()).await?;
        self.disk.mark_as_original().await?;
        self.proposer.restore_after(None);
        self.raft.runtime_config().elect(true);
        *self.recovery_state.lock() = RecoveryState::Whole;
        tracing::info!("this member has caught up, and counts again");
        Ok(())
    }

    /// This member's term and last log entry. `None` if Raft has stopped.
    async fn log_end(&self) -> Option<LogEnd> {
        let read = self.raft.with_raft_state(|state| (state.vote_ref().leader_id.term, state.log_ids.last().copied()));
        read.await.ok().map(|(term, last)| LogEnd { term, last: pair(last) })
    }
}

fn recovery_state_of(answers: &Answers, node_id: NodeId) -> Option<RecoveryState> {
    Some(answers.get(&node_id)?.as_ref()?.recovery_state)
}

/// The term and the index of an entry, in the form that [`LogEnd`] has.
fn pair(id: Option<LogId>) -> Option<(u64, u64)> {
    id.map(|id| (id.leader_id.term, id.index))
}
