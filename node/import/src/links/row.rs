//! A row of an input with the requests for its links.

use std::sync::Arc;

use jiff::tz::TimeZone;
use serde_json::Value;
use stint_model::values::timestamp::UnixMs;

use super::domains::{Domains, Route};
use super::notes::Note;
use super::options::Options;
use crate::field::Field;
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
    /// The row's original create request, if the row was refused later, or merged into the link of the row at which its
    /// target points.
    pub(super) pointer: Option<Record>,
    /// Whether an earlier row of the input has the same link, because one points at the other.
    pub(super) shares_link: bool,
    /// In an update: whether an earlier row has the same name.
    pub(super) is_duplicate: bool,
    pub(super) is_update: bool,
    /// In an update: the server's domains, to name links that don't exist yet.
    pub(super) domains: Option<Arc<Domains>>,
    /// Why the row can only change a live link, for example because it has no target.
    pub(super) why_no_new_link: Option<String>,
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
            is_duplicate: false,
            is_update: false,
            domains: None,
            why_no_new_link: None,
        }
    }

    /// Sets where the row is in the input.
    pub(super) fn at(self, line: u64, end: u64, size: usize) -> Self {
        Self { line, end, size: self.size + size, ..self }
    }

    /// The row's own request, and then its siblings. None if the row is skipped or refused.
    pub fn requests(&self) -> impl Iterator<Item = &Record> {
        self.link.iter().flatten().flat_map(|link| std::iter::once(link).chain(&self.siblings))
    }

    pub(super) fn requests_mut(&mut self) -> impl Iterator<Item = &mut Record> {
        self.link.iter_mut().flatten().chain(&mut self.siblings)
    }

    /// Replaces the row's requests by a refusal. The results still show its target.
    pub(super) fn refuse(&mut self, refusal: Refusal) {
        let request = std::mem::replace(&mut self.link, Err(refusal)).ok().flatten();
        self.pointer = self.pointer.take().or(request);
    }

    /// What recognises the row in another file: the fields of its link, whatever the order and format of the columns.
    pub fn content(&self) -> String {
        let Some(link) = self.requests().next() else { return String::new() };
        let value = |name: &str| match (name, link.get(name)) {
            ("expires_at" | "valid_from", _) => link.time(name).map(UnixMs::get).into(),
            ("tags", Some(Value::Array(tags))) => {
                tags.iter().filter_map(Value::as_str).map(|tag| (tag, true)).collect()
            }
            (_, value) => value.cloned().unwrap_or_default(),
        };
        let mut fields: Value = link.names().filter(|name| *name != "mode").map(|name| (name, value(name))).collect();
        fields.sort_all_objects();
        fields.to_string()
    }

    /// Whether the row's link has a visit limit or a password, as a voucher does.
    pub fn is_personal(&self) -> bool {
        let has = |link: &Record, field| link.get(field).is_some_and(|value| !value.is_null());
        self.requests().any(|it| has(it, "max_visits") || has(it, "password") || it.restored("password_hash").is_some())
    }

    /// The zone in which the row's times are read, if they have none.
    pub fn time_zone(&self, options: &Options) -> TimeZone {
        let product = self.origin.as_ref().and_then(|origin| origin.mapping.product);
        options.zone_in(product).unwrap_or(TimeZone::UTC)
    }

    /// Lets the server only check the row's requests.
    pub fn mark_as_dry_run(&mut self) {
        self.requests_mut().for_each(|request| request.set_mode("dry_run", true));
    }

    /// Lets the row only change a live link, for this reason.
    pub(super) fn forbid_new_link(&mut self, why: impl Into<String>) {
        self.requests_mut().for_each(|request| request.set_mode("needs_link", true));
        self.why_no_new_link = Some(why.into());
    }

    pub(super) fn text(&self, field: &str) -> Option<&str> {
        self.requests().next()?.text(field)
    }

    /// Whether the row is from a table with a column for this field.
    pub(super) fn has_column(&self, field: Field) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.mapping.find(field).is_some())
    }

    /// The short URL that one of the row's requests asks for. Empty if the request has no name.
    pub(super) fn short_url(&self, request: &Record) -> String {
        let named = self.domains.as_ref().zip(request.text("alias"));
        named.map_or_default(|(domains, name)| domains.short_url(request.text("domain"), name))
    }

    pub(super) fn column_of(&self, field: &str) -> Option<String> {
        let Origin { mapping, names, .. } = self.origin.as_ref()?;
        let at = match field.trim_start_matches("restore.").split(['.', '[']).next()? {
            // The server reports any of a link's names as `alias`.
            "alias" | "other_names" | "former_codes" | "drawn_code" => {
                let (first, last) = (*names)?;
                let (first, last) = (&mapping.columns[first].name, &mapping.columns[last].name);
                return Some(if first == last { first.clone() } else { format!("{first}\" or \"{last}") });
            }
            "social" => mapping.find(field.replace('.', "_").parse::<Field>().ok()?)?,
            field => mapping.find(field.parse::<Field>().ok()?)?,
        };
        Some(mapping.columns[at].name.clone())
    }
}
