//! Detects that a majority of the members was rolled back, for example to snapshots of their volumes.
//!
//! Such a group can't notice the loss by itself: its log is consistent, and only ends too early. But its clients, the
//! nodes that ask it for IDs, remember. With each answer, the leader sends the [`Position`] of its last entry, and the
//! node sends that back with its next call. If the log lacks that entry, the leader skips IDs as after a restore. Until
//! such a call arrives, the group may repeat IDs. The nodes may have been rolled back too, so others report in the same
//! way: callers with a token and the shorteners' database (`crate::witnesses`), and members (`super::histories`).
//!
//! Guarantees: the leader skips IDs before it answers the command of a node that has seen a lost entry. It does so once,
//! however many nodes have seen lost entries. The exception is a node that calls so late that the leader no longer
//! remembers its own entry at that index: see `RecentEntries::lacks_since_ms`.

use std::cmp::Ordering;

use stint_idgen::allocator::{Loss, Witness};

use super::{Group, NO_CHANGE};
use crate::ports::coordination::{CoordinationError, NO_VALID_KEY};
use crate::recent_entries::Progress;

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
        // Another leader can have had the same term before a rollback.
        let is_own = seen.run == self.run_in(seen.position.term);
        if is_own && self.proposer.windows.lock().notice_rollback(seen.position.term, seen.from_memory) {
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
        let Some(since_ms) = self.confirm_loss(|| self.lost_since_ms(seen)).await? else { return Ok(()) };
        self.skip_lost_since(since_ms, seen, api_key).await?;
        // The lost entries may include recoveries, which had skipped further than this one.
        while seen.generation >= self.state.generation() {
            self.proposer.propose(None, self.proposer.skip_for(Loss::Unknown, None).await).await?;
        }
        Ok(())
    }

    /// Like [`Self::check_witness`], for the token of a caller without a valid API key.
    ///
    /// The rollback may have undone the caller's key too, so its token must count. But the caller may also be somebody
    /// who has lost their access, and each recovery pauses namespaces. So the token counts only if its entry was made
    /// while all members seem to have been down, and only until the group has recovered once after that outage.
    pub(super) async fn check_witness_without_key(&self, token: Progress) -> Result<(), CoordinationError> {
        let lost_since_ms = || if self.is_in_open_outage(token) { self.lost_since_ms(token) } else { None };
        let _recovering = self.recovering.lock().await;
        let Some(since_ms) = self.confirm_loss(lost_since_ms).await? else { return Ok(()) };
        // If the lost entries include a recovery, the one skip that is allowed must be the largest.
        let has_lost_recovery = token.generation > self.state.generation();
        let since_ms = if has_lost_recovery { 0 } else { since_ms };
        self.skip_lost_since(since_ms, token, Some(NO_VALID_KEY.to_owned())).await
    }

    /// Whether the token's entry lies in an outage of all members, after which the group hasn't recovered.
    fn is_in_open_outage(&self, token: Progress) -> bool {
        self.state.read(|replica| {
            let mut open = replica.outages.iter().filter(|outage| replica.state.restored_at_ms() < *outage.end());
            open.any(|outage| outage.contains(&token.position.clock_ms))
        })
    }

    /// The result of `lost_since_ms`, once it is certain.
    ///
    /// A missing entry doesn't prove a rollback yet: a follower or a deposed leader lacks entries too. Only the current
    /// leader can commit a no-op, and it has then applied all committed entries. So this checks again after that.
    async fn confirm_loss(&self, lost_since_ms: impl Fn() -> Option<u64>) -> Result<Option<u64>, CoordinationError> {
        if lost_since_ms().is_none() {
            return Ok(None);
        }
        self.propose(NO_CHANGE).await?;
        Ok(lost_since_ms())
    }

    /// Commits the recovery from a rollback that the progress `seen` has revealed.
    async fn skip_lost_since(
        &self,
        since_ms: u64,
        seen: Progress,
        api_key: Option<String>,
    ) -> Result<(), CoordinationError> {
        // The skip grows with the time since the loss began. If the group's time hasn't even passed the lost entry,
        // that time can't be measured, and 0 asks for the largest skip.
        let knows_age = self.state.read(|replica| replica.state.clock_ms()) > seen.position.clock_ms;
        let loss = Loss::Rollback { since_ms: if knows_age { since_ms } else { 0 } };
        let witness = Witness { clock_ms: seen.position.clock_ms, api_key };
        self.proposer.propose(None, self.proposer.skip_for(loss, Some(witness)).await).await?;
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
        match recent_entries.progress().map_or(Ordering::Greater, |own| seen.generation.cmp(&own.generation)) {
            Ordering::Less if recent_entries.has_skipped_too_little_for(seen) => Some(0),
            Ordering::Less => None,
            Ordering::Equal => recent_entries.lacks_since_ms(seen.position),
            Ordering::Greater => Some(recent_entries.lacks_since_ms(seen.position).unwrap_or(0)),
        }
    }
}
