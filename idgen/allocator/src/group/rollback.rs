//! Detects that a majority of the members was rolled back, for example to snapshots of their volumes.
//!
//! Such a group can't notice the loss by itself: its log is consistent, and only ends too early. But its clients, the
//! nodes that ask it for IDs, remember. With each answer, the leader sends the [`Position`] of its last entry, and the
//! node sends that back with its next call. If the log lacks that entry, the leader skips IDs as after a restore. Until
//! such a call arrives, the group may repeat IDs. Callers with a token and the shorteners' database
//! report in the same way (`crate::witnesses`), because the nodes may have been rolled back too.
//!
//! Members also compare positions with each other, to find one that wasn't rolled back and still has the lost entries.
//! That member must stop. Raft can't repair it, because Raft never replaces an applied entry, and treats entries with
//! the same term and index as identical.
//!
//! Guarantees: the leader skips IDs before it answers the command of a node that has seen a lost entry. It does so once,
//! however many nodes have seen lost entries. The exception is a node that calls so late that the leader no longer
//! remembers its own entry at that index: see `RecentEntries::lacks_since_ms`.

use std::cmp::Ordering;

use stint_idgen::allocator::{Loss, Witness};

use super::poller::Answers;
use super::{Group, NO_CHANGE};
use crate::ports::coordination::CoordinationError;
use crate::recent_entries::Progress;
use crate::types::NodeId;

/// Why a member must not take part any more.
#[derive(Debug, thiserror::Error)]
#[error(
    "this member and node {other} have different histories, because the group went on with data that was rolled back; \
     {advice} (see \"Replacing a member\" in docs/running/allocator.md)"
)]
pub(crate) struct OtherHistory {
    other: NodeId,
    advice: &'static str,
}

impl Group {
    /// As the leader, checks that the log still has the entry that a node has `seen`. If a rollback has lost it, skips
    /// all IDs that the lost entries may have granted.
    ///
    /// Ordered IDs that the leader issues from its windows leave no log entry. So this also compares the number of such
    /// answers, and closes the windows if the node knows of more than the leader does.
    pub(crate) async fn check_for_rollback(&self, seen: Option<Progress>) -> Result<(), CoordinationError> {
        let Some(seen) = seen else { return Ok(()) };
        self.check_witness(seen, None).await
    }

    /// Like [`Self::check_for_rollback`]. `api_key` names the caller, if the progress comes from its token.
    pub(super) async fn check_witness(&self, seen: Progress, api_key: Option<String>) -> Result<(), CoordinationError> {
        // Another leader can have had the same term before a rollback. Older nodes don't name the run.
        let may_be_own = seen.run == 0 || seen.run == self.run_in(seen.position.term);
        if may_be_own && self.proposer.windows.lock().notice_rollback(seen.position.term, seen.from_memory) {
            tracing::error!("a node has got ordered IDs that this leader has forgotten: its machine was rolled back");
        }
        if self.lost_since_ms(seen).is_none() {
            return Ok(());
        }
        Box::pin(self.recover_if_lost(seen, api_key)).await
    }

    async fn recover_if_lost(&self, seen: Progress, api_key: Option<String>) -> Result<(), CoordinationError> {
        // Many calls can report the same loss at once. The lock lets one of them skip, and makes the others wait until
        // the skip is committed.
        let _recovering = self.recovering.lock().await;
        if self.lost_since_ms(seen).is_none() {
            return Ok(());
        }
        // A missing entry doesn't prove a rollback yet: a follower or a deposed leader lacks entries too. Only the
        // current leader can commit a no-op, and it has then applied all committed entries. So check again after that.
        self.propose(NO_CHANGE).await?;
        let Some(since_ms) = self.lost_since_ms(seen) else { return Ok(()) };
        // The skip grows with the time since the loss began. If the group's time hasn't even passed the lost entry,
        // that time can't be measured, and 0 asks for the largest skip.
        let knows_age = self.state.read(|replica| replica.state.clock_ms()) > seen.position.clock_ms;
        let loss = Loss::Rollback { since_ms: if knows_age { since_ms } else { 0 } };
        let witness = Witness { clock_ms: seen.position.clock_ms, api_key };
        self.proposer.propose(None, self.proposer.skip_for(loss, Some(witness)).await).await?;
        // The lost entries may include recoveries, which had skipped further than this one.
        while seen.generation >= Some(self.state.generation()) {
            self.proposer.propose(None, self.proposer.skip_for(Loss::Unknown, None).await).await?;
        }
        Ok(())
    }

    /// Fails if this member's log has diverged from another member's, unless this member's history wins.
    ///
    /// The history with the later restore wins, because its skip covers the IDs that the other one has granted. If no
    /// restore explains the difference, neither side has skipped anything, and IDs may have been repeated. The majority
    /// then continues, and the others stop with advice for the operator.
    pub(super) fn check_history(&self, answers: &Answers) -> Result<(), OtherHistory> {
        let answered = || answers.iter().filter_map(|(node_id, hello)| Some((node_id, hello.as_ref()?)));
        let voters = self.voters();
        let agreeing = answered().filter(|(node_id, hello)| voters.contains(node_id) && !hello.has_other_history);
        let is_majority = agreeing.count() + 1 > voters.len() / 2;
        let own_ms = self.state.read(|replica| replica.state.restored_at_ms());
        for (node_id, hello) in answered().filter(|(_, hello)| hello.has_other_history) {
            let advice = match hello.position.map_or(0, |position| position.restored_at_ms) {
                other_ms if other_ms > own_ms => "replace this member",
                other_ms if other_ms == own_ms && !is_majority => {
                    "IDs may have been repeated: start one node with --repair-ids, and replace the members whose data \
                     differs from the majority's"
                }
                _ => continue,
            };
            return Err(OtherHistory { other: *node_id, advice });
        }
        Ok(())
    }

    /// The progress that this member reports to nodes while it leads.
    pub(super) fn progress(&self) -> Option<Progress> {
        let progress = self.state.recent_entries().progress()?;
        let term = progress.position.term;
        Some(Progress {
            from_memory: self.proposer.windows.lock().answered_in(term),
            run: self.run_in(term),
            ..progress
        })
    }

    const fn run_in(&self, term: u64) -> u64 {
        self.process.wrapping_add(term)
    }

    /// If the log lacks the entry that a node has `seen`: the time from which entries are lost, or 0 if that is unknown.
    /// `None` if a later recovery has already skipped their IDs.
    fn lost_since_ms(&self, seen: Progress) -> Option<u64> {
        let recent_entries = self.state.recent_entries();
        match recent_entries.progress().map_or(Ordering::Greater, |own| seen.compare_recoveries(&own)) {
            Ordering::Less => None,
            Ordering::Equal => recent_entries.lacks_since_ms(seen.position),
            Ordering::Greater => Some(recent_entries.lacks_since_ms(seen.position).unwrap_or(0)),
        }
    }
}
