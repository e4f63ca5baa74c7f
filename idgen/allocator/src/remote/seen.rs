//! What a client has seen of the leader's progress. It sends that back with each call, so that the group can detect a
//! rollback, and it learns from it when its node must drop IDs.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::recent_entries::Progress;

#[derive(Debug, Default)]
pub(super) struct Seen {
    progress: Mutex<Option<Progress>>,
    /// How often the progress has named another recovery than before.
    recoveries: AtomicU64,
    /// When a leader's progress last arrived.
    answered_at: Mutex<Option<Instant>>,
}

impl Seen {
    pub(super) fn progress(&self) -> Option<Progress> {
        *self.progress.lock()
    }

    pub(super) fn recoveries(&self) -> u64 {
        self.recoveries.load(Ordering::Acquire)
    }

    pub(super) fn answered_at(&self) -> Option<Instant> {
        *self.answered_at.lock()
    }

    /// Takes over the progress from a caller's token, if it is a later one of the same run. False for another run.
    pub(super) fn advance(&self, later: Progress) -> bool {
        let mut progress = self.progress.lock();
        let Some(known) = progress.filter(|known| known.run == later.run) else { return false };
        self.replace(&mut progress, known.max(later));
        true
    }

    /// Records the progress in the answer to a call that has `sent` another one.
    ///
    /// The leader has checked what was sent, so its answer replaces that even if it is lower: the leader has then
    /// handled the rollback. Always keeping the higher one would report the same lost entry again and again. But if
    /// another answer has arrived meanwhile, the two may have overtaken each other, and the higher one stays until a
    /// leader has checked it.
    pub(super) fn note(&self, sent: Option<Progress>, answered: Progress) {
        *self.answered_at.lock() = Some(Instant::now());
        let mut progress = self.progress.lock();
        if *progress == sent || *progress <= Some(answered) {
            self.replace(&mut progress, answered);
        }
    }

    /// Counts a recovery if `new` names another one than the known progress.
    ///
    /// The first progress counts too if the group has ever recovered, because the client can't tell when that was. A
    /// request for IDs can share its log entry with a recovery, and a retry can return a block from before one. Such
    /// an answer names the recovery, although its IDs may be repeated ones.
    fn replace(&self, progress: &mut Option<Progress>, new: Progress) {
        let is_news = match progress {
            Some(known) => known.generation != new.generation,
            None => new.generation > 0,
        };
        if is_news {
            self.recoveries.fetch_add(1, Ordering::Release);
        }
        *progress = Some(new);
    }
}
