//! The connection to Redis, and what nodes share there: cached links and rate limits. Both also work without Redis.

pub mod cache;
pub mod limits;
pub mod server;
