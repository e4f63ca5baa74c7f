//! The sources of link keys and IDs.

use std::time::Duration;

use async_trait::async_trait;
use stint_idgen::allocator::{Command, Creation, NamespaceName, NamespaceSpec, Refusal, Reply, Shape};
use stint_idgen::{IdRange, Key};

use crate::ports::coordination::{Allocator, CoordinationError};
use crate::ports::store_error::StoreError;
use crate::values::timestamp::UnixMs;

/// The largest block that a namespace grants at once. Each node's settings limit its blocks further.
pub const MAX_BLOCK: u64 = 1 << 30;

/// The namespace of Snowflake IDs, which don't come from the allocator's blocks.
pub const SNOWFLAKE: &str = "snowflake";

/// One or more IDs at equal distances, in rising order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdRun {
    first: u64,
    count: u64,
    step: u64,
}

impl IdRun {
    /// `count` IDs, starting with `first`, with the distance `step`.
    ///
    /// # Panics
    /// If `count` or `step` is 0.
    pub const fn new(first: u64, count: u64, step: u64) -> Self {
        assert!(count > 0 && step > 0);
        Self { first, count, step }
    }

    /// A run with a single ID.
    pub const fn one(id: u64) -> Self {
        Self::new(id, 1, 1)
    }

    /// Converts counters (positions in a namespace's sequence) to IDs. `None` if a counter is outside the namespace.
    pub fn of_counters(spec: &NamespaceSpec, counters: IdRange) -> Option<Self> {
        spec.id(counters.end() - 1)?;
        Some(Self { first: spec.id(counters.start())?, count: counters.len(), step: spec.stride })
    }

    pub const fn first(self) -> u64 {
        self.first
    }

    /// The number of IDs, at least 1.
    pub const fn count(self) -> u64 {
        self.count
    }

    /// The distance between neighbouring IDs, at least 1.
    pub const fn step(self) -> u64 {
        self.step
    }

    /// The last ID plus `step`. This can't overflow, because IDs and steps are below 2^63.
    pub const fn end(self) -> u64 {
        self.first.saturating_add(self.count.saturating_mul(self.step))
    }

    pub fn ids(self) -> impl Iterator<Item = u64> {
        (0..self.count).map(move |n| self.first + n * self.step)
    }

    /// Joins both runs, if `next` continues this one.
    fn join(self, next: Self) -> Option<Self> {
        let continues = self.step == next.step && self.end() == next.first;
        continues.then(|| Self { count: self.count + next.count, ..self })
    }

    /// Joins neighbouring runs that continue each other. Their order stays the same.
    pub fn join_all(runs: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut joined: Vec<Self> = Vec::new();
        for run in runs {
            match joined.last_mut().and_then(|last| last.join(run).map(|both| (last, both))) {
                Some((last, both)) => *last = both,
                None => joined.push(run),
            }
        }
        joined
    }
}

/// Issues keys for links.
#[async_trait]
pub trait KeySource: Send + Sync + std::fmt::Debug + 'static {
    /// Returns the next key. If no keys are reserved, it waits a limited time for the next block.
    async fn next_key(&self) -> Result<Key, IdError>;
}

/// The namespaces that clients create, and their IDs. A namespace that matches a pattern, such as `tickets.*`, is
/// created at its first use.
#[async_trait]
pub trait NamespaceSource: Send + Sync + std::fmt::Debug + 'static {
    /// Returns exactly `count` IDs, in as few runs as the reserved blocks allow.
    async fn issue(&self, namespace: &NamespaceName, count: u64) -> Result<Vec<IdRun>, IdError>;

    /// Returns exactly `count` consecutive IDs. `None` if the namespace has a stride or is scrambled.
    async fn issue_consecutive(&self, namespace: &NamespaceName, count: u64) -> Result<Option<IdRun>, IdError>;

    /// Fills `ids` with this node's reserved IDs without waiting. If there are too few, returns `None` and has no effect.
    fn issue_reserved(&self, namespace: &NamespaceName, ids: &mut [u64]) -> Option<()>;

    /// Starts to reserve IDs of a namespace. Returns whether this node has all that it can get for now.
    ///
    /// # Errors
    /// [`IdError`] if the namespace doesn't exist, or if the allocators don't respond.
    async fn warm_up(&self, namespace: &NamespaceName) -> Result<bool, IdError>;

    /// Starts to reserve IDs like [`Self::warm_up`], but not for an unused namespace, which can still take a
    /// [seed](Self::seed).
    ///
    /// # Errors
    /// [`IdError`] if the namespace neither exists nor could be created, or if the allocators don't respond.
    async fn prepare(&self, namespace: &NamespaceName) -> Result<(), IdError>;

    /// Makes an unused plain namespace continue above `seed`, and creates it from its pattern for that. In every other
    /// namespace, this checks that the allocators have passed `seed`. Repeating it does no harm.
    ///
    /// # Errors
    /// As [`Self::prepare`], and [`IdError::SeedTooHigh`] if that check fails, or if the namespace would skip more than
    /// `most_skipped` IDs in all.
    async fn seed(&self, namespace: &NamespaceName, seed: u64, most_skipped: u64) -> Result<(), IdError>;

    /// Whether a namespace whose IDs are about to be issued is periodic or scrambled. `None` if they are plain
    /// counters.
    async fn shape(&self, namespace: &NamespaceName) -> Result<Option<Shape>, IdError>;

    /// Whether clients may reserve IDs of a namespace. Ordered, compact and periodic namespaces don't allow that.
    async fn is_reservable(&self, namespace: &NamespaceName) -> Result<bool, IdError>;

    /// The step between a namespace's IDs, if this node has used the namespace and knows that it is ordered (its IDs
    /// rise across nodes).
    fn stride_if_ordered(&self, namespace: &NamespaceName) -> Option<u64>;

    /// The metrics label for a namespace that has issued IDs: its name, or the prefix `tickets.` if it belongs to the
    /// pattern `tickets.*`.
    fn label(&self, namespace: &NamespaceName) -> NamespaceName;

    /// Creates a namespace. A scrambled one gets a random key. The returned flag tells whether it is new.
    async fn create_namespace(&self, creation: Creation, never_existed: bool)
    -> Result<(NamespaceSpec, bool), IdError>;

    /// Gives up this node's reserved IDs of a namespace, if some of their counters are below `floor`.
    fn drop_below(&self, name: &NamespaceName, floor: u64);

    /// Makes the IDs of a namespace available at once, after its limit or quota was raised, or its pause has ended.
    fn reopen(&self, name: &NamespaceName);
}

/// Issues Snowflake IDs.
#[async_trait]
pub trait SnowflakeSource: Send + Sync + std::fmt::Debug + 'static {
    /// Returns exactly `count` IDs in rising order.
    async fn draw(&self, count: u64) -> Result<Vec<u64>, IdError>;
}

/// Why no ID is available.
#[derive(Debug, thiserror::Error)]
pub enum IdError {
    #[error("no reserved IDs are left, and no new block arrived within {waited:?}")]
    Stalled {
        /// How long the request waited.
        waited: Duration,
    },
    #[error("the allocator refused the request")]
    Refused(#[source] Refusal),
    #[error("the ID source has no IDs left")]
    Exhausted,
    /// Only an admin may let a namespace continue this high.
    #[error("`{namespace}` can't be seeded with {seed}")]
    SeedTooHigh { namespace: NamespaceName, seed: u64, limit: SeedLimit },
    #[error("the allocator didn't respond")]
    Allocator(#[from] CoordinationError),
    /// The database couldn't confirm the block.
    #[error("the block could not be recorded in the database")]
    Fence(#[source] StoreError),
    #[error("another ID source has taken over this lane of the database")]
    LaneTaken,
    #[error("no Snowflake ID can be created at the moment")]
    Snowflake(#[from] SnowflakeError),
}

/// Why no Snowflake ID can be created. All these problems are temporary.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnowflakeError {
    /// The wall clock is behind the last ID.
    #[error("this node's clock went back by {by:?}; it creates no IDs until the clock has caught up")]
    ClockWentBack {
        /// How far the clock is behind the last ID's timestamp.
        by: Duration,
    },
    #[error("all IDs of this millisecond are used, and this node's clock has stopped")]
    ClockStopped,
    /// By this node's clock, the lease of its worker ID hasn't begun.
    #[error("the worker lease begins in {wait:?} by this node's clock; if this lasts, see `stint cluster status`")]
    TooEarly {
        /// The time until the lease begins.
        wait: Duration,
    },
    /// The wall clock is after the end of the lease's window, although the lease hasn't ended.
    #[error("this node's clock is {by:?} past the end of its worker lease: it is ahead of the allocator's clock")]
    TooLate {
        /// How far the clock is past the end of the lease.
        by: Duration,
    },
    /// An ID was created, but can't be used.
    #[error("an ID was created but discarded, because it failed the check `{what}`")]
    Discarded {
        /// The name of the failed check.
        what: &'static str,
    },
    #[error("no worker ID is leased yet, because the allocator hasn't responded")]
    NotLeased,
    /// The lease has ended or was lost.
    #[error("the worker lease has ended, and the allocator hasn't granted a new one")]
    LeaseOver,
    /// Every worker ID of the pool `snowflake` is leased, or blocked by a released lease.
    #[error("every worker ID is leased or blocked; none is free before {}", UnixMs::from_clock(*.free_at_ms))]
    NoWorkerFree {
        /// When a worker ID may become free, by the allocator's clock, in Unix milliseconds.
        free_at_ms: u64,
    },
    #[error("this node is stopping")]
    Stopping,
}

/// Submits a command to the allocators, and returns their reply unless it is a refusal.
///
/// # Errors
/// [`IdError`] if they refuse it, or don't respond.
pub async fn submit(allocator: &dyn Allocator, command: Command) -> Result<Reply, IdError> {
    match allocator.submit(command).await? {
        Reply::Refused(refusal) => Err(IdError::Refused(refusal)),
        reply => Ok(reply),
    }
}

/// Resets the allocators' replicated time to their wall clocks. Returns by how many milliseconds it went back.
///
/// # Errors
/// As [`submit`].
pub async fn reset_time(allocator: &dyn Allocator) -> Result<u64, IdError> {
    match submit(allocator, Command::ResetTime).await? {
        Reply::TimeReset { by_ms } => Ok(by_ms),
        reply => unreachable!("unexpected reply to a reset of the time: {reply:?}"),
    }
}

impl IdError {
    /// Whether the same request can succeed later.
    pub const fn retryable(&self) -> bool {
        match self {
            Self::Stalled { .. } | Self::Allocator(_) | Self::Fence(_) | Self::Snowflake(_) => true,
            Self::Refused(_) | Self::Exhausted | Self::SeedTooHigh { .. } | Self::LaneTaken => false,
        }
    }
}

/// What keeps a namespace from continuing above a seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeedLimit {
    /// Seeds may skip only this many IDs.
    Skip(u64),
    /// The namespace is in use or periodic, so no seed raises its floor.
    Floor,
    /// The namespace has no ID above the seed.
    LastId,
}

/// Reports whether this node has reserved IDs.
pub trait IdReadiness: Send + Sync + std::fmt::Debug + 'static {
    /// Whether the node can issue IDs without the allocators, and if not, why.
    fn readiness(&self) -> Result<(), String>;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(runs: &[IdRun]) -> Vec<(u64, u64, u64)> {
        runs.iter().map(|run| (run.first(), run.end(), run.step())).collect()
    }

    #[test]
    fn counters_are_converted_to_ids_with_the_stride_of_the_namespace() {
        let region = NamespaceSpec { stride: 10, offset: 3, ..NamespaceSpec::contiguous(100, 200, 10) };
        let run = IdRun::of_counters(&region, IdRange::new(101, 104).unwrap()).unwrap();
        assert_eq!(run.ids().collect::<Vec<_>>(), [113, 123, 133]);
        assert_eq!((run.count(), run.end()), (3, 143));
        assert_eq!(IdRun::of_counters(&region, IdRange::new(109, 111).unwrap()), None, "above the limit");
        let last = NamespaceSpec { stride: 1 << 63, ..NamespaceSpec::contiguous((1 << 63) - 1, 1 << 63, 10) };
        let run = IdRun::of_counters(&last, IdRange::new((1 << 63) - 1, 1 << 63).unwrap()).unwrap();
        assert_eq!(run.end(), u64::MAX, "the largest possible end");
    }

    #[test]
    fn only_runs_that_continue_each_other_are_joined() {
        let parts = [(1, 2, 2), (5, 1, 2), (9, 1, 2), (11, 1, 1), (12, 4, 1)];
        let joined = IdRun::join_all(parts.map(|(first, count, step)| IdRun::new(first, count, step)));
        assert_eq!(runs(&joined), [(1, 7, 2), (9, 11, 2), (11, 16, 1)]);
        assert_eq!(runs(&IdRun::join_all([4, 5, 6, 8].map(IdRun::one))), [(4, 7, 1), (8, 9, 1)]);
        assert_eq!(runs(&IdRun::join_all([5, 4].map(IdRun::one))), [(5, 6, 1), (4, 5, 1)]);
    }
}
