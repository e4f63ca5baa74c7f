//! The task that gets clicks out of the node's memory. Ten times a second, it moves the collected visits into the
//! aggregator, packs the counts into numbered *chunks*, and sends these to the Redis stream. If that fails, it writes
//! them to the database, and if that fails too, it keeps them in memory and retries.
//!
//! A send that times out may still have arrived. So a chunk never changes and keeps its ID, however often and wherever
//! it is sent, and the database ignores an ID that it already has. It follows that no further clicks can be merged into
//! a chunk. So chunks are built only when there is room to send them. Until then, clicks wait in the
//! [`ClickAggregator`], where more clicks on the same link take little more memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use stint_model::links::ports::click_queue::{ChunkId, ClickChunk};
use stint_model::ports::error_chain::Chain;
use stint_telemetry::metrics::ClickMetrics;
use stint_telemetry::trouble::Outage;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::ClickOptions;
use super::aggregator::ClickAggregator;
use super::chunks::{MAX_COST, divide};
use super::collector::Collector;
use super::entry::encode;
use super::redis_stream::ClickStream;
use super::writer::Writer;

/// The backoff after Redis has failed. Meanwhile, clicks go straight to the database.
const STREAM_PAUSE: Duration = Duration::from_secs(1);
/// How often a node that is stopping says how many clicks are left.
const REPORT_EVERY: Duration = Duration::from_secs(2);
/// How many chunks are sent in one call of Redis.
const CHUNKS_AT_ONCE: usize = 8;

/// Counts visits, and sends the counts.
#[derive(Debug)]
pub(super) struct Sender {
    pub(super) collector: Arc<Collector>,
    pub(super) aggregator: ClickAggregator,
    pub(super) delivery: Delivery,
    pub(super) options: ClickOptions,
}

/// Sends chunks to Redis or the database.
#[derive(Debug)]
pub(super) struct Delivery {
    process: u128,
    last_seq: u64,
    stream: Option<ClickStream>,
    /// Set while the database works, but this node's consumer can't keep up with the stream.
    is_stream_behind: Arc<AtomicBool>,
    /// Buffers all chunks of clicks until they are delivered, whether to the database or to the Redis stream.
    writer: Writer<()>,
    metrics: ClickMetrics,
    stream_paused_until: Option<Instant>,
    outage: Outage,
}

impl Sender {
    /// Sends clicks until `stop` is cancelled, and then the last ones that were collected.
    pub(super) async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.aggregator.prepare()).await;
        let mut rest = self.options.send_every;
        while stop.run_until_cancelled(pause(&self.collector, rest)).await.is_some() && !stop.is_cancelled() {
            self.aggregator.collect(&self.collector).await;
            let has_sent = self.send_and_collect().await;
            rest = if has_sent && self.has_more() { Duration::ZERO } else { self.options.send_every };
        }
        self.aggregator.collect(&self.collector).await;
        self.send_the_rest().await;
    }

    /// How many clicks by people are only in this node's memory.
    fn waiting(&self) -> u64 {
        self.aggregator.clicks() + self.delivery.writer.chunks().map(ClickChunk::clicks).sum::<u64>()
    }

    fn has_more(&self) -> bool {
        !self.aggregator.is_empty() || self.delivery.writer.chunks().next().is_some()
    }

    /// Sends one batch of chunks, and returns whether any were accepted.
    ///
    /// A send can hang for seconds, and the collector drops visits once its buffers are full. So this keeps moving them
    /// into the aggregator while it waits.
    async fn send_and_collect(&mut self) -> bool {
        let to_stream = self.delivery.can_stream() && !self.delivery.should_bypass_stream();
        self.delivery.take_chunks(&mut self.aggregator, to_stream);
        let mut delivering = std::pin::pin!(self.delivery.deliver(to_stream));
        loop {
            tokio::select! {
                biased;
                has_sent = &mut delivering => return has_sent,
                () = pause(&self.collector, self.options.send_every) => self.aggregator.collect(&self.collector).await,
            }
        }
    }

    /// Returns when Redis or the database has taken all clicks, or when both have failed for long enough.
    async fn send_the_rest(&mut self) {
        let mut give_up_at = None;
        let mut report_at = Instant::now() + REPORT_EVERY;
        while self.has_more() {
            if Instant::now() >= report_at {
                report_at = Instant::now() + REPORT_EVERY;
                let waiting = self.waiting();
                tracing::warn!(waiting, "counting the last clicks; those left after http.shutdown_deadline are lost");
            }
            let to_stream = self.delivery.can_stream();
            self.delivery.take_chunks(&mut self.aggregator, to_stream);
            if self.delivery.deliver(to_stream).await {
                continue;
            }
            // The patience runs from the first failure, so that a long backlog alone doesn't use it up.
            let now = Instant::now();
            let deadline = *give_up_at.get_or_insert(now + self.options.stop_patience);
            if now >= deadline {
                let lost = self.waiting();
                self.delivery.metrics.shed.increment(lost);
                tracing::error!(lost, "the last clicks are lost: neither Redis nor the database accepted them");
                return;
            }
            sleep(self.options.send_every).await;
        }
    }
}

/// Waits for some time, or until many visits have been collected.
async fn pause(collector: &Collector, time: Duration) {
    tokio::select! {
        () = sleep(time) => {}
        () = collector.half_full() => {}
    }
}

impl Delivery {
    pub(super) fn new(
        process: u128,
        stream: Option<ClickStream>,
        is_stream_behind: Arc<AtomicBool>,
        writer: Writer<()>,
        metrics: ClickMetrics,
    ) -> Self {
        Self {
            process,
            last_seq: 0,
            stream,
            is_stream_behind,
            writer,
            metrics,
            stream_paused_until: None,
            outage: Outage::default(),
        }
    }

    fn can_stream(&self) -> bool {
        self.stream.is_some() && self.stream_paused_until.is_none_or(|until| until <= Instant::now())
    }

    /// Whether to write straight to the database because the stream has a backlog. The stream is FIFO, so all owners'
    /// clicks would wait behind the busiest owner's, whereas the aggregator serves the owners in turn.
    ///
    /// The bypass is suspended while there are chunks whose write to the database has failed. They may exist only in
    /// this node's memory, and would be lost with it, so the next send offers them to the stream first. Once they are
    /// delivered, the bypass resumes if the stream is still behind.
    fn should_bypass_stream(&self) -> bool {
        self.is_stream_behind.load(Ordering::Relaxed) && self.writer.failed().len() == 0
    }

    /// Packs buffered click counts into chunks: enough for one call of Redis or one transaction.
    fn take_chunks(&mut self, aggregator: &mut ClickAggregator, to_stream: bool) {
        let is_idle = self.writer.chunks().next().is_none();
        let room = if to_stream && is_idle { CHUNKS_AT_ONCE * MAX_COST } else { self.writer.room() };
        for counts in divide(aggregator.take(room)) {
            self.last_seq += 1;
            let chunk = ClickChunk { id: ChunkId { process: self.process, seq: self.last_seq }, counts };
            self.metrics.collected.increment(chunk.clicks());
            self.writer.push((), chunk);
        }
    }

    /// Returns whether Redis or the database has taken some chunks.
    async fn deliver(&mut self, to_stream: bool) -> bool {
        let has_delivered = (to_stream && self.send_to_stream().await) || self.write_to_store().await;
        if has_delivered {
            self.metrics.queueing.succeeded();
        }
        has_delivered
    }

    /// Sends chunks to the Redis stream. Returns whether that succeeded. After a failure, they may still have arrived.
    async fn send_to_stream(&mut self) -> bool {
        let (ids, entries): (Vec<ChunkId>, Vec<Vec<u8>>) =
            self.writer.chunks().take(CHUNKS_AT_ONCE).map(|chunk| (chunk.id, encode(chunk))).unzip();
        let Some(stream) = &self.stream else { return false };
        if ids.is_empty() {
            return false;
        }
        let outcome = stream.add(&entries).await;
        self.metrics.streaming.note(&outcome);
        match outcome {
            Ok(()) => {
                self.writer.retain(|(), id| !ids.contains(&id));
                self.metrics.streamed.increment(ids.len() as u64);
                if self.stream_paused_until.take().is_some() {
                    tracing::info!("clicks go through Redis again");
                }
                true
            }
            Err(error) => {
                if self.stream_paused_until.is_none() {
                    tracing::warn!(error = %Chain(&error), "could not send clicks to Redis; using the database");
                }
                self.stream_paused_until = Some(Instant::now() + STREAM_PAUSE);
                false
            }
        }
    }

    /// Writes chunks to the database. Returns whether any were written. After a failure, they may still be committed.
    async fn write_to_store(&mut self) -> bool {
        match self.writer.write().await {
            Ok(written) => {
                self.metrics.direct.increment(written.len() as u64);
                let has_recovered = !written.is_empty() && self.writer.failed().len() == 0;
                if has_recovered && self.outage.ends() {
                    tracing::info!("clicks are written again");
                }
                !written.is_empty()
            }
            Err(error) => {
                self.metrics.queueing.failed(&error);
                if self.outage.begins() {
                    tracing::warn!(error = %Chain(&error), "could not write clicks; keeping them in memory");
                }
                false
            }
        }
    }
}
