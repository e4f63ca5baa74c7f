//! The time for data that expires: the bin, statistics, salts, idempotency keys, invitations and waiting clicks.
//!
//! **Invariant: in a fleet, nothing is deleted on one node's clock alone.** Such data is dated by the database's clock,
//! and is deleted only when that clock and the node's clock both say that its time is over. An embedded
//! database has no second clock, so there the time of the last clean-up limits how far the node's clock may jump.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::clock::Clock;
use crate::values::timestamp::UnixMs;

/// The clock of the database's primary.
pub trait DatabaseClock: Send + Sync + std::fmt::Debug + 'static {
    /// Unix milliseconds, estimated from the last check. `None` until a primary has answered.
    fn database_ms(&self) -> Option<u64>;
}

/// The node's time at the last clean-up, in Unix milliseconds. Clones share it.
#[derive(Clone, Debug)]
pub struct LastCleanup(Arc<AtomicU64>);

impl LastCleanup {
    /// A clock that is more days ahead of the last clean-up isn't believed.
    const MAX_JUMP_DAYS: u64 = 2;

    pub fn new(unix_ms: u64) -> Self {
        Self(Arc::new(unix_ms.into()))
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub fn set(&self, unix_ms: u64) {
        self.0.store(unix_ms, Ordering::Relaxed);
    }

    /// Whether a clock that shows this time may have been set far ahead.
    pub fn doubts(&self, unix_ms: u64) -> bool {
        unix_ms.saturating_sub(self.get()) > Self::MAX_JUMP_DAYS * 86_400_000
    }
}

/// The node's clock together with the database's.
#[derive(Clone, Debug)]
pub struct RetentionClock {
    node: Arc<dyn Clock>,
    check: Check,
}

/// What the node's clock is compared with.
#[derive(Clone, Debug)]
enum Check {
    Database(Arc<dyn DatabaseClock>),
    Embedded(LastCleanup),
}

impl RetentionClock {
    pub fn new(node: Arc<dyn Clock>, database: Arc<dyn DatabaseClock>) -> Self {
        Self { node, check: Check::Database(database) }
    }

    /// For an embedded database, which has no clock of its own.
    pub fn since(node: Arc<dyn Clock>, last_cleanup: LastCleanup) -> Self {
        Self { node, check: Check::Embedded(last_cleanup) }
    }

    /// Believes the node's clock whatever it shows.
    pub fn unchecked(node: Arc<dyn Clock>) -> Self {
        Self::since(node, LastCleanup::new(u64::MAX))
    }

    /// The timestamp for new data: the database's time if it is known, and otherwise the node's.
    pub fn stamp(&self) -> UnixMs {
        let of_database = if let Check::Database(database) = &self.check { database.database_ms() } else { None };
        UnixMs::from_clock(of_database.unwrap_or_else(|| self.node.unix_ms()))
    }

    /// The time that both clocks have reached. `None` while the database's time is unknown.
    pub fn agreed(&self) -> Option<UnixMs> {
        let now = self.node.unix_ms();
        Some(UnixMs::from_clock(match &self.check {
            Check::Database(database) => database.database_ms()?.min(now),
            Check::Embedded(last_cleanup) if last_cleanup.doubts(now) => last_cleanup.get(),
            Check::Embedded(_) => now,
        }))
    }
}
