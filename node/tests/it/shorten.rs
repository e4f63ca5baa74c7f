//! Creating links from other sites: with one GET, and from scripts (CORS).

use axum::body::Body;
use axum::http::Method;
use serde_json::json;

use crate::support::{Browser, Chromium, TestNode};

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

#[tokio::test]
async fn only_scripts_of_configured_sites_can_call_the_api() {
    const CALL: &str = "const [url, key, body] = arguments; \
        return fetch(url, { method: 'POST', body, headers: { 'X-Api-Key': key, 'Content-Type': 'application/json' } }) \
            .then(answer => answer.headers.has('X-Request-Id') && answer.status, () => 'refused')";
    let other = TestNode::start().await;
    let site = &other.node.public_url;
    let node = TestNode::start_with(&[("http.cors_origins", site)]).await;
    let browser = Chromium::start("").await;
    let call = async |path: &str, body: &str| {
        browser
            .run(CALL, &[json!(format!("{}/api/v1/{path}", node.node.public_url)), json!(node.key), json!(body)])
            .await
    };
    browser.open(&format!("{site}/openapi.json")).await;
    assert_eq!(call("links", r#"{"url": "example.com"}"#).await, 201);
    assert_eq!(call("ids", r#"{"namespace": "none"}"#).await, 404);
    browser.open(&format!("http://{}/livez", other.node.admin_address)).await;
    assert_eq!(call("links", r#"{"url": "example.com"}"#).await, "refused");

    let preflight = [("origin", site.as_str()), ("access-control-request-method", "POST")];
    for (client, origin) in [(node.visitor(), site.as_str()), (other.visitor(), "")] {
        let answer = client.send(client.request(Method::OPTIONS, "/api/v1/links", &preflight, Body::empty())).await;
        assert_eq!(answer.header("access-control-allow-origin"), origin);
        assert_eq!(answer.header("access-control-allow-credentials"), "");
    }
}
