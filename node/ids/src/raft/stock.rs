//! What is left of a namespace, and how much of it this node may reserve in advance.
//!
//! A node that stops loses its reserved IDs, at most two blocks. So blocks shrink with what is left of the namespace's
//! range and quota.

use parking_lot::Mutex;
use stint_model::ports::coordination::{Allocator, NamespaceStatus};

/// A block has at most this fraction of what is left: 65,535 IDs of 31 bits. Without a `max` or a quota, that is
/// more than any block.
const SHARE: u64 = 32_768;
/// The same for `ids.min_block`, so that a namespace of a million still gets blocks of 1,000.
const SHARE_OF_MIN_BLOCK: u64 = 128;
/// A request doesn't wait for more blocks than this, because each takes a commit.
const MAX_BLOCKS_PER_DRAW: u64 = 16;

/// A namespace, as the allocators last described it.
#[derive(Debug)]
pub(super) struct Stock(Mutex<NamespaceStatus>);

impl Stock {
    pub(super) const fn new(known: NamespaceStatus) -> Self {
        Self(Mutex::new(known))
    }

    /// Asks the allocators again. If they don't answer, what was known stays.
    pub(super) async fn refresh(&self, allocator: &dyn Allocator) {
        let name = self.0.lock().name.clone();
        if let Ok(Some(report)) = allocator.namespace(&name).await {
            *self.0.lock() = report.status;
        }
    }

    /// Whether nothing is left after a grant of so many IDs, for a request of `wanted`.
    pub(super) fn ends_with(&self, granted: u64, wanted: u64) -> bool {
        let known = self.0.lock();
        granted < wanted.min(known.spec.max_block) || granted == known.left()
    }

    /// The largest block to reserve before requests need it.
    pub(super) fn max_advance(&self, min_block: u64) -> u64 {
        let left = self.0.lock().left();
        (left / SHARE).max(min_block.min(left / SHARE_OF_MIN_BLOCK)).max(1)
    }

    /// Whether blocks can serve a request even if half of what was left has been granted since.
    pub(super) fn is_plenty_for(&self, count: u64) -> bool {
        let left = self.0.lock().left();
        count <= left / 2 && self.blocks_can_serve(count, 0)
    }

    /// Whether blocks can serve a request, if this node has at most `own` IDs. A request for more than is left would
    /// reserve all of it, and still fail.
    pub(super) fn blocks_can_serve(&self, count: u64, own: u64) -> bool {
        let known = self.0.lock();
        count <= known.left() + known.totals.live.min(own)
            && count <= known.spec.max_block.saturating_mul(MAX_BLOCKS_PER_DRAW)
    }
}
