//! Shared by the tests of block sources: high-water marks of link keys in a real database and in memory, nodes that use
//! them, and a function that draws keys on several nodes during failures.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use sqlx::postgres::{PgPool, PgPoolOptions};
use stint_idgen::{IdRange, Lane};
use stint_model::ids::ports::block_store::BlockStore;
use stint_model::ids::ports::fence_store::{FenceStore, LaneMark};
use stint_model::ids::ports::id_source::KeySource as _;
use stint_model::ports::clock::SystemClock;
use stint_model::ports::store_error::StoreError;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::Registry;
use stint_testbed::{eventually, postgres};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::{BlockOptions, LaneKeys, LaneParts};
use stint_redis::server::RedisServer;

pub(crate) const PATIENCE: Duration = Duration::from_secs(2);

/// The table `lanes`, which records how many link keys each ID source has used, in a real Postgres.
#[derive(Debug)]
pub(crate) struct PgMarks {
    pool: PgPool,
    pub(crate) is_down: AtomicBool,
}

/// An in-memory fake of the table `lanes`, which records how many link keys each ID source has used.
#[derive(Debug)]
pub(crate) struct MemoryMarks {
    lanes: Mutex<HashMap<Lane, LaneMark>>,
    /// `take_block` needs a permit before it returns, so that a test can delay blocks.
    pub(crate) answers: Semaphore,
}

/// A test node that gets its link keys from Redis or Postgres.
pub(crate) struct LaneNode {
    pub(crate) keys: Arc<LaneKeys>,
    pub(crate) tasks: Tasks,
    pub(crate) registry: Registry,
}

/// Nodes that take link keys without a pause, each in two tasks.
pub(crate) struct Drawing {
    stop: CancellationToken,
    drawers: JoinSet<Vec<u64>>,
    /// How many keys each task has drawn.
    counts: Vec<Arc<AtomicU64>>,
}

fn unavailable() -> StoreError {
    StoreError::Unavailable { operation: "test", source: Arc::new(std::io::Error::other("unavailable")) }
}

fn number(value: u64) -> i64 {
    i64::try_from(value).expect("lanes end below 2^63")
}

fn lane_mark((source, mark): (String, i64)) -> LaneMark {
    LaneMark { source, mark: u64::try_from(mark).expect("no mark is negative") }
}

impl PgMarks {
    /// Creates a separate database.
    pub(crate) async fn new() -> Arc<Self> {
        let url = postgres::fresh_database();
        let pool = PgPoolOptions::new().max_connections(16).connect(&url).await.unwrap();
        let table = "CREATE TABLE lanes (lane smallint PRIMARY KEY, source text NOT NULL, mark bigint NOT NULL)";
        sqlx::query(table).execute(&pool).await.unwrap();
        Arc::new(Self { pool, is_down: AtomicBool::new(false) })
    }

    pub(crate) async fn mark(&self, lane: Lane) -> u64 {
        self.find_lane(lane).await.unwrap().expect("the lane was claimed").mark
    }

    fn pool(&self) -> Result<&PgPool, StoreError> {
        if self.is_down.load(Ordering::Relaxed) { Err(unavailable()) } else { Ok(&self.pool) }
    }
}

#[async_trait]
impl FenceStore for PgMarks {
    async fn claim_code_key(&self, _: &str) -> Result<String, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn find_lane(&self, lane: Lane) -> Result<Option<LaneMark>, StoreError> {
        let row: Option<(String, i64)> = sqlx::query_as("SELECT source, mark FROM lanes WHERE lane = $1")
            .bind(i16::from(lane.number()))
            .fetch_optional(self.pool()?)
            .await
            .unwrap();
        Ok(row.map(lane_mark))
    }

    async fn claim_lane(&self, lane: Lane, source: &str) -> Result<LaneMark, StoreError> {
        let row: (String, i64) = sqlx::query_as(
            "INSERT INTO lanes VALUES ($1, $2, 0) ON CONFLICT (lane) DO UPDATE SET source = lanes.source
             RETURNING source, mark",
        )
        .bind(i16::from(lane.number()))
        .bind(source)
        .fetch_one(self.pool()?)
        .await
        .unwrap();
        Ok(lane_mark(row))
    }

    async fn replace_lane_source(&self, lane: Lane, source: &str) -> Result<(), StoreError> {
        let update = sqlx::query("UPDATE lanes SET source = $2 WHERE lane = $1");
        update.bind(i16::from(lane.number())).bind(source).execute(self.pool()?).await.unwrap();
        Ok(())
    }

    async fn raise_mark(&self, lane: Lane, source: &str, mark: u64) -> Result<bool, StoreError> {
        let update = sqlx::query("UPDATE lanes SET mark = greatest(mark, $3) WHERE lane = $1 AND source = $2");
        let update = update.bind(i16::from(lane.number())).bind(source).bind(number(mark));
        Ok(update.execute(self.pool()?).await.unwrap().rows_affected() == 1)
    }
}

#[async_trait]
impl BlockStore for PgMarks {
    async fn fence_block(&self, lane: Lane, source: &str, block: IdRange) -> Result<bool, StoreError> {
        let update = sqlx::query("UPDATE lanes SET mark = $4 WHERE lane = $1 AND source = $2 AND mark <= $3");
        let update = update.bind(i16::from(lane.number())).bind(source);
        let update = update.bind(number(block.start())).bind(number(block.end()));
        Ok(update.execute(self.pool()?).await.unwrap().rows_affected() == 1)
    }

    async fn take_block(&self, lane: Lane, source: &str, want: u64) -> Result<Option<IdRange>, StoreError> {
        let row: Option<(i64,)> =
            sqlx::query_as("UPDATE lanes SET mark = mark + $3 WHERE lane = $1 AND source = $2 RETURNING mark")
                .bind(i16::from(lane.number()))
                .bind(source)
                .bind(number(want))
                .fetch_optional(self.pool()?)
                .await
                .unwrap();
        let end = row.map(|(mark,)| u64::try_from(mark).unwrap());
        Ok(end.map(|end| IdRange::new(end - want, end).unwrap()))
    }
}

impl MemoryMarks {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { lanes: Mutex::default(), answers: Semaphore::new(Semaphore::MAX_PERMITS) })
    }

    /// Overwrites which source owns this range of link keys, and how far the range is used.
    pub(crate) fn set(&self, lane: Lane, source: &str, mark: u64) {
        self.lanes.lock().insert(lane, LaneMark { source: source.to_owned(), mark });
    }
}

#[async_trait]
impl FenceStore for MemoryMarks {
    async fn claim_code_key(&self, _: &str) -> Result<String, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn find_lane(&self, lane: Lane) -> Result<Option<LaneMark>, StoreError> {
        Ok(self.lanes.lock().get(&lane).cloned())
    }

    async fn claim_lane(&self, lane: Lane, source: &str) -> Result<LaneMark, StoreError> {
        Ok(self.lanes.lock().entry(lane).or_insert_with(|| LaneMark { source: source.to_owned(), mark: 0 }).clone())
    }

    async fn replace_lane_source(&self, _: Lane, _: &str) -> Result<(), StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn raise_mark(&self, _: Lane, _: &str, _: u64) -> Result<bool, StoreError> {
        unreachable!("blocks are fenced or taken")
    }
}

#[async_trait]
impl BlockStore for MemoryMarks {
    async fn fence_block(&self, _: Lane, _: &str, _: IdRange) -> Result<bool, StoreError> {
        unreachable!("the database counts these blocks itself")
    }

    async fn take_block(&self, lane: Lane, source: &str, want: u64) -> Result<Option<IdRange>, StoreError> {
        let taken = self.lanes.lock().get_mut(&lane).filter(|known| known.source == source).map(|known| {
            known.mark += want;
            IdRange::new(known.mark - want, known.mark).unwrap()
        });
        self.answers.acquire().await.expect("it is never closed").forget();
        Ok(taken)
    }
}

impl LaneNode {
    /// Takes blocks of this size from Redis.
    pub(crate) fn redis(url: &str, marks: &Arc<PgMarks>, block: u64) -> Self {
        let timelines = watch::Sender::new(Some(1));
        let server = RedisServer::open(&url.parse().unwrap()).unwrap();
        server.set_deployment(stint_model::health::deployment::DeploymentId(1));
        Self::make(block, &timelines, |parts| LaneKeys::redis(server, Arc::clone(marks) as _, "test", parts))
    }

    /// Takes blocks of this size from the database.
    pub(crate) fn postgres(store: Arc<dyn BlockStore>, block: u64, timelines: &watch::Sender<Option<u32>>) -> Self {
        Self::make(block, timelines, |parts| LaneKeys::postgres(store, parts))
    }

    fn make(block: u64, timelines: &watch::Sender<Option<u32>>, start: impl FnOnce(LaneParts) -> LaneKeys) -> Self {
        let (tasks, registry) = (Tasks::default(), Registry::new().unwrap());
        let headroom = Duration::from_secs(1);
        let keys = start(LaneParts {
            options: BlockOptions { headroom, min_block: block, max_block: block, patience: PATIENCE },
            timelines: timelines.subscribe(),
            registry: registry.clone(),
            clock: Arc::new(SystemClock),
            spawn: Arc::new(tasks.clone()),
        });
        Self { keys: Arc::new(keys), tasks, registry }
    }

    /// Takes the next link key. Returns its index in the source's range of keys.
    pub(crate) async fn draw(&self) -> Result<u64, stint_model::ids::ports::id_source::IdError> {
        self.keys.next_key().await.map(|key| Lane::locate(key).expect("a lane has the key").1)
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

    /// How often this node has corrected the count in Redis.
    pub(crate) fn repairs(&self) -> u64 {
        let text = self.registry.render();
        let line = text.lines().find_map(|line| line.strip_prefix("stint_id_source_repairs_total{source=\"redis\"} "));
        line.expect("the metric is there").parse().expect("it is a whole number")
    }
}

impl Drawing {
    pub(crate) fn start<'a>(nodes: impl IntoIterator<Item = &'a LaneNode>) -> Self {
        let mut drawing = Self { stop: CancellationToken::new(), drawers: JoinSet::new(), counts: Vec::new() };
        for node in nodes {
            drawing.join(node);
        }
        drawing
    }

    /// Starts two more tasks, which draw keys from `node`.
    pub(crate) fn join(&mut self, node: &LaneNode) {
        for _ in 0..2 {
            let (keys, stop, count) = (Arc::clone(&node.keys), self.stop.clone(), Arc::new(AtomicU64::new(0)));
            let counted = Arc::clone(&count);
            let drawer = async move {
                let mut drawn = Vec::new();
                while !stop.is_cancelled() {
                    match keys.next_key().await {
                        Ok(key) => drawn.push(Lane::locate(key).expect("a lane has the key").1),
                        Err(error) => assert!(error.retryable(), "{error:?}"),
                    }
                    counted.store(drawn.len() as u64, Ordering::Relaxed);
                    // Draws as fast as possible, but lets other tasks run.
                    tokio::task::yield_now().await;
                }
                drawn
            };
            self.counts.push(count);
            self.drawers.spawn(drawer);
        }
    }

    /// Waits until every task has drawn `more` further keys.
    pub(crate) async fn wait_for(&self, more: u64) {
        self.wait_for_tasks_from(0, more).await;
    }

    /// Waits until each task with an index of at least `from` has drawn `more` further keys. Tests use this to skip the
    /// tasks whose Redis they have killed.
    pub(crate) async fn wait_for_tasks_from(&self, from: usize, more: u64) {
        let counts = || self.counts[from..].iter().map(|count| count.load(Ordering::Relaxed));
        let before: Vec<u64> = counts().collect();
        eventually("every task draws on", async || counts().zip(&before).all(|(now, before)| now >= before + more))
            .await;
    }

    /// Stops drawing, checks that no counter was drawn twice, and returns all of them.
    pub(crate) async fn stop(self) -> HashSet<u64> {
        self.stop.cancel();
        let mut all = HashSet::new();
        let mut repeated = Vec::new();
        for drawn in self.drawers.join_all().await {
            repeated.extend(drawn.into_iter().filter(|counter| !all.insert(*counter)));
        }
        assert!(
            repeated.is_empty(),
            "{} of {} keys were drawn twice: {:?}…",
            repeated.len(),
            all.len(),
            repeated.first()
        );
        all
    }
}
