//! What a client has seen of the leader's progress. It sends that back with each call, so that the group can detect a
//! rollback, and it learns from it when its node must drop IDs.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::recent_entries::Progress;

#[derive(Debug, Default)]
pub(super) struct Seen {
    progress: Mutex<Option<Progress>>,
    /// How often the progress has named another recovery than before.
    recoveries: AtomicU64,
}

impl Seen {
    pub(super) fn progress(&self) -> Option<Progress> {
        *self.progress.lock()
    }

    pub(super) fn recoveries(&self) -> u64 {
        self.recoveries.load(Ordering::Acquire)
    }

    /// Records the progress in the answer to a call that has `sent` another one.
    ///
    /// The leader has checked what was sent, so its answer replaces that even if it is lower: the leader has then
    /// handled the rollback. Always keeping the higher one would report the same lost entry again and again. But if
    /// another answer has arrived meanwhile, the two may have overtaken each other, and the higher one stays until a
    /// leader has checked it.
    pub(super) fn note(&self, sent: Option<Progress>, answered: Progress) {
        let mut progress = self.progress.lock();
        if *progress != sent && *progress > Some(answered) {
            return;
        }
        if progress.is_some_and(|known| known.compare_recoveries(&answered).is_ne()) {
            self.recoveries.fetch_add(1, Ordering::Release);
        }
        *progress = Some(answered);
    }
}
