//! Bounds the log lines about events that repeat, such as failed requests: the first of each cause is logged at once,
//! then their count at each review, and at last their end.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use stint_model::values::timestamp::UnixMs;
use stint_ports::throttle::Throttle;
use tokio::time::Instant;

use crate::trouble::Episode;

/// The usual time between two reviews.
pub const REVIEW_EVERY: Duration = Duration::from_secs(10);
/// How many causes are counted separately at the same time. Usually there are far fewer.
pub const MAX_CAUSES: usize = 32;

/// The ongoing episodes, by their cause. `None` stands for all causes beyond [`MAX_CAUSES`].
#[derive(Debug)]
pub struct LogDeduplicator<C>(Mutex<HashMap<Option<C>, Repeats>>);

/// Events with the same cause, and no whole interval between two reviews without one.
#[derive(Debug, Default)]
struct Repeats {
    episode: Episode,
    unlogged: u64,
    /// Whether there was an event since the last review.
    is_ongoing: bool,
}

/// What to log about an episode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Review {
    /// There were this many events since the last line.
    Continues { more: u64 },
    /// There was none since the last review.
    Ended { count: u64, first_at: UnixMs, last_at: UnixMs },
}

impl<C> Default for LogDeduplicator<C> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<C: Clone + Eq + Hash> LogDeduplicator<C> {
    /// Counts an event. Returns whether it begins an episode, and so should be logged.
    pub fn begins(&self, cause: C) -> bool {
        let mut episodes = self.0.lock();
        let mut cause = Some(cause);
        if episodes.len() >= MAX_CAUSES && !episodes.contains_key(&cause) {
            cause = None;
        }
        let repeats = episodes.entry(cause).or_default();
        let is_first = repeats.episode.count == 0;
        repeats.episode.add(1);
        repeats.unlogged += u64::from(!is_first);
        repeats.is_ongoing = true;
        is_first
    }

    /// What has happened since the last review.
    pub fn review(&self) -> Vec<(Option<C>, Review)> {
        let mut reviews = Vec::new();
        self.0.lock().retain(|cause, repeats| {
            let Episode { count, first, last } = repeats.episode;
            if repeats.unlogged > 0 {
                reviews.push((cause.clone(), Review::Continues { more: std::mem::take(&mut repeats.unlogged) }));
            } else if !repeats.is_ongoing {
                reviews
                    .push((cause.clone(), Review::Ended { count, first_at: time_of(first), last_at: time_of(last) }));
            }
            std::mem::take(&mut repeats.is_ongoing)
        });
        reviews
    }
}

/// Limits a message that thousands of tasks may want to log at once, such as one for each namespace, to five lines a
/// minute. Unlike [`LogDeduplicator`], it needs no reviews.
#[derive(Debug, Default)]
pub struct LineLimit(Mutex<Throttle<()>>);

impl LineLimit {
    /// Calls `log` with the number of lines that were skipped before this one, unless the limit is reached at the
    /// monotonic time `now`. Returns whether it did.
    pub fn log(&self, now: Duration, log: impl FnOnce(Option<u64>)) -> bool {
        let Some(((), skipped)) = self.0.lock().pass(now, Some(())) else { return false };
        log(skipped);
        true
    }
}

#[expect(clippy::disallowed_methods, reason = "these times are read beside the log's own, which come from this clock")]
fn time_of(event: Instant) -> UnixMs {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    UnixMs::from_clock(milliseconds(now.saturating_sub(event.elapsed())))
}

/// A duration for a field such as `elapsed_ms`.
pub fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_event_of_each_cause_is_logged_until_it_has_ended() {
        let episodes = LogDeduplicator::default();
        assert_eq!(["database", "allocator", "database"].map(|cause| episodes.begins(cause)), [true, true, false]);
        assert_eq!(episodes.review(), [(Some("database"), Review::Continues { more: 1 })]);
        assert!(!episodes.begins("database"), "the episode continues");
        let reviews = episodes.review();
        assert!(reviews.iter().any(|it| matches!(it, (Some("allocator"), Review::Ended { count: 1, .. }))));
        let [(Some("database"), Review::Ended { count: 3, first_at, last_at })] = episodes.review()[..] else {
            panic!("the episode hasn't ended");
        };
        assert!(first_at <= last_at && last_at <= time_of(Instant::now()));
        assert!(episodes.begins("database"), "a new episode begins");
    }

    #[test]
    fn memory_is_bounded_however_many_causes_there_are() {
        let episodes = LogDeduplicator::default();
        assert_eq!((0..1000).filter(|cause| episodes.begins(*cause)).count(), MAX_CAUSES + 1);
        assert_eq!(episodes.review(), [(None, Review::Continues { more: 967 })]);
    }
}
