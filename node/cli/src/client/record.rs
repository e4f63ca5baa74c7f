//! Shows the fields of a JSON object to people.

use serde_json::Value;

use super::table::printable;
pub(super) use crate::import::Record;

impl Record {
    /// A field's value as text for people. `-` if it is empty.
    pub(super) fn text(&self, name: &str) -> String {
        self.get(name).map(text).filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned())
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => printable(text),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
