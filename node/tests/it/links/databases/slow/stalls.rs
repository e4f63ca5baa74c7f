//! One connection, server or row that hangs must not hold up what others can answer.

use std::time::Duration;

use serde_json::json;
use sqlx::{Connection as _, PgConnection};
use tokio::time::Instant;

use super::replicas::until_replicas_answer;
use crate::links::databases::site::{Server, Site};
use crate::support::fleet::{Fleet, FleetOptions, reports};
use crate::support::{eventually, in_parallel};

/// Just below the time after which a node gives up on a statement.
const BEFORE_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a lock.
const BEFORE_LOCK_TIMEOUT: Duration = Duration::from_millis(3500);

/// Lets one of the node's connections go silent, among those that fit this condition on `pg_stat_activity`.
async fn silence_one(server: &Server, condition: &str) {
    let port =
        format!("SELECT coalesce(min(client_port), 0) FROM pg_stat_activity WHERE usename = 'app' AND {condition}");
    eventually("such a connection", || async { server.number(&port) > 0 }).await;
    server.network.silence([u16::try_from(server.number(&port)).unwrap()]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_redirect_while_servers_hang_a_connection_is_silent_and_one_is_promoted() {
    let site = Site::start(2, 100).await;
    let node = site.node(&[]).await;
    until_replicas_answer(&node).await;
    let [hung, healthy] = &site.standbys[..] else { unreachable!() };
    site.primary.set_round_trip(60_000);
    hung.set_round_trip(60_000);
    node.follow(10..30).await;

    reports(&node.program, "there is no primary").await;
    hung.postgres.crash();
    site.primary.postgres.crash();
    silence_one(healthy, "query LIKE '%= ANY($1)%'").await;
    for link in 30..40 {
        let began = Instant::now();
        node.follow([link]).await;
        assert!(began.elapsed() < BEFORE_TIMEOUT, "the lookup has waited for the silent connection");
    }

    // At this distance, the node needs more than a second to check a new primary.
    healthy.set_round_trip(80);
    let admin = node.program.admin_client();
    healthy.postgres.execute("SELECT pg_promote(false)");
    eventually("the promoted standby is in use", || async {
        node.follow(40..44).await;
        admin.sample("stint_db_primary_timeline").await == Some(2)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_locked_link_holds_up_no_other_and_a_commit_without_an_answer_has_no_outcome_in_the_audit_log() {
    let site = Site::start(0, 1).await;
    let node = site.node(&[]).await;
    let client = &node.client;
    for alias in ["the-locked-one", "the-other-one"] {
        client.create(&json!({ "url": "https://example.com/", "alias": alias, "max_visits": 20 })).await;
    }
    let visit = async |alias: &str| client.get(&format!("/{alias}")).await.status.as_u16();
    let lock = site.primary.hold("SELECT FROM links WHERE alias = 'the-locked-one' FOR UPDATE").await;
    let before = site.primary.statements("WITH held AS");
    let (locked, other) = tokio::join!(in_parallel(5, 0..5, |_| visit("the-locked-one")), async {
        eventually("a visit waits", || async { site.primary.statements("WITH held AS") > before }).await;
        let began = Instant::now();
        let statuses = in_parallel(25, 0..25, |_| visit("the-other-one")).await;
        assert!(began.elapsed() < BEFORE_LOCK_TIMEOUT, "the visits have waited for the other link");
        statuses
    });
    assert_eq!(locked, [503; 5]);
    assert_eq!([302, 410].map(|status| other.iter().filter(|it| **it == status).count()), [20, 5], "{other:?}");
    let before = site.primary.statements("WITH held AS");
    let (status, ()) = tokio::join!(visit("the-locked-one"), async {
        eventually("the visit waits", || async { site.primary.statements("WITH held AS") > before }).await;
        drop(lock);
    });
    assert_eq!((status, site.primary.number("SELECT sum(visits) FROM links")), (302, 21));

    site.primary.postgres.execute(
        "CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END';
         CREATE TRIGGER wait BEFORE INSERT ON domains FOR EACH ROW EXECUTE FUNCTION wait()",
    );
    let lock = site.primary.hold("SELECT pg_advisory_xact_lock(1)").await;
    let block = json!({ "action": "block" });
    let (answer, ()) = tokio::join!(client.put("/api/v1/domains/evil.example", &block), async {
        silence_one(&site.primary, "wait_event = 'advisory'").await;
        drop(lock);
    });
    assert_eq!((answer.status.as_u16(), site.primary.number("SELECT count(*) FROM domains")), (503, 1));
    let entry = client.get("/api/v1/audit").await.json()["entries"][0].take();
    assert_eq!([&entry["action"], &entry["succeeded"]], [&json!("domain.block"), &json!(null)], "{entry}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_visitors_of_a_busy_link_get_their_turn_while_commits_are_slow() {
    let fleet = Fleet::small(8).await;
    let link = json!({ "url": "https://example.com/", "alias": "busy-link", "max_visits": 300 });
    fleet.client(0).create(&link).await;
    fleet.primary.execute_on(
        "stint",
        "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.3); RETURN NEW; END';
         CREATE CONSTRAINT TRIGGER slow AFTER UPDATE ON links INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION slow()",
    );
    let clients: Vec<_> = (0..8).map(|node| fleet.client(node)).collect();
    let statuses = in_parallel(80, 0..320, async |n| clients[n % 8].get("/busy-link").await.status.as_u16()).await;
    assert_eq!([302, 410].map(|status| statuses.iter().filter(|it| **it == status).count()), [300, 20], "{statuses:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visit_that_has_queued_for_its_link_does_not_make_a_slow_standby_look_dead() {
    let fleet = Fleet::start(FleetOptions { source: "postgres", replicas: 1, nodes: 1, synchronous: true }).await;
    let client = fleet.client(0);
    client.create(&json!({ "url": "https://example.com/", "alias": "busy-link", "max_visits": 9 })).await;
    for (server, setting) in
        [(&fleet.replicas[0], "recovery_min_apply_delay = '2s'"), (&fleet.primary, "synchronous_commit = remote_apply")]
    {
        server.execute(&format!("ALTER SYSTEM SET {setting}"));
        server.execute("SELECT pg_reload_conf()");
    }
    let mut lock = PgConnection::connect(&fleet.primary.url("stint")).await.unwrap();
    sqlx::raw_sql("BEGIN; SELECT FROM links FOR UPDATE").execute(&mut lock).await.unwrap();
    let (visit, ()) = tokio::join!(client.get("/busy-link"), async {
        sqlx::raw_sql("SELECT pg_sleep(3); ROLLBACK").execute(&mut lock).await.unwrap();
    });
    let log = fleet.nodes[0].whole_log().await;
    assert!(visit.status == 302 && !log.contains("refusing all changes"), "{visit:?} {log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_two_connections_wait_for_locked_links() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    for n in 0..6 {
        client.create(&json!({ "url": "https://example.com/", "alias": format!("link-{n}"), "max_visits": 1 })).await;
    }
    let mut lock = PgConnection::connect(&fleet.primary.url("stint")).await.unwrap();
    sqlx::raw_sql("BEGIN; SELECT FROM links WHERE alias <> 'link-0' FOR UPDATE").execute(&mut lock).await.unwrap();
    let visit = async |n| client.get(&format!("/link-{n}")).await.status.as_u16();
    let waiting = || fleet.primary.execute("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'");
    let (statuses, ()) = tokio::join!(in_parallel(5, 1..6, &visit), async {
        eventually("two batches wait", || async { waiting() == "2" }).await;
        assert_eq!((visit(0).await, waiting().as_str()), (302, "2"));
        drop(lock);
    });
    assert_eq!(statuses, [302; 5]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_standby_that_keeps_a_dead_primarys_lock_on_the_settings_redirects() {
    let site = Site::start(1, 20).await;
    let node = site.node(&[]).await;
    let _lock = site.primary.hold("LOCK TABLE settings; SELECT pg_switch_wal()").await;
    reports(&node.program, "its table `settings` is locked").await;
    site.primary.postgres.crash();
    reports(&node.program, "there is no primary").await;
    node.follow(0..20).await;
}
