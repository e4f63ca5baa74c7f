//! What the database knows about the sources of link keys.

use async_trait::async_trait;
use stint_idgen::Lane;

use crate::ports::store_error::StoreError;

/// The database's record of a lane (a range of link keys): which source issues its keys, and how many it may have
/// issued.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaneMark {
    /// The identity of the source, such as the ID of the allocators' group.
    pub source: String,
    /// One past the highest counter that may have been issued.
    pub mark: u64,
}

/// Stores the records that prevent a database from being used with the wrong source of IDs or the wrong code key.
#[async_trait]
pub trait FenceStore: Send + Sync + std::fmt::Debug + 'static {
    /// Stores `fingerprint` as the code key's fingerprint, unless the database has one. Returns the stored fingerprint.
    async fn claim_code_key(&self, fingerprint: &str) -> Result<String, StoreError>;

    /// Which source issues this lane (a range of link keys), and how far it is used. `None` if no source has claimed
    /// it.
    async fn find_lane(&self, lane: Lane) -> Result<Option<LaneMark>, StoreError>;

    /// Claims a lane (a range of link keys) for `source`, unless it is already claimed. Returns the recorded source and
    /// the lane's high-water mark.
    async fn claim_lane(&self, lane: Lane, source: &str) -> Result<LaneMark, StoreError>;

    /// Assigns a lane (a range of link keys) to another source, and keeps its high-water mark. This is for repairs with
    /// `--repair-ids`.
    async fn replace_lane_source(&self, lane: Lane, source: &str) -> Result<(), StoreError>;

    /// Raises the high-water mark of a lane (a range of link keys). This must happen before any key below `mark` is
    /// issued. Returns false if the lane has another source.
    async fn raise_mark(&self, lane: Lane, source: &str, mark: u64) -> Result<bool, StoreError>;
}
