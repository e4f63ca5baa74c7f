//! Takes IDs straight from the allocators, without reserving any. Small requests of an ordered namespace are batched
//! into one command. If the allocators throttle a command, it is retried after the delay that they name.
//!
//! **Invariant: if request A was answered before request B began, on any node, A's IDs are lower than B's.** This holds
//! because a command is sent only after all of its requests have arrived, and takes counters above all counters taken
//! before.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use stint_idgen::IdRange;
use stint_idgen::allocator::{Command, NamespaceName, Period, Refusal, Reply};
use stint_model::domain::periods::Periods;
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::CoordinationError;
use stint_model::ports::id_source::IdError;
use stint_tasks::batch::Batcher;
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::Context;

/// Requests for more IDs than this aren't batched. So a full batch stays below the allocators' limit for one command,
/// and small requests don't wait behind large requests.
pub(super) const MAX_SHARED: u64 = 100_000;
/// How long a batch may wait for more requests before it is sent. Each batch costs a commit on all allocators.
const LONGEST_PAUSE: Duration = Duration::from_millis(2);
/// The clock skew that is tolerated between this node and the allocators at the start and end of a period, such as a
/// day.
const PERIOD_GRACE_MS: u64 = 60_000;

/// The kind of a namespace, which decides the allocator command that takes its IDs.
#[derive(Debug)]
pub(super) enum Counters {
    Plain,
    Compact,
    /// A namespace with encrypted IDs. Holds the fingerprint of the encryption key.
    Scrambled(u64),
    /// A namespace whose counter restarts each day, month or year. Caches the current period by the allocators' clock.
    Periodic(Periods, parking_lot::Mutex<Period>),
}

impl Counters {
    pub(super) fn in_periods(periods: Periods) -> Self {
        Self::Periodic(periods, parking_lot::Mutex::default())
    }

    fn command(&self, namespace: NamespaceName, count: u64, clock: &dyn Clock) -> Command {
        match self {
            Self::Plain => Command::Take { namespace, count },
            Self::Compact => Command::TakeCompact { namespace, count },
            &Self::Scrambled(fingerprint) => Command::TakeScrambled { namespace, count, fingerprint },
            Self::Periodic(_, known) => {
                // If the cached period is over, send an empty period. The allocators refuse it and report their time,
                // for the retry.
                let period = Some(*known.lock()).filter(|period| is_current(*period, clock)).unwrap_or_default();
                Command::TakeInPeriod { namespace, count, period }
            }
        }
    }

    /// Caches the period (day, month or year) that contains the allocators' time `now_ms`. Returns `false` instead if
    /// this node's clock is outside that period.
    fn follow(&self, now_ms: u64, clock: &dyn Clock) -> bool {
        let Self::Periodic(periods, current) = self else { return false };
        periods.at(now_ms).filter(|period| is_current(*period, clock)).map(|period| *current.lock() = period).is_some()
    }
}

/// Whether this node's clock is within `period`, give or take `PERIOD_GRACE_MS`.
///
/// This prevents IDs with a wrong date: the allocators' time lags for a while after their clocks were set ahead, and
/// stays ahead after their clocks were set back.
fn is_current(period: Period, clock: &dyn Clock) -> bool {
    let (first, last) =
        (period.begins_ms.saturating_sub(PERIOD_GRACE_MS), period.ends_ms.saturating_add(PERIOD_GRACE_MS));
    (first..=last).contains(&clock.unix_ms())
}

/// Takes IDs of one namespace straight from the allocators, with one command per request.
#[derive(Debug)]
pub(super) struct DirectIds {
    namespace: NamespaceName,
    counters: Counters,
    pub(super) context: Arc<Context>,
    /// Large requests queue on this FIFO lock, so that only one at a time polls the allocators while they throttle.
    large_requests: Mutex<()>,
}

impl DirectIds {
    pub(super) fn new(namespace: NamespaceName, counters: Counters, context: &Arc<Context>) -> Self {
        Self { namespace, counters, context: Arc::clone(context), large_requests: Mutex::new(()) }
    }

    /// Takes exactly `count` consecutive counters.
    pub(super) async fn take(&self, count: u64) -> Result<IdRange, IdError> {
        let _guard = if count > MAX_SHARED { Some(self.large_requests.lock().await) } else { None };
        self.send(count).await
    }

    /// Takes `count` consecutive counters without queueing behind large requests. Retries while the allocators
    /// throttle.
    async fn send(&self, count: u64) -> Result<IdRange, IdError> {
        loop {
            let command = self.counters.command(self.namespace.clone(), count, &*self.context.clock);
            match self.context.ask(self.context.allocator.submit(command)).await? {
                Reply::Taken(range) => return Ok(range),
                Reply::Wait { ms } => sleep(Duration::from_millis(ms)).await,
                Reply::Refused(Refusal::OtherPeriod { now_ms })
                    if self.counters.follow(now_ms, &*self.context.clock) => {}
                Reply::Refused(refusal) => return Err(IdError::Refused(refusal)),
                reply => unreachable!("unexpected reply to a request for IDs: {reply:?}"),
            }
        }
    }
}

/// Takes IDs of an ordered namespace with one command for all waiting requests.
#[derive(Debug)]
pub(super) struct OrderedIds(Batcher<u64, Result<IdRange, IdError>>);

impl OrderedIds {
    /// Starts the task that sends the commands.
    pub(super) fn start(direct: &Arc<DirectIds>) -> Self {
        let (shared, spawn) = (Arc::clone(direct), &direct.context.spawn);
        let (requests, worker) = Batcher::gathering(spawn.stopping(), LONGEST_PAUSE, move |counts: Vec<u64>| {
            let direct = Arc::clone(&shared);
            async move { Ok(take_together(&direct, counts).await) }
        });
        spawn.spawn("ordered IDs", Box::pin(worker));
        Self(requests)
    }

    /// Takes exactly `count` consecutive counters.
    pub(super) async fn take(&self, count: u64) -> Result<IdRange, IdError> {
        self.0.submit(count).await.map_err(|error| CoordinationError::Unavailable { source: error.into() })?
    }
}

async fn take_together(direct: &DirectIds, counts: Vec<u64>) -> Vec<Result<IdRange, IdError>> {
    match direct.send(counts.iter().sum()).await {
        Ok(all) => {
            let mut end = all.start();
            let cut = |count| {
                end += count;
                Ok(IdRange::new(end - count, end).expect("a request is for at least one ID"))
            };
            counts.into_iter().map(cut).collect()
        }
        Err(error) if counts.len() == 1 => vec![Err(error)],
        // Retry the requests separately: what is left of the namespace or its quota may be enough for some requests.
        Err(IdError::Refused(_)) => join_all(counts.into_iter().map(|count| direct.send(count))).await,
        Err(error) => {
            let error = Arc::new(error);
            let failed = |_| Err(CoordinationError::OutcomeUnknown { source: Box::new(Arc::clone(&error)) }.into());
            counts.into_iter().map(failed).collect()
        }
    }
}
