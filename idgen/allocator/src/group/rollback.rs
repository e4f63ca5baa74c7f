//! Notices that a majority of the members was rolled back, because a running node has seen an entry that the log lacks.
//!
//! Guarantees: the group skips IDs as after a restore before it answers that node's command. It does so once, however
//! many nodes have seen lost entries. A member that still has those entries stops, because Raft never replaces an
//! applied entry, and treats entries with the same term and index as identical.

use stint_idgen::allocator::Loss;

use super::survey::Answers;
use super::{Group, NO_CHANGE};
use crate::ports::coordination::CoordinationError;
use crate::trail::Position;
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
    pub(crate) async fn catch_up_with(&self, seen: Option<Position>) -> Result<(), CoordinationError> {
        let Some(seen) = seen.filter(|seen| self.lost_since_ms(*seen).is_some()) else { return Ok(()) };
        let mut skipped_to_ms = self.skipped_to_ms.lock().await;
        // Confirm leadership with a no-op first: a deposed leader also lacks entries, but can't commit.
        self.propose(NO_CHANGE).await?;
        let Some(since_ms) = self.lost_since_ms(seen).filter(|_| seen.clock_ms > *skipped_to_ms) else { return Ok(()) };
        // The clocks may have been rolled back too.
        let knows_age = self.state.read(|replica| replica.state.clock_ms()) > seen.clock_ms;
        let skip = self.proposer.skip_for(Loss::Rollback { since_ms: if knows_age { since_ms } else { 0 } }).await;
        tracing::error!(?seen, "a node has seen entries that the allocators have lost: IDs and codes skip far ahead");
        self.proposer.propose(skip).await?;
        *skipped_to_ms = seen.clock_ms;
        Ok(())
    }

    /// Fails if this member's log has diverged from another member's, unless this member's history wins. The history
    /// with the later restore wins, or else the majority's history.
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

    /// The last applied entry, if this member leads.
    pub(crate) fn position(&self) -> Option<Position> {
        self.leading().and_then(|_| self.state.trail().last())
    }

    /// If the log lacks the entry that a node has `seen`: the time from which entries are lost. `None` if a later
    /// restore has already skipped their IDs.
    fn lost_since_ms(&self, seen: Position) -> Option<u64> {
        let since_ms = self.state.trail().lacks_since_ms(seen)?;
        (self.state.read(|replica| replica.state.restored_at_ms()) < seen.clock_ms).then_some(since_ms)
    }
}
