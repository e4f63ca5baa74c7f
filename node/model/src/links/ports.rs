//! The traits for storing and caching links and their clicks. None depends on a specific backend.

pub mod abuse_store;
pub mod change_feed;
pub mod click_queue;
pub mod click_store;
pub mod link_search;
pub mod link_store;
pub mod record_store;
pub mod shared_cache;
pub mod shared_stats;
pub mod short_domain_store;
