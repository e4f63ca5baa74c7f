//! Measures how long a member's oldest uncommitted entry has waited. Hung disks stop commits, but not heartbeats.

use std::time::Duration;

use openraft::RaftMetrics;
use tokio::time::Instant;

use crate::types::TypeConfig;

/// The current term and the last applied index while an entry waits, and when they were first observed.
#[derive(Debug, Default)]
pub(super) struct Backlog(Option<((u64, Option<u64>), Instant)>);

impl Backlog {
    /// The time since the first call that found the same entry waiting. Zero if none waits.
    pub(super) fn observe(&mut self, metrics: &RaftMetrics<TypeConfig>) -> Duration {
        let applied = metrics.last_applied.map(|id| id.index);
        let waiting = if metrics.last_log_index > applied { Some((metrics.current_term, applied)) } else { None };
        if self.0.map(|(known, _)| known) != waiting {
            self.0 = waiting.map(|waiting| (waiting, Instant::now()));
        }
        self.0.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}
