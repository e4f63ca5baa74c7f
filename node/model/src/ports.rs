//! The traits through which the use cases reach databases, caches, allocators and clocks, with their errors. No port
//! depends on a specific backend.

pub mod abuse_store;
pub mod audit_store;
pub mod block_store;
pub mod change_feed;
pub mod click_queue;
pub mod click_store;
pub mod fence_store;
pub mod id_source;
pub mod identity_provider;
pub mod key_store;
pub mod link_search;
pub mod link_store;
pub mod people_store;
pub mod rate_limiter;
pub mod record_store;
pub mod recovery;
pub mod retention_clock;
pub mod shared_cache;
pub mod shared_stats;
pub mod short_domain_store;
pub mod store_error;

pub use stint_ports::{clock, coordination, entropy, error_chain, file_lock, spawn, timeline, trace};
