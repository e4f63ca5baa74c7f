//! One node with a wrong clock, a frozen process or a wrong secret doesn't hurt the others.

use rustix::process::Signal;
use serde_json::json;

use super::{comes_to, finds, sql};
use crate::support::fleet::{Fleet, FleetOptions, create, followed, ready, reports};
use crate::support::{Program, away_from_midnight, eventually, faketime};

async fn with_clock(fleet: &Fleet, offset: &str) -> Program {
    let mut clock = faketime::fixed(offset);
    clock.push(("STINT_IDS__SOURCE", "postgres"));
    let node = fleet.serve(9, &clock).await;
    ready(&node).await;
    node
}

#[tokio::test]
async fn nodes_whose_clocks_are_years_wrong_delete_only_what_has_really_expired() {
    away_from_midnight(0).await;
    let fleet = Fleet::small(0).await;
    let behind = with_clock(&fleet, "-400d").await;
    let link = json!({ "url": "https://example.com/", "alias": "in-bin" });
    assert_eq!(behind.client().post_with("/api/v1/links", &[("idempotency-key", "a")], &link).await.status, 201);
    behind.client().location("in-bin").await;
    assert!(behind.client().post("/api/v1/links/in-bin/bin", &json!({})).await.status.is_success());
    finds(&behind.client(), &["node-clock", "behind the database’s"]).await;
    comes_to(&fleet, "SELECT min(clicks) FROM click_totals", "1").await;
    behind.terminate().await;
    sql(
        &fleet,
        "INSERT INTO click_days (key, clicks, day) VALUES (7, 1, TODAY - 751), (7, 1, TODAY - 749);
         INSERT INTO visitor_salts VALUES (TODAY + 1, 'sixteen bytes ..') ON CONFLICT (day) DO NOTHING",
    );

    let ahead = with_clock(&fleet, "+800d").await;
    let code = create(&ahead.client(), "https://example.com/new").await;
    ahead.client().location(&code).await;
    comes_to(&fleet, "SELECT max(clicks) FROM click_totals", "2").await;
    comes_to(&fleet, "SELECT count(*) FROM click_days WHERE key = 7", "1").await;
    finds(&ahead.client(), &["node-clock", "ahead of the database’s"]).await;
    for (rows, kept) in [
        ("link_bin", "1"),
        ("idempotency", "1"),
        ("click_chunks", "2"),
        ("visitor_salts WHERE salt = 'sixteen bytes ..'", "1"),
    ] {
        assert_eq!(sql(&fleet, &format!("SELECT count(*) FROM {rows}")), kept, "{rows}");
    }
}

#[tokio::test]
async fn stint_dev_keeps_its_bin_for_a_day_after_the_clock_has_jumped() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let start = async |offset| Program::start_with_flags(&data, &[], &faketime::fixed(offset)).await;
    let is_in_bin = async |node: &Program| node.client().get("/api/v1/bin").await.text().contains("in-bin");
    let node = start("+0").await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "in-bin" })).await;
    assert!(node.client().post("/api/v1/links/in-bin/bin", &json!({})).await.status.is_success());
    node.terminate().await;
    for offset in ["+45d", "+800d", "+0"] {
        let node = start(offset).await;
        let is_warned = node.client().get("/api/v1/diagnosis").await.text().contains("past the last clean-up");
        assert_eq!((is_in_bin(&node).await, is_warned), (true, offset != "+0"), "{offset}");
        node.terminate().await;
    }

    let file = data.join("CLEANED");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(" 0", " 86400")).unwrap();
    let node = start("+800d").await;
    assert!(!is_in_bin(&node).await);
}

#[tokio::test]
async fn a_node_that_freezes_during_a_large_answer_loses_its_locks() {
    let fleet = Fleet::small(1).await;
    let code = create(&fleet.client(0), "https://example.com/").await;
    sql(
        &fleet,
        "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(3); RETURN OLD; END';
         CREATE TRIGGER slow BEFORE DELETE ON click_queue FOR EACH ROW WHEN (OLD.at = 1) EXECUTE FUNCTION slow();
         INSERT INTO click_queue (at, clicks, part, cost, counts) VALUES (1, 0, 0, 1, repeat('x', 50000000)::bytea)",
    );
    fleet.client(0).location(&code).await;
    let waiting = |event| format!("SELECT count(*) FROM pg_stat_activity WHERE wait_event = '{event}'");
    comes_to(&fleet, &waiting("PgSleep"), "1").await;
    fleet.nodes[0].signal(Signal::STOP);
    comes_to(&fleet, &waiting("ClientWrite"), "1").await;
    comes_to(&fleet, "SELECT id FROM click_turn FOR UPDATE SKIP LOCKED", "1").await;
}

#[tokio::test]
async fn a_node_notices_that_changes_were_deleted_during_a_pause_that_its_clock_missed() {
    let fleet = Fleet::small(2).await;
    let (editor, paused) = (fleet.client(0), fleet.client(1));
    let codes = [create(&editor, "https://example.com/a").await, create(&editor, "https://example.com/b").await];
    let admin = fleet.nodes[1].admin_client();
    eventually("the record was read", || async { admin.sample("stint_cache_trusted").await == Some(1) }).await;
    for code in &codes {
        paused.location(code).await;
    }
    fleet.nodes[1].signal(Signal::STOP);
    let new = "https://example.com/new";
    for code in &codes {
        assert_eq!(editor.patch(&format!("/api/v1/links/{code}"), &json!({ "url": new })).await.status, 200);
    }
    sql(&fleet, "DELETE FROM changes WHERE seq < (SELECT max(seq) FROM changes)");
    fleet.nodes[1].signal(Signal::CONT);
    eventually("the last change arrives", || async { followed(&paused, &codes[1]).await == new }).await;
    assert_eq!(followed(&paused, &codes[0]).await, new);
}

#[tokio::test]
async fn a_new_node_is_ready_unless_most_allocators_refuse_it() {
    let mut fleet = Fleet::start(FleetOptions { replicas: 0, nodes: 1, ..FleetOptions::default() }).await;
    let (secret, id) = ("x".repeat(40), "1".repeat(32));
    let (one, two) = ([("STINT_CLUSTER_SECRET", &*secret)], [("STINT_CLUSTER__ID", &*id)]);
    let refused: [Program; 2] = tokio::join!(fleet.serve(2, &one), fleet.serve(3, &two)).into();
    fleet.allocators.take(1).kill().await;
    for node in &refused {
        reports(node, "refuses").await;
        assert_eq!(node.admin_client().get("/readyz").await.status, 503);
    }
    fleet.allocators.take(2).kill().await;
    for node in refused.iter().chain(&fleet.nodes) {
        reports(node, "ok\n").await;
    }
}

#[tokio::test]
async fn a_link_that_is_followed_from_memory_returns_to_redis_after_an_eviction() {
    let fleet = Fleet::small(1).await;
    let (client, admin) = (fleet.client(0), fleet.nodes[0].admin_client());
    eventually("Redis is in use", || async { admin.sample("stint_cache_trusted").await == Some(1) }).await;
    let popular = create(&client, "https://example.com/popular").await;
    create(&client, "https://example.com/unused").await;
    let cached = || fleet.redis.ask(&["EVAL", "return #redis.call('KEYS', 'st:*:l????????')", "0"]);
    eventually("both are in Redis, beside the floor of the first change", || async { cached() == "3" }).await;
    fleet.redis.ask(&["EVAL", "redis.call('DEL', unpack(redis.call('KEYS', 'st:*:l????????')))", "0"]);
    for _ in 0..9 {
        client.location(&popular).await;
    }
    eventually("the popular link is back", || async { cached() == "1" }).await;
}
