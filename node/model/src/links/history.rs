//! The history of a link: who changed what and when, with old and new values.
//!
//! **Invariant: a history is bounded, and contains no password or hash of one.** It has at most [`MAX_ENTRIES`] entries
//! and [`MAX_BYTES`] bytes, and drops its oldest entries first.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::link::LinkContent;
use super::redirect::{RedirectOptions, Rule};
use crate::access::identity::Identity;
use crate::values::label::{Notes, Title};
use crate::values::timestamp::UnixMs;

/// How many entries a link keeps.
pub const MAX_ENTRIES: usize = 50;
/// The maximum size of a link's whole history, as JSON.
pub const MAX_BYTES: usize = 64 << 10;
/// Longer values are cut, so that an entry fits into [`MAX_BYTES`] even if all fields change.
const MAX_VALUE_BYTES: usize = 4000;

/// What is known about the changes of a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// Who created the link, if that was recorded.
    pub creator: Option<Actor>,
    /// The changes, oldest first.
    pub entries: Vec<Entry>,
    /// Whether older entries were dropped.
    pub is_cut: bool,
    /// The newest version of the link that this history covers.
    version: i64,
}

/// Who did something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// The name that the person or API key had then.
    pub name: String,
    /// The number of the API key, if it is in the database.
    pub key_id: Option<i64>,
    /// The number of the person.
    pub person_id: Option<i64>,
}

/// One change of a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The version that the link had afterwards.
    pub version: i64,
    /// When the change was made, if known.
    pub at: Option<UnixMs>,
    /// Who made the change, if known.
    pub by: Option<Actor>,
    pub action: Action,
    /// The fields that got another value.
    pub changes: Vec<FieldChange>,
}

/// What was done with a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Created,
    /// Some fields were changed.
    Changed,
    /// The link was moved to the bin.
    Binned,
    /// The link was restored from the bin.
    Restored,
    /// The link was created again after it was deleted.
    Reclaimed,
    /// The link got another owner.
    HandedOver,
    /// The link was changed, once or several times, by a release of Stint that keeps no history.
    #[serde(other)]
    Unrecorded,
}

/// A field that got another value. Names and values are those of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldChange {
    pub field: String,
    /// The value before the change. Null for a password.
    pub old: Value,
    /// The value after the change. For a password, this is `set`, `changed` or `removed`.
    pub new: Value,
}

impl Default for History {
    fn default() -> Self {
        Self { creator: None, entries: Vec::new(), is_cut: false, version: 1 }
    }
}

impl History {
    /// The history of a new link.
    pub fn created_by(creator: Actor) -> Self {
        Self { creator: Some(creator), ..Self::default() }
    }

    /// A history that begins after this version, because everything before was erased.
    pub fn after(version: i64) -> Self {
        Self { version, ..Self::default() }
    }

    /// Adds an `Unrecorded` entry if the link has reached a `version` that the history doesn't cover.
    pub fn catch_up(&mut self, version: i64) {
        if version <= self.version {
            return;
        }
        self.version = version;
        self.entries.pop_if(|last| last.action == Action::Unrecorded);
        self.entries.push(Entry { version, at: None, by: None, action: Action::Unrecorded, changes: Vec::new() });
    }

    /// Adds the link's next version. A change without an effect gets no entry, so that a program that saves the same
    /// values again and again doesn't push out what people did.
    pub fn record(&mut self, entry: Entry) {
        self.catch_up(entry.version - 1);
        self.version = entry.version;
        if entry.action != Action::Changed || !entry.changes.is_empty() {
            self.entries.push(entry);
        }
        while self.entries.len() > MAX_ENTRIES || (self.entries.len() > 1 && self.to_stored().len() > MAX_BYTES) {
            self.entries.remove(0);
            self.is_cut = true;
        }
    }

    /// The history as JSON.
    pub fn to_stored(&self) -> String {
        json!(self).to_string()
    }

    /// Reads what [`History::to_stored`] returned. Anything else counts as no history, so that it can't keep a link from
    /// being changed.
    pub fn from_stored(json: Option<&str>) -> Self {
        json.and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }
}

impl From<&Identity> for Actor {
    fn from(sender: &Identity) -> Self {
        Self { name: sender.name.to_string(), key_id: sender.key_id, person_id: sender.person.map(|person| person.0) }
    }
}

impl FieldChange {
    /// The change of a field. `None` if the values are equal.
    pub fn new(field: &str, old: Value, new: Value) -> Option<Self> {
        (old != new).then(|| Self { field: field.to_owned(), old: cut(old), new: cut(new) })
    }

    /// The fields in which two contents differ. Visits aren't changes.
    pub fn between(old: &LinkContent, new: &LinkContent) -> Vec<Self> {
        let pairs = values(old).into_iter().zip(values(new));
        let changes = pairs.filter_map(|((field, old), (_, new))| Self::new(field, old, new));
        let password = match (&old.options.password_hash, &new.options.password_hash) {
            (old, new) if old == new => None,
            (None, _) => Some("set"),
            (_, None) => Some("removed"),
            _ => Some("changed"),
        };
        changes.chain(password.and_then(|what| Self::new("password", Value::Null, what.into()))).collect()
    }
}

/// All fields except the password.
fn values(content: &LinkContent) -> Vec<(&'static str, Value)> {
    let LinkContent { url, expires_at, limit, title, notes, tags, disabled, options } = content;
    let RedirectOptions {
        valid_from,
        password_hash: _,
        forward_query,
        forward_path,
        rules,
        redirect_status,
        social,
        expired_url,
    } = &**options;
    let [social_title, social_description, social_image] = social.texts();
    let time = |moment: Option<UnixMs>| json!(moment.map(|moment| moment.to_string()));
    let rule = |Rule { url, devices, languages, countries, from, until }: &Rule| {
        json!({ "url": url, "devices": devices, "languages": languages, "countries": countries,
                "from": time(*from), "until": time(*until) })
    };
    let disabled = disabled
        .as_ref()
        .map(|why| json!({ "status": if why.is_legal() { 451 } else { 410 }, "reason": why.reason() }));
    vec![
        ("url", url.as_str().into()),
        ("title", json!(title.as_ref().map(Title::as_str))),
        ("notes", json!(notes.as_ref().map(Notes::as_str))),
        ("tags", tags.iter().collect()),
        ("expires_at", time(*expires_at)),
        ("expired_url", json!(expired_url)),
        ("max_visits", json!(limit.map(|limit| limit.max))),
        ("valid_from", time(*valid_from)),
        ("disabled", json!(disabled)),
        ("forward_query", json!(forward_query)),
        ("forward_path", json!(forward_path)),
        ("rules", rules.iter().map(rule).collect()),
        ("redirect_status", json!(redirect_status)),
        ("social.title", json!(social_title)),
        ("social.description", json!(social_description)),
        ("social.image", json!(social_image)),
    ]
}

/// Replaces a long value by a text with its beginning and `…`.
fn cut(value: Value) -> Value {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    if text.len() <= MAX_VALUE_BYTES {
        return value;
    }
    format!("{}…", &text[..text.floor_char_boundary(MAX_VALUE_BYTES)]).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::label::Tags;

    fn changed(version: i64, changes: Vec<FieldChange>) -> Entry {
        Entry {
            version,
            at: Some(UnixMs::MAX),
            by: Some((&Identity::admin()).into()),
            action: Action::Changed,
            changes,
        }
    }

    fn retitled(version: i64) -> Entry {
        changed(version, FieldChange::new("title", Value::Null, version.into()).into_iter().collect())
    }

    fn outline(history: &History) -> Vec<(i64, Action)> {
        history.entries.iter().map(|entry| (entry.version, entry.action)).collect()
    }

    #[test]
    fn every_field_is_recorded_and_of_a_password_only_what_happened() {
        let with = |hash: &str| {
            let mut content = LinkContent::example();
            content.options.update(|options| options.password_hash = Some(hash.to_owned()));
            content
        };
        let (blank, first, second) = (LinkContent::blank(), with("$argon2$first"), with("$argon2$second"));
        for (old, new, count, what) in
            [(blank, &first, 17, "set"), (&first, &second, 1, "changed"), (&second, blank, 17, "removed")]
        {
            let changes = FieldChange::between(old, new);
            assert_eq!(changes.len(), count, "{changes:?}");
            assert_eq!(json!(changes.last()), json!({ "field": "password", "old": null, "new": what }));
            assert!(!json!(changes).to_string().contains("argon2"));
        }
    }

    #[test]
    fn versions_that_were_not_recorded_are_one_gap_and_a_save_without_effect_is_none() {
        let mut history = History::default();
        for entry in [retitled(2), changed(3, Vec::new()), retitled(4), changed(7, Vec::new()), retitled(9)] {
            history.record(entry);
        }
        history.catch_up(9);
        let expected = [(2, Action::Changed), (4, Action::Changed), (8, Action::Unrecorded), (9, Action::Changed)];
        assert_eq!(outline(&history), expected);
        assert_eq!(History::from_stored(Some(&history.to_stored())), history);
    }

    #[test]
    fn the_oldest_entries_are_dropped_at_either_limit() {
        let mut history = History::default();
        (2..=51).for_each(|version| history.record(retitled(version)));
        assert!(!history.is_cut);
        history.record(retitled(52));
        assert_eq!((history.entries.len(), history.entries[0].version, history.is_cut), (MAX_ENTRIES, 3, true));

        // JSON needs two bytes for each of these characters.
        let largest = |mark: &str| {
            let url = crate::links::target_url::TargetUrl::from_stored(&mark.repeat(65_536));
            let mut content = LinkContent { url: url.clone(), ..LinkContent::example() };
            content.options.update(|options| options.rules[0].url = url);
            content.title = Some(Title::from_stored(mark.repeat(1200)));
            content.notes = Some(Notes::from_stored(mark.repeat(2000)));
            content.tags = Tags::from_stored(vec![mark.repeat(256); 20]);
            content
        };
        for version in 53..56 {
            history.record(changed(version, FieldChange::between(&largest("\""), &largest("\\"))));
            assert!(history.to_stored().len() <= MAX_BYTES, "{}", history.to_stored().len());
            assert_eq!(history.entries.last().unwrap().version, version);
        }
    }
}
