//! An API key does and sees only what it may, for only as long as it may.

use axum::body::{Body, Bytes};
use futures_util::future::join;
use futures_util::stream;
use serde_json::json;

use super::{LINKS, pages};
use crate::links::creating::bulk::{NDJSON, lines, send};
use crate::support::{Browser, TestNode, eventually};

#[tokio::test]
async fn an_open_bulk_request_creates_nothing_after_its_key_is_revoked() {
    let node = TestNode::start().await;
    let admin = node.client();
    let key = admin.post("/api/v1/keys", &json!({ "name": "leaver", "scopes": LINKS })).await.json();
    let (rows, body) = tokio::sync::mpsc::channel::<&str>(1);
    let body =
        stream::unfold(body, async |mut body| Some((Ok::<_, std::io::Error>(Bytes::from(body.recv().await?)), body)));
    let client = admin.with_key(key["key"].as_str());
    let meanwhile = async {
        rows.send("{\"url\":\"https://example.com/\",\"alias\":\"before\"}\n").await.unwrap();
        eventually("the first link", || async { admin.get("/before").await.status == 302 }).await;
        admin.delete(&format!("/api/v1/keys/{}", key["id"])).await;
        rows.send("{\"url\":\"https://example.com/\",\"alias\":\"after\"}\n").await.unwrap();
        drop(rows);
    };
    let (answer, ()) = join(send(&client, NDJSON, Body::from_stream(body)), meanwhile).await;
    assert_eq!(lines(&answer).iter().map(|row| row["status"].clone()).collect::<Vec<_>>(), [201, 401]);
    assert_eq!(admin.get("/after").await.status, 404);
}

#[tokio::test]
async fn a_key_of_the_owner_anonymous_sees_nothing_of_the_links_of_visitors() {
    let node = TestNode::start_open().await;
    let link = node.visitor().create(&json!({ "url": "https://example.com/secret", "password": "sesame" })).await;
    let key = json!({ "name": "kiosk", "owner": "anonymous", "scopes": LINKS });
    let key = node.client().post("/api/v1/keys", &key).await.json();
    let client = node.client().with_key(key["key"].as_str());
    let own = format!("links/{}", link["code"].as_str().unwrap());
    for path in ["links?password_hashes=true", "links?q=secret", "links?sort=clicks", "stats", "stats/live", &own] {
        let answer = client.open(&format!("/api/v1/{path}")).await;
        assert_eq!(answer.status(), 403, "{path}");
    }
    let browser = Browser::signed_in(&client, key["key"].as_str().unwrap()).await;
    for page in ["/ui/links", "/ui/links.csv", "/ui/statistics"] {
        assert_eq!(browser.open(page).await.status, 403, "{page}");
    }
    assert_eq!(pages(&node.client(), "owner=0").await.concat(), [link["code"].as_str().unwrap()]);
}

#[tokio::test]
async fn a_key_that_may_only_write_gets_back_only_what_it_has_sent() {
    let node = TestNode::start().await;
    let colleague = node.client_of("team", &LINKS).await;
    let key = json!({ "name": "writer", "owner": "team", "scopes": ["links:write"] });
    let key = node.client().post("/api/v1/keys", &key).await.json();
    let writer = colleague.with_key(key["key"].as_str());
    let protected = json!({
        "url": "https://example.com/secret", "alias": "secret-name", "title": "secret", "tags": ["secret"],
        "password": "sesame", "rules": [{ "url": "https://example.com/secret-app", "devices": ["ios"] }],
    });
    colleague.create(&protected).await;
    let renamed = colleague.patch("/api/v1/links/secret-name", &json!({ "alias": "plan" })).await.json();
    colleague.create(&json!({ "url": "https://example.com/open", "alias": "open", "title": "secret" })).await;
    let mut browser = Browser::signed_in(&writer, key["key"].as_str().unwrap()).await;
    let answers = [
        (200, writer.patch("/api/v1/links/plan", &json!({})).await),
        (200, writer.patch("/api/v1/links/plan", &json!({ "max_visits": 7 })).await),
        (200, writer.try_create(&json!({ "url": renamed["short_url"] })).await),
        (200, writer.try_create(&json!({ "url": "https://example.com/open", "alias": "open" })).await),
        (403, browser.submit("/ui/links/plan/save", &[("url", "no url")]).await),
    ];
    for (status, answer) in &answers {
        assert!(answer.status == *status && !answer.text().contains("secret"), "{answer:?}");
    }
    let changed = answers[1].1.json();
    assert_eq!([&changed["code"], &changed["url"], &changed["max_visits"]], [&json!("plan"), &json!(""), &json!(7)]);
    let whole = colleague.patch("/api/v1/links/plan", &json!({})).await.json();
    assert_eq!([&whole["url"], &whole["max_visits"]], [&protected["url"], &json!(7)]);
}
