//! The shared part of the pool: two slots for blocks, and a cursor.
//!
//! The cursor is a single word with a closed flag, a block number and an offset. A thread claims IDs by a
//! compare-and-swap on it. If the swap succeeds, the slot that the thread read before it contained the cursor's block,
//! for these reasons:
//!
//! - The cursor never has the same value twice (no ABA problem): offsets rise within a block, and block numbers rise
//!   and end before they would wrap. After a successful swap, the cursor can't have moved since it was loaded.
//! - Block `n` is written into slot `n % 2` only after the cursor was seen at block `n - 1` or later. By then, no
//!   thread can claim from block `n - 2`, which was in the slot before. If a thread still reads the slot, its swap
//!   fails.
//! - The filler stores `installed` (release) after it has written the slot. A thread reads a slot only after it has
//!   loaded `installed` (acquire) with that block's number or a higher one, so it sees the complete slot.

use crate::IdRange;
use crate::sync::{AtomicU64, Ordering};

/// The last block number. Numbers don't wrap. With a new block every second, they last for 68 years.
pub(super) const MAX_SEQ: u32 = (1 << 31) - 2;

const CLOSED: u64 = 1 << 63;

#[derive(Debug)]
pub(super) struct Blocks {
    cursor: CachePadded<AtomicU64>,
    /// The current and the next block. This and the following fields change only once per block, so they stay in the
    /// cache of every core.
    slots: [Slot; 2],
    /// The number of the last installed block, or 0 before the first.
    installed: AtomicU64,
    /// The lowest block number that is still valid. Threads drop the IDs that they have claimed from earlier blocks.
    valid_from: AtomicU64,
    /// How many IDs threads had claimed in total when the blocks were last discarded.
    claimed_before_gap: AtomicU64,
}

/// Keeps the cursor in a pair of cache lines of its own, because it is written often and its neighbours are read at
/// every draw.
#[derive(Debug)]
#[repr(align(128))]
struct CachePadded<T>(T);

#[derive(Debug)]
struct Slot {
    start: AtomicU64,
    len: AtomicU64,
    claimed_before: AtomicU64,
}

/// A block, as read from its slot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Block {
    pub(super) start: u64,
    pub(super) len: u32,
    /// How many IDs had been claimed from earlier blocks.
    pub(super) claimed_before: u64,
}

/// The position of the next claim: a block, and the offset of its first unclaimed ID.
///
/// The block may not be installed yet. Until it is, there is nothing to claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cursor {
    pub(super) closed: bool,
    pub(super) seq: u32,
    pub(super) offset: u32,
}

/// IDs that now belong to the caller.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    pub(super) seq: u32,
    pub(super) range: IdRange,
}

/// A consistent snapshot of the cursor and both blocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct View {
    cursor: Cursor,
    current: Option<Block>,
    next: Option<Block>,
    claimed_before_gap: u64,
}

impl Blocks {
    pub(super) fn new() -> Self {
        let slot = || Slot { start: AtomicU64::new(0), len: AtomicU64::new(0), claimed_before: AtomicU64::new(0) };
        let first = Cursor { closed: false, seq: 1, offset: 0 };
        Self {
            cursor: CachePadded(AtomicU64::new(first.pack())),
            slots: [slot(), slot()],
            installed: AtomicU64::new(0),
            valid_from: AtomicU64::new(1),
            claimed_before_gap: AtomicU64::new(0),
        }
    }

    pub(super) fn cursor(&self) -> Cursor {
        Cursor::unpack(self.cursor.0.load(Ordering::Acquire))
    }

    /// Whether threads can still issue the IDs that they have claimed from block `seq`.
    #[inline]
    pub(super) fn is_valid(&self, seq: u32) -> bool {
        u64::from(seq) >= self.valid_from.load(Ordering::Acquire)
    }

    /// Claims the next IDs: `size(length of the block)`, or what is left of the block.
    pub(super) fn claim(&self, size: impl Fn(u32) -> u32) -> Option<Claim> {
        let mut word = self.cursor.0.load(Ordering::Acquire);
        loop {
            let (at, block) = self.claimable(Cursor::unpack(word))?;
            // If the slot is being rewritten, these values may be wrong. They are only used if the swap succeeds.
            let len = size(block.len).min(block.len.saturating_sub(at.offset));
            if len == 0 {
                return None;
            }
            let moved = Cursor { offset: at.offset + len, ..at };
            match self.cursor.0.compare_exchange_weak(word, moved.pack(), Ordering::AcqRel, Ordering::Acquire) {
                Ok(_) => {
                    let start = block.start + u64::from(at.offset);
                    let range = IdRange::new(start, start + u64::from(len)).expect("at least one ID was claimed");
                    return Some(Claim { seq: at.seq, range });
                }
                Err(current) => word = current,
            }
        }
    }

    /// The position of the next claim: the cursor, or the start of the next block if the current one is used up.
    fn claimable(&self, cursor: Cursor) -> Option<(Cursor, Block)> {
        if cursor.closed {
            return None;
        }
        let block = self.block(cursor.seq)?;
        if cursor.offset < block.len {
            return Some((cursor, block));
        }
        let next = Cursor { seq: cursor.seq + 1, offset: 0, ..cursor };
        Some((next, self.block(next.seq)?))
    }

    /// The block with this number, if it is installed. The slot may already contain a later block, see the module's
    /// documentation.
    fn block(&self, seq: u32) -> Option<Block> {
        if self.installed.load(Ordering::Acquire) < u64::from(seq) {
            return None;
        }
        let slot = &self.slots[seq as usize % 2];
        Some(Block {
            start: slot.start.load(Ordering::Acquire),
            len: u32::try_from(slot.len.load(Ordering::Acquire)).expect("longer blocks are refused"),
            claimed_before: slot.claimed_before.load(Ordering::Acquire),
        })
    }

    /// Writes block `seq` into its slot and allows threads to claim from it. Only the filler can call this, after it
    /// has seen the cursor at `seq - 1` or later.
    pub(super) fn publish(&self, seq: u32, block: Block) {
        let slot = &self.slots[seq as usize % 2];
        slot.start.store(block.start, Ordering::Release);
        slot.len.store(u64::from(block.len), Ordering::Release);
        slot.claimed_before.store(block.claimed_before, Ordering::Release);
        self.installed.store(u64::from(seq), Ordering::Release);
    }

    /// Tries to move the cursor from `from` to block `seq`, which isn't installed yet. This invalidates all sub-blocks
    /// of earlier blocks. Only the filler can call this.
    pub(super) fn skip_to(&self, from: Cursor, seq: u32, claimed: u64) -> bool {
        // Store this before the swap, because a thread that sees the new cursor must also see this number.
        self.claimed_before_gap.store(claimed, Ordering::Release);
        let to = Cursor { seq, offset: 0, ..from };
        let swap = self.cursor.0.compare_exchange(from.pack(), to.pack(), Ordering::AcqRel, Ordering::Acquire);
        if swap.is_ok() {
            self.valid_from.fetch_max(u64::from(seq), Ordering::AcqRel);
        }
        swap.is_ok()
    }

    pub(super) fn close(&self) {
        self.cursor.0.fetch_or(CLOSED, Ordering::AcqRel);
        self.valid_from.fetch_max(u64::MAX, Ordering::AcqRel);
    }

    pub(super) fn view(&self) -> View {
        loop {
            let cursor = self.cursor();
            let installed = self.installed.load(Ordering::Acquire);
            let view = View {
                cursor,
                current: self.block(cursor.seq),
                next: self.block(cursor.seq + 1),
                claimed_before_gap: self.claimed_before_gap.load(Ordering::Acquire),
            };
            // If the cursor's block or `installed` has changed, a slot may have been rewritten in the meantime. Both
            // change only once per block.
            if self.cursor().seq == cursor.seq && self.installed.load(Ordering::Acquire) == installed {
                return view;
            }
        }
    }
}

impl Cursor {
    fn pack(self) -> u64 {
        u64::from(self.closed) << 63 | u64::from(self.seq) << 32 | u64::from(self.offset)
    }

    #[expect(clippy::cast_possible_truncation, reason = "the halves of the word are cut out")]
    fn unpack(word: u64) -> Self {
        Self { closed: word & CLOSED != 0, seq: ((word & !CLOSED) >> 32) as u32, offset: word as u32 }
    }
}

impl View {
    pub(super) fn wants_block(&self) -> bool {
        let half_used = |block: Block| block.len.saturating_sub(self.cursor.offset) <= block.len / 2;
        self.has_room() && self.current.is_none_or(half_used)
    }

    pub(super) fn has_room(&self) -> bool {
        !self.cursor.closed && self.next.is_none()
    }

    pub(super) fn remaining(&self) -> u64 {
        if self.cursor.closed {
            return 0;
        }
        let current = self.current.map_or(0, |block| u64::from(block.len.saturating_sub(self.cursor.offset)));
        current + self.next.map_or(0, |block| u64::from(block.len))
    }

    pub(super) fn peek(&self) -> Option<u64> {
        let current = self.current.filter(|block| self.cursor.offset < block.len);
        current.map(|block| block.start + u64::from(self.cursor.offset)).or(self.next.map(|block| block.start))
    }

    pub(super) fn claimed(&self) -> u64 {
        self.current.map_or(self.claimed_before_gap, |block| block.claimed_before + u64::from(self.cursor.offset))
    }
}
