//! Logs when another member stops answering this member's polls, and when it is back.

use std::collections::BTreeMap;
use std::time::Duration;

use super::START_PATIENCE;
use crate::ports::throttle::Throttle;
use crate::time::milliseconds;
use crate::types::NodeId;

/// A member is silent after this many polls without an answer, which span at least [`SILENT_AFTER`]. Time alone isn't
/// enough, because this process may have stood still.
const MISSED_POLLS: u32 = 3;
const SILENT_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(in crate::group) struct SilenceLog(BTreeMap<NodeId, Watched>);

#[derive(Debug)]
struct Watched {
    /// The time of the last answer, or else of the first poll.
    since: Duration,
    has_answered: bool,
    missed: u32,
    is_silent: bool,
    throttle: Throttle<(bool, Duration)>,
}

impl SilenceLog {
    /// Notes which of the other members have answered a poll, at the monotonic time `now`.
    pub(in crate::group) fn observe(&mut self, now: Duration, answered: &BTreeMap<NodeId, bool>) {
        self.0.retain(|member, _| answered.contains_key(member));
        for (&member, &has_answered) in answered {
            let watched = self.0.entry(member).or_insert_with(|| Watched::new(now));
            let change = watched.change(now, has_answered);
            let Some(((is_silent, silence), skipped)) = watched.throttle.pass(now, change) else { continue };
            let silent_ms = milliseconds(silence);
            if is_silent {
                tracing::warn!(member, silent_ms, skipped, "member {member} doesn't answer this member's calls");
            } else {
                tracing::info!(member, silent_ms, skipped, "member {member} answers again");
            }
        }
    }
}

impl Watched {
    fn new(since: Duration) -> Self {
        Self { since, has_answered: false, missed: 0, is_silent: false, throttle: Throttle::default() }
    }

    /// Whether the member is silent, and for how long it hasn't answered, if the former has changed.
    fn change(&mut self, now: Duration, has_answered: bool) -> Option<(bool, Duration)> {
        let silence = now.saturating_sub(self.since);
        if has_answered {
            self.since = now;
            self.has_answered = true;
        }
        self.missed = if has_answered { 0 } else { self.missed.saturating_add(1) };
        let patience = if self.has_answered { SILENT_AFTER } else { START_PATIENCE };
        let is_silent = self.missed >= MISSED_POLLS && silence >= patience;
        (std::mem::replace(&mut self.is_silent, is_silent) != is_silent).then_some((is_silent, silence))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_is_still_starting_or_misses_one_poll_is_not_silent() {
        let mut member = Watched::new(Duration::ZERO);
        let mut poll = |second, has_answered| {
            member
                .change(Duration::from_secs(second), has_answered)
                .map(|(is_silent, time)| (is_silent, time.as_secs()))
        };
        assert!((0..9).all(|second| poll(second, false).is_none()));
        assert_eq!([poll(9, true), poll(30, false), poll(31, true)], [None; 3]);
        assert_eq!([32, 33, 34, 35].map(|second| poll(second, false)), [None, None, Some((true, 3)), None]);
        assert_eq!(poll(41, true), Some((false, 10)));
    }
}
