//! The shared cache on real Redis servers that lose data, restore old data, hang and are emptied.

mod loss;

use std::sync::atomic::{AtomicU64, Ordering};

use std::time::Duration;
use stint_link_cache::MemoryLinkCache;
use stint_model::access::OwnerId;
use stint_model::links::link::LinkContent;
use stint_model::links::redirect::sparse::Sparse;
use stint_model::links::short_domain::Place;
use stint_model::ports::clock::ManualClock;
use stint_model::ports::entropy::OsEntropy;
use stint_model::ports::spawn::Spawn as _;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::Registry;
use stint_testbed::redis::Redis;
use stint_testbed::redis_cluster::RedisCluster;
use stint_testbed::{DEADLINE, eventually};
use tokio::sync::Notify;

use super::*;
use crate::server::Timeouts;

const TIMEOUT: Duration = Duration::from_secs(2);

/// The caches of one node, and the tasks that they need.
struct Node {
    cache: Arc<RedisLinkCache>,
    server: RedisServer,
    local: Arc<MemoryLinkCache>,
    registry: Registry,
    clock: Arc<ManualClock>,
    _tasks: Tasks,
}

impl Node {
    /// A node that doesn't trust Redis yet.
    fn new(redis: &Redis) -> Self {
        let (tasks, registry) = (Tasks::default(), Registry::new().unwrap());
        // Redis must not seem unreachable on a busy machine.
        let timeouts = Timeouts { connect: TIMEOUT, response: TIMEOUT, redirect: TIMEOUT };
        let server = RedisServer::open_with(&redis.url().parse().unwrap(), timeouts).unwrap();
        server.set_deployment(stint_model::health::deployment::DeploymentId(1));
        let kept = server.clone();
        tasks.start_endless("redis", async move { kept.keep_connected().await });
        let clock = Arc::<ManualClock>::default();
        let local = Arc::new(MemoryLinkCache::new(100, Some(Duration::from_secs(30)), Arc::clone(&clock) as _));
        let (cache, writer) = RedisLinkCache::new(
            server.clone(),
            PREFIX,
            Arc::clone(&local),
            CacheMetrics::new(&registry),
            Arc::clone(&clock) as _,
            &OsEntropy,
            tasks.stopping(),
        );
        tasks.start("redis writer", writer);
        Self { cache: Arc::new(cache), server, local, registry, clock, _tasks: tasks }
    }

    /// A node that trusts Redis, after it has replayed an empty change record at this position.
    async fn trusting(redis: &Redis, covered: FeedPosition) -> Self {
        let node = Self::new(redis);
        node.replay(covered, &[]).await;
        node
    }

    /// Replays these changes, once Redis answers.
    async fn replay(&self, covered: FeedPosition, changes: &[(Key, i64)]) {
        eventually("a replay", async || {
            self.cache.begin_replay().await
                && (changes.is_empty() || self.cache.note_changes(covered.timeline, changes).await)
                && self.cache.finish_replay(covered).await
        })
        .await;
        assert!(!self.cache.needs_replay());
    }

    async fn version(&self, key: i64) -> Option<i64> {
        self.cache.link(Key::new(key).unwrap()).await.map(|link| link.version)
    }

    /// Waits until everything that was queued before is written or dropped.
    async fn settle(&self) {
        static NUMBER: AtomicU64 = AtomicU64::new(1);
        let alias: Alias = format!("the-last-one-{}", NUMBER.fetch_add(1, Ordering::Relaxed)).parse().unwrap();
        let scope = self.cache.shared.trust.scope().expect("the node trusts Redis");
        self.cache.put_alias(&alias, Key::new(1).unwrap(), scope.covered);
        eventually("the queue is written", async || {
            self.cache.alias(&alias).await.is_some() || self.cache.needs_replay()
        })
        .await;
    }

    fn dropped(&self, reason: &str) -> bool {
        let line = format!("stint_cache_dropped_writes_total{{reason=\"{reason}\"}} 0");
        !self.registry.render().contains(&line)
    }
}

const fn at(seq: i64) -> FeedPosition {
    FeedPosition { timeline: 1, seq }
}

fn link(key: i64, version: i64) -> Arc<Link> {
    let content = LinkContent::new(
        format!("https://example.com/a/page/of/average/length?with=a-query&version={version}").parse().unwrap(),
    );
    Arc::new(Link {
        key: Key::new(key).unwrap(),
        alias: None,
        owner: OwnerId(1),
        version,
        created_at: UnixMs::new(1_767_225_600_000).unwrap(),
        content: Some(content),
        naming: Sparse::default(),
        place: Place::default(),
    })
}

#[tokio::test]
async fn of_two_versions_the_newer_one_stays_whatever_their_order() {
    let redis = Redis::start();
    let (one, other) = (Node::trusting(&redis, at(0)).await, Node::trusting(&redis, at(0)).await);
    one.cache.put_link(&link(7, 2), at(1));
    one.settle().await;
    assert_eq!(other.cache.link(link(7, 2).key).await, Some(link(7, 2)), "the link is unchanged");
    other.cache.put_link(&link(7, 1), at(5));
    other.settle().await;
    assert_eq!(one.version(7).await, Some(2));
    other.cache.put_link(&link(7, 3), at(0));
    other.settle().await;
    assert_eq!(one.version(7).await, Some(3));
    assert_eq!(one.version(8).await, None);
}

#[tokio::test]
async fn a_recorded_change_removes_older_values_and_keeps_them_out() {
    let redis = Redis::start();
    let (one, other) = (Node::trusting(&redis, at(0)).await, Node::trusting(&redis, at(0)).await);
    let key = link(7, 1).key;
    one.cache.put_link(&link(7, 1), at(1));
    one.settle().await;
    assert_eq!(other.version(7).await, Some(1));
    assert!(other.cache.note_changes(1, &[(key, 2)]).await);
    assert_eq!(one.version(7).await, None);
    one.cache.put_link(&link(7, 1), at(1));
    one.settle().await;
    assert_eq!(one.version(7).await, None, "read before the change, written after it");
    one.cache.put_link(&link(7, 2), at(2));
    one.settle().await;
    assert!(other.cache.note_changes(1, &[(key, 2), (key, 1)]).await);
    assert_eq!(other.version(7).await, Some(2), "a change that the value already contains doesn't remove it");
    let min_version = Names { prefix: PREFIX.into(), process: [0; 16] }.link(link(9, 1).key);
    assert!(other.cache.note_changes(1, &[(link(9, 1).key, 2)]).await);
    let mut connection = one.server.connection().await.unwrap();
    let kept: u64 = redis::cmd("TTL").arg(min_version).query_async(&mut connection).await.unwrap();
    assert!(kept >= 120, "{kept}");
}

#[tokio::test]
async fn outdated_links_and_writes_that_waited_too_long_are_dropped() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    node.local.note_version(link(7, 1).key, 2);
    node.cache.put_link(&link(7, 1), at(0));
    node.settle().await;
    assert_eq!(node.version(7).await, None);
    assert!(node.dropped("stale"));
    let waiting = Waiting { write: Write::Link(link(8, 1), at(0)), since: Duration::ZERO };
    node.clock.advance(Duration::from_secs(11));
    node.cache.queue.send(waiting).await.unwrap();
    node.settle().await;
    assert_eq!(node.version(8).await, None);
}

#[tokio::test]
async fn a_corrupt_or_unknown_value_is_a_miss_and_is_replaced() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    let name = node.cache.shared.names.link(link(7, 1).key);
    let whole = value::encode_link(&name, &link(7, 1), at(0));
    let foreign = value::encode_link(b"another", &link(7, 1), at(0));
    for bytes in [&b""[..], b"x", &[0xff; 40], &whole[..whole.len() - 1], &foreign] {
        let mut connection = node.server.connection().await.unwrap();
        redis::cmd("SET").arg(&name).arg(bytes).exec_async(&mut connection).await.unwrap();
        assert_eq!(node.version(7).await, None, "{bytes:?}");
    }
    node.cache.put_link(&link(7, 1), at(0));
    node.settle().await;
    assert_eq!(node.version(7).await, Some(1));
}

#[tokio::test]
async fn values_of_another_timeline_are_misses_and_are_replaced() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    let alias: Alias = "our-summer-sale".parse().unwrap();
    let key = link(7, 5).key;
    node.cache.put_link(&link(7, 5), at(3));
    node.cache.put_alias(&alias, key, at(3));
    node.settle().await;
    assert_eq!((node.version(7).await, node.cache.alias(&alias).await), (Some(5), Some(key)));
    let promoted = FeedPosition { timeline: 2, seq: 0 };
    node.replay(promoted, &[]).await;
    assert_eq!((node.version(7).await, node.cache.alias(&alias).await), (None, None));
    // Version 5 was lost with the old primary.
    node.cache.put_link(&link(7, 4), promoted);
    node.settle().await;
    assert_eq!(node.version(7).await, Some(4));
    node.cache.put_link(&link(7, 6), at(9));
    node.settle().await;
    assert_eq!(node.version(7).await, Some(4), "read from the old primary");
}

#[tokio::test]
async fn stamps_are_compared_as_numbers_of_several_bytes() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    for (written, kept) in [(127, 127), (128, 128), (256, 256), (255, 256), (1 << 60, 1 << 60), (257, 1 << 60)] {
        node.cache.put_link(&link(7, written), at(0));
        node.settle().await;
        assert_eq!(node.version(7).await, Some(kept), "after {written}");
    }
    assert!(node.cache.note_changes(1, &[(link(7, 1).key, (1 << 60) + 1)]).await);
    assert_eq!(node.version(7).await, None);
}

#[tokio::test]
async fn the_values_in_a_full_redis_are_used_until_a_change_cannot_be_recorded() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    node.cache.put_link(&link(7, 1), at(0));
    node.settle().await;
    assert_eq!(redis.ask(&["CONFIG", "SET", "maxmemory", "1"]), "OK");
    node.cache.put_link(&link(8, 1), at(0));
    eventually("a refusal", async || node.registry.render().contains("stint_cache_errors_total 1")).await;
    assert_eq!((node.version(7).await, node.version(8).await), (Some(1), None));
    assert!(!node.cache.note_changes(1, &[(link(7, 2).key, 2)]).await);
    assert_eq!(node.version(7).await, None);
    assert!(!node.cache.begin_replay().await);
    assert!(node.registry.render().contains("stint_cache_errors_total 2"), "no command follows a refusal at once");
}

#[tokio::test]
async fn an_announcement_wakes_the_other_nodes() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    let (tasks, wake) = (Tasks::default(), Arc::new(Notify::new()));
    tasks.start_endless("hints", listen(node.server.clone(), vec![Arc::clone(&wake)]));
    let woken = || tokio::time::timeout(DEADLINE, wake.notified());
    woken().await.expect("once when it begins to listen");
    node.cache.announce();
    woken().await.expect("once more after the announcement");
}

#[tokio::test]
async fn a_link_of_average_length_takes_less_than_350_bytes() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    let used = || {
        let memory = redis.ask(&["INFO", "memory"]);
        let line = memory.lines().find_map(|line| line.strip_prefix("used_memory:")).unwrap().trim().to_owned();
        line.parse::<f64>().unwrap()
    };
    let before = used();
    for key in 1..=8000 {
        node.cache.put_link(&link(key, 1), at(0));
        if key % 1000 == 0 {
            node.settle().await;
        }
    }
    assert_eq!(node.version(8000).await, Some(1));
    let each = (used() - before) / 8000.0;
    println!("{each:.0} bytes a link");
    assert!(each < 350.0, "{each}");
}

#[tokio::test]
async fn a_shard_that_goes_back_without_breaking_the_connection_is_not_trusted() {
    let cluster = RedisCluster::start().await;
    let node = Node::trusting(&cluster.primaries[1], at(0)).await;
    (1..=60).for_each(|key| node.cache.put_link(&link(key, 1), at(1)));
    let cached = async || futures_util::future::join_all((1..=60).map(|key| node.version(key))).await;
    eventually("all links are cached", async || cached().await == [Some(1); 60]).await;
    cluster.hold_replica_back().await;
    let changes: Vec<_> = (1..=60).map(|key| (Key::new(key).unwrap(), 2)).collect();
    assert!(node.cache.note_changes(1, &changes).await);
    cluster.promote_replica().await;
    assert_eq!((cached().await, node.cache.needs_replay()), (vec![None; 60], true));
    node.replay(at(0), &changes).await;
    assert_eq!(cached().await, [None; 60]);
}
