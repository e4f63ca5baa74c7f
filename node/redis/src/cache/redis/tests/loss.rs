//! Redis loses its data or restores old data. Nodes must never use an outdated target.

use super::*;

#[tokio::test]
async fn nothing_is_trusted_or_written_before_the_changes_were_replayed() {
    let redis = Redis::start();
    let old = Node::trusting(&redis, at(0)).await;
    old.cache.put_link(&link(7, 1), at(0));
    old.settle().await;
    let fresh = Node::new(&redis);
    eventually("a connection", async || fresh.server.generation() == 1).await;
    assert!(fresh.cache.needs_replay());
    assert_eq!(fresh.version(7).await, None);
    fresh.cache.put_link(&link(8, 1), at(0));
    assert!(fresh.dropped("untrusted"));
    assert!(fresh.cache.begin_replay().await);
    assert_eq!(fresh.version(7).await, None, "not during the replay");
    assert!(fresh.cache.finish_replay(at(0)).await);
    assert_eq!((fresh.version(7).await, fresh.version(8).await), (Some(1), None));
}

#[tokio::test]
async fn after_a_restart_without_persistence_redis_is_not_trusted() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    node.cache.put_link(&link(7, 1), at(0));
    node.settle().await;
    redis.kill();
    redis.launch();
    eventually("the loss is noticed", async || node.version(7).await.is_none() && node.cache.needs_replay()).await;
    assert!(!node.cache.finish_replay(at(0)).await, "no replay was begun on this connection");
    node.replay(at(0), &[]).await;
    assert_eq!(node.version(7).await, None);
    node.cache.put_link(&link(7, 1), at(0));
    node.settle().await;
    assert_eq!(node.version(7).await, Some(1));
}

#[tokio::test]
async fn while_redis_is_down_the_metric_does_not_say_that_it_is_trusted() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    redis.kill();
    eventually("the loss is noticed", async || node.server.generation() == 0).await;
    assert_eq!(node.version(7).await, None);
    assert!(node.registry.render().contains("stint_cache_trusted 0"), "{}", node.registry.render());
}

#[tokio::test]
async fn an_old_dump_brings_no_old_target_back() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(9)).await;
    node.cache.put_link(&link(7, 1), at(10));
    node.settle().await;
    let dump = redis.keep_dump();
    // This edit has position 11 in the change record.
    assert!(node.cache.note_changes(1, &[(link(7, 2).key, 2)]).await);
    node.cache.put_link(&link(7, 2), at(11));
    node.settle().await;
    assert_eq!(node.version(7).await, Some(2));

    redis.restore(&dump);
    eventually("the loss is noticed", async || node.version(7).await.is_none() && node.cache.needs_replay()).await;
    // The edit is no longer in the database's change record, which now begins at position 12.
    node.replay(at(11), &[]).await;
    assert_eq!(node.version(7).await, None, "the link lacks a change that is no longer in the record");
    // If the replayed change record lacked the edit, the node would trust the old value in Redis.
    node.replay(at(10), &[]).await;
    assert_eq!(node.version(7).await, Some(1));
    // This time, the database's change record still contains the edit.
    node.replay(at(10), &[(link(7, 2).key, 2)]).await;
    assert_eq!(node.version(7).await, None);
}

#[tokio::test]
async fn an_emptied_redis_accepts_no_writes_until_the_changes_were_replayed() {
    let redis = Redis::start();
    let (one, other) = (Node::trusting(&redis, at(0)).await, Node::trusting(&redis, at(0)).await);
    assert!(one.cache.note_changes(1, &[(link(7, 2).key, 2)]).await);
    redis.flush();
    // Redis has lost the link's invalidation marker. A reader that began before the change now stores the old link.
    other.cache.put_link(&link(7, 1), at(0));
    eventually("the loss is noticed by writing", async || other.cache.needs_replay()).await;
    one.replay(at(0), &[]).await;
    assert_eq!(one.version(7).await, None);
    other.replay(at(0), &[]).await;
    redis.flush();
    assert_eq!(other.version(7).await, None);
    assert!(other.cache.needs_replay(), "the loss is noticed by reading");
    other.replay(at(0), &[]).await;
    assert!(!one.cache.note_changes(1, &[(link(7, 3).key, 3)]).await);
    assert!(one.cache.needs_replay(), "the loss is noticed by recording a change");
}

#[tokio::test]
async fn a_promoted_replica_is_not_trusted_until_the_changes_were_replayed() {
    let redis = Redis::start();
    let replica = redis.replica();
    let node = Node::trusting(&redis, at(0)).await;
    node.cache.put_link(&link(7, 1), at(1));
    node.settle().await;
    eventually("it is replicated", async || replica.ask(&["DBSIZE"]) == redis.ask(&["DBSIZE"])).await;
    replica.pause();
    assert!(node.cache.note_changes(1, &[(link(7, 2).key, 2)]).await);
    redis.kill();
    replica.resume();
    assert_eq!(replica.ask(&["REPLICAOF", "NO", "ONE"]), "OK");
    let promoted = Node::new(&replica);
    eventually("a connection", async || promoted.server.generation() == 1).await;
    assert_eq!(promoted.version(7).await, None);
    promoted.replay(at(1), &[(link(7, 2).key, 2)]).await;
    assert_eq!(promoted.version(7).await, None);
}

#[tokio::test]
async fn a_paused_redis_delays_only_one_request() {
    let redis = Redis::start();
    let node = Node::trusting(&redis, at(0)).await;
    node.cache.put_link(&link(7, 1), at(0));
    node.settle().await;
    redis.pause();
    // From here on, time passes only while something waits.
    tokio::time::pause();
    let began = tokio::time::Instant::now();
    assert_eq!(node.version(7).await, None);
    assert!(began.elapsed() < 2 * TIMEOUT, "it waited twice: {:?}", began.elapsed());
    let began = tokio::time::Instant::now();
    for _ in 0..1000 {
        assert_eq!(node.version(7).await, None);
    }
    assert_eq!(began.elapsed(), Duration::ZERO, "another request waited");
    tokio::time::resume();
    redis.resume();
    node.replay(at(0), &[]).await;
    assert_eq!(node.version(7).await, Some(1));
    assert!(node.registry.render().contains("stint_cache_trusted 1"), "{}", node.registry.render());
}
