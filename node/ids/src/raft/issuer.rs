//! Draws the IDs of one namespace on this node.
//!
//! The allocators grant *counters*, which are positions in a namespace. This file decides where a request gets its
//! counters: from the node's buffer, from a batch of ordered requests, or with a command of its own. It then converts
//! them to IDs, by applying the namespace's stride and offset, or by encrypting them if the namespace is scrambled.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};

use metrics::Counter;
use stint_idgen::IdRange;
use stint_idgen::allocator::{NamespaceName, NamespaceSpec, Refusal, Shape};
use stint_idgen::scramble::Scrambler;
use stint_model::ids::periods::Periods;
use stint_model::ids::ports::id_source::{IdError, IdRun};
use stint_model::ports::coordination::NamespaceReport;

use super::cached_status::CachedStatus;
use super::direct::{Counters, DirectIds, MAX_SHARED};
use super::holder::Holder;
use super::seeds::{SeedMarks, next_counter, takes_seed};
use super::{Context, start_buffer};
use crate::buffer::IdBuffer;

/// Requests for up to this many consecutive IDs are served from reserved blocks. Larger requests would too often span
/// two blocks.
const MAX_CONSECUTIVE_FROM_BLOCKS: u64 = 1_000;
/// The task yields after scrambling this many IDs, which takes less than a millisecond.
const SCRAMBLED_AT_ONCE: usize = 2_048;
const GRANTED: &str = "granted counters lie in their namespace";

/// What this node knows of one namespace, and its reserved IDs.
#[derive(Debug)]
pub(super) struct Issuer {
    /// Converts counters to IDs. Its `limit` is `u64::MAX`, because an operator can raise the namespace's real limit.
    spec: NamespaceSpec,
    /// In a scrambled namespace, encrypts counters to get IDs. `spec` converts them otherwise.
    scrambler: Option<Scrambler>,
    pub(super) shape: Option<Shape>,
    /// Whether clients may reserve IDs of this namespace in advance.
    pub(super) is_reservable: bool,
    /// The namespace's name in metrics: its own, or `tickets.` if it matches the pattern `tickets.*`.
    pub(super) label: NamespaceName,
    /// Whether the namespace could still take a seed when this issuer started.
    was_seedable: bool,
    pub(super) seeds: SeedMarks,
    /// [`Allocator::recoveries`](stint_model::ports::coordination::Allocator::recoveries) before the lookup of the
    /// namespace.
    recoveries: u64,
    /// Whether the namespace is listed in `ids.warm`.
    is_warm: AtomicBool,
    source: Source,
    /// Takes IDs straight from the allocators, for requests that are too large for `source`.
    direct: Arc<DirectIds>,
    /// The cached handle of the metric for issued IDs, so that a request doesn't have to look it up.
    issued: OnceLock<Counter>,
}

/// Where a request gets its IDs: from reserved blocks, or from the allocators each time.
#[derive(Debug)]
enum Source {
    Blocks(LazyBuffer, Arc<CachedStatus>),
    Ordered,
}

/// A buffer that starts to reserve blocks when it is first dereferenced. Use [`Issuer::buffer`] to look at it
/// without starting it.
type LazyBuffer = LazyLock<Arc<IdBuffer>, Box<dyn FnOnce() -> Arc<IdBuffer> + Send>>;

impl Issuer {
    /// Starts to reserve the namespace's counters, unless it is ordered. If the namespace can still take a seed, that
    /// is put off until a draw or [`Self::warm_up`], because a block would make it count as used (see `seeds`).
    pub(super) fn start(report: NamespaceReport, recoveries: u64, context: &Arc<Context>) -> Result<Self, IdError> {
        let was_seedable = takes_seed(&report);
        let seeds = SeedMarks::new(next_counter(&report, context.clock.unix_ms()));
        let NamespaceReport { status, shape, key, pattern, compact, .. } = report;
        let name = status.name.clone();
        let spec = NamespaceSpec { limit: u64::MAX, ..status.spec };
        let unusable = || IdError::Refused(Refusal::BadShape);
        let fingerprint = key.map(|key| key.fingerprint());
        let (counters, scrambler) = match &shape {
            None => (if compact { Counters::Compact } else { Counters::Plain }, None),
            Some(Shape::Periodic(periodic)) => {
                (Counters::in_periods(Periods::of(periodic).ok_or_else(unusable)?), None)
            }
            Some(Shape::Scrambled { digits }) => {
                let (key, fingerprint) = key.zip(fingerprint).ok_or_else(unusable)?;
                (Counters::Scrambled(fingerprint), Some(Scrambler::new(key, *digits).ok_or_else(unusable)?))
            }
        };
        let is_reservable = !status.ordered;
        let direct = Arc::new(DirectIds::new(name.clone(), counters, context));
        let source = if status.ordered {
            Source::Ordered
        } else {
            let cached_status = Arc::new(CachedStatus::new(status));
            let holder = Holder::new(
                name.clone(),
                Some(Arc::clone(&cached_status)),
                fingerprint,
                pattern.is_some(),
                Arc::clone(context),
            );
            let name = name.clone();
            let context = Arc::clone(context);
            let buffer: LazyBuffer = LazyLock::new(Box::new(move || start_buffer(name, holder, &context)));
            if !was_seedable {
                LazyLock::force(&buffer);
            }
            Source::Blocks(buffer, cached_status)
        };
        Ok(Self {
            spec,
            scrambler,
            shape,
            is_reservable,
            label: pattern.unwrap_or(name),
            was_seedable,
            seeds,
            recoveries,
            is_warm: AtomicBool::new(false),
            source,
            direct,
            issued: OnceLock::new(),
        })
    }

    /// The reserved IDs. `None` for an ordered namespace, and until this node has begun to reserve some.
    pub(super) fn buffer(&self) -> Option<&Arc<IdBuffer>> {
        match &self.source {
            Source::Blocks(buffer, _) => LazyLock::get(buffer),
            Source::Ordered => None,
        }
    }

    /// Starts to reserve IDs, even if the namespace could take a seed. Returns whether it has all that it can get for
    /// now.
    pub(super) fn warm_up(&self) -> bool {
        self.is_warm.store(true, Ordering::Relaxed);
        match &self.source {
            Source::Blocks(buffer, _) => !LazyLock::force(buffer).lacks_ids(),
            Source::Ordered => true,
        }
    }

    /// Whether the issuer must not be used: its blocks were dropped, or the allocators have recovered from a loss.
    ///
    /// A recovery also outdates an issuer that has no blocks. The loss may have included the namespace, and an operator
    /// may have created it again with another start. The old settings would then turn counters into other nodes' IDs.
    pub(super) fn is_outdated(&self) -> bool {
        let has_recovered = self.recoveries != self.direct.context.allocator.recoveries();
        has_recovered || self.buffer().is_some_and(|buffer| buffer.is_abandoned())
    }

    /// Whether the issuer has a counter below `floor`, or may have requested one.
    pub(super) fn may_issue_below(&self, floor: u64) -> bool {
        let (Source::Blocks(_, cached_status), Some(buffer)) = (&self.source, self.buffer()) else { return false };
        buffer.peek().unwrap_or_else(|| cached_status.floor()) < floor
    }

    /// Whether to reserve IDs again without a request, after this issuer was dropped. Tenants can be thousands.
    pub(super) fn is_worth_replacing(&self, name: &NamespaceName) -> bool {
        self.label == *name || self.is_warm.load(Ordering::Relaxed)
    }

    /// The lowest counter whose ID is above `seed`. Scrambled IDs have no order, so a seed asks nothing of them.
    pub(super) fn floor_for(&self, seed: u64) -> u64 {
        if self.scrambler.is_some() {
            return 0;
        }
        self.spec.counter_from(seed.saturating_add(1)).unwrap_or(u64::MAX)
    }

    /// Whether this node knows, without asking the allocators, that they have passed `seed`.
    pub(super) fn has_passed(&self, seed: u64) -> bool {
        let next_reserved = self.buffer().and_then(|buffer| buffer.peek()).unwrap_or(0);
        !self.is_outdated() && self.floor_for(seed) <= self.seeds.passed().max(next_reserved)
    }

    /// `None` until the namespace is used, so that no pipeline draws its IDs ahead of a seed.
    pub(super) fn stride_if_ordered(&self) -> Option<u64> {
        let is_ordered = matches!(self.source, Source::Ordered);
        let may_take_seed = self.was_seedable && self.issued.get().is_none();
        if is_ordered && !may_take_seed { Some(self.spec.stride) } else { None }
    }

    pub(super) fn count_issued(&self, count: u64) {
        self.issued.get_or_init(|| self.direct.context.metrics.issued(&self.label)).increment(count);
    }

    /// Fills `ids` with reserved IDs without waiting. Returns `None` if the node has too few.
    pub(super) fn draw_reserved(&self, ids: &mut [u64]) -> Option<()> {
        let mut places = ids.iter_mut();
        for range in self.buffer()?.draw_reserved(places.len() as u64)? {
            for (counter, id) in (range.start()..range.end()).zip(&mut places) {
                *id = match &self.scrambler {
                    Some(scrambler) => scrambler.id(counter).expect(GRANTED),
                    None => self.spec.id(counter).expect(GRANTED),
                };
            }
        }
        Some(())
    }

    pub(super) async fn draw(&self, count: u64) -> Result<Vec<IdRun>, IdError> {
        let ranges = match &self.source {
            Source::Blocks(buffer, cached_status) if count > 1 => {
                Box::pin(self.draw_several(buffer, cached_status, count)).await?
            }
            Source::Blocks(buffer, _) => buffer.draw_exactly(count).await?,
            Source::Ordered if count <= MAX_SHARED => {
                vec![self.direct.context.ordered.take(&self.direct, count).await?]
            }
            Source::Ordered => vec![self.direct.take(count).await?],
        };
        if let (Source::Ordered, Some(taken)) = (&self.source, ranges.last()) {
            self.seeds.pass(taken.end());
        }
        Ok(match &self.scrambler {
            None => IdRun::join_all(ranges.into_iter().map(|range| self.run(range))),
            Some(scrambler) => scramble(scrambler, ranges).await,
        })
    }

    /// Serves a request from reserved blocks. If the namespace's current status shows that the request is too large for
    /// them, it takes all `count` IDs from the allocators in one all-or-nothing command.
    ///
    /// Suppose that a client asks for 1,000 IDs when the namespace has 900 left. The buffer would collect all 900, and
    /// the request would still fail. Other nodes would then find the namespace exhausted. The command instead fails
    /// without taking any.
    async fn draw_several(
        &self,
        buffer: &LazyBuffer,
        cached_status: &CachedStatus,
        count: u64,
    ) -> Result<Vec<IdRange>, IdError> {
        let reserved = || self.buffer().map_or(0, |buffer| buffer.remaining());
        if !cached_status.is_plenty_for(count) && count > reserved() {
            cached_status.refresh(&*self.direct.context.allocator).await;
            // Also count a block that may be granted to this node, but hasn't arrived yet.
            let own = reserved() + cached_status.max_advance(self.direct.context.options.min_block);
            if !cached_status.blocks_can_serve(count, own) {
                return Ok(vec![self.direct.take(count).await?]);
            }
        }
        // The node may learn only with its next block that `max_block` was lowered.
        tokio::select! {
            biased;
            drawn = buffer.draw_exactly(count) => drawn,
            () = cached_status.blocks_become_too_small_for(count) => Ok(vec![self.direct.take(count).await?]),
        }
    }

    /// Draws `count` consecutive IDs. Returns `None` if that is impossible, because of a stride or scrambling.
    pub(super) async fn draw_consecutive(&self, count: u64) -> Result<Option<IdRun>, IdError> {
        if self.spec.stride != 1 || self.scrambler.is_some() {
            return Ok(if count == 1 { self.draw(1).await?.pop() } else { None });
        }
        if count <= MAX_CONSECUTIVE_FROM_BLOCKS {
            // If the drawn IDs span two blocks and aren't consecutive, discard them and try again.
            for _ in 0..2 {
                if let [run] = self.draw(count).await?[..] {
                    return Ok(Some(run));
                }
            }
        }
        match self.direct.take(count).await {
            // The allocators have too few IDs left, but this node may still have enough in its reserved blocks.
            Err(refused @ IdError::Refused(_)) if count > MAX_CONSECUTIVE_FROM_BLOCKS => {
                if let [run] = self.draw(count).await?[..] { Ok(Some(run)) } else { Err(refused) }
            }
            taken => Ok(Some(self.run(taken?))),
        }
    }

    /// Converts a range of counters to IDs. The namespace must not be scrambled.
    fn run(&self, counters: IdRange) -> IdRun {
        IdRun::of_counters(&self.spec, counters).expect(GRANTED)
    }
}

async fn scramble(scrambler: &Scrambler, ranges: Vec<IdRange>) -> Vec<IdRun> {
    let mut runs = Vec::new();
    for range in ranges {
        for counter in range.start()..range.end() {
            runs.push(IdRun::one(scrambler.id(counter).expect(GRANTED)));
            if runs.len().is_multiple_of(SCRAMBLED_AT_ONCE) {
                tokio::task::yield_now().await;
            }
        }
    }
    runs
}
