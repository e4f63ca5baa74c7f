//! The primary crashes, a replica is promoted, and the old primary returns.

use std::assert_matches;
use std::sync::atomic::Ordering;

use stint_idgen::Lane;
use stint_model::ids::ports::fence_store::FenceStore as _;
use stint_tasks::lifecycle::Tasks;

use super::rig::{Node, Register, name, options, primary};
use super::*;
use crate::postgres::PgStore;

const LANES: &str = "INSERT INTO lanes (lane, source, mark) VALUES (0, 'raft', 7), (1, 'redis', 100), (2, 'pg', 0)";

fn marks(server: &stint_testbed::postgres::Postgres) -> String {
    server.execute("SELECT string_agg(lane || ':' || mark || '@' || timeline, ' ' ORDER BY lane) FROM lanes")
}

/// Whether the high-water marks of used link keys have skipped ahead exactly once, on timeline 2: from `first` for
/// Redis (lane 1), and from 0 for Postgres (lane 2).
fn have_jumped(marks: &str, first: i64) -> bool {
    let jumped = |lane: &str, from: i64| {
        let mark = marks.split(' ').find_map(|mark| mark.strip_circumfix(lane, "@2"));
        let mark = mark.and_then(|mark| mark.parse::<i64>().ok());
        mark.is_some_and(|mark| (from + JUMP..from + 2 * JUMP).contains(&mark))
    };
    jumped("1:", first) && jumped("2:", 0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_promoted_replica_is_found_and_the_old_primary_is_never_written_to_again() {
    let old = primary();
    old.execute(LANES);
    let (new, third) = (old.replica(), old.replica());
    let register = Arc::new(Register::default());
    let options = options(&[&old, &new], &[&third]);
    let (one, two) = (Node::start(&options, Some(&register)), Node::start(&options, Some(&register)));
    for node in [&one, &two] {
        node.has_primary(&old, 1).await;
        node.reads(&new).await;
        node.reads(&third).await;
    }
    assert_eq!(marks(&old), "0:7@0 1:100@1 2:0@1", "nothing jumps on the first timeline");
    let replaced = one.servers.primary().unwrap();
    let mut timelines = one.servers.timelines();
    assert_eq!(*timelines.borrow_and_update(), Some(1));

    old.crash();
    one.has_none(&format!("{} is unreachable", name(&old))).await;
    assert_eq!(*timelines.borrow_and_update(), None);
    assert_eq!(one.read_ports().await.len(), 2, "replicas are read while there is no primary");

    new.promote();
    for node in [&one, &two] {
        node.has_primary(&new, 2).await;
    }
    let jumped = marks(&new);
    assert!(have_jumped(&jumped, 100), "the marks jump once for all nodes: {jumped}");
    assert_eq!(*timelines.borrow_and_update(), Some(2));
    assert_eq!(register.highest.load(Ordering::SeqCst), 2);
    let primary = one.servers.primary().unwrap();
    sqlx::query("UPDATE lanes SET mark = mark + 1 WHERE lane = 1").execute(&primary.pool.connections).await.unwrap();

    old.launch();
    for node in [&one, &two] {
        node.leaves_out(&old, "an old primary, on timeline 1").await;
        node.leaves_out(&third, "it hasn't replayed the beginning of timeline 2").await;
        node.has_primary(&new, 2).await;
    }
    // A late error from the old primary must not affect the new one.
    one.servers.report_failure(&replaced, &sqlx::Error::Io(std::io::ErrorKind::ConnectionRefused.into()));
    assert_eq!(one.servers.primary().unwrap().timeline, 2);
    let written = sqlx::query("UPDATE lanes SET mark = 0").execute(&replaced.pool.connections).await;
    assert_matches!(written, Err(sqlx::Error::PoolClosed));
    assert_eq!(marks(&old), "0:7@0 1:100@1 2:0@1");

    let text = one.registry.render();
    for line in [
        "stint_db_primary_timeline 2",
        "stint_db_primary_changes_total 1",
        &format!("stint_db_replica_in_rotation{{replica=\"1\",server=\"127.0.0.1:{}\"}} 0", third.port()),
    ] {
        assert!(text.contains(line), "{line} is missing from {text}");
    }
    one.stop().await;
    two.stop().await;
    fresh_nodes(&old, &new, &register).await;
}

/// Starts nodes that have not seen the failover.
async fn fresh_nodes(
    old: &stint_testbed::postgres::Postgres,
    new: &stint_testbed::postgres::Postgres,
    register: &Arc<Register>,
) {
    let before = marks(new);
    let told = Node::start(&options(&[old], &[]), Some(register));
    told.has_none("timeline 1 is behind 2").await;
    assert!(told.servers.replica().is_none());
    told.stop().await;

    let sees_both = Node::start(&options(&[old, new], &[]), None);
    let mut timelines = sees_both.servers.timelines();
    assert_eq!(*timelines.wait_for(Option::is_some).await.unwrap(), Some(2), "the lower timeline was used first");
    sees_both.has_primary(new, 2).await;
    sees_both.stop().await;
    assert_eq!(marks(new), before, "the marks don't jump again");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lane_that_is_claimed_after_a_promotion_begins_above_keys_that_may_be_lost() {
    let old = primary();
    let new = old.replica();
    old.crash();
    new.promote();
    let node = Node::start(&options(&[&new], &[]), None);
    node.has_primary(&new, 2).await;
    let store = PgStore::new(Arc::clone(&node.servers), &Tasks::default());
    for lane in [Lane::Raft, Lane::Redis, Lane::Postgres, Lane::Reserved] {
        store.claim_lane(lane, "a source").await.unwrap();
    }
    let claimed = marks(&new);
    assert!(have_jumped(&claimed, 0) && claimed.starts_with("0:0@2 ") && claimed.ends_with(" 3:0@2"), "{claimed}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_primary_that_returns_unchanged_is_used_without_asking_the_register_again() {
    let server = primary();
    let register = Arc::new(Register::default());
    let node = Node::start(&options(&[&server], &[]), Some(&register));
    node.has_primary(&server, 1).await;
    let before = node.servers.primary().unwrap();
    sqlx::query("SELECT 1").execute(&before.pool.connections).await.unwrap();

    register.away.store(true, Ordering::SeqCst);
    let asked = register.asked.load(Ordering::SeqCst);
    server.crash();
    let error = sqlx::query("SELECT 1").execute(&before.pool.connections).await.unwrap_err();
    node.servers.report_failure(&before, &error);
    node.has_none("is unreachable").await;
    server.launch();
    node.has_primary(&server, 1).await;
    assert_eq!(register.asked.load(Ordering::SeqCst), asked);
    let after = node.servers.primary().unwrap();
    sqlx::query("SELECT 1").execute(&after.pool.connections).await.unwrap();
    let text = node.registry.render();
    assert!(text.contains("stint_db_primary_changes_total 0"), "{text}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_on_a_new_timeline_wait_for_the_register_and_reads_do_not() {
    let old = primary();
    let new = old.replica();
    let register = Arc::new(Register::default());
    let node = Node::start(&options(&[&old, &new], &[]), Some(&register));
    node.has_primary(&old, 1).await;

    register.away.store(true, Ordering::SeqCst);
    new.promote();
    node.has_none("timeline 2 is new and can't be registered with the allocators or Redis").await;
    node.has_none("timeline 1 is behind 2").await;
    node.reads(&new).await;
    assert_eq!(node.read_ports().await, [new.port()], "the old primary is not read");
    let fresh = Node::start(&options(&[&old, &new], &[]), Some(&register));
    fresh.reads(&new).await;
    fresh.leaves_out(&old, "").await;
    fresh.has_none("can't be registered with the allocators or Redis").await;
    fresh.stop().await;
    register.away.store(false, Ordering::SeqCst);
    node.has_primary(&new, 2).await;
    node.stop().await;
}
