//! A commit causes no call of its own, so followers learn of it later. No query misses it because of that.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use openraft::async_runtime::WatchReceiver;
use stint_testbed::{eventually, wait_for};
use tokio::time::{Instant, timeout};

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

/// Commits a grant, after which no heartbeat follows. Returns the grant's end, and a follower that has stored the grant
/// but is still not told of its commit after 200 ms.
///
/// That is certain only of the follower that has completed the majority. The other one may get the entry and its commit
/// in one append.
async fn grant_without_heartbeats(cluster: &TestCluster, leader: u64) -> (u64, u64) {
    let leader = cluster.node(leader).group();
    let last_index = |group: &Group| group.raft().metrics().borrow_watched().last_log_index;
    let mut request = 0;
    // On a busy machine, an attempt can fail: a leader refuses commands if its last heartbeats are too old, and a
    // heartbeat that was already due can announce the commit.
    wait_for("a commit that no append of its own announces", async || {
        set_timers(cluster, false);
        request += 1;
        let Ok(reply) = leader.submit(grant(1, request)).await else {
            leader.raft().runtime_config().heartbeat(true);
            return None;
        };
        let end = granted(reply).range.end();
        let is_stored = || cluster.nodes().all(|node| last_index(node.group()) == last_index(leader));
        eventually("all members have stored the grant", || async { is_stored() }).await;
        let lagging = || cluster.nodes().find(|node| node.group().floor(&links()) < Some(end));
        let all_apply = eventually("all members apply the grant", || async { lagging().is_none() });
        let _ = timeout(Duration::from_millis(200), all_apply).await;
        Some((end, lagging()?.node_id))
    })
    .await
}

/// A group in which all members know the namespace `links`, and its leader.
async fn start() -> (TestCluster, u64) {
    let cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let is_known = || cluster.nodes().all(|node| node.group().floor(&links()).is_some());
    eventually("all members know the namespace", || async { is_known() }).await;
    let leader = cluster.leader().await;
    (cluster, leader)
}

#[tokio::test]
async fn a_follower_gets_one_append_for_a_commit_and_applies_it_after_a_heartbeat() {
    let (cluster, leader) = start().await;
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
    let follower = cluster.node(follower).group();
    assert!(follower.floor(&links()) < Some(end), "a second append has announced the commit");
    cluster.node(leader).group().raft().runtime_config().heartbeat(true);
    eventually("the follower applies", || async { follower.floor(&links()) >= Some(end) }).await;
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn every_member_knows_a_fresh_id_and_one_that_is_left_alone_still_traces_it() {
    let (mut cluster, leader) = start().await;
    let follower = leader % 3 + 1;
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
async fn no_query_misses_a_confirmed_grant_while_a_new_leader_may_be_elected() {
    let (cluster, leader) = start().await;
    let began = Instant::now();
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
    cluster.silence_node(leader);

    // Elections are off, so the follower answers only once it takes the majority for lost, a second later.
    let holder = cluster.holder_through(follower);
    let check = |query: &str, floor: Option<u64>| {
        assert!(floor == Some(end) || began.elapsed() >= Duration::from_secs(1), "{query} says {floor:?}, not {end}");
    };
    let status = async {
        let status = holder.status().await.unwrap();
        check("the status", status.namespaces.first().map(|namespace| namespace.floor));
    };
    let report = async {
        let report = holder.namespace(&links()).await.unwrap();
        check("the namespace", report.map(|report| report.status.floor));
    };
    let grants = async {
        let grants = holder.latest_grants(&links(), 1, false).await.unwrap().unwrap();
        check("the list of grants", grants.first().map(|grant| grant.range.end()));
    };
    tokio::join!(status, report, grants);
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn a_follower_never_says_that_a_namespace_or_a_pattern_does_not_exist() {
    let (cluster, leader) = start().await;
    let follower = leader % 3 + 1;
    set_timers(&cluster, false);
    cluster.node(leader).group().raft().runtime_config().heartbeat(true);
    // The follower still hears the leader, but it can't ask whether there are entries that it hasn't received yet.
    cluster.silence_calls(follower, leader);

    let holder = cluster.holder_through(follower);
    let name = "orders".parse().unwrap();
    let (namespace, pattern) = tokio::join!(holder.namespace(&name), holder.pattern_of(&name));
    assert!(namespace.is_err() && pattern.is_err(), "{namespace:?}, {pattern:?}");
    assert!(cluster.holder().namespace(&name).await.unwrap().is_none());
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn the_export_of_the_last_member_has_a_grant_that_it_has_stored_but_not_applied() {
    let (cluster, leader) = start().await;
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
    cluster.silence_node(follower);

    let export = cluster.holder_through(follower).export().await.unwrap().state;
    let export = serde_json::to_value(export).unwrap();
    assert_eq!(export["namespaces"][0]["floor"], end, "{export}");
    set_timers(&cluster, true);
    cluster.stop().await;
}
