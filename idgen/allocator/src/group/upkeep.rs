//! What every member does once a second, also in a group of one.

use std::time::Duration;

use tokio::time::sleep;

use super::Group;
use crate::ports::error_chain::Chain;
use crate::rpc::Standing;

const INTERVAL: Duration = Duration::from_secs(1);

impl Group {
    /// Watches the clocks and the commits, and after writes recreates the marker file that detects restored backups;
    /// never returns. Run this next to a group from [`Group::open_single`]. The task of an
    /// [`AllocatorMember`](crate::member::AllocatorMember) includes it.
    pub async fn keep_up(&self) {
        let mut marked = 0;
        loop {
            sleep(INTERVAL).await;
            self.proposer.stamps.observe(self.survey.time());
            self.proposer.uncommitted_for();
            let written = self.disk.entries_written();
            if std::mem::replace(&mut marked, written) != written {
                self.renew_original().await;
            }
        }
    }

    /// Recreates the data directory's marker file, so that the restore of any earlier backup is detected, even in
    /// place.
    pub(super) async fn renew_original(&self) {
        if self.standing() == Standing::Whole
            && let Err(error) = self.disk.renew_original().await
        {
            tracing::warn!(error = %Chain(&error), "can't renew raft/original: after a restore, use --repair-ids");
        }
    }
}
