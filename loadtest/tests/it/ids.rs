//! The scenario `ids` tests namespaces with every setting, on both ports, and leaves real ones alone.

use futures_util::future::join_all;
use serde_json::json;

use crate::fake_server::{Defect, FakeServer};
use crate::program::{ProgramOutput, command};

async fn draw(server: &FakeServer, more: &str) -> ProgramOutput {
    command(&format!("--scenario ids --target {} --key key --users 4 --rate 100 --duration 1s {more}", server.url))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn namespaces_with_settings_pass() {
    let all = [
        json!({ "ordered": true }),
        json!({ "ordered": true, "compact": true }),
        json!({ "ordered": true, "kind": "periodic" }),
        json!({ "ordered": false, "kind": "scrambled" }),
        json!({ "ordered": false, "stride": 10, "remainder": 3 }),
    ];
    join_all(all.into_iter().map(async |settings| {
        let server = FakeServer::start(Defect::Nothing).await;
        server.memory().namespaces.insert("loadtest".to_owned(), settings.clone());
        let output = draw(&server, &format!("--metrics-url {}", server.url)).await;
        assert_eq!((output.code, &output.summary()["order_checked"]), (0, &settings["ordered"]), "{output:?}");
    }))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn falling_ids_fail_only_in_an_ordered_namespace() {
    let server = FakeServer::start(Defect::FallingIds).await;
    assert_eq!(draw(&server, "").await.code, 0);
    let output = draw(&server, "--ordered --max-failed 1000").await;
    assert!(output.code == 1 && output.number("out_of_order") > 0, "{output:?}");
    assert!(output.stderr.contains(": out of order: the ID "), "{output:?}");
    assert_eq!(server.memory().namespaces["loadtest-ordered"]["ordered"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn both_ports_share_the_checks() {
    let cases = [
        (Defect::Nothing, "", 0, ""),
        (Defect::Nothing, "--count 7", 0, ""),
        (Defect::RefusesHalf, "--max-failed 1000", 0, "INCR: unavailable"),
        (Defect::RedisPortIsBehind, "--max-failed 1000", 1, "INCR: out of order"),
        (Defect::IdTwice, "--max-failed 1000", 1, "duplicate"),
    ];
    join_all(cases.into_iter().map(async |(defect, more, code, printed)| {
        let server = FakeServer::start(defect).await;
        let port = server.redis_port().await;
        let output = draw(&server, &format!("--ordered --resp-target {} {more}", port.url)).await;
        assert!(output.code == code && output.stderr.contains(printed), "{defect:?}: {output:?}");
        assert_eq!(output.number("ids"), server.memory().ids, "{output:?}");
        assert_eq!(more == "--count 7", output.number("ids") == 7 * output.number("requests"), "{output:?}");
    }))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_redis_port_alone_needs_a_key_and_a_namespace_for_tests() {
    let server = FakeServer::start(Defect::Nothing).await;
    let port = server.redis_port().await;
    let run = async |more: &str| command(&format!("--resp-target {} --smoke --rate 50 {more}", port.url)).await;
    assert!(run("").await.mistake().contains("needs an API key"));
    assert!(run("--key other").await.mistake().contains("needs an API key"));
    assert!(run("--key key").await.mistake().contains("has no namespace `loadtest`"));
    server.memory().namespaces.extend(["loadtest", "orders"].map(|name| (name.to_owned(), json!({}))));
    assert!(run("--key key --namespace orders").await.mistake().contains("would use up its IDs"));
    let output = run("--key key").await;
    assert!(output.code == 0 && output.number("ids") > 0, "{output:?}");
    assert_eq!(output.summary()["runs"].as_array().unwrap().len(), 1, "only `ids` runs: {output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn real_namespaces_and_tenants_are_refused_before_any_change() {
    let server = FakeServer::start(Defect::Nothing).await;
    server.memory().namespaces.insert("orders".to_owned(), json!({ "ordered": true }));
    server.memory().patterns.insert("tickets.".to_owned(), json!({ "ordered": true }));
    for arguments in ["--namespace orders", "--namespace tickets.acme", "--namespace new --ordered"] {
        let output = draw(&server, arguments).await;
        assert!(output.mistake().contains("would use up its IDs"), "{output:?}");
    }
    assert!(draw(&server, "--namespace loadtest/../x").await.mistake().contains("--namespace must have"));
    let memory = server.memory();
    assert_eq!((memory.ids, memory.namespaces.len()), (0, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pattern_gives_its_settings_to_a_namespace_for_tests() {
    let server = FakeServer::start(Defect::Nothing).await;
    server.memory().patterns.insert("loadtest.".to_owned(), json!({ "ordered": true }));
    let output = draw(&server, "--namespace loadtest.acme").await;
    assert_eq!((output.code, &output.summary()["order_checked"]), (0, &true.into()), "{output:?}");
    assert_eq!(draw(&server, "--namespace plain").await.code, 0, "any name may have the default settings");
}

#[tokio::test(flavor = "multi_thread")]
async fn snowflake_ids_are_tested_without_creating_a_namespace() {
    let server = FakeServer::start(Defect::Nothing).await;
    let both_ports = format!("--namespace snowflake --resp-target {}", server.redis_port().await.url);
    let output = draw(&server, "--namespace snowflake").await;
    assert!(output.code == 0 && output.number("ids") > 0, "{output:?}");
    assert!(server.memory().namespaces.is_empty());
    assert!(draw(&server, &format!("{both_ports} --count 2")).await.mistake().contains("aren't consecutive"));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_user_has_its_own_connection_so_that_a_load_balancer_can_spread_them() {
    let server = FakeServer::start(Defect::Nothing).await;
    server.memory().namespaces.insert("loadtest".to_owned(), json!({}));
    let output = command(&format!("--scenario ids --target {} --users 10 --steady 20 --duration 1s", server.url)).await;
    assert_eq!((output.code, server.memory().draws_by_connection.len()), (0, 10), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_of_an_answer_includes_its_body() {
    let output = draw(&FakeServer::start(Defect::SlowBody).await, "--p99 400ms").await;
    assert!(output.code == 1 && output.broken().contains("(--p99)"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_garbled_answer_of_the_redis_port_is_wrong_and_not_missing() {
    let server = FakeServer::start(Defect::GarbledIncrement).await;
    let port = server.redis_port().await;
    let output = draw(&server, &format!("--resp-target {} --max-failed 1000", port.url)).await;
    assert!(output.code == 1 && output.stderr.contains("malformed answer"), "{output:?}");
}
