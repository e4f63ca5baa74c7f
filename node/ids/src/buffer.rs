//! Buffers the IDs that a node has reserved, so that a request normally gets its IDs from memory.
//!
//! An [`IdBuffer`] holds the current block of one namespace, and at most one more. Requests draw IDs from it. A draw
//! that leaves half of the current block or less wakes a background task (`refill`), which gets the next block from a
//! [`BlockSource`]: the allocators, Redis or Postgres. So the next block usually arrives before it is needed, and a
//! short outage of the source goes unnoticed.
//!
//! A request that finds too few IDs waits for a block. It fails at once if the source has refused, and after
//! [`BlockOptions::patience`] if the source doesn't answer.
//!
//! The buffer issues each ID of a block at most once. That no other node has the same block is the source's job.

mod leftovers;
mod refill;
mod timeline_watch;
mod waiting;

use std::fmt::Debug;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use leftovers::Leftovers;
use refill::Refill;
use stint_idgen::allocator::{NamespaceName, Refusal};
use stint_idgen::{BlockUse, IdRange, Pool};
use stint_model::ids::ports::id_source::IdError;
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::CoordinationError;
use stint_model::ports::spawn::Spawn;
use stint_model::ports::store_error::StoreError;
use stint_telemetry::metrics::IdMetrics;
pub(super) use timeline_watch::TimelineWatch;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use waiting::WaitingDraws;

use super::breaker::Breaker;

/// How large blocks are, and how long to wait for them.
#[derive(Clone, Copy, Debug)]
pub struct BlockOptions {
    /// How long the reserved IDs should last at the current rate.
    pub headroom: Duration,
    /// The smallest block to request, in IDs.
    pub min_block: u64,
    /// The largest block to request, in IDs.
    pub max_block: u64,
    /// How long a request for IDs waits for a block before it fails.
    pub patience: Duration,
}

/// Where blocks come from. Only one task calls a source, so the source can remember its last request.
#[async_trait]
pub(super) trait BlockSource: Send + Debug + 'static {
    /// Returns a block of 1 to `want` IDs that belongs only to this node and can be used immediately.
    ///
    /// If this call is cancelled, the only possible consequence is a gap. After an error it is called again, except
    /// after [`NoBlock::Ended`].
    async fn take(&mut self, want: u64) -> Result<IdRange, NoBlock>;

    /// Whether the source has no more IDs, after it has answered a request for `wanted` IDs with this block.
    fn is_last(&self, block: IdRange, wanted: u64) -> bool {
        block.len() < wanted
    }

    /// Whether a node may have thousands of sources like this, such as a namespace for each tenant. If so, the source
    /// gets no gauge for how long its IDs last, and its refill task doesn't poll while idle.
    fn is_one_of_many(&self) -> bool {
        false
    }

    /// Whether a source that has refused would now grant a block. Unlike [`Self::take`], this stores nothing there.
    async fn has_ids_again(&mut self) -> bool {
        false
    }

    /// The largest block to prefetch. A block can be larger if waiting requests need more IDs.
    async fn max_advance(&mut self) -> u64 {
        u64::MAX
    }

    /// Tells the source how many IDs of each finished block were issued.
    async fn report_uses(&mut self, uses: Vec<BlockUse>) {
        drop(uses);
    }
}

/// Why there is no block.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoBlock {
    #[error("the allocator gave no answer")]
    Allocator(#[from] CoordinationError),
    #[error("the block could not be recorded in the database")]
    Fence(#[from] StoreError),
    #[error("can't get a block of IDs from Redis")]
    Redis(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("no block of IDs was received within {waited:?}")]
    Late { waited: Duration },
    #[error("{attempts} blocks in a row were behind the database's mark")]
    Behind { attempts: u32 },
    #[error("the source grants the block in {0:?}")]
    Throttled(Duration),
    #[error("the source has stopped granting blocks of IDs")]
    Ended(Ended),
}

/// Why the source has no more blocks, for now or permanently.
#[derive(Clone, Debug)]
pub(super) enum Ended {
    Refused(Refusal),
    /// The namespace is retired, or was lost in a restore from backup. The buffer is abandoned.
    Gone(Refusal),
    Exhausted,
    LaneTaken,
}

/// The reserved IDs of one namespace, shared by the requests that draw IDs and the refill task.
#[derive(Debug)]
pub(super) struct IdBuffer {
    namespace: NamespaceName,
    pool: Arc<Pool>,
    /// IDs already taken from the pool, which the next [`IdBuffer::draw_exactly`] uses first.
    leftovers: Leftovers,
    options: BlockOptions,
    metrics: IdMetrics,
    /// Whether the node may have thousands of namespaces like this: see [`BlockSource::is_one_of_many`].
    is_one_of_many: bool,
    /// Wakes the refill task.
    refill: Notify,
    /// Whether a draw has woken the refill task since the task last looked at the pool. Only the first draw has to.
    asked: AtomicBool,
    /// How many IDs the waiting requests need. The next block is sized to cover them.
    waiting: WaitingDraws,
    /// Wakes waiting requests when a block arrives, or when the source has no more blocks.
    arrivals: watch::Sender<Arrivals>,
    /// Ends the refill task's pause after a refusal, because the source may have IDs again.
    reopened: Notify,
    /// Whether the source had no IDs left after its last answer.
    is_source_empty: AtomicBool,
    /// How often the source has throttled a request for a block. Waiting requests don't time out while this number
    /// rises.
    throttled: AtomicU64,
    /// Lets requests for IDs fail immediately while no block arrives.
    breaker: Breaker,
    /// Ends the refill task, when the node stops or the buffer is abandoned.
    stop: CancellationToken,
    is_abandoned: AtomicBool,
}

/// How many blocks have arrived, and why the source has stopped granting blocks, if it has.
#[derive(Clone, Debug, Default)]
struct Arrivals {
    blocks: u64,
    ended: Option<Ended>,
    /// The error of the last request for a block, if the database refused to record it.
    refusal: Option<StoreError>,
}

impl Ended {
    /// Whether a retry can succeed later, after an operator has raised a quota or limit, or resumed the namespace.
    const fn is_temporary(&self) -> bool {
        matches!(self, Self::Refused(Refusal::QuotaReached { .. } | Refusal::Exhausted(_) | Refusal::Paused(_)))
    }
}

impl From<Ended> for IdError {
    fn from(ended: Ended) -> Self {
        match ended {
            Ended::Refused(Refusal::Exhausted(_)) | Ended::Exhausted => Self::Exhausted,
            Ended::Refused(refusal) | Ended::Gone(refusal) => Self::Refused(refusal),
            Ended::LaneTaken => Self::LaneTaken,
        }
    }
}

impl IdBuffer {
    /// Creates an empty pool and a task that keeps it filled from `source` until the node stops. `namespace` is the
    /// name in metrics and logs. When `timeline_watch` reports a database failover, the existing blocks are discarded.
    pub(super) fn start(
        namespace: NamespaceName,
        source: Box<dyn BlockSource>,
        timeline_watch: TimelineWatch,
        options: BlockOptions,
        metrics: IdMetrics,
        clock: Arc<dyn Clock>,
        spawn: &dyn Spawn,
    ) -> Arc<Self> {
        let (pool, filler) = Pool::new();
        let buffer = Arc::new(Self {
            namespace,
            pool,
            leftovers: Leftovers::default(),
            options,
            metrics,
            is_one_of_many: source.is_one_of_many(),
            refill: Notify::new(),
            asked: AtomicBool::new(true),
            waiting: WaitingDraws::default(),
            arrivals: watch::Sender::default(),
            reopened: Notify::new(),
            is_source_empty: AtomicBool::new(false),
            throttled: AtomicU64::new(0),
            breaker: Breaker::default(),
            stop: spawn.stopping().child_token(),
            is_abandoned: AtomicBool::new(false),
        });
        let task = Refill::new(Arc::clone(&buffer), filler, source, timeline_watch, clock, buffer.stop.clone());
        spawn.spawn_until("id refill", buffer.stop.clone(), Box::pin(task.run()));
        buffer
    }

    /// Checks that reserved IDs are left. The error is a message for operators.
    pub(super) fn readiness(&self) -> Result<(), String> {
        match self.remaining() {
            0 => Err(format!("no reserved IDs of `{}` are left", self.namespace)),
            _ => Ok(()),
        }
    }

    /// How many reserved IDs are left.
    pub(super) fn remaining(&self) -> u64 {
        self.pool.remaining() + self.leftovers.len()
    }

    /// The lowest reserved ID, if there is one.
    pub(super) fn peek(&self) -> Option<u64> {
        self.leftovers.peek(&self.pool)
    }

    /// Gives up the reserved IDs and the block that is on its way, for good. Waiting requests fail. A draw that is in
    /// progress can still succeed, so check [`Self::is_abandoned`] after it.
    pub(super) fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::Release);
        self.pool.close();
        self.stop.cancel();
        self.arrivals.send_modify(|_| {});
    }

    pub(super) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(Ordering::Acquire)
    }

    /// Draws exactly `count` IDs, in ascending order. A request that fails, or whose client disconnects, uses none.
    pub(super) async fn draw_exactly(&self, count: u64) -> Result<Vec<IdRange>, IdError> {
        self.draw(count, |pool| self.leftovers.take(pool, count)).await
    }

    /// Draws exactly `count` reserved IDs without waiting. Returns `None` if there are too few.
    pub(super) fn draw_reserved(&self, count: u64) -> Option<Vec<IdRange>> {
        let ranges = self.leftovers.take(&self.pool, count)?;
        self.request_block_if_due();
        Some(ranges)
    }

    /// Whether the reserved IDs have run out although the source may have more. False for an exhausted namespace.
    pub(super) fn lacks_ids(&self) -> bool {
        self.remaining() == 0 && !self.is_source_empty.load(Ordering::Relaxed)
    }

    /// Called when the source may have IDs again after a refusal: the next draw requests a block.
    pub(super) fn reopen(&self) {
        self.is_source_empty.store(false, Ordering::Relaxed);
        self.arrivals.send_if_modified(|arrivals| arrivals.ended.take_if(|ended| ended.is_temporary()).is_some());
        self.reopened.notify_one();
    }

    /// Calls `draw` until it returns `Some`, and waits for new blocks in between. `wanted` is how many IDs it needs.
    pub(super) async fn draw<T>(&self, wanted: u64, draw: impl Fn(&Pool) -> Option<T>) -> Result<T, IdError> {
        if let Some(drawn) = draw(&self.pool) {
            self.request_block_if_due();
            return Ok(drawn);
        }
        self.metrics.stalls.increment(1);
        let patience = self.options.patience;
        // While the source is down, every request would wait for the whole timeout, and clients would pile up instead
        // of trying another node. So the first timeout opens the circuit breaker, and later requests don't wait. Their
        // timeout of zero still polls `waiting`, which wakes the refill task and reports a known refusal.
        let may_wait = self.breaker.admits(patience);
        let longest_wait = if may_wait { patience } else { Duration::ZERO };
        let mut waiting = pin!(self.wait(wanted, draw));
        loop {
            let throttled_before = self.throttled.load(Ordering::Relaxed);
            if let Ok(drawn) = timeout(longest_wait, &mut waiting).await {
                return drawn;
            }
            if !may_wait {
                break;
            }
            // A source that has throttled the refill task meanwhile is working, and the block will come. Keep waiting
            // for it, and leave the breaker closed.
            let was_throttled = self.throttled.load(Ordering::Relaxed) != throttled_before;
            if !was_throttled {
                self.breaker.trip();
                break;
            }
        }
        let refusal = self.arrivals.borrow().refusal.clone();
        Err(refusal.map_or(IdError::Stalled { waited: patience }, IdError::Fence))
    }

    /// Remembers whether the database refused the last block, so that requests that time out can report why.
    fn note_refusal(&self, taken: &Result<IdRange, NoBlock>) {
        let refusal = match taken {
            Err(NoBlock::Fence(error @ StoreError::Refused { .. })) => Some(error.clone()),
            _ => None,
        };
        // Don't wake the waiting draws: a retry may still succeed before they time out.
        self.arrivals.send_if_modified(|arrivals| {
            arrivals.refusal = refusal;
            false
        });
    }

    /// Closes the circuit breaker, because any answer shows that the source is up, even a refusal.
    fn note_answer(&self, is_source_empty: bool) {
        self.is_source_empty.store(is_source_empty, Ordering::Relaxed);
        self.breaker.reset();
    }

    /// Repeats `draw` after each answer of the source, until it succeeds or the source refuses. It has no timeout.
    async fn wait<T>(&self, wanted: u64, draw: impl Fn(&Pool) -> Option<T>) -> Result<T, IdError> {
        let mut arrivals = self.arrivals.subscribe();
        let mut waiting = self.waiting.add(wanted);
        loop {
            // Read the refusal before the draw, but report it only after the draw has failed. In the other order, the
            // source's last block and the refusal that follows it could both arrive in between, and this request would
            // fail although the pool has IDs for it. A block that arrives after this line ends `changed` below at once.
            let ended = arrivals.borrow_and_update().ended.clone();
            if let Some(drawn) = waiting.attempt(|| draw(&self.pool)) {
                return Ok(drawn);
            }
            if let Some(ended) = ended {
                return Err(ended.into());
            }
            if self.is_abandoned() {
                return Err(IdError::Stalled { waited: Duration::ZERO });
            }
            self.request_block();
            arrivals.changed().await.expect("the sender lives as long as this pool");
        }
    }

    /// Requests the next block while half of the current one remains.
    fn request_block_if_due(&self) {
        if self.pool.wants_block() {
            self.request_block();
        }
    }

    fn request_block(&self) {
        if !self.asked.swap(true, Ordering::AcqRel) {
            self.refill.notify_one();
        }
    }
}
