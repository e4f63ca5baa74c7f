//! The caches for links: in this process's memory, and in Redis for all nodes.

pub mod disabled;
pub mod memory;
mod packed;
pub mod redis;
