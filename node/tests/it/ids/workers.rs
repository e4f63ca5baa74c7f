//! Leases of worker IDs for services that create Snowflake IDs themselves.

use std::collections::HashSet;

use serde_json::{Value, json};

use crate::support::{Cluster, TestNode, in_parallel};

const WORKERS: &str = "/api/v1/workers";

fn path(lease: &Value) -> String {
    format!("{WORKERS}/{}", lease["lease"].as_str().unwrap())
}

#[tokio::test]
async fn a_lease_is_renewed_and_released_through_any_node() {
    let cluster = Cluster::of(1).start_all().await;
    let nodes = [cluster.serve(1, &[]).await, cluster.serve(2, &[]).await];
    let (one, other) = (nodes[0].client(), nodes[1].client());
    let lease = one.post(WORKERS, &json!({})).await.json();
    let end = |lease: &Value| lease["lease_until_ms"].as_u64().unwrap();
    assert_eq!(lease["not_before_ms"], end(&lease) - 600_000);
    assert_eq!(
        other.patch(&path(&lease), &json!({ "duration_s": 10 })).await.json(),
        lease,
        "the end never moves back"
    );
    assert!(end(&other.patch(&path(&lease), &json!({ "duration_s": 700 })).await.json()) >= end(&lease) + 100_000);
    for duration in [9, 3601, u64::MAX] {
        one.post(WORKERS, &json!({ "duration_s": duration })).await.problem(422, "invalid-field");
    }
    for guessed in ["0-1-0", "0"] {
        one.delete(&format!("{WORKERS}/{guessed}")).await.problem(404, "lease-not-found");
    }
    assert_eq!(other.delete(&path(&lease)).await.status, 204);
    one.patch(&path(&lease), &json!({})).await.problem(404, "lease-not-found");
}

#[tokio::test]
async fn no_two_leases_have_the_same_worker_id_for_the_same_time() {
    let node = TestNode::start().await;
    let (client, long) = (node.client(), json!({}));
    let mut leases = in_parallel(32, 0..1023, async |_| client.post(WORKERS, &long).await.json()).await;
    let last = client.post(WORKERS, &json!({ "duration_s": 50 })).await.json();
    leases.push(last.clone());
    assert_eq!(leases.iter().map(|lease| lease["worker"].as_u64().unwrap()).collect::<HashSet<_>>().len(), 1024);
    client.post(WORKERS, &long).await.problem(503, "unavailable");
    client.delete(&path(&last)).await;
    let next = client.post(WORKERS, &long).await.json();
    assert_eq!((&next["worker"], &next["not_before_ms"]), (&last["worker"], &last["lease_until_ms"]));
}
