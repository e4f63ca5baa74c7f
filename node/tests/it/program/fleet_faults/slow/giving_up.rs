//! Callers who give up are counted and logged, although no answer fails. Strangers can't raise that count.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use sqlx::{Connection as _, PgConnection};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::program::fleet_faults::finds;
use crate::support::fleet::{Fleet, FleetOptions, ready};
use crate::support::{Program, RespClient, create_orders, eventually, free_address, in_parallel, let_pass};

/// How long a caller waits: longer than the second after which it counts, and shorter than the server's timeouts.
const PATIENCE: Duration = Duration::from_millis(1_400);

async fn lock(fleet: &Fleet, table: &str) -> PgConnection {
    let mut lock = PgConnection::connect(&fleet.database_url()).await.unwrap();
    sqlx::raw_sql(sqlx::AssertSqlSafe(format!("BEGIN; LOCK TABLE {table}"))).execute(&mut lock).await.unwrap();
    lock
}

/// Sends a request, and closes the connection if there is no answer after `patience`.
async fn give_up(node: &Program, request: &str, patience: Duration) {
    let mut stream = TcpStream::connect(node.base.trim_start_matches("http://")).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let _ = timeout(patience, stream.read(&mut [0])).await;
}

fn post(path: &str, key: Option<&str>, body: &str) -> String {
    let key = key.map_or_default(|key| format!("X-Api-Key: {key}\r\n"));
    let length = body.len();
    format!(
        "POST {path} HTTP/1.1\r\nHost: x\r\nX-Request-Id: patient\r\n{key}Content-Type: application/json\r\n\
         Content-Length: {length}\r\n\r\n{body}"
    )
}

async fn abandoned(node: &Program, usage: &str, port: &str) -> u64 {
    let name = format!("stint_requests_abandoned_total{{use=\"{usage}\",port=\"{port}\"}}");
    node.admin_client().sample(&name).await.unwrap()
}

/// Lets four callers give up on this request, until they are counted.
async fn is_counted(node: &Program, request: &str, usage: &str) {
    eventually(usage, || async {
        in_parallel(4, 0..4, |_| give_up(node, request, PATIENCE)).await;
        abandoned(node, usage, "http").await >= 3
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_who_give_up_on_a_locked_table_are_counted_unless_they_are_strangers() {
    let fleet = Fleet::small(0).await;
    let filter = ("STINT_LOG__FILTER", "info,stint=trace,stint::service::audit=off");
    let settings = [("STINT_IDS__SOURCE", "postgres"), ("STINT_AUTH__ANONYMOUS_CREATE", "true"), filter];
    let node = fleet.serve(1, &settings).await;
    ready(&node).await;
    let (key, logs) = (Some(node.key.as_str()), &fleet.allocators);
    let body = r#"{"url":"https://marked-target.example/","password":"marked-password"}"#;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "known1" })).await;

    let links = lock(&fleet, "links, aliases").await;
    let (anonymous, whole) =
        (post("/api/v1/links", None, r#"{"url":"https://example.com/2"}"#), post("/api/v1/links", key, body));
    eventually("a stranger who gives up is logged", || async {
        tokio::join!(give_up(&node, &anonymous, PATIENCE), give_up(&node, &whole[..whole.len() - 9], PATIENCE));
        !logs.lines("serve-1", "a caller gave up").is_empty()
    })
    .await;
    assert_eq!(abandoned(&node, "new-links", "http").await, 0, "neither a stranger counts, nor a slow body");
    let line = logs.line("serve-1", &["a caller gave up", "WARN"]).await;
    assert!(line["route"] == "/api/v1/links" && line["request_id"] == "patient", "{line}");

    let visit =
        "GET /marked-alias?marked-query HTTP/1.1\r\nHost: x\r\nReferer: https://marked-referrer.example/\r\n\r\n";
    tokio::join!(is_counted(&node, &whole, "new-links"), is_counted(&node, visit, "redirects"));
    finds(&node.client(), &["callers gave up", "POST /api/v1/links"]).await;
    drop(links);

    let statement = logs.line("serve-1", &["slow statement", "elapsed_ms"]).await;
    assert!(statement.to_string().len() < 300, "it has no SQL: {statement}");
    let log = node.whole_log().await;
    assert!(logs.lines("serve-1", "a caller gave up").len() <= 4, "only the first of each route is logged");
    for marked in ["marked-", &node.key, "db.statement"] {
        assert!(!log.contains(marked), "{marked} is in {log}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_who_give_up_on_ids_are_counted_on_both_ports() {
    let (fleet, resp) =
        (Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await, free_address());
    let node = fleet.serve(1, &[("STINT_RESP__LISTEN", &resp)]).await;
    ready(&node).await;
    let (admin, logs) = (node.client(), &fleet.allocators);
    create_orders(&admin).await;
    admin.post("/api/v1/namespaces", &json!({ "name": "invoices", "ordered": true })).await;
    let key = admin.post("/api/v1/keys", &json!({ "name": "shop", "owner": "shop", "scopes": ["ids"] })).await.json();
    let pause = || let_pass(PATIENCE);

    // Each command checks its API key, which is cached for a second.
    eventually("an abandoned command", || async {
        let connect = async || RespClient::signed_in(&resp, key["key"].as_str().unwrap()).await.unwrap();
        let (mut leaves, mut stays) = (connect().await, connect().await);
        let keys = lock(&fleet, "api_keys").await;
        pause().await;
        for client in [&mut leaves, &mut stays] {
            client.send(b"INCR orders\r\n").await;
        }
        drop(leaves);
        pause().await;
        drop(keys);
        stays.answer().await;
        abandoned(&node, "ids", "resp").await > 0
    })
    .await;
    assert_eq!(logs.line("serve-1", &["a caller gave up"]).await["method"], "INCR");
    assert!(logs.line("serve-1", &["a request was slow", "INCR"]).await["elapsed_ms"].as_u64() >= Some(1_000));

    for member in 1..=3 {
        logs.node(member).signal(Signal::STOP);
    }
    is_counted(&node, &post("/api/v1/namespaces/invoices/next", Some(&node.key), ""), "ids").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_that_end_in_the_lookup_of_their_key_count_once_if_the_node_has_seen_it() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let resp = free_address();
    let node = fleet.serve(1, &[("STINT_RESP__LISTEN", &resp)]).await;
    ready(&node).await;
    create_orders(&node.client()).await;
    let wanted = json!({ "name": "shop", "scopes": ["ids", "links:write"] });
    let created = node.client().post("/api/v1/keys", &wanted).await.json();
    let key = created["key"].as_str().unwrap();
    let shop = node.client().with_key(Some(key));
    let token = shop.get("/api/v1/token").await.json()["token"].as_str().unwrap().to_owned();
    let yourls = |token: &str| format!("/yourls-api.php?action=shorturl&url=https://example.com/&signature={token}");
    assert_eq!(node.client().with_key(None).get(&yourls(&token)).await.status, 200);
    let other = node.client().post("/api/v1/keys", &json!({ "name": "other", "scopes": ["ids"] })).await.json();
    assert_eq!(node.client().delete(&format!("/api/v1/keys/{}", other["id"])).await.status, 204);
    let link = json!({ "url": "https://example.com/" });
    let next = "/api/v1/namespaces/orders/next";

    let keys = lock(&fleet, "api_keys").await;
    let expired = async || timeout(PATIENCE / 4, shop.get("/api/v1/token")).await.is_err();
    eventually("the cached key has expired", expired).await;
    let requests = [key, "stint_made_up"]
        .map(|key| [post("/api/v1/links", Some(key), &link.to_string()), post(next, Some(key), "")]);
    in_parallel(4, requests.as_flattened(), |request| give_up(&node, request, PATIENCE)).await;
    let counts = async || [abandoned(&node, "new-links", "http").await, abandoned(&node, "ids", "http").await];
    eventually("both hang-ups are counted", || async { !counts().await.contains(&0) }).await;

    fleet.primary.crash();
    drop(keys);
    let try_each_route = async |key, token| {
        let client = node.client().with_key(Some(key));
        let shlink = json!({ "longUrl": "https://example.com/" });
        let rows = json!([link]);
        let yourls = yourls(token);
        let answers = tokio::join!(
            client.try_create(&link),
            client.post("/api/v1/links/bulk", &rows),
            client.get("/api/v1/shorten?url=https://example.com/"),
            client.post("/rest/v3/short-urls", &shlink),
            client.get(&yourls),
        );
        <[_; 5]>::from(answers).map(|answer| answer.status.as_u16())
    };
    assert_eq!(
        tokio::join!(try_each_route(key, &token), try_each_route("stint_made_up", "made-up")),
        ([503; 5], [503; 5])
    );
    let sample = async |name| node.admin_client().sample::<u64>(name).await;
    assert_eq!(sample("stint_links_created_total{outcome=\"failed\"}").await, Some(5));
    assert_eq!(counts().await, [1, 1], "strangers don't count");

    let mut redis = RespClient::connect(&resp).await.unwrap();
    assert!(redis.ask(&format!("AUTH {key}")).await.starts_with("-LOADING"), "a stale entry doesn't authenticate");
    assert_eq!(sample("stint_resp_commands_total{outcome=\"failed\"}").await, Some(1));
    assert_eq!(shop.post(next, &json!({})).await.status, 503);
    let name = "stint_http_requests_total{route=\"/api/v1/namespaces/{name}/next\",method=\"POST\",status=\"503\"}";
    assert_eq!(sample(name).await, Some(1));
}
