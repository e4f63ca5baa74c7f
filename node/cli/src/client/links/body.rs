//! Converts flags to the JSON that creates or changes a link. Unused fields are left out, because null removes a value.

use anyhow::ensure;
use serde_json::{Value, json};

use crate::args::{CreateLinkArgs, LinkFields, UpdateLinkArgs};

pub(super) fn for_create(args: &CreateLinkArgs) -> Value {
    let mut body = shared_fields(&args.fields);
    body["url"] = json!(args.url);
    body["alias"] = json!(args.alias);
    body["alias_length"] = json!(args.alias_length);
    body["domain"] = json!(args.domain);
    without_nulls(body)
}

pub(super) fn for_update(args: &UpdateLinkArgs) -> anyhow::Result<Value> {
    let mut body = shared_fields(&args.fields);
    body["url"] = json!(args.url);
    body["alias"] = json!(args.alias);
    let mut body = without_nulls(body);
    let is_blank = |object: &Value| object.as_object().is_some_and(|fields| fields.values().any(|value| value == ""));
    ensure!(!is_blank(&body) && !is_blank(&body["social"]), "a value is empty; to remove one, use --clear");
    if args.disable || args.enable {
        body["disabled"] = if args.disable { json!({}) } else { Value::Null };
    }
    let clears_preview = args.clear.iter().any(|flag| flag == "social");
    for flag in &args.clear {
        // Mutable indexing inserts a missing field as null, which tells the server to remove the value.
        let value = match flag.strip_prefix("social-") {
            Some(_) if clears_preview => continue,
            Some(field) => &mut body["social"][field],
            None => &mut body[flag.replace('-', "_")],
        };
        ensure!(value.is_null(), "`{flag}` is both set and cleared; leave out one of the two");
    }
    ensure!(!body.is_null(), "say what to change, such as --url or --title; see `stint links update --help`");
    Ok(body)
}

fn shared_fields(fields: &LinkFields) -> Value {
    let social = json!({
        "title": fields.social_title,
        "description": fields.social_description,
        "image": fields.social_image,
    });
    json!({
        "other_names": fields.other_names,
        "title": fields.title,
        "notes": fields.notes,
        "tags": fields.tags,
        "expires_at": fields.expires_at,
        "expired_url": fields.expired_url,
        "max_visits": fields.max_visits,
        "redirect_status": fields.redirect_status,
        "social": without_nulls(social),
    })
}

/// The object without its null fields. Null if no field is left.
fn without_nulls(object: Value) -> Value {
    let Value::Object(mut fields) = object else { return object };
    fields.retain(|_, value| !value.is_null());
    if fields.is_empty() { Value::Null } else { fields.into() }
}
