//! Rate limiters: one counts on this node only, the other counts in Redis, together with all other nodes.
//!
//! Both use the generic cell rate algorithm (ITU-T I.371). For each client, they store a single number: the time at
//! which its whole allowance will be back. Each action moves this time forward by one interval. Actions are granted
//! until it is one period ahead. Debts can move it up to two periods ahead. Crates such as `governor` don't support
//! debts, and store an unlimited number of clients.

mod bucket;
mod local;
mod shared;

pub use local::LocalLimiter;
pub use shared::SharedLimiter;
