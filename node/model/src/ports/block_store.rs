//! Blocks of link keys that come from the database, or that it must confirm.

use async_trait::async_trait;
use stint_idgen::{IdRange, Lane};

use super::link_store::{FenceStore, StoreError};

/// The name of the source of Redis blocks in the table of lanes. It is the same for every Redis server, because the
/// database decides which blocks can be used.
pub const REDIS_SOURCE: &str = "redis";

/// The name of the source of Postgres blocks in the table of lanes.
pub const POSTGRES_SOURCE: &str = "postgres";

/// Keeps the marks of lanes whose sources could lose their data, so that no link key is issued twice.
#[async_trait]
pub trait BlockStore: FenceStore {
    /// Confirms a block: if the lane's mark isn't above the start of `block`, raises it to the end. Keys of the block
    /// can be issued only after this. Returns false if the mark is above the start, or if the lane has another source.
    async fn fence_block(&self, lane: Lane, source: &str, block: IdRange) -> Result<bool, StoreError>;

    /// Takes the next `want` keys of a lane that only this database issues. `None` if the lane has another source.
    async fn take_block(&self, lane: Lane, source: &str, want: u64) -> Result<Option<IdRange>, StoreError>;
}
