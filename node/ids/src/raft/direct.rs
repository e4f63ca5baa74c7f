//! Takes IDs straight from the allocators, without reserving any. If the allocators throttle a command, it is retried
//! after the delay that they name.

use std::sync::Arc;
use std::time::Duration;

use stint_idgen::IdRange;
use stint_idgen::allocator::{Command, NamespaceName, Period, Refusal, Reply};
use stint_model::ids::periods::Periods;
use stint_model::ids::ports::id_source::IdError;
use stint_model::ports::clock::Clock;
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::Context;

/// Requests for more IDs than this aren't batched. So a full batch stays below the allocators' limit for one command,
/// and small requests don't wait behind large requests.
pub(super) const MAX_SHARED: u64 = 100_000;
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
                let cached = *known.lock();
                let period = if is_current(cached, clock) { cached } else { Period::default() };
                Command::TakeInPeriod { namespace, count, period }
            }
        }
    }

    /// Caches the period (day, month or year) that contains the allocators' time `now_ms`. Returns `false` instead if
    /// this node's clock is outside that period.
    fn follow(&self, now_ms: u64, clock: &dyn Clock) -> bool {
        let Self::Periodic(periods, current) = self else { return false };
        let Some(period) = periods.at(now_ms) else { return false };
        if !is_current(period, clock) {
            return false;
        }
        *current.lock() = period;
        true
    }
}

/// Whether this node's clock is within `period`, give or take `PERIOD_GRACE_MS`.
///
/// This prevents IDs with a wrong date: the allocators' time lags for a while after their clocks were set ahead, and
/// stays ahead after their clocks were set back.
fn is_current(period: Period, clock: &dyn Clock) -> bool {
    let first = period.begins_ms.saturating_sub(PERIOD_GRACE_MS);
    let last = period.ends_ms.saturating_add(PERIOD_GRACE_MS);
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
        loop {
            let reply = self.context.ask(self.context.allocator.submit(self.command(count))).await?;
            if let Some(range) = self.range_in(reply).await? {
                return Ok(range);
            }
        }
    }

    pub(super) const fn is_compact(&self) -> bool {
        matches!(self.counters, Counters::Compact)
    }

    pub(super) fn command(&self, count: u64) -> Command {
        self.counters.command(self.namespace.clone(), count, &*self.context.clock)
    }

    /// The counters in the reply to [`Self::command`]. `None` once it is time to ask again.
    pub(super) async fn range_in(&self, reply: Reply) -> Result<Option<IdRange>, IdError> {
        match reply {
            Reply::Taken(range) => return Ok(Some(range)),
            Reply::Wait { ms } => sleep(Duration::from_millis(ms)).await,
            Reply::Refused(Refusal::OtherPeriod { now_ms }) if self.counters.follow(now_ms, &*self.context.clock) => {}
            Reply::Refused(refusal) => return Err(IdError::Refused(refusal)),
            reply => unreachable!("unexpected reply to a request for IDs: {reply:?}"),
        }
        Ok(None)
    }
}
