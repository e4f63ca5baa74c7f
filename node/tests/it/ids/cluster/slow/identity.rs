//! Nodes that don't belong together are refused with one error line, and nothing is changed.

use std::fs;

use crate::program::running::startup::error_line;
use crate::support::{Cluster, create_orders, draw, eventually, free_address};

const OTHER_SECRET: (&str, &str) = ("STINT_CLUSTER_SECRET", "another-secret-long-enough");

#[tokio::test]
async fn a_member_with_another_secret_can_neither_found_nor_join_a_cluster() {
    let mut cluster = Cluster::of(3);
    cluster.start(1, &["--bootstrap"]).await;
    let own = std::mem::replace(&mut cluster.environment[0].1, OTHER_SECRET.1.to_owned());
    cluster.start(2, &["--bootstrap"]).await;
    // The first node to ask stops with this error, and no cluster is founded.
    let expected = "has another cluster secret: give every node the same STINT_CLUSTER_SECRET";
    let gave_up = cluster.one_gives_up([1, 2], expected).await;
    cluster.take(3 - gave_up).kill().await;
    cluster.environment[0].1 = own;
    let mut cluster = cluster.start_all().await;
    // A member of a founded cluster is restarted with another secret. It keeps running, and both sides log the reason.
    cluster.take(2).kill().await;
    let leader = cluster.wait_for_leader().await;
    cluster.environment[0].1 = OTHER_SECRET.1.to_owned();
    cluster.start(2, &[]).await;
    cluster.wait_for_log("2", &["WARN", "a call was refused", "the cluster secret doesn't match on node 2"]).await;
    cluster
        .wait_for_log(
            &leader.to_string(),
            &["a member refuses our calls", "the cluster secret doesn't match on node 2"],
        )
        .await;
    assert_eq!(cluster.node(2).admin_client().get("/readyz").await.status, 503);
}

#[tokio::test]
async fn a_shortener_with_another_secret_or_cluster_says_so_and_has_no_ids() {
    let cluster = Cluster::start_three().await;
    let zeros = "0".repeat(32);
    for (number, setting, expected) in [
        (1, OTHER_SECRET, "the cluster secret doesn't match on node".to_owned()),
        (2, ("STINT_CLUSTER__ID", zeros.as_str()), format!("and the call is from cluster {zeros}")),
    ] {
        let shortener = cluster.serve(number, &[setting]).await;
        cluster.wait_for_log(&format!("serve-{number}"), &["no allocator answers", &expected]).await;
        let ready = shortener.admin_client().get("/readyz").await;
        assert!(ready.status == 503 && ready.text().contains(&expected), "{ready:?}");
        let refused = shortener.client().post("/api/v1/namespaces", &serde_json::json!({ "name": "orders" })).await;
        refused.problem(503, "unavailable");
    }
}

#[tokio::test]
async fn a_shortener_never_mixes_two_clusters() {
    let (first, second) = (Cluster::of(1).start_all().await, Cluster::of(1).start_all().await);
    let mut mixed = Cluster::of(0);
    mixed.addresses = [(1, first.addresses[&1].clone()), (2, second.addresses[&1].clone())].into();
    let shortener = mixed.serve(1, &[]).await;
    create_orders(&shortener.client()).await;
    draw(&shortener.client(), 10).await;
    // The node accepts only the cluster that it contacted first, even after that cluster has stopped.
    drop(first);
    eventually("the node reports that the second allocator belongs to another cluster", || async {
        shortener.admin_client().get("/readyz").await.text().contains("and the call is from cluster ")
    })
    .await;
    let status = second.status().await.unwrap();
    assert!(!status["namespaces"].to_string().contains("orders"), "{status}");
}

#[tokio::test]
async fn a_member_that_is_configured_for_another_cluster_ends_and_changes_nothing() {
    let mut cluster = Cluster::start_three().await;
    let id = cluster.status().await.unwrap()["cluster_id"].as_str().unwrap().to_owned();
    cluster.take(3).kill().await;
    let zeros = "0".repeat(32);
    cluster.environment.push(("STINT_CLUSTER__ID".to_owned(), zeros.clone()));
    let line = cluster.refused(3, &[]).await;
    assert_eq!(line, format!("stint: this node's data belongs to cluster {id}, not to {zeros} (cluster.id)"));
    cluster.environment.pop();
    cluster.start(3, &[]).await;
    cluster.wait_for_leader().await;
}

#[tokio::test]
async fn if_all_volumes_are_lost_no_new_cluster_replaces_the_configured_one() {
    let mut cluster = Cluster::of(1);
    let zeros = "0".repeat(32);
    cluster.environment.push(("STINT_CLUSTER__ID".to_owned(), zeros.clone()));
    let line = cluster.refused(1, &["--bootstrap"]).await;
    let expected =
        format!("stint: this node and its peers are empty, but cluster {zeros} (cluster.id) was founded before");
    assert!(line.starts_with(&expected), "{line}");
    // The failed attempt wrote nothing that prevents the next one.
    cluster.environment.pop();
    cluster.start_all().await;
}

#[tokio::test]
async fn the_error_for_a_wiped_directory_says_how_to_repair_it() {
    let mut cluster = Cluster::start_three().await;
    let id = cluster.status().await.unwrap()["cluster_id"].as_str().unwrap().to_owned();
    cluster.take(3).kill().await;
    fs::remove_dir_all(cluster.data(3)).unwrap();
    let line = cluster.refused(3, &["--bootstrap"]).await;
    let (who, why) = line.split_once(" already belongs to ").unwrap_or_else(|| panic!("{line}"));
    assert!([1, 2].map(|peer| format!("stint: node {peer} at {}", cluster.addresses[&peer])).contains(&who.to_owned()));
    let expected = format!(
        "cluster {id}, which doesn't know this empty data directory: if its volume was lost, run `stint cluster remove \
         3`, start this node with a --node-id that was never used and without --bootstrap, and run `stint cluster add \
         NODE_ID=HOST:PORT`"
    );
    assert_eq!(why, expected);
    // Without --bootstrap, the node waits and refuses Raft's calls. Both sides log the reason.
    cluster.start(3, &[]).await;
    cluster.wait_for_log("3", &["node 3 doesn't have its original data directory"]).await;
    // Follows the instructions of the error message.
    let output = cluster.command(&["remove", "3"]).await;
    assert!(output.status.success(), "{output:?}");
    cluster.take(3).kill().await;
    cluster.start(4, &[]).await;
    let output = cluster.command(&["add", &format!("4={}", cluster.addresses[&4])]).await;
    assert!(output.status.success(), "{output:?}");
    assert_eq!(cluster.status().await.unwrap()["voters"], serde_json::json!([1, 2, 4]));
}

#[tokio::test]
async fn founding_fails_if_two_nodes_have_one_number_or_different_peers() {
    let mut cluster = Cluster::of(3);
    let taken = cluster.addresses[&2].clone();
    // A second node 1, on the port of node 2.
    let line = cluster.refused(1, &["--bootstrap", "--listen", &taken]).await;
    let expected = format!(
        "stint: the node at {taken} is node 1, not 2: give every node its own --node-id, and all the same --peers"
    );
    assert_eq!(line, expected);
    cluster.start(1, &["--bootstrap"]).await;
    let (first, third, other) = (cluster.addresses[&1].clone(), cluster.addresses[&3].clone(), free_address());
    cluster.start(3, &["--bootstrap", "--peers", &format!("1={first},2={other},3={third}")]).await;
    cluster.one_gives_up([1, 3], "was given other --peers (").await;
}

#[tokio::test]
async fn a_founding_node_waits_for_peers_whose_names_do_not_resolve() {
    let mut cluster = Cluster::of(2);
    cluster.addresses.insert(2, "no-such-host.invalid:7101".to_owned());
    cluster.start(1, &["--bootstrap"]).await;
    cluster.wait_for_log("1", &["founding the cluster", "node 2: can't connect to no-such-host.invalid:7101"]).await;
    cluster.wait_for_log("1", &["WARN", "use an odd number of voters: 2 survive no more failures than 1 would"]).await;
    let ready = cluster.node(1).admin_client().get("/readyz").await;
    assert!(
        ready.status == 503 && ready.text().contains("node 2: can't connect to no-such-host.invalid:7101"),
        "{ready:?}"
    );
    assert_eq!(cluster.take(1).terminate().await, Some(0), "SIGTERM also ends an allocator that waits for its peers");
}

#[tokio::test]
async fn a_port_in_use_or_the_directory_of_another_node_prints_one_error_line() {
    let mut cluster = Cluster::of(1).start_all().await;
    let (address, data) = (cluster.addresses[&1].clone(), cluster.dir.path().join("other"));
    let other = data.to_str().unwrap();
    let admin = ["allocator", "--admin-listen", "127.0.0.1:0"];
    let secret = [("STINT_CLUSTER_SECRET", OTHER_SECRET.1)];
    let line = error_line(&[&admin[..], &["--listen", &address, "--data-dir", other]].concat(), &secret, 1).await;
    assert!(line.contains(&address) && line.contains("cluster.listen") && line.contains("in use"), "{line}");
    assert!(!data.exists(), "no data directory was created");
    assert_eq!(cluster.take(1).terminate().await, Some(0));
    let data = cluster.data(1);
    let own = data.to_str().unwrap();
    let arguments = [&admin[..], &["--listen", "127.0.0.1:0", "--data-dir", own, "--node-id", "5"]].concat();
    let line = error_line(&arguments, &secret, 1).await;
    assert!(line.contains("belongs to node 1, not to node 5") && line.contains(own), "{line}");
}
