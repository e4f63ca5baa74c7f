//! Health, metrics, the admin port, and stopping.

use axum::body::Body;
use axum::http::Method;
use serde_json::{Value, json};

use crate::support::{Client, Cluster, DEADLINE, Program, TestNode, eventually, in_parallel};

#[tokio::test]
async fn health_and_readiness_say_that_all_is_well() {
    let node = TestNode::start().await;
    let health = node.visitor().get("/health").await;
    assert_eq!((health.status.as_u16(), health.header("content-type")), (200, "application/health+json"));
    assert_eq!(health.json()["status"], "pass");
    assert_eq!((node.admin().get("/livez").await.text(), node.admin().get("/readyz").await.text()), ("ok\n", "ok\n"));
    node.visitor().get("/metrics").await.problem(404, "link-not-found");
}

#[tokio::test]
async fn a_node_whose_disk_is_full_redirects_and_stays_ready() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_on_small_disk(&dir.path().join("data")).await;
    let (client, admin) = (program.client(), program.admin_client());
    let kept = client.create(&json!({ "url": "https://example.com/kept" })).await;
    let code = kept["code"].as_str().unwrap();
    let fill = async |length: usize| {
        let url = format!("https://example.com/{}", "x".repeat(length));
        client.post("/api/v1/links", &json!({ "url": url, "reuse": false })).await.status
    };
    // The remaining space is too small for a long URL first, and then for any URL.
    for length in [8_000, 10] {
        while fill(length).await == 201 {}
    }
    eventually("the node reports that nothing can be written", || async {
        fill(10).await;
        let ready = admin.get("/readyz").await;
        assert_eq!(ready.status, 200, "{ready:?}");
        ready.text().contains("database: links can't be created or changed")
    })
    .await;
    assert_eq!(program.client().with_key(None).location(code).await, "https://example.com/kept");
    let metrics = admin.get("/metrics").await;
    for line in ["stint_ready 1", "stint_component_ok{component=\"database\"} 0"] {
        assert!(metrics.text().lines().any(|found| found == line), "{line} is not in\n{}", metrics.text());
    }
    let health = client.with_key(None).get("/health").await;
    assert_eq!((health.status.as_u16(), &health.json()["status"]), (503, &json!("fail")));
    let doctor = crate::support::run_client(&program, &["doctor"]).await;
    let said = String::from_utf8_lossy(&doctor.stdout);
    assert!(said.starts_with("Links can’t be made: the embedded") && said.contains("free space"), "{doctor:?}");
}

#[tokio::test]
async fn metrics_count_requests_links_and_ids_without_codes_or_urls() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://secret.example/", "alias": "zebra1" })).await;
    node.client().create(&json!({ "url": "https://secret.example/drawn" })).await;
    node.visitor().get("/zebra1").await;
    node.visitor().get("/missing1").await;
    let metrics = node.admin().get("/metrics").await;
    for line in [
        "stint_http_requests_total{route=\"/{code}\",method=\"GET\",status=\"302\"} 1",
        "stint_http_requests_total{route=\"/api/v1/links\",method=\"POST\",status=\"201\"} 2",
        "stint_redirects_total{tier=\"l1\",outcome=\"found\"} 1",
        "stint_redirects_total{tier=\"\",outcome=\"missing\"} 1",
        "stint_links_created_total{outcome=\"created\"} 2",
        "stint_ids_issued_total{namespace=\"links\",source=\"raft\"} 1",
        concat!("stint_build_info{version=\"", env!("CARGO_PKG_VERSION"), "\",commit=\"unknown\"} 1"),
        "stint_ready 1",
    ] {
        assert!(metrics.text().lines().any(|found| found == line), "{line} is not in\n{}", metrics.text());
    }
    for name in [
        "stint_id_headroom_seconds",
        "stint_id_lane_used_ratio",
        "stint_id_refill_duration_seconds",
        "stint_write_batch_links",
        "stint_id_stalls_total",
    ] {
        assert!(metrics.text().contains(name), "{name}");
    }
    assert!(!metrics.text().contains("secret.example") && !metrics.text().contains("zebra1"));
}

#[tokio::test]
async fn connections_over_the_limit_are_closed_until_another_one_ends() {
    let node = TestNode::start_with(&[("http.max_connections", "2")]).await;
    let first = node.visitor();
    assert_eq!(first.get("/health").await.status, 200);
    let separate = Client::new(format!("http://{}", node.node.address), None);
    assert_eq!(separate.get("/health").await.status, 200);
    let one_more = Client::new(format!("http://{}", node.node.address), None);
    let request = || one_more.request(Method::GET, "/health", &[], Body::empty());
    assert!(one_more.try_send(request()).await.is_none(), "two idle connections have reached the limit");
    drop(separate);
    eventually("a new connection is accepted", || async { one_more.try_send(request()).await.is_some() }).await;
}

#[tokio::test]
async fn connections_that_send_nothing_or_only_half_are_closed() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let node = TestNode::start_with(&[("http.header_timeout", "500ms")]).await;
    for sent in ["", "GET / HT", "PRI * HTTP/2.0", "GET /health HTTP/1.1\r\nHost: x\r\n\r\n"] {
        let mut stream = tokio::net::TcpStream::connect(node.node.address).await.unwrap();
        stream.write_all(sent.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        // A reset also ends the connection.
        let ended = tokio::time::timeout(DEADLINE, stream.read_to_end(&mut answer)).await;
        assert!(ended.is_ok(), "{sent:?} keeps its connection");
    }
}

#[tokio::test]
async fn a_body_that_does_not_arrive_in_time_gets_408() {
    let node = TestNode::start_with(&[("http.request_timeout", "1s")]).await;
    let (sender, body) = slow_body();
    let client = node.client();
    let request = client.request(Method::POST, "/api/v1/links", &[("content-type", "application/json")], body);
    let answering = client.send(request);
    let sending = async {
        sender.send("{\"url\":").await;
        sender
    };
    let (answer, _) = futures_util::future::join(answering, sending).await;
    answer.problem(408, "body-too-slow");
}

#[tokio::test]
async fn while_a_dependency_is_down_the_log_has_the_first_failure_and_a_count() {
    let cluster = Cluster::of(1);
    let node = cluster.serve(1, &[]).await;
    let draw = json!({ "namespace": "orders" });
    let answers = in_parallel(50, 0..50, |_| async { node.client().post("/api/v1/ids", &draw).await }).await;
    for answer in answers {
        answer.problem(503, "unavailable");
    }
    // Each logged error stands for one failed request, or for as many suppressed errors as its field `more` says.
    let errors = || -> Vec<Option<u64>> {
        let log = cluster.log("serve-1");
        let lines = log.lines().filter(|line| line.contains("ERROR"));
        lines.map(|line| serde_json::from_str::<Value>(line).unwrap()["more"].as_u64()).collect()
    };
    let all_are_counted = || async { errors().iter().map(|more| more.unwrap_or(1)).sum::<u64>() == 50 };
    eventually("every failure is counted", all_are_counted).await;
    // Clients receive up to three reasons: nothing was done, it may have been done, or no ID arrived in time.
    let logged_alone = errors().iter().filter(|more| more.is_none()).count();
    assert!((1..=3).contains(&logged_alone), "{}", cluster.log("serve-1"));
    cluster.wait_for_log("serve-1", &["INFO", "recovered after", "first_at", "last_at"]).await;
}

#[tokio::test]
async fn the_log_level_can_be_changed_while_running() {
    let node = TestNode::start().await;
    let admin = node.admin();
    let put = async |filter: &'static str| {
        admin.send(admin.request(Method::PUT, "/log-level", &[], Body::from(filter))).await
    };
    assert_eq!(put("warn,stint=debug").await.status, 200);
    assert!(admin.get("/log-level").await.text().contains("stint=debug"));
    assert_eq!(put("no=such=filter").await.status, 400);
}

#[tokio::test]
async fn sigterm_stops_cleanly_and_the_second_start_is_quick() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let first = Program::start(&data).await;
    let link = first.client().create(&json!({ "url": "https://example.com/" })).await;
    assert_eq!(first.terminate().await, Some(0));
    let second = Program::start(&data).await;
    let code = link["code"].as_str().unwrap();
    assert_eq!(second.client().location(code).await, "https://example.com/");
    assert!(!second.banner.contains(&second.key), "only the first start shows the key");
    assert_eq!(second.terminate().await, Some(0));
}

#[tokio::test]
async fn a_request_in_progress_is_finished_when_the_node_stops() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = program.client();
    let (sender, body) = slow_body();
    let request = client.request(Method::POST, "/api/v1/links", &[("content-type", "application/json")], body);
    let answering = client.send(request);
    let stopping = async {
        sender.send("{\"url\":\"https://example.com/").await;
        // The end of the body is sent after the stop has begun, which the admin port shows.
        let ended = program.terminate();
        let finish = async {
            sender.send("slow\"}").await;
            drop(sender);
        };
        futures_util::future::join(ended, finish).await.0
    };
    let (answer, code) = futures_util::future::join(answering, stopping).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    assert_eq!(code, Some(0));
}

/// A body that is sent in pieces.
fn slow_body() -> (Pieces, Body) {
    let (sender, receiver) = tokio::sync::mpsc::channel::<&'static str>(1);
    let stream = futures_util::stream::unfold(receiver, async |mut receiver| {
        let piece = receiver.recv().await?;
        Some((Ok::<_, std::io::Error>(piece), receiver))
    });
    (Pieces(sender), Body::from_stream(stream))
}

struct Pieces(tokio::sync::mpsc::Sender<&'static str>);

impl Pieces {
    async fn send(&self, piece: &'static str) {
        self.0.send(piece).await.expect("the request is being sent");
    }
}
