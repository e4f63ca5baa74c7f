//! Schedules concurrent work: starts and stops background tasks, batches requests, and shares capacity between clients.

pub mod batch;
pub mod cleanup;
pub mod lifecycle;
pub mod shares;
