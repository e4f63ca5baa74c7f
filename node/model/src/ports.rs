//! The traits that both products use to reach the allocators, clocks and tasks, and the error of every store.

pub mod retention_clock;
pub mod store_error;

pub use stint_ports::{clock, coordination, entropy, error_chain, file_lock, spawn, timeline, trace};
