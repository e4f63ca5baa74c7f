//! Pools of worker IDs: regions, epochs, and worker IDs that run out.

mod libraries;

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::support::fleet::{ready, reports};
use crate::support::{Browser, Client, Cluster, Program, TestNode, commands, eventually, run_client, shell};

const POOLS: &str = "/api/v1/pools";
const WORKERS: &str = "/api/v1/workers";
const SNOWFLAKES: [(&str, &str); 1] = [("STINT_IDS__SOURCE", "snowflake")];
const TWITTER_MS: u64 = 1_288_834_974_657;

/// Runs the commands that have this name in `docs/ids/snowflake.md`.
async fn as_documented(name: &str, cluster: &Cluster, node: &Program) -> String {
    let environment = [("STINT_SERVER", node.base.as_str()), ("STINT_KEY", node.key.as_str())];
    let output = shell(&commands("ids/snowflake.md", name), cluster.dir.path(), &environment).await;
    String::from_utf8(output.stdout).unwrap()
}

async fn snowflake(client: &Client) -> u64 {
    client.post("/api/v1/ids", &json!({ "namespace": "snowflake" })).await.json()["ids"][0].as_u64().unwrap()
}

async fn release(client: &Client, lease: &Value) -> u16 {
    client.delete(&format!("{WORKERS}/{}", lease["lease"].as_str().unwrap())).await.status.as_u16()
}

#[tokio::test]
async fn two_regions_that_follow_the_guide_have_different_worker_ids() {
    for (region, first) in [("first region", 0), ("second region", 128)] {
        let cluster = Cluster::of(1).start_all().await;
        let plain = cluster.serve(1, &[]).await;
        let table = as_documented(region, &cluster, &plain).await;
        let row: Vec<_> = table.lines().nth(1).unwrap().split_whitespace().collect();
        assert_eq!(row, ["snowflake", &first.to_string(), "128", "0", "0", "1514736000000"]);
        let node = cluster.serve(2, &SNOWFLAKES).await;
        ready(&node).await;
        assert_eq!((snowflake(&node.client()).await >> 12) % 1024, first);
        assert_eq!(node.client().post(WORKERS, &json!({})).await.json()["worker"], first + 1);
        assert!(cluster.audit_logs().contains("Resize"));
    }
}

#[tokio::test]
async fn ids_have_the_chosen_epoch_and_older_ones_are_still_decoded() {
    let cluster = Cluster::of(1).start_all().await;
    let before = cluster.serve(1, &SNOWFLAKES).await;
    let (client, path) = (before.client(), format!("{POOLS}/snowflake"));
    let old = snowflake(&client).await;
    for refused in [json!({ "epoch_ms": TWITTER_MS / 1000 }), json!({ "epoch_ms": TWITTER_MS, "first": 1 })] {
        client.patch(&path, &refused).await.problem(422, "invalid-field");
    }
    assert_eq!(client.get(POOLS).await.json()["pools"][0]["epoch_ms"], 1_514_736_000_000_u64);
    as_documented("epoch", &cluster, &before).await;
    client.patch(&path, &json!({ "epoch_ms": TWITTER_MS + 1 })).await.problem(409, "pool-differs");

    let after = cluster.serve(2, &SNOWFLAKES).await;
    let new = snowflake(&after.client()).await;
    let lease = client.post(WORKERS, &json!({})).await.json();
    assert_eq!(lease["epoch_ms"], TWITTER_MS);
    let times = [(old >> 22) + 1_514_736_000_000, (new >> 22) + TWITTER_MS, lease["not_before_ms"].as_u64().unwrap()];
    assert!(times.is_sorted() && times[2] - times[0] < 120_000, "{times:?}");
    for (id, time) in [old, new].into_iter().zip(times) {
        let decoded = client.get(&format!("/api/v1/ids/{id}?namespace=snowflake")).await.json();
        assert_eq!(decoded["snowflake"]["timestamp_ms"], time);
    }
}

#[tokio::test]
async fn a_pool_leases_its_own_worker_ids_to_the_keys_that_allow_it() {
    let node = TestNode::start().await;
    let (admin, billing) = (node.client(), json!({ "pool": "billing-eu" }));
    admin.post(WORKERS, &billing).await.problem(404, "pool-not-found");
    admin.patch(&format!("{POOLS}/billing-eu"), &json!({ "size": 3 })).await.problem(404, "pool-not-found");
    for (size, status) in [(0, 422), (1025, 422), (3, 201), (3, 200), (4, 409)] {
        assert_eq!(admin.post(POOLS, &json!({ "name": "billing-eu", "size": size })).await.status, status);
    }
    admin.patch(&format!("{POOLS}/billing-eu"), &json!({ "epoch_ms": TWITTER_MS })).await.problem(422, "invalid-field");
    let key = json!({ "name": "billing", "scopes": ["ids"], "namespaces": ["billing-*"] });
    let service = admin.with_key(admin.post("/api/v1/keys", &key).await.json()["key"].as_str());

    let mut leases = Vec::new();
    for _ in 0..3 {
        leases.push(service.post(WORKERS, &billing).await.json());
    }
    assert_eq!(leases.iter().map(|lease| lease["worker"].as_u64().unwrap()).collect::<BTreeSet<_>>(), [0, 1, 2].into());
    service.post(WORKERS, &billing).await.problem(503, "unavailable");
    service.post(WORKERS, &json!({})).await.problem(403, "forbidden");
    let other = admin.post(WORKERS, &json!({})).await.json();
    assert_eq!((&other["worker"], &other["pool"]), (&json!(0), &json!("snowflake")));
    assert_eq!((release(&service, &other).await, release(&service, &leases[0]).await), (403, 204));

    let smaller = admin.patch(&format!("{POOLS}/billing-eu"), &json!({ "size": 2 })).await.json();
    assert!(smaller["former_workers_until"].is_string());
    for (lease, status) in [(&leases[1], 200), (&leases[2], 404)] {
        let path = format!("{WORKERS}/{}", lease["lease"].as_str().unwrap());
        assert_eq!(service.patch(&path, &json!({})).await.status, status);
    }
    assert_eq!(service.get(POOLS).await.json()["pools"], json!([smaller]));
    assert_eq!((&smaller["leased"], &smaller["blocked"]), (&json!(1), &json!(2)));
}

#[tokio::test]
async fn the_api_and_the_page_list_the_leases_of_the_pools_that_a_key_allows() {
    let node = TestNode::start().await;
    let admin = node.client();
    admin.get(&format!("{POOLS}/billing/leases")).await.problem(404, "pool-not-found");
    assert_eq!(admin.post(POOLS, &json!({ "name": "billing", "size": 3 })).await.status, 201);
    let key = json!({ "name": "invoicer", "scopes": ["ids"], "namespaces": ["billing"] });
    let key = admin.post("/api/v1/keys", &key).await.json()["key"].as_str().unwrap().to_owned();
    let service = admin.with_key(Some(key.as_str()));
    let first = service.post(WORKERS, &json!({ "pool": "billing" })).await.json();
    let second = service.post(WORKERS, &json!({ "pool": "billing" })).await.json();
    assert_eq!(release(&service, &first).await, 204);

    let listed = service.get(&format!("{POOLS}/billing/leases")).await.json();
    let leases = listed["leases"].as_array().unwrap().iter();
    let found: Value = leases.map(|lease| json!([lease["worker"], lease["holder"], lease["released"]])).collect();
    assert_eq!(found, json!([[0, "invoicer", true], [1, "invoicer", false]]));
    let secret = second["lease"].as_str().unwrap().split('-').nth(2).unwrap();
    assert!(!listed.to_string().contains(secret), "the list doesn't help to release a lease");
    service.get(&format!("{POOLS}/snowflake/leases")).await.problem(403, "forbidden");

    let browser = Browser::signed_in(&admin, &key).await;
    let page = browser.open("/ui/ids/pools").await;
    for text in ["Leases of billing", "invoicer", "has released it"] {
        assert!(page.text().contains(text), "{text}");
    }
    for (pool, status) in [("billing", 200), ("snowflake", 403), ("%3Cb%3E", 404)] {
        assert_eq!(browser.open(&format!("/ui/ids/pools?pool={pool}")).await.status, status);
    }
}

#[tokio::test]
async fn released_worker_ids_are_counted_and_a_node_without_one_is_not_ready() {
    let cluster = Cluster::of(1).start_all().await;
    let plain = cluster.serve(1, &[]).await;
    let client = plain.client();
    assert!(run_client(&plain, &["pools", "set", "snowflake", "--size", "4"]).await.status.success());
    for _ in 0..4 {
        assert_eq!(release(&client, &client.post(WORKERS, &json!({})).await.json()).await, 204);
    }
    client.post(WORKERS, &json!({})).await.problem(503, "unavailable");
    let table = String::from_utf8(run_client(&plain, &["pools", "leases", "snowflake"]).await.stdout).unwrap();
    assert_eq!(table.lines().filter(|row| row.contains(" released ")).count(), 4, "{table}");
    let allocator = cluster.node(1).admin_client();
    let lines =
        [r#"stint_id_pool_workers{pool="snowflake"} 4"#, r#"stint_id_pool_blocked_workers{pool="snowflake"} 4"#];
    eventually("the metrics count the blocked worker IDs", || async {
        let metrics = allocator.get("/metrics").await;
        lines.iter().all(|line| metrics.text().lines().any(|found| found == *line))
    })
    .await;

    let node = cluster.serve(2, &SNOWFLAKES).await;
    reports(&node, "every worker ID is leased or blocked").await;
    assert_eq!(node.admin_client().get("/readyz").await.status, 503);
    assert!(run_client(&plain, &["pools", "set", "snowflake", "--size", "5"]).await.status.success());
    ready(&node).await;
}
