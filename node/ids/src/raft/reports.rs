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
