//! Measures how far away the servers are.
//!
//! A server's round-trip time is the time of its fastest recent health check. Load on the server or on this node makes
//! some checks slower, but only distance slows them all.

use std::collections::VecDeque;
use std::time::Duration;

use super::Servers;
use super::check::{Check, Role};

/// How many checks count as recent: those of about ten seconds.
const RECENT_CHECKS: usize = 20;
/// Fewer checks say little about distance, because a node is busy while it starts.
const ENOUGH_CHECKS: usize = 5;
/// A replica is distant if its round trip takes this much longer than the primary's. Zones of one region are 1 to 2 ms
/// apart, and regions 30 ms or more.
const DISTANT_BY: Duration = Duration::from_millis(20);

/// The times of a server's last successful checks. They outlast an outage, because the server stays where it is.
#[derive(Debug, Default)]
pub(super) struct RoundTrips(VecDeque<Duration>);

impl RoundTrips {
    pub(super) fn note(&mut self, time: Duration) {
        self.0.push_front(time);
        self.0.truncate(RECENT_CHECKS);
    }

    /// `None` if the server has never answered.
    pub(super) fn fastest(&self) -> Option<Duration> {
        self.0.iter().min().copied()
    }

    /// Whether this server is much farther away than a primary with this round-trip time.
    pub(super) fn is_distant(&self, primary: Option<Duration>) -> bool {
        self.0.len() >= ENOUGH_CHECKS
            && self.fastest().zip(primary).is_some_and(|(own, primary)| own > primary + DISTANT_BY)
    }
}

impl Servers {
    /// The round-trip time to the primary, or to the server that is about to become it. Zero if there is neither.
    pub fn round_trip(&self) -> Duration {
        let state = self.tracker.state();
        let is_candidate = |index: &usize| {
            let seen = &state.seen[*index];
            let is_primary = matches!(seen.check, Some(Ok(Check { role: Role::Primary { .. }, .. })));
            is_primary && seen.refused.is_none() && self.tracker.servers[*index].may_be_primary
        };
        let primary = state.current.or_else(|| (0..state.seen.len()).find(is_candidate));
        primary.and_then(|index| state.seen[index].round_trips.fastest()).unwrap_or_default()
    }

    /// The round-trip time to the farthest server that has answered.
    pub fn longest_round_trip(&self) -> Duration {
        self.tracker.state().seen.iter().filter_map(|seen| seen.round_trips.fastest()).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_distant_only_while_all_its_recent_checks_are_much_slower_than_the_primarys() {
        let ms = Duration::from_millis;
        let mut replica = RoundTrips::default();
        replica.note(ms(80));
        assert!(!replica.is_distant(Some(ms(1))));
        replica.note(ms(3));
        for _ in 0..RECENT_CHECKS {
            assert!(!replica.is_distant(Some(ms(1))));
            replica.note(ms(80));
        }
        assert!(replica.is_distant(Some(ms(1))));
        assert!(!replica.is_distant(Some(ms(70))));
        assert!(!replica.is_distant(None));
    }
}
