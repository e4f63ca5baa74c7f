//! The history of a link in the words of the pages. `changes.html` shows a list of [`Event`]s.

use serde_json::Value;
use stint_api::http::site::zone::Zone;
use stint_model::links::history::{Action, Entry, FieldChange};
use stint_model::values::timestamp::UnixMs;
use stint_service::links::manage::LinkHistory;

/// An entry of a link's history, or a note that older entries were dropped.
pub(crate) struct Event {
    pub(crate) what: &'static str,
    pub(crate) who: Option<String>,
    pub(crate) when: Option<String>,
    pub(crate) changes: Vec<Change>,
}

/// A field that got another value.
pub(crate) struct Change {
    pub(crate) label: String,
    /// The previous value. `None` for a password, which is never shown.
    pub(crate) old: Option<String>,
    pub(crate) new: String,
}

/// What happened after this version, newest first. Version 0 includes the creation.
pub(crate) fn events_after(version: i64, history: &LinkHistory, zone: &Zone) -> Vec<Event> {
    let mut events = Vec::new();
    let mut oldest = i64::MAX;
    for entry in &history.entries {
        if entry.action == Action::Created && history.is_cut && oldest - 1 > version {
            events.push(Event { what: "Older changes are no longer kept", who: None, when: None, changes: Vec::new() });
        }
        if entry.version > version {
            events.push(Event::new(entry, zone));
        }
        oldest = entry.version;
    }
    events
}

/// The label in the link form for an API field, such as "Target" for `url`.
pub(crate) fn label(field: &str) -> &str {
    match field {
        "url" => "Target",
        "alias" => "Name",
        "title" => "Title",
        "other_names" => "Other names",
        "notes" => "Notes",
        "tags" => "Tags",
        "expires_at" => "Works until",
        "expired_url" => "Afterwards, send visitors to",
        "max_visits" => "Visit limit",
        "valid_from" => "Works from",
        "password" => "Password",
        "disabled" => "Disabled",
        "forward_query" => "Pass on the query",
        "forward_path" => "Pass on a longer path",
        "rules" => "Other targets",
        "redirect_status" => "Redirect type",
        "social.title" => "Preview title",
        "social.description" => "Preview description",
        "social.image" => "Preview image",
        "owner" => "Team",
        other => other,
    }
}

impl Event {
    fn new(Entry { version: _, at, by, action, changes }: &Entry, zone: &Zone) -> Self {
        let what = match action {
            Action::Created => "Created",
            Action::Changed => "Changed",
            Action::Binned => "Moved to the bin",
            Action::Restored => "Restored",
            Action::Reclaimed => "Made again after it was deleted",
            Action::HandedOver => "Handed over",
            Action::Unrecorded => "Changes that weren’t recorded, because an earlier release made them",
        };
        let who = by.as_ref().map(|by| by.name.clone());
        let changes = changes.iter().map(|change| Change::new(change, zone)).collect();
        Self { what, who, when: at.map(|at| zone.time(at)), changes }
    }
}

impl Change {
    fn new(FieldChange { field, old, new }: &FieldChange, zone: &Zone) -> Self {
        Self {
            label: label(field).to_owned(),
            old: (field != "password").then(|| words(field, old, zone)),
            new: words(field, new, zone),
        }
    }
}

/// Formats a field's JSON value for display, such as "yes" for `true`.
pub(crate) fn words(field: &str, value: &Value, zone: &Zone) -> String {
    match (field, value) {
        ("disabled", Value::Null) | (_, Value::Bool(false)) => "no".to_owned(),
        (_, Value::Bool(true)) => "yes".to_owned(),
        ("disabled", _) => {
            let legal = if value["status"] == 451 { ", for legal reasons" } else { "" };
            let reason = value["reason"].as_str().map_or_default(|reason| format!(": {reason}"));
            format!("yes{legal}{reason}")
        }
        ("redirect_status", Value::Null) => "default".to_owned(),
        (_, Value::Null) => "none".to_owned(),
        ("expires_at" | "valid_from" | "from" | "until", Value::String(text)) => {
            text.parse::<UnixMs>().map_or_else(|_| text.clone(), |at| zone.time(at))
        }
        (_, Value::String(text)) => text.clone(),
        (_, Value::Number(number)) => number.to_string(),
        (_, Value::Array(items)) if items.is_empty() => "none".to_owned(),
        (_, Value::Array(items)) => items.iter().map(|item| words(field, item, zone)).collect::<Vec<_>>().join(", "),
        (_, Value::Object(_)) => rule(value, zone),
    }
}

/// Formats a redirect rule, such as `https://example.com/de (languages de)`.
fn rule(rule: &Value, zone: &Zone) -> String {
    let conditions =
        ["devices", "languages", "countries", "from", "until"].map(|name| (name, words(name, &rule[name], zone)));
    let given = conditions.iter().filter(|(_, value)| value != "none").map(|(name, value)| format!("{name} {value}"));
    format!("{} ({})", words("url", &rule["url"], zone), given.collect::<Vec<_>>().join("; "))
}

#[cfg(test)]
mod tests {
    use stint_import::Field;
    use stint_model::links::link::field::LinkField;

    use super::*;

    #[test]
    fn an_import_knows_each_label_as_a_heading() {
        for field in LinkField::all().filter(|field| *field != LinkField::Social) {
            assert!(Field::named(label(field.name())).is_some(), "{field:?}");
        }
    }
}
