//! Nodes with an allocator that isn't replicated, clocks that tests set, and a generator that makes errors on demand.
//! Time is tokio's: while it is paused, it advances only while something waits.

use std::assert_matches;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use stint_idgen::allocator::{Command, HolderId, IdOrigin, NamespaceName, Reply, Stamped, State};
use stint_idgen::snowflake::{EPOCH_MS, WorkerId};
use stint_model::ports::clock::{Clock, SystemClock};
use stint_model::ports::coordination::{
    Allocator, AuditStream, ClusterStatus, CoordinationError, MemberChange, MemberError,
};
use stint_model::ports::entropy::Entropy;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{Registry, SnowflakeMetrics};
use tokio::time::Instant;

use crate::snowflake::{CrateGenerators, Generator, GeneratorFactory, RolledBack, SnowflakeIds, SnowflakeOptions};

pub(crate) const PATIENCE: Duration = Duration::from_secs(2);
pub(crate) const LEASE: Duration = Duration::from_mins(1);
/// 2026-01-01, the time of the allocator's clock when the test begins.
pub(crate) const START_MS: u64 = 1_767_225_600_000;

/// What goes wrong with a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Trouble {
    /// The request is applied, but the answer is lost.
    LostAnswer,
    /// The request isn't applied, but the caller can't know that.
    LostRequest,
    /// The request is applied, but never answered.
    Hangs,
}

/// The real state machine, without replication and with a correct clock.
#[derive(Debug)]
pub(crate) struct TestAllocator {
    state: Mutex<State>,
    started: Instant,
    starts_at_ms: AtomicU64,
    troubles: Mutex<VecDeque<Trouble>>,
    pub(crate) is_down: AtomicBool,
    commands: Mutex<Vec<Command>>,
}

/// A node's clocks. The monotonic one is correct.
#[derive(Debug)]
pub(crate) struct TestClock {
    started: Instant,
    /// How far the wall clock is ahead.
    pub(crate) ahead_ms: AtomicI64,
    /// The time at which the wall clock stands still; 0 if it runs.
    pub(crate) stopped_at_ms: AtomicI64,
}

/// Creates generators that work like `snowflake-rs`, but use a test node's clock.
#[derive(Debug)]
pub(crate) struct TestGenerators {
    clock: Arc<TestClock>,
    faults: Arc<Faults>,
}

/// What is wrong with the generators.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    /// How far the generators' clock is ahead of the node's clock.
    pub(crate) ahead_ms: AtomicI64,
    /// The bits to flip in each number.
    pub(crate) flipped: AtomicI64,
}

#[derive(Debug)]
struct TestGenerator {
    worker: WorkerId,
    last_ms: u64,
    sequence: u64,
    clock: Arc<TestClock>,
    faults: Arc<Faults>,
}

/// Fake entropy: returns bytes that count up, so that all holder IDs differ.
#[derive(Debug, Default)]
struct Counting(AtomicU8);

/// An allocator that several nodes share.
pub(crate) struct Rig {
    pub(crate) allocator: Arc<TestAllocator>,
    entropy: Arc<Counting>,
}

/// One test node: its Snowflake source, and the clock and faults that the test controls.
pub(crate) struct Node {
    pub(crate) ids: Arc<SnowflakeIds>,
    pub(crate) clock: Arc<TestClock>,
    pub(crate) faults: Arc<Faults>,
    pub(crate) tasks: Tasks,
    pub(crate) metrics: Registry,
}

fn elapsed_ms(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).expect("the milliseconds fit into 64 bits")
}

impl TestAllocator {
    pub(crate) fn fail_next(&self, troubles: impl IntoIterator<Item = Trouble>) {
        self.troubles.lock().extend(troubles);
    }

    pub(crate) fn apply(&self, command: Command) -> Reply {
        self.state
            .lock()
            .apply(&Stamped { at_ms: self.starts_at_ms.load(Ordering::Relaxed) + elapsed_ms(self.started), command })
    }

    /// Uses the machine's time, for nodes with real clocks.
    pub(crate) fn follow_the_wall_clock(&self) {
        self.starts_at_ms.store(SystemClock.unix_ms(), Ordering::Relaxed);
    }

    pub(crate) fn state(&self) -> State {
        self.state.lock().clone()
    }

    /// The request numbers with which worker IDs were requested, in order.
    pub(crate) fn requests(&self) -> Vec<u64> {
        let request = |command: &Command| match command {
            Command::LeaseWorker { request, .. } => Some(*request),
            _ => None,
        };
        self.commands.lock().iter().filter_map(request).collect()
    }

    /// Ends every lease without telling its holder.
    pub(crate) fn revoke(&self) {
        let state = self.state();
        for live in state.worker_leases() {
            let (holder, worker, lease) = (live.holder, live.worker, live.lease);
            assert_eq!(self.apply(Command::ReleaseWorker { holder, worker, lease }), Reply::WorkerReleased);
        }
    }

    /// Leases all worker IDs to other holders for this long.
    pub(crate) fn lease_all(&self, length: Duration) {
        for other in 0..1_024 {
            let duration_ms = u64::try_from(length.as_millis()).expect("it is short");
            let holder = HolderId(u128::MAX - other);
            let command = Command::LeaseWorker { holder, label: String::new(), request: 1, duration_ms };
            assert_matches!(self.apply(command), Reply::WorkerLeased(_));
        }
    }
}

#[async_trait]
impl Allocator for TestAllocator {
    stint_testbed::allocator_without_losses!();

    fn cluster_id(&self) -> Option<Arc<str>> {
        Some("one".into())
    }

    async fn submit(&self, command: Command) -> Result<Reply, CoordinationError> {
        if self.is_down.load(Ordering::Relaxed) {
            return Err(CoordinationError::Unavailable { source: "unavailable".into() });
        }
        self.commands.lock().push(command.clone());
        let trouble = self.troubles.lock().pop_front();
        let reply = if matches!(trouble, Some(Trouble::LostRequest)) { None } else { Some(self.apply(command)) };
        match (trouble, reply) {
            (None, Some(reply)) => Ok(reply),
            (Some(Trouble::Hangs), _) => std::future::pending().await,
            _ => Err(CoordinationError::OutcomeUnknown { source: "lost".into() }),
        }
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn find_origin(&self, _: &NamespaceName, _: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn audit(&self, _: Option<u64>, _: bool) -> Result<AuditStream, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn change_members(&self, _: MemberChange) -> Result<(), MemberError> {
        unreachable!("these tests don't call this")
    }
}

impl TestClock {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { started: Instant::now(), ahead_ms: AtomicI64::new(0), stopped_at_ms: AtomicI64::new(0) })
    }

    /// Makes the wall clock wrong by this much.
    pub(crate) fn set_ahead(&self, ms: i64) {
        self.ahead_ms.store(ms, Ordering::Relaxed);
    }

    /// Stops the wall clock at this time.
    pub(crate) fn stop_at(&self, unix_ms: u64) {
        self.stopped_at_ms.store(unix_ms.cast_signed(), Ordering::Relaxed);
    }

    pub(crate) fn resume(&self) {
        self.stop_at(0);
    }
}

impl Clock for TestClock {
    fn unix_ms(&self) -> u64 {
        match self.stopped_at_ms.load(Ordering::Relaxed) {
            0 => (START_MS + elapsed_ms(self.started)).saturating_add_signed(self.ahead_ms.load(Ordering::Relaxed)),
            stopped_at_ms => stopped_at_ms.unsigned_abs(),
        }
    }

    fn monotonic(&self) -> Duration {
        self.started.elapsed()
    }
}

impl TestGenerators {
    pub(crate) fn new(clock: &Arc<TestClock>) -> Self {
        Self { clock: Arc::clone(clock), faults: Arc::default() }
    }

    pub(crate) fn faults(&self) -> Arc<Faults> {
        Arc::clone(&self.faults)
    }
}

impl GeneratorFactory for TestGenerators {
    fn make(&self, worker: WorkerId) -> Box<dyn Generator> {
        let (clock, faults) = (Arc::clone(&self.clock), Arc::clone(&self.faults));
        Box::new(TestGenerator { worker, last_ms: 0, sequence: 0, clock, faults })
    }
}

impl Generator for TestGenerator {
    fn generate(&mut self) -> Result<u64, RolledBack> {
        let now_ms = self.clock.unix_ms().saturating_add_signed(self.faults.ahead_ms.load(Ordering::Relaxed));
        if now_ms < self.last_ms {
            return Err(RolledBack);
        }
        self.sequence = if now_ms == self.last_ms { self.sequence + 1 } else { 0 };
        assert!(self.sequence < 4_096, "here the crate would busy-wait");
        assert!(now_ms >= EPOCH_MS, "here the crate would underflow");
        self.last_ms = now_ms;
        let id = (now_ms - EPOCH_MS) << 22 | u64::from(self.worker.get()) << 12 | self.sequence;
        Ok(id ^ self.faults.flipped.load(Ordering::Relaxed).cast_unsigned())
    }
}

impl Entropy for Counting {
    fn fill(&self, bytes: &mut [u8]) {
        bytes.fill(self.0.fetch_add(1, Ordering::Relaxed));
    }
}

impl Rig {
    pub(crate) fn new() -> Self {
        let allocator = TestAllocator {
            state: Mutex::default(),
            started: Instant::now(),
            starts_at_ms: AtomicU64::new(START_MS),
            troubles: Mutex::default(),
            is_down: AtomicBool::new(false),
            commands: Mutex::default(),
        };
        Self { allocator: Arc::new(allocator), entropy: Arc::default() }
    }

    pub(crate) fn node(&self) -> Node {
        self.node_with(LEASE)
    }

    /// A node with leases of this length.
    pub(crate) fn node_with(&self, lease: Duration) -> Node {
        let clock = TestClock::new();
        let generators = TestGenerators::new(&clock);
        let faults = generators.faults();
        let (tasks, metrics) = (Tasks::default(), Registry::new().unwrap());
        let ids = self.start(lease, Arc::new(generators), &metrics, Arc::clone(&clock) as _, &tasks);
        Node { ids, clock, faults, tasks, metrics }
    }

    /// A source with the real `snowflake-rs` generator and the system's clocks.
    pub(crate) fn real_ids(&self, tasks: &Tasks) -> Arc<SnowflakeIds> {
        self.start(LEASE, Arc::new(CrateGenerators), &Registry::new().unwrap(), Arc::new(SystemClock), tasks)
    }

    fn start(
        &self,
        lease: Duration,
        generators: Arc<dyn GeneratorFactory>,
        metrics: &Registry,
        clock: Arc<dyn Clock>,
        tasks: &Tasks,
    ) -> Arc<SnowflakeIds> {
        Arc::new(SnowflakeIds::start(
            Arc::clone(&self.allocator) as _,
            SnowflakeOptions { label: "test".to_owned(), lease, patience: PATIENCE },
            generators,
            SnowflakeMetrics::new(metrics),
            clock,
            Arc::clone(&self.entropy) as _,
            tasks,
        ))
    }
}

impl Node {
    pub(crate) fn metric(&self, name: &str) -> String {
        let text = self.metrics.render();
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.expect("the metric is there").to_owned()
    }
}
