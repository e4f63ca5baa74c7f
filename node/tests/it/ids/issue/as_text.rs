//! One ID as text, the fast path that it shares with `POST /api/v1/ids`, and what a 503 does to the connection.

use axum::body::Body;
use axum::http::Method;
use futures_util::future::join_all;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use crate::support::{Client, Cluster, DEADLINE, Response, TestNode, draw};

const SITE: &str = "https://shop.example";
/// Headers for both code paths: a request without `Origin` can take the fast path, and one with it uses the router.
const BOTH_PATHS: [&[(&str, &str)]; 2] = [&[], &[("origin", SITE)]];

async fn next(client: &Client, namespace: &str, headers: &[(&str, &str)]) -> Response {
    let path = format!("/api/v1/namespaces/{namespace}/next");
    client.send(client.request(Method::POST, &path, headers, Body::empty())).await
}

#[tokio::test]
async fn one_id_is_answered_as_text_and_counted_on_both_paths() {
    let node = TestNode::start_with(&[("http.cors_origins", SITE)]).await;
    let client = node.client_of("shop", &["ids"]).await;
    let start = 5_000_000_000_000_000_001_u64;
    node.client().post("/api/v1/namespaces", &json!({ "name": "orders", "start": start, "stride": 2 })).await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "tickets", "ordered": true })).await;
    assert_eq!(draw(&client, 1).await, [start]);
    for (number, headers) in (1..).zip(BOTH_PATHS) {
        let answer = next(&client, "orders", &[headers, &[("x-request-id", "mine")]].concat()).await;
        assert_eq!((answer.status.as_u16(), answer.text()), (200, &*(start + 2 * number).to_string()));
        let shown = ["content-type", "cache-control", "x-request-id", "authorization"].map(|name| answer.header(name));
        assert_eq!(shown, ["text/plain; charset=utf-8", "no-store", "mine", ""]);
        assert_eq!(answer.header("access-control-allow-origin") == SITE, !headers.is_empty());
        assert_eq!(next(&client, "tickets", headers).await.text(), number.to_string());
    }
    let route = r#"route="/api/v1/namespaces/{name}/next""#;
    for (sample, expected) in [
        (format!(r#"stint_http_requests_total{{{route},method="POST",status="200"}}"#), 4),
        (format!("stint_http_request_duration_seconds_count{{{route}}}"), 4),
        (r#"stint_ids_issued_by_key_total{namespace="orders",key="test"}"#.to_owned(), 3),
        (r#"stint_ids_issued_total{namespace="orders",source="raft"}"#.to_owned(), 3),
    ] {
        assert_eq!(node.admin().sample::<u64>(&sample).await, Some(expected), "{sample}");
    }
    let key = node.client().get("/api/v1/keys").await.json()["keys"][0]["id"].clone();
    assert_eq!(next(&client, "orders", &[]).await.status, 200);
    node.client().delete(&format!("/api/v1/keys/{key}")).await;
    next(&client, "orders", &[]).await.problem(401, "unauthorized");
}

#[tokio::test]
async fn both_routes_refuse_the_same_requests_in_the_same_words() {
    let node = TestNode::start().await;
    let (admin, reader) = (node.client(), node.client_of("reader", &["links:read"]).await);
    admin.post("/api/v1/namespaces", &json!({ "name": "orders", "quota": 1 })).await;
    let path = "/api/v1/namespaces/orders/next";
    assert!(admin.post(path, &json!({ "count": 5 })).await.problem(413, "body-too-large").contains("/api/v1/ids"));
    admin
        .send(admin.request(Method::POST, &format!("{path}?count=5"), &[], Body::empty()))
        .await
        .problem(400, "invalid-query");
    admin.get(path).await.problem(405, "method-not-allowed");
    next(&admin, "Orders", &[]).await.problem(404, "namespace-not-found");
    assert_eq!(next(&admin, "%6Frders", &[]).await.text(), "1", "the refused requests have used no ID");
    for (client, namespace, status, slug) in [
        (&admin, "orders", 409, "quota-reached"),
        (&admin, "none", 404, "namespace-not-found"),
        (&admin, "snowflake", 404, "namespace-not-found"),
        (&admin, "links", 403, "forbidden"),
        (&reader, "orders", 403, "forbidden"),
        (&node.visitor(), "orders", 401, "unauthorized"),
        (&admin.with_key(Some("wrong")), "orders", 401, "unauthorized"),
    ] {
        let mut details = Vec::new();
        for headers in BOTH_PATHS {
            let listed = client.post_with("/api/v1/ids", headers, &json!({ "namespace": namespace })).await;
            for answer in [listed, next(client, namespace, headers).await] {
                assert_eq!(answer.header("connection"), "", "only a 503 closes the connection");
                details.push(answer.problem(status, slug));
            }
        }
        assert!(details.iter().all(|detail| *detail == details[0]), "{details:?}");
    }
}

#[tokio::test]
async fn the_short_path_waits_for_a_body_that_comes_later() {
    let node = TestNode::start().await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    let body = r#"{"namespace":"orders"}"#;
    let head = format!(
        "POST /api/v1/ids HTTP/1.1\r\nHost: a\r\nX-Api-Key: {}\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\nExpect: 100-continue\r\n\r\n",
        node.key,
        body.len()
    );
    let mut stream = BufReader::new(TcpStream::connect(node.node.address).await.unwrap());
    let mut exchange = async |sent: &str, last: u8| {
        stream.write_all(sent.as_bytes()).await.unwrap();
        let mut received = Vec::new();
        tokio::time::timeout(DEADLINE, stream.read_until(last, &mut received)).await.unwrap().unwrap();
        String::from_utf8(received).unwrap()
    };
    for id in 1..=3 {
        assert_eq!(exchange(&head, b'\n').await, "HTTP/1.1 100 Continue\r\n");
        assert!(exchange(body, b'}').await.ends_with(&format!(r#"{{"namespace":"orders","ids":[{id}]}}"#)));
    }
}

#[tokio::test]
async fn a_node_that_has_lost_the_allocators_closes_the_connections_that_it_refuses() {
    let mut cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve_links_with(&["--ids-only", "--ids", "snowflake"], 1, &[]).await;
    let client = node.client();
    client.post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    client.post("/api/v1/namespaces", &json!({ "name": "tickets", "ordered": true })).await;
    assert_eq!(draw(&client, 1).await, [1]);
    let snowflake = async || next(&client, "snowflake", &[]).await.text().parse::<u64>().unwrap();
    let (first, second) = (snowflake().await, snowflake().await);
    assert!(1 << 53 < first && first < second, "{first}, {second}");
    let lease = client.post("/api/v1/workers", &json!({})).await.json()["lease"].as_str().unwrap().to_owned();

    cluster.take(1).kill().await;
    let requests = [
        (Method::POST, "ids".to_owned(), r#"{"namespace": "tickets"}"#),
        (Method::POST, "namespaces/tickets/next".to_owned(), ""),
        (Method::GET, "namespaces/orders".to_owned(), ""),
        (Method::GET, "ids/1?namespace=orders".to_owned(), ""),
        (Method::POST, "workers".to_owned(), "{}"),
        (Method::PATCH, format!("workers/{lease}"), "{}"),
        (Method::DELETE, format!("workers/{lease}"), ""),
    ];
    let answers = requests.iter().map(|(method, path, body)| {
        let headers = [("content-type", "application/json")];
        client.send(client.request(method.clone(), &format!("/api/v1/{path}"), &headers, Body::from(*body)))
    });
    for (request, answer) in requests.iter().zip(join_all(answers).await) {
        assert_eq!((answer.status.as_u16(), answer.header("connection")), (503, "close"), "{request:?}");
    }
    let reserved = next(&client, "orders", &[]).await;
    assert_eq!((reserved.text(), reserved.header("connection")), ("2", ""));
}
