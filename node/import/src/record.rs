//! A JSON object whose fields keep their order.

use std::borrow::Cow;
use std::fmt;

use indexmap::IndexMap;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use stint_model::domain::target_url::TargetUrl;
use stint_model::domain::timestamp::UnixMs;

/// The fields of an object, in their order. Duplicate fields are refused, as by the server.
///
/// A link has few fields, so searching a list is faster than hashing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record(Vec<(Cow<'static, str>, Value)>);

impl Record {
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.position(name).map(|at| &self.0[at].1)
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.names().position(|field| field == name)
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

    /// The alias, and the further names that an update adds to a link that exists.
    pub(crate) fn names_in_update(&self) -> impl Iterator<Item = &str> {
        let added = self.get("mode").and_then(|mode| mode.get("add_names"));
        let lists = added.map_or([self.get("other_names"), self.restored("former_codes")], |_| [added, None]);
        let further = lists.into_iter().flatten().filter_map(Value::as_array).flatten();
        self.get("alias").into_iter().chain(further).filter_map(Value::as_str)
    }

    /// Whether a row of an update has no name by which it may find a link.
    pub(crate) fn must_be_new(&self) -> bool {
        self.get("mode").and_then(|mode| mode["find_by"].as_array()).is_some_and(Vec::is_empty)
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
        self.position(name).map(|at| self.0.remove(at).1)
    }

    /// Sets a field. A new one comes last.
    pub fn set(&mut self, name: impl Into<Cow<'static, str>>, value: impl Into<Value>) {
        let name = name.into();
        match self.position(&name) {
            Some(at) => self.0[at].1 = value.into(),
            None => self.0.push((name, value.into())),
        }
    }

    /// Keeps only the fields for which `keep` returns true.
    pub fn retain(&mut self, keep: impl Fn(&str, &Value) -> bool) {
        self.0.retain(|(field, value)| keep(field, value));
    }

    /// The names of the fields, in their order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.fields().map(|(name, _)| name)
    }

    /// The fields, in their order.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.0.iter().map(|(name, value)| (&**name, value))
    }
}

impl<'a> FromIterator<(&'a str, Value)> for Record {
    fn from_iter<I: IntoIterator<Item = (&'a str, Value)>>(fields: I) -> Self {
        Self(fields.into_iter().map(|(field, value)| (field.to_owned().into(), value)).collect())
    }
}

/// The object as JSON, on one line.
impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl Serialize for Record {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.fields())
    }
}

impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields;

        impl<'de> Visitor<'de> for Fields {
            type Value = Record;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Record, A::Error> {
                // An input can have thousands of fields, so a map finds the repeated ones.
                let mut fields = IndexMap::new();
                while let Some((field, value)) = map.next_entry::<String, Value>()? {
                    if fields.contains_key(&field) {
                        return Err(A::Error::custom(format_args!("field `{field}` is given twice")));
                    }
                    fields.insert(field, value);
                }
                Ok(Record(fields.into_iter().map(|(field, value)| (field.into(), value)).collect()))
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
