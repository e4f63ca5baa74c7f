//! A row of an input with its link, and the result of the row.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::notes::Note;
use crate::field::Field;
use crate::hint::{Hint, Message};
use crate::plan::columns::Mapping;
use crate::record::Record;
use crate::refusal::Refusal;

/// A row of the input.
#[derive(Debug, Clone)]
pub struct Row {
    /// The number of its first line, starting with 1. In JSON and SQL, the number of the link.
    pub line: u64,
    /// The offset of the row's end in the input. It rises with each row.
    pub end: u64,
    /// How many bytes the row adds to a batch request.
    pub size: usize,
    /// The create request. `None` if the row is skipped.
    pub link: Result<Option<Record>, Refusal>,
    /// Additional create requests, one for each other domain on which the row has names.
    pub siblings: Vec<Record>,
    /// The short domain that each host in the row is mapped to.
    pub routes: Vec<Route>,
    /// Warnings about what the link loses or what changes.
    pub notes: Vec<Note>,
    pub(super) origin: Option<Origin>,
    /// The row's original create request, if its target is another row's short URL, and the row was therefore merged
    /// into that row's link or refused.
    pub(super) pointer: Option<Record>,
    /// Whether an earlier row of the input has the same link, because one points at the other.
    pub(super) shares_link: bool,
}

/// Maps a host in the input to the short domain that gets its names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The host in the input. Empty for names without one.
    pub host: String,
    /// The host of the domain.
    pub to: String,
}

/// Where a row's values came from, for error messages and for finding chains.
#[derive(Debug, Clone)]
pub(super) struct Origin {
    pub(super) mapping: Arc<Mapping>,
    /// The column indexes of the link's first and last name.
    pub(super) names: Option<(usize, usize)>,
    /// The target, kept so that the results can show it even if the row is refused.
    pub(super) url: Option<String>,
    /// The host and the path of each short URL in the row.
    pub(super) printed: Vec<(String, String)>,
}

/// The result of a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The row has a link.
    Made {
        /// 201 for a new link, and 200 for one that existed.
        status: u16,
        code: String,
        short_url: String,
        change: Change,
    },
    /// The row failed.
    Refused(Refusal),
}

/// What an update has done to a link that existed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Change {
    /// The fields that have new values.
    pub changed: Vec<String>,
    pub was_deleted: bool,
}

impl Row {
    pub(super) fn new(link: Result<Option<Record>, Refusal>) -> Self {
        Self {
            line: 0,
            end: 0,
            size: 0,
            link,
            siblings: Vec::new(),
            routes: Vec::new(),
            notes: Vec::new(),
            origin: None,
            pointer: None,
            shares_link: false,
        }
    }

    /// Sets where the row is in the input.
    pub(super) fn at(self, line: u64, end: u64, size: usize) -> Self {
        Self { line, end, size: self.size + size, ..self }
    }

    /// The outcome if the server has a link for the row. A row that only added a name reports that name as its code.
    pub fn made(&self, status: u16, code: String, short_url: String, change: Change) -> Outcome {
        let own = self.pointer.as_ref().and_then(|pointer| pointer.text("alias"));
        match own.zip(short_url.strip_suffix(&code)) {
            Some((name, base)) => {
                Outcome::Made { status, code: name.to_owned(), short_url: format!("{base}{name}"), change }
            }
            None => Outcome::Made { status, code, short_url, change },
        }
    }

    /// Merges the two predictions of a dry run: `forecast` knows the earlier rows, and `of_server` the
    /// existing links and settings.
    pub fn foreseen(&self, forecast: Outcome, of_server: Outcome) -> Outcome {
        let is_first = matches!(forecast, Outcome::Made { status: 201, .. }) && !self.shares_link;
        let changes_own_link = self.shares_link
            && self.pointer.is_none()
            && matches!(&of_server, Outcome::Made { change, .. } if !change.was_deleted && !change.changed.is_empty());
        let knows_more = changes_own_link || matches!(of_server, Outcome::Refused(_));
        if is_first || !of_server.has_link() || knows_more && matches!(forecast, Outcome::Made { .. }) {
            of_server
        } else {
            forecast
        }
    }

    /// The outcome if the server refuses the link because of `field`. It names the field's column.
    pub fn refused(&self, status: u16, kind: &str, field: Option<&str>, detail: &str) -> Outcome {
        let column = field.and_then(|field| self.column_of(field));
        let lacking = detail.split('`').nth(1).filter(|name| status == 409 && self.has_further_name(name));
        let (cause, link_exists) = match self.field("alias").and_then(Value::as_str).zip(lacking) {
            Some((alias, name)) if alias != name => {
                (format!("the link exists as `{alias}`, but lacks the name `{name}`: {detail}"), true)
            }
            _ if status == 409
                && self.link.iter().flatten().any(|link| link.is_deleted() && link.get("mode").is_some()) =>
            {
                ("the row is of a deleted link, but its name is in use; an import deletes no link".to_owned(), false)
            }
            _ => (detail.to_owned(), false),
        };
        let is_taken = status == 409 && !link_exists && detail.contains("belongs to another link");
        let may_update = is_taken && self.field("mode").is_none() && self.field("url").is_some_and(|url| url != "");
        Outcome::Refused(Refusal {
            status,
            kind: kind.to_owned(),
            column,
            cause: Message { text: cause, hint: may_update.then_some(Hint::Update) },
            remedy: None,
            link_exists,
        })
    }

    /// The outcome if the server has created the link, but refuses one of its [`siblings`](Self::siblings).
    pub fn lacking(&self, sibling: &Record, status: u16, kind: &str, detail: &str) -> Outcome {
        let [alias, name] =
            [self.field("alias"), sibling.get("alias")].map(|it| it.and_then(Value::as_str).unwrap_or_default());
        let domain = sibling.get("domain").and_then(Value::as_str).unwrap_or("the first domain");
        let cause = format!("the link exists as `{alias}`, but lacks the name `{name}` on {domain}: {detail}");
        Outcome::Refused(Refusal {
            status,
            kind: kind.to_owned(),
            column: None,
            cause: cause.into(),
            remedy: None,
            link_exists: true,
        })
    }

    fn field(&self, name: &str) -> Option<&Value> {
        self.link.iter().flatten().find_map(|link| link.get(name))
    }

    /// Whether `name` is one of the additional names, which the server adds after it has created the link.
    fn has_further_name(&self, name: &str) -> bool {
        self.field("restore").is_some_and(|restore| {
            restore["former_codes"]
                .as_array()
                .is_some_and(|names| names.iter().chain([&restore["drawn_code"]]).any(|it| it == name))
        })
    }

    pub(super) fn column_of(&self, field: &str) -> Option<String> {
        let Origin { mapping, names, .. } = self.origin.as_ref()?;
        let at = match field.trim_start_matches("restore.").split(['.', '[']).next()? {
            // The server reports any of a link's names as `alias`.
            "alias" | "former_codes" | "drawn_code" => {
                let (first, last) = (*names)?;
                let (first, last) = (&mapping.columns[first].name, &mapping.columns[last].name);
                return Some(if first == last { first.clone() } else { format!("{first}\" or \"{last}") });
            }
            "social" => mapping.find(field.replace('.', "_").parse::<Field>().ok()?)?,
            field => mapping.find(field.parse::<Field>().ok()?)?,
        };
        Some(mapping.columns[at].name.clone())
    }

    /// The row's entry in the results file.
    pub fn entry(&self, outcome: &Outcome) -> Record {
        let url = self.pointer.as_ref().map_or_else(|| self.field("url"), |pointer| pointer.get("url")).cloned();
        let url = url.unwrap_or_else(|| self.origin.as_ref().and_then(|origin| origin.url.clone()).into());
        let line = Value::from(self.line);
        let mut entry = match outcome {
            Outcome::Made { status, code, short_url, .. } => Record::from_iter([
                ("line", line),
                ("status", (*status).into()),
                ("code", code.as_str().into()),
                ("short_url", short_url.as_str().into()),
                ("url", url),
            ]),
            Outcome::Refused(refusal) => Record::from_iter([
                ("line", line),
                ("status", refusal.status.into()),
                ("type", refusal.kind.as_str().into()),
                ("detail", refusal.to_string().into()),
                ("url", url),
            ]),
        };
        if let Outcome::Made { change, .. } = outcome
            && *change != Change::default()
        {
            entry.set("changed", change.changed.clone());
            entry.set("was_deleted", change.was_deleted);
        }
        if let (Outcome::Refused(Refusal { link_exists: true, .. }), Some(alias)) = (outcome, self.field("alias")) {
            entry.set("code", alias.clone());
        }
        entry
    }
}

impl Outcome {
    /// Whether the row's link exists, even if it lacks a name.
    pub const fn has_link(&self) -> bool {
        matches!(self, Self::Made { .. } | Self::Refused(Refusal { link_exists: true, .. }))
    }
}
