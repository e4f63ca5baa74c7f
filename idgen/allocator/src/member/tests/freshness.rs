//! A commit causes no call of its own, so followers learn of it later. No query misses it because of that.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use openraft::async_runtime::WatchReceiver;
use stint_idgen::allocator::{Command, IdOrigin, NamespaceName, Reply};
use stint_testbed::{eventually, wait_for};
use tokio::time::timeout;

use super::cluster::TestCluster;
use crate::group::Group;
use crate::ports::coordination::Allocator;
use crate::testing::{ORDERS, create_links, grant, granted, links};

/// Turns heartbeats on or off. Elections too, because the followers would otherwise replace a silent leader.
fn set_timers(cluster: &TestCluster, are_on: bool) {
    for node in cluster.nodes() {
        let config = node.group().raft().runtime_config();
        config.elect(are_on);
        config.heartbeat(are_on);
    }
}

/// Commits the command for an attempt, after which no heartbeat follows. Returns the reply, a follower that has stored the
/// command but is still not told of its commit after 200 ms, and the number of the attempt.
///
/// That is certain only of the follower that has completed the majority. The other one may get the entry and its commit
/// in one append.
async fn commit_without_heartbeats(
    cluster: &TestCluster,
    leader: u64,
    command: impl Fn(u64) -> Command,
) -> (Reply, u64, u64) {
    let leader = cluster.node(leader).group();
    let last_index = |group: &Group| group.raft().metrics().borrow_watched().last_log_index;
    let applied = |group: &Group| group.state().read(|replica| replica.last_applied);
    let mut attempt = 0;
    // On a busy machine, an attempt can fail: a leader refuses commands if its last heartbeats are too old, and a
    // heartbeat that was already due can announce the commit.
    wait_for("a commit that no append of its own announces", async || {
        set_timers(cluster, false);
        attempt += 1;
        let Ok(reply) = leader.submit(command(attempt)).await else {
            leader.raft().runtime_config().heartbeat(true);
            return None;
        };
        let committed = applied(leader);
        let is_stored = || cluster.nodes().all(|node| last_index(node.group()) == last_index(leader));
        eventually("all members have stored the command", || async { is_stored() }).await;
        let lagging = || cluster.nodes().find(|node| applied(node.group()) < committed);
        let all_apply = eventually("all members apply the command", || async { lagging().is_none() });
        let _ = timeout(Duration::from_millis(200), all_apply).await;
        Some((reply, lagging()?.node_id, attempt))
    })
    .await
}

/// The same for a grant. Returns its end, and the follower.
async fn grant_without_heartbeats(cluster: &TestCluster, leader: u64) -> (u64, u64) {
    let (reply, follower, _) = commit_without_heartbeats(cluster, leader, |attempt| grant(1, attempt)).await;
    (granted(reply).range.end(), follower)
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
async fn an_export_has_a_grant_that_the_leader_confirmed_just_before_it_was_lost() {
    let (cluster, leader) = start().await;
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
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

#[tokio::test]
async fn a_follower_never_says_that_a_namespace_a_pattern_or_a_pool_does_not_exist() {
    let (cluster, leader) = start().await;
    let follower = leader % 3 + 1;
    set_timers(&cluster, false);
    cluster.node(leader).group().raft().runtime_config().heartbeat(true);
    // The follower still hears the leader, but it can't ask whether there are entries that it hasn't received yet.
    cluster.silence_calls(follower, leader);

    let holder = cluster.holder_through(follower);
    let name = "orders".parse().unwrap();
    let answers = tokio::join!(holder.namespace(&name), holder.pattern_of(&name), holder.pool_leases(&name));
    assert!(matches!(answers, (Err(_), Err(_), Err(_))), "{answers:?}");
    assert!(cluster.holder().namespace(&name).await.unwrap().is_none());
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn each_query_to_the_last_member_shows_a_grant_that_it_has_stored_but_not_applied() {
    let (cluster, leader) = start().await;
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
    cluster.silence_node(follower);

    let holder = cluster.holder_through(follower);
    let name = links();
    let (export, origin, grants, report, status) = tokio::join!(
        holder.export(),
        holder.find_origin(&name, end - 1),
        holder.latest_grants(&name, 1, false),
        holder.namespace(&name),
        holder.status(),
    );
    assert!(matches!(origin, Ok(Some(IdOrigin::Granted(_)))), "{origin:?}");
    assert_eq!(grants.unwrap().unwrap()[0].range.end(), end);
    assert_eq!([report.unwrap().unwrap().status.floor, status.unwrap().namespaces[0].floor], [end; 2]);
    let export = export.unwrap().state;
    let applied_ms = cluster.node(follower).group().state().read(|replica| replica.state.clock_ms());
    assert_eq!(export.time_ms(), applied_ms, "the follower can't know that the grant was committed");
    let export = serde_json::to_value(export).unwrap();
    assert_eq!(export["namespaces"][0]["floor"], end, "{export}");
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn a_namespace_that_may_not_be_committed_is_listed_but_no_node_gets_its_settings() {
    let (cluster, leader) = start().await;
    let name = |attempt| format!("orders-{attempt}").parse::<NamespaceName>().unwrap();
    let create = |attempt| Command::CreateNamespace { name: name(attempt), spec: ORDERS };
    let (reply, follower, attempt) = commit_without_heartbeats(&cluster, leader, create).await;
    assert!(matches!(reply, Reply::Namespace { .. }), "{reply:?}");
    cluster.silence_node(follower);

    let holder = cluster.holder_through(follower);
    let name = name(attempt);
    let (status, report) = tokio::join!(holder.status(), holder.namespace(&name));
    assert!(status.unwrap().namespaces.iter().any(|namespace| namespace.name == name));
    assert!(report.is_err(), "{report:?}");
    set_timers(&cluster, true);
    cluster.stop().await;
}
