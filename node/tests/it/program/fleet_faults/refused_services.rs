//! The log names a service that is refused, in a few lines, and has nothing that a caller has made up. A
//! metric counts the refusals of keys that have ended.

use serde_json::{Value, json};

use crate::support::fleet::{Fleet, ready};
use crate::support::{Client, Cluster, Program, RespClient, create_orders, eventually, free_address, in_parallel, run};

async fn draw(client: &Client, namespace: &str) -> u16 {
    client.post("/api/v1/ids", &json!({ "namespace": namespace, "count": 10 })).await.status.as_u16()
}

/// The problem, port, key and namespace of each first refusal.
fn refusals(cluster: &Cluster) -> Vec<String> {
    let fields = |line: Value| {
        ["problem", "port", "key_name", "namespace"].map(|it| line[it].as_str().unwrap_or("-").to_owned())
    };
    let mut all: Vec<_> =
        cluster.lines("serve-1", "a service was refused").into_iter().map(|it| fields(it).join(" ")).collect();
    all.sort();
    all.dedup();
    all
}

/// The series of `stint_ended_key_refusals_total`, each as its labels and value.
async fn ended_key_refusals(node: &Program) -> Vec<String> {
    let metrics = node.admin_client().get("/metrics").await;
    let series = metrics.text().lines().filter_map(|line| line.strip_prefix("stint_ended_key_refusals_total"));
    let mut series: Vec<_> = series.map(str::to_owned).collect();
    series.sort();
    series
}

fn on_ports(http: u64, resp: u64) -> [String; 2] {
    [format!("{{port=\"http\"}} {http}"), format!("{{port=\"resp\"}} {resp}")]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_keys_that_have_ended_are_counted_and_a_restart_forgets_removed_ones() {
    let (cluster, resp) = (Cluster::of(1).start_all().await, free_address());
    let file = cluster.dir.path().join("keys.jsonl").display().to_string();
    let create = ["keys", "create", "--file", &file, "--name", "shop", "--scopes", "ids", "--namespaces", "orders"];
    let key = String::from_utf8(run(&create, &[]).await.stdout).unwrap().trim().to_owned();
    let node = cluster.serve(1, &[("STINT_AUTH__KEYS_PATH", &file), ("STINT_RESP__LISTEN", &resp)]).await;
    let (admin, shop) = (node.client(), node.client().with_key(Some(&key)));
    create_orders(&admin).await;
    let mut redis = RespClient::signed_in(&resp, &key).await.unwrap();

    assert_eq!(draw(&shop, "tickets").await, 403);
    assert_eq!(draw(&admin.with_key(None), "orders").await, 401);
    assert_eq!(draw(&admin.with_key(Some("invented")), "orders").await, 401);
    let mut stranger = RespClient::connect(&resp).await.unwrap();
    assert!(stranger.ask("AUTH invented").await.starts_with("-WRONGPASS"));
    assert!(stranger.ask("INCR orders").await.starts_with("-NOAUTH"));
    assert_eq!(ended_key_refusals(&node).await, on_ports(0, 0));

    std::fs::write(&file, "").unwrap();
    eventually("the key is removed", || async { draw(&shop, "orders").await == 401 }).await;
    assert_eq!(draw(&shop, "orders").await, 401);
    assert_eq!(ended_key_refusals(&node).await, on_ports(2, 0));
    // The first command finds that the key has ended, and the second one finds the connection signed out.
    for _ in 0..2 {
        assert!(redis.ask("INCR orders").await.starts_with("-NOAUTH"));
    }
    assert!(RespClient::signed_in(&resp, &key).await.is_none());
    assert_eq!(ended_key_refusals(&node).await, on_ports(2, 3));

    assert_eq!(node.terminate().await, Some(0));
    let restarted = cluster.serve(2, &[("STINT_AUTH__KEYS_PATH", &file)]).await;
    assert_eq!(draw(&restarted.client().with_key(Some(&key)), "orders").await, 401);
    assert_eq!(ended_key_refusals(&restarted).await, on_ports(0, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reached_quota_a_missing_right_and_a_removed_key_name_the_service() {
    let (cluster, resp) = (Cluster::of(1).start_all().await, free_address());
    let file = cluster.dir.path().join("keys.jsonl").display().to_string();
    let create = ["keys", "create", "--file", &file, "--name", "shop", "--scopes", "ids", "--namespaces", "tickets"];
    let key = String::from_utf8(run(&create, &[]).await.stdout).unwrap().trim().to_owned();
    let filter = ("STINT_LOG__FILTER", "info,stint=trace");
    let node = cluster.serve(1, &[("STINT_AUTH__KEYS_PATH", &file), ("STINT_RESP__LISTEN", &resp), filter]).await;
    let (admin, shop) = (node.client(), node.client().with_key(Some(&key)));
    create_orders(&admin).await;
    admin.post("/api/v1/namespaces", &json!({ "name": "tickets", "quota": 5 })).await;
    let mut redis = RespClient::signed_in(&resp, &key).await.unwrap();

    assert_eq!((draw(&shop, "tickets").await, draw(&shop, "orders").await), (409, 403));
    assert_eq!(redis.ask("INCR tickets").await, ":1");
    assert!(redis.ask("INCRBY tickets 10").await.starts_with("-ERR quota-reached"));
    assert!(redis.ask("INCR marked@example.com").await.starts_with("-NOPERM"));
    std::fs::write(&file, "").unwrap();
    eventually("the key is removed", || async { draw(&shop, "tickets").await == 401 }).await;
    assert_eq!(cluster.line("serve-1", &["read the file of API keys", "\"removed\":1"]).await["removed_names"], "shop");
    // 10,000 refusals, on the connection that was open.
    for _ in 0..20 {
        redis.send("INCR tickets\r\n".repeat(500).as_bytes()).await;
        for _ in 0..500 {
            assert!(redis.answer().await.starts_with("-NOAUTH"));
        }
    }
    let guess = async |number| draw(&admin.with_key(Some(&format!("marked-{number}"))), "marked").await;
    in_parallel(4, 0..40, guess).await;
    assert!(RespClient::signed_in(&resp, "marked-password").await.is_none());

    let expected = [
        "forbidden http shop orders",
        "forbidden resp shop -",
        "quota-reached http shop tickets",
        "quota-reached resp shop tickets",
        "unauthorized http shop tickets",
        "unauthorized resp shop tickets",
    ];
    eventually("all refusals are logged", || async { refusals(&cluster).len() >= expected.len() }).await;
    assert_eq!(refusals(&cluster), expected);
    cluster.assert_logged_once("serve-1", "a request with an unknown or missing API key").await;
    let answered = cluster.line("serve-1", &["a request was answered", "quota-reached"]).await;
    let refused = cluster.line("serve-1", &["a service was refused", "quota-reached", "http"]).await;
    assert!(
        answered["request_id"].is_string() && answered["request_id"] == refused["request_id"],
        "{answered} {refused}"
    );
    cluster.wait_for_log("serve-1", &["DEBUG", "got a block of IDs", "tickets"]).await;

    assert_eq!(node.terminate().await, Some(0));
    let counts = cluster.lines("serve-1", "more requests were refused");
    let on_port = counts.iter().filter(|line| line["port"] == "resp").filter_map(|line| line["more"].as_u64());
    assert_eq!(on_port.sum::<u64>(), 9_999, "{counts:?}");
    let log = cluster.log("serve-1");
    assert!(cluster.lines("serve-1", "WARN").len() < 30 && !log.contains("marked") && !log.contains(&key), "{log}");
}

#[tokio::test]
async fn a_key_that_was_revoked_in_the_database_is_named() {
    let fleet = Fleet::small(1).await;
    let admin = fleet.client(0);
    let wanted = json!({ "name": "old \"blog\"", "owner": "blog", "scopes": ["links:read"] });
    let key = admin.post("/api/v1/keys", &wanted).await.json();
    let (blog, link) = (admin.with_key(key["key"].as_str()), json!({ "url": "https://example.com/" }));
    assert_eq!(blog.try_create(&link).await.status, 403);
    assert!(admin.delete(&format!("/api/v1/keys/{}", key["id"])).await.status.is_success());
    assert_eq!(blog.try_create(&link).await.status, 401);
    assert_eq!(admin.with_key(None).get("/api/v1/keys").await.status, 401);
    fleet.allocators.wait_for_log("serve-1", &["revoked, expired or removed"]).await;
    assert_eq!(refusals(&fleet.allocators), ["forbidden http old \"blog\" -", "unauthorized http old \"blog\" -"]);
    assert!(!fleet.nodes[0].whole_log().await.contains("unknown or missing"), "a scanner gets no line");
    assert_eq!(ended_key_refusals(&fleet.nodes[0]).await, on_ports(1, 0));
}

#[tokio::test]
async fn invented_keys_are_counted_apart_while_the_database_is_down() {
    let (fleet, resp) = (Fleet::small(0).await, free_address());
    let node = fleet.serve(1, &[("STINT_IDS__SOURCE", "postgres"), ("STINT_RESP__LISTEN", &resp)]).await;
    ready(&node).await;
    fleet.primary.crash();
    let stranger = node.client().with_key(Some("stint_invented_by_a_stranger"));
    assert_eq!(stranger.post("/api/v1/ids", &json!({ "namespace": "orders" })).await.status, 503);
    assert!(RespClient::signed_in(&resp, "stint_invented_by_a_stranger").await.is_none());
    for port in ["http", "resp"] {
        let series = format!("stint_id_stranger_failures_total{{port=\"{port}\"}}");
        assert_eq!(node.admin_client().sample(&series).await, Some(1), "{port}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_namespaces_without_blocks_share_five_lines_for_each_cause() {
    let mut cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    let admin = &node.client();
    admin.post("/api/v1/patterns", &json!({ "pattern": "tenant.*" })).await;
    let ask = async |namespace: String, count| {
        admin.post("/api/v1/ids", &json!({ "namespace": namespace, "count": count })).await.status.as_u16()
    };
    for number in 0..12 {
        let small = format!("small-{number}");
        admin.post("/api/v1/namespaces", &json!({ "name": small, "quota": 1 })).await;
        assert_eq!((ask(small.clone(), 1).await, ask(small, 1).await), (200, 409));
        assert_eq!(ask(format!("tenant.{number}"), 1).await, 200);
    }

    cluster.take(1).kill().await;
    assert_eq!(in_parallel(12, 0..12, |number| ask(format!("tenant.{number}"), 10_000)).await, [503; 12]);
    let lines = |text| cluster.lines("serve-1", text).len();
    eventually("the failures are logged", || async { lines("could not get a block of IDs") >= 5 }).await;
    assert_eq!((lines("could not get a block of IDs"), lines("no block of IDs: the namespace")), (5, 5));
}
