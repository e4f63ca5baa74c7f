//! Measures how far replicas are behind the primary, and whether they are ahead of it.
//!
//! A replica's lag begins when this node first sees the primary ahead of what the replica has replayed. So the clocks
//! of other machines don't matter, and an idle primary causes no lag. While the primary is down, the lag doesn't grow.
//! A node that has just started has no such history, and asks the replica how old its last transaction is.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use super::check::Progress;
use super::record::TimelineRecord;

/// How many WAL positions of the primary are remembered. With two checks a second, they cover more than eight minutes
/// of steady writing.
const REMEMBERED: usize = 1_024;

/// The primary's recent WAL positions, in rising order, each with the time when this node first saw it.
#[derive(Debug, Default)]
pub(super) struct History {
    passed: VecDeque<(Instant, u64)>,
    /// When the primary was last seen, even if its position hadn't changed.
    seen: Option<Instant>,
    /// Whether the history begins at this node's start, so that a replica may have been lagging before the first entry.
    cold: bool,
}

/// Since when a replica has been behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Behind {
    since: Instant,
    /// The lag that the replica already had at the time `since`.
    before: Duration,
}

/// The result of measuring a replica.
#[derive(Debug)]
pub(super) struct MeasuredLag {
    /// Since when the replica has been behind. `None` if it has caught up.
    pub(super) behind: Option<Behind>,
    pub(super) lag: Duration,
}

/// The current or last primary, as replicas are compared with it.
#[derive(Debug)]
pub(super) struct PrimaryView<'a> {
    /// The primary's recent WAL positions.
    pub(super) history: &'a History,
    /// The end of the measured time: now, or when the primary was last seen if it is down.
    pub(super) until: Instant,
    /// The timeline that Postgres reports for the primary, or for the last one.
    pub(super) pg_timeline: Option<u32>,
    /// The timeline record of that primary.
    pub(super) record: TimelineRecord,
    pub(super) has_primary: bool,
    /// The maximum lag of a replica that is read.
    pub(super) limit: Duration,
}

impl History {
    /// Clears the WAL positions, when the node gets its first primary or the timeline changes.
    pub(super) fn restart(&mut self) {
        let cold = self.seen.is_none();
        *self = Self { cold, ..Self::default() };
    }

    /// Records the WAL position of the primary.
    pub(super) fn note(&mut self, at: Instant, position: u64) {
        self.seen = Some(at);
        if self.passed.back().is_none_or(|(_, last)| *last < position) {
            self.passed.push_back((at, position));
            if self.passed.len() > REMEMBERED {
                self.passed.pop_front();
                self.cold = false;
            }
        }
    }

    /// The last WAL position of the primary.
    pub(super) fn position(&self) -> Option<u64> {
        self.passed.back().map(|(_, position)| *position)
    }

    /// When the primary was last seen.
    pub(super) const fn seen(&self) -> Option<Instant> {
        self.seen
    }

    /// Since when a replica with this progress has been behind, if it is. `was` is the previous result.
    fn behind(&self, progress: &Progress, was: Option<Behind>, unknown: Duration) -> Option<Behind> {
        let at = self.passed.partition_point(|(_, position)| *position <= progress.replayed);
        let (since, _) = *self.passed.get(at)?;
        if at > 0 {
            return Some(Behind { since, before: Duration::ZERO });
        }
        // The replica is behind all remembered WAL positions. A node that has just started asks the replica how old its
        // data is.
        let before = if self.cold { progress.replay_age.unwrap_or(unknown) } else { Duration::ZERO };
        // The previous result can reach back further than the history, so it usually stays. But if it began later, the
        // replica was further on then: it has been rewound, or its address now leads to a replica that lags more.
        match was {
            Some(was) if was.since <= since => Some(was),
            _ => Some(Behind { since, before }),
        }
    }
}

impl Behind {
    fn until(self, moment: Instant) -> Duration {
        moment.saturating_duration_since(self.since) + self.before
    }
}

impl PrimaryView<'_> {
    /// The lag of a replica, from the result of a check.
    pub(super) fn lag(&self, progress: &Progress, was: Option<Behind>) -> MeasuredLag {
        if self.history.seen.is_none() {
            return MeasuredLag { behind: None, lag: reported_lag(progress) };
        }
        // If the lag is unknown, the replica counts as too far behind.
        let behind = self.history.behind(progress, was, self.limit + Duration::from_secs(1));
        MeasuredLag { behind, lag: behind.map_or(Duration::ZERO, |behind| behind.until(self.until)) }
    }

    /// Whether a replica has replayed more than the primary had written at a later check. An earlier check proves
    /// nothing, because the primary may have written more since.
    pub(super) fn is_ahead(&self, answered_at: Instant, progress: &Progress) -> bool {
        self.history.position().is_some_and(|primary| progress.replayed > primary)
            && self.history.seen.is_some_and(|seen| seen > answered_at)
    }
}

/// The lag that a replica reports itself, for a node that has never seen the primary.
fn reported_lag(progress: &Progress) -> Duration {
    let has_more = progress.received.is_some_and(|received| received > progress.replayed);
    if has_more { progress.replay_age.unwrap_or_default() } else { Duration::ZERO }
}

#[cfg(test)]
mod tests;
