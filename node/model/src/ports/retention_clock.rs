//! The time for data that expires: the bin, statistics, salts, idempotency keys, invitations and waiting clicks.
//!
//! **Invariant: in a fleet, nothing is deleted on one node's clock alone.** Such data is dated by the database's clock,
//! and is deleted only when that clock and the node's clock both say that its time is over.

use std::sync::Arc;

use super::clock::Clock;
use crate::domain::timestamp::UnixMs;

/// The clock of the database's primary.
pub trait DatabaseClock: Send + Sync + std::fmt::Debug + 'static {
    /// Unix milliseconds, estimated from the last check. `None` until a primary has answered.
    fn database_ms(&self) -> Option<u64>;
}

/// The node's clock together with the database's.
#[derive(Clone, Debug)]
pub struct RetentionClock {
    node: Arc<dyn Clock>,
    database: Option<Arc<dyn DatabaseClock>>,
}

impl RetentionClock {
    pub fn new(node: Arc<dyn Clock>, database: Arc<dyn DatabaseClock>) -> Self {
        Self { node, database: Some(database) }
    }

    /// For an embedded database, which has no clock of its own.
    pub fn embedded(node: Arc<dyn Clock>) -> Self {
        Self { node, database: None }
    }

    /// The timestamp for new data: the database's time if it is known, and otherwise the node's.
    pub fn stamp(&self) -> UnixMs {
        let of_database = self.database.as_ref().and_then(|database| database.database_ms());
        UnixMs::from_clock(of_database.unwrap_or_else(|| self.node.unix_ms()))
    }

    /// The time that both clocks have reached. `None` while the database's time is unknown.
    pub fn agreed(&self) -> Option<UnixMs> {
        let of_database = self.database.as_ref().map_or(Some(u64::MAX), |database| database.database_ms())?;
        Some(UnixMs::from_clock(of_database.min(self.node.unix_ms())))
    }
}
