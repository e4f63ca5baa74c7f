//! Why there is no ID. No error contains the API key.

use std::time::Duration;

/// Why a client can't be created, or can't issue an ID.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Every server refused to issue IDs, and will refuse again until somebody fixes the cause.
    #[error("Stint refused to issue IDs: {0}")]
    Refused(Problem),
    /// No reserved IDs were left, and no server issued new ones in time. Try again later.
    #[error("no IDs from Stint within {patience:?}: {}", listed(.failures))]
    #[non_exhaustive]
    Unavailable {
        /// How long the call has waited.
        patience: Duration,
        /// How the last request to each server failed, as readable text.
        failures: Vec<String>,
    },
    /// [`close`](crate::Ids::close) was called.
    #[error("the Stint client is closed")]
    Closed,
    /// The process was forked after the client was created. The reserved IDs belong to the parent.
    #[error("the Stint client belongs to the parent process: create a new one after the fork")]
    Forked,
    /// The client wasn't created, for this reason.
    #[error("the Stint client can't be created: {0}")]
    Setup(String),
}

/// A server's error response to a request for IDs.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{status} {kind}: {detail}")]
#[non_exhaustive]
pub struct Problem {
    /// The HTTP status.
    pub status: u16,
    /// The problem's type, such as `quota-reached` or `unauthorized`. It is empty if the answer isn't Stint's.
    pub kind: String,
    /// A readable explanation of what to do.
    pub detail: String,
}

fn listed(failures: &[String]) -> String {
    if failures.is_empty() { "no answer for this call yet".to_owned() } else { failures.join("; ") }
}
