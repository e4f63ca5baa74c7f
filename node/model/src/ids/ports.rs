//! The traits through which a node gets IDs, and records their use in its database.

pub mod block_store;
pub mod fence_store;
pub mod id_source;
pub mod recovery;
