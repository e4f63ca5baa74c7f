//! Registers short domains, and visits their links.

use axum::body::Body;
use axum::http::Method;
use serde_json::{Value, json};

use super::{Client, Response};

pub(crate) const LINKS: [&str; 2] = ["links:read", "links:write"];
pub(crate) const GO: &str = "go.example";
pub(crate) const SHOP: &str = "shop.example";
pub(crate) const LOGO: &str = r##"<?xml version="1.0"?><svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 9 9"><circle cx="4" cy="4" r="4" fill="#c40"/></svg>"##;

pub(crate) fn path_of(host: &str) -> String {
    format!("/api/v1/short-domains/{host}")
}

/// Registers a domain, or changes it.
pub(crate) async fn register(admin: &Client, host: &str, settings: &Value) -> Value {
    let answer = admin.put(&path_of(host), settings).await;
    assert!(answer.status.is_success(), "{host}: {answer:?}");
    answer.json()
}

pub(crate) async fn put_logo(admin: &Client, host: &str, image: &str) -> Response {
    admin.send(admin.request(Method::PUT, &format!("{}/logo", path_of(host)), &[], Body::from(image.to_owned()))).await
}

/// Where a visitor of this host is sent, without the beginning that all targets of these tests have. Otherwise the status.
pub(crate) async fn visit(client: &Client, host: &str, name: &str) -> String {
    let answer = client.with_key(None).get_with(&format!("/{name}"), &[("host", host)]).await;
    match answer.status.as_u16() {
        302 => answer.header("location").trim_start_matches("https://example.com/").to_owned(),
        status => status.to_string(),
    }
}

/// A request for a link that leads to `target` below `https://example.com/`.
pub(crate) fn link(domain: Option<&str>, alias: Option<&str>, target: &str) -> Value {
    json!({ "url": format!("https://example.com/{target}"), "alias": alias, "domain": domain })
}

/// Creates links on the first domain that conflict with registering the host `GO`.
pub(crate) async fn make_conflicts(admin: &Client) {
    admin.of_owner("hr", &LINKS).await.create(&link(None, Some("jobs"), "hr")).await;
    admin.create(&json!({ "url": "https://go.example/promo", "alias": "promo" })).await;
}
