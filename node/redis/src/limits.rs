//! Rate limiters: `LocalLimiter` counts on this node only, and `SharedLimiter` counts in Redis for all nodes.
//!
//! Both use the generic cell rate algorithm (ITU-T I.371), a form of token bucket. For each client, they store a single
//! number: the time at which its bucket is full again. Each action moves this time forward by one interval. Actions are
//! granted until the time is one period ahead. Actions that are charged afterwards (debts) can move it up to two
//! periods ahead. Crates such as `governor` don't support debts, and store an unlimited number of clients.

mod bucket;
mod local;
mod shared;

pub use local::LocalLimiter;
pub use shared::SharedLimiter;
