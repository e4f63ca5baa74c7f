//! A node that serves only IDs, with a real allocator and a connection that tests can cut.

mod cuttable_allocator;

use std::assert_matches;

use cuttable_allocator::{CuttableAllocator, send};
use serde_json::{Value, json};
use stint_config::{Disk, Flag, Inputs, load};
use stint_model::ports::clock::SystemClock;
use stint_model::ports::entropy::OsEntropy;
use stint_telemetry::log;
use stint_telemetry::traces::Traces;

use super::*;

const KEY: &str = "the-admin-key-of-the-tests";

fn start(allocator: &Arc<CuttableAllocator>) -> ServeNode {
    let settings = [
        ("http.listen", "127.0.0.1:0"),
        ("http.drain_delay", "0s"),
        ("admin.listen", "127.0.0.1:0"),
        ("cluster.allocators", "127.0.0.1:7101"),
        ("auth.admin_key", KEY),
        ("ids.only", "true"),
    ];
    let flags = settings.map(|(key, value)| Flag { flag: "--test", key, value: value.to_owned() });
    let loaded = load(Inputs { role: Role::Serve, file: None, flags: &flags, files: &Disk }, []).unwrap();
    loaded.check_serve().unwrap();
    let (subscriber, log_level) = log::subscriber(&loaded.config.log, false, std::io::sink);
    // The log level can only be changed while the subscriber exists.
    Box::leak(Box::new(subscriber));
    let runtime = Runtime {
        cleans_up: true,
        clock: Arc::new(SystemClock),
        entropy: Arc::new(OsEntropy),
        log_level,
        traces: Traces::default(),
        manual: stint_api::http::Manual::default(),
    };
    start_ids_only(
        &loaded.config,
        crate::app::frontend::Ports::bind(&loaded.config).unwrap(),
        Arc::clone(allocator) as _,
        Arc::clone(allocator) as _,
        None,
        Registry::new().unwrap(),
        &runtime,
    )
    .unwrap()
}

async fn readyz(node: &ServeNode) -> (u16, String) {
    send(node.admin_address, "GET", "/readyz", None, None).await
}

/// Requests ten IDs of `orders`. Returns the status and the body.
async fn draw(node: &ServeNode) -> (u16, String) {
    let body = json!({ "namespace": "orders", "count": 10, "as": "ranges" });
    send(node.address, "POST", "/api/v1/ids", Some(KEY), Some(body)).await
}

#[tokio::test]
async fn a_node_with_reserved_ids_keeps_working_without_the_allocator() {
    let allocator = CuttableAllocator::open().await;
    let node = start(&allocator);
    assert_eq!(readyz(&node).await, (200, "ok\n".to_owned()), "it can request IDs at any time");
    let made = send(node.address, "POST", "/api/v1/namespaces", Some(KEY), Some(json!({ "name": "orders" }))).await;
    assert_eq!(made.0, 201, "{made:?}");
    let (status, ids) = draw(&node).await;
    assert!(status == 200 && ids.contains(r#"{"start":1,"end":11}"#), "{status} {ids}");
    allocator.cut();
    let (status, body) = readyz(&node).await;
    assert!(status == 200 && body.contains("cut off") && body.contains("reserved IDs"), "{status} {body}");
    let (status, ids) = draw(&node).await;
    assert!(status == 200 && ids.contains(r#"{"start":11,"end":21}"#), "{status} {ids}");
    assert!(node.stop().await);
    allocator.close().await;
}

#[tokio::test]
async fn a_node_without_reserved_ids_starts_and_reports_what_is_missing() {
    let allocator = CuttableAllocator::open().await;
    allocator.cut();
    let node = start(&allocator);
    let (status, body) = readyz(&node).await;
    assert!(status == 503 && body.contains("cut off") && body.contains("no IDs are reserved yet"), "{status} {body}");
    let (status, body) = draw(&node).await;
    assert!(status == 503 && body.contains("/problems/"), "{status} {body}");
    assert!(node.stop().await);
    allocator.close().await;
}

/// Every operation in the OpenAPI document, with placeholders for its path parameters.
fn operations() -> Vec<(String, String)> {
    let document: Value = serde_json::from_str(&http::document()).unwrap();
    let methods = |(path, item): (&String, &Value)| {
        let path = path.split('/').map(|part| if part.starts_with('{') { "1QSGPSF" } else { part });
        let path = path.collect::<Vec<_>>().join("/");
        let methods = item.as_object().unwrap().keys().map(|method| (method.to_uppercase(), path.clone()));
        methods.collect::<Vec<_>>()
    };
    document["paths"].as_object().unwrap().iter().flat_map(methods).collect()
}

#[tokio::test]
async fn requests_without_a_valid_key_never_reach_the_allocators() {
    let allocator = CuttableAllocator::open().await;
    let node = start(&allocator);
    let pages =
        ["/", "/static/stint.js", "/openapi.json", "/docs/", "/docs/problems/unavailable", "/1QSGPSF+", "/no/where"];
    let pages = pages.map(|path| ("GET".to_owned(), path.to_owned()));
    let operations = operations();
    assert!(operations.len() > 20, "{operations:?}");
    for (method, path) in operations.into_iter().chain(pages) {
        for key in [None, Some("a-key-that-nobody-has")] {
            let reaches_them = async || {
                let before = allocator.requests();
                let body = (method == "POST" || method == "PATCH").then(|| json!({}));
                send(node.address, &method, &path, key, body).await;
                allocator.requests() != before
            };
            // The node itself asks for their status every ten seconds, but not during three requests in a row.
            let always = reaches_them().await && reaches_them().await && reaches_them().await;
            assert!(!always, "{method} {path}");
        }
    }
    assert!(node.stop().await);
    allocator.close().await;
}

#[tokio::test]
async fn a_node_without_a_database_says_that_it_serves_only_ids() {
    let allocator = CuttableAllocator::open().await;
    let node = start(&allocator);
    let plain = json!({ "url": "https://example.com/" });
    let alias = json!({ "url": "https://example.com/", "alias": "mine" });
    let cases = [
        ("POST", "/api/v1/links", Some(plain.clone())),
        ("POST", "/api/v1/links", Some(alias)),
        ("POST", "/api/v1/links/bulk", Some(json!([plain]))),
        ("GET", "/api/v1/links", None),
        ("GET", "/api/v1/links/AbCdEfG", None),
        ("PATCH", "/api/v1/links/AbCdEfG", Some(json!({ "title": "new" }))),
        ("DELETE", "/api/v1/links/AbCdEfG", None),
        ("GET", "/api/v1/links/AbCdEfG/stats", None),
        ("GET", "/api/v1/links/AbCdEfG/qr", None),
        ("POST", "/api/v1/keys", Some(json!({ "name": "laptop", "scopes": ["ids"] }))),
        ("GET", "/api/v1/keys", None),
        ("DELETE", "/api/v1/keys/1", None),
        ("GET", "/api/v1/ids/AbCdEfG?namespace=links", None),
        ("GET", "/AbCdEfG", None),
        ("GET", "/AbCdEfG+", None),
    ];
    for (method, path, body) in cases {
        let (status, body) = send(node.address, method, path, Some(KEY), body).await;
        assert_eq!(status, 501, "{method} {path}: {body}");
        assert!(body.contains("/problems/ids-only") && body.contains("--ids-only"), "{method} {path}: {body}");
    }
    let (status, _) = send(node.address, "GET", "/api/v1/keys", Some("another-key"), None).await;
    assert_eq!(status, 401, "a wrong key is refused, although there are no keys in a database");
    assert!(node.stop().await);
    assert_matches!(allocator.status().await.unwrap().namespaces[..], []);
    allocator.close().await;
}
