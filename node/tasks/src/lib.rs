//! Building blocks for a node's concurrent work.
//!
//! - [`lifecycle`]: starts background tasks, handles signals, and shuts down gracefully. Begin here.
//! - [`batch`]: combines concurrent requests into one transaction or command.
//! - [`hedge`]: asks a second server if the first fails or is slow.
//! - [`shares`]: limits how much of a resource each client can use at a time.
//! - [`cleanup`]: regularly deletes expired data, in batches.
//! - [`watched_files`]: notices when files have changed.

pub mod batch;
pub mod cleanup;
pub mod hedge;
pub mod lifecycle;
pub mod shares;
pub mod watched_files;
