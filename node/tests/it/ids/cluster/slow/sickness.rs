//! Members that are slow, hung or half connected. While a majority works, IDs are issued, and the status tells the truth.

use std::fs;
use std::time::Duration;

use serde_json::json;

use crate::support::faults::{self, CALLS_FAIL, DISK_HANGS, DISK_IS_SLOW, NAMES_ARE_SLOW, NAMES_FAIL, STATFS_HANGS};
use crate::support::fleet::{Fleet, FleetOptions, create, ready};
use crate::support::{
    Cluster, Program, TcpProxy, create_orders, draw, eventually, free_address, in_parallel, last_line, run,
};

/// Three members, each with its own faults.
pub(super) async fn start() -> Cluster {
    start_on(3, "127.0.0.1").await
}

/// The same, with `size` members that call each other by the name `host`.
pub(super) async fn start_on(size: u64, host: &str) -> Cluster {
    let mut cluster = Cluster::of(size);
    let peers = cluster.peers().replace("127.0.0.1", host);
    for member in 1..=size {
        let usual = cluster.environment.clone();
        cluster.environment.extend(faults_of(&cluster, member).await);
        cluster.start(member, &["--bootstrap", "--peers", &peers]).await;
        cluster.environment = usual;
    }
    cluster.wait_for_leader().await;
    cluster
}

/// The environment of a process whose faults [`set_fault`] switches.
pub(crate) async fn faults_of(cluster: &Cluster, process: u64) -> Vec<(String, String)> {
    let dir = cluster.dir.path().join(format!("faults-{process}"));
    fs::create_dir(&dir).unwrap();
    faults::environment(&dir).await
}

/// Lets all calls from some processes to some members fail, or work again.
pub(crate) fn set_cut(cluster: &Cluster, from: &[u64], to: &[u64], is_on: bool) {
    for member in to {
        let port = cluster.addresses[member].rsplit(':').next().unwrap();
        set_fault(cluster, from, &format!("{CALLS_FAIL}-{port}"), is_on);
    }
}

pub(crate) fn set_fault(cluster: &Cluster, members: &[u64], fault: &str, is_on: bool) {
    for member in members {
        let file = cluster.dir.path().join(format!("faults-{member}/{fault}"));
        if is_on { fs::write(file, "") } else { fs::remove_file(file) }.unwrap();
    }
}

/// A node, with `orders` as an ordered namespace.
pub(crate) async fn serve_ordered(cluster: &Cluster) -> Program {
    let node = cluster.serve(1, &[]).await;
    assert_eq!(
        node.client().post("/api/v1/namespaces", &json!({ "name": "orders", "ordered": true })).await.status,
        201
    );
    node
}

async fn verdict(cluster: &Cluster) -> String {
    String::from_utf8(cluster.command(&["status"]).await.stdout).unwrap().lines().last().unwrap().to_owned()
}

pub(crate) async fn wait_for_readiness(node: &Program, status: u16) {
    eventually("/readyz/ids", || async { node.admin_client().get("/readyz/ids").await.status == status }).await;
}

/// Waits until the metric behind the alert `StintNoLeader` has this value on all members.
pub(crate) async fn wait_for_has_leader(cluster: &Cluster, value: u64) {
    for admin in [1, 2, 3].map(|member| cluster.node(member).admin_client()) {
        eventually("the metric", || async { admin.sample("stint_raft_has_leader").await == Some(value) }).await;
    }
}

#[tokio::test]
async fn with_slow_disks_a_leader_is_elected_and_many_namespaces_are_created_at_once() {
    let mut cluster = start().await;
    let node = serve_ordered(&cluster).await;
    let (client, leader) = (node.client(), cluster.wait_for_leader().await);
    set_fault(&cluster, &[1, 2, 3], DISK_IS_SLOW, true);
    let create = async |n| client.post("/api/v1/namespaces", &json!({ "name": format!("n{n}") })).await;
    for answer in in_parallel(32, 0..32, create).await {
        assert!(answer.status.is_success(), "{answer:?}");
    }
    cluster.take(leader).kill().await;
    let one = json!({ "namespace": "orders" });
    eventually("an ordered ID", || async { client.post("/api/v1/ids", &one).await.status == 200 }).await;
    assert!((0..32).all(|n| cluster.audit_logs().contains(&format!("\"n{n}\""))));
}

#[tokio::test]
async fn a_leader_whose_disk_hangs_is_reported_hands_over_and_returns() {
    let cluster = start().await;
    let node = serve_ordered(&cluster).await;
    let leader = cluster.wait_for_leader().await;
    set_fault(&cluster, &[leader], DISK_HANGS, true);
    assert!(verdict(&cluster).await.starts_with("UNHEALTHY"), "the group was idle, so only a trial shows the fault");
    cluster.wait_for_verdict(&format!("survives no further failure: voter {leader} ")).await;
    draw(&node.client(), 1).await;
    set_fault(&cluster, &[leader], DISK_HANGS, false);
    cluster.wait_for_verdict("healthy: ").await;
}

#[tokio::test]
async fn a_stall_of_all_disks_is_reported_and_ends_no_member() {
    let cluster = start().await;
    let node = cluster.serve(1, &[]).await;
    create_orders(&node.client()).await;
    draw(&node.client(), 1).await;
    wait_for_readiness(&node, 200).await;
    set_fault(&cluster, &[1, 2, 3], DISK_HANGS, true);
    let shown = verdict(&cluster).await;
    assert!(shown.starts_with("UNHEALTHY") && shown.contains("so nodes get no new IDs"), "{shown}");
    wait_for_readiness(&node, 503).await;
    assert_eq!(node.admin_client().get("/readyz").await.status, 200, "it has reserved IDs");
    wait_for_has_leader(&cluster, 0).await;
    set_fault(&cluster, &[1, 2, 3], DISK_HANGS, false);
    cluster.wait_for_verdict("healthy: ").await;
    wait_for_readiness(&node, 200).await;
    for member in 1..=3 {
        let log = cluster.node(member).whole_log().await;
        assert!(!log.contains("doesn't answer: handing over"), "{log}");
    }
}

#[tokio::test]
async fn a_slow_commit_of_a_compact_namespace_is_not_sent_again() {
    // Only one allocator, because a change of leader could also leave a gap in the IDs.
    let mut cluster = Cluster::of(1);
    cluster.start_with(1, &faults_of(&cluster, 1).await).await;
    cluster.wait_for_leader().await;
    let node = cluster.serve(1, &[]).await;
    let (client, one) = (node.client(), json!({ "namespace": "orders" }));
    client.post("/api/v1/namespaces", &json!({ "name": "orders", "compact": true })).await;
    assert_eq!(draw(&client, 1).await, [1]);
    set_fault(&cluster, &[1], DISK_HANGS, true);
    assert_eq!(client.post("/api/v1/ids", &one).await.status, 503);
    set_fault(&cluster, &[1], DISK_HANGS, false);
    eventually("an ID", || async { client.post("/api/v1/ids", &one).await.status == 200 }).await;
    assert!(draw(&client, 1).await[0] <= 4, "only the ID of the failed request may be lost");
}

#[tokio::test]
async fn distant_members_keep_their_leader_once_the_round_trip_is_set() {
    let mut cluster = Cluster::of(3);
    cluster.environment.push(("STINT_CLUSTER__ROUND_TRIP".to_owned(), "300ms".to_owned()));
    let (own, mut links) = (cluster.addresses.clone(), Vec::new());
    for address in cluster.addresses.values_mut() {
        let link = TcpProxy::to(address.rsplit(':').next().unwrap().parse().unwrap()).await;
        // The proxy delays one message after the other, so some take twice as long.
        link.slow_down(Duration::from_millis(150));
        *address = format!("127.0.0.1:{}", link.port());
        links.push(link);
    }
    for (member, address) in own {
        cluster.start(member, &["--bootstrap", "--listen", &address]).await;
    }
    cluster.wait_for_verdict("healthy: ").await;
    let term = cluster.status().await.unwrap()["term"].clone();
    let node = serve_ordered(&cluster).await;
    for expected in 1..=5 {
        assert_eq!(draw(&node.client(), 1).await, [expected]);
    }
    assert_eq!(cluster.status().await.unwrap()["term"], term);
}

#[tokio::test]
async fn slow_lookups_of_names_keep_nobody_from_the_allocators_postgres_or_redis() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let dir = fleet.allocators.dir.path();
    let faults = faults::environment(dir).await;
    fs::write(dir.join(NAMES_ARE_SLOW), "").unwrap();
    let [allocators, database, redis] = [fleet.allocators.allocators(), fleet.database_url(), fleet.redis.url()]
        .map(|addresses| addresses.replace("127.0.0.1", "localhost"));
    let mut settings = fleet.allocators.environment();
    settings.extend(faults.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    settings.extend([("STINT_CLUSTER__ALLOCATORS", &*allocators), ("DATABASE_URL", &database), ("REDIS_URL", &redis)]);
    let without_members = Cluster::of(0);
    let (status, node) =
        tokio::join!(run(&["cluster", "status"], &settings), without_members.serve_links(1, &settings));
    assert!(status.status.success(), "{status:?}");
    ready(&node).await;
    create(&node.client(), "https://example.com/").await;
    eventually("a subscription", || async { fleet.redis.ask(&["PUBSUB", "CHANNELS"]) == "stint:changes" }).await;
    without_members.wait_for_log("serve-1", &["check the name servers"]).await;
}

#[tokio::test]
async fn while_lookups_fail_the_members_find_each_other_after_a_network_pause() {
    let cluster = start_on(3, "localhost").await;
    cluster.wait_for_verdict("healthy: ").await;
    set_fault(&cluster, &[1, 2, 3], NAMES_FAIL, true);
    set_cut(&cluster, &[1, 2, 3], &[1, 2, 3], true);
    cluster.wait_for_verdict("there is no leader").await;
    set_cut(&cluster, &[1, 2, 3], &[1, 2, 3], false);
    cluster.wait_for_verdict("healthy: ").await;
}

#[tokio::test]
async fn a_leader_with_a_hung_disk_and_a_cut_link_hands_over() {
    let cluster = start().await;
    let node = serve_ordered(&cluster).await;
    let leader = cluster.wait_for_leader().await;
    let ends = [leader, leader % 3 + 1];
    set_cut(&cluster, &ends, &ends, true);
    set_fault(&cluster, &[leader], DISK_HANGS, true);
    let one = json!({ "namespace": "orders" });
    eventually("an ordered ID", || async { node.client().post("/api/v1/ids", &one).await.status == 200 }).await;
}

#[tokio::test]
async fn a_machine_that_cannot_call_out_is_not_ready_and_is_reported() {
    const NODE: u64 = 9;
    let cluster = start().await;
    let faults = faults_of(&cluster, NODE).await;
    let settings: Vec<_> = faults.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let (node, other_node) = (cluster.serve(1, &settings).await, cluster.serve(2, &[]).await);
    wait_for_readiness(&node, 200).await;
    let leader = cluster.wait_for_leader().await;
    let sick = leader % 3 + 1;
    let others = [leader, sick % 3 + 1];
    set_cut(&cluster, &[sick, NODE], &others, true);
    wait_for_readiness(&node, 503).await;
    cluster.wait_for_verdict(&format!("UNHEALTHY: node {sick} can't connect to the leader")).await;
    let diagnosis = async || other_node.client().get("/api/v1/diagnosis").await;
    eventually("a finding", || async { diagnosis().await.text().contains("allocator-one-way") }).await;
    set_cut(&cluster, &[sick, NODE], &others, false);
    wait_for_readiness(&node, 200).await;
    cluster.wait_for_verdict("healthy: ").await;
}

#[tokio::test]
async fn an_allocator_whose_statfs_hangs_grants_ids_and_stops() {
    let mut cluster = Cluster::of(1);
    let faults = faults_of(&cluster, 1).await;
    set_fault(&cluster, &[1], STATFS_HANGS, true);
    cluster.start_with(1, &faults).await;
    cluster.wait_for_verdict("healthy").await;
    assert_eq!(draw(&serve_ordered(&cluster).await.client(), 1).await, [1]);
    assert_eq!(cluster.take(1).terminate().await, Some(0));
}

#[tokio::test]
async fn adding_a_member_at_a_new_address_says_what_to_do() {
    let mut cluster = Cluster::start_three().await;
    let moved = cluster.wait_for_leader().await % 3 + 1;
    cluster.take(moved).kill().await;
    let address = free_address();
    cluster.start(moved, &["--listen", &address]).await;
    let said = last_line(&cluster.command(&["add", &format!("{moved}={address}")]).await, 1);
    assert!(said.contains(&format!("`stint cluster remove {moved}`")), "{said}");
}
