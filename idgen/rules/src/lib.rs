//! The rules that keep Stint's IDs unique, as pure code: link keys and codes, lanes, ranges, the pool from which a node
//! issues IDs, and the allocator's state machine.
//!
//! This crate uses no sockets, files, clocks or random numbers. Time and identities are parameters, so every rule can
//! be tested without a network.
//!
//! - [`allocator`]: the replicated state machine that grants disjoint ranges, and the leader's timestamps
//! - [`base62`]: numbers as text with a fixed number of digits
//! - [`code_key`]: the secret with which codes are computed from link keys
//! - [`demand`]: estimates how many IDs a node needs
//! - [`key`]: link keys, their codes, and where an alias is stored
//! - [`lane`]: the part of the link keys that each source of IDs has
//! - [`lease`]: a worker lease as its holder sees it
//! - [`pool`]: a node's reserved IDs, issued without a lock
//! - [`range`]: half-open ranges of IDs
//! - [`scramble`]: IDs with a fixed number of digits, in no visible order
//! - [`snowflake`]: the layout of Snowflake IDs, their epoch, and ranges of worker IDs
//! - `permutation`: FF1 encryption, which hides the order of link keys in their codes

#![warn(missing_docs)]

pub mod allocator;
pub mod base62;
pub mod code_key;
pub mod demand;
pub mod key;
pub mod lane;
pub mod lease;
pub mod pool;
pub mod range;
pub mod scramble;
pub mod snowflake;

mod permutation;
mod sync;

pub use code_key::{CodeKey, CodeKeyError};
pub use demand::Demand;
pub use key::{AliasPlace, Code, Key, KeyCodec, NotACode, NotAKey};
pub use lane::Lane;
pub use lease::WorkerWindow;
pub use pool::{BlockUse, Filler, InstallError, Pool};
pub use range::IdRange;
