//! What an update does to one link. The preview page, the dry run and the report all show these effects.

use serde_json::Value;
use stint_model::links::history::FieldChange;

use super::answer::{Answer, Change};
use super::excerpt::{Excerpt, abridged};
use super::row::Row;
use crate::field::Field;
use crate::record::Record;

/// For each field that a link can keep against its row: the columns whose cells are then ignored, and what to say.
const IGNORED: [(&str, &[Field], &str); 7] = [
    ("disabled", &[Field::Disabled, Field::Enabled, Field::Status], "the link stays disabled, with its reason"),
    ("password", &[Field::Password], "the link keeps its password"),
    ("valid_from", &[Field::ValidFrom], "the link keeps its start; `never` removes it"),
    ("expires_at", &[Field::ExpiresAt], "the link keeps its expiry; `never` removes it"),
    ("max_visits", &[Field::MaxVisits], "the link keeps its visit limit; `unlimited` removes it"),
    (
        "rules",
        &[Field::Rules, Field::IosUrl, Field::AndroidUrl],
        "the link's rules and targets for devices stay as they are",
    ),
    ("other_names", &[Field::FormerCodes], "the link keeps all its names"),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effect {
    pub kind: EffectKind,
    /// Empty for a new link that will get a generated code.
    pub short_url: String,
    /// The target of a new link. Empty for other links, and if the row only reserves the name of a deleted link.
    pub target: String,
    pub change: Change,
    /// What stays as it is, although a cell says otherwise.
    pub ignored: Vec<String>,
}

/// In the order in which reports list them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EffectKind {
    /// A deleted link comes back.
    Returned,
    Changed,
    New,
    /// The link of an earlier row gets this short URL too.
    Named,
    Unchanged,
}

impl EffectKind {
    /// Whether the row overwrites a link that existed.
    pub const fn is_change(self) -> bool {
        matches!(self, Self::Returned | Self::Changed)
    }

    const fn words(self) -> &'static str {
        match self {
            Self::Returned => "was deleted, and comes back",
            Self::Changed => "changed",
            Self::New => "new",
            Self::Named => "a new name of another row's link",
            Self::Unchanged => "unchanged",
        }
    }
}

impl Effect {
    pub(super) fn new(row: &Row, request: &Record, answer: &Answer) -> Self {
        let Change { changed, was_deleted, kept, ignored_names, warning, .. } = &answer.change;
        let lacks_name = row.pointer.is_some() && row.shares_link && answer.problem.is_some();
        let is_new = (answer.status == 201 || answer.code.is_empty()) && !lacks_name;
        let adds_name = if row.shares_link && (is_new || !changed.is_empty()) { row.pointer.as_ref() } else { None };
        let kind = match () {
            () if adds_name.is_some() => EffectKind::Named,
            () if is_new => EffectKind::New,
            () if *was_deleted => EffectKind::Returned,
            () if changed.is_empty() => EffectKind::Unchanged,
            () => EffectKind::Changed,
        };
        let short_url = match adds_name {
            Some(pointer) => row.short_url(pointer),
            None if answer.short_url.is_empty() => row.short_url(request),
            None => answer.short_url.clone(),
        };
        let is_ignored = |(field, columns, _): &(&str, &[Field], _)| {
            row.pointer.is_none() && kept.iter().any(|it| it == field) && columns.iter().any(|it| row.has_column(*it))
        };
        let is_of_row = |name: &&String| row.pointer.as_ref().is_none_or(|own| own.link_names().any(|it| it == *name));
        let names =
            ignored_names.iter().filter(is_of_row).map(|name| format!("the link doesn't get the name `{name}`"));
        Self {
            kind,
            short_url,
            target: if kind == EffectKind::New { request.text("url").map_or_default(abridged) } else { String::new() },
            change: answer.change.clone(),
            ignored: IGNORED
                .into_iter()
                .filter(is_ignored)
                .map(|(.., words)| words.to_owned())
                .chain(names)
                .chain(warning.clone())
                .collect(),
        }
    }

    /// Corrects the server's answer in a dry run: an earlier row will have created the link, or brought it back.
    pub(super) fn follow_earlier_row(&mut self) {
        if matches!(self.kind, EffectKind::New | EffectKind::Returned) {
            self.kind = if self.change.changed.is_empty() { EffectKind::Unchanged } else { EffectKind::Changed };
            self.change.was_deleted = false;
        }
    }

    /// Corrects the server's answer in a dry run: an earlier row will have taken a name, so the link gets no new ones.
    pub(super) fn lose_names(&mut self) {
        self.change.changed.retain(|field| field != "other_names");
        self.change.differences.retain(|it| it.field != "other_names");
        if self.kind == EffectKind::Changed && self.change.changed.is_empty() {
            self.kind = EffectKind::Unchanged;
        }
    }

    /// What happens to the link, in a few words.
    pub fn words(&self) -> &'static str {
        let was_erased = self.change.differences.iter().any(|it| it.field == "url" && it.old == "");
        if was_erased && self.kind == EffectKind::Returned {
            "was deleted for good, and comes back without any password or limit that it had"
        } else if self.short_url.is_empty() {
            "new (unless a link of the team can be reused)"
        } else {
            self.kind.words()
        }
    }

    /// Whether a list of differences has this link.
    pub fn is_listed(&self) -> bool {
        self.kind != EffectKind::Unchanged || !self.ignored.is_empty() || !self.since_saved().is_empty()
    }

    /// What becomes of the changes that were made since the table was saved. Each text has a heading.
    pub fn since_saved(&self) -> Vec<(&'static str, String)> {
        let Change { unedited, overwritten, contested, stays_deleted, .. } = &self.change;
        let mut remarks = Vec::new();
        for field in unedited {
            remarks.push(("kept", format!("the newer `{field}` stays, because its cell wasn't edited")));
        }
        for field in overwritten {
            remarks.push(("conflict", format!("`{field}` was also changed since the file was saved; the file wins")));
        }
        if !stays_deleted {
            for field in contested {
                let text = format!("`{field}` was also changed since the file was saved, and keeps that value");
                remarks.push(("conflict", text));
            }
        } else if contested.is_empty() {
            remarks.push(("kept", "the link stays deleted, because its row wasn't edited".to_owned()));
        } else {
            remarks.push(("conflict", "the link was deleted since the file was saved, and stays deleted".to_owned()));
        }
        remarks
    }

    /// Each changed field, with its values as `words` writes them, if they are known. A password never has values.
    pub fn differences(&self, words: impl Fn(&str, &Value) -> String) -> Vec<(&str, Option<Excerpt>)> {
        let Change { changed, differences, .. } = &self.change;
        let excerpt = |FieldChange { field, old, new }: &FieldChange| {
            let old = if old == "" { &Value::Null } else { old };
            // The server cuts long values, so they can look equal.
            (field != "password" && old != new).then(|| Excerpt::of(&words(field, old), &words(field, new)))
        };
        match self.kind {
            kind if !kind.is_change() => Vec::new(),
            _ if differences.is_empty() => changed.iter().map(|field| (field.as_str(), None)).collect(),
            _ => differences.iter().map(|it| (it.field.as_str(), excerpt(it))).collect(),
        }
    }

    /// When and by whom a link that the row overwrites was last changed. `time` formats a time in RFC 3339.
    pub fn last_change(&self, time: impl Fn(&str) -> String) -> Option<String> {
        let at = time(self.change.last_changed_at.as_ref().filter(|_| self.kind.is_change())?);
        let by = self.change.last_changed_by.as_ref().map_or_default(|name| format!(" by {name}"));
        Some(format!("last changed {at}{by}"))
    }

    /// The effect as lines for a terminal.
    pub(super) fn text(&self) -> String {
        let to_the_minute = |time: &str| format!("{} UTC", time.get(..16).unwrap_or(time).replace('T', " "));
        let more = match self.kind {
            EffectKind::New if self.target.is_empty() => ", as a deleted link".to_owned(),
            EffectKind::New => format!(", leads to {}", self.target),
            _ => self.last_change(to_the_minute).map_or_default(|last| format!(" ({last})")),
        };
        let link = if self.short_url.is_empty() { "a generated code" } else { &self.short_url };
        let mut lines = vec![format!("{link}: {}{more}", self.words())];
        lines.extend(self.differences(as_json).into_iter().map(|(field, excerpt)| match excerpt {
            Some(Excerpt { before, old, new, after }) => {
                format!("  {field}: {before}{old}{after} -> {before}{new}{after}")
            }
            None => format!("  {field}: gets a new value"),
        }));
        lines.extend(self.ignored.iter().map(|words| format!("  ignored: {words}")));
        lines.extend(self.since_saved().into_iter().map(|(heading, text)| format!("  {heading}: {text}")));
        lines.join("\n")
    }
}

/// JSON shows the spaces and line breaks in a text. A target has none.
fn as_json(field: &str, value: &Value) -> String {
    match value {
        Value::Null if field == "disabled" => "no".to_owned(),
        _ if field == "disabled" => {
            value["reason"].as_str().map_or_else(|| "yes".to_owned(), |why| format!("yes: {why}"))
        }
        Value::Null => "none".to_owned(),
        Value::String(url) if field == "url" => url.clone(),
        _ => value.to_string(),
    }
}
