//! Tests of the serde attributes, whose absence the compiler can't report.

use serde_json::json;
use utoipa::PartialSchema as _;

use super::*;

#[test]
fn a_change_distinguishes_null_from_a_missing_field() {
    let change: UpdateLinkRequest = serde_json::from_str(r#"{"title":null,"max_visits":3}"#).unwrap();
    let change = change.validate().unwrap().change;
    assert_eq!((change.title, change.max_visits, change.expires_at), (Some(None), Some(Some(3)), None));
}

#[test]
fn null_removes_every_field_except_the_target_and_the_names() {
    let schema = json!(UpdateLinkRequest::schema());
    for field in schema["properties"]
        .as_object()
        .unwrap()
        .keys()
        .filter(|field| !["url", "alias", "other_names"].contains(&field.as_str()))
    {
        let request: UpdateLinkRequest = serde_json::from_value(json!({ field: null })).unwrap();
        let changed: Vec<_> = request.validate().unwrap().change.fields().collect();
        assert_eq!(changed, [field], "it needs `double_option`, and its name in `LinkChange::fields`");
    }
}

/// The hash of the canonical bytes is stored with an `Idempotency-Key`. If the bytes changed, a request that is retried
/// after an upgrade would get 422.
#[test]
fn the_bytes_of_a_request_never_change() {
    let start = r#"{"url":"u","alias":null,"expires_at":null,"max_visits":null,"title":null,"tags":null,"#;
    let parts = r#""disabled":{"status":null,"reason":null},"reuse":null,"#;
    let restore = r#""restore":{"created_at":null,"visits":null,"deleted":null,"drawn_code":null}}"#;
    for (sent, expected) in [
        (json!({ "url": "u" }), [start, r#""reuse":null}"#].concat()),
        (json!({ "url": "u", "password": "p" }), [start, r#""password":true,"reuse":null}"#].concat()),
        (json!({ "url": "u", "disabled": {}, "restore": {} }), [start, parts, restore].concat()),
    ] {
        let bytes = serde_json::from_value::<CreateLinkRequest>(sent).unwrap().canonical();
        assert_eq!(String::from_utf8(bytes).unwrap(), expected, "a new field needs `skip_serializing_if`");
    }
}
