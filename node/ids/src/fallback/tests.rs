//! Lists of sources that fail and recover as a test tells them to. Time is paused, and advances only while something
//! waits.

use std::assert_matches;
use std::sync::atomic::{AtomicBool, AtomicU64};

use stint_idgen::Lane;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::Registry;
use tokio::time::{Instant, advance};

use super::*;

const PATIENCE: Duration = Duration::from_secs(2);

/// A fake ID source: issues consecutive link keys or, while it is down, lets all callers time out.
#[derive(Debug)]
struct Source {
    lane: Lane,
    next: AtomicU64,
    is_down: AtomicBool,
    has_lost_lane: AtomicBool,
}

struct Rig {
    sources: Vec<Arc<Source>>,
    keys: FallbackKeys,
    tasks: Tasks,
    registry: Registry,
}

#[async_trait]
impl KeySource for Source {
    async fn next_key(&self) -> Result<Key, IdError> {
        if self.has_lost_lane.load(Ordering::Relaxed) {
            return Err(IdError::LaneTaken);
        }
        if self.is_down.load(Ordering::Relaxed) {
            tokio::time::sleep(PATIENCE).await;
            return Err(IdError::Stalled { waited: PATIENCE });
        }
        Ok(self.lane.key(self.next.fetch_add(1, Ordering::Relaxed)).expect("a test uses few keys"))
    }
}

impl Rig {
    fn new(lanes: &[(&'static str, Lane)]) -> Self {
        let source = |&(_, lane): &(&'static str, Lane)| Source {
            lane,
            next: AtomicU64::new(0),
            is_down: AtomicBool::new(false),
            has_lost_lane: AtomicBool::new(false),
        };
        let sources: Vec<_> = lanes.iter().map(|lane| Arc::new(source(lane))).collect();
        let named = lanes.iter().zip(&sources).map(|((name, _), source)| (*name, Arc::clone(source) as _));
        let (tasks, registry) = (Tasks::default(), Registry::new().unwrap());
        let keys = FallbackKeys::start(named.collect(), FallbackMetrics::new(&registry), &tasks);
        Self { sources, keys, tasks, registry }
    }

    fn set_down(&self, source: usize, is_down: bool) {
        self.sources[source].is_down.store(is_down, Ordering::Relaxed);
    }

    /// Takes `count` link keys one after another. Returns each key's lane, which shows the source that issued it.
    async fn draw(&self, count: usize) -> Vec<Lane> {
        let mut lanes = Vec::new();
        for _ in 0..count {
            lanes.push(Lane::locate(self.keys.next_key().await.unwrap()).expect("a lane has the key").0);
        }
        lanes
    }

    fn switches(&self, from: &str, to: &str) -> u64 {
        let name = format!("stint_id_source_switches_total{{from=\"{from}\",to=\"{to}\"}} ");
        let text = self.registry.render();
        text.lines().find_map(|line| line.strip_prefix(name.as_str())).map_or(0, |count| count.parse().unwrap())
    }

    /// Lets enough time pass for a few checks of the failed source: one per second, plus the time that it waits.
    async fn pass(&self) {
        for _ in 0..50 {
            advance(Duration::from_millis(100)).await;
            tokio::task::yield_now().await;
        }
    }
}

const TWO: [(&str, Lane); 2] = [("raft", Lane::Raft), ("redis", Lane::Redis)];
const THREE: [(&str, Lane); 3] = [("raft", Lane::Raft), ("redis", Lane::Redis), ("postgres", Lane::Postgres)];

#[tokio::test(start_paused = true)]
async fn the_first_source_is_used_while_it_has_keys() {
    let rig = Rig::new(&TWO);
    assert_eq!(rig.draw(100).await, [Lane::Raft; 100]);
    assert_eq!((rig.switches("raft", "redis"), rig.keys.active()), (0, "raft"));
    assert_eq!(rig.sources[1].next.load(Ordering::Relaxed), 0, "the second source was not used");
}

#[tokio::test(start_paused = true)]
async fn only_one_draw_waits_for_a_failed_source() {
    let rig = Rig::new(&TWO);
    rig.set_down(0, true);
    let started = Instant::now();
    assert_eq!(rig.draw(1).await, [Lane::Redis]);
    assert_eq!(started.elapsed(), PATIENCE);
    assert_eq!(rig.draw(1_000).await, [Lane::Redis; 1_000]);
    assert_eq!(started.elapsed(), PATIENCE);
    rig.pass().await;
    let started = Instant::now();
    assert_eq!(rig.draw(10).await, [Lane::Redis; 10], "checking the first source delays no draw");
    assert_eq!(started.elapsed(), Duration::ZERO);
    assert_eq!(rig.switches("raft", "redis"), 1, "it switched only once");
}

#[tokio::test(start_paused = true)]
async fn the_first_source_is_used_again_once_it_has_recovered() {
    let rig = Rig::new(&TWO);
    for round in 1..=3 {
        rig.set_down(0, true);
        rig.draw(2).await;
        rig.set_down(0, false);
        rig.pass().await;
        assert_eq!(rig.draw(5).await, [Lane::Raft; 5]);
        assert_eq!((rig.switches("raft", "redis"), rig.switches("redis", "raft")), (round, round));
    }
    assert!(rig.tasks.finish(PATIENCE).await);
}

#[tokio::test(start_paused = true)]
async fn the_sources_are_tried_in_the_order_of_the_list() {
    let rig = Rig::new(&THREE);
    rig.set_down(0, true);
    rig.set_down(1, true);
    let started = Instant::now();
    assert_eq!(rig.draw(5).await, [Lane::Postgres; 5]);
    assert_eq!(started.elapsed(), 2 * PATIENCE);
    rig.set_down(1, false);
    rig.pass().await;
    assert_eq!(rig.draw(1).await, [Lane::Redis]);
    rig.set_down(0, false);
    rig.pass().await;
    assert_eq!(rig.draw(1).await, [Lane::Raft]);
    assert_eq!(rig.switches("raft", "redis") + rig.switches("redis", "postgres"), 2);
    assert_eq!((rig.switches("postgres", "redis"), rig.switches("redis", "raft")), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn if_all_sources_have_failed_draws_fail_in_time_and_recover() {
    let rig = Rig::new(&THREE);
    (0..3).for_each(|source| rig.set_down(source, true));
    assert_matches!(rig.keys.next_key().await, Err(IdError::Stalled { .. }));
    let started = Instant::now();
    assert_matches!(rig.keys.next_key().await, Err(IdError::Stalled { .. }));
    assert_eq!(started.elapsed(), PATIENCE, "it waits for only one source");
    rig.set_down(1, false);
    rig.pass().await;
    assert_eq!(rig.draw(3).await, [Lane::Redis; 3]);
}

#[tokio::test(start_paused = true)]
async fn permanent_errors_are_returned_to_the_caller() {
    let rig = Rig::new(&TWO);
    rig.sources[0].has_lost_lane.store(true, Ordering::Relaxed);
    assert_matches!(rig.keys.next_key().await, Err(IdError::LaneTaken));
    assert_eq!(rig.switches("raft", "redis"), 0, "a switch would hide a problem that an operator must fix");
    rig.sources[0].has_lost_lane.store(false, Ordering::Relaxed);
    rig.sources[1].has_lost_lane.store(true, Ordering::Relaxed);
    rig.set_down(0, true);
    let error = rig.keys.next_key().await.unwrap_err();
    assert_matches!(error, IdError::Stalled { .. }, "the error of the first source is returned");
}
