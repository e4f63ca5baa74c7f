//! Issues IDs from the allocators.
//!
//! Each namespace has a pool with the current block and the next one. A task refills the pool, so that drawing an ID
//! needs neither waiting nor a lock. Blocks of `links` are recorded in the database before any of their IDs is issued.
//! Ordered namespaces have no blocks: each draw asks the allocators.

mod direct;
mod holder;
mod stock;
#[cfg(test)]
pub(super) mod tests;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use direct::{DirectIds, MAX_SHARED, OrderedIds};
use holder::Holder;
use metrics::Counter;
use parking_lot::RwLock;
use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, Refusal, Reply};
use stint_idgen::{IdRange, Key, Lane, Pool};
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::{Allocator, CoordinationError};
use stint_model::ports::entropy::Entropy;
use stint_model::ports::id_source::{IdError, IdReadiness, IdRun, KeySource, MAX_BLOCK, NamespaceSource, submit};
use stint_model::ports::link_store::FenceStore;
use stint_model::ports::spawn::Spawn;
use stint_process::metrics::IdMetrics;
use stock::Stock;

use super::breaker::Breaker;
use super::supply::{BlockOptions, Supply, TimelineWatch};

/// Up to this many consecutive IDs come from reserved blocks. More would too often reach the end of a block.
const MAX_CONSECUTIVE_FROM_BLOCKS: u64 = 1_000;

/// The options of a node that gets IDs from the allocators.
#[derive(Clone, Debug)]
pub struct RaftIdOptions {
    /// The node's name in the allocators' records, for people.
    pub label: String,
    /// How long the reserved IDs should last at the current rate.
    pub headroom: Duration,
    /// The smallest block to request, in IDs.
    pub min_block: u64,
    /// The same for link keys, which are practically unlimited.
    pub min_links_block: u64,
    /// The largest block to request, in IDs.
    pub max_block: u64,
    /// How long a draw waits for a block before it fails.
    pub patience: Duration,
}

/// What all pools of this process share.
#[derive(Debug)]
struct Context {
    allocator: Arc<dyn Allocator>,
    /// Where blocks of link keys are recorded. Without it, there is no pool for links.
    fence: Option<Arc<dyn FenceStore>>,
    options: RaftIdOptions,
    metrics: IdMetrics,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
    spawn: Arc<dyn Spawn>,
    /// Lets draws that need an answer of the allocators fail immediately while there is none.
    breaker: Breaker,
}

/// IDs of all namespaces, from the allocators.
#[derive(Debug)]
pub struct RaftIds {
    context: Arc<Context>,
    links: Option<Arc<Supply>>,
    others: RwLock<HashMap<NamespaceName, Arc<NamespacePool>>>,
}

/// The IDs of one namespace.
#[derive(Debug)]
struct NamespacePool {
    /// How counters are converted to IDs. It has no limit, because the namespace's limit can rise.
    spec: NamespaceSpec,
    source: Source,
    /// For the requests that are too large for `source`.
    direct: DirectIds,
    /// Counts its issued IDs. It is kept here, so that a request doesn't have to look it up.
    issued: OnceLock<Counter>,
}

/// Where a draw gets its IDs.
#[derive(Debug)]
enum Source {
    Blocks(Arc<Supply>, Arc<Stock>),
    Ordered(OrderedIds),
}

impl RaftIds {
    /// Gets IDs from `allocator`, and records blocks of link keys in `fence`. Before this, the namespace `links` must
    /// exist, and the lane must have been checked (`stint_service::fence`). Without `fence`, there are no link keys.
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
            allocator,
            fence,
            options,
            metrics,
            clock,
            entropy,
            spawn,
            breaker: Breaker::default(),
        });
        let links = context.fence.is_some().then(|| start_supply(NamespaceName::links(), None, &context));
        Self { context, links, others: RwLock::default() }
    }

    /// Whether IDs of at least one namespace can be drawn without the allocators. Exhausted namespaces don't count: no
    /// node can issue more of their IDs.
    ///
    /// # Errors
    /// Why not: no IDs were drawn yet, or no namespace has reserved IDs left.
    pub fn readiness(&self) -> Result<(), String> {
        let others = self.others.read();
        let supplies = || self.links.iter().chain(others.values().filter_map(|pool| pool.supply()));
        if supplies().next().is_none() {
            return Err("no IDs are reserved yet".to_owned());
        }
        // Usually the first one is ready, and the others aren't looked at.
        if supplies().any(|supply| supply.readiness().is_ok()) {
            return Ok(());
        }
        supplies().find(|supply| supply.lacks_ids()).map_or(Ok(()), |lacking| lacking.readiness())
    }

    /// The pool of a namespace. It is started at the first use.
    async fn pool(&self, namespace: &NamespaceName) -> Result<Arc<NamespacePool>, IdError> {
        if let Some(pool) = self.others.read().get(namespace) {
            return Ok(Arc::clone(pool));
        }
        let report = self.context.ask(self.context.allocator.namespace(namespace)).await?;
        let known = report.ok_or_else(|| IdError::Refused(Refusal::UnknownNamespace(namespace.clone())))?.status;
        let mut others = self.others.write();
        let pool = others.entry(namespace.clone()).or_insert_with(|| {
            let source = if known.ordered {
                Source::Ordered(OrderedIds::start(namespace.clone(), &self.context))
            } else {
                let stock = Arc::new(Stock::new(known.clone()));
                Source::Blocks(start_supply(namespace.clone(), Some(Arc::clone(&stock)), &self.context), stock)
            };
            Arc::new(NamespacePool {
                spec: NamespaceSpec { limit: u64::MAX, ..known.spec },
                source,
                direct: DirectIds::new(namespace.clone(), &self.context),
                issued: OnceLock::new(),
            })
        });
        Ok(Arc::clone(pool))
    }
}

/// The namespace `links` is the whole Raft lane: its IDs are the lane's counters.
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
    /// Waits for an answer of the allocators, unless they have just failed to give one.
    async fn ask<T>(&self, question: impl Future<Output = Result<T, CoordinationError>>) -> Result<T, IdError> {
        if !self.breaker.admits(self.options.patience) {
            return Err(IdError::Stalled { waited: self.options.patience });
        }
        let answer = question.await.inspect_err(|_| self.breaker.trip())?;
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

impl NamespacePool {
    /// The reserved IDs. An ordered namespace has none.
    const fn supply(&self) -> Option<&Arc<Supply>> {
        match &self.source {
            Source::Blocks(supply, _) => Some(supply),
            Source::Ordered(_) => None,
        }
    }

    async fn draw(&self, count: u64) -> Result<Vec<IdRun>, IdError> {
        let ranges = match &self.source {
            Source::Blocks(supply, stock) if count > 1 && !stock.blocks_can_serve(count) => {
                Box::pin(self.draw_large(supply, stock, count)).await?
            }
            Source::Blocks(supply, _) => supply.draw_exactly(count).await?,
            Source::Ordered(ordered) if count <= MAX_SHARED => vec![ordered.take(count).await?],
            Source::Ordered(_) => vec![self.direct.take(count).await?],
        };
        Ok(IdRun::join_all(ranges.into_iter().map(|range| self.run(range))))
    }

    /// Draws more IDs than blocks seem able to serve. The allocators then give all of them at once, or none.
    async fn draw_large(&self, supply: &Supply, stock: &Stock, count: u64) -> Result<Vec<IdRange>, IdError> {
        if count > supply.remaining() {
            stock.refresh(&*self.direct.context.allocator).await;
            if !stock.blocks_can_serve(count) {
                return Ok(vec![self.direct.take(count).await?]);
            }
        }
        supply.draw_exactly(count).await
    }

    async fn draw_consecutive(&self, count: u64) -> Result<IdRun, IdError> {
        if count <= MAX_CONSECUTIVE_FROM_BLOCKS {
            // IDs from the end of one block and the start of the next become a gap.
            for _ in 0..2 {
                if let [run] = self.draw(count).await?[..] {
                    return Ok(run);
                }
            }
        }
        match self.direct.take(count).await {
            // The rest of the namespace or of its quota may be in this node's blocks.
            Err(refused @ IdError::Refused(_)) if count > MAX_CONSECUTIVE_FROM_BLOCKS => {
                if let [run] = self.draw(count).await?[..] { Ok(run) } else { Err(refused) }
            }
            taken => Ok(self.run(taken?)),
        }
    }

    fn run(&self, counters: IdRange) -> IdRun {
        IdRun::of_counters(&self.spec, counters).expect("granted counters lie in their namespace")
    }
}

fn start_supply(namespace: NamespaceName, stock: Option<Arc<Stock>>, context: &Arc<Context>) -> Arc<Supply> {
    let holder = Holder::new(namespace.clone(), stock, Arc::clone(context));
    let options = context.options.blocks(&namespace);
    Supply::start(
        namespace,
        Box::new(holder),
        // The allocators guarantee that the grant is unique, whatever happens to the database.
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
        let links = self.links.as_ref().ok_or(IdError::Exhausted)?;
        let counter = links.draw(1, Pool::next).await?;
        self.context.metrics.issued_to_links.increment(1);
        Lane::Raft.key(counter).ok_or(IdError::Exhausted)
    }
}

#[async_trait]
impl NamespaceSource for RaftIds {
    async fn issue(&self, namespace: &NamespaceName, count: u64) -> Result<Vec<IdRun>, IdError> {
        let pool = self.pool(namespace).await?;
        let runs = pool.draw(count).await?;
        pool.issued.get_or_init(|| self.context.metrics.issued(namespace)).increment(count);
        Ok(runs)
    }

    async fn issue_consecutive(&self, namespace: &NamespaceName, count: u64) -> Result<Option<IdRun>, IdError> {
        let pool = self.pool(namespace).await?;
        if pool.spec.stride != 1 && count > 1 {
            return Ok(None);
        }
        let run = pool.draw_consecutive(count).await?;
        pool.issued.get_or_init(|| self.context.metrics.issued(namespace)).increment(count);
        Ok(Some(run))
    }

    fn issue_reserved(&self, namespace: &NamespaceName) -> Option<u64> {
        let others = self.others.read();
        let pool = others.get(namespace)?;
        let counter = *pool.supply()?.draw_reserved(1)?.first()?;
        pool.issued.get_or_init(|| self.context.metrics.issued(namespace)).increment(1);
        Some(pool.run(counter).first())
    }

    async fn warm_up(&self, namespace: &NamespaceName) -> Result<bool, IdError> {
        Ok(self.pool(namespace).await?.supply().is_none_or(|supply| !supply.lacks_ids()))
    }

    async fn create_namespace(
        &self,
        name: NamespaceName,
        spec: NamespaceSpec,
    ) -> Result<(NamespaceSpec, bool), IdError> {
        self.context.submit_namespace(Command::CreateNamespace { name, spec }).await
    }

    async fn create_ordered_namespace(
        &self,
        name: NamespaceName,
        spec: NamespaceSpec,
    ) -> Result<(NamespaceSpec, bool), IdError> {
        self.context.submit_namespace(Command::CreateOrderedNamespace { name, spec }).await
    }

    async fn update_namespace(
        &self,
        name: &NamespaceName,
        quota: Option<u64>,
        max_block: u64,
    ) -> Result<NamespaceSpec, IdError> {
        let command = Command::UpdateNamespace { name: name.clone(), quota, max_block };
        let (spec, _) = self.context.submit_namespace(command).await?;
        self.reopen(name);
        Ok(spec)
    }

    fn reopen(&self, name: &NamespaceName) {
        if let Some(pool) = self.others.read().get(name)
            && let Some(supply) = pool.supply()
        {
            supply.reopen();
        }
    }
}
