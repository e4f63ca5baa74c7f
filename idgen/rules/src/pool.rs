//! Holds a node's reserved IDs, and issues them to any number of threads without a lock and without waiting.
//!
//! The pool has a current block and a next one, so it can switch blocks without a pause. A single [`Filler`] adds the
//! blocks. A shared cursor points at the first unclaimed ID, and a thread claims IDs by moving it with a
//! compare-and-swap. The module `blocks` explains why that is safe.
//!
//! [`Pool::take`] moves the cursor at each call. [`Pool::next`] avoids that contention: each thread claims a part of a
//! block, a *sub-block*, and issues IDs from it until it is used up. So IDs of different threads are not in order.
//!
//! **Invariant: no ID is issued twice, and none is skipped**, except when IDs are discarded, the pool is closed, or a
//! thread stops drawing.

mod blocks;
mod filler;

use std::cell::Cell;
use std::sync::Arc;

use thread_local::ThreadLocal;

use crate::IdRange;
use blocks::Blocks;

pub use filler::{BlockUse, Filler, InstallError};

/// A thread claims this fraction (1/256) of a block at a time, so that slow threads hold back few IDs.
const SUB_BLOCKS_PER_BLOCK: u32 = 256;

/// The maximum size of a sub-block. With it, a thread uses the shared cursor only once in 1,024 draws, so larger ones
/// save nothing.
const MAX_SUB_BLOCK: u32 = 1_024;

/// A node's reserved IDs. Share the pool by reference or in an `Arc`.
#[derive(Debug)]
pub struct Pool {
    blocks: Blocks,
    /// Each thread's sub-block. When a thread ends, a new thread that reuses its slot continues with its sub-block.
    sub_blocks: ThreadLocal<SubBlock>,
}

/// A part of a block that belongs to one thread. It has its own cache lines, because threads that write to the same
/// line slow each other down.
#[derive(Debug, Default)]
#[repr(align(128))]
struct SubBlock {
    /// The number of the block that this sub-block belongs to, or 0 for none.
    seq: Cell<u32>,
    next: Cell<u64>,
    end: Cell<u64>,
}

impl Pool {
    /// Creates an empty pool, and the filler that adds blocks to it.
    pub fn new() -> (Arc<Self>, Filler) {
        let pool = Arc::new(Self { blocks: Blocks::new(), sub_blocks: ThreadLocal::new() });
        (Arc::clone(&pool), Filler::new(pool))
    }

    /// The next ID for this thread. `None` if no IDs are left, or after [`Pool::close`].
    #[inline]
    pub fn next(&self) -> Option<u64> {
        self.sub_blocks.get_or_default().draw(&self.blocks, sub_block_len)
    }

    /// Returns up to `count` consecutive IDs, limited by what is left of the current block. `None` if no IDs are left,
    /// if `count` is 0, or after [`Pool::close`].
    pub fn take(&self, count: u64) -> Option<IdRange> {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        self.blocks.claim(|_| count).map(|claim| claim.range)
    }

    /// Whether a new block is needed: there is no next block, and at most half of the current one is left.
    pub fn wants_block(&self) -> bool {
        self.blocks.view().wants_block()
    }

    /// Whether a block can be added, needed or not: there is no next block.
    pub fn has_room(&self) -> bool {
        self.blocks.view().has_room()
    }

    /// The number of IDs that no thread has claimed.
    pub fn remaining(&self) -> u64 {
        self.blocks.view().remaining()
    }

    /// The next ID that no thread has claimed.
    pub fn peek(&self) -> Option<u64> {
        self.blocks.view().peek()
    }

    /// The number of IDs that threads have claimed since the pool was created. Discarded IDs don't count.
    pub fn claimed(&self) -> u64 {
        self.blocks.view().claimed()
    }

    /// Closes the pool permanently. The IDs in the threads' sub-blocks are not issued any more.
    ///
    /// A draw that is in progress in another thread can still return an ID, which then counts as used.
    pub fn close(&self) {
        self.blocks.close();
    }
}

impl SubBlock {
    /// The next ID. If this sub-block is used up or no longer valid, it claims a new one with `size(length of the
    /// block)` IDs.
    #[inline]
    fn draw(&self, blocks: &Blocks, size: impl Fn(u32) -> u32) -> Option<u64> {
        // The filler can't reach into other threads' sub-blocks when it discards the reserved IDs. It only marks their
        // blocks as invalid, and so does closing the pool. Without this check at every draw, a thread would go on
        // issuing discarded IDs, which another node may have received by now.
        if self.next == self.end || !blocks.is_valid(self.seq.get()) {
            self.refill(blocks, size)?;
        }
        Some(self.next.replace(self.next.get() + 1))
    }

    #[cold]
    #[inline(never)]
    fn refill(&self, blocks: &Blocks, size: impl Fn(u32) -> u32) -> Option<()> {
        let claim = blocks.claim(size)?;
        self.seq.set(claim.seq);
        self.next.set(claim.range.start());
        self.end.set(claim.range.end());
        Some(())
    }
}

fn sub_block_len(block_len: u32) -> u32 {
    (block_len / SUB_BLOCKS_PER_BLOCK).clamp(1, MAX_SUB_BLOCK)
}

#[cfg(test)]
mod tests;
