//! `stint cluster init`, and members without a bootstrap flag.

use std::fs;

use serde_json::json;

use crate::support::{Cluster, create_orders, draw, last_line};

async fn start_waiting(cluster: &mut Cluster, members: impl IntoIterator<Item = u64>) {
    for member in members {
        let _ = fs::remove_file(cluster.log_file(&member.to_string()));
        cluster.start(member, &[]).await;
        cluster.wait_for_log(&member.to_string(), &["this node is empty", "stint cluster init"]).await;
    }
}

async fn init(cluster: &Cluster, code: i32) -> String {
    last_line(&cluster.command(&["init"]).await, code)
}

#[tokio::test]
async fn members_found_a_group_only_when_told_to_and_no_second_one_without_their_volumes() {
    let mut cluster = Cluster::of(3);
    start_waiting(&mut cluster, 1..=3).await;
    assert_eq!(cluster.status().await, None);
    let said = init(&cluster, 0).await;
    let id = cluster.status().await.unwrap()["cluster_id"].as_str().unwrap().to_owned();
    assert_eq!(said, format!("founded group {id}"));
    assert_eq!(init(&cluster, 0).await, format!("group {id} exists already, so nothing was changed"));
    let node = cluster.serve(1, &[]).await;
    create_orders(&node.client()).await;
    draw(&node.client(), 100).await;
    node.kill().await;

    for member in 1..=3 {
        cluster.take(member).kill().await;
        cluster.shell(&format!("mv {member} unmounted-{member}")).await;
    }
    start_waiting(&mut cluster, 1..=3).await;
    let node = cluster.serve(2, &[]).await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "orders" })).await.problem(503, "unavailable");
    for member in 1..=3 {
        cluster.take(member).kill().await;
        cluster.shell(&format!("rm -r {member} && mv unmounted-{member} {member}")).await;
        cluster.start(member, &[]).await;
    }
    cluster.wait_for_leader().await;
    assert!(draw(&cluster.serve(3, &[]).await.client(), 1).await[0] > 100);
}

#[tokio::test]
async fn a_missing_or_foreign_peer_changes_nothing() {
    let mut cluster = Cluster::of(3);
    start_waiting(&mut cluster, 1..=2).await;
    let said = init(&cluster, 1).await;
    assert!(said.contains("node 3") && said.contains(&cluster.addresses[&3]), "{said}");

    let alone = format!("3={}", cluster.addresses[&3]);
    cluster.start(3, &["--bootstrap", "--peers", &alone]).await;
    cluster.wait_for_log("3", &["started as a cluster member"]).await;
    let said = init(&cluster, 1).await;
    assert!(said.contains("already belongs to cluster"), "{said}");

    cluster.take(3).kill().await;
    fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.start(3, &["--peers", &format!("1={},{alone}", cluster.addresses[&1])]).await;
    let said = init(&cluster, 1).await;
    assert!(said.contains("was given other --peers"), "{said}");

    cluster.take(3).kill().await;
    start_waiting(&mut cluster, [3]).await;
    assert_eq!(cluster.status().await, None, "a failed command has left no permission behind");
    assert!(init(&cluster, 0).await.starts_with("founded group"));
    cluster.wait_for_verdict("healthy: the group survives the loss of 1").await;
}

#[tokio::test]
async fn an_interrupted_command_can_be_repeated() {
    let mut cluster = Cluster::of(3);
    start_waiting(&mut cluster, 1..=3).await;
    assert!(last_line(&cluster.command(&["status"]).await, 1).contains("it waits for `stint cluster init`"));
    // The command has reached only the first member, which then restarts together with the third.
    assert_eq!(crate::ids::cluster::rpc::Caller::operator(&cluster, 1).call("/member/init", "").await.0, 200);
    for member in [1, 3] {
        cluster.take(member).kill().await;
    }
    for member in [1, 3] {
        cluster.start(member, &[]).await;
    }
    init(&cluster, 0).await;
    cluster.wait_for_verdict("healthy: the group survives the loss of 1").await;
}

#[tokio::test]
async fn a_replacement_with_the_same_peers_waits_to_be_added() {
    let mut cluster = Cluster::of(3);
    start_waiting(&mut cluster, 1..=3).await;
    init(&cluster, 0).await;
    cluster.wait_for_verdict("healthy: the group survives").await;
    cluster.take(3).kill().await;
    fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.start(3, &[]).await;
    cluster.wait_for_log("3", &["doesn't know this empty data directory"]).await;
    cluster.take(3).kill().await;
    last_line(&cluster.command(&["remove", "3"]).await, 0);

    cluster.start(4, &["--peers", &cluster.peers()]).await;
    cluster.wait_for_log("4", &["stint cluster add 4="]).await;
    last_line(&cluster.command(&["add", &format!("4={}", cluster.addresses[&4])]).await, 0);
    assert_eq!(cluster.status().await.unwrap()["voters"], json!([1, 2, 4]));
}
