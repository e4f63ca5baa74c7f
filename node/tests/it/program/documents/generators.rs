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

/// Each property of each schema in `value`, and whether it is required.
fn properties<'a>(value: &'a Value, found: &mut Vec<(&'a String, &'a Value, bool)>) {
    let required = |name: &String| value["required"].as_array().is_some_and(|names| names.contains(&json!(name)));
    let own = value["properties"].as_object().into_iter().flatten();
    found.extend(own.map(|(name, property)| (name, property, required(name))));
    let parts = value.as_object().into_iter().flat_map(|fields| fields.values());
    parts.chain(value.as_array().into_iter().flatten()).for_each(|part| properties(part, found));
}

fn is_nullable(schema: &Value) -> bool {
    let list = |name: &str| schema[name].as_array().into_iter().flatten();
    schema["type"] == "null"
        || list("type").any(|it| it == "null")
        || list("oneOf").chain(list("anyOf")).any(is_nullable)
}

#[test]
fn exactly_the_optional_nullable_fields_are_left_out_by_oapi_codegen_while_unset() {
    let (document, mut all) = (serde_json::from_str(&stint_api::http::document()).unwrap(), Vec::new());
    properties(&document, &mut all);
    assert!(all.len() > 300, "{} properties", all.len());
    for (name, property, is_required) in all {
        assert_eq!(property["x-omitempty"] == true, is_nullable(property) && !is_required, "{name}: {property}");
    }
}

#[tokio::test]
async fn a_change_as_oapi_codegen_sends_it_keeps_the_password_and_the_quota() {
    let node = TestNode::start().await;
    let (client, document) = (node.client(), node.visitor().get("/openapi.json").await.json());
    // The generated struct sends `null` for each unset nullable field that isn't marked.
    let generated = |schema: &str, mut body: Value| {
        for (name, property) in document["components"]["schemas"][schema]["properties"].as_object().unwrap() {
            if is_nullable(property) && property["x-omitempty"] != true {
                body.as_object_mut().unwrap().entry(name).or_insert(Value::Null);
            }
        }
        body
    };
    client.create(&json!({ "url": "https://example.com/", "alias": "kept", "password": "a long password" })).await;
    let link = client.patch("/api/v1/links/kept", &generated("UpdateLinkRequest", json!({ "title": "New" }))).await;
    assert_eq!([&link.json()["title"], &link.json()["has_password"]], [&json!("New"), &json!(true)], "{link:?}");
    client.post("/api/v1/namespaces", &json!({ "name": "orders", "quota": 5000 })).await;
    let change = generated("UpdateNamespaceRequest", json!({ "max_block": 10 }));
    assert_eq!(client.patch("/api/v1/namespaces/orders", &change).await.json()["quota"], 5000);
}

#[test]
fn no_go_type_has_the_name_of_another_or_of_an_operations_response() {
    let document: Value = serde_json::from_str(&stint_api::http::document()).unwrap();
    let operations =
        document["paths"].as_object().unwrap().values().flat_map(|path| path.as_object().unwrap().values());
    let mut names: Vec<_> =
        operations.map(|it| it["operationId"].as_str().unwrap().replace('_', "") + "response").collect();
    for (name, schema) in document["components"]["schemas"].as_object().unwrap() {
        names.push(schema["x-go-name"].as_str().unwrap_or(name).to_lowercase());
    }
    names.sort_unstable();
    let twice: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
    assert!(twice.is_empty(), "{twice:?}");
}

#[test]
fn each_object_in_an_answer_may_get_new_fields() {
    fn check(document: &Value, value: &Value, place: &str, seen: &mut Vec<String>) {
        assert_ne!(value["additionalProperties"], false, "{place}");
        if let Some(target) = value["$ref"].as_str().filter(|target| !seen.iter().any(|it| it == target)) {
            seen.push(target.to_owned());
            check(document, document.pointer(&target[1..]).unwrap(), target, seen);
        }
        let parts = value.as_object().into_iter().flat_map(|fields| fields.values());
        parts.chain(value.as_array().into_iter().flatten()).for_each(|part| check(document, part, place, seen));
    }
    let (document, mut seen): (Value, _) = (serde_json::from_str(&stint_api::http::document()).unwrap(), Vec::new());
    for (path, operations) in document["paths"].as_object().unwrap() {
        operations.as_object().unwrap().values().for_each(|it| check(&document, &it["responses"], path, &mut seen));
    }
    assert!(seen.len() > 30, "{seen:?}");
}
