//! Keeps a member that doesn't lead from answering a query with a state that lacks a change which was just confirmed.
//!
//! A follower has the entry on its disk by then, but learns of its commit only with the next entry or heartbeat. Most
//! queries go to the leader instead. But a follower answers itself for its own audit, and whenever the leader doesn't.
//! So it first waits until it has applied what it has stored. A new leader does the same, until its first commit.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, timeout_at};

use super::Group;
use crate::ports::coordination::CoordinationError;

/// The time of three heartbeats. The wait must end, because queries also have to work without a leader.
const APPLIED_WITHIN: Duration = Duration::from_millis(150);
/// If there is no new leader this long after the last one was heard, the majority is lost.
const ELECTED_WITHIN: Duration = Duration::from_secs(2);

impl Group {
    /// Waits briefly until this member has applied all entries that it has stored. Returns whether it has.
    ///
    /// The time counts from when the query has `arrived`. So it adds nothing to a wait for a silent leader, after which
    /// the caller would have given up.
    pub(crate) async fn await_applied(&self, arrived: Instant) -> bool {
        if self.leading().is_some() {
            return true;
        }
        let mut metrics = self.raft.metrics();
        let stored = metrics.borrow_watched().last_log_index;
        let deadline = arrived + self.scaled(APPLIED_WITHIN);
        while metrics.borrow_watched().last_applied.map(|id| id.index) < stored {
            if !matches!(timeout_at(deadline, metrics.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
        true
    }

    /// Refuses an export while an election may still commit this member's last entries, so that the caller tries again.
    ///
    /// The leader may have confirmed a grant just before it died, and an export must not lack that grant. But once the
    /// majority is lost, no member will ever learn of the commit, and this state is the best that is left.
    pub(crate) fn check_no_election_pending(&self) -> Result<(), CoordinationError> {
        let heard = *self.leader_heard.lock();
        if heard.is_some_and(|heard| heard.elapsed() < self.scaled(ELECTED_WITHIN)) {
            return Err(CoordinationError::unavailable(
                "this member doesn't know yet whether its last entries are committed",
            ));
        }
        Ok(())
    }
}
