//! A node's connection to Redis, and what nodes share there: cached links and rate limits.
//!
//! - [`server`]: the connection, with timeouts and reconnects. The crates for clicks and IDs use it too. Begin here.
//! - [`cache`]: the shared cache of links (L2). `cache/redis/trust.rs` explains how it avoids stale links.
//! - [`limits`]: rate limiters, per node or shared by all nodes.
//!
//! Without Redis, every lookup in the shared cache is a miss, and each node enforces rate limits by itself.

pub mod cache;
pub mod limits;
pub mod server;
