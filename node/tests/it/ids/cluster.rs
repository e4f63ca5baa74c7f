//! The allocators as real processes: founding a cluster, losing members or the quorum, changing members, and
//! restarting.

mod disk;
mod rpc;
mod serving_members;
mod slow;
mod windows;

use std::collections::HashSet;

use serde_json::json;

use crate::support::{Cluster, Program, create_orders, draw, eventually, in_parallel};

/// A count of the namespace from `stint cluster status`.
async fn total(cluster: &Cluster, what: &str) -> u64 {
    let status = cluster.status().await.unwrap();
    let namespaces = status["namespaces"].as_array().unwrap();
    namespaces.iter().find(|namespace| namespace["name"] == "orders").unwrap()[what].as_u64().unwrap()
}

#[tokio::test]
async fn ids_drawn_through_two_shorteners_are_distinct_while_the_leader_is_killed() {
    let mut cluster = Cluster::start_three().await;
    let shorteners = [cluster.serve(1, &[]).await, cluster.serve(2, &[]).await];
    let clients = shorteners.each_ref().map(Program::client);
    create_orders(&clients[0]).await;
    let mut drawn: Vec<u64> = in_parallel(8, 0..100, |n| draw(&clients[n % 2], 50)).await.concat();

    let leader = cluster.wait_for_leader().await;
    let killed = cluster.take(leader);
    let drawing = in_parallel(8, 0..100, |n| draw(&clients[n % 2], 50));
    drawn.extend(futures_util::future::join(drawing, killed.kill()).await.0.concat());
    let next = cluster.wait_for_leader().await;
    assert_ne!(next, leader);
    drawn.extend(in_parallel(8, 0..20, |n| draw(&clients[n % 2], 1_000)).await.concat());
    assert_eq!(drawn.len(), 30_000);
    assert_eq!(drawn.iter().collect::<HashSet<_>>().len(), drawn.len());

    // The table shows which voter has failed.
    let shown = format!("the group survives no further failure: voter {leader} ");
    eventually(&shown, || async {
        let output = cluster.command(&["status"]).await;
        String::from_utf8_lossy(&output.stdout).contains(&shown)
    })
    .await;
    cluster.start(leader, &["--bootstrap"]).await;
    cluster.wait_for_leader().await;
    for shortener in shorteners {
        assert_eq!(shortener.terminate().await, Some(0));
    }
}

#[tokio::test]
async fn a_namespace_that_was_created_just_before_the_leader_was_killed_is_found() {
    let mut cluster = Cluster::start_three().await;
    let shortener = cluster.serve(1, &[]).await;
    let leader = cluster.wait_for_leader().await;
    create_orders(&shortener.client()).await;
    cluster.take(leader).kill().await;
    assert_eq!(draw(&shortener.client(), 1).await.len(), 1);
}

#[tokio::test]
async fn without_a_quorum_a_node_issues_its_reserved_ids_and_recovers_by_itself_afterwards() {
    let mut cluster = Cluster::start_three().await;
    let blocks = [("STINT_IDS__MIN_BLOCK", "500"), ("STINT_IDS__MAX_BLOCK", "500")];
    let shortener = cluster.serve(1, &blocks).await;
    let (client, admin) = (shortener.client(), shortener.admin_client());
    create_orders(&client).await;
    let mut drawn = draw(&client, 300).await;
    eventually("the next block", || async { total(&cluster, "granted").await >= 1_000 }).await;
    for node_id in [1, 2] {
        cluster.take(node_id).kill().await;
    }
    drawn.extend(draw(&client, 400).await);
    eventually("the node reports that the allocators are down", || async {
        let ready = admin.get("/readyz").await;
        assert_eq!(ready.status, 200, "{ready:?}");
        ready.text().contains("continuing with reserved IDs")
    })
    .await;
    let refused = loop {
        let answer = client.post("/api/v1/ids", &json!({ "namespace": "orders", "count": 100 })).await;
        match answer.status.as_u16() {
            200 => drawn.extend(answer.json()["ids"].as_array().unwrap().iter().map(|id| id.as_u64().unwrap())),
            _ => break answer,
        }
        assert!(drawn.len() < 1_001, "at most two blocks were reserved");
    };
    refused.problem(503, "unavailable");
    assert!(refused.header("retry-after").parse::<u64>().is_ok_and(|seconds| seconds > 0), "{refused:?}");
    // Fewer IDs are left than were requested.
    let one = json!({ "namespace": "orders", "count": 1 });
    loop {
        let left = client.post("/api/v1/ids", &one).await;
        match left.status.as_u16() {
            200 => drawn.push(left.json()["ids"][0].as_u64().unwrap()),
            _ => break,
        }
    }
    let ready = admin.get("/readyz").await;
    assert!(ready.status == 503 && ready.text().contains("no reserved IDs of `orders` are left"), "{ready:?}");
    eventually("a headroom of 0", || async {
        let headroom = "stint_id_headroom_seconds{namespace=\"orders\",source=\"raft\"}";
        admin.sample::<f64>(headroom).await == Some(0.0)
    })
    .await;
    let alone = cluster.node(3).admin_client();
    let ready = alone.get("/readyz").await;
    assert_eq!((ready.status.as_u16(), ready.text()), (503, "allocator: the allocator has no leader: no new IDs\n"));
    let metrics = alone.get("/metrics").await;
    assert!(metrics.text().lines().any(|line| line == "stint_ready 0"), "{}", metrics.text());

    cluster.start(1, &[]).await;
    eventually("IDs are issued again", || async { client.post("/api/v1/ids", &one).await.status == 200 }).await;
    drawn.extend(draw(&client, 400).await);
    assert_eq!(admin.get("/readyz").await.status, 200);
    assert_eq!(drawn.iter().collect::<HashSet<_>>().len(), drawn.len());
}

#[tokio::test]
async fn a_stopping_shortener_returns_its_unused_ids() {
    let cluster = Cluster::start_three().await;
    let shortener = cluster.serve(1, &[]).await;
    create_orders(&shortener.client()).await;
    draw(&shortener.client(), 10).await;
    assert_eq!(total(&cluster, "used").await, 0);
    assert_eq!(shortener.terminate().await, Some(0));
    assert_eq!((total(&cluster, "used").await, total(&cluster, "live").await), (10, 0));
    assert_eq!(total(&cluster, "returned").await, total(&cluster, "granted").await - 10);
}

#[tokio::test]
async fn a_stopping_leader_hands_over_its_leadership() {
    let mut cluster = Cluster::start_three().await;
    let term = cluster.status().await.unwrap()["term"].as_u64().unwrap();
    let leader = cluster.wait_for_leader().await;
    assert_eq!(cluster.take(leader).terminate().await, Some(0));
    assert!(!cluster.log(&leader.to_string()).contains("leadership was not transferred"));
    let status = cluster.status().await.unwrap();
    assert!(status["leader"].as_u64().is_some_and(|next| next != leader), "{status}");
    assert_eq!(status["term"], term + 1, "the leadership was transferred without a failed election");
}

#[tokio::test]
async fn after_a_restart_of_all_members_ids_continue_above_the_earlier_ones() {
    let mut cluster = Cluster::start_three().await;
    let shortener = cluster.serve(1, &[]).await;
    create_orders(&shortener.client()).await;
    let before = *draw(&shortener.client(), 100).await.last().unwrap();
    let granted = total(&cluster, "granted").await;
    let id = cluster.status().await.unwrap()["cluster_id"].clone();
    for node_id in 1..=3 {
        cluster.take(node_id).kill().await;
    }
    shortener.kill().await;
    for node_id in 1..=3 {
        // `--bootstrap` does no harm on later starts.
        cluster.start(node_id, &["--bootstrap"]).await;
    }
    cluster.wait_for_leader().await;
    let status = cluster.status().await.unwrap();
    assert_eq!((&status["cluster_id"], total(&cluster, "granted").await), (&id, granted));
    let shortener = cluster.serve(2, &[]).await;
    let after = draw(&shortener.client(), 100).await;
    assert!(after.iter().all(|id| *id > before && *id > granted), "{before} {granted} {after:?}");
}
