//! The cache for links that all nodes share.

pub mod disabled;
pub mod redis;
