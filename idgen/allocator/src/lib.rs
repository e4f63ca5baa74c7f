//! The allocators' group: openraft replicates the state machine of `stint_idgen`, with a redb file as its log.
//!
//! - [`server`]: answers the calls of nodes, operators and other members
//! - [`member`]: one allocator, which founds, joins or continues its group
//! - [`group`]: commits commands, changes members, reports the status
//! - [`log_store`], [`disk`], [`state_machine`], [`audit`]: the log, and what is computed from it
//! - [`remote`]: the client with which nodes call the allocators
//! - [`rpc`], [`transport`]: what processes send each other, and how they connect
//! - [`ports`]: traits for the clock, randomness and tasks, and [`ports::coordination::Allocator`], which nodes use
//!
//! The functions that start a group return boxed futures. An `async fn` is compiled by the crate that calls it, which
//! would add all of openraft to each build of `stint`.

#![warn(missing_docs)]

mod admin_log;
pub mod audit;
mod bootstrap;
mod channel;
mod codec;
pub mod disk;
mod elections;
#[doc(hidden)]
pub mod fuzz;
pub mod group;
pub mod log_store;
pub mod member;
mod message;
mod network;
mod options;

mod recent_entries;
pub mod remote;
pub mod rpc;
pub mod server;
pub mod state_machine;
mod time;
pub mod transport;
pub mod types;
mod witnesses;
mod write_probe;

pub use stint_ports as ports;
pub use stint_ports::metrics;

#[cfg(test)]
mod testing;
#[cfg(test)]
mod timeline_tests;
