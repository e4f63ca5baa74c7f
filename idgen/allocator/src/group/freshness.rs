//! Keeps a member that doesn't lead from answering a query with a state that lacks a change which was just confirmed.
//!
//! A follower has the entry on its disk by then, but learns of its commit only with the next entry or heartbeat. So
//! queries go to the leader. But a follower answers itself for its own audit, and whenever the leader doesn't. It then
//! first waits until it has applied what it has stored. A new leader does the same, until its first commit. If the leader
//! has died, that wait is in vain, and the member answers from a copy of its state with those entries (`unapplied`).

use std::io;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, timeout, timeout_at};

use super::Group;
use crate::ports::coordination::CoordinationError;

/// The time of three heartbeats. The wait must end, because queries also have to work without a leader.
const APPLIED_WITHIN: Duration = Duration::from_millis(150);
/// How long reading the end of the log may take. The status must work even if the disk hangs.
const READ_WITHIN: Duration = Duration::from_millis(150);

impl Group {
    /// Prepares this member to answer a query itself, with all entries that it has stored.
    ///
    /// The wait counts from when the query has `arrived`. So it adds nothing to a wait for a silent leader, after which
    /// the caller would have given up.
    ///
    /// # Errors
    /// If entries remain that can't be read.
    pub(crate) async fn catch_up_for_query(&self, arrived: Instant) -> io::Result<()> {
        // A leader applies an entry before it confirms it. If it is cut off, its other entries are never committed.
        if self.leading().is_some() || self.await_applied(arrived + self.scaled(APPLIED_WITHIN)).await {
            return Ok(());
        }
        timeout(READ_WITHIN, self.include_unapplied()).await?
    }

    /// Waits until this member has applied all entries that it has stored by now. Returns whether it has.
    async fn await_applied(&self, deadline: Instant) -> bool {
        let mut metrics = self.raft.metrics();
        let stored = metrics.borrow_watched().last_log_index;
        while metrics.borrow_watched().last_applied.map(|id| id.index) < stored {
            if !matches!(timeout_at(deadline, metrics.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
        true
    }

    /// Checks that this member may say that a namespace, a pattern or a pool doesn't exist. Only a leader may.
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
