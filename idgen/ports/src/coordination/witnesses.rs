//! The tokens with which callers prove how far the allocators had come, so that a rollback can't go unnoticed.

use std::fmt::Debug;

use async_trait::async_trait;
use http::{HeaderMap, HeaderName, HeaderValue};

use super::CoordinationError;

/// The header with tokens, separated by commas, in requests for IDs and in their answers.
pub const WITNESS: HeaderName = HeaderName::from_static("stint-witness");

/// What the log and the status name in place of an API key, if a caller without a valid one has revealed a rollback.
pub const NO_VALID_KEY: &str = "no valid API key";

/// The tokens of one request that this node's own token doesn't replace.
#[derive(Debug, Default)]
pub struct Presented {
    /// The tokens that the leader must check.
    pub unchecked: Vec<String>,
    /// The tokens of other groups.
    pub foreign: Vec<String>,
}

/// Checks tokens and issues them. The default methods are those of an allocator that has none.
#[async_trait]
pub trait Witnesses: Send + Sync + Debug {
    /// Reads a request's tokens, from memory. Those that are invalid or prove nothing new are left out.
    fn examine(&self, _headers: &HeaderMap) -> Presented {
        Presented::default()
    }

    /// Lets the leader check the unchecked tokens. If one reveals a rollback, the group has recovered afterwards.
    /// While this node hears from no leader, they stay unchecked. `api_key` names the caller in the log.
    ///
    /// # Errors
    /// [`CoordinationError`] if there is a leader, but the check takes too long.
    async fn check(&self, _presented: &mut Presented, _api_key: Option<&str>) -> Result<(), CoordinationError> {
        Ok(())
    }

    /// Lets the leader check the tokens of a request that is refused for its API key, which a rollback may have undone.
    /// They count only if they are from an outage of all members, and cause at most one recovery.
    async fn check_without_key(&self, _headers: &HeaderMap) {}

    /// The value of [`WITNESS`] for an answer. Call this after the IDs were drawn, so that it covers them.
    fn answer(&self, _presented: &Presented) -> Option<HeaderValue> {
        None
    }

    /// See [`Allocator::recoveries`](super::Allocator::recoveries).
    fn recoveries(&self) -> u64 {
        0
    }
}

/// For an allocator that issues no tokens.
#[derive(Debug)]
pub struct NoWitnesses;

impl Witnesses for NoWitnesses {}

impl dyn Witnesses {
    /// Checks the tokens, runs `issuing`, and returns its result with the value of [`WITNESS`] for the answer.
    ///
    /// Without a leader, the tokens can't be checked first. But a leader may appear while `issuing` waits for a block,
    /// and after a rollback that block repeats IDs. So they are checked again afterwards.
    ///
    /// # Errors
    /// That of `issuing`, or a temporary one if the check fails, or has revealed a rollback too late.
    pub async fn around<T, E: From<CoordinationError>>(
        &self,
        mut presented: Presented,
        api_key: &str,
        issuing: impl Future<Output = Result<T, E>>,
    ) -> Result<(T, Option<HeaderValue>), E> {
        if !presented.unchecked.is_empty() {
            self.check(&mut presented, Some(api_key)).await?;
        }
        let recoveries = self.recoveries();
        let issued = issuing.await;
        if !presented.unchecked.is_empty() {
            self.check(&mut presented, Some(api_key)).await?;
            if self.recoveries() != recoveries {
                return Err(CoordinationError::unavailable("the allocators have just recovered from a loss").into());
            }
        }
        Ok((issued?, self.answer(&presented)))
    }
}
