//! Moves clicks from the database's queue into the statistics, in *rounds*. Only the node that holds a lease does so.
//!
//! A round writes each row of statistics about once, however many clicks the row got. So the more there was to count,
//! the longer the pause before the next round. The pause ends early if clicks stop arriving, or if so many arrive that
//! the statistics would get too late.
//!
//! With `clicks.count_interval`, a round also waits until the oldest queued click has this age. That keeps rounds apart
//! even if different nodes run them.

mod plan;
#[cfg(test)]
mod tests;

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use stint_model::ports::click_queue::{Backlog, Batch, ClickQueue, Counted, TransactionTime};
use stint_model::ports::error_chain::Chain;
use stint_model::ports::retention_clock::RetentionClock;
use stint_tasks::batch::batch_size::BatchSize;
use stint_telemetry::metrics::ClickMetrics;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::plan::{Plan, Speed, pause_after};
use super::subchunks::MAX_COST;
use super::writer::{WriteError, in_time, with_extra_time};

/// How long the counting lease lasts unless it is renewed. If its holder is killed, another node takes over after this
/// time.
const LEASE: Duration = Duration::from_secs(5);
/// How often the lease is renewed, and how often the other nodes try to acquire it while clicks are waiting.
const ASK_EVERY: Duration = Duration::from_secs(2);
/// How often the lease holder polls the queue.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How often an idle node polls the queue, for clicks that another node has queued but not counted.
const IDLE_LOOK_EVERY: Duration = Duration::from_secs(15);
/// If no batch has arrived for this long, counting starts at once, because waiting would merge no more clicks.
const QUIET_AFTER: Duration = Duration::from_secs(1);
/// The time limit of a counting round. The next round starts at once, and includes all owners with waiting clicks
/// again.
const LONGEST_ROUND: Duration = Duration::from_secs(10);
/// How often the queue is listed again during a counting round, so that the round includes newly arrived clicks.
const LIST_EVERY: Duration = Duration::from_secs(1);
/// How often the time to count the backlog is estimated between rounds, to start the next round early if necessary.
const ESTIMATE_EVERY: Duration = Duration::from_secs(3);
/// How long a node continues to count clicks during shutdown. The remaining clicks stay in the database's queue.
const LAST_ROUND: Duration = Duration::from_secs(2);
/// The round trips for opening a connection and preparing its statements, which may precede a transaction.
const SETUP_ROUND_TRIPS: u32 = 30;
const BATCHES_PER_OWNER: u32 = 100_000;
/// The limit on one owner's queued clicks, in bytes of `Count::cost`: several million counts. The excess is dropped
/// once the statistics are [`OVERDUE`].
const MAX_QUEUED: u32 = 2 << 30;
const OVERDUE: Duration = Duration::from_mins(1);

/// Counts the clicks in the queue.
#[derive(Debug)]
pub(super) struct Counter {
    queue: Arc<dyn ClickQueue>,
    process: u128,
    clock: RetentionClock,
    metrics: ClickMetrics,
    /// `clicks.count_interval`.
    pub(super) interval: Duration,
    /// When this node first saw the batch that is now the oldest.
    oldest_seen_at: Instant,
    /// Notified when this node has appended to the queue.
    pub(super) appended: Arc<Notify>,
    /// Whether another node holds the counting lease.
    pub(super) is_standing_by: watch::Sender<bool>,
    /// When this node last acquired or renewed the counting lease. `None` if it doesn't hold the lease.
    leased_at: Option<Instant>,
    /// The queue's state at the last poll. `changed_at` is when that state last changed, or a round ended.
    backlog: Option<Backlog>,
    changed_at: Instant,
    next_round: Instant,
    /// When the last round began, and how fast it counted.
    last_round: (Instant, Speed),
    estimated_at: Instant,
    batch_size: BatchSize,
    /// The batch IDs of failed transactions, retried at the end of a round. Each failure splits the list in half, so
    /// that a batch that always fails doesn't block the other batches.
    retries: VecDeque<Vec<i64>>,
    is_failing: bool,
}

impl Counter {
    pub(super) fn new(queue: Arc<dyn ClickQueue>, process: u128, clock: RetentionClock, metrics: ClickMetrics) -> Self {
        let time = queue.transaction_time().usual;
        // At best, a database counts about one full batch in a millisecond.
        let largest = MAX_COST * usize::try_from(time.as_millis()).unwrap_or(1);
        Self {
            queue,
            process,
            clock,
            metrics,
            interval: Duration::ZERO,
            oldest_seen_at: Instant::now(),
            appended: Arc::default(),
            is_standing_by: watch::Sender::new(false),
            leased_at: None,
            backlog: None,
            changed_at: Instant::now(),
            next_round: Instant::now(),
            last_round: (Instant::now(), Speed::default()),
            estimated_at: Instant::now(),
            batch_size: BatchSize::new(4 * MAX_COST, largest, time).at_least(MAX_COST),
            retries: VecDeque::new(),
            is_failing: false,
        }
    }

    /// Counts until `stop` is cancelled, and then for one more round.
    pub(super) async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.keep_counting()).await;
        if !matches!(timeout(LAST_ROUND, self.finish()).await, Ok(Ok(()))) && self.backlog.is_some() {
            tracing::info!("some clicks stay in the database's queue, where the next node will count them");
        }
    }

    async fn keep_counting(&mut self) {
        loop {
            let outcome = self.step().await;
            if outcome.is_ok() && (self.retries.is_empty() || self.leased_at.is_none()) {
                self.metrics.counting.succeeded();
            }
            match outcome {
                Ok(()) if !self.rest_of_interval().is_zero() => sleep(self.rest_of_interval().min(ASK_EVERY)).await,
                Ok(()) if self.leased_at.is_some() => sleep(LOOK_EVERY).await,
                Ok(()) if self.backlog.is_some() => sleep(ASK_EVERY).await,
                Ok(()) => drop(timeout(IDLE_LOOK_EVERY, self.appended.notified()).await),
                Err(error) => {
                    self.report(&error);
                    sleep(QUIET_AFTER).await;
                }
            }
        }
    }

    async fn finish(&mut self) -> Result<(), WriteError> {
        self.look().await?;
        if self.backlog.is_some() && self.has_lease().await? {
            self.round().await?;
        }
        self.release_lease().await
    }

    async fn step(&mut self) -> Result<(), WriteError> {
        self.look().await?;
        if self.backlog.is_none() {
            self.is_standing_by.send_replace(false);
            // Keep the lease a little longer: standby nodes rely on this node to count until their next attempt to
            // acquire it.
            if self.changed_at.elapsed() > ASK_EVERY {
                self.release_lease().await?;
            }
        } else if !self.rest_of_interval().is_zero() {
            // Nobody holds the lease meanwhile, because each renewal is a write.
            self.is_standing_by.send_replace(false);
        } else if self.has_lease().await? && self.is_round_due().await? {
            self.round().await?;
        }
        Ok(())
    }

    /// How much longer the queued clicks must wait. A clock that was set back doesn't prolong that.
    fn rest_of_interval(&self) -> Duration {
        let waited = self.delay().max(self.oldest_seen_at.elapsed());
        self.backlog.map_or(Duration::ZERO, |_| self.interval.saturating_sub(waited))
    }

    async fn is_round_due(&mut self) -> Result<bool, WriteError> {
        let (began, speed) = self.last_round;
        if Instant::now() < self.next_round && self.estimated_at.max(began).elapsed() >= ESTIMATE_EVERY {
            self.estimated_at = Instant::now();
            let waiting = in_time(self.queue.batches(BATCHES_PER_OWNER)).await?;
            self.next_round = self.next_round.min(began + speed.longest_pause(&waiting));
        }
        Ok(Instant::now() >= self.next_round.min(self.changed_at + QUIET_AFTER))
    }

    async fn look(&mut self) -> Result<(), WriteError> {
        let found = in_time(self.queue.backlog()).await.map(|backlog| {
            if self.backlog.map(|known| known.since) != backlog.map(|found| found.since) {
                self.oldest_seen_at = Instant::now();
            }
            if std::mem::replace(&mut self.backlog, backlog) != backlog {
                self.changed_at = Instant::now();
            }
        });
        self.metrics.queue_delay.set(self.delay());
        found
    }

    fn delay(&self) -> Duration {
        self.backlog.map_or(Duration::ZERO, |backlog| self.clock.stamp().since(backlog.since))
    }

    /// Whether this node holds the counting lease. First tries to acquire or renew it, if that is due.
    async fn has_lease(&mut self) -> Result<bool, WriteError> {
        if self.leased_at.is_none_or(|since| since.elapsed() >= ASK_EVERY) {
            let asked = Instant::now();
            self.leased_at = in_time(self.queue.acquire_lease(self.process, LEASE)).await?.then_some(asked);
            self.is_standing_by.send_replace(self.leased_at.is_none());
        }
        Ok(self.leased_at.is_some())
    }

    async fn release_lease(&mut self) -> Result<(), WriteError> {
        if self.leased_at.take().is_some() {
            in_time(self.queue.acquire_lease(self.process, Duration::ZERO)).await?;
            // Poll once more: since the last poll, another node may have queued a batch and failed to get the lease.
            self.appended.notify_one();
        }
        Ok(())
    }

    async fn round(&mut self) -> Result<(), WriteError> {
        let began = Instant::now();
        self.drop_excess().await?;
        let (batches, mut next_list) = self.list().await?;
        let pause = pause_after(&batches);
        let mut plan = Plan::new(batches);
        let mut speed = Speed::default();
        while !plan.is_done() && began.elapsed() < LONGEST_ROUND && self.has_lease().await? {
            let (ids, cost) = plan.take(self.batch_size.size(), self.largest_transaction());
            let started = Instant::now();
            if let Some(Counted { overhead, .. }) = self.count(&ids).await {
                self.batch_size.set_aim(self.queue.transaction_time().usual);
                self.batch_size.succeeded(cost, started.elapsed().saturating_sub(overhead));
                speed.add(cost, started.elapsed());
                // Update the metric for the queue's delay during the round too.
                self.look().await?;
            } else {
                self.batch_size.failed();
            }
            if !plan.is_done() && Instant::now() >= next_list {
                let batches;
                (batches, next_list) = self.list().await?;
                plan.update(batches);
            }
        }
        self.retry().await?;
        self.changed_at = Instant::now();
        self.last_round = (began, speed);
        self.next_round = if plan.is_done() { began + pause } else { began };
        Ok(())
    }

    /// Lists the queued batches, except failed batches. Also returns when to list again, so that listing takes at most
    /// a tenth of the time.
    async fn list(&self) -> Result<(Vec<Batch>, Instant), WriteError> {
        let began = Instant::now();
        let mut batches = in_time(self.queue.batches(BATCHES_PER_OWNER)).await?;
        let failed: HashSet<i64> = self.retries.iter().flatten().copied().collect();
        batches.retain(|batch| !failed.contains(&batch.id));
        Ok((batches, began + LIST_EVERY.max(10 * began.elapsed())))
    }

    /// The size limit of a counting transaction: the current batch size, scaled up from the usual duration of a
    /// transaction to the longest that the database allows.
    fn largest_transaction(&self) -> usize {
        let TransactionTime { usual, longest } = self.queue.transaction_time();
        let cost = self.batch_size.size() as u128 * longest.as_micros() / usual.as_micros().max(1);
        usize::try_from(cost).unwrap_or(usize::MAX)
    }

    /// Tries the batches that have failed, for about a second.
    async fn retry(&mut self) -> Result<(), WriteError> {
        let began = Instant::now();
        for _ in 0..self.retries.len() {
            if began.elapsed() < QUIET_AFTER
                && self.has_lease().await?
                && let Some(ids) = self.retries.pop_front()
            {
                self.count(&ids).await;
            }
        }
        if self.retries.is_empty() && std::mem::take(&mut self.is_failing) {
            tracing::info!("clicks are counted again");
        }
        Ok(())
    }

    /// Runs one transaction. Returns `None` if it has failed.
    async fn count(&mut self, ids: &[i64]) -> Option<Counted> {
        let setup = SETUP_ROUND_TRIPS * self.queue.round_trip();
        let counted = with_extra_time(setup, self.queue.count_batches(ids)).await;
        match &counted {
            Ok(counted) => self.metrics.counted.increment(counted.clicks),
            Err(error) => {
                self.report(error);
                self.retries.extend(ids.chunks(ids.len().div_ceil(2)).map(<[i64]>::to_vec));
            }
        }
        counted.ok()
    }

    async fn drop_excess(&self) -> Result<(), WriteError> {
        let lost = if self.delay() > OVERDUE { in_time(self.queue.drop_excess(MAX_QUEUED)).await? } else { 0 };
        if lost > 0 {
            self.metrics.shed.increment(lost);
            tracing::error!(lost, "an owner gets more clicks than the database can count, so the newest were dropped");
        }
        Ok(())
    }

    /// Records a failure. Logs only the first failure in a row, and only if clicks are waiting.
    fn report(&mut self, error: &WriteError) {
        self.metrics.counting.failed(error);
        if self.backlog.is_some() && !std::mem::replace(&mut self.is_failing, true) {
            tracing::warn!(error = %Chain(error), "could not count clicks; trying again");
        }
    }
}
