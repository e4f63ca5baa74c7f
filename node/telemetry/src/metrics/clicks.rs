//! Clicks: collected, sent and counted.

use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Gauge};
use parking_lot::Mutex;

use super::Registry;
use crate::failing::TaskMonitor;
use crate::losses::DroppedWork;

/// Metrics of counting clicks. All handles are registered at the start.
#[derive(Clone, Debug)]
pub struct ClickMetrics {
    /// `stint_clicks_total{outcome="collected"}`: taken from memory, to be sent.
    pub collected: Counter,
    /// `stint_clicks_total{outcome="shed"}`: dropped, because too much was waiting or the node had to stop.
    pub shed: Counter,
    /// See [`DroppedWork::ClickDetails`].
    pub without_details: Counter,
    /// See [`DroppedWork::ClickStreams`].
    pub lost_streams: Counter,
    /// `stint_clicks_total{outcome="counted"}`: added to the statistics by this node, whichever node collected them.
    pub counted: Counter,
    /// `stint_click_chunks_total{outcome="streamed"}`: chunks of click counts that were sent to Redis.
    pub streamed: Counter,
    /// `stint_click_chunks_total{outcome="direct"}`: written to the database without Redis.
    pub direct: Counter,
    /// `stint_click_chunks_total{outcome="consumed"}`: read from Redis and written to the database.
    pub consumed: Counter,
    /// `stint_click_chunks_total{outcome="damaged"}`: found in Redis unreadable and moved aside.
    pub damaged: Counter,
    /// `stint_click_chunks_total{outcome="stale"}`: chunks of clicks that were moved aside uncounted, because they are
    /// too old for the check for duplicates.
    pub stale: Counter,
    /// `stint_click_delay_seconds{stage="stream"}`: the age of the oldest entry in Redis.
    pub stream_delay: Delay,
    /// `stint_click_delay_seconds{stage="queue"}`: the age of the oldest batch in the database's queue.
    pub queue_delay: Delay,
    /// `stint_task_failures_total{task="click-counting"}`: failed attempts to add queued clicks to the statistics.
    pub counting: TaskMonitor,
    /// `stint_task_failures_total{task="click-cleanup"}`: failed attempts to delete old statistics.
    pub cleanup: TaskMonitor,
    pub streaming: TaskMonitor,
    pub consuming: TaskMonitor,
    pub queueing: TaskMonitor,
    pub salts: TaskMonitor,
    stream_entries: Gauge,
}

/// A gauge whose value can be read back.
#[derive(Clone, Debug)]
pub struct Delay {
    gauge: Gauge,
    latest: Arc<Mutex<Duration>>,
}

impl Delay {
    pub fn set(&self, delay: Duration) {
        self.gauge.set(delay);
        *self.latest.lock() = delay;
    }
}

impl ClickMetrics {
    /// How late the statistics are.
    pub fn delay(&self) -> Duration {
        Duration::max(*self.stream_delay.latest.lock(), *self.queue_delay.latest.lock())
    }

    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter(
            "stint_clicks_total",
            "Clicks, by outcome: `collected` in memory, `counted` in the database, or dropped (`shed`).",
        );
        registry.describe_counter(
            "stint_click_chunks_total",
            "Chunks of clicks, by outcome: sent to Redis (`streamed`), moved from Redis to the database \
             (`consumed`), sent to the database without Redis (`direct`), or not counted (`damaged`, `stale`).",
        );
        registry.describe_gauge(
            "stint_click_stream_entries",
            "Chunks of clicks that wait in Redis, updated once a second. NaN while Redis is unavailable.",
        );
        registry.describe_gauge(
            "stint_click_delay_seconds",
            "How late the statistics are: how long the oldest clicks have waited in Redis (`stream`), and in the \
             database (`queue`). Under load, up to 30 s are normal.",
        );
        let delay = |stage| Delay {
            gauge: registry.gauge("stint_click_delay_seconds", &[("stage", stage)]),
            latest: Arc::default(),
        };
        let clicks = |outcome| registry.counter("stint_clicks_total", &[("outcome", outcome)]);
        let chunks = |outcome| registry.counter("stint_click_chunks_total", &[("outcome", outcome)]);
        Self {
            collected: clicks("collected"),
            shed: registry.loss_also_in(DroppedWork::Clicks, clicks("shed")),
            without_details: registry.loss(DroppedWork::ClickDetails),
            lost_streams: registry.loss(DroppedWork::ClickStreams),
            counting: registry.task("click-counting", "count clicks"),
            cleanup: registry.task("click-cleanup", "delete old statistics"),
            streaming: registry.failures.monitor("send clicks to Redis"),
            consuming: registry.failures.monitor("move clicks from Redis to the database"),
            queueing: registry.failures.monitor("save clicks"),
            salts: registry.failures.monitor("read the salts of visitors"),
            counted: clicks("counted"),
            streamed: chunks("streamed"),
            direct: chunks("direct"),
            consumed: chunks("consumed"),
            damaged: registry.loss_also_in(DroppedWork::ClickChunks, chunks("damaged")),
            stale: registry.loss_also_in(DroppedWork::ClickChunks, chunks("stale")),
            stream_delay: delay("stream"),
            queue_delay: delay("queue"),
            stream_entries: registry.gauge("stint_click_stream_entries", &[]),
        }
    }

    /// `stint_click_stream_entries`: how many chunks of clicks wait in Redis. `None` if Redis didn't answer.
    pub fn set_stream_entries(&self, entries: Option<usize>) {
        let entries = entries.map(|entries| u32::try_from(entries).unwrap_or(u32::MAX));
        self.stream_entries.set(entries.map_or(f64::NAN, f64::from));
    }
}
