//! Building blocks for a node's concurrent work.
//!
//! - [`lifecycle`]: starts background tasks, handles signals, and shuts down gracefully. Begin here.
//! - [`batch`]: combines concurrent requests into one transaction or command.
//! - [`shares`]: limits how much of a resource each client can use at a time.
//! - [`cleanup`]: regularly deletes expired data, in batches.

pub mod batch;
pub mod cleanup;
pub mod lifecycle;
pub mod shares;
