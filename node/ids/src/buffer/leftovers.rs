//! Lets a request take all of its IDs or none, although the pool can't take IDs back.
//!
//! Suppose that a request needs 1,500 IDs, and the pool has 1,000. They are moved here, which makes room in the pool
//! for more blocks. If the request then times out, or its client disconnects, the next request gets these IDs first.
//! Otherwise each such failure would leave a gap, and use up a part of the namespace's quota.
//!
//! **Invariant: every ID below the first one kept here was issued**, if all IDs of the buffer are drawn through
//! [`Leftovers::take`] and its blocks ascend. So the kept IDs can be reported as unused when the node stops.

use std::collections::VecDeque;

use parking_lot::{Mutex, MutexGuard};
use stint_idgen::{BlockUse, IdRange, Pool};

/// Ranges of IDs that were taken from the pool but not issued yet, in ascending order.
#[derive(Debug, Default)]
pub(super) struct Leftovers(Mutex<VecDeque<IdRange>>);

impl Leftovers {
    /// Takes exactly `count` IDs, in ascending order. If there are fewer, returns `None` and keeps the pool's IDs here
    /// for the next request.
    pub(super) fn take(&self, pool: &Pool, count: u64) -> Option<Vec<IdRange>> {
        let mut kept = self.kept();
        let mut missing = count.saturating_sub(sum(&kept));
        while missing > 0 {
            let range = pool.take(missing)?;
            missing -= range.len();
            kept.push_back(range);
        }
        // There are enough IDs now. Cut `count` of them off the front.
        let mut taken = Vec::new();
        let mut missing = count;
        while missing > 0
            && let Some(range) = kept.pop_front()
        {
            let cut = range.start() + missing.min(range.len());
            missing -= cut - range.start();
            taken.extend(IdRange::new(range.start(), cut));
            if let Ok(rest) = IdRange::new(cut, range.end()) {
                kept.push_front(rest);
            }
        }
        Some(taken)
    }

    /// How many IDs are kept here.
    pub(super) fn len(&self) -> u64 {
        sum(&self.kept())
    }

    /// The ID that [`Self::take`] would return first.
    pub(super) fn peek(&self, pool: &Pool) -> Option<u64> {
        self.kept().front().map(|range| range.start()).or_else(|| pool.peek())
    }

    /// Removes and returns the blocks in `done` that have no leftover IDs, so that their usage can be reported.
    pub(super) fn release(&self, done: &mut Vec<BlockUse>) -> Vec<BlockUse> {
        let first = first(&self.kept());
        done.extract_if(.., |done| done.block.end() <= first).collect()
    }

    /// Discards the IDs kept here and counts them as unused in their blocks. The pool must be closed.
    pub(super) fn give_up(&self, mut uses: Vec<BlockUse>) -> Vec<BlockUse> {
        let mut kept = self.kept();
        let first = first(&kept);
        kept.clear();
        for done in &mut uses {
            done.used_to = done.used_to.min(first.max(done.block.start()));
        }
        uses
    }

    fn kept(&self) -> MutexGuard<'_, VecDeque<IdRange>> {
        self.0.lock()
    }
}

fn sum(kept: &VecDeque<IdRange>) -> u64 {
    kept.iter().map(|range| range.len()).sum()
}

/// The lowest ID kept here; a number above all IDs if there is none.
fn first(kept: &VecDeque<IdRange>) -> u64 {
    kept.front().map_or(u64::MAX, |range| range.start())
}
