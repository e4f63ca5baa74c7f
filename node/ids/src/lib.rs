//! Adapters that implement the ports for ID sources.

pub mod blocks;
mod breaker;
#[cfg(test)]
mod conformance;
pub mod fallback;
mod postgres_blocks;
pub mod raft;
pub mod redis_blocks;
pub mod snowflake;
mod supply;
