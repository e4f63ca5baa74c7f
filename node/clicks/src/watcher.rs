//! Wakes the consumer when the stream has entries, and keeps the metrics for their number and age up to date.
//!
//! An empty stream has nothing to read or to take over. So a node doesn't poll it, but waits for its first entry with a
//! blocking `XREAD`. That takes no entry from the group, so none is left behind if the node stops or dies meanwhile.
//! If Redis refuses this command, the node polls the stream's length instead.

use std::time::Duration;

use redis::RedisError;
use stint_telemetry::metrics::ClickMetrics;
use tokio::time::{Instant, sleep};

use super::redis_stream::{ClickStream, Position};
use stint_redis::server::{Connection, PAUSE_AFTER_REFUSAL, Refusal};

/// How often the age of the oldest entry is read. That is expensive, because `XINFO STREAM` returns two whole entries.
const AGE_READ_EVERY: Duration = Duration::from_secs(5);
/// How often a stream that has entries is checked. A node also wakes its consumer when it adds entries.
const CHECKED_EVERY: Duration = Duration::from_millis(500);
/// How long one blocking read waits. Proxies often close connections that are silent for a minute.
const BLOCKED_FOR: Duration = Duration::from_secs(30);
/// The pause between two blocking reads.
const BETWEEN_READS: Duration = Duration::from_millis(100);

/// Watches the stream for one node.
#[derive(Debug)]
pub(super) struct Watcher {
    stream: ClickStream,
    metrics: ClickMetrics,
    /// A dedicated connection for blocking reads, which would stall the shared connection. The number is the shared
    /// connection's generation at the time of opening: after a reconnect, the server may be a different one.
    blocking: Option<(Connection, u64)>,
    /// When a blocking read may be tried again after one has failed.
    next_wait: Instant,
    /// The newest entry, and when this node first saw it.
    newest: (Position, Instant),
    next_age: Instant,
}

impl Watcher {
    pub(super) fn new(stream: ClickStream, metrics: ClickMetrics) -> Self {
        Self {
            stream,
            metrics,
            blocking: None,
            next_wait: Instant::now(),
            newest: (Position::default(), Instant::now()),
            next_age: Instant::now(),
        }
    }

    /// Watches the stream, updates its metrics, and wakes the consumer. Never returns.
    pub(super) async fn run(mut self) {
        loop {
            let length = self.stream.length().await;
            self.metrics.set_stream_entries(length.as_ref().ok().copied());
            self.measure_age(matches!(length, Ok(1..))).await;
            // The consumer is woken after errors too. If the server has become a replica, its read is the first
            // command that fails and makes the node reconnect.
            match length {
                Ok(0) if Instant::now() < self.next_wait => {}
                Ok(0) => {
                    self.wait().await;
                    self.stream.wake_consumer();
                }
                _ => self.stream.wake_consumer(),
            }
            let is_refused = length.is_err_and(|error| Refusal::of(&error).is_some());
            sleep(if is_refused { PAUSE_AFTER_REFUSAL } else { CHECKED_EVERY }).await;
        }
    }

    async fn measure_age(&mut self, has_entries: bool) {
        if !has_entries {
            self.metrics.stream_delay.set(Duration::ZERO);
        } else if Instant::now() >= self.next_age {
            self.next_age = Instant::now() + AGE_READ_EVERY;
            let extent = self.stream.extent().await.ok().flatten();
            let age = extent.map_or(Duration::ZERO, |extent| self.age(*extent.start(), *extent.end()));
            self.metrics.stream_delay.set(age);
        }
    }

    /// The age of the oldest entry. It never compares Redis's clock with the node's, so clock skew doesn't matter.
    fn age(&mut self, oldest: Position, newest: Position) -> Duration {
        if self.newest.0 != newest {
            self.newest = (newest, Instant::now());
        }
        Duration::from_millis(newest.unix_ms.saturating_sub(oldest.unix_ms)) + self.newest.1.elapsed()
    }

    /// Waits until the stream has an entry, the blocking read fails, or the connection to Redis changes.
    async fn wait(&mut self) {
        let mut state = self.stream.server().watch();
        tokio::select! {
            waited = self.wait_for_entry() => {
                if let Err(error) = waited {
                    tracing::debug!(%error, "can't wait for clicks in Redis; polling the stream");
                    self.stream.server().report_refusal(&error);
                    self.next_wait = Instant::now() + PAUSE_AFTER_REFUSAL;
                }
            }
            // Redis hangs, or another server has replaced it.
            _ = state.changed() => {}
        }
    }

    /// Blocks until the stream has an entry. The connection is reused only after success, because otherwise a read may
    /// still be blocking it.
    async fn wait_for_entry(&mut self) -> Result<(), RedisError> {
        let generation = self.stream.server().generation();
        let mut connection = match self.blocking.take() {
            Some((connection, opened_in)) if opened_in == generation => connection,
            _ => self.stream.server().open_blocking(BLOCKED_FOR).await?,
        };
        while !self.stream.has_entry_within(&mut connection, BLOCKED_FOR).await? {
            // Avoids a busy loop if a proxy ignores `BLOCK` and answers at once.
            sleep(BETWEEN_READS).await;
        }
        self.blocking = Some((connection, generation));
        Ok(())
    }
}
