//! A commit causes no call of its own, so followers learn of it later. No query misses it because of that.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use openraft::async_runtime::WatchReceiver;
use stint_testbed::{eventually, wait_for};
use tokio::time::timeout;

use super::cluster::TestCluster;
use crate::group::Group;
use crate::ports::coordination::Allocator;
use crate::testing::{create_links, grant, granted, links};

/// Turns heartbeats on or off. Elections too, because the followers would otherwise replace a silent leader.
fn set_timers(cluster: &TestCluster, are_on: bool) {
    for node in cluster.nodes() {
        let config = node.group().raft().runtime_config();
        config.elect(are_on);
        config.heartbeat(are_on);
    }
}

/// Commits a grant, and returns its end once all members have stored it. No heartbeat follows.
async fn grant_without_heartbeats(cluster: &TestCluster, leader: &Group) -> u64 {
    // A leader refuses commands if its last heartbeats are too old, which can happen on a busy machine.
    let reply = wait_for("a grant", async || {
        set_timers(cluster, false);
        let reply = leader.submit(grant(1, 1)).await.ok();
        leader.raft().runtime_config().heartbeat(reply.is_none());
        reply
    });
    let end = granted(reply.await).range.end();
    let last_index = |group: &Group| group.raft().metrics().borrow_watched().last_log_index;
    let is_stored = || cluster.nodes().all(|node| last_index(node.group()) == last_index(leader));
    eventually("all members have stored the grant", || async { is_stored() }).await;
    end
}

/// A group with the namespace `links`, its leader and one follower.
async fn start() -> (TestCluster, u64, u64) {
    let cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let leader = cluster.leader().await;
    (cluster, leader, leader % 3 + 1)
}

#[tokio::test]
async fn a_follower_gets_one_append_for_a_commit_and_applies_it_after_a_heartbeat() {
    let (cluster, leader, follower) = start().await;
    let end = grant_without_heartbeats(&cluster, cluster.node(leader).group()).await;
    let follower = cluster.node(follower).group();
    let applied = || eventually("the follower applies", || async { follower.floor(&links()) >= Some(end) });
    assert!(timeout(Duration::from_millis(200), applied()).await.is_err(), "a second append has announced the commit");
    cluster.node(leader).group().raft().runtime_config().heartbeat(true);
    applied().await;
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn every_member_knows_a_fresh_id_and_one_that_is_left_alone_still_traces_it() {
    let (mut cluster, leader, follower) = start().await;
    let mut id = 0;
    for request in 1..=9 {
        let through = cluster.holder_through(request % 3 + 1);
        id = granted(cluster.holder().submit(grant(1, request)).await.unwrap()).range.start();
        let origin = through.find_origin(&links(), id).await.unwrap();
        assert_eq!(origin, cluster.node(leader).group().find_origin(&links(), id).await.unwrap(), "{request}");
    }
    let known = cluster.holder().find_origin(&links(), id).await.unwrap();
    let audit = async |member| {
        let records = cluster.holder_through(member).audit(None, false).await.unwrap();
        records.try_collect::<Vec<_>>().await.unwrap().len()
    };
    cluster.holder().submit(grant(2, 1)).await.unwrap();
    let stored = |member| cluster.node(member).group().raft().metrics().borrow_watched().last_log_index;
    eventually("the follower has stored the grant", || async { stored(follower) == stored(leader) }).await;
    assert_eq!(audit(follower).await, audit(leader).await);

    cluster.silence_node(follower);
    cluster.stop_node(leader).await;
    cluster.stop_node(follower % 3 + 1).await;
    assert_eq!(cluster.holder_through(follower).find_origin(&links(), id).await.unwrap(), known);
    cluster.stop().await;
}

#[tokio::test]
async fn an_export_has_a_grant_that_the_leader_confirmed_just_before_it_was_lost() {
    let (cluster, leader, follower) = start().await;
    let end = grant_without_heartbeats(&cluster, cluster.node(leader).group()).await;
    cluster.silence_node(leader);
    let holder = cluster.holder_through(follower);
    let (export, ()) = tokio::join!(holder.export(), async {
        // By then, the follower has given up waiting for the leader.
        let _ = timeout(Duration::from_millis(400), std::future::pending::<()>()).await;
        set_timers(&cluster, true);
    });
    let export = serde_json::to_value(export.unwrap().state).unwrap();
    assert_eq!(export["namespaces"][0]["floor"], end, "{export}");
    cluster.stop().await;
}
