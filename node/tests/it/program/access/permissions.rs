//! No API key can do more than its scopes and namespaces say, whether it is in the database or in a file.

mod ends;
mod forms;
mod roles;

use std::collections::BTreeSet;

use axum::body::Body;
use axum::http::Request;
use serde_json::{Value, json};

use crate::support::{Browser, Client, Cluster, RespClient, TestNode, eventually, free_address, last_line, run};

/// Each operation below `/api/v1`, the scopes that allow it, and a body. Those without a scope are public.
const OPERATIONS: [(&str, &str, &str); 66] = [
    ("GET /audit", "admin", ""),
    ("GET /domains", "admin", ""),
    ("PUT /domains/{pattern}", "admin", r#"{"action": "block"}"#),
    ("DELETE /domains/{pattern}", "admin", ""),
    ("GET /short-domains", "links:read links:write links:shorten", ""),
    ("PUT /short-domains/{host}", "admin", "{}"),
    ("DELETE /short-domains/{host}", "admin", ""),
    ("POST /short-domains/{host}/preview", "admin", "{}"),
    ("PUT /short-domains/{host}/other-hosts/{other}", "admin", "{}"),
    ("DELETE /short-domains/{host}/other-hosts/{other}", "admin", ""),
    ("PUT /short-domains/{host}/logo", "admin", ""),
    ("DELETE /short-domains/{host}/logo", "admin", ""),
    ("GET /cluster", "admin", ""),
    ("GET /diagnosis", "admin", ""),
    ("POST /cluster/leader", "admin", r#"{"node_id": 9}"#),
    ("POST /cluster/recover", "admin", r#"{"since_ms": 1}"#),
    ("POST /cluster/reset-time", "admin", ""),
    ("POST /cluster/members", "admin", r#"{"node_id": 9, "address": "127.0.0.1:1"}"#),
    ("DELETE /cluster/members/{node_id}", "admin", ""),
    ("POST /ids", "ids", r#"{"namespace": "orders"}"#),
    ("GET /ids/audit", "admin", ""),
    ("GET /ids/{id}", "ids", ""),
    ("GET /keys", "admin", ""),
    ("POST /keys", "admin", r#"{"name": "new", "scopes": ["admin"]}"#),
    ("DELETE /keys/{id}", "admin", ""),
    ("POST /keys/{id}/rotate", "admin", "{}"),
    ("GET /links", "links:read", ""),
    ("POST /links", "links:write", r#"{"url": "https://example.com/"}"#),
    ("POST /links/bulk", "links:write", "[]"),
    ("GET /links/{code}", "links:read", ""),
    ("PATCH /links/{code}", "links:write", "{}"),
    ("DELETE /links/{code}", "links:write", ""),
    ("GET /links/{code}/history", "links:read", ""),
    ("POST /links/{code}/bin", "links:write", ""),
    ("POST /links/{code}/restore", "links:write", ""),
    ("PUT /links/{code}/owner", "admin", r#"{"owner": "admin"}"#),
    ("GET /bin", "links:read", ""),
    ("GET /links/{code}/qr", "", ""),
    ("GET /links/{code}/stats", "links:read", ""),
    ("DELETE /links/{code}/stats", "links:write", ""),
    ("GET /links/{code}/stats/live", "links:read", ""),
    ("GET /namespaces", "ids", ""),
    ("POST /namespaces", "admin", r#"{"name": "orders"}"#),
    ("GET /namespaces/{name}", "ids", ""),
    ("PATCH /namespaces/{name}", "admin", r#"{"floor": 5}"#),
    ("POST /namespaces/{name}/counters", "admin", r#"{"ids": [123456]}"#),
    ("GET /namespaces/{name}/grants", "ids", ""),
    ("GET /patterns", "admin", ""),
    ("POST /patterns", "admin", r#"{"pattern": "tickets.*"}"#),
    ("PATCH /patterns/{pattern}", "admin", "{}"),
    ("GET /pools", "ids", ""),
    ("POST /pools", "admin", r#"{"name": "billing", "size": 32}"#),
    ("GET /pools/{name}/leases", "ids", ""),
    ("PATCH /pools/{name}", "admin", "{}"),
    ("POST /namespaces/{name}/next", "ids", ""),
    ("GET /reports", "admin", ""),
    ("POST /links/{code}/reports", "", r#"{"reason": "spam"}"#),
    ("DELETE /links/{code}/reports", "admin", ""),
    ("GET /token", "links:read links:write links:shorten", ""),
    ("GET /shorten", "links:shorten links:write", ""),
    ("GET /stats", "links:read", ""),
    ("GET /stats/live", "links:read", ""),
    ("GET /stats/missing", "admin", ""),
    ("POST /workers", "ids", "{}"),
    ("PATCH /workers/{lease}", "ids", "{}"),
    ("DELETE /workers/{lease}", "ids", ""),
];

async fn status(client: &Client, operation: &str, body: &'static str) -> u16 {
    let (method, path) = operation.split_once(' ').unwrap();
    let path = path.replace("/shorten", "/shorten?url=example.com");
    let path: Vec<_> = path.split('/').map(|part| if part.starts_with('{') { "99" } else { part }).collect();
    let (path, headers) = (format!("/api/v1{}", path.join("/")), [("content-type", "application/json")]);
    uncached_status(client, client.request(method.parse().unwrap(), &path, &headers, Body::from(body))).await
}

/// Sends a request, and checks that no shared cache may give the answer to somebody else. Only QR codes are public.
async fn uncached_status(client: &Client, request: Request<Body>) -> u16 {
    let path = request.uri().path().to_owned();
    let answer = client.begin(request).await;
    let expected = if path.ends_with("/qr") && answer.status() == 200 { "no-cache" } else { "no-store" };
    assert_eq!(answer.headers().get_all("cache-control").iter().collect::<Vec<_>>(), [expected], "{path}");
    answer.status().as_u16()
}

async fn new_key(node: &TestNode, body: &Value) -> String {
    node.client().post("/api/v1/keys", body).await.json()["key"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn each_operation_needs_exactly_its_scope() {
    let address = free_address();
    let node = TestNode::start_with(&[("resp.listen", &address)]).await;
    let mut documented = BTreeSet::new();
    for (path, methods) in node.client().get("/openapi.json").await.json()["paths"].as_object().unwrap() {
        let Some(path) = path.strip_prefix("/api/v1") else { continue };
        documented
            .extend(methods.as_object().unwrap().keys().map(|method| format!("{} {path}", method.to_uppercase())));
    }
    assert_eq!(documented, OPERATIONS.map(|(operation, ..)| operation.to_owned()).into(), "list every operation here");
    for (operation, needed, body) in OPERATIONS {
        assert_eq!(status(&node.visitor(), operation, body).await == 401, !needed.is_empty(), "{operation}");
    }
    for scope in ["links:read", "links:write", "links:shorten", "ids", "admin"] {
        let key = new_key(&node, &json!({ "name": "test", "scopes": [scope] })).await;
        let client = node.client().with_key(Some(&key));
        let is_refused =
            |needed: &str| !needed.is_empty() && needed.split(' ').all(|one| one != scope) && scope != "admin";
        for (operation, needed, body) in OPERATIONS {
            let status = status(&client, operation, body).await;
            assert!(status != 401 && (status == 403) == is_refused(needed), "{operation} with {scope}: {status}");
        }
        let answer = RespClient::signed_in(&address, &key).await.unwrap().ask("INCR orders").await;
        assert_eq!(answer.starts_with("-NOPERM"), is_refused("ids"), "{scope}: {answer}");
    }
}

/// Checks a key that is limited to `orders` and `orders.*`.
async fn check_limited(admin: &Client, key: &str) {
    let client = admin.with_key(Some(key));
    for (name, expected) in
        [("orders", 200), ("orders.eu", 200), ("orders2", 403), ("payments", 403), ("snowflake", 403)]
    {
        admin.post("/api/v1/namespaces", &json!({ "name": name })).await;
        assert_eq!(
            client.post("/api/v1/ids", &json!({ "namespace": name, "count": 3 })).await.status,
            expected,
            "{name}"
        );
        assert_eq!(client.get(&format!("/api/v1/ids/1?namespace={name}")).await.status, expected, "{name}");
        assert_eq!(client.get(&format!("/api/v1/namespaces/{name}")).await.status, expected, "{name}");
        assert_eq!(status(&client, &format!("POST /namespaces/{name}/next"), "").await, expected, "{name}");
    }
    let listed = client.get("/api/v1/namespaces").await.json();
    let names: Vec<_> = listed["namespaces"].as_array().unwrap().iter().map(|it| &it["name"]).collect();
    assert_eq!(names, ["orders", "orders.eu"]);
    for (operation, _, body) in
        OPERATIONS.iter().filter(|(operation, ..)| operation.contains("/workers") || operation.contains("/cluster"))
    {
        assert_eq!(status(&client, operation, body).await, 403, "{operation}");
    }
}

#[tokio::test]
async fn a_key_in_the_database_uses_only_its_namespaces_also_in_the_browser() {
    let node = TestNode::start().await;
    let key = new_key(&node, &json!({ "name": "shop", "scopes": ["ids"], "namespaces": ["orders", "orders.*"] })).await;
    check_limited(&node.client(), &key).await;
    let mut browser = Browser::signed_in(&node.client(), &key).await;
    let page = browser.open("/ui/ids").await;
    assert!(page.text().contains("orders.eu") && !page.text().contains("payments"));
    assert_eq!(browser.open("/ui/ids?namespace=payments&id=1").await.status, 403);
    assert_eq!(
        browser.submit("/ui/ids", &[("namespace", "payments"), ("count", "1"), ("as", "number")]).await.status,
        403
    );
    let unlimited = json!({ "name": "boss", "scopes": ["admin"], "namespaces": ["orders"] });
    node.client().post("/api/v1/keys", &unlimited).await.problem(422, "invalid-field");
}

#[tokio::test]
async fn keys_in_a_file_need_no_database_and_survive_a_broken_file() {
    let cluster = Cluster::of(1).start_all().await;
    let file = cluster.dir.path().join("keys.jsonl").display().to_string();
    let add = async |name| {
        let create =
            ["keys", "create", "--file", &file, "--name", name, "--scopes", "ids", "--namespaces", "orders,orders.*"];
        String::from_utf8(run(&create, &[]).await.stdout).unwrap().trim().to_owned()
    };
    let first = add("shop").await;
    assert!(!std::fs::read_to_string(&file).unwrap().contains(&first));
    let setting = [("STINT_AUTH__KEYS_PATH", file.as_str())];
    let node = cluster.serve(1, &setting).await;
    check_limited(&node.client(), &first).await;
    let sample = async |name| node.admin_client().sample::<u64>(name).await;
    assert_eq!(sample("stint_ids_issued_by_key_total{namespace=\"orders\",key=\"shop\"}").await, Some(4));
    let works = async |key: &str| node.client().with_key(Some(key)).try_get("/api/v1/namespaces").await;

    std::fs::write(&file, "{broken").unwrap();
    cluster.wait_for_log("serve-1", &["previous keys stay valid", "line 1 of"]).await;
    assert!(works(&first).await && sample("stint_keys_file_broken").await == Some(1));
    assert!(last_line(&run(&["config", "check"], &setting).await, 1).contains("(auth.keys_path): line 1 of"));

    std::fs::remove_file(&file).unwrap();
    let second = add("new shop").await;
    eventually("the new key works", || works(&second)).await;
    assert!(!works(&first).await && sample("stint_keys_file_broken").await == Some(0));
}
