//! Short domains on several nodes: all know a domain before it takes links, and none redirects on a guess.

use futures_util::FutureExt as _;
use futures_util::future::{Either, select};
use serde_json::json;

use super::everywhere;
use crate::support::fleet::{Fleet, database_through, ready};
use crate::support::short_domains::{GO, SHOP, link, register, visit};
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
async fn an_interrupted_registration_is_finished_by_the_next_and_marks_the_schema() {
    let fleet = Fleet::small(1).await;
    let (admin, settings) = (fleet.client(0), json!({}));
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
async fn a_reserved_word_works_on_another_node_at_once_and_marks_the_schema() {
    let fleet = Fleet::small(2).await;
    let admin = fleet.client(0);
    register(&admin, GO, &json!({})).await;
    register(&admin, SHOP, &json!({})).await;
    assert_eq!(fleet.primary.execute_on("stint", MIN_VERSION).trim(), "11");
    admin.create(&link(Some(GO), Some("docs"), "manual")).await;
    assert_eq!(visit(&fleet.client(1), GO, "docs").await, "manual");
    assert_eq!(fleet.primary.execute_on("stint", MIN_VERSION).trim(), "17");
}
