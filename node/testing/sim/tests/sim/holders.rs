//! Holders: the part of a shortener that gets IDs, with a simulated network and clock. Only the label survives a
//! restart.

mod generator;
mod recording_allocator;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use stint_allocator::remote::{RemoteAllocator, RemoteOptions};
use stint_allocator::rpc::ClusterSecret;
use stint_allocator::transport::Connections;
use stint_id_sources::raft::{RaftIdOptions, RaftIds};
use stint_id_sources::snowflake::{SnowflakeIds, SnowflakeOptions};
use stint_idgen::IdRange;
use stint_idgen::allocator::{Command, NamespaceName};
use stint_model::ids::ports::id_source::{NamespaceSource as _, SnowflakeSource as _};
use stint_model::ports::coordination::{Allocator, Witnesses};
use stint_model::ports::spawn::{BoxTask, Spawn};
use stint_telemetry::metrics::{IdMetrics, Registry, SnowflakeMetrics};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::generator::SimGenerators;
use self::recording_allocator::RecordingAllocator;
use crate::allocators::SECRET;
use crate::callers::{self, Callers};
use crate::clock::SimClock;
use crate::history::{Event, History};
use crate::kinds;
use crate::network::SimDialer;
use crate::plan::Plan;
use crate::random::{Random, SeededEntropy};

/// The labels under which the event history records that a node got ordinary IDs or Snowflake IDs.
pub(crate) const IDS: &str = "ids";
pub(crate) const SNOWFLAKES: &str = "snowflakes";

/// A machine that runs a holder: the part of a node that gets and issues IDs.
pub(crate) struct HolderHost {
    pub(crate) name: String,
    pub(crate) clock: Arc<SimClock>,
    plan: Arc<Plan>,
    history: History,
    /// Set at the end of a run, when no client should request anything more.
    quiet: Arc<AtomicBool>,
    callers: Arc<Callers>,
    life: Mutex<Life>,
}

struct Life {
    stop: CancellationToken,
    random: Random,
}

/// The background tasks of one process.
#[derive(Debug)]
struct HolderTasks {
    history: History,
    tracker: TaskTracker,
    stop: CancellationToken,
}

/// A client of the allocators.
pub(crate) fn allocators(plan: &Plan, random: &mut Random, connections: &Connections) -> RemoteAllocator {
    let mut addresses = plan.addresses();
    let first = random.between(0..=addresses.len() as u64 - 1);
    addresses.rotate_left(usize::try_from(first).expect("it is below a length"));
    let secret = Some(ClusterSecret::of(SECRET));
    // Short timeouts cause more retries. Runs that check liveness need the timeout of a real node.
    let patience = if plan.sickness.is_some() { Duration::from_secs(5) } else { random.ms(600..=2_500) };
    let options = RemoteOptions { addresses, secret, cluster_id: None, patience };
    RemoteAllocator::new(options, &(Arc::new(SimDialer) as _), connections)
}

impl HolderHost {
    pub(crate) fn new(
        name: &str,
        clock: SimClock,
        plan: &Arc<Plan>,
        history: &History,
        quiet: &Arc<AtomicBool>,
        callers: &Arc<Callers>,
        random: Random,
    ) -> Arc<Self> {
        Arc::new(Self {
            name: name.to_owned(),
            clock: Arc::new(clock),
            plan: Arc::clone(plan),
            history: history.clone(),
            quiet: Arc::clone(quiet),
            callers: Arc::clone(callers),
            life: Mutex::new(Life { stop: CancellationToken::new(), random }),
        })
    }

    /// Stops the process cleanly. A new one replaces it.
    pub(crate) fn restart(&self) {
        self.life.lock().stop.cancel();
    }

    /// Runs one process after another until the host crashes.
    pub(crate) async fn run(self: Arc<Self>) -> turmoil::Result {
        loop {
            self.live().await;
        }
    }

    /// Runs one process.
    async fn live(&self) {
        let (mut random, stop) = {
            let mut life = self.life.lock();
            life.stop = CancellationToken::new();
            (life.random.fork(), life.stop.clone())
        };
        let process = self.history.next_process();
        let tasks = Arc::new(HolderTasks::new(self.history.clone()));
        let connections = self.plan.connections();
        let remote = Arc::new(allocators(&self.plan, &mut random, &connections));
        let allocator: Arc<dyn Allocator> = Arc::clone(&remote) as _;
        let ids = self.raft_ids(&allocator, &tasks, &mut random);
        let witnesses = Arc::clone(&allocator).witnesses();
        let witness = RecordingAllocator { allocator, process, history: self.history.clone() };
        let snowflakes = self.snowflake_ids(Arc::new(witness), &tasks, &mut random);
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = self.draw(process, &ids, &*witnesses, random.fork()) => {}
            () = self.draw_alone(&ids, &*witnesses) => {}
            () = self.draw_kinds(process, &ids, random.fork()) => {}
            () = self.draw_ordered(process, &ids, random.fork()) => {}
            () = remote.watch() => {}
            () = self.draw_rarely(process, &ids, &remote, random.fork()) => {}
            () = self.seed(&ids, random.fork()) => {}
            () = self.make(process, &snowflakes, random.fork()) => {}
            () = self.draw_ending(process, &ids, random.fork()) => {}
        }
        tasks.end().await;
        connections.close().await;
    }

    fn raft_ids(&self, allocator: &Arc<dyn Allocator>, tasks: &Arc<HolderTasks>, random: &mut Random) -> RaftIds {
        let min_block = random.between(1..=8);
        let options = RaftIdOptions {
            label: self.name.clone(),
            headroom: random.ms(200..=1_500),
            min_block,
            min_links_block: min_block,
            max_block: min_block + random.between(0..=80),
            patience: Duration::from_secs(if self.plan.sickness.is_some() { 2 } else { 1 })
                .max(self.plan.round_trip() * 16),
        };
        let metrics = IdMetrics::new(&registry(), "raft");
        let entropy = Arc::new(SeededEntropy::new(random.fork()));
        let (clock, spawn) = (Arc::clone(&self.clock) as _, Arc::clone(tasks) as _);
        RaftIds::start(Arc::clone(allocator), None, options, metrics, clock, entropy, spawn)
    }

    fn snowflake_ids(&self, allocator: Arc<dyn Allocator>, tasks: &HolderTasks, random: &mut Random) -> SnowflakeIds {
        let patience = Duration::from_millis(500);
        let options = SnowflakeOptions { label: self.name.clone(), lease: Duration::from_secs(10), patience };
        let metrics = SnowflakeMetrics::new(&registry());
        // Liveness is promised only to healthy nodes.
        let glitches = if self.plan.sickness.is_some() { 0 } else { 3 };
        let generators = Arc::new(SimGenerators::new(&self.clock, glitches, random.fork()));
        let entropy = Arc::new(SeededEntropy::new(random.fork()));
        SnowflakeIds::start(allocator, options, generators, metrics, Arc::clone(&self.clock) as _, entropy, tasks)
    }

    /// Draws IDs for the callers with tokens; never returns.
    async fn draw(&self, process: u64, ids: &RaftIds, witnesses: &(dyn Witnesses + 'static), mut random: Random) {
        loop {
            self.pause(&mut random).await;
            let ((namespace, _), count) = (random.pick(&self.plan.namespaces), random.between(1..=12));
            let issuing = async { self.issue(process, ids, namespace, count).await.then_some(()) };
            if self.callers.call(Callers::pick(&mut random), witnesses, issuing).await.is_some() {
                self.history.record(&Event::Served { host: self.name.clone(), what: IDS });
            }
        }
    }

    /// In the last phase, draws more ordered IDs than a restart skips, which must rise; never returns.
    async fn draw_alone(&self, ids: &RaftIds, witnesses: &(dyn Witnesses + 'static)) {
        let namespace = kinds::name(kinds::ORDERED[0]);
        loop {
            sleep(Duration::from_millis(200)).await;
            let end = self.callers.end.load(Ordering::Relaxed);
            let issuing = async { ids.issue(&namespace, 200_000).await.ok()?.pop() };
            if self.callers.is_alone()
                && let Some(run) = self.callers.call(0, witnesses, issuing).await
            {
                if run.first() < end {
                    self.history.violate(callers::NAME, format!("it got {}, after IDs up to {end}", run.first()));
                }
                self.callers.end.fetch_max(run.end(), Ordering::Relaxed);
                self.history.record(&Event::Served { host: self.name.clone(), what: callers::WITNESSED });
            }
        }
    }

    /// Draws IDs of the periodic, compact, scrambled and pattern namespaces; never returns.
    async fn draw_kinds(&self, process: u64, ids: &RaftIds, mut random: Random) {
        if self.plan.sickness.is_none() {
            return self.draw_in_turn(&kinds::ALL, process, ids, random).await;
        }
        // Each kind has its own deadline, so none may wait for the others. On slow links, one draw takes seconds.
        join_all(kinds::ALL.chunks(1).map(|kind| self.draw_in_turn(kind, process, ids, random.fork()))).await;
    }

    async fn draw_in_turn(&self, turns: &[&'static str], process: u64, ids: &RaftIds, mut random: Random) {
        for &what in turns.iter().cycle() {
            for _ in 0..kinds::ALL.len() / turns.len() {
                self.pause(&mut random).await;
            }
            let namespace = kinds::pick(what, &mut random);
            if what == kinds::COMPACT {
                self.history.record(&Event::WantsOrdered { process, namespace: namespace.clone() });
            }
            if self.issue(process, ids, &namespace, random.between(1..=6)).await {
                self.history.record(&Event::Served { host: self.name.clone(), what });
            }
        }
    }

    /// Draws IDs of one ordered namespace, or of both in one call; never returns.
    async fn draw_ordered(&self, process: u64, ids: &RaftIds, mut random: Random) {
        loop {
            if self.plan.has_rival_leaders {
                sleep(random.ms(20..=150)).await;
            } else {
                self.pause(&mut random).await;
            }
            let count = if random.chance(3) { 200_000 } else { random.between(1..=3) };
            let draw = |what: &'static str| async move {
                let namespace = kinds::name(what);
                self.history.record(&Event::WantsOrdered { process, namespace: namespace.clone() });
                if self.issue(process, ids, &namespace, count).await {
                    self.history.record(&Event::Served { host: self.name.clone(), what });
                }
            };
            join_all(kinds::ORDERED.into_iter().take(if random.chance(50) { 1 } else { 2 }).map(draw)).await;
        }
    }

    /// Draws a single ID now and then, each time after a command that tells the node of recoveries; never returns.
    async fn draw_rarely(&self, process: u64, ids: &RaftIds, allocator: &RemoteAllocator, mut random: Random) {
        if !self.plan.revocations {
            std::future::pending::<()>().await;
        }
        loop {
            self.pause(&mut random).await;
            self.history.record(&Event::Asks { process });
            if allocator.submit(Command::RaiseTimeline { timeline: 0 }).await.is_ok() {
                self.history.record(&Event::Heard { process });
            }
            if self.issue(process, ids, &kinds::name(kinds::QUIET), 1).await {
                self.history.record(&Event::Served { host: self.name.clone(), what: kinds::QUIET });
            }
            sleep(random.ms(1_000..=2_500)).await;
        }
    }

    /// Draws IDs of the namespaces that the operator retires; never returns.
    async fn draw_ending(&self, process: u64, ids: &RaftIds, mut random: Random) {
        if !self.plan.revocations {
            std::future::pending::<()>().await;
        }
        let [ordered, with_blocks] = kinds::ENDING.map(kinds::name);
        loop {
            self.pause(&mut random).await;
            self.history.record(&Event::WantsOrdered { process, namespace: ordered.clone() });
            self.issue(process, ids, &ordered, random.between(1..=3)).await;
            if random.chance(20) {
                self.issue(process, ids, &with_blocks, 1).await;
            }
        }
    }

    /// Seeds one new namespace after the other, and repeats each seed until it is confirmed; never returns.
    async fn seed(&self, ids: &RaftIds, mut random: Random) {
        // These runs check other things, and some of them are long.
        if self.plan.has_rival_leaders || self.plan.sickness.is_some() || self.plan.relapse.is_some() {
            std::future::pending::<()>().await;
        }
        loop {
            let namespace = kinds::name(&format!("{}{}", kinds::SEEDED, random.next()));
            let seed = kinds::TENANT_IDS.start + random.between(1..=1_000);
            self.pause(&mut random).await;
            while ids.seed(&namespace, seed, u64::MAX).await.is_err() {
                self.pause(&mut random).await;
            }
            self.history.record(&Event::Seeded { namespace: namespace.clone(), seed });
            sleep(random.ms(300..=1_500)).await;
        }
    }

    /// Returns whether the IDs were issued.
    async fn issue(&self, process: u64, ids: &RaftIds, namespace: &NamespaceName, count: u64) -> bool {
        let Ok(runs) = ids.issue(namespace, count).await else { return false };
        for run in runs {
            let drew = |start, end| {
                let range = IdRange::new(start, end).expect("no run is empty");
                self.history.record(&Event::Drew { process, namespace: namespace.clone(), range });
            };
            if namespace.as_str().starts_with(kinds::TENANTS) {
                run.ids().for_each(|id| drew(id, id + 1));
            } else {
                // Without a stride, IDs are counters, and can be compared directly with granted blocks.
                drew(run.first(), run.end());
            }
        }
        true
    }

    /// Generates Snowflake IDs; never returns.
    async fn make(&self, process: u64, snowflakes: &SnowflakeIds, mut random: Random) {
        loop {
            self.pause(&mut random).await;
            let Ok(ids) = snowflakes.draw(random.between(1..=6)).await else { continue };
            let lease = snowflakes.lease().ok().map(|window| (window.worker(), window.lease()));
            self.history.record(&Event::Made { process, lease, ids });
            self.history.record(&Event::Served { host: self.name.clone(), what: SNOWFLAKES });
        }
    }

    async fn pause(&self, random: &mut Random) {
        sleep(random.ms(20..=150)).await;
        while self.quiet.load(Ordering::Relaxed) {
            sleep(Duration::from_secs(1)).await;
        }
    }
}

fn registry() -> Registry {
    Registry::new().expect("the histogram buckets are valid")
}

impl HolderTasks {
    fn new(history: History) -> Self {
        Self { history, tracker: TaskTracker::new(), stop: CancellationToken::new() }
    }

    async fn end(&self) {
        self.stop.cancel();
        self.tracker.close();
        self.tracker.wait().await;
    }
}

impl Spawn for HolderTasks {
    #[expect(clippy::disallowed_methods, reason = "it is tracked here")]
    fn spawn_until(&self, name: &'static str, stop: CancellationToken, task: BoxTask) {
        let history = self.history.clone();
        tokio::spawn(self.tracker.track_future(async move {
            task.await;
            if !stop.is_cancelled() {
                history
                    .violate("tasks_end_on_request", format!("the task `{name}` has ended, which stops a real node"));
            }
        }));
    }

    fn stopping(&self) -> CancellationToken {
        self.stop.clone()
    }
}
