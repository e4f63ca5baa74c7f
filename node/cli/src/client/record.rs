//! Shows the fields of a JSON object to people.

use serde_json::Value;
pub(super) use stint_model::values::json_object::JsonObject as Record;

use super::table::printable;

pub(super) trait FieldText {
    /// A field's value as text for people. `-` if it is empty.
    fn text(&self, name: &str) -> String;
}

impl FieldText for Record {
    fn text(&self, name: &str) -> String {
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
