//! `stint move` with periodic and scrambled namespaces, and with patterns.

use serde_json::{Value, json};
use sqlx::Connection as _;

use crate::support::fleet::ready;
use crate::support::growing::{Site, created};
use crate::support::{Client, Cluster, Program};

/// Gets IDs. The response may have strings for IDs that are too large for JavaScript.
async fn ids(client: &Client, namespace: &str, count: u64) -> Vec<u64> {
    let answer = created(client, "ids", json!({ "namespace": namespace, "count": count })).await;
    answer["ids"].as_array().unwrap().iter().map(|id| id.to_string().trim_matches('"').parse().unwrap()).collect()
}

async fn counters(client: &Client, ids: &[u64]) -> Value {
    created(client, "namespaces/codes/counters", json!({ "ids": ids })).await
}

/// The answers of the API that a move must not change.
async fn settings(client: &Client) -> Value {
    let mut answers = client.get("/api/v1/patterns").await.json()["patterns"].take();
    for name in ["codes", "invoices", "tickets.a"] {
        let namespace = client.get(&format!("/api/v1/namespaces/{name}")).await.json();
        let fields = ["kind", "digits", "period", "time_zone", "pattern", "ordered", "max_block"];
        answers.as_array_mut().unwrap().extend(fields.map(|field| namespace[field].clone()));
    }
    answers
}

#[tokio::test]
async fn keys_periods_and_patterns_survive_a_move_that_is_repeated() {
    let site = Site::with_allocators(1).await;
    let dev = Program::start(&site.data).await;
    let client = dev.client();
    let codes = json!({ "name": "codes", "kind": "scrambled", "digits": 6, "max_block": 20, "quota": 5_000 });
    let mut invoices = json!({ "name": "invoices", "kind": "periodic", "period": "year", "digits": 4, "quota": 100 });
    invoices["time_zone"] = "Asia/Tokyo".into();
    for namespace in [codes, invoices] {
        created(&client, "namespaces", namespace).await;
    }
    created(&client, "patterns", json!({ "pattern": "tickets.*", "max_namespaces": 2, "ordered": true })).await;
    let (codes, invoice) = (ids(&client, "codes", 50).await, ids(&client, "invoices", 7).await[6]);
    assert_eq!(client.patch("/api/v1/patterns/tickets.*", &json!({ "floor": 500 })).await.status, 200);
    assert_eq!(ids(&client, "tickets.a", 3).await, [500, 501, 502]);
    let (before, counted) = (settings(&client).await, counters(&client, &codes).await);
    assert_eq!(dev.terminate().await, Some(0));

    let obstacle = site.hold_back().await;
    for step in ["marked", "moved the namespaces"] {
        site.move_until(step).await.kill().await.unwrap();
    }
    obstacle.close().await.unwrap();
    let printed = site.moved(&[]).await;
    assert!(printed.contains("`invoices` begin at 0") && printed.contains("its quota is now 93"), "{printed}");

    let node = site.serve(&[]).await;
    ready(&node).await;
    let client = node.client();
    assert_eq!(settings(&client).await, before);
    assert_eq!(counters(&client, &codes).await, counted, "the key is the same");
    let moved = client.get("/api/v1/namespaces/codes").await.json();
    assert!(moved["quota"] == 5_000 && moved["granted"].as_u64() >= Some(50), "{moved}");
    assert!(ids(&client, "codes", 200).await.iter().all(|code| !codes.contains(code)));
    let next = ids(&client, "invoices", 1).await[0];
    assert!(next == invoice + 1 || next / 10_000 > invoice / 10_000, "{next} after {invoice}");
    assert!(ids(&client, "tickets.a", 1).await[0] > 502);
    assert_eq!(ids(&client, "tickets.b", 1).await, [500]);
    client.post("/api/v1/ids", &json!({ "namespace": "tickets.c" })).await.problem(409, "pattern-full");
}

#[tokio::test]
async fn a_pattern_needs_allocators_of_its_own_and_keeps_its_pause() {
    let (site, used) = tokio::join!(Site::with_allocators(1), Site::with_allocators(1));
    let pattern = json!({ "pattern": "pins.*", "max": 9_999 });
    for data in [&site.data, &used.data] {
        let dev = Program::start(data).await;
        created(&dev.client(), "patterns", pattern.clone()).await;
        assert_eq!(dev.terminate().await, Some(0));
    }
    used.moved(&[]).await;
    site.refuses(&[("STINT_CLUSTER__ALLOCATORS", &used.cluster.allocators())], "the pattern `pins.*`").await;
    let without = Site { cluster: Cluster::of(0), database: site.database.clone(), data: site.data.clone() };
    without.refuses(&[("STINT_IDS__SOURCE", "postgres")], "only allocators can keep").await;

    Program::start_with_flags(&site.data, &["--repair-ids"], &[]).await.terminate().await;
    assert!(site.moved(&[]).await.contains("`pins.*` is paused"));
    let node = site.serve(&[]).await;
    ready(&node).await;
    node.client().post("/api/v1/ids", &json!({ "namespace": "pins.new" })).await.problem(409, "namespace-paused");
}

#[tokio::test]
async fn allocators_that_were_once_restored_pause_nothing_that_moves_to_them() {
    let mut site = Site::with_allocators(1).await;
    assert_eq!(site.cluster.take(1).terminate().await, Some(0));
    std::fs::remove_file(site.cluster.data(1).join("raft/original")).unwrap();
    site.cluster = site.cluster.start_all().await;
    let dev = Program::start(&site.data).await;
    created(&dev.client(), "namespaces", json!({ "name": "small", "max": 999 })).await;
    created(&dev.client(), "patterns", json!({ "pattern": "tickets.*", "max": 999 })).await;
    assert_eq!(dev.terminate().await, Some(0));
    site.moved(&[]).await;
    let node = site.serve(&[]).await;
    ready(&node).await;
    for namespace in ["small", "tickets.a"] {
        assert_eq!(ids(&node.client(), namespace, 1).await.len(), 1);
    }
}
