//! Knows which work a node drops because a shared limit is reached or a server fails. The diagnosis reports it.
//!
//! A loss is reported while it *goes on*: from the third second in which it occurs, until it hasn't occurred for a
//! minute. Data that is gone for good is reported at once.

use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, CounterFn};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::trouble::Episode;

const MIN_SECONDS: u32 = 3;

/// A kind of work that a node can drop. A caller's own limits cause no loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DroppedWork {
    /// Connections that were closed at `http.max_connections`.
    Connections,
    /// The same on the admin port, which users don't notice.
    AdminConnections,
    /// Attempts to accept a connection that failed, usually for lack of file descriptors.
    Accepts,
    /// Requests that were refused, because other callers had used up a limit of the node.
    Requests,
    /// Responses that were cut off, because their rest couldn't be read.
    Downloads,
    Clicks,
    /// Clicks that were counted without their referrer, country and so on.
    ClickDetails,
    /// Entries of the click stream that were unreadable or too old.
    ClickChunks,
    /// Times at which Redis had lost the click stream, with any clicks in it.
    ClickStreams,
    /// Optional writes to the audit log or to a link's history.
    Records,
    /// Writes to the shared cache that didn't fit into their queue.
    CacheWrites,
    /// Spans that didn't reach the collector of traces.
    Spans,
    /// Log lines that the reader of standard error didn't take.
    LogLines,
}

/// The recent losses of one node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct LossTracker(Arc<[Mutex<Option<Losses>>; DroppedWork::ALL.len()]>);

/// Losses of one kind, with less than a minute between them.
#[derive(Clone, Copy, Debug)]
struct Losses {
    episode: Episode,
    /// In how many seconds something was lost, and when the last of these seconds began.
    seconds: u32,
    last_second: Instant,
}

/// Raises metrics, and tells the tracker.
struct TrackedCounter {
    loss: DroppedWork,
    tracker: LossTracker,
    metrics: [Counter; 2],
}

impl DroppedWork {
    /// All kinds, the most important first.
    pub const ALL: [Self; 13] = [
        Self::Connections,
        Self::AdminConnections,
        Self::Accepts,
        Self::Requests,
        Self::Downloads,
        Self::Clicks,
        Self::ClickDetails,
        Self::ClickChunks,
        Self::ClickStreams,
        Self::Records,
        Self::CacheWrites,
        Self::Spans,
        Self::LogLines,
    ];

    /// The label `what` of `stint_dropped_total`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Connections => "connections",
            Self::AdminConnections => "admin-connections",
            Self::Accepts => "accepts",
            Self::Requests => "requests",
            Self::Downloads => "downloads",
            Self::Clicks => "clicks",
            Self::ClickDetails => "click-details",
            Self::ClickChunks => "click-chunks",
            Self::ClickStreams => "click-streams",
            Self::Records => "records",
            Self::CacheWrites => "cache-writes",
            Self::Spans => "spans",
            Self::LogLines => "log-lines",
        }
    }

    const fn is_reported_at_once(self) -> bool {
        matches!(self, Self::Clicks | Self::ClickDetails | Self::ClickChunks)
    }
}

impl LossTracker {
    /// A counter that records `loss` here, and also raises `metrics`.
    pub(crate) fn counter(&self, loss: DroppedWork, metrics: [Counter; 2]) -> Counter {
        Counter::from_arc(Arc::new(TrackedCounter { loss, tracker: self.clone(), metrics }))
    }

    /// The losses that go on, each with its count since it began.
    pub fn ongoing(&self) -> Vec<(DroppedWork, u64)> {
        let report = |loss: DroppedWork| {
            let Losses { episode, seconds, .. } = self.0[loss as usize].lock().filter(|it| it.episode.is_recent())?;
            (seconds >= MIN_SECONDS || loss.is_reported_at_once()).then_some((loss, episode.count))
        };
        DroppedWork::ALL.into_iter().filter_map(report).collect()
    }

    fn note(&self, loss: DroppedWork, count: u64) {
        let mut known = self.0[loss as usize].lock();
        known.take_if(|losses| !losses.episode.is_recent());
        let losses = known.get_or_insert_with(|| Losses {
            episode: Episode::default(),
            seconds: 1,
            last_second: Instant::now(),
        });
        losses.episode.add(count);
        if losses.last_second.elapsed() >= Duration::from_secs(1) {
            losses.seconds += 1;
            losses.last_second = Instant::now();
        }
    }
}

impl CounterFn for TrackedCounter {
    fn increment(&self, count: u64) {
        if count > 0 {
            self.metrics.iter().for_each(|metric| metric.increment(count));
            self.tracker.note(self.loss, count);
        }
    }

    fn absolute(&self, value: u64) {
        self.metrics.iter().for_each(|metric| metric.absolute(value));
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;
    use crate::metrics::Registry;

    #[tokio::test(start_paused = true)]
    async fn a_burst_is_reported_only_if_data_is_lost_and_each_report_ends_after_a_minute() {
        let registry = Registry::new().unwrap();
        let connections = registry.loss(DroppedWork::Connections);
        (0..50).for_each(|_| connections.increment(1));
        registry.loss(DroppedWork::Clicks).increment(7);
        registry.loss(DroppedWork::ClickChunks).increment(0);
        for _ in 0..2 {
            assert_eq!(registry.losses.ongoing(), [(DroppedWork::Clicks, 7)]);
            advance(Duration::from_secs(40)).await;
            connections.increment(1);
        }
        assert_eq!(registry.losses.ongoing(), [(DroppedWork::Connections, 52)]);
        advance(Duration::from_mins(1)).await;
        connections.increment(1);
        assert_eq!(registry.losses.ongoing(), []);
        assert!(registry.render().contains("stint_dropped_total{what=\"connections\"} 53"));
    }
}
