//! Which sites' scripts can call the API.

use axum::body::Body;
use axum::http::Method;
use serde_json::json;

use crate::chromium::Chromium;
use crate::support::TestNode;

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
