//! A request for a link, or a row of a JSON file, as a JSON object.

use std::fmt;
use std::ops::{Deref, DerefMut};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::json_object::JsonObject;
use stint_model::values::timestamp::UnixMs;

/// A JSON object that describes a link.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct Record(JsonObject);

impl Record {
    /// Whether this is an update from a table of "Save as CSV".
    pub fn has_saved_cells(&self) -> bool {
        self.get("mode").is_some_and(|mode| mode.get("saved_cells").is_some())
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    pub fn time(&self, name: &str) -> Option<UnixMs> {
        self.text(name)?.parse().ok()
    }

    pub(crate) fn target(&self) -> Option<TargetUrl> {
        self.text("url")?.parse().ok()
    }

    /// A field of a create request's `restore`.
    pub fn restored(&self, name: &str) -> Option<&Value> {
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
}

impl Deref for Record {
    type Target = JsonObject;

    fn deref(&self) -> &JsonObject {
        &self.0
    }
}

impl DerefMut for Record {
    fn deref_mut(&mut self) -> &mut JsonObject {
        &mut self.0
    }
}

impl<'a> FromIterator<(&'a str, Value)> for Record {
    fn from_iter<I: IntoIterator<Item = (&'a str, Value)>>(fields: I) -> Self {
        Self(fields.into_iter().collect())
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
