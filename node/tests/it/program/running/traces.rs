//! Traces: which data a collector receives, and which it never does.

use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::routing::post;
use parking_lot::Mutex;
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::{Program, TestNode, eventually};

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

/// A collector that records what it receives.
async fn collector() -> (String, Arc<Mutex<Vec<u8>>>) {
    let kept = Arc::<Mutex<Vec<u8>>>::default();
    let keep = Arc::clone(&kept);
    let route = post(move |body: Bytes| async move { keep.lock().extend_from_slice(&body) });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    #[expect(clippy::disallowed_methods, reason = "it ends with the test's runtime")]
    tokio::spawn(async move { axum::serve(listener, Router::new().route("/v1/traces", route)).await });
    (url, kept)
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_adds_a_span_to_its_trace_without_code_or_url() {
    let (url, kept) = collector().await;
    let node = TestNode::start_with(&[("trace.endpoint", &url), ("trace.one_in", "1")]).await;
    node.client().create(&json!({ "url": "https://secret.example/", "alias": "zebra1" })).await;
    assert_eq!(node.visitor().get_with("/zebra2", &[("x-request-id", "lost-visitor")]).await.status, 404);
    for flags in ["01", "00"] {
        let trace = TRACE.replace('4', if flags == "01" { "4" } else { "5" });
        let parent = format!("00-{trace}-00f067aa0ba902b7-{flags}");
        let headers = [("traceparent", parent.as_str()), ("tracestate", "rojo=00f067aa0ba902b7")];
        assert_eq!(node.visitor().get_with("/zebra1", &headers).await.status, 302);
    }
    let trace_id = number(TRACE);
    eventually("the span arrives", || async { contains(&kept.lock(), &trace_id) }).await;
    let sent = kept.lock().clone();
    assert!(contains(&sent, b"GET /{code}"), "a span is named by its route");
    assert!(contains(&sent, b"POST /api/v1/links"), "a request without a traceparent starts a trace");
    assert!(contains(&sent, &0x00f0_67aa_0ba9_02b7_u64.to_be_bytes()), "the caller's span is its parent");
    assert!(contains(&sent, b"rojo=00f067aa0ba902b7"), "the tracestate of other systems is passed on");
    for attribute in ["stint.request_id", "lost-visitor", "link-not-found", "service.instance.id"] {
        assert!(contains(&sent, attribute.as_bytes()), "{attribute}");
    }
    assert!(!contains(&sent, b"error.type"), "a 404 is no failure of the server");
    assert!(!contains(&sent, b"zebra") && !contains(&sent, b"secret.example"));
    let unsampled = number(&TRACE.replace('4', "5"));
    assert!(!contains(&sent, &unsampled), "the caller decided not to record this trace");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_collector_is_named_by_the_setting_or_by_the_variables_of_opentelemetry() {
    let standard = "OTEL_EXPORTER_OTLP_ENDPOINT";
    for (variable, path, other, is_sent) in [
        ("STINT_TRACE__ENDPOINT", "/v1/traces/", (standard, "http://127.0.0.1:1"), true),
        ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "/v1/traces", (standard, "http://127.0.0.1:1"), true),
        (standard, "/", ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"), true),
        (standard, "", ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"), false),
        (standard, "", ("OTEL_SDK_DISABLED", "True"), false),
        (standard, " is no URL", ("OTEL_TRACES_EXPORTER", "otlp"), false),
    ] {
        let ((url, kept), dir) = (collector().await, tempfile::tempdir().unwrap());
        let url = url + path;
        let environment = [(variable, &*url), other, ("OTEL_SERVICE_NAME", "go-links"), ("STINT_TRACE__ONE_IN", "1")];
        let program = Program::start_with_flags(&dir.path().join("data"), &[], &environment).await;
        program.client().get("/api/v1/links").await;
        assert_eq!(program.terminate().await, Some(0));
        assert_eq!(contains(&kept.lock(), b"go-links"), is_sent, "{environment:?}");
    }
}

/// The trace ID in binary form, as it is sent.
fn number(trace: &str) -> [u8; 16] {
    u128::from_str_radix(trace, 16).unwrap().to_be_bytes()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_standard_variable_chooses_the_sampler() {
    for (sampler, is_sent) in [("always_off", false), ("parentbased_always_off", true)] {
        let ((url, kept), dir) = (collector().await, tempfile::tempdir().unwrap());
        let variables = [("OTEL_EXPORTER_OTLP_ENDPOINT", &*url), ("OTEL_TRACES_SAMPLER", sampler)];
        let program = Program::start_with_flags(&dir.path().join("data"), &[], &variables).await;
        program.client().get_with("/health", &[("traceparent", &format!("00-{TRACE}-00f067aa0ba902b7-01"))]).await;
        program.terminate().await;
        assert_eq!(contains(&kept.lock(), &number(TRACE)), is_sent, "{sampler}");
    }
}
