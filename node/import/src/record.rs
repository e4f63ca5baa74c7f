//! A JSON object whose fields keep their order.

use std::fmt;

use indexmap::IndexMap;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use stint_model::domain::target_url::TargetUrl;
use stint_model::domain::timestamp::UnixMs;

/// The fields of an object, in their order. Duplicate fields are refused, as by the server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Record(IndexMap<String, Value>);

impl Record {
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)
    }

    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    pub(crate) fn time(&self, name: &str) -> Option<UnixMs> {
        self.text(name)?.parse().ok()
    }

    pub(crate) fn target(&self) -> Option<TargetUrl> {
        self.text("url")?.parse().ok()
    }

    /// A field of a create request's `restore`.
    pub(crate) fn restored(&self, name: &str) -> Option<&Value> {
        self.get("restore")?.get(name)
    }

    /// Whether a create request only reserves the names of a deleted link.
    pub(crate) fn is_deleted(&self) -> bool {
        self.restored("deleted") == Some(&Value::Bool(true))
    }

    /// The names that a create request gives its link. The alias comes first.
    pub fn link_names(&self) -> impl Iterator<Item = &str> {
        let lists = [self.get("other_names"), self.restored("former_codes")];
        let further = lists.into_iter().flatten().filter_map(Value::as_array).flatten();
        self.get("alias").into_iter().chain(self.restored("drawn_code")).chain(further).filter_map(Value::as_str)
    }

    /// Whether an update leaves the link's target as it is, because the row has none.
    pub(crate) fn keeps_target(&self) -> bool {
        self.text("url") == Some("") && self.get("mode").is_some_and(|mode| mode["needs_link"] == true)
    }

    pub(crate) fn only_adds_names(&self) -> bool {
        self.get("mode").and_then(|mode| mode["update"].as_array()).is_some_and(|fields| *fields == ["other_names"])
    }

    pub(crate) fn set_mode(&mut self, name: &str, value: impl Into<Value>) {
        let mut mode = self.take("mode").filter(Value::is_object).unwrap_or_default();
        mode[name] = value.into();
        self.set("mode", mode);
    }

    pub fn take(&mut self, name: &str) -> Option<Value> {
        self.0.shift_remove(name)
    }

    /// Sets a field. A new one comes last.
    pub fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.0.insert(name.to_owned(), value.into());
    }

    /// Keeps only the fields for which `keep` returns true.
    pub fn retain(&mut self, keep: impl Fn(&str, &Value) -> bool) {
        self.0.retain(|field, value| keep(field, value));
    }

    /// The names of the fields, in their order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The fields, in their order.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value))
    }
}

impl<'a> FromIterator<(&'a str, Value)> for Record {
    fn from_iter<I: IntoIterator<Item = (&'a str, Value)>>(fields: I) -> Self {
        Self(fields.into_iter().map(|(field, value)| (field.to_owned(), value)).collect())
    }
}

/// The object as JSON, on one line.
impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

/// `IndexMap` itself would keep the last value of a repeated field.
impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields;

        impl<'de> Visitor<'de> for Fields {
            type Value = Record;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Record, A::Error> {
                let mut record = Record::default();
                while let Some((field, value)) = map.next_entry::<String, Value>()? {
                    if record.get(&field).is_some() {
                        return Err(A::Error::custom(format_args!("field `{field}` is given twice")));
                    }
                    record.0.insert(field, value);
                }
                Ok(record)
            }
        }

        deserializer.deserialize_map(Fields)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_written_as_it_was_read() {
        let text = r#"{"url":"http://z/","alias":"a","max_visits":18446744073709551615,"tags":["b","a"],"x":null}"#;
        let record: Record = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string(&record).unwrap(), text);
    }

    #[test]
    fn a_repeated_field_and_other_json_are_refused() {
        for text in [r#"{"url":"a","url":"b"}"#, "[]", "3", "null"] {
            assert!(serde_json::from_str::<Record>(text).is_err(), "{text}");
        }
    }
}
