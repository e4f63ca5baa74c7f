//! The console says only what is known, and its forms cause no outage.

use std::collections::HashSet;

use serde_json::json;

use super::{ORDERS, assert_shows, parts};
use crate::support::trio::{KEY, Trio};
use crate::support::{Browser, Client, TestNode, addresses, eventually};

const UNKNOWN: &str = "Unknown whether it was issued";
const NOBODY: &str = "Nobody has this ID";

async fn next(client: &Client, namespace: &str) -> Option<u64> {
    client.post("/api/v1/ids", &json!({ "namespace": namespace })).await.json()["ids"][0].as_u64()
}

/// The heading of the lookup's answer.
async fn verdict(browser: &Browser, namespace: &str, id: u64) -> String {
    let page = browser.open(&format!("/ui/ids?namespace={namespace}&id={id}")).await;
    parts(parts(page.text(), "id=\"origin\"", "</div>")[0], "<h3>", "</h3>")[0].to_owned()
}

#[tokio::test]
async fn no_answer_contradicts_the_ids_that_callers_got() {
    let trio = Trio::new();
    let mut members = trio.start_all().await;
    let admin = trio.client(0);
    for namespace in [
        json!({ "name": "compact", "compact": true }),
        json!({ "name": "daily", "kind": "periodic", "period": "day", "digits": 4 }),
    ] {
        assert_eq!(admin.post("/api/v1/namespaces", &namespace).await.status, 201);
    }
    let mut got = Vec::new();
    for member in 0..3 {
        got.push(next(&trio.client(member), "orders").await.unwrap());
    }
    let (compact, daily) = (next(&admin, "compact").await.unwrap(), next(&admin, "daily").await.unwrap());
    members.remove(2).kill().await;
    members.push(trio.start(2, &["--serve-ids"]).await);
    assert_eq!(members.remove(1).terminate().await, Some(0));
    let browser = Browser::signed_in(&admin, KEY).await;
    eventually("a leader", || async { browser.open("/ui/ids").await.text().contains("no rate on record") }).await;

    let (impossible, today) = ("Not an ID of this namespace", daily - 1);
    for (namespace, id, expected) in [
        ("orders", got[0], UNKNOWN),
        ("orders", got[1], "Issued"),
        ("orders", got[1] + 1, "Never issued"),
        ("orders", got[2], UNKNOWN),
        ("orders", got[2] + 1, UNKNOWN),
        ("orders", 2_000_000, NOBODY),
        ("compact", compact, UNKNOWN),
        ("compact", compact + 1, NOBODY),
        ("daily", daily, UNKNOWN),
        ("daily", today + 9_999, NOBODY),
        ("daily", 202_001_010_001, UNKNOWN),
        ("daily", today, impossible),
        ("daily", 202_613_010_001, impossible),
        ("daily", 209_002_300_001, impossible),
        ("daily", 42, impossible),
        ("snowflake", 1 << 22, UNKNOWN),
        ("snowflake", u64::MAX >> 1, "Its time is in the future"),
    ] {
        assert_eq!(verdict(&browser, namespace, id).await, expected, "{id} of {namespace}");
    }
    let page = browser.open(ORDERS).await;
    assert_eq!((page.text().matches(">holds ").count(), page.text().matches(">has received ").count()), (1, 1));
}

#[tokio::test]
async fn a_raised_quota_ends_the_finding_on_a_node_that_nobody_asks() {
    let trio = Trio::new();
    let _members = trio.start_all().await;
    let (admin, refused) = (trio.client(0), trio.client(1));
    admin.post("/api/v1/namespaces", &json!({ "name": "seats", "quota": 1 })).await;
    assert_eq!([next(&refused, "seats").await, next(&refused, "seats").await], [Some(1), None]);
    let runs_out = async || refused.get("/api/v1/diagnosis").await.text().contains("seats");
    eventually("the finding", || async { runs_out().await }).await;
    let mut browser = Browser::signed_in(&admin, KEY).await;
    assert_eq!(browser.submit("/ui/ids/quota", &[("namespace", "seats"), ("quota", "")]).await.status, 303);
    eventually("its end", || async { !runs_out().await }).await;
}

#[tokio::test]
async fn a_limit_that_leaves_nothing_is_saved_only_after_a_question() {
    let node = TestNode::start().await;
    let (admin, mut browser) = (node.client(), Browser::signed_in(&node.client(), &node.key).await);
    admin.post("/api/v1/namespaces", &json!({ "name": "orders", "compact": true })).await;
    admin.post("/api/v1/ids", &json!({ "namespace": "orders", "count": 18 })).await;
    assert_shows(&browser.open("/ui/ids?quota=orders").await, &["the 18 IDs that are already granted"]);
    let quota = async || admin.get("/api/v1/namespaces/orders").await.json()["quota"].take();
    for fields in [&[("quota", "5")][..], &[("quota", "18"), ("asked", "5")]] {
        let question = browser.submit("/ui/ids/quota", &[&[("namespace", "orders")], fields].concat()).await;
        assert_shows(&question, &["leaves no IDs", &format!("name=\"asked\" value=\"{}\"", fields[0].1)]);
        assert_eq!(quota().await, json!(null));
    }
    for (wanted, saved) in [("5", 5), ("5,018", 5018)] {
        browser.submit("/ui/ids/quota", &[("namespace", "orders"), ("quota", wanted), ("asked", "5")]).await;
        assert_eq!(quota().await, saved);
    }
}

#[tokio::test]
async fn a_key_for_a_pattern_can_get_the_first_id_of_a_new_name() {
    let node = TestNode::start().await;
    assert_eq!(node.client().post("/api/v1/patterns", &json!({ "pattern": "tickets.*" })).await.status, 201);
    let key = json!({ "name": "desk", "scopes": ["ids"], "namespaces": ["tickets.*"] });
    let key = node.client().post("/api/v1/keys", &key).await.json();
    let mut browser = Browser::signed_in(&node.client(), key["key"].as_str().unwrap()).await;
    assert_shows(&browser.open("/ui/ids").await, &["<input id=\"namespace\"", "even if it is mistyped"]);
    let drawn = browser.submit("/ui/ids", &[("namespace", "tickets.acme"), ("count", "1"), ("as", "number")]).await;
    assert_shows(&drawn, &["1 new ID from tickets.acme"]);
}

/// The tests' browser checks the anchors within each page. These are the ones that lead to another.
#[tokio::test]
async fn each_link_to_a_part_of_another_page_finds_it() {
    let node = TestNode::start().await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "orders", "quota": 9 })).await;
    node.client().try_create(&json!({ "url": "https://example.com/", "alias": "fair" })).await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    let (mut waiting, mut seen) = (vec!["/".to_owned()], HashSet::new());
    while let Some(address) = waiting.pop() {
        let (path, anchor) = address.split_once('#').unwrap_or((&address, ""));
        let page = browser.open(path).await;
        let is_found = page.text().contains(&format!(" id=\"{anchor}\""))
            && !page.text().contains(&format!("<symbol id=\"{anchor}\""));
        assert!(anchor.is_empty() || is_found, "{address}");
        // The addresses of forms need a POST, and those of filters have no end.
        let links = addresses(&page).into_iter().filter(|it| {
            let is_link = page.text().contains(&format!("href=\"{}\"", it.replace('&', "&amp;")));
            is_link
                && (it.starts_with("/ui/") || it.starts_with("/docs/"))
                && (it.contains('#') || !it.contains(['?', '.']))
        });
        waiting.extend(links.filter(|it| seen.insert(it.clone())));
    }
    assert!(seen.contains("/ui/ids?quota=orders#quota") && seen.len() > 20, "{seen:?}");
}
