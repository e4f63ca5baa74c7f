//! Short domains on several nodes: all know a domain before it takes links, and none redirects on a guess.

use futures_util::FutureExt as _;
use futures_util::future::{Either, select};
use serde_json::json;
use sqlx::{Connection as _, PgConnection};

use super::everywhere;
use super::hosts::add_host;
use crate::support::fleet::{Fleet, database_through, ready};
use crate::support::short_domains::{GO, SHOP, link, path_of, register, visit};
use crate::support::{TcpProxy, eventually};

const MIN_VERSION: &str = "SELECT value FROM settings WHERE name = 'schema_min_version'";

#[tokio::test]
async fn names_that_are_given_during_a_registration_keep_their_links_on_every_node() {
    let fleet = Fleet::small(2).await;
    let (one, other) = (fleet.client(0), fleet.client(1));
    let settings = json!({});
    let mut registering = Box::pin(register(&one, GO, &settings).fuse());
    let mut given = Vec::new();
    loop {
        let name = format!("name-{}", given.len());
        let giving = Box::pin(async {
            other.create(&link(None, Some(&name), "first")).await;
            let early = other.try_create(&link(Some(GO), Some(&name), "go")).await;
            assert!([201, 409, 422].contains(&early.status.as_u16()), "{early:?}");
            visit(&other, GO, &name).await
        });
        let (seen, is_done) = match select(giving, &mut registering).await {
            Either::Left((seen, _)) => (seen, false),
            Either::Right((_, giving)) => (giving.await, true),
        };
        given.push((name.clone(), seen));
        if is_done {
            break;
        }
    }
    other.create(&link(Some(GO), Some("at-once"), "go")).await;
    assert_eq!(visit(&one, GO, "at-once").await, "go");
    assert!(["first", "404"].iter().all(|wanted| given.iter().any(|(_, seen)| seen == wanted)), "{given:?}");
    // Check only the aliases that were created around the domain's registration, because only they can race with it.
    let turn = given.iter().position(|(_, seen)| seen != "first").unwrap();
    for (name, seen) in given.iter().skip(turn.saturating_sub(20)).take(40) {
        let answer = one.try_create(&link(Some(GO), Some(name), "go")).await;
        assert_eq!(answer.status == 409, seen == "first", "{name} was {seen}: {answer:?}");
        for node in [&one, &other] {
            assert_eq!(everywhere(node, name).await[..2], ["first", if seen == "first" { "first" } else { "go" }]);
        }
    }
}

#[tokio::test]
async fn a_node_that_is_cut_off_redirects_what_it_knows_and_never_guesses() {
    let fleet = Fleet::small(1).await;
    let line = TcpProxy::to(fleet.primary.port()).await;
    let node = fleet.serve(2, &[("STINT_IDS__SOURCE", "postgres"), ("DATABASE_URL", &database_through(&line))]).await;
    ready(&node).await;
    let (admin, cut_off) = (fleet.client(0), node.client());
    admin.create(&link(None, Some("old-name"), "old")).await;
    register(&admin, GO, &json!({})).await;
    cut_off.create(&link(Some(GO), Some("own-name"), "go")).await;
    assert_eq!(visit(&cut_off, "127.0.0.1", "old-name").await, "old");

    line.cut();
    register(&admin, SHOP, &json!({})).await;
    admin.create(&link(None, Some("sale"), "first")).await;
    let code = admin.create(&link(Some(SHOP), Some("sale"), "shop")).await["drawn_code"].take();
    eventually("the link is in Redis", || async { visit(&cut_off, "127.0.0.1", "sale").await == "first" }).await;
    assert_eq!(everywhere(&cut_off, "sale").await, ["first", "503", "503", "503"]);
    assert_eq!(visit(&cut_off, SHOP, code.as_str().unwrap()).await, "503");
    assert_eq!(everywhere(&cut_off, "old-name").await, ["old"; 4]);
    for path in ["own-name", "own-name/", "old-name/"] {
        assert_eq!(visit(&cut_off, GO, path).await, if path.starts_with("own") { "go" } else { "old" });
    }

    line.restore();
    eventually("the node knows the domain", || async {
        let answer = visit(&cut_off, SHOP, "sale").await;
        assert!(["shop", "503"].contains(&answer.as_str()), "{answer}");
        answer == "shop"
    })
    .await;
}

#[tokio::test]
async fn no_domain_is_registered_beside_an_older_node_and_none_starts_afterwards() {
    let fleet = Fleet::small(1).await;
    let (admin, settings) = (fleet.client(0), json!({}));
    // Imitate the Postgres connection of an older node, with the default `application_name` and with a custom one.
    for (name, statement) in
        [("stint", "SELECT 1"), ("chosen", "SELECT value FROM settings WHERE name = 'domains_version'")]
    {
        let mut older =
            PgConnection::connect(&format!("{}?application_name={name}", fleet.database_url())).await.unwrap();
        sqlx::query(statement).execute(&mut older).await.unwrap();
        let refused = admin.put(&path_of(GO), &settings).await.problem(409, "domain-change-refused");
        assert!(refused.contains("upgrade or stop"), "{refused}");
        older.close().await.unwrap();
        let is_gone = format!("SELECT count(*) FROM pg_stat_activity WHERE application_name = '{name}'");
        eventually("the connection has ended", || async { fleet.primary.execute(&is_gone).trim() == "0" }).await;
    }
    assert_eq!(fleet.primary.execute_on("stint", MIN_VERSION).trim(), "1");

    // A registration that was cut off after its first step.
    let insert = format!(
        "INSERT INTO short_domains (id, host, is_ready, is_http, is_closed) VALUES (1, '{GO}', false, false, false)"
    );
    fleet.primary.execute_on("stint", &insert);
    assert_eq!(fleet.primary.execute_on("stint", MIN_VERSION).trim(), "11");
    assert_eq!(admin.get("/api/v1/short-domains").await.json()["domains"][0]["ready"], false);
    assert!(admin.try_create(&link(Some(GO), None, "go")).await.problem(422, "invalid-field").contains("isn't ready"));
    assert_eq!(register(&admin, GO, &settings).await["ready"], true);
    admin.create(&link(Some(GO), None, "go")).await;
}

#[tokio::test]
async fn nothing_that_a_node_without_host_options_would_ignore_is_stored_beside_one() {
    let fleet = Fleet::small(2).await;
    let admin = fleet.client(0);
    register(&admin, GO, &json!({})).await;
    // The query with which an older node, without host options, polls the domains.
    let list = "
    SELECT value AS version, id, host, is_ready, is_http, port FROM settings, short_domains";
    let mut older = PgConnection::connect(&format!("{}?application_name=old", fleet.database_url())).await.unwrap();
    for attempt in 0..4 {
        sqlx::query(list).execute(&mut older).await.unwrap();
        let refused = match attempt {
            0 => admin.put(&path_of(SHOP), &json!({ "inherits_names": false })).await,
            1 => admin.put(&path_of(GO), &json!({ "unknown_url": "https://example.com/{path}" })).await,
            2 => add_host(&admin, GO, "www.go.example", Some(true)).await,
            _ => admin.try_create(&link(Some(GO), Some("docs"), "manual")).await,
        };
        assert!(refused.problem(409, "domain-change-refused").contains("upgrade or stop"), "{attempt}");
    }
    sqlx::query(list).execute(&mut older).await.unwrap();
    register(&admin, SHOP, &json!({})).await;
    assert_eq!(fleet.primary.execute_on("stint", MIN_VERSION).trim(), "11");
    older.close().await.unwrap();
    let is_gone = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'old'";
    eventually("the connection has ended", || async { fleet.primary.execute(is_gone).trim() == "0" }).await;
    admin.create(&link(Some(GO), Some("docs"), "manual")).await;
    assert_eq!(visit(&fleet.client(1), GO, "docs").await, "manual");
    assert_eq!(fleet.primary.execute_on("stint", MIN_VERSION).trim(), "17");
}
