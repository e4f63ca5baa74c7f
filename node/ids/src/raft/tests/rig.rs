//! Nodes with an allocator that isn't replicated and fails when a test tells it to. The database is a fake.

use std::assert_matches;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use parking_lot::Mutex;
use stint_idgen::allocator::{
    Command, HolderId, IdOrigin, NamespaceName, NamespaceSpec, NamespaceTotals, Refusal, Reply, Stamped, State,
};
use stint_idgen::{Key, Lane};
use stint_model::ids::ports::fence_store::{FenceStore, LaneMark};
use stint_model::ids::ports::id_source::{IdError, KeySource as _};
use stint_model::ports::clock::ManualClock;
use stint_model::ports::coordination::{
    Activity, Allocator, AuditStream, ClusterStatus, CoordinationError, MemberChange, MemberError, NamespaceReport,
    NamespaceStatus,
};
use stint_model::ports::entropy::Entropy;
use stint_model::ports::store_error::StoreError;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{IdMetrics, Registry};
use tokio::sync::Semaphore;

use crate::raft::{RaftIdOptions, RaftIds};

pub(crate) const PATIENCE: Duration = Duration::from_secs(2);
/// IDs in a block, unless a test sets another size. With fewer than 256 IDs, none are reserved per thread.
pub(crate) const BLOCK: u64 = 100;
const SOURCE: &str = "one";

/// What goes wrong with a request for a block.
#[derive(Clone, Debug)]
pub(crate) enum Trouble {
    Unavailable,
    /// The block is granted, but the answer is lost.
    LostAnswer,
    /// The request is lost: nothing is granted, but the caller can't know that.
    LostRequest,
    Refused(Refusal),
    /// The leader throttles the request: it asks for a retry in a minute.
    Throttled,
}

/// The real state machine, without replication.
#[derive(Debug)]
pub(crate) struct TestAllocator {
    state: Mutex<State>,
    troubles: Mutex<VecDeque<Trouble>>,
    pub(crate) is_down: AtomicBool,
    /// Reports on used blocks wait here for a permit.
    pub(crate) reports: Semaphore,
    requests: Mutex<Vec<(HolderId, u64)>>,
    /// How many commands each call for ordered IDs had.
    pub(crate) batches: Mutex<Vec<usize>>,
}

/// An in-memory fake of the database row that records how far the allocators' link keys are used.
#[derive(Debug)]
pub(crate) struct TestFence {
    lane: Mutex<LaneMark>,
    pub(crate) is_down: AtomicBool,
}

/// Fake entropy: returns bytes that count up, so that all holder IDs differ.
#[derive(Debug, Default)]
struct Counting(AtomicU8);

/// The fake allocator and database that the nodes of a test share.
pub(crate) struct Rig {
    pub(crate) allocator: Arc<TestAllocator>,
    pub(crate) fence: Arc<TestFence>,
    entropy: Arc<Counting>,
}

/// One test node: its ID source, tasks, metrics and clock.
pub(crate) struct Node {
    pub(crate) ids: Arc<RaftIds>,
    pub(crate) tasks: Tasks,
    pub(crate) metrics: Registry,
    pub(crate) clock: Arc<ManualClock>,
}

impl TestAllocator {
    pub(crate) fn fail_next(&self, troubles: impl IntoIterator<Item = Trouble>) {
        self.troubles.lock().extend(troubles);
    }

    pub(crate) fn totals(&self, namespace: &NamespaceName) -> NamespaceTotals {
        self.state.lock().namespace(namespace).expect("the namespace is there").totals
    }

    /// The request numbers with which blocks were requested, in order.
    pub(crate) fn requests(&self) -> Vec<u64> {
        self.requests.lock().iter().map(|(_, request)| *request).collect()
    }

    pub(crate) fn apply(&self, command: Command) -> Reply {
        self.state.lock().apply(&Stamped { at_ms: 1, command })
    }
}

#[async_trait]
impl Allocator for TestAllocator {
    stint_testbed::allocator_without_losses!();

    fn cluster_id(&self) -> Option<Arc<str>> {
        Some(SOURCE.into())
    }

    async fn submit(&self, command: Command) -> Result<Reply, CoordinationError> {
        if self.is_down.load(Ordering::Relaxed) {
            return Err(CoordinationError::Unavailable { source: "unavailable".into() });
        }
        match &command {
            Command::Grant { holder, request, .. } => self.requests.lock().push((*holder, *request)),
            Command::Return { .. } => drop(self.reports.acquire().await.expect("it is never closed")),
            _ => {}
        }
        let is_grant = matches!(command, Command::Grant { .. } | Command::Take { .. });
        let trouble = if is_grant { self.troubles.lock().pop_front() } else { None };
        match trouble {
            None => Ok(self.apply(command)),
            Some(Trouble::Unavailable) => Err(CoordinationError::Unavailable { source: "unavailable".into() }),
            Some(Trouble::LostRequest) => Err(CoordinationError::OutcomeUnknown { source: "lost".into() }),
            Some(Trouble::LostAnswer) => {
                self.apply(command);
                Err(CoordinationError::OutcomeUnknown { source: "lost".into() })
            }
            Some(Trouble::Throttled) => Ok(Reply::Wait { ms: 60_000 }),
            Some(Trouble::Refused(refusal)) => Ok(Reply::Refused(refusal)),
        }
    }

    async fn submit_all(&self, commands: Vec<Command>) -> Vec<Result<Reply, CoordinationError>> {
        self.batches.lock().push(commands.len());
        join_all(commands.into_iter().map(|command| self.submit(command))).await
    }

    async fn namespace(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, CoordinationError> {
        Ok(NamespaceReport::of(&self.state.lock(), name))
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        let namespaces = self
            .state
            .lock()
            .namespaces()
            .map(|space| NamespaceStatus {
                ordered: false,
                name: space.name.clone(),
                spec: space.spec,
                floor: space.floor,
                totals: space.totals,
            })
            .collect();
        Ok(ClusterStatus {
            cluster_id: SOURCE.to_owned(),
            node_id: 1,
            leader: Some(1),
            term: 1,
            last_log_index: None,
            last_applied_index: None,
            voters: vec![1],
            members: Vec::new(),
            worker_leases: 0,
            audit_violations: 0,
            namespaces,
            activity: Activity::default(),
        })
    }

    async fn find_origin(&self, namespace: &NamespaceName, id: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        Ok(self.state.lock().find_origin(namespace, id))
    }

    async fn audit(&self, _: Option<u64>, _: bool) -> Result<AuditStream, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn change_members(&self, _: MemberChange) -> Result<(), MemberError> {
        unreachable!("these tests don't call this")
    }
}

impl TestFence {
    pub(crate) fn mark(&self) -> u64 {
        self.lane.lock().mark
    }

    /// Makes the database say that the link keys belong to another group of allocators.
    pub(crate) fn take_over(&self) {
        "two".clone_into(&mut self.lane.lock().source);
    }
}

#[async_trait]
impl FenceStore for TestFence {
    async fn claim_code_key(&self, _: &str) -> Result<String, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn find_lane(&self, _: Lane) -> Result<Option<LaneMark>, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn claim_lane(&self, _: Lane, _: &str) -> Result<LaneMark, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn replace_lane_source(&self, _: Lane, _: &str) -> Result<(), StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn raise_mark(&self, lane: Lane, source: &str, mark: u64) -> Result<bool, StoreError> {
        assert_eq!(lane, Lane::Raft);
        if self.is_down.load(Ordering::Relaxed) {
            let source = Arc::new(std::io::Error::other("unavailable"));
            return Err(StoreError::Unavailable { operation: "test", source });
        }
        let mut lane = self.lane.lock();
        if lane.source != source {
            return Ok(false);
        }
        lane.mark = lane.mark.max(mark);
        Ok(true)
    }
}

impl Entropy for Counting {
    fn fill(&self, bytes: &mut [u8]) {
        bytes.fill(self.0.fetch_add(1, Ordering::Relaxed));
    }
}

impl Rig {
    /// An allocator with enough link keys for a long test.
    pub(crate) fn new() -> Self {
        Self::with_links(1_000_000)
    }

    /// An allocator with `limit` link keys.
    pub(crate) fn with_links(limit: u64) -> Self {
        let allocator = TestAllocator {
            state: Mutex::default(),
            troubles: Mutex::default(),
            is_down: AtomicBool::new(false),
            reports: Semaphore::new(Semaphore::MAX_PERMITS),
            requests: Mutex::default(),
            batches: Mutex::default(),
        };
        let lane = Mutex::new(LaneMark { source: SOURCE.to_owned(), mark: 0 });
        let fence = TestFence { lane, is_down: AtomicBool::new(false) };
        let rig = Self { allocator: Arc::new(allocator), fence: Arc::new(fence), entropy: Arc::default() };
        rig.create(NamespaceName::links(), limit);
        rig
    }

    pub(crate) fn create(&self, name: NamespaceName, limit: u64) {
        self.create_with(name, NamespaceSpec::contiguous(0, limit, 1 << 20));
    }

    pub(crate) fn create_with(&self, name: NamespaceName, spec: NamespaceSpec) {
        let reply = self.allocator.apply(Command::CreateNamespace { name, spec });
        assert_matches!(reply, Reply::Namespace { created: true, .. });
    }

    pub(crate) fn node(&self) -> Node {
        self.node_with(BLOCK, PATIENCE)
    }

    /// A node that requests blocks of this size (or larger ones for a large draw), and waits for them for at most
    /// `patience`.
    pub(crate) fn node_with(&self, block: u64, patience: Duration) -> Node {
        self.node_of(RaftIdOptions {
            label: "test".to_owned(),
            headroom: Duration::from_mins(10),
            min_block: block,
            min_links_block: block,
            max_block: 100_000,
            patience,
        })
    }

    pub(crate) fn node_of(&self, options: RaftIdOptions) -> Node {
        let (tasks, metrics) = (Tasks::default(), Registry::new().unwrap());
        let clock = Arc::<ManualClock>::default();
        let ids = RaftIds::start(
            Arc::clone(&self.allocator) as _,
            Some(Arc::clone(&self.fence) as _),
            options,
            IdMetrics::new(&metrics, "raft"),
            Arc::clone(&clock) as _,
            Arc::clone(&self.entropy) as _,
            Arc::new(tasks.clone()),
        );
        Node { ids: Arc::new(ids), tasks, metrics, clock }
    }

    /// How many link keys were granted, used and returned.
    pub(crate) fn links(&self) -> NamespaceTotals {
        self.allocator.totals(&NamespaceName::links())
    }
}

impl Node {
    /// Takes the next link key. Returns its index in the allocators' range of keys.
    pub(crate) async fn draw(&self) -> Result<u64, IdError> {
        self.ids.next_key().await.map(counter)
    }

    /// Draws `count` keys one after another, and lets the refill task run in between.
    pub(crate) async fn draw_many(&self, count: u64) -> Vec<u64> {
        let mut drawn = Vec::new();
        for _ in 0..count {
            drawn.push(self.draw().await.expect("there are reserved IDs"));
            tokio::task::yield_now().await;
        }
        drawn
    }

    /// How many requests had to wait for a block of IDs.
    pub(crate) fn stalls(&self) -> u64 {
        let text = self.metrics.render();
        let line = text.lines().find_map(|line| line.strip_prefix("stint_id_stalls_total "));
        line.expect("the metric is there").parse().expect("it is a whole number")
    }
}

pub(crate) fn counter(key: Key) -> u64 {
    let (lane, counter) = Lane::locate(key).expect("a lane has the key");
    assert_eq!(lane, Lane::Raft);
    counter
}
