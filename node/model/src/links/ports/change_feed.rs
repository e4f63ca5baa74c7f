//! The change record: the latest changes of links. Every node reads it, so that no cache returns an outdated link.

use async_trait::async_trait;
use stint_idgen::Key;

use crate::ports::store_error::StoreError;

/// A committed change of a link, or the creation of a link with an alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The change's number, starting with 1. A lower number can become visible after a higher one, and some numbers
    /// never appear.
    pub seq: i64,
    /// The link's key.
    pub key: Key,
    /// The link's version after this change.
    pub version: i64,
}

/// How far the change record was read. A value that is read from the store afterwards includes every change up to this
/// position.
///
/// Positions on a newer timeline come after all positions on older ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeedPosition {
    /// The primary's timeline. Each promotion of a replica raises it.
    pub timeline: u32,
    /// Every change up to this number was seen, or will never appear.
    pub seq: i64,
}

impl FeedPosition {
    /// Whether this node has read the change record (the log of link changes) at all.
    pub const fn is_known(self) -> bool {
        self.timeline > 0
    }
}

/// A part of the change record, as read from the primary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangePage {
    /// The timeline of the primary that responded.
    pub timeline: u32,
    /// The change with the number `after`, if the record still has one.
    pub previous: Option<Change>,
    /// The changes, sorted by number.
    pub changes: Vec<Change>,
}

/// Reads the change record. It always asks the primary.
#[async_trait]
pub trait ChangeFeed: Send + Sync + std::fmt::Debug + 'static {
    /// The position from which the change record is complete: every later change is in it or still being committed. It
    /// is 0 until the first change. If the record was emptied, it is above every number ever used.
    async fn beginning(&self) -> Result<FeedPosition, StoreError>;

    /// Returns the changes above the number `after` and those with the numbers in `missing`: at most `limit`, sorted by
    /// number.
    async fn read(&self, after: i64, missing: &[i64], limit: usize) -> Result<ChangePage, StoreError>;

    /// The timeline of a new primary that this node can't use, but whose replica it reads.
    fn later_timeline(&self) -> Option<u32> {
        None
    }

    /// Deletes a batch of changes that are older than an hour, the lowest numbers first. Returns how many; 0 means that
    /// none are left. The newest old change is kept, so that its number still shows where the record begins.
    async fn forget_old_changes(&self) -> Result<u64, StoreError>;
}
