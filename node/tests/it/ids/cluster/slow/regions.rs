//! Members 1 and 2 are near each other, and member 3 is behind a slow or long link.

use std::time::Duration;

use serde_json::{Value, json};
use stint_testbed::wait_up_to;
use tokio::time::{Instant, interval};

use super::sickness::{faults_of, serve_ordered, set_cut, set_fault};
use crate::support::faults::{DISK_HANGS, DISK_IS_SLOW};
use crate::support::{Client, Cluster, TcpProxy, draw, eventually, in_parallel, run_client};

/// Their log entries, and their status, take several seconds on a slow link.
const NAMESPACES: usize = 1_500;

fn setting(name: &str, value: &str) -> (String, String) {
    (format!("STINT_CLUSTER__{name}"), value.to_owned())
}

async fn link_to(address: &str) -> TcpProxy {
    TcpProxy::to(address.rsplit(':').next().unwrap().parse().unwrap()).await
}

/// Starts the members, and returns the link through which everybody calls member 3.
async fn start() -> (Cluster, TcpProxy) {
    let mut cluster = Cluster::of(3);
    let own = cluster.addresses[&3].clone();
    let link = link_to(&own).await;
    cluster.addresses.insert(3, format!("127.0.0.1:{}", link.port()));
    let usual = cluster.environment.clone();
    cluster.environment.extend(faults_of(&cluster, 3).await);
    cluster.start(3, &["--bootstrap", "--listen", &own]).await;
    cluster.environment = usual;
    let cluster = cluster.start_all().await;
    transfer(&cluster, 1).await;
    (cluster, link)
}

/// Makes a member the leader, and returns the command's notes.
async fn transfer(cluster: &Cluster, to: u64) -> String {
    let output = cluster.command(&["transfer", &to.to_string()]).await;
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// The leader and its term.
async fn leadership(cluster: &Cluster) -> (Value, Value) {
    let status = cluster.status().await.unwrap();
    (status["leader"].clone(), status["term"].clone())
}

async fn create_namespaces(client: &Client, count: usize) {
    let create = async |n| client.post("/api/v1/namespaces", &json!({ "name": format!("tenant-{n:057}") })).await;
    assert!(in_parallel(64, 0..count, create).await.iter().all(|answer| answer.status == 201));
}

/// Runs `work`, while each request for an ordered ID must succeed.
async fn while_drawing<T>(client: &Client, work: impl Future<Output = T>) -> T {
    let drawing = async {
        let mut pace = interval(Duration::from_millis(100));
        loop {
            draw(client, 1).await;
            pace.tick().await;
        }
    };
    tokio::select! {
        done = work => done,
        never = drawing => never,
    }
}

#[tokio::test]
async fn a_member_catches_up_and_a_large_status_arrives_over_a_slow_link_while_ids_are_issued() {
    let (cluster, link) = start().await;
    let near = serve_ordered(&cluster).await;
    link.cut();
    create_namespaces(&near.client(), NAMESPACES).await;
    let before = leadership(&cluster).await;
    link.throttle(50_000);
    link.restore();
    while_drawing(&near.client(), cluster.wait_for_verdict("healthy: ")).await;
    assert_eq!(leadership(&cluster).await, before);

    // From behind the link, a node calls only member 3, which passes everything on.
    link.throttle(125_000);
    let environment = faults_of(&cluster, 9).await;
    let settings: Vec<_> = environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    set_cut(&cluster, &[9], &[1, 2], true);
    let far_node = cluster.serve(2, &settings).await;
    let far = far_node.client();
    wait_for_ordered_id(&far).await;
    let status = while_drawing(&far, far.get("/api/v1/cluster")).await;
    assert_eq!(status.status, 200, "{status:?}");
    assert!(status.json()["namespaces"].as_array().unwrap().len() > NAMESPACES);
}

/// Closes all connections through the link, and waits until `works` has opened those for small calls again. After that,
/// new connections fail, as with a full conntrack table.
async fn keep_only_first_connections(link: &TcpProxy, works: impl Future) {
    link.cut();
    link.restore();
    works.await;
    // Nothing listens on port 1.
    link.move_to(1);
}

async fn wait_for_ordered_id(client: &Client) {
    let request = json!({ "namespace": "orders" });
    eventually("an ordered ID", || async { client.post("/api/v1/ids", &request).await.status == 200 }).await;
}

#[tokio::test]
async fn a_member_catches_up_while_new_connections_to_it_fail() {
    let (mut cluster, link) = start().await;
    let node = serve_ordered(&cluster).await;
    keep_only_first_connections(&link, cluster.wait_for_verdict("healthy: ")).await;
    set_fault(&cluster, &[3], DISK_HANGS, true);
    create_namespaces(&node.client(), NAMESPACES / 3).await;
    set_fault(&cluster, &[3], DISK_HANGS, false);
    cluster.take(2).kill().await;
    wait_for_ordered_id(&node.client()).await;
}

#[tokio::test]
async fn a_status_that_fails_alone_is_a_warning_and_leaves_the_node_ready() {
    let mut cluster = Cluster::of(1);
    let own = cluster.addresses[&1].clone();
    let link = link_to(&own).await;
    cluster.addresses.insert(1, format!("127.0.0.1:{}", link.port()));
    cluster.start(1, &["--bootstrap", "--listen", &own]).await;
    cluster.wait_for_leader().await;
    let node = serve_ordered(&cluster).await;
    keep_only_first_connections(&link, wait_for_ordered_id(&node.client())).await;
    eventually("the doctor's warning", || async {
        node.client().get("/api/v1/diagnosis").await.json()["findings"][0]["kind"] == "no-cluster-status"
    })
    .await;
    assert_eq!(node.admin_client().get("/readyz/ids").await.status, 200);
}

#[tokio::test]
async fn a_hand_over_passes_a_member_with_a_high_priority_whose_disk_is_slow() {
    let mut cluster = Cluster::of(3);
    let mut preferred = faults_of(&cluster, 3).await;
    preferred.push(setting("LEADER_PRIORITY", "1"));
    cluster.start_with(3, &preferred).await;
    let cluster = cluster.start_all().await;
    transfer(&cluster, 1).await;
    let node = serve_ordered(&cluster).await;
    set_fault(&cluster, &[3], DISK_IS_SLOW, true);
    let began = Instant::now();
    let polled = eventually("the leader has polled the slow member", || async { began.elapsed().as_secs() >= 3 });
    while_drawing(&node.client(), polled).await;
    assert!(cluster.command(&["transfer"]).await.status.success());
    assert_eq!(leadership(&cluster).await.0, 2);
}

#[tokio::test]
async fn a_far_leader_hands_over_to_the_member_with_the_highest_priority() {
    let mut cluster = Cluster::of(3);
    let own = cluster.addresses[&3].clone();
    let link = link_to(&own).await;
    link.slow_down(Duration::from_millis(40));
    cluster.addresses.insert(3, format!("127.0.0.1:{}", link.port()));
    cluster.start(3, &["--bootstrap", "--listen", &own]).await;
    // Member 3 may win the first election, and then the wait begins before the transfer below.
    let began = Instant::now();
    for (member, priority) in [(1, "1"), (2, "2")] {
        cluster.start_with(member, &[setting("LEADER_PRIORITY", priority)]).await;
    }
    assert!(cluster.wait_for_verdict("healthy: ").await.contains("priority 2"));
    let node = serve_ordered(&cluster).await;
    let notes = transfer(&cluster, 3).await;
    assert!(notes.contains("node 2 has a higher cluster.leader_priority"), "{notes}");
    let has_moved = async || (leadership(&cluster).await.0 == 2).then_some(());
    while_drawing(&node.client(), wait_up_to(Duration::from_mins(2), "the hand-over", has_moved)).await;
    assert!(began.elapsed() >= Duration::from_secs(30));
    let logged = cluster.line("3", &["to a member with a higher priority"]).await;
    assert_eq!((&logged["to"], &logged["waited_s"]), (&json!(2), &json!(30)));
    assert!(!transfer(&cluster, 2).await.contains("priority"));
}

#[tokio::test]
async fn a_member_that_is_too_far_for_the_timeouts_is_reported_with_the_value_to_set() {
    let (cluster, link) = start().await;
    let node = cluster.serve(1, &[]).await;
    cluster.wait_for_verdict("healthy: ").await;
    link.slow_down(Duration::from_millis(250));
    cluster
        .wait_for_verdict("healthy, but the members are too far apart for a safe failover: set cluster.round_trip to 3")
        .await;
    let status = node.client().get("/api/v1/cluster").await.json();
    let round_trip = |member: usize| status["members"][member - 1]["round_trip_ms"].as_f64();
    assert!(round_trip(1).is_none() && round_trip(2).is_some() && round_trip(3).unwrap() >= 250.0, "{status}");
    assert!(status["needed_round_trip_ms"].as_u64() >= Some(300), "{status}");
    eventually("the doctor's advice", || async {
        let doctor = run_client(&node, &["doctor"]).await;
        String::from_utf8_lossy(&doctor.stdout).contains("Set cluster.round_trip to 3")
    })
    .await;
    eventually("the metric", || async {
        cluster.node(1).admin_client().sample("stint_raft_member_round_trip_seconds{member=\"3\"}").await >= Some(0.25)
    })
    .await;
    link.slow_down(Duration::ZERO);
    cluster.wait_for_verdict("healthy: ").await;
}
