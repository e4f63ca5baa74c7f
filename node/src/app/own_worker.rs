//! Tells `/readyz` whether the node can create Snowflake IDs.

use std::sync::Arc;

use stint_id_sources::snowflake::SnowflakeIds;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::id_source::{IdError, SnowflakeError};
use stint_service::health::{Component, Condition};

/// The node's worker ID. A new node isn't ready without one, so that a rollout stops. Later it stays ready, because all
/// nodes may lose theirs at once, and still have other IDs.
#[derive(Debug)]
pub(super) struct OwnWorker(pub(super) Arc<SnowflakeIds>);

impl OwnWorker {
    /// Fails with the reason if the node can't create Snowflake IDs.
    pub(super) fn check(&self) -> Result<(), String> {
        match self.0.lease() {
            // A busy node has used up the IDs of this millisecond.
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
