//! Tells the allocators how far blocks were used. The reports of many namespaces share their calls, because a node that
//! stops has thousands to send at once.

use std::time::Duration;

use parking_lot::Mutex;
use stint_idgen::allocator::{Command, Refusal, Reply};
use stint_model::ports::coordination::Allocator;
use tokio::time::timeout;

/// How long a report may delay a stop or a refill. A lost report only affects the allocators' statistics.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Whoever gets the turn sends all reports that are waiting. A task can't do that, because the last reports are made
/// while the tasks are stopping.
#[derive(Debug, Default)]
pub(super) struct Reports {
    waiting: Mutex<Vec<Command>>,
    turn: tokio::sync::Mutex<()>,
}

impl Reports {
    /// Returns once these `Return` commands were answered, or the time is up.
    pub(super) async fn send(&self, allocator: &dyn Allocator, returns: Vec<Command>) {
        if returns.is_empty() {
            return;
        }
        self.waiting.lock().extend(returns);
        let sending = async {
            let _turn = self.turn.lock().await;
            let waiting = std::mem::take(&mut *self.waiting.lock());
            if waiting.is_empty() {
                return None;
            }
            let mut answers = allocator.submit_all(waiting).await.into_iter();
            answers
                .find(|answer| !matches!(answer, Ok(Reply::Returned { .. } | Reply::Refused(Refusal::GrantNotLive(_)))))
        };
        match timeout(REPORT_TIMEOUT, sending).await {
            Ok(None) => {}
            outcome => tracing::debug!(?outcome, "could not report how many IDs of a block were used"),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use futures_util::poll;
    use stint_idgen::allocator::{GrantId, HolderId};
    use tokio::sync::Semaphore;

    use super::*;
    use crate::raft::tests::rig::Rig;

    #[tokio::test(start_paused = true)]
    async fn reports_that_arrive_during_a_call_share_the_next() {
        let (allocator, reports) = (Rig::new().allocator, Reports::default());
        allocator.reports.forget_permits(Semaphore::MAX_PERMITS);
        let report = |grant| vec![Command::Return { holder: HolderId(1), grant: GrantId(grant), used_to: 0 }];
        let mut sending = join_all((0..20).map(|grant| reports.send(&*allocator, report(grant))));
        assert!(poll!(&mut sending).is_pending());
        allocator.reports.add_permits(1);
        sending.await;
        assert_eq!(*allocator.batches.lock(), [1, 19]);
    }
}
