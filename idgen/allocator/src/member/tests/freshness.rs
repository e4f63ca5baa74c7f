//! Followers learn of a commit after its caller. No query shows more than is committed, and no export loses a change.

use std::assert_matches;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use openraft::async_runtime::WatchReceiver;
use stint_idgen::allocator::{Command, IdOrigin, NamespaceName, PatternAction, Reply, Stamped, State};
use stint_testbed::{eventually, let_pass, wait_for};
use tokio::time::timeout;

use super::cluster::TestCluster;
use crate::group::Group;
use crate::ports::coordination::Allocator;
use crate::testing::{ORDERS, create_links, grant, granted, links};

/// Turns heartbeats and the notices of commits on or off. Elections too, because the followers would otherwise replace a silent leader.
fn set_timers(cluster: &TestCluster, are_on: bool) {
    for node in cluster.nodes() {
        let config = node.group().raft().runtime_config();
        config.elect(are_on);
        config.heartbeat(are_on);
        node.group().peers().lose_notices(!are_on);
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
    wait_for("a commit that nothing announces", async || {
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
async fn followers_learn_of_a_commit_without_a_heartbeat_and_remember_it_after_a_restart() {
    let (mut cluster, leader) = start().await;
    let mut request = 0;
    let end = wait_for("a commit without heartbeats", async || {
        set_timers(&cluster, false);
        let leader = cluster.node(leader).group();
        leader.peers().lose_notices(false);
        request += 1;
        let reply = leader.submit(grant(1, request)).await;
        leader.raft().runtime_config().heartbeat(reply.is_err());
        Some(granted(reply.ok()?).range.end())
    })
    .await;
    let all_know = || cluster.nodes().all(|node| node.group().floor(&links()) == Some(end));
    eventually("all members apply the grant", || async { all_know() }).await;

    // Nothing else is written after the commit, so only the upkeep stores its index, once a second.
    let_pass(Duration::from_millis(2_500)).await;
    for member in 1..=3 {
        cluster.stop_node(member).await;
    }
    let follower = leader % 3 + 1;
    cluster.start_node(follower, false);
    let floor = || cluster.node(follower).try_group()?.floor(&links());
    eventually("the member knows of the commit", || async { floor() == Some(end) }).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_follower_that_has_missed_the_notice_applies_a_commit_after_a_heartbeat() {
    let (cluster, leader) = start().await;
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
    let follower = cluster.node(follower).group();
    assert!(follower.floor(&links()) < Some(end), "the notice has arrived");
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
async fn an_export_during_an_election_covers_a_grant_that_the_leader_confirmed_just_before_it_was_lost() {
    let (cluster, leader) = start().await;
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
    cluster.silence_node(leader);
    let holder = cluster.holder_through(follower);
    let (export, ()) = tokio::join!(holder.export(), async {
        let follower = cluster.node(follower).group();
        let has_given_up = || async { follower.silent_leader() == Some(leader) };
        eventually("the follower gives up waiting for the leader", has_given_up).await;
        set_timers(&cluster, true);
    });
    let (export, mut imported) = (export.unwrap().state, State::default());
    for command in export.import_commands() {
        imported.apply(&Stamped { at_ms: export.time_ms(), command });
    }
    assert!(imported.floor(&links()) >= Some(end), "{export:?}");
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

    let holder = cluster.holder_confined_to(follower);
    let name = "orders".parse().unwrap();
    let answers = tokio::join!(holder.namespace(&name), holder.pattern_of(&name), holder.pool_leases(&name));
    assert_matches!(answers, (Err(_), Err(_), Err(_)));
    assert!(cluster.holder().namespace(&name).await.unwrap().is_none());
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn a_leader_that_was_just_cut_off_denies_no_name_and_gives_no_current_namespace() {
    let (cluster, leader) = start().await;
    let holder = cluster.holder_confined_to(leader);
    assert!(holder.current_namespace(&links()).await.unwrap().is_some());
    cluster.silence_node(leader);
    let name = "orders".parse().unwrap();
    let links = links();
    let answers = tokio::join!(holder.namespace(&name), holder.pattern_of(&name), holder.current_namespace(&links));
    assert_matches!(answers, (Err(_), Err(_), Err(_)));
    assert!(holder.namespace(&links).await.unwrap().is_some());
    cluster.stop().await;
}

#[tokio::test]
async fn no_query_to_the_last_member_shows_a_grant_that_may_not_be_committed() {
    let (cluster, leader) = start().await;
    let (end, follower) = grant_without_heartbeats(&cluster, leader).await;
    cluster.silence_node(follower);

    let holder = cluster.holder_through(follower);
    let name = links();
    let (export, origin, report, status) =
        tokio::join!(holder.export(), holder.find_origin(&name, end - 1), holder.namespace(&name), holder.status());
    assert!(!matches!(origin.unwrap(), Some(IdOrigin::Granted(_))));
    let floor = cluster.node(follower).group().floor(&name).unwrap();
    assert!(floor < end);
    assert_eq!([report.unwrap().unwrap().status.floor, status.unwrap().namespaces[0].floor], [floor; 2]);
    let applied_ms = cluster.node(follower).group().state().read(|replica| replica.state.clock_ms());
    assert_eq!(export.unwrap().state.time_ms(), applied_ms, "an import skips the IDs since then");
    set_timers(&cluster, true);
    cluster.stop().await;
}

#[tokio::test]
async fn the_export_of_the_last_member_pauses_the_pattern_of_a_tenant_that_may_be_committed() {
    let (cluster, leader) = start().await;
    let action = PatternAction::Create { spec: ORDERS, ordered: false, max_namespaces: 99 };
    let prefix: NamespaceName = "orders-".parse().unwrap();
    cluster.holder().submit(Command::Pattern { prefix, action }).await.unwrap();
    let name = |attempt| format!("orders-{attempt}").parse::<NamespaceName>().unwrap();
    let create = |attempt| Command::CreateNamespace { name: name(attempt), spec: ORDERS };
    let (reply, follower, attempt) = commit_without_heartbeats(&cluster, leader, create).await;
    assert_matches!(reply, Reply::Namespace { .. });
    cluster.silence_node(follower);

    let holder = cluster.holder_confined_to(follower);
    let name = name(attempt);
    let (status, report, export) = tokio::join!(holder.status(), holder.namespace(&name), holder.export());
    assert!(status.unwrap().namespaces.iter().all(|namespace| namespace.name != name));
    assert!(report.is_err(), "{report:?}");
    let doubts = export.unwrap().notes.doubts;
    assert!(doubts.paused.contains("orders-*"), "{doubts:?}");
    assert!(doubts.left_out.contains(&format!("the namespace {name}")), "{doubts:?}");
    set_timers(&cluster, true);
    cluster.stop().await;
}
