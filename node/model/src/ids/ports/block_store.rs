//! Blocks of link keys that come from the database, or that it must confirm.

use async_trait::async_trait;
use stint_idgen::{IdRange, Lane};

use super::fence_store::FenceStore;
use crate::ports::store_error::StoreError;

/// The name under which the database records Redis as a source of link keys. It is the same for every Redis server,
/// because the database decides which blocks can be used.
pub const REDIS_SOURCE: &str = "redis";

/// The name under which the database records Postgres as a source of link keys.
pub const POSTGRES_SOURCE: &str = "postgres";

/// Keeps a high-water mark for each lane (one source's range of link keys), so that no link key is issued twice even if
/// a source, such as Redis, loses its data.
#[async_trait]
pub trait BlockStore: FenceStore {
    /// Confirms that a block of link keys is unused, and raises the high-water mark of its lane (the source's key
    /// range) to the block's end. Its keys can be issued only after this. Returns false if the mark is already above
    /// the block's start, or if the lane has another source.
    async fn fence_block(&self, lane: Lane, source: &str, block: IdRange) -> Result<bool, StoreError>;

    /// Reserves the next `want` link keys of a lane (key range) that only this database issues. `None` if the lane has
    /// another source.
    async fn take_block(&self, lane: Lane, source: &str, want: u64) -> Result<Option<IdRange>, StoreError>;
}
