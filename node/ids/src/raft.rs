//! Issues link keys and the IDs of clients' namespaces from the allocators, the Raft group that grants them.
//!
//! [`RaftIds`] looks a namespace up at its first use on this node (`first_use`), and keeps an [`Issuer`] for it.
//! How a request gets its IDs then depends on the namespace:
//!
//! - A normal namespace has an [`IdBuffer`], which a [`Holder`] refills with blocks in the background. So a request
//!   usually needs no call to the allocators.
//! - An ordered namespace can't have blocks, because two nodes with a block each would issue IDs out of order. Each
//!   request waits for the allocators, in a batch with other requests (`ordered`).
//! - A request that is too large for a block or a batch sends its own command (`direct`).
//!
//! The namespace `links` has a buffer from the start. Each of its blocks is recorded in the database before any of its
//! IDs is issued.
//!
//! After a recovery of the allocators or a raised floor, issuers are dropped and start again (`drops`). A retired
//! namespace has no issuer, so each request looks it up, and succeeds as soon as it is reinstated.

mod cached_status;
mod direct;
mod drops;
mod first_use;
mod holder;
mod issuer;
mod ordered;
mod reports;
mod seeds;
#[cfg(test)]
pub(super) mod tests;

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use drops::LinkKeys;
use first_use::Found;
use holder::Holder;
use issuer::Issuer;
use ordered::OrderedIds;
use parking_lot::{Mutex, RwLock};
use reports::Reports;
use stint_idgen::allocator::{Command, Creation, NamespaceName, NamespaceSpec, Refusal, Reply, Shape};
use stint_idgen::scramble::ScrambleKey;
use stint_idgen::{Key, Lane, Pool};
use stint_model::ids::ports::fence_store::FenceStore;
use stint_model::ids::ports::id_source::{IdError, IdReadiness, IdRun, KeySource, MAX_BLOCK, NamespaceSource, submit};
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::{Allocator, CoordinationError, NamespaceReport};
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::spawn::Spawn;
use stint_telemetry::metrics::IdMetrics;

use super::breaker::Breaker;
use crate::buffer::{BlockOptions, IdBuffer, TimelineWatch};

/// The options of a node that gets IDs from the allocators.
#[derive(Clone, Debug)]
pub struct RaftIdOptions {
    /// The node's human-readable name in the allocators' records.
    pub label: String,
    /// How long the reserved IDs should last at the current rate.
    pub headroom: Duration,
    /// The smallest block to request, in IDs.
    pub min_block: u64,
    /// The smallest block of link keys to request. It has its own minimum, because link keys are practically unlimited.
    pub min_links_block: u64,
    /// The largest block to request, in IDs.
    pub max_block: u64,
    /// How long a request for IDs waits for a block before it fails.
    pub patience: Duration,
}

/// The dependencies that all namespaces on this node share.
#[derive(Debug)]
struct Context {
    allocator: Arc<dyn Allocator>,
    /// The database in which blocks of link keys are recorded before use. `None` on a node that issues no link keys.
    fence: Option<Arc<dyn FenceStore>>,
    options: RaftIdOptions,
    metrics: IdMetrics,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
    spawn: Arc<dyn Spawn>,
    /// Makes requests that need the allocators fail fast while the allocators are unreachable.
    breaker: Breaker,
    ordered: OrderedIds,
    reports: Reports,
}

/// IDs of all namespaces, from the allocators.
#[derive(Clone, Debug)]
pub struct RaftIds {
    context: Arc<Context>,
    links: Option<Arc<Mutex<LinkKeys>>>,
    others: Arc<RwLock<HashMap<NamespaceName, Arc<Issuer>>>>,
    /// The namespaces whose issuers were dropped, and are to start again without a request.
    dropped: Arc<Mutex<BTreeSet<NamespaceName>>>,
}

impl RaftIds {
    /// Gets IDs from `allocator`, and records blocks of link keys in `fence`. Before this, the namespace `links` must
    /// exist, and the allocators must have been checked against the database for lost data
    /// (`stint_service::ids::fence`). Without `fence`, there are no link keys.
    pub fn start(
        allocator: Arc<dyn Allocator>,
        fence: Option<Arc<dyn FenceStore>>,
        options: RaftIdOptions,
        metrics: IdMetrics,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        spawn: Arc<dyn Spawn>,
    ) -> Self {
        let context = Arc::new(Context {
            ordered: OrderedIds::start(&*spawn),
            reports: Reports::default(),
            allocator,
            fence,
            options,
            metrics,
            clock,
            entropy,
            spawn,
            breaker: Breaker::default(),
        });
        let links = if context.fence.is_some() { Some(Arc::new(Mutex::new(LinkKeys::start(&context)))) } else { None };
        let ids = Self { context, links, others: Arc::default(), dropped: Arc::default() };
        let (followed, stop) = (ids.clone(), ids.context.spawn.stopping());
        let following = async move { stop.run_until_cancelled(followed.follow_allocators()).await.unwrap_or(()) };
        ids.context.spawn.spawn("id drops", Box::pin(following));
        ids
    }

    fn links(&self) -> Option<Arc<IdBuffer>> {
        Some(Arc::clone(self.links.as_ref()?.lock().current(&self.context)))
    }

    /// Whether IDs of at least one namespace can be drawn without the allocators. Exhausted namespaces don't count: no
    /// node can issue more of their IDs.
    ///
    /// # Errors
    /// Why not: no IDs were drawn yet, or no namespace has reserved IDs left.
    pub fn readiness(&self) -> Result<(), String> {
        let links = self.links();
        let others = self.others.read();
        let buffers = || links.iter().chain(others.values().filter_map(|issuer| issuer.buffer()));
        if buffers().next().is_none() {
            return Err("no IDs are reserved yet".to_owned());
        }
        // Fast path: usually the first namespace has reserved IDs, so the other namespaces aren't checked.
        if buffers().any(|buffer| buffer.readiness().is_ok()) {
            return Ok(());
        }
        buffers().find(|buffer| buffer.lacks_ids()).map_or(Ok(()), |lacking| lacking.readiness())
    }

    /// How many IDs of a client's namespace this node has in reserve.
    pub fn reserved(&self, namespace: &NamespaceName) -> u64 {
        self.others.read().get(namespace).and_then(|issuer| issuer.buffer()).map_or(0, |buffer| buffer.remaining())
    }

    /// Of how many namespaces that match a pattern this node has IDs in reserve.
    pub fn tenants_with_ids(&self) -> usize {
        let others = self.others.read();
        let buffers =
            others.iter().filter(|(name, issuer)| issuer.label != **name).filter_map(|(_, issuer)| issuer.buffer());
        buffers.filter(|buffer| buffer.remaining() > 0).count()
    }

    /// This node's state for a namespace. The first use looks the namespace up, or creates it from its pattern.
    async fn issuer(&self, namespace: &NamespaceName) -> Result<Arc<Issuer>, IdError> {
        let known = self.others.read().get(namespace).cloned();
        match known {
            Some(issuer) if issuer.is_outdated() => self.drop_issuer(namespace, &issuer),
            Some(issuer) => return Ok(issuer),
            None => {}
        }
        loop {
            let recoveries = self.context.allocator.recoveries();
            let report = Box::pin(self.context.find_or_begin(namespace)).await?;
            // Otherwise, the report may be from before the loss.
            if recoveries == self.context.allocator.recoveries() {
                return self.start_issuer(report, recoveries);
            }
        }
    }

    /// Drops the issuer if `error` says that the allocators lost the namespace in a restore from backup, and returns a
    /// retryable error instead. The retry then looks the namespace up again, or creates it from its pattern. A retired
    /// namespace loses its issuer too, but keeps its error.
    fn drop_if_gone(&self, namespace: &NamespaceName, issuer: &Arc<Issuer>, error: IdError) -> IdError {
        if !matches!(&error, IdError::Refused(refusal) if is_gone(refusal)) {
            return error;
        }
        self.drop_issuer(namespace, issuer);
        if matches!(error, IdError::Refused(Refusal::Retired(_))) {
            return error;
        }
        CoordinationError::Unavailable { source: Box::new(error) }.into()
    }

    /// Starts the issuer of a namespace that was just looked up, unless it has one. No lock is held during a lookup, so
    /// several first requests can get here, and they must share one issuer instead of each reserving blocks.
    fn start_issuer(&self, report: NamespaceReport, recoveries: u64) -> Result<Arc<Issuer>, IdError> {
        if report.retired {
            return Err(IdError::Refused(Refusal::Retired(report.status.name)));
        }
        Ok(match self.others.write().entry(report.status.name.clone()) {
            Entry::Occupied(started) => Arc::clone(started.get()),
            Entry::Vacant(place) => {
                Arc::clone(place.insert(Arc::new(Issuer::start(report, recoveries, &self.context)?)))
            }
        })
    }
}

/// Whether the refusal says that the allocators no longer have the namespace as this node knows it, or have retired it.
const fn is_gone(refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::UnknownNamespace(_) | Refusal::OtherShape(_) | Refusal::Retired(_))
}

/// The settings of the built-in namespace `links`. Its IDs number the link keys that the allocators hand out, from 0.
pub fn links_spec() -> NamespaceSpec {
    NamespaceSpec::contiguous(0, Lane::CAPACITY, MAX_BLOCK)
}

impl RaftIdOptions {
    fn blocks(&self, namespace: &NamespaceName) -> BlockOptions {
        let Self { headroom, min_block, min_links_block, max_block, patience, .. } = *self;
        let min_block = if *namespace == NamespaceName::links() { min_links_block } else { min_block };
        BlockOptions { headroom, min_block, max_block, patience }
    }
}

impl Context {
    /// Awaits a call to the allocators through the circuit breaker: fails fast if a recent call has failed.
    async fn ask<T>(&self, question: impl Future<Output = Result<T, CoordinationError>>) -> Result<T, IdError> {
        if !self.breaker.admits(self.options.patience) {
            return Err(IdError::Stalled { waited: self.options.patience });
        }
        let answer = question.await.inspect_err(|error| {
            if !error.is_unconfigured() {
                self.breaker.trip();
            }
        })?;
        self.breaker.reset();
        Ok(answer)
    }

    /// Creates or changes a namespace. Returns its new spec, and whether it is new.
    async fn submit_namespace(&self, command: Command) -> Result<(NamespaceSpec, bool), IdError> {
        match submit(&*self.allocator, command).await? {
            Reply::Namespace { spec, created } => Ok((spec, created)),
            reply => unreachable!("unexpected reply to a change of a namespace: {reply:?}"),
        }
    }
}

fn start_buffer(namespace: NamespaceName, holder: Holder, context: &Arc<Context>) -> Arc<IdBuffer> {
    let options = context.options.blocks(&namespace);
    IdBuffer::start(
        namespace,
        Box::new(holder),
        // A database failover needn't discard these blocks, because the allocators alone guarantee that they are
        // unique.
        TimelineWatch::disabled(),
        options,
        context.metrics.clone(),
        Arc::clone(&context.clock),
        &*context.spawn,
    )
}

impl IdReadiness for RaftIds {
    fn readiness(&self) -> Result<(), String> {
        Self::readiness(self)
    }
}

#[async_trait]
impl KeySource for RaftIds {
    async fn next_key(&self) -> Result<Key, IdError> {
        let counter = loop {
            let links = self.links().ok_or(IdError::Exhausted)?;
            let drawn = links.draw(1, Pool::next).await;
            if self.links().is_some_and(|current| Arc::ptr_eq(&current, &links)) {
                break drawn?;
            }
        };
        self.context.metrics.issued_to_links.increment(1);
        Lane::Raft.key(counter).ok_or(IdError::Exhausted)
    }
}

#[async_trait]
impl NamespaceSource for RaftIds {
    async fn issue(&self, namespace: &NamespaceName, count: u64) -> Result<Vec<IdRun>, IdError> {
        loop {
            let issuer = self.issuer(namespace).await?;
            let drawn = issuer.draw(count).await;
            // The answer that has brought the block can also be the first to tell of a recovery.
            if !issuer.is_outdated() {
                let runs = drawn.map_err(|error| self.drop_if_gone(namespace, &issuer, error))?;
                issuer.count_issued(count);
                return Ok(runs);
            }
        }
    }

    async fn issue_consecutive(&self, namespace: &NamespaceName, count: u64) -> Result<Option<IdRun>, IdError> {
        loop {
            let issuer = self.issuer(namespace).await?;
            let drawn = issuer.draw_consecutive(count).await;
            if !issuer.is_outdated() {
                let run = drawn.map_err(|error| self.drop_if_gone(namespace, &issuer, error))?;
                if run.is_some() {
                    issuer.count_issued(count);
                }
                return Ok(run);
            }
        }
    }

    fn issue_reserved(&self, namespace: &NamespaceName, ids: &mut [u64]) -> Option<()> {
        let others = self.others.read();
        let issuer = others.get(namespace).filter(|issuer| !issuer.is_outdated())?;
        issuer.draw_reserved(ids)?;
        issuer.count_issued(ids.len() as u64);
        Some(())
    }

    async fn warm_up(&self, namespace: &NamespaceName) -> Result<bool, IdError> {
        Ok(self.issuer(namespace).await?.warm_up())
    }

    async fn prepare(&self, namespace: &NamespaceName) -> Result<(), IdError> {
        let is_started = self.others.read().contains_key(namespace);
        let recoveries = self.context.allocator.recoveries();
        if !is_started
            && let Found::Namespace(report) = self.context.find(namespace).await?
            && recoveries == self.context.allocator.recoveries()
        {
            self.start_issuer(*report, recoveries)?;
        }
        Ok(())
    }

    async fn seed(&self, namespace: &NamespaceName, seed: u64, most_skipped: u64) -> Result<(), IdError> {
        self.apply_seed(namespace, seed, most_skipped).await
    }

    async fn shape(&self, namespace: &NamespaceName) -> Result<Option<Shape>, IdError> {
        Ok(self.issuer(namespace).await?.shape.clone())
    }

    async fn is_reservable(&self, namespace: &NamespaceName) -> Result<bool, IdError> {
        Ok(self.issuer(namespace).await?.is_reservable)
    }

    fn stride_if_ordered(&self, namespace: &NamespaceName) -> Option<u64> {
        self.others.read().get(namespace)?.stride_if_ordered()
    }

    fn label(&self, namespace: &NamespaceName) -> NamespaceName {
        self.others.read().get(namespace).map_or(namespace, |issuer| &issuer.label).clone()
    }

    async fn create_namespace(
        &self,
        mut creation: Creation,
        never_existed: bool,
    ) -> Result<(NamespaceSpec, bool), IdError> {
        if let Creation::Shaped { shape: Shape::Scrambled { .. }, key, .. } = &mut creation {
            *key = Some(ScrambleKey::from_bytes(random_128(&*self.context.entropy)));
        }
        self.context.submit_namespace(creation.request(never_existed)).await
    }

    fn drop_below(&self, name: &NamespaceName, floor: u64) {
        self.drop_issuer_below(name, floor);
    }

    fn reopen(&self, name: &NamespaceName) {
        if let Some(issuer) = self.others.read().get(name)
            && let Some(buffer) = issuer.buffer()
        {
            buffer.reopen();
        }
    }
}
