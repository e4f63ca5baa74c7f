//! Tells `/readyz` whether the node can create Snowflake IDs.

use std::sync::Arc;

use stint_id_sources::snowflake::SnowflakeIds;
use stint_model::ids::ports::id_source::{IdError, SnowflakeError};
use stint_model::ports::error_chain::Chain;
use stint_service::health::{Component, Condition};

/// The health check for the node's worker ID. A new node isn't ready until it has leased a worker ID, so that a rollout
/// stops. Losing the lease later only degrades the node: all nodes may lose their leases at once, and can still issue
/// other kinds of IDs.
#[derive(Debug)]
pub(super) struct OwnWorker(pub(super) Arc<SnowflakeIds>);

impl OwnWorker {
    /// Fails with the reason if the node can't create Snowflake IDs.
    pub(super) fn check(&self) -> Result<(), String> {
        match self.0.lease() {
            // `ClockStopped` is no failure here: a busy node has only used up the IDs of this millisecond.
            Ok(_) | Err(IdError::Snowflake(SnowflakeError::ClockStopped)) => Ok(()),
            Err(error) => Err(Chain(&error).to_string()),
        }
    }
}

impl Component for OwnWorker {
    fn name(&self) -> &'static str {
        "snowflake"
    }

    fn condition(&self) -> Condition {
        match self.check() {
            Ok(()) => Condition::Healthy,
            Err(reason) if self.0.had_lease() => Condition::Degraded(vec![reason]),
            Err(reason) => Condition::Failed(reason),
        }
    }
}
