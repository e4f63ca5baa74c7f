//! What is left of a namespace, and how much of it this node may reserve in advance.
//!
//! A node that stops loses its reserved IDs, at most two blocks. So blocks shrink with what is left of the namespace's
//! range and quota.

use stint_model::ports::coordination::{Allocator, NamespaceStatus};
use tokio::sync::watch;

/// A block reserved in advance has at most 1/`SHARE` of the namespace's remaining IDs: 65,535 in a 31-bit namespace.
/// Without a `max` or a quota, this cap is larger than any block.
const SHARE: u64 = 32_768;
/// `ids.min_block` applies only up to 1/128 of the namespace's remaining IDs. So a namespace of a million IDs still
/// gets blocks of 1,000.
const SHARE_OF_MIN_BLOCK: u64 = 128;
/// A request doesn't wait for more blocks than this, because each takes a commit.
const MAX_BLOCKS_PER_DRAW: u64 = 16;

/// The cached status of a namespace, which tells how many IDs the allocators have left.
#[derive(Debug)]
pub(super) struct CachedStatus(watch::Sender<NamespaceStatus>);

impl CachedStatus {
    pub(super) fn new(known: NamespaceStatus) -> Self {
        Self(watch::Sender::new(known))
    }

    /// Fetches the namespace's status from the allocators. Keeps the cached status if they don't answer.
    pub(super) async fn refresh(&self, allocator: &dyn Allocator) {
        let name = self.0.borrow().name.clone();
        if let Ok(Some(report)) = allocator.namespace(&name).await {
            self.0.send_replace(report.status);
        }
    }

    /// No block that is requested from now on begins below this counter.
    pub(super) fn floor(&self) -> u64 {
        self.0.borrow().floor
    }

    /// Whether the namespace is exhausted after the allocators granted `granted` of the `wanted` IDs.
    pub(super) fn ends_with(&self, granted: u64, wanted: u64) -> bool {
        let known = self.0.borrow();
        granted < wanted.min(known.spec.max_block) || granted == known.left()
    }

    /// The largest block to reserve before requests need it.
    pub(super) fn max_advance(&self, min_block: u64) -> u64 {
        let left = self.0.borrow().left();
        (left / SHARE).max(min_block.min(left / SHARE_OF_MIN_BLOCK)).max(1)
    }

    /// Whether a request for `count` IDs can be served from blocks, even if the cached status is stale and half of the
    /// remaining IDs are gone.
    pub(super) fn is_plenty_for(&self, count: u64) -> bool {
        let left = self.0.borrow().left();
        count <= left / 2 && self.blocks_can_serve(count, 0)
    }

    /// Whether a request for `count` IDs can be served from blocks, if this node holds at most `own` IDs. Without this
    /// check, too large a request would reserve all remaining IDs, and still fail.
    pub(super) fn blocks_can_serve(&self, count: u64, own: u64) -> bool {
        let known = self.0.borrow();
        count <= known.left() + known.totals.live.min(own) && needs_few_blocks(&known, count)
    }

    /// Waits until a refresh shows that `max_block` is too low for a request for `count` IDs.
    pub(super) async fn blocks_become_too_small_for(&self, count: u64) {
        // `self` has the sender, so this can't fail.
        let _ = self.0.subscribe().wait_for(|known| !needs_few_blocks(known, count)).await;
    }
}

const fn needs_few_blocks(known: &NamespaceStatus, count: u64) -> bool {
    count <= known.spec.max_block.saturating_mul(MAX_BLOCKS_PER_DRAW)
}
