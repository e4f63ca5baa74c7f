//! What a client needs that is generated from the OpenAPI document.

use serde_json::{Value, json};

use crate::support::TestNode;

fn assert_fits_int64(value: &Value, place: &str) {
    match value {
        Value::Number(number) => assert!(number.is_i64(), "{place} is {number}"),
        Value::Array(items) => items.iter().for_each(|item| assert_fits_int64(item, place)),
        Value::Object(fields) => fields.iter().for_each(|(name, it)| assert_fits_int64(it, &format!("{place}.{name}"))),
        _ => {}
    }
}

#[tokio::test]
async fn the_integers_of_namespaces_patterns_and_the_audit_fit_their_format() {
    let node = TestNode::start().await;
    let client = node.client();
    for (path, body) in [
        ("/api/v1/namespaces", json!({ "name": "plain" })),
        ("/api/v1/namespaces", json!({ "name": "whole", "start": 0, "quota": u64::MAX })),
        ("/api/v1/namespaces", json!({ "name": "last", "start": i64::MAX, "compact": true })),
        ("/api/v1/patterns", json!({ "pattern": "tickets.*" })),
    ] {
        let created = client.post(path, &body).await;
        assert_eq!(created.json()["limit"], i64::MAX, "{created:?}");
        assert_fits_int64(&created.json(), path);
    }
    for path in ["/api/v1/namespaces", "/api/v1/patterns", "/api/v1/ids/audit"] {
        let answer = client.get(path).await;
        assert!(answer.text().contains("\"limit\""), "{answer:?}");
        answer.text().lines().for_each(|line| assert_fits_int64(&serde_json::from_str(line).unwrap(), path));
    }
    // The stored limit is still 2^63.
    assert_eq!(client.post("/api/v1/ids", &json!({ "namespace": "last" })).await.json()["ids"], json!([i64::MAX]));
    assert_eq!(client.get("/api/v1/namespaces/last").await.json()["floor"], i64::MAX);
}

#[tokio::test]
async fn requests_that_carry_all_declared_defaults_are_accepted() {
    let node = TestNode::start().await;
    let document = node.visitor().get("/openapi.json").await.json();
    for (kind, mut body) in [
        ("Namespace", json!({ "name": "coupons", "kind": "scrambled", "digits": 8 })),
        ("Namespace", json!({ "name": "days", "kind": "periodic", "period": "day", "digits": 4 })),
        ("Namespace", json!({ "name": "west", "stride": 2, "remainder": 1 })),
        ("Pattern", json!({ "pattern": "east.*", "stride": 2, "remainder": 0 })),
    ] {
        let schema = &document["components"]["schemas"][format!("Create{kind}Request")];
        for (name, field) in schema["properties"].as_object().unwrap() {
            if let Some(default) = field.get("default") {
                body.as_object_mut().unwrap().entry(name).or_insert_with(|| default.clone());
            }
        }
        let created = node.client().post(&format!("/api/v1/{}s", kind.to_lowercase()), &body).await;
        assert_eq!(created.status, 201, "{body}: {created:?}");
    }
}

#[test]
fn the_fate_of_a_grant_is_a_plain_string() {
    let document: Value = serde_json::from_str(&stint_api::http::document()).unwrap();
    assert_eq!(document["components"]["schemas"]["GrantBody"]["allOf"][1]["properties"]["fate"]["type"], "string");
}
