//! The part of a node that counts clicks, with a real Redis and Postgres. It has its own runtime, so that a test can
//! kill it.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use stint_clicks::{ClickOptions, Collector, Target, Visit};
use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::ports::click_queue::{Backlog, Batch, ClickChunk, ClickQueue, Counted, TransactionTime};
use stint_model::links::ports::click_store::{
    ClickStore, ClickTotals, HistoryQuery, Reset, ResetProgress, Salt, SumsOf, Sweep,
};
use stint_model::links::redirect::sparse::Sparse;
use stint_model::links::short_domain::Place;
use stint_model::links::statistics::leaders::Leaders;
use stint_model::links::statistics::period::{Day, Quarter, Window};
use stint_model::links::statistics::retention::StoredRetention;
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::History;
use stint_model::ports::clock::{Clock, SystemClock};
use stint_model::ports::entropy::OsEntropy;
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_redis::server::RedisServer;
use stint_storage::postgres::clicks::PgClickStore;
use stint_storage::postgres::servers::Servers;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{ClickMetrics, Registry};
use tokio::runtime::Runtime;

use crate::support::{DEADLINE, Redis, eventually};

/// A new database with the schema, on the shared server.
pub(super) async fn fresh_database() -> String {
    let url = tokio::task::spawn_blocking(crate::support::fresh_database).await.unwrap();
    migrate(&url).await;
    url
}

pub(super) async fn migrate(url: &str) {
    stint_storage::postgres::migrate(url).await.unwrap();
}

pub(super) fn options(max_waiting: usize) -> ClickOptions {
    ClickOptions { claim_after: Duration::from_millis(300), ..ClickOptions::new(max_waiting) }
}

/// What goes wrong between a node and its database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Fault {
    None,
    /// The database can't be reached.
    Unreachable,
    /// The next transaction is committed, but its answer is lost.
    AnswerLost,
    /// The next transaction is committed, and then the node hangs.
    Hangs,
}

/// A database, with a simulated fault between it and the node.
#[derive(Debug)]
pub(super) struct Database {
    url: String,
    store: PgClickStore,
    fault: Arc<AtomicU8>,
}

impl Database {
    pub(super) fn at(url: &str) -> Arc<Self> {
        Self::connect(url, Arc::new(AtomicU8::new(Fault::None as u8)))
    }

    fn connect(url: &str, fault: Arc<AtomicU8>) -> Arc<Self> {
        let store = PgClickStore::new(Arc::new(Servers::single(url, 4).unwrap()));
        Arc::new(Self { url: url.to_owned(), store, fault })
    }

    pub(super) fn set(&self, fault: Fault) {
        self.fault.store(fault as u8, Ordering::SeqCst);
    }

    pub(super) fn is(&self, fault: Fault) -> bool {
        self.fault.load(Ordering::SeqCst) == fault as u8
    }

    /// How many clicks are counted on links 1 to `links`.
    pub(super) async fn counted(&self, links: i64) -> u64 {
        let mut sum = 0;
        for number in 1..=links {
            match self.store.clicks(Subject::link(Key::new(number).unwrap()), Day(0)).await {
                Ok(totals) => sum += totals.total,
                Err(_) => return 0,
            }
        }
        sum
    }

    /// Waits until `clicks` clicks are counted, and checks that there are no more.
    pub(super) async fn wait_for_clicks(&self, links: i64, clicks: u64) {
        eventually(&format!("{clicks} counted clicks"), || async { self.counted(links).await >= clicks }).await;
        assert_eq!(self.counted(links).await, clicks);
    }
}

#[async_trait]
impl ClickQueue for Database {
    async fn enqueue(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<(), StoreError> {
        let lost = || StoreError::Unavailable { operation: "test", source: Arc::new(std::io::Error::other("lost")) };
        if self.is(Fault::Unreachable) {
            return Err(lost());
        }
        self.store.enqueue(chunks, now).await?;
        if self.is(Fault::AnswerLost) {
            self.set(Fault::None);
            return Err(lost());
        }
        if self.is(Fault::Hangs) {
            std::future::pending::<()>().await;
        }
        Ok(())
    }

    async fn backlog(&self) -> Result<Option<Backlog>, StoreError> {
        self.store.backlog().await
    }

    async fn acquire_lease(&self, process: u128, time: Duration) -> Result<bool, StoreError> {
        self.store.acquire_lease(process, time).await
    }

    async fn batches(&self, per_owner: u32) -> Result<Vec<Batch>, StoreError> {
        self.store.batches(per_owner).await
    }

    async fn count_batches(&self, ids: &[i64]) -> Result<Counted, StoreError> {
        self.store.count_batches(ids).await
    }

    fn transaction_time(&self) -> TransactionTime {
        self.store.transaction_time()
    }

    async fn drop_excess(&self, max_cost: u32) -> Result<u64, StoreError> {
        self.store.drop_excess(max_cost).await
    }
}

#[async_trait]
impl ClickStore for Database {
    async fn clicks(&self, subject: Subject, since: Day) -> Result<ClickTotals, StoreError> {
        self.store.clicks(subject, since).await
    }

    async fn totals(&self, subjects: &[Subject]) -> Result<HashMap<Subject, u64>, StoreError> {
        self.store.totals(subjects).await
    }

    async fn first_day(&self, subjects: &[Subject]) -> Result<Option<Day>, StoreError> {
        self.store.first_day(subjects).await
    }

    async fn history(&self, query: &HistoryQuery) -> Result<History, StoreError> {
        self.store.history(query).await
    }

    async fn unsummed_days(&self, of: SumsOf, links: &[Subject], today: Day) -> Result<Vec<Day>, StoreError> {
        self.store.unsummed_days(of, links, today).await
    }

    async fn sum_day(&self, of: SumsOf, links: &[Subject], day: Day) -> Result<(), StoreError> {
        self.store.sum_day(of, links, day).await
    }

    async fn clicks_of_each(
        &self,
        subjects: &[Subject],
        window: Window,
        campaign: Option<&str>,
    ) -> Result<HashMap<Subject, u64>, StoreError> {
        self.store.clicks_of_each(subjects, window, campaign).await
    }

    async fn leaders(&self, of: Subject, first: Day, last: Day) -> Result<Vec<Leaders>, StoreError> {
        self.store.leaders(of, first, last).await
    }

    async fn reset(&self, reset: &Reset) -> Result<ResetProgress, StoreError> {
        self.store.reset(reset).await
    }

    async fn continue_reset(&self, link: Key) -> Result<ResetProgress, StoreError> {
        self.store.continue_reset(link).await
    }

    async fn unfinished_reset(&self) -> Result<Option<Key>, StoreError> {
        self.store.unfinished_reset().await
    }

    async fn visitor_salts(&self, day: Day, proposed: [Salt; 2]) -> Result<[Salt; 2], StoreError> {
        self.store.visitor_salts(day, proposed).await
    }

    async fn retention(&self) -> Result<[StoredRetention; 2], StoreError> {
        self.store.retention().await
    }

    async fn remember_retention(&self, setting: &str, days: u16) -> Result<(), StoreError> {
        self.store.remember_retention(setting, days).await
    }

    async fn forget_chunks_before(&self, moment: UnixMs, sweep: &mut Sweep) -> Result<u64, StoreError> {
        self.store.forget_chunks_before(moment, sweep).await
    }

    async fn forget_counts_before(&self, day: Day, quarter: Quarter, sweep: &mut Sweep) -> Result<u64, StoreError> {
        self.store.forget_counts_before(day, quarter, sweep).await
    }
}

/// A node that counts clicks.
pub(super) struct Node {
    runtime: Option<Runtime>,
    tasks: Tasks,
    sink: Arc<Collector>,
    registry: Registry,
}

impl Node {
    pub(super) fn start(database: &Arc<Database>, redis: Option<&Redis>, options: ClickOptions) -> Self {
        Self::start_with(database, redis, options, Arc::new(SystemClock))
    }

    /// Starts a node with another clock.
    pub(super) fn start_with(
        database: &Arc<Database>,
        redis: Option<&Redis>,
        options: ClickOptions,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let (tasks, registry) = (Tasks::default(), Registry::new().unwrap());
        let sink = {
            let _inside = runtime.enter();
            stint_clicks::start(
                options,
                redis
                    .map(|redis| RedisServer::open(&redis.url().parse().unwrap()).unwrap())
                    .inspect(|server| server.set_deployment(stint_model::health::deployment::DeploymentId(1))),
                // Connections end with the runtime that opened them, so the node needs its own.
                Database::connect(&database.url, Arc::clone(&database.fault)),
                RetentionClock::unchecked(clock),
                Arc::new(OsEntropy),
                &tasks,
                ClickMetrics::new(&registry),
            )
            .collector
        };
        Self { runtime: Some(runtime), tasks, sink, registry }
    }

    /// Follows links 1 to `links`, each `times` times.
    pub(super) fn follow(&self, links: i64, times: u64) {
        let at = UnixMs::from_clock(SystemClock.unix_ms());
        for _ in 0..times {
            for number in 1..=links {
                let target = Target::Link(Arc::new(link(number)));
                self.record(Visit { at, target, target_query: "", is_scan: false, is_person: true, profile: None });
            }
        }
    }

    pub(super) fn record(&self, visit: Visit<'_>) {
        self.sink.record(visit);
    }

    pub(super) fn metric(&self, line: &str) -> u64 {
        let text = self.registry.render();
        let value = text.lines().find_map(|found| found.strip_prefix(line)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("there is no {line}:\n{text}")).parse().unwrap()
    }

    pub(super) fn clicks(&self, outcome: &str) -> u64 {
        self.metric(&format!("stint_clicks_total{{outcome=\"{outcome}\"}}"))
    }

    pub(super) fn chunks(&self, outcome: &str) -> u64 {
        self.metric(&format!("stint_click_chunks_total{{outcome=\"{outcome}\"}}"))
    }

    /// Waits until the node has taken `clicks` clicks from its memory, in order to send them.
    pub(super) async fn wait_until_collected(&self, clicks: u64) {
        eventually("collecting", || async { self.clicks("collected") == clicks }).await;
    }

    /// Stops the node like SIGTERM. Returns `false` if some work was interrupted.
    pub(super) async fn stop(mut self) -> bool {
        let finished = self.tasks.finish(DEADLINE).await;
        self.kill_runtime();
        finished
    }

    /// Stops the node like SIGKILL.
    pub(super) fn kill(mut self) {
        self.kill_runtime();
    }

    fn kill_runtime(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// The link with this number. Its owner is the admin.
pub(super) fn link(number: i64) -> Link {
    let (key, created_at) = (Key::new(number).unwrap(), UnixMs::new(0).unwrap());
    Link {
        key,
        alias: None,
        owner: OwnerId::ADMIN,
        version: 1,
        created_at,
        content: None,
        naming: Sparse::default(),
        place: Place::default(),
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill_runtime();
    }
}
