//! The traits that separate the allocators from the rest of the process: the clock, randomness and background tasks
//! come in through them, and nodes use the allocators through them. Both sides also share the lookup of host names, and
//! the types of the allocators' metrics.
//!
//! This is a crate of its own so that its users needn't compile Raft. `stint_allocator::ports` exports it too.

#![warn(missing_docs)]

pub mod clock;
pub mod coordination;
pub mod entropy;
pub mod error_chain;
pub mod file_lock;
pub mod metrics;
pub mod names;
pub mod spawn;
#[doc(hidden)]
pub mod throttle;
pub mod timeline;
pub mod trace;
