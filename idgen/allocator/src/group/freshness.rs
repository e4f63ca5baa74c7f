//! Keeps a member that doesn't lead from answering a query with a state that lacks a change which was just confirmed.
//!
//! A follower has the entry on its disk by then, but learns of its commit only with the next entry or heartbeat. So
//! queries go to the leader. If the leader doesn't answer, the follower's own state is used, in three steps:
//!
//! 1. The follower waits briefly until it has applied what it has stored. That succeeds if the leader is only slow. A
//!    new leader does the same, until its first commit.
//! 2. If the leader has died, no heartbeat comes. The follower refuses the query while an election may still commit its
//!    last entries, and the caller tries again.
//! 3. After that, the majority is probably lost. The follower answers with what it has applied, and says that it has no
//!    leader. Only an export also gets the remaining entries, because nothing else will be left (`export`).

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, timeout_at};

use super::Group;
use super::leader::CONTACT_TIMEOUT;
use crate::ports::coordination::CoordinationError;

/// The time of three heartbeats. The wait must end, because queries also have to work without a leader.
const APPLIED_WITHIN: Duration = Duration::from_millis(150);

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

    /// Refuses a query while an election may still commit this member's last entries, so that the caller tries again.
    ///
    /// The refusals end a second after the last leader was heard. An election takes half of that, and callers try for
    /// at least 1.5 s, so they still get an answer if there will be no new leader.
    pub(crate) fn check_no_election_pending(&self) -> Result<(), CoordinationError> {
        let heard = *self.leader_heard.lock();
        if heard.is_some_and(|heard| heard.elapsed() < self.scaled(CONTACT_TIMEOUT)) {
            return Err(CoordinationError::unavailable(
                "this member doesn't know yet whether its last entries are committed",
            ));
        }
        Ok(())
    }

    /// Checks that this member may say that a namespace or a pattern doesn't exist. Only a leader may.
    ///
    /// A commit needs only a majority, so a follower may not even have stored the entry that has created the namespace.
    /// Its answer would reach an application as 404, which clients take as final and don't retry.
    pub(crate) fn check_knows_all_names(&self) -> Result<(), CoordinationError> {
        if self.leader().is_none() {
            return Err(CoordinationError::unavailable("there is no leader"));
        }
        if self.leading().is_none() {
            return Err(CoordinationError::unavailable("the leader doesn't answer, or has only just been elected"));
        }
        Ok(())
    }
}
