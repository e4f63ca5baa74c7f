//! The answers below `/rest`.

use serde_json::{Value, json};

use super::{BOTH, SHORT_URLS, TARGET, access, encode, post, post_form};
use crate::support::{Response, TestNode};

/// Checks an error of Shlink, and returns its other fields.
#[track_caller]
fn error(answer: &Response, status: u16, code: &str) -> Value {
    assert_eq!((answer.status.as_u16(), answer.header("content-type")), (status, "application/problem+json"));
    let mut body = answer.json();
    let fields = body.as_object_mut().unwrap();
    assert_eq!(fields.remove("type").unwrap(), format!("https://shlink.io/api/error/{code}"));
    assert_eq!(fields.remove("status").unwrap(), status);
    body
}

#[tokio::test]
async fn a_link_is_created_shown_edited_and_deleted_with_the_json_of_shlink() {
    let node = TestNode::start().await;
    let (client, path) = (node.client_of("ann", &BOTH).await, format!("{SHORT_URLS}/blog/new-year"));
    let request = json!({
        "longUrl": TARGET, "pathPrefix": "blog/", "customSlug": "new year", "title": "News", "tags": ["b", "a"],
        "validSince": "2020-01-31", "validUntil": "2099-01-31T12:00:00+02:00", "maxVisits": "5", "crawlable": true,
        "domain": null, "validateUrl": false,
    });
    let created = client.post(SHORT_URLS, &request).await;
    let mut expected = json!({
        "shortUrl": format!("{}/blog/new-year", node.node.public_url), "shortCode": "blog/new-year", "longUrl": TARGET,
        "dateCreated": created.json()["dateCreated"], "tags": ["a", "b"], "domain": null, "title": "News",
        "meta": {
            "validSince": "2020-01-31T00:00:00+00:00", "validUntil": "2099-01-31T10:00:00+00:00", "maxVisits": 5,
        },
        "crawlable": false, "forwardQuery": true, "hasRedirectRules": false,
        "visitsSummary": { "total": 0, "nonBots": 0, "bots": 0 },
    });
    assert_eq!((created.status.as_u16(), &created.json()), (200, &expected));
    assert_eq!(client.get(&path).await.json(), expected);
    let taken = json!({
        "title": "Invalid custom slug", "customSlug": "blog/new-year",
        "detail": "Provided slug \"blog/new-year\" is already in use.",
    });
    assert_eq!(error(&client.post(SHORT_URLS, &request).await, 400, "non-unique-slug"), taken);

    let change = json!({ "longUrl": null, "tags": null, "forwardQuery": null, "maxVisits": null, "title": null });
    (expected["title"], expected["meta"]["maxVisits"]) = (Value::Null, Value::Null);
    assert_eq!(client.patch(&path, &change).await.json(), expected);
    client.patch(&path, &json!({ "longUrl": "https://example.org/" })).await;
    assert_eq!(node.visitor().location("blog/new-year?c=3").await, "https://example.org/?c=3");

    let missing = json!({
        "title": "Short URL not found", "shortCode": "blog/new-year",
        "detail": "No URL found with short code \"blog/new-year\"",
    });
    let other = node.client_of("bob", &BOTH).await;
    for answer in [other.get(&path).await, other.patch(&path, &change).await, other.delete(&path).await] {
        assert_eq!(error(&answer, 404, "short-url-not-found"), missing);
    }
    let elsewhere = client.delete(&format!("{path}?domain=other.example")).await;
    assert_eq!(error(&elsewhere, 404, "short-url-not-found")["domain"], "other.example");
    assert_eq!(node.client().delete(&path).await.status, 204);
    assert!(node.client().get("/api/v1/audit").await.text().contains("link.delete"), "an admin has deleted it");
    assert_eq!(error(&client.get(&path).await, 404, "short-url-not-found"), missing);
}

#[tokio::test]
async fn find_if_exists_returns_a_link_with_all_given_values() {
    let node = TestNode::start().await;
    let client = node.client().with_key(Some(&access(&node, "ann", &BOTH).await.token));
    let code = async |mut request: Value, find: bool| {
        (request["longUrl"], request["findIfExists"]) = (TARGET.into(), find.into());
        client.post(SHORT_URLS, &request).await.json()["shortCode"].as_str().unwrap().to_owned()
    };
    client.post(SHORT_URLS, &json!({ "longUrl": format!("{TARGET}0") })).await;
    let requests = [
        json!({ "title": "What the browser extension sends", "tags": ["shlink-extension"] }),
        json!({ "maxVisits": 1 }),
        json!({ "validUntil": "2099-01-31T12:00:00Z" }),
        json!({ "validSince": "2099-01-31T12:00:00Z" }),
        json!({ "forwardQuery": false }),
        json!({ "customSlug": "fair" }),
    ];
    let mut codes = Vec::new();
    for request in requests {
        let new = code(request.clone(), true).await;
        assert!(!codes.contains(&new), "{request}");
        assert_eq!(code(request, true).await, new);
        codes.push(new);
    }
    assert_eq!(code(json!({}), true).await, codes[0]);
    assert!(!codes.contains(&code(json!({}), false).await));
}

#[tokio::test]
async fn what_stint_cannot_honour_is_refused_with_the_name_of_its_field() {
    let node = TestNode::start().await;
    let client = node.client();
    for (field, value) in [
        ("longUrl", json!(null)),
        ("longUrl", json!("javascript:alert(1)")),
        ("customSlug", json!("rest")),
        ("domain", json!("other.example")),
        ("pathPrefix", json!("blog/")),
        ("shortCodeLength", json!(20)),
        ("maxVisits", json!(0)),
        ("maxVisits", json!("few")),
        ("validUntil", json!("next week")),
        ("validUntil", json!("2001-01-01")),
        ("validSince", json!(5)),
        ("tags", json!([1])),
        ("forwardQuery", json!("perhaps")),
        ("deviceLongUrls", json!({ "ios": TARGET })),
    ] {
        let mut request = json!({ "longUrl": TARGET });
        request[field] = value;
        let refused = error(&client.post(SHORT_URLS, &request).await, 400, "invalid-data");
        assert_eq!(refused["invalidElements"], json!([field]), "{refused}");
    }
    assert_eq!(client.get("/api/v1/links").await.json()["links"], json!([]));
    error(&post(&client, SHORT_URLS, "application/json", "{".to_owned()).await, 400, "malformed-request-body");
    for path in [SHORT_URLS, "/rest/v3/tags"] {
        error(&client.get(path).await, 404, "not-found");
    }
    let unsigned = node.visitor().post(SHORT_URLS, &json!({ "longUrl": TARGET })).await;
    assert_eq!(error(&unsigned, 401, "missing-authentication")["expectedHeaders"], json!(["X-Api-Key"]));
    error(&client.with_key(Some("wrong")).get("/rest/v3/short-urls/a").await, 401, "invalid-api-key");
}

#[tokio::test]
async fn health_forms_and_the_single_step_create_work_in_each_version() {
    let node = TestNode::start().await;
    let (token, visitor) = (access(&node, "ann", &BOTH).await.token, node.visitor());
    for path in ["/rest/health", "/rest/v2/health"] {
        let health = visitor.get(path).await;
        assert_eq!(
            (health.header("content-type"), &health.json()["status"]),
            ("application/health+json", &json!("pass"))
        );
    }
    let form = [("longUrl", TARGET), ("tags[]", "a"), ("tags[]", "b"), ("maxVisits", "2")];
    let created = post_form(&node.client(), "/rest/v1/short-urls", &form).await.json();
    assert_eq!((&created["tags"], &created["meta"]["maxVisits"]), (&json!(["a", "b"]), &json!(2)));

    let path = format!("/rest/v2/short-urls/shorten?{}", encode(&[("longUrl", TARGET)]));
    assert_eq!(error(&visitor.get(&path).await, 401, "missing-authentication")["param"], "apiKey");
    let path = format!("{path}&apiKey={token}");
    assert_eq!(visitor.get(&path).await.json()["longUrl"], TARGET);
    for text in
        [visitor.get(&format!("{path}&format=txt")).await, visitor.get_with(&path, &[("accept", "text/plain")]).await]
    {
        let code = text.text().strip_prefix(&format!("{}/", node.node.public_url)).unwrap();
        assert_eq!(visitor.location(code).await, TARGET);
    }
}
