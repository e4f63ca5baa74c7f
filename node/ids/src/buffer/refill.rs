//! The background task that keeps one [`IdBuffer`] filled.
//!
//! The task measures how fast IDs are drawn, and requests blocks that last for the configured headroom at that rate. It
//! has one request in flight at a time, and repeats it with exponential backoff until the source answers. It also tells
//! the source how far each block was used: after a refill, and when the node stops.
//!
//! Only this task adds blocks to the pool. So if the pool has room when a block is requested, it still has room when
//! the block arrives.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use stint_idgen::allocator::Refusal;
use stint_idgen::{BlockUse, Demand, Filler, IdRange, InstallError};
use stint_model::backoff::Backoff;
use stint_model::ports::clock::Clock;
use stint_model::ports::error_chain::Chain;
use stint_telemetry::episodes::milliseconds;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{BlockSource, Ended, IdBuffer, NoBlock, TimelineWatch};

/// How often the rate is measured and the gauges are set.
const MEASURED_EVERY: Duration = Duration::from_secs(1);
/// The first backoff after a failed request. It doubles up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// How long the reserved IDs must stay too few for the current rate before the next block is requested early. Just
/// after a surge, the rate is still underestimated, and a block sized for that estimate would delay a larger block.
const SHORT_FOR: Duration = Duration::from_secs(3);
/// The backoff after the source had no IDs left. Each retry adds an entry to the allocators' Raft log.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(1);
/// How often a refused task checks whether an operator has removed the cause, perhaps through another node.
const RECHECKED_EVERY: Duration = Duration::from_secs(10);
/// The factor by which a request for a block shrinks each time that it is throttled.
const SHRINKS_BY: u64 = 8;

#[derive(Debug)]
pub(super) struct Refill {
    buffer: Arc<IdBuffer>,
    filler: Filler,
    /// Blocks that the pool no longer uses and that were not reported yet.
    done: Vec<BlockUse>,
    source: Box<dyn BlockSource>,
    timeline_watch: TimelineWatch,
    clock: Arc<dyn Clock>,
    stop: CancellationToken,
    demand: Demand,
    /// Since when the reserved IDs have been too few for the measured rate.
    short_since: Option<Duration>,
    /// When [`Self::is_refusal_over`] last asked the source.
    rechecked_at: Duration,
    /// Whether the log has a line about the current refusal, and so needs one about its end.
    is_refusal_logged: bool,
}

impl Refill {
    pub(super) fn new(
        buffer: Arc<IdBuffer>,
        filler: Filler,
        source: Box<dyn BlockSource>,
        timeline_watch: TimelineWatch,
        clock: Arc<dyn Clock>,
        stop: CancellationToken,
    ) -> Self {
        Self {
            buffer,
            filler,
            done: Vec::new(),
            source,
            timeline_watch,
            clock,
            stop,
            demand: Demand::new(),
            short_since: None,
            rechecked_at: Duration::ZERO,
            is_refusal_logged: false,
        }
    }

    /// Keeps the pool filled until the node stops, or the buffer is abandoned.
    ///
    /// The task's state is in `arrivals.ended`, which draws can see too, and in the local `refused`:
    ///
    /// - **Normal** (neither is set). It requests a block whenever one is due, and sleeps in between.
    /// - **Just refused** (`ended` is temporary, such as a reached quota). It requests nothing for a second, or until
    ///   [`IdBuffer::reopen`]. Draws that find too few IDs fail at once with the refusal.
    /// - **Refused earlier** (only `refused` is set). It asks again only when a draw wakes it, or the source has IDs
    ///   again. A block is still due, so asking on a timer would keep adding entries to the Raft log.
    /// - **Ended** (`ended` is permanent). It never asks again, but the reserved IDs can still be drawn.
    /// - **Gone** ([`Ended::Gone`]). It abandons the buffer, so that the next request looks the namespace up again.
    pub(super) async fn run(mut self) {
        let buffer = Arc::clone(&self.buffer);
        // Whether the last request for a block was refused.
        let mut refused = false;
        let mut last_claimed = None;
        loop {
            self.demand.observe(buffer.pool.claimed(), self.clock.monotonic());
            // Reset before the pool is checked: any request after this point, even during a refill, wakes this task
            // again.
            let asked = buffer.asked.swap(false, Ordering::AcqRel);
            let may_ask = asked || !refused || self.is_refusal_over().await;
            if self.wants_block() && buffer.arrivals.borrow().ended.is_none() && may_ask {
                let filled = self.fill(refused).await;
                if matches!(buffer.arrivals.borrow().ended, Some(Ended::Gone(_))) {
                    // This also cancels the task's token. A task that ends without that stops the whole node.
                    buffer.abandon();
                    break;
                }
                if !filled && !refused {
                    self.log_refusal();
                }
                if filled && self.is_refusal_logged {
                    self.is_refusal_logged = false;
                    if !self.stop.is_cancelled() {
                        tracing::info!(namespace = %buffer.namespace, "the namespace has blocks of IDs again");
                    }
                }
                refused = !filled;
                self.done.extend(self.filler.take_finished());
                self.source.report_uses(buffer.leftovers.release(&mut self.done)).await;
            }
            measure(&buffer, &mut self.demand, &*self.clock, refused);
            if buffer.arrivals.borrow().ended.as_ref().is_some_and(Ended::is_temporary) {
                tokio::select! {
                    () = self.stop.cancelled() => break,
                    () = buffer.reopened.notified() => {}
                    () = sleep(PAUSE_AFTER_REFUSAL) => {}
                }
                buffer.arrivals.send_modify(|arrivals| arrivals.ended = None);
                continue;
            }
            // A node can have thousands of tenants' namespaces, so idle ones skip the periodic check below. A request
            // for IDs still wakes this task when the next block is due.
            let claimed = buffer.pool.claimed();
            let is_idle = last_claimed == Some(claimed);
            last_claimed = Some(claimed);
            let needs_timer = !(is_idle && buffer.is_one_of_many);
            tokio::select! {
                biased;
                timeline = self.timeline_watch.changed() => self.discard(timeline),
                () = self.stop.cancelled() => break,
                () = buffer.refill.notified() => {}
                () = sleep(MEASURED_EVERY), if needs_timer => {}
            }
        }
        // Close the pool before reading how far its blocks were used. Otherwise a late draw could issue an ID that the
        // report calls unused.
        buffer.pool.close();
        if buffer.is_abandoned() {
            // Otherwise, the last values would keep an alert firing.
            buffer.metrics.forget_headroom(&buffer.namespace);
        }
        self.done.extend(self.filler.take_finished());
        self.done.extend(self.filler.in_use());
        self.source.report_uses(buffer.leftovers.give_up(self.done)).await;
    }

    /// Without this, a node that nobody asks for IDs would report the refusal for ever, and its alert would keep firing.
    async fn is_refusal_over(&mut self) -> bool {
        let now = self.clock.monotonic();
        if self.buffer.is_one_of_many || now.saturating_sub(self.rechecked_at) < RECHECKED_EVERY {
            return false;
        }
        self.rechecked_at = now;
        self.stop.run_until_cancelled(self.source.has_ids_again()).await.unwrap_or(false)
    }

    /// Whether to request the next block: when half of the current one is used, or when the reserved IDs last for less
    /// than half the configured time (`headroom`), as on a node that has just started.
    fn wants_block(&mut self) -> bool {
        let pool = &self.buffer.pool;
        let now = self.clock.monotonic();
        let is_short = pool.has_room() && self.demand.headroom(pool.remaining()) < self.buffer.options.headroom / 2;
        if !is_short {
            self.short_since = None;
        } else if self.short_since.is_none() {
            self.short_since = Some(now);
        }
        let has_stayed_short = self.short_since.is_some_and(|since| now.saturating_sub(since) >= SHORT_FOR);
        pool.wants_block() || has_stayed_short
    }

    /// Gets one block. Repeats the request until it succeeds or is refused, or the node stops.
    ///
    /// Returns `false` only if the source refused. A stop returns `true` although there is no block, because
    /// [`Self::run`] would otherwise warn that the namespace is exhausted, and mark the refill as failing in the
    /// metrics. `run` notices the stop by itself.
    async fn fill(&mut self, was_refused: bool) -> bool {
        let buffer = Arc::clone(&self.buffer);
        let options = &buffer.options;
        let started = self.clock.monotonic();
        let Some(max_advance) = self.stop.run_until_cancelled(self.source.max_advance()).await else { return true };
        let advance = self.demand.block_size(options.headroom, options.min_block, max_advance);
        let lacking = buffer.waiting.lacking(|| buffer.remaining());
        // The size stays the same if demand grows during an outage, so that a retry gets the block whose answer was lost.
        let mut wanted = advance.max(lacking).min(options.max_block);
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        let mut is_failure_logged = false;
        while !self.stop.is_cancelled() {
            let has_failed = backoff.has_paused();
            measure(&buffer, &mut self.demand, &*self.clock, was_refused || has_failed);
            let taken = tokio::select! {
                biased;
                timeline = self.timeline_watch.changed() => {
                    // The block in flight may have been recorded before the database's failover, so it is dropped too.
                    self.discard(timeline);
                    continue;
                }
                taken = self.source.take(wanted) => taken,
                // The metrics must stay up to date while the source doesn't answer.
                never = keep_measuring(&buffer, &mut self.demand, &*self.clock) => match never {},
            };
            buffer.note_refusal(&taken);
            if !matches!(taken, Err(NoBlock::Ended(_) | NoBlock::Throttled(_))) {
                buffer.metrics.refills.note(&taken);
            }
            match taken {
                Ok(block) => {
                    self.install(block, wanted, started, is_failure_logged);
                    return true;
                }
                Err(NoBlock::Ended(ended)) => {
                    if !ended.is_temporary() && !matches!(ended, Ended::Gone(Refusal::Retired(_))) {
                        self.log_end(&ended);
                    }
                    buffer.note_answer(true);
                    buffer.arrivals.send_modify(|arrivals| arrivals.ended = Some(ended));
                    return false;
                }
                Err(NoBlock::Throttled(wait)) => {
                    buffer.note_answer(false);
                    buffer.throttled.fetch_add(1, Ordering::Relaxed);
                    // After a recovery, the source has few IDs to spare for hours. A smaller block that comes now is
                    // better than a full one for which requests would wait.
                    let needed = buffer.waiting.lacking(|| buffer.remaining()).max(options.min_block);
                    if wanted > needed {
                        wanted = (wanted / SHRINKS_BY).max(needed);
                        continue;
                    }
                    // A waiting draw gives up unless this count rises within its timeout. So ask again well before
                    // that, even if the source has named a longer delay.
                    self.stop.run_until_cancelled(sleep(wait.min(options.patience / 4))).await;
                    continue;
                }
                // Logged only once, because each namespace retries every second.
                Err(error) if !has_failed => is_failure_logged = self.log_failure(&error),
                Err(_) => {}
            }
            tokio::select! {
                () = self.stop.cancelled() => return true,
                () = sleep(backoff.next_pause()) => {}
            }
        }
        true
    }

    fn install(&mut self, block: IdRange, wanted: u64, started: Duration, is_failure_logged: bool) {
        let installed = self.filler.install(block);
        if installed == Err(InstallError::Closed) {
            return self.done.push(BlockUse { block, used_to: block.start() });
        }
        installed.expect("the pool has room, and the block is not larger than requested");
        self.buffer.note_answer(self.source.is_last(block, wanted));
        self.buffer.arrivals.send_modify(|arrivals| arrivals.blocks += 1);
        let elapsed = self.clock.monotonic().saturating_sub(started);
        self.buffer.metrics.refill_duration.record(elapsed);
        log_grant(&self.buffer, block.len(), elapsed, is_failure_logged);
    }

    /// Returns whether the line was written.
    fn log_failure(&self, error: &NoBlock) -> bool {
        let namespace = &self.buffer.namespace;
        self.buffer.metrics.refill_lines.failed.log(self.clock.monotonic(), |skipped| {
            tracing::warn!(%namespace, error = %Chain(error), skipped, "could not get a block of IDs; trying again");
        })
    }

    fn log_refusal(&mut self) {
        self.is_refusal_logged = self.buffer.metrics.refill_lines.refused.log(self.clock.monotonic(), |skipped| {
            tracing::warn!(
                namespace = %self.buffer.namespace,
                skipped,
                "no block of IDs: the namespace is exhausted or paused, or its quota is reached"
            );
        });
    }

    fn log_end(&self, ended: &Ended) {
        self.buffer.metrics.refill_lines.ended.log(self.clock.monotonic(), |skipped| {
            tracing::error!(namespace = %self.buffer.namespace, ?ended, skipped, "this node gets no more IDs");
        });
    }

    /// Discards all reserved IDs, because after a database failover, other nodes may get the same ones.
    fn discard(&mut self, timeline: u32) {
        let dropped = self.buffer.pool.remaining();
        self.filler.discard();
        tracing::warn!(
            namespace = %self.buffer.namespace,
            timeline,
            dropped,
            "the database has a new timeline: discarded the reserved IDs"
        );
    }
}

fn log_grant(buffer: &IdBuffer, size: u64, elapsed: Duration, is_failure_logged: bool) {
    let namespace = &buffer.namespace;
    let elapsed_ms = milliseconds(elapsed);
    if is_failure_logged {
        tracing::info!(%namespace, size, elapsed_ms, "got a block of IDs again");
    } else {
        tracing::debug!(%namespace, size, elapsed_ms, "got a block of IDs");
    }
}

/// Measures how fast IDs are used, and how long the remaining ones last. `is_starved` says that the source is failing,
/// refusing or slow to answer.
fn measure(buffer: &IdBuffer, demand: &mut Demand, clock: &dyn Clock, is_starved: bool) {
    demand.observe(buffer.pool.claimed(), clock.monotonic());
    if !buffer.is_one_of_many {
        buffer.metrics.set_headroom(&buffer.namespace, demand.headroom(buffer.remaining()), is_starved);
    }
}

async fn keep_measuring(buffer: &IdBuffer, demand: &mut Demand, clock: &dyn Clock) -> ! {
    loop {
        sleep(MEASURED_EVERY).await;
        measure(buffer, demand, clock, true);
    }
}
