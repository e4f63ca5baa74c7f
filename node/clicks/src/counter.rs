//! Moves clicks from the database's queue into the statistics, in *rounds*. Every node runs a counter that polls the
//! queue, but only the one that holds a lease counts, so that nodes don't compete for the same rows.
//!
//! A round lists the waiting batches, lets `plan` group them into short transactions, and runs these one after the
//! other. It writes each row of statistics about once, however many clicks the row got. So the more there was to count,
//! the longer the pause before the next round. The pause ends early if clicks stop arriving, or if so many arrive that
//! the statistics would get too late.
//!
//! With `clicks.count_interval`, a round also waits until the oldest queued click has this age. That keeps rounds apart
//! even if different nodes run them.
//!
//! The lease only saves work. A batch is deleted in the transaction that counts it, so each click counts once even if
//! two nodes believe that they hold the lease.

mod plan;
#[cfg(test)]
mod tests;

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use stint_model::links::ports::click_queue::{Backlog, Batch, ClickQueue, Counted, TransactionTime};
use stint_model::ports::error_chain::Chain;
use stint_model::ports::retention_clock::RetentionClock;
use stint_tasks::batch::batch_size::BatchSize;
use stint_telemetry::metrics::ClickMetrics;
use stint_telemetry::trouble::Outage;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::plan::{Plan, Speed, pause_after};
use super::chunks::MAX_COST;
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
    /// The queue's state at the last poll. `None` if it was empty.
    backlog: Option<Backlog>,
    /// When `backlog` last changed, or a round ended.
    changed_at: Instant,
    next_round: Instant,
    /// When the last round began, and how fast it counted.
    last_round: (Instant, Speed),
    estimated_at: Instant,
    batch_size: BatchSize,
    /// The batch IDs of failed transactions, retried at the end of a round. Each failure splits the list in half, so
    /// that a batch that always fails doesn't block the other batches.
    retries: VecDeque<Vec<i64>>,
    outage: Outage,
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
            outage: Outage::default(),
        }
    }

    /// Counts until `stop` is cancelled, and then for one more round.
    pub(super) async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.keep_counting()).await;
        if !matches!(timeout(LAST_ROUND, self.finish()).await, Ok(Ok(()))) && self.backlog.is_some() {
            tracing::info!("some clicks stay in the database's queue, where the next node will count them");
        }
    }

    /// Polls the queue, counts if a round is due, and waits. Never returns.
    ///
    /// The wait only decides when the node looks again, and [`Self::is_round_due`] whether it then counts. Each poll is
    /// a query on the primary, so a node polls often only while it is the one that must react.
    async fn keep_counting(&mut self) {
        loop {
            if let Err(error) = self.step().await {
                self.report(&error);
                sleep(QUIET_AFTER).await;
                continue;
            }
            // A step also returns `Ok` if some of its transactions have failed. Until their batches are counted, that
            // is no success, unless they have become the job of another node.
            let holds_lease = self.leased_at.is_some();
            if self.retries.is_empty() || !holds_lease {
                self.metrics.counting.succeeded();
            }
            let rest_of_interval = self.rest_of_interval();
            if !rest_of_interval.is_zero() {
                // Clicks are waiting, but no node may count them before `clicks.count_interval` is over.
                sleep(rest_of_interval.min(ASK_EVERY)).await;
            } else if holds_lease {
                // This node counts. It must notice soon that the pause is over, or that clicks have stopped arriving.
                sleep(LOOK_EVERY).await;
            } else if self.backlog.is_some() {
                // Another node counts. This one keeps asking for the lease, to take over if that node dies.
                sleep(ASK_EVERY).await;
            } else {
                // The queue is empty. A node that appends to it wakes its own counter, so the timeout is only for
                // clicks whose node has stopped before it counted them.
                drop(timeout(IDLE_LOOK_EVERY, self.appended.notified()).await);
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

    /// How much longer the queued clicks must wait because of `clicks.count_interval`.
    ///
    /// The oldest batch's age comes from timestamps, which all nodes share. If the clock is set back, that age stays
    /// too low, so the time for which this node has seen the batch counts too.
    fn rest_of_interval(&self) -> Duration {
        let waited = self.delay().max(self.oldest_seen_at.elapsed());
        if self.backlog.is_some() { self.interval.saturating_sub(waited) } else { Duration::ZERO }
    }

    /// Whether the pause after the last round is over, or no batch has arrived for a second.
    ///
    /// The pause was chosen for the last round's traffic. After a surge, a pause of 20 s and the long round after it
    /// would together make the statistics too late. So every few seconds, this estimates from the last round's speed
    /// how long the waiting batches will take, and shortens the pause if necessary.
    async fn is_round_due(&mut self) -> Result<bool, WriteError> {
        let (began, speed) = self.last_round;
        let is_pausing = Instant::now() < self.next_round;
        if is_pausing && self.estimated_at.max(began).elapsed() >= ESTIMATE_EVERY {
            self.estimated_at = Instant::now();
            let waiting = in_time(self.queue.batches(BATCHES_PER_OWNER)).await?;
            self.next_round = self.next_round.min(began + speed.longest_pause(&waiting));
        }
        let quiet_at = self.changed_at + QUIET_AFTER;
        Ok(Instant::now() >= self.next_round.min(quiet_at))
    }

    /// Polls the queue. The metric for its delay is updated even if that fails, so that it keeps rising in an outage.
    async fn look(&mut self) -> Result<(), WriteError> {
        let found = in_time(self.queue.backlog()).await;
        if let Ok(backlog) = found {
            let has_other_oldest = self.backlog.map(|known| known.since) != backlog.map(|found| found.since);
            if has_other_oldest {
                self.oldest_seen_at = Instant::now();
            }
            if self.backlog != backlog {
                self.backlog = backlog;
                self.changed_at = Instant::now();
            }
        }
        self.metrics.queue_delay.set(self.delay());
        found.map(drop)
    }

    /// The age of the oldest batch that was in the queue at the last poll.
    fn delay(&self) -> Duration {
        self.backlog.map_or(Duration::ZERO, |backlog| self.clock.stamp().since(backlog.since))
    }

    /// Whether this node holds the counting lease. First tries to acquire or renew it, if that is due.
    async fn has_lease(&mut self) -> Result<bool, WriteError> {
        if self.leased_at.is_none_or(|since| since.elapsed() >= ASK_EVERY) {
            let asked = Instant::now();
            let is_granted = in_time(self.queue.acquire_lease(self.process, LEASE)).await?;
            // The lease began at some moment during the call. Counting from its start keeps the renewal early enough.
            self.leased_at = if is_granted { Some(asked) } else { None };
            self.is_standing_by.send_replace(!is_granted);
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

    /// Counts the waiting batches, until all are done, the lease is lost, or the round has taken too long.
    ///
    /// A failed transaction doesn't end the round, or one bad batch would hold up all owners after it. Its batches are
    /// set aside for [`Self::retry`]. A long round lists the queue again, so that a partition whose turn comes late is
    /// counted up to its newest clicks, with the same number of writes.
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
        if self.retries.is_empty() && self.outage.ends() {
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
        if self.backlog.is_some() && self.outage.begins() {
            tracing::warn!(error = %Chain(error), "could not count clicks; trying again");
        }
    }
}
