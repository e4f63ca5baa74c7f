//! The filler: the only writer of the pool. It adds blocks and reports how far they were used.

use std::collections::VecDeque;
use std::sync::Arc;

use super::Pool;
use super::blocks::{Block, Cursor, MAX_SEQ};
use crate::IdRange;

/// Adds blocks to a [`Pool`]. Each pool has only one filler.
#[derive(Debug)]
pub struct Filler {
    pool: Arc<Pool>,
    /// The number of the last installed block.
    last: u32,
    /// How many IDs will have been claimed when all installed blocks are used up.
    claimed_at_end: u64,
    /// The blocks that are still in use, in order.
    blocks: VecDeque<(u32, IdRange)>,
    /// The blocks that are no longer in use and have not been reported yet.
    finished: Vec<BlockUse>,
}

/// How far a block was used. IDs below `used_to` were given to threads. The others are never issued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockUse {
    /// The complete block.
    pub block: IdRange,
    /// One past the last used ID. It is the block's start if no ID was used, and its end if all were.
    pub used_to: u64,
}

/// Why a block was not installed. The caller still owns its IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InstallError {
    /// The pool already has a next block.
    #[error("the pool already has a next block")]
    Full,
    /// The block has more than 2^32-1 IDs.
    #[error("a block has at most 4294967295 IDs, not {len}")]
    TooLong {
        /// The number of IDs in the block.
        len: u64,
    },
    /// The pool is closed.
    #[error("the pool is closed")]
    Closed,
    /// All block numbers are used up. Restart the process.
    #[error("the pool has no block numbers left: restart the process")]
    SequenceEnded,
}

impl Filler {
    pub(super) fn new(pool: Arc<Pool>) -> Self {
        Self { pool, last: 0, claimed_at_end: 0, blocks: VecDeque::new(), finished: Vec::new() }
    }

    /// Adds a block. It becomes the pool's next block, or the current one if there is none.
    ///
    /// # Errors
    /// [`InstallError`]. The pool is unchanged.
    pub fn install(&mut self, block: IdRange) -> Result<(), InstallError> {
        let len = u32::try_from(block.len()).map_err(|_| InstallError::TooLong { len: block.len() })?;
        let cursor = self.pool.blocks.cursor();
        if cursor.closed {
            return Err(InstallError::Closed);
        }
        // The slot for the new block is still in use while the cursor is below the last block.
        if cursor.seq < self.last {
            return Err(InstallError::Full);
        }
        if self.last == MAX_SEQ {
            return Err(InstallError::SequenceEnded);
        }
        self.collect_finished(cursor);
        self.last += 1;
        self.blocks.push_back((self.last, block));
        let claimed_before = self.claimed_at_end;
        self.claimed_at_end += block.len();
        self.pool.blocks.publish(self.last, Block { start: block.start(), len, claimed_before });
        Ok(())
    }

    /// Discards all reserved IDs, including those in the threads' sub-blocks. After this returns, none of them is
    /// issued, except by draws that were already in progress.
    pub fn discard(&mut self) {
        loop {
            let cursor = self.pool.blocks.cursor();
            if cursor.closed || cursor.seq > self.last {
                return;
            }
            let unclaimed: u64 = self.in_use_at(cursor).map(|(_, usage)| usage.block.end() - usage.used_to).sum();
            let claimed = self.claimed_at_end - unclaimed;
            // This fails if a thread has claimed IDs since the cursor was read. The counts above would then miss those
            // IDs, and report them as unused, so start again.
            if self.pool.blocks.skip_to(cursor, self.last + 1, claimed) {
                self.claimed_at_end = claimed;
                self.collect_finished(cursor);
                let dropped: Vec<_> = self.in_use_at(cursor).map(|(_, usage)| usage).collect();
                self.finished.extend(dropped);
                self.blocks.clear();
                return;
            }
        }
    }

    /// The blocks that were used up or discarded since the last call. Each is returned once.
    pub fn take_finished(&mut self) -> Vec<BlockUse> {
        self.collect_finished(self.pool.blocks.cursor());
        std::mem::take(&mut self.finished)
    }

    /// The blocks that are still in use, and how far they are used. After [`Pool::close`], the result doesn't change
    /// any more.
    pub fn in_use(&self) -> Vec<BlockUse> {
        self.in_use_at(self.pool.blocks.cursor()).map(|(_, usage)| usage).filter(|usage| !usage.is_used_up()).collect()
    }

    /// The pool to which this filler adds blocks.
    pub fn pool(&self) -> &Arc<Pool> {
        &self.pool
    }

    fn in_use_at(&self, cursor: Cursor) -> impl Iterator<Item = (u32, BlockUse)> {
        self.blocks.iter().filter(move |(seq, _)| *seq >= cursor.seq).map(move |&(seq, block)| {
            let offset = if seq == cursor.seq { u64::from(cursor.offset) } else { 0 };
            (seq, BlockUse { block, used_to: block.start() + offset })
        })
    }

    /// Moves the blocks that are used up to `finished`. All blocks below the cursor are used up, because claims skip no
    /// IDs, and a discard handles the rest of a block itself.
    fn collect_finished(&mut self, cursor: Cursor) {
        while let Some(&(seq, block)) = self.blocks.front() {
            let is_used_up = seq < cursor.seq || (seq == cursor.seq && u64::from(cursor.offset) == block.len());
            if !is_used_up {
                return;
            }
            self.blocks.pop_front();
            self.finished.push(BlockUse { block, used_to: block.end() });
        }
    }
}

impl BlockUse {
    const fn is_used_up(&self) -> bool {
        self.used_to == self.block.end()
    }
}
