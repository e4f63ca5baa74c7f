//! Programs that were written for YOURLS or Shlink.

mod shlink;
mod tokens;
mod yourls;

use axum::body::Body;
use axum::http::Method;
use serde_json::json;
use url::form_urlencoded;

use crate::support::{Client, Response, TestNode};

const YOURLS: &str = "/yourls-api.php";
const SHORT_URLS: &str = "/rest/v3/short-urls";
const TARGET: &str = "https://example.com/?a=1&b=2";
const BOTH: [&str; 2] = ["links:read", "links:write"];

/// An API key, its number and its token.
struct Access {
    key: String,
    id: i64,
    token: String,
}

async fn access(node: &TestNode, owner: &str, scopes: &[&str]) -> Access {
    let created = node.client().post("/api/v1/keys", &json!({ "name": owner, "scopes": scopes })).await.json();
    let key = created["key"].as_str().unwrap().to_owned();
    Access { token: token_of(node, &key).await, id: created["id"].as_i64().unwrap(), key }
}

async fn token_of(node: &TestNode, key: &str) -> String {
    node.client().with_key(Some(key)).get("/api/v1/token").await.json()["token"].as_str().unwrap().to_owned()
}

fn encode(params: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(params).finish()
}

/// Calls the API of YOURLS with GET. The format is JSON, unless `params` names another one.
async fn call(node: &TestNode, signature: &str, params: &[(&str, &str)]) -> Response {
    node.visitor().get(&format!("{YOURLS}?format=json&signature={signature}&{}", encode(params))).await
}

async fn post(client: &Client, path: &str, media_type: &str, body: String) -> Response {
    client.send(client.request(Method::POST, path, &[("content-type", media_type)], Body::from(body))).await
}

async fn post_form(client: &Client, path: &str, params: &[(&str, &str)]) -> Response {
    post(client, path, "application/x-www-form-urlencoded", encode(params)).await
}
