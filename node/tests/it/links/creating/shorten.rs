//! Creating links from other sites: with one GET, and from scripts (CORS).

use serde_json::json;

use crate::support::{Browser, TestNode};

const SHORTEN: &str = "/api/v1/shorten?url=https%3A%2F%2Fexample.com%2F%3Fa%3D1%26b";

#[tokio::test]
async fn one_get_creates_a_link_with_a_key_that_can_do_nothing_else() {
    let node = TestNode::start_with(&[("http.limits.create", "2/1h")]).await;
    let created =
        node.client().post("/api/v1/keys", &json!({ "name": "phone", "scopes": ["links:shorten"] })).await.json();
    let (key, visitor) = (created["key"].as_str().unwrap(), node.visitor());
    let answer = visitor.get(&format!("{SHORTEN}&key={key}")).await;
    assert!(answer.header("content-type").starts_with("text/plain"), "{answer:?}");
    let code = answer.text().strip_prefix(&format!("{}/", node.node.public_url)).unwrap();
    assert_eq!(visitor.location(code).await, "https://example.com/?a=1&b");
    let phone = visitor.with_key(Some(key));
    assert_eq!(phone.get(SHORTEN).await.text(), answer.text());
    phone.get(SHORTEN).await.problem(429, "rate-limited");

    phone.get("/api/v1/links").await.problem(403, "forbidden");
    phone.delete(&format!("/api/v1/links/{code}")).await.problem(403, "forbidden");
    phone.try_create(&json!({ "url": "https://example.com/" })).await.problem(403, "forbidden");
    visitor.get(&format!("{SHORTEN}&key={}", node.key)).await.problem(403, "forbidden");
    node.client_of("reader", &["links:read"]).await.get(SHORTEN).await.problem(403, "forbidden");
    Browser::signed_in(&visitor, &node.key).await.open(SHORTEN).await.problem(401, "unauthorized");
}
