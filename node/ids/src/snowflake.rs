//! Snowflake IDs, generated in this process with a worker ID that the allocator leases to it.
//!
//! **Invariant: two holders of one worker ID use separate time windows, even if their clocks are wrong.** The allocator
//! keeps the windows apart, and `leased_generator` issues no ID outside its own window. A task acquires, renews and releases the
//! lease. If the wall clock is set back, no IDs are available for a while. If the clock had only been ahead before,
//! this lasts at most as long as a lease.

mod generator;
mod lease;
mod leased_generator;
#[cfg(test)]
pub(super) mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
pub use generator::{CrateGenerators, Generator, GeneratorFactory, RolledBack};
use leased_generator::{LeasedGenerator, NotMade};
use parking_lot::Mutex;
use stint_idgen::allocator::{NamespaceName, Refusal};
use stint_idgen::snowflake::MAX_PER_MS;
use stint_idgen::{Key, WorkerWindow};
use stint_model::ids::ports::id_source::{IdError, KeySource, SnowflakeError, SnowflakeSource};
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::Allocator;
use stint_model::ports::entropy::Entropy;
use stint_model::ports::spawn::Spawn;
use stint_telemetry::metrics::SnowflakeMetrics;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::breaker::Breaker;

/// If the clock is behind the last ID by at most this much, a draw waits until it has caught up. NTP's corrections are
/// smaller. After a larger jump, an immediate error is better than a queue of requests.
const SHORT_ROLLBACK: Duration = Duration::from_millis(50);
/// The shortest pause before the clock is read again, because IDs count milliseconds.
const TICK: Duration = Duration::from_millis(1);
/// How many IDs are generated before the lease's lock is released, so that a large request doesn't delay small
/// requests.
const CHUNK: usize = 256;

/// The options of a node that generates Snowflake IDs.
#[derive(Clone, Debug)]
pub struct SnowflakeOptions {
    /// The node's human-readable name in the allocators' records.
    pub label: String,
    /// How long a worker lease lasts, 10 s to 1 h. An outage of the allocators shorter than half a lease goes
    /// unnoticed.
    pub lease: Duration,
    /// How long a request for IDs waits for the lease of a worker ID before it fails.
    pub patience: Duration,
}

/// The Snowflake IDs of this process.
#[derive(Debug)]
pub struct SnowflakeIds {
    shared: Arc<Shared>,
    namespace: NamespaceName,
}

/// Shared by callers and the lease task.
#[derive(Debug)]
struct Shared {
    allocator: Arc<dyn Allocator>,
    options: SnowflakeOptions,
    generators: Arc<dyn GeneratorFactory>,
    metrics: SnowflakeMetrics,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
    /// The current worker lease. The lock is never held across an await.
    lease: Mutex<LeaseState>,
    /// Notified when `lease` changes. Wakes callers that wait for a lease.
    changes: watch::Sender<()>,
    /// Wakes the lease task when a caller has found that the lease has expired.
    wake: Notify,
    /// Lets requests for IDs fail immediately while no worker ID can be leased.
    breaker: Breaker,
    had_lease: AtomicBool,
    /// Requests that have found a millisecond used up take turns, so that only one of them waits for the next.
    turn: tokio::sync::Mutex<()>,
    /// [`Allocator::recoveries`] when the lease was last requested or renewed.
    recoveries: AtomicU64,
}

/// The current lease, if there is one.
#[derive(Debug)]
enum LeaseState {
    Held(LeasedGenerator),
    Missing(Unavailability),
}

/// What IDs are generated for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// Link keys, which always have the default epoch, so that their codes keep their length and order.
    Links,
    /// IDs that clients request. They use the cluster's configurable epoch.
    Services,
}

/// Why no ID can be generated.
#[derive(Clone, Debug)]
enum Unavailability {
    Unavailable(SnowflakeError),
    Refused(Refusal),
}

impl Default for SnowflakeOptions {
    fn default() -> Self {
        Self { label: String::new(), lease: Duration::from_mins(1), patience: Duration::from_secs(2) }
    }
}

impl From<Unavailability> for IdError {
    fn from(unavailability: Unavailability) -> Self {
        match unavailability {
            Unavailability::Unavailable(why) => Self::Snowflake(why),
            Unavailability::Refused(refusal) => Self::Refused(refusal),
        }
    }
}

impl SnowflakeIds {
    /// Leases a worker ID from `allocator`, and keeps it until the node stops.
    pub fn start(
        allocator: Arc<dyn Allocator>,
        options: SnowflakeOptions,
        generators: Arc<dyn GeneratorFactory>,
        metrics: SnowflakeMetrics,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        spawn: &dyn Spawn,
    ) -> Self {
        let lease = Mutex::new(LeaseState::Missing(Unavailability::Unavailable(SnowflakeError::NotLeased)));
        let (changes, wake, breaker) = (watch::Sender::default(), Notify::new(), Breaker::default());
        let shared = Arc::new(Shared {
            allocator,
            options,
            generators,
            metrics,
            clock,
            entropy,
            lease,
            changes,
            wake,
            breaker,
            had_lease: AtomicBool::new(false),
            turn: tokio::sync::Mutex::default(),
            recoveries: AtomicU64::new(0),
        });
        spawn.spawn("worker lease", Box::pin(lease::run(Arc::clone(&shared), spawn.stopping())));
        Self { shared, namespace: NamespaceName::snowflake() }
    }

    /// Generates `count` IDs in ascending order.
    ///
    /// # Errors
    /// [`IdError::Snowflake`] if no lease arrived in time, or the clock is wrong. The IDs that were already generated
    /// are not used.
    async fn make(&self, purpose: Purpose, count: u64) -> Result<Vec<u64>, IdError> {
        let count = usize::try_from(count).map_err(|_| IdError::Exhausted)?;
        let mut drawn = Vec::with_capacity(count.min(MAX_PER_MS as usize));
        if let Err(unavailability) = self.shared.take(purpose, count, &mut drawn) {
            let breaker = &self.shared.breaker;
            if unavailability.is_about_lease() && !breaker.admits(self.shared.options.patience) {
                self.shared.metrics.ids.stalls.increment(1);
                return Err(unavailability.into());
            }
            if let Err(unavailability) = self.shared.take_in_time(purpose, count, &mut drawn).await {
                if unavailability.is_about_lease() {
                    breaker.trip();
                }
                return Err(unavailability.into());
            }
            // If the lease changed in between, later IDs can be lower.
            drawn.sort_unstable();
        }
        Ok(drawn)
    }

    /// Whether this node has had a lease since it started.
    pub fn had_lease(&self) -> bool {
        self.shared.had_lease.load(Ordering::Relaxed)
    }

    /// The leased worker ID and its time window, or the reason why no IDs can be generated now.
    pub fn lease(&self) -> Result<WorkerWindow, IdError> {
        match &*self.shared.lease.lock() {
            LeaseState::Held(leased) => {
                leased.check(&*self.shared.clock)?;
                Ok(*leased.window())
            }
            LeaseState::Missing(unavailability) => Err(unavailability.clone().into()),
        }
    }
}

impl Shared {
    fn set_lease(&self, lease: LeaseState) {
        if matches!(lease, LeaseState::Held(_)) {
            self.breaker.reset();
            self.had_lease.store(true, Ordering::Relaxed);
        }
        *self.lease.lock() = lease;
        self.changes.send_replace(());
    }

    /// Whether the allocators have recovered from a loss since they last confirmed the lease. They may have lost it, and
    /// leased its worker ID again, so it isn't used until a renewal succeeds.
    fn is_lease_in_doubt(&self) -> bool {
        self.recoveries.load(Ordering::Acquire) != self.allocator.recoveries()
    }

    /// Generates IDs until `drawn` has `count` of them, or no more can be generated for now.
    fn take(&self, purpose: Purpose, count: usize, drawn: &mut Vec<u64>) -> Result<(), Unavailability> {
        while drawn.len() < count {
            let mut lease = self.lease.lock();
            let leased = match &mut *lease {
                LeaseState::Held(leased) => leased,
                LeaseState::Missing(unavailability) => return Err(unavailability.clone()),
            };
            if self.is_lease_in_doubt() {
                return Err(self.record_unavailability(NotMade::Unavailable(SnowflakeError::LeaseOver)));
            }
            let offset = if purpose == Purpose::Links { 0 } else { leased.epoch().offset() };
            for _ in 0..CHUNK.min(count - drawn.len()) {
                match leased.make(&*self.clock, &*self.generators) {
                    Ok(id) => drawn.push(id + offset),
                    Err(why) => return Err(self.record_unavailability(why)),
                }
            }
        }
        Ok(())
    }

    /// Handles a failure to generate an ID: counts a discarded ID in the metrics, or wakes the lease task if the lease
    /// has expired. Returns the error for callers.
    fn record_unavailability(&self, why: NotMade) -> Unavailability {
        match why {
            NotMade::Discarded(what) => self.metrics.count_discarded(what),
            NotMade::Unavailable(SnowflakeError::LeaseOver) => self.wake.notify_one(),
            NotMade::Unavailable(_) => {}
        }
        Unavailability::Unavailable(why.into())
    }

    /// Generates IDs until `drawn` has `count`, and retries after temporary failures. Each new ID restarts the timeout.
    async fn take_in_time(&self, purpose: Purpose, count: usize, drawn: &mut Vec<u64>) -> Result<(), Unavailability> {
        // Subscribes before it reads the lease, so that it doesn't miss a lease that arrives later.
        let mut lease = self.changes.subscribe();
        let mut deadline = Instant::now() + self.options.patience;
        let mut stalled = false;
        let mut turn = None;
        loop {
            let before = drawn.len();
            let Err(unavailability) = self.take(purpose, count, drawn) else { return Ok(()) };
            let now = Instant::now();
            if drawn.len() > before {
                deadline = now + self.options.patience;
                turn = None;
            }
            let Some(pause) = unavailability.pause(deadline.saturating_duration_since(now)) else {
                return Err(unavailability);
            };
            if !stalled && unavailability.is_stall() {
                self.metrics.ids.stalls.increment(1);
                stalled = true;
            }
            if matches!(unavailability, Unavailability::Unavailable(SnowflakeError::ClockStopped)) {
                match turn {
                    None => turn = Some(self.turn.lock().await),
                    Some(_) => self.generators.next_millisecond().await,
                }
                continue;
            }
            turn = None;
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                changed = lease.changed() => changed.expect("the sender lives as long as this source"),
            }
        }
    }
}

impl Unavailability {
    /// The delay before the next retry, at most the remaining timeout `patience`. `None` if retrying can't help.
    fn pause(&self, patience: Duration) -> Option<Duration> {
        let Self::Unavailable(why) = self else { return None };
        if patience.is_zero() {
            return None;
        }
        let wanted = match why {
            SnowflakeError::ClockStopped | SnowflakeError::Discarded { .. } => TICK,
            SnowflakeError::ClockWentBack { by } if *by <= SHORT_ROLLBACK => (*by).max(TICK),
            SnowflakeError::TooEarly { wait } if *wait <= patience => *wait,
            SnowflakeError::NotLeased | SnowflakeError::LeaseOver | SnowflakeError::NoWorkerFree { .. } => patience,
            SnowflakeError::ClockWentBack { .. }
            | SnowflakeError::TooEarly { .. }
            | SnowflakeError::TooLate { .. }
            | SnowflakeError::Stopping => return None,
        };
        Some(wanted.min(patience))
    }

    /// Whether only a new lease can fix this.
    const fn is_about_lease(&self) -> bool {
        use SnowflakeError::{LeaseOver, NoWorkerFree, NotLeased};
        matches!(self, Self::Unavailable(NotLeased | LeaseOver | NoWorkerFree { .. }))
    }

    /// Whether this wait counts in the metric of stalled requests. Waiting for the next millisecond is normal.
    const fn is_stall(&self) -> bool {
        !matches!(self, Self::Unavailable(SnowflakeError::ClockStopped))
    }
}

#[async_trait]
impl SnowflakeSource for SnowflakeIds {
    async fn draw(&self, count: u64) -> Result<Vec<u64>, IdError> {
        let drawn = self.make(Purpose::Services, count).await?;
        self.shared.metrics.ids.issued(&self.namespace).increment(count);
        Ok(drawn)
    }
}

#[async_trait]
impl KeySource for SnowflakeIds {
    async fn next_key(&self) -> Result<Key, IdError> {
        let drawn = self.make(Purpose::Links, 1).await?;
        self.shared.metrics.ids.issued_to_links.increment(1);
        drawn.first().and_then(|&id| Key::from_snowflake(id)).ok_or(IdError::Exhausted)
    }
}
