//! Converts the redirect rules of Shlink to Stint's. Both use the first rule whose conditions all hold.
//!
//! A link that lost a rule would send some visitors elsewhere, so it is refused unless all its rules can be converted.

use serde_json::{Map, Value, json};

use crate::refusal::{Refusal, quote};

/// `rules` is the list of Shlink's API, ordered by priority.
pub(super) fn convert(rules: &Value) -> Result<Vec<Value>, Refusal> {
    let mut converted = Vec::new();
    for rule in rules.as_array().ok_or_else(missing)? {
        let conditions = rule["conditions"].as_array().ok_or_else(missing)?;
        // In Shlink, such a rule never applies.
        if conditions.is_empty() {
            continue;
        }
        let mut fields = Map::from_iter([("url".to_owned(), rule["longUrl"].clone())]);
        for condition in conditions {
            let kind = condition["type"].as_str().unwrap_or_default();
            let value = condition["matchValue"].as_str().unwrap_or_default();
            let (field, value) =
                field_of(kind, value).ok_or_else(|| lacks(&format!("the condition {}", quote(kind))))?;
            // Shlink wants both conditions to hold, and Stint only one of a list.
            if fields.insert(field.to_owned(), value).is_some() {
                return Err(lacks(&format!("two conditions {}", quote(kind))));
            }
        }
        converted.push(fields.into());
    }
    Ok(converted)
}

/// The refusal for a link that has rules, if the input doesn't say which.
pub(super) fn missing() -> Refusal {
    Refusal::invalid(
        "the link would lose its redirect rules, because the file doesn't have them; import from the running Shlink, \
         or from a dump of all its tables",
    )
}

fn field_of(kind: &str, value: &str) -> Option<(&'static str, Value)> {
    Some(match (kind, value) {
        ("device", "mobile") => ("devices", json!(["android", "ios"])),
        ("device", "desktop") => ("devices", json!(["computer"])),
        ("device", system) => ("devices", json!([system])),
        ("language", language) => ("languages", json!([language.replace('_', "-")])),
        ("geolocation-country-code", country) => ("countries", json!([country])),
        _ => return None,
    })
}

fn lacks(what: &str) -> Refusal {
    Refusal::invalid(format!(
        "a redirect rule has {what}, which Stint's rules can't have; remove that rule in Shlink, or create the link by hand"
    ))
}
