//! An admin lowers a namespace's `max`, retires it, and reinstates it.

use parking_lot::Mutex;
use serde_json::json;

use super::{NAMESPACES, PATTERNS, TwoNodes};
use crate::support::{Browser, Client, Cluster, Program, Response, TestNode, eventually, last_line, run_client};

const ORDERS: &str = "/api/v1/namespaces/orders";

async fn ask(client: &Client, namespace: &str) -> Response {
    client.post("/api/v1/ids", &json!({ "namespace": namespace })).await
}

async fn next(client: &Client, namespace: &str) -> u64 {
    let answer = ask(client, namespace).await;
    answer.json()["ids"][0].as_u64().unwrap_or_else(|| panic!("{answer:?}"))
}

async fn set_retired(admin: &Client, name: &str, retired: bool) {
    let changed = admin.patch(&format!("{NAMESPACES}/{name}"), &json!({ "retired": retired })).await;
    assert_eq!(changed.json()["retired"], retired, "{changed:?}");
}

#[tokio::test]
async fn a_max_can_be_lowered_to_the_floor_and_a_lower_one_is_refused_with_that_value() {
    let node = TestNode::start().await;
    let admin = node.client();
    let settings = json!({ "name": "orders", "ordered": true, "start": 100, "stride": 10 });
    assert_eq!(admin.post(NAMESPACES, &settings).await.status, 201);
    assert_eq!(next(&admin, "orders").await, 100);
    let refused = admin.patch(ORDERS, &json!({ "max": 109 })).await;
    refused.problem(422, "invalid-field");
    assert!(refused.json()["detail"].as_str().unwrap().contains("from 110,"), "{refused:?}");
    assert_eq!(admin.patch(ORDERS, &json!({ "max": 110 })).await.json()["left"], 1);
    assert_eq!(admin.post(NAMESPACES, &settings).await.json()["limit"], 111, "a deployment script still runs");
    assert_eq!(next(&admin, "orders").await, 110);
    ask(&admin, "orders").await.problem(409, "ids-exhausted");
}

#[tokio::test]
async fn no_node_issues_ids_of_a_retired_namespace_of_any_kind_until_it_is_reinstated() {
    let nodes = TwoNodes::start().await;
    let [admin, other] = nodes.clients();
    assert_eq!(admin.post(PATTERNS, &json!({ "pattern": "t.*" })).await.status, 201);
    for settings in [
        json!({ "name": "plain" }),
        json!({ "name": "ordered", "ordered": true }),
        json!({ "name": "compact", "compact": true }),
        json!({ "name": "daily", "kind": "periodic", "period": "day", "digits": 4 }),
        json!({ "name": "scrambled", "kind": "scrambled", "digits": 12 }),
    ] {
        assert_eq!(admin.post(NAMESPACES, &settings).await.status, 201);
    }
    for name in ["plain", "ordered", "compact", "daily", "scrambled", "t.acme"] {
        let before = [next(&admin, name).await, next(&other, name).await];
        set_retired(&admin, name, true).await;
        ask(&admin, name).await.problem(409, "namespace-retired");
        let issued = Mutex::new(Vec::from(before));
        eventually("the other node refuses", || async {
            let id = ask(&other, name).await.json()["ids"][0].as_u64();
            issued.lock().extend(id);
            id.is_none()
        })
        .await;
        let issued = issued.into_inner();
        assert!(issued.len() < 900, "the node has used up its block instead of dropping it");
        ask(&other, name).await.problem(409, "namespace-retired");
        for command in [format!("INCR {name}"), format!("INCRBY {name} 5000")] {
            let answer = nodes.redis().await.ask(&command).await;
            assert!(answer.starts_with("-ERR namespace-retired"), "{answer}");
        }
        set_retired(&admin, name, false).await;
        assert!(!issued.contains(&next(&other, name).await) && !issued.contains(&next(&admin, name).await));
    }
}

#[tokio::test]
async fn a_retired_namespace_raises_no_alert_and_no_finding() {
    let node = TestNode::start().await;
    let (admin, metrics) = (node.client(), node.admin());
    assert_eq!(admin.post(NAMESPACES, &json!({ "name": "orders", "quota": 1 })).await.status, 201);
    next(&admin, "orders").await;
    ask(&admin, "orders").await.problem(409, "quota-reached");
    let alerts = async || {
        let failing = metrics.sample::<f64>(r#"stint_id_refill_failing{namespace="orders",source="raft"}"#).await;
        let used = metrics.sample::<f64>(r#"stint_id_namespace_used_ratio{namespace="orders"}"#).await;
        let diagnosis = admin.get("/api/v1/diagnosis").await.json().to_string();
        [failing > Some(0.0), used > Some(0.8), diagnosis.contains("orders")]
    };
    eventually("it alerts", || async { alerts().await == [true; 3] }).await;

    let mut browser = Browser::signed_in(&admin, &node.key).await;
    browser.open("/ui/ids/namespaces/orders").await;
    let page = browser.submit_and_follow("/ui/ids/retirement", &[("namespace", "orders"), ("retired", "true")]).await;
    assert!(page.text().contains("Retired. It issues no IDs.") && page.text().contains("Reinstate"), "{page:?}");
    eventually("it is quiet", || async { alerts().await == [false; 3] }).await;
}

#[tokio::test]
async fn an_export_is_recorded_and_its_retired_namespaces_stay_retired_and_skip_their_later_ids() {
    const EXPORTED: &str = "stint_raft_exported_timestamp_seconds";
    let mut old = Cluster::of(1).start_all().await;
    let node = old.serve(1, &[]).await;
    let stint = async |node: &Program, arguments: &[&str]| last_line(&run_client(node, arguments).await, 0);
    stint(&node, &["namespaces", "create", "orders"]).await;
    stint(&node, &["namespaces", "retire", "orders"]).await;
    assert_eq!(old.node(1).admin_client().sample::<f64>(EXPORTED).await, Some(0.0));
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("export.json").display().to_string();
    assert!(!old.command(&["export", "/nowhere/export.json"]).await.status.success());
    assert!(old.status().await.unwrap()["exported_at_ms"].is_null());
    last_line(&old.command(&["export", &file]).await, 0);
    assert!(String::from_utf8_lossy(&old.command(&["status"]).await.stdout).contains("\nexport   20"));
    let metrics = old.node(1).admin_client();
    eventually("the metric has the time", || async { metrics.sample::<f64>(EXPORTED).await > Some(1e9) }).await;
    stint(&node, &["namespaces", "reinstate", "orders"]).await;
    let lost = next(&node.client(), "orders").await;
    node.kill().await;
    old.take(1).kill().await;

    let new = Cluster::of(1).start_all().await;
    last_line(&new.command(&["import", &file]).await, 0);
    let node = new.serve(1, &[("STINT_IDS__WARM", "orders")]).await;
    ask(&node.client(), "orders").await.problem(409, "namespace-retired");
    stint(&node, &["namespaces", "reinstate", "orders"]).await;
    assert!(next(&node.client(), "orders").await > lost + 1_000_000);
}

#[tokio::test]
async fn a_retired_tenant_that_a_complete_list_leaves_out_stays_paused() {
    let node = TestNode::start().await;
    let admin = node.client();
    assert_eq!(admin.post(PATTERNS, &json!({ "pattern": "t.*", "compact": true })).await.status, 201);
    assert_eq!([next(&admin, "t.gone").await, next(&admin, "t.kept").await], [1, 1]);
    set_retired(&admin, "t.gone", true).await;
    let recovered = admin.post("/api/v1/cluster/recover", &json!({})).await.json();
    let retired = recovered["namespaces"].as_array().unwrap().iter().filter(|it| it["retired"] == true);
    assert_eq!(retired.map(|it| &it["name"]).collect::<Vec<_>>(), ["t.gone"]);
    let list = json!({ "resume": true, "complete": true, "highest_ids": { "t.kept": 7 } });
    let resumed = admin.patch(&format!("{PATTERNS}/t.*"), &list).await;
    assert_eq!(resumed.status, 200, "{resumed:?}");
    set_retired(&admin, "t.gone", false).await;
    ask(&admin, "t.gone").await.problem(409, "namespace-paused");
    assert_eq!(next(&admin, "t.kept").await, 8);
}
