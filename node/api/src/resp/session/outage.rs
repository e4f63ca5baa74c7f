//! Sends a client away that has got only `LOADING` for a while. Redis clients keep their connection after that error, so
//! a load balancer could never move them to a node that works.

use std::time::Duration;

use axum::http::StatusCode;
use tokio::time::Instant;

use super::Session;
use crate::problem::ProblemKind;

/// Longer than an election, after which the same node works again.
const LEAVE_AFTER: Duration = Duration::from_secs(5);

/// The answers `LOADING` on one connection since its last ID.
#[derive(Clone, Copy)]
pub(super) enum Outage {
    None,
    /// `is_too_long` if one has just come, at least [`LEAVE_AFTER`] after the first.
    Since {
        first: Instant,
        is_too_long: bool,
    },
}

impl Outage {
    pub(super) fn note(&mut self, kind: ProblemKind) {
        // Reconnecting would add to an overload.
        if kind.status() == StatusCode::SERVICE_UNAVAILABLE && kind != ProblemKind::Overloaded {
            let first = if let Self::Since { first, .. } = *self { first } else { Instant::now() };
            *self = Self::Since { first, is_too_long: first.elapsed() >= LEAVE_AFTER };
        }
    }
}

impl Session<'_> {
    /// Whether to close the connection, now that all commands that were read are answered.
    pub(in crate::resp) fn should_reconnect(&mut self) -> bool {
        let Outage::Since { is_too_long, .. } = &mut self.outage else { return false };
        std::mem::take(is_too_long) && self.transaction.is_none()
    }
}
