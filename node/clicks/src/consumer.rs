//! Moves chunks of click counts from the Redis stream, to which all nodes send them, into the database's queue.
//!
//! The nodes read the stream as one consumer group, so Redis gives each entry to one node, and lists it as *pending*
//! until that node acknowledges it. A node reads some entries, appends their chunks to the queue, and removes the
//! entries after the commit. If an entry stays pending for `claim_after`, any node claims it and does the same.
//!
//! **Invariant: an entry is removed only after its chunk is committed**, and a repeated chunk is recognized by its
//! number. So a node may die or forget an entry at any moment: it stays in the stream, and a node takes it over.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use redis::RedisError;
use stint_model::links::ports::click_queue::ClickChunk;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::values::timestamp::UnixMs;
use stint_redis::server::PAUSE_AFTER_REFUSAL;
use stint_tasks::batch::batch_size::BatchSize;
use stint_telemetry::metrics::ClickMetrics;
use stint_telemetry::trouble::Outage;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::ClickOptions;
use super::entry::{Unreadable, decode};
use super::redis_stream::{ClickStream, Entry};
use super::writer::{WriteError, Writer};

/// How often a node without the counting lease reads the stream, in case the lease holder can't reach Redis. Normally
/// the lease holder does the reading, so that more nodes don't cause more transactions.
const STANDBY_PAUSE: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// How many entries are read at a time. Their sizes aren't known before, and Redis must answer within 250 ms.
const ENTRIES: BatchSize = BatchSize::new(8, 64, Duration::from_millis(80)).at_least(8);
/// The consumer counts as lagging once it has had a backlog for this long.
const BEHIND_AFTER: Duration = Duration::from_millis(300);
/// How long entries in an unknown format are left to newer nodes. Upgrading all nodes takes less time.
const LEFT_TO_NEWER_NODES: Duration = Duration::from_hours(1);
/// Older stream entries aren't counted: the database may soon forget their chunk IDs, and then can't detect duplicates.
const STALE_AFTER: Duration = Duration::from_hours(6 * 24);
/// How long a consumer must be idle before it is removed from the Redis consumer group.
const CONSUMER_FORGOTTEN_AFTER: Duration = Duration::from_hours(24);
const CONSUMERS_CHECKED_EVERY: Duration = Duration::from_hours(1);

/// Moves click counts from the Redis stream to the database.
#[derive(Debug)]
pub(super) struct Consumer {
    stream: ClickStream,
    /// Writes chunks to the database. Each chunk is labelled with the ID of its stream entry.
    writer: Writer<String>,
    clock: RetentionClock,
    /// Set while the database works but this consumer lags. The sender then bypasses the stream.
    is_behind: Arc<AtomicBool>,
    metrics: ClickMetrics,
    options: ClickOptions,
    entries: BatchSize,
    /// Entries that were read, and are decoded when the writer has room.
    packed: VecDeque<Entry>,
    /// Whether the last read got as many entries as it asked for.
    was_read_full: bool,
    /// The IDs of the stream entries that are being written to the database, each with the time when that began.
    open: HashMap<String, Instant>,
    group_created: bool,
    claim_cursor: String,
    /// The cursor for rereading this consumer's pending entries. Set after a failed read, because Redis may have
    /// assigned entries to this node in a reply that was lost.
    held_cursor: Option<String>,
    next_claim: Instant,
    next_check: Instant,
    outage: Outage,
}

/// Entries that can be removed from the stream.
#[derive(Debug, Default)]
struct Finished {
    ids: Vec<String>,
    aside: Vec<Entry>,
    consumed: u64,
    damaged: u64,
    stale: u64,
}

/// Why a batch failed.
#[derive(Debug, thiserror::Error)]
enum BatchError {
    #[error("the click stream can't be read")]
    Redis(#[from] RedisError),
    #[error(transparent)]
    Write(#[from] WriteError),
}

/// What to do with an entry.
enum Verdict {
    Count(ClickChunk),
    /// Another node has already processed and deleted the entry.
    Settled,
    /// Leave the entry in the stream: its format is too new for this node.
    Leave,
    Damaged,
    Stale,
}

impl Consumer {
    pub(super) fn new(
        stream: ClickStream,
        writer: Writer<String>,
        clock: RetentionClock,
        is_behind: Arc<AtomicBool>,
        metrics: ClickMetrics,
        options: ClickOptions,
    ) -> Self {
        let now = Instant::now();
        Self {
            stream,
            writer,
            clock,
            is_behind,
            metrics,
            options,
            entries: ENTRIES,
            packed: VecDeque::new(),
            was_read_full: false,
            open: HashMap::new(),
            group_created: false,
            claim_cursor: "0-0".to_owned(),
            held_cursor: None,
            next_claim: now,
            next_check: now,
            outage: Outage::default(),
        }
    }

    /// Consumes the stream until `stop` is cancelled. Another node then claims the unacknowledged entries.
    pub(super) async fn run(mut self, mut is_standing_by: watch::Receiver<bool>, stop: CancellationToken) {
        let mut caught_up_at = Instant::now();
        while !stop.is_cancelled() {
            let outcome = self.process_batch().await;
            self.log_outcome(outcome.as_ref().err());
            let has_more = matches!(outcome, Ok(true));
            self.is_behind.store(has_more && caught_up_at.elapsed() >= BEHIND_AFTER, Ordering::Relaxed);
            if has_more {
                continue;
            }
            stop.run_until_cancelled(self.rest(outcome.is_err(), &mut is_standing_by)).await;
            caught_up_at = Instant::now();
        }
    }

    /// Pauses after a batch. If this node holds no entries, it then waits until the stream may have some.
    ///
    /// A failed batch is repeated even if the stream stays empty. Otherwise, the doctor and the log would still report
    /// the failure after Redis has recovered.
    async fn rest(&self, has_failed: bool, is_standing_by: &mut watch::Receiver<bool>) {
        sleep(if has_failed { RETRY_AFTER } else { self.options.poll_every }).await;
        if !self.open.is_empty() || !self.packed.is_empty() {
            return;
        }
        drop(timeout(STANDBY_PAUSE, is_standing_by.wait_for(|is_standing_by| !is_standing_by)).await);
        if has_failed {
            // Redis may have refused the command, so the node repeats it no sooner than other refused commands.
            drop(timeout(PAUSE_AFTER_REFUSAL, self.stream.woken()).await);
        } else {
            self.stream.woken().await;
        }
    }

    /// Reads one batch of entries, writes it to the database, and acknowledges it. Returns whether more work is
    /// waiting.
    ///
    /// Each step runs even if the one before has failed, and the errors are returned only at the end. So entries that
    /// were read earlier are written although Redis is down, and damaged or stale ones removed although a write fails.
    async fn process_batch(&mut self) -> Result<bool, BatchError> {
        self.release_failed();
        let read = self.read().await;
        let mut finished = Finished::default();
        let counted = self.count(&mut finished).await;
        self.settle(finished).await?;
        let has_counted = counted?;
        read?;
        let has_entries = self.was_read_full || !self.packed.is_empty();
        let has_work = self.writer.has_untried() || (has_entries && self.writer.room() > 0);
        Ok(has_work || (has_counted && self.writer.failed().len() > 0))
    }

    /// Stops retrying entries that still fail after `claim_after`. They stay in the stream, where any node can claim
    /// them.
    fn release_failed(&mut self) {
        let before = self.open.len();
        for id in self.writer.failed() {
            if self.open.get(id).is_some_and(|since| since.elapsed() >= self.options.claim_after) {
                self.open.remove(id);
            }
        }
        if self.open.len() < before {
            self.writer.retain(|id, _| self.open.contains_key(id));
        }
    }

    /// Reads entries, unless enough are waiting.
    async fn read(&mut self) -> Result<(), RedisError> {
        if !self.packed.is_empty() || self.writer.room() == 0 {
            return Ok(());
        }
        if !self.group_created {
            self.stream.create_group().await?;
            self.group_created = true;
        }
        let count = self.entries.size();
        let started = Instant::now();
        let entries = match self.next_entries(count).await {
            Ok(entries) => entries,
            Err(error) => {
                self.entries.failed();
                // Perhaps only the reply was lost. Its entries are then pending for this node, and Redis won't return
                // them as new ones again.
                self.held_cursor = Some("0".to_owned());
                // Redis may also have lost its data, including the group.
                self.group_created = false;
                return Err(error);
            }
        };
        self.entries.succeeded(entries.len(), started.elapsed());
        self.packed = entries.into();
        self.was_read_full = self.packed.len() >= count;
        Ok(())
    }

    async fn next_entries(&mut self, count: usize) -> Result<Vec<Entry>, RedisError> {
        let mut entries = self.old_entries(count).await?;
        if entries.len() < count {
            entries.extend(self.stream.read(count - entries.len(), None).await?);
        }
        Ok(entries)
    }

    /// Fetches pending entries: this node's own after a lost reply, or entries that any node has left unacknowledged
    /// for too long.
    async fn old_entries(&mut self, count: usize) -> Result<Vec<Entry>, RedisError> {
        let now = Instant::now();
        if now >= self.next_check {
            self.next_check = now + CONSUMERS_CHECKED_EVERY;
            self.stream.forget_consumers(CONSUMER_FORGOTTEN_AFTER).await?;
        }
        if let Some(cursor) = self.held_cursor.take() {
            let entries = self.stream.read(count, Some(&cursor)).await?;
            if let Some(last) = entries.last() {
                self.held_cursor = Some(last.id.clone());
                return Ok(entries);
            }
        }
        if now >= self.next_claim {
            let (cursor, entries) = self.stream.claim(self.options.claim_after, &self.claim_cursor, count).await?;
            // `XAUTOCLAIM` returns this cursor when it has gone through all pending entries.
            if cursor == "0-0" {
                self.next_claim = now + self.options.claim_after / 3;
            }
            self.claim_cursor = cursor;
            return Ok(entries);
        }
        Ok(Vec::new())
    }

    /// Writes one batch of chunks to the database's queue. Returns whether anything was written.
    async fn count(&mut self, finished: &mut Finished) -> Result<bool, WriteError> {
        while self.writer.room() > 0
            && let Some(entry) = self.packed.pop_front()
        {
            // `XAUTOCLAIM` can return entries that this node is already writing.
            if !self.open.contains_key(&entry.id) {
                self.unpack(entry, finished);
            }
        }
        let written = self.writer.write().await?;
        for id in &written {
            if self.open.remove(id).is_some() {
                finished.consumed += 1;
                finished.ids.push(id.clone());
            }
        }
        Ok(!written.is_empty())
    }

    /// Decodes a stream entry, and queues its clicks for the database. If it has nothing to count, adds it to
    /// `finished`.
    fn unpack(&mut self, entry: Entry, finished: &mut Finished) {
        let Some(now) = self.clock.agreed() else {
            // Without the database's time, this node can't tell whether the entry is stale. It stays in the stream.
            return;
        };
        match judge(&entry, now) {
            Verdict::Leave => return,
            Verdict::Settled => {}
            Verdict::Count(chunk) => {
                self.open.insert(entry.id.clone(), Instant::now());
                return self.writer.push(entry.id, chunk);
            }
            Verdict::Damaged => {
                finished.damaged += 1;
                finished.aside.push(entry.clone());
            }
            Verdict::Stale => {
                finished.stale += 1;
                finished.aside.push(entry.clone());
            }
        }
        finished.ids.push(entry.id);
    }

    async fn settle(&self, Finished { ids, aside, consumed, damaged, stale }: Finished) -> Result<(), RedisError> {
        self.stream.settle(&ids, &aside).await?;
        self.metrics.consumed.increment(consumed);
        self.metrics.damaged.increment(damaged);
        self.metrics.stale.increment(stale);
        if damaged + stale > 0 {
            tracing::warn!(damaged, stale, "chunks of clicks were not counted, but moved to `stint:clicks:aside`");
        }
        Ok(())
    }

    fn log_outcome(&mut self, error: Option<&BatchError>) {
        let is_failing = error.is_some() || self.writer.failed().len() > 0;
        match error {
            Some(error) => self.metrics.consuming.failed(error),
            None if is_failing => {}
            None => self.metrics.consuming.succeeded(),
        }
        let has_changed = if is_failing { self.outage.begins() } else { self.outage.ends() };
        match (has_changed, error) {
            (_, Some(BatchError::Redis(error))) if error.code() == Some("NOGROUP") => {
                self.metrics.lost_streams.increment(1);
                tracing::warn!("Redis has lost its data: any clicks that were waiting there are not counted");
            }
            (true, Some(error)) => {
                tracing::warn!(error = %Chain(error), "could not move clicks from Redis to the database; trying again");
            }
            (true, None) if !is_failing => tracing::info!("clicks are moved from Redis to the database again"),
            _ => {}
        }
    }
}

fn judge(entry: &Entry, now: UnixMs) -> Verdict {
    if entry.deleted {
        return Verdict::Settled;
    }
    let (Some(bytes), Some(sent_at)) = (&entry.bytes, entry.sent_at) else { return Verdict::Damaged };
    let age = now.since(UnixMs::from_clock(sent_at));
    match decode(bytes) {
        _ if age > STALE_AFTER => Verdict::Stale,
        Ok(chunk) => Verdict::Count(chunk),
        Err(Unreadable::NewerVersion) if age < LEFT_TO_NEWER_NODES => Verdict::Leave,
        Err(Unreadable::NewerVersion | Unreadable::Damaged) => Verdict::Damaged,
    }
}
