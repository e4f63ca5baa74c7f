//! The sources from which a node gets unique numbers: keys for new links, and IDs for clients of the ID service.
//!
//! This crate is the node's side of ID generation. The allocators, the Raft group that grants ranges of IDs, are in
//! `idgen/allocator`. The sources implement the traits in `stint_model::ids::ports::id_source`:
//!
//! - [`raft`]: link keys and the IDs of namespaces, from the allocators. This is the default.
//! - [`blocks`]: link keys from a counter in Redis ([`redis_blocks`]) or Postgres (`postgres_blocks`).
//! - [`snowflake`]: time-based IDs, generated locally with a worker ID that the allocators lease to the node.
//! - [`fallback`]: link keys from the first of several sources that works.
//!
//! The first two reserve a *block* (a range of IDs) in advance, so that a request *draws* (takes) its IDs from memory.
//!
//! **Invariant: no ID is issued twice.** Gaps are allowed: a node that stops loses its reserved IDs. The allocators,
//! Redis and Postgres each have their own *lane* (range of link keys), and Snowflake keys lie outside all lanes. The
//! database keeps a high-water *mark* for each lane, which reveals a source that has lost its data.
//!
//! Begin with `buffer.rs`, which has the buffer of reserved IDs and refills it. Then read `postgres_blocks.rs`, the
//! simplest source of blocks, and `raft.rs`. `conformance.rs` has the tests that every source must pass.

pub mod blocks;
mod breaker;
mod buffer;
#[cfg(test)]
mod conformance;
pub mod fallback;
mod postgres_blocks;
pub mod raft;
pub mod redis_blocks;
pub mod snowflake;
