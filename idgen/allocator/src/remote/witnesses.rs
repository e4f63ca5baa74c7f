//! Passes callers' tokens on to the leader, and holds commands back until a stored token was checked.

use std::time::Duration;

use async_trait::async_trait;
use tokio::time::timeout;

use super::{RemoteAllocator, encoded, unreadable};
use crate::codec::decode_record;
use crate::ports::coordination::CoordinationError;
use crate::recent_entries::Progress;
use crate::rpc::{WitnessRequest, path};
use crate::witnesses::{Contact, Seal, Verdict};

/// After this time without its answer, the leader counts as lost. A node asks for it once a second.
const LEADER_LOST_AFTER: Duration = Duration::from_secs(2);

impl RemoteAllocator {
    /// Waits for the end of [`hold_commands`](crate::ports::coordination::Allocator::hold_commands).
    pub(super) async fn await_release(&self) -> Result<(), CoordinationError> {
        let Some(released) = self.released.get().filter(|released| !released.is_cancelled()) else { return Ok(()) };
        let waited = Box::pin(timeout(self.patience, released.cancelled())).await;
        waited.map_err(|_| CoordinationError::unavailable("no leader has checked the database's witness token yet"))
    }
}

#[async_trait]
impl Contact for RemoteAllocator {
    fn seal(&self) -> Option<Seal> {
        self.seal.get().copied()
    }

    fn known_progress(&self) -> Option<Progress> {
        self.seen.progress()
    }

    fn advance(&self, progress: Progress) -> bool {
        self.seen.advance(progress)
    }

    fn hears_leader(&self) -> bool {
        self.seen.answered_at().is_some_and(|at| at.elapsed() < self.round_trip.scale(LEADER_LOST_AFTER))
    }

    async fn verify(&self, progress: Progress, api_key: Option<&str>) -> Result<Verdict, CoordinationError> {
        let request = WitnessRequest { progress, api_key: api_key.map(str::to_owned) };
        decode_record(&self.ask(path::WITNESS, encoded(&request), self.patience).await?).map_err(unreadable)
    }

    async fn verify_without_key(&self, progress: Progress) -> Result<(), CoordinationError> {
        self.ask(path::WITNESS_WITHOUT_KEY, encoded(&progress), self.status_patience()).await?;
        Ok(())
    }
}
