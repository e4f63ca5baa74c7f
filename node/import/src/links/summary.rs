//! What an input was recognised as, and what became of its rows. A preview and a real import end with the same summary.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::notes::Note;
use super::row::{Change, Outcome, Route, Row};
use crate::field::{Field, chosen};
use crate::hint::{Hint, Message, Wording};
use crate::plan::Format;
use crate::plan::survey::PlannedColumn;
use crate::refusal::quote;

/// How many refused rows a summary names.
const REFUSALS: usize = 100;
/// How many row numbers a summary lists for each note.
const NOTED: usize = 5;
/// How many unregistered hosts a summary lists. There can be many if a column `domain` holds the targets' hosts.
const HOSTS: usize = 20;
/// The maximum width of a column's heading, and of its samples, in characters.
const MAX_WIDTH: usize = 48;

/// What an input was recognised as.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    /// The format. It is never [`Format::Auto`].
    pub format: Format,
    /// The product and the format, such as `Bitly, CSV separated by commas`.
    pub source: Message,
    /// What messages call a row of this input: `line`, `row` or `link`.
    pub unit: &'static str,
    /// What each column becomes.
    pub columns: Vec<PlannedColumn>,
    /// Parts of the input that aren't imported, such as other sheets.
    pub remarks: Vec<Message>,
}

/// The number of rows for each result. It is saved with the progress of an import.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Rows with a new link.
    pub created: u64,
    /// Rows whose link existed.
    pub reused: u64,
    /// The `reused` rows that share the link of an earlier row, because one points at the other.
    #[serde(default)]
    pub further_names: u64,
    /// The `reused` rows whose link was changed or undeleted.
    #[serde(default)]
    pub updated: u64,
    /// How many deleted links were brought back.
    #[serde(default)]
    pub returned: u64,
    /// The first rows that undelete a link, as row number and description. `first_changes` lists other updates.
    #[serde(default)]
    pub first_returns: Vec<(u64, String)>,
    #[serde(default)]
    pub first_changes: Vec<(u64, String)>,
    /// Whether all refused and changed rows are listed, instead of only the first.
    #[serde(skip)]
    is_unabridged: bool,
    pub refused: u64,
    /// The `refused` rows whose link exists, but lacks a name.
    #[serde(default)]
    pub incomplete: u64,
    /// The numbers of the first refused rows, with the reasons.
    pub first_refusals: Vec<(u64, String)>,
    /// How many rows have each note, and the numbers of the first ones.
    #[serde(default)]
    notes: BTreeMap<Note, (u64, Vec<u64>)>,
    /// Each host's mapping to a short domain, with its number of rows.
    #[serde(default)]
    routes: Vec<(Route, u64)>,
    /// Whether `routes` omits hosts because of the limit `HOSTS`.
    #[serde(default)]
    has_more_hosts: bool,
}

impl Layout {
    /// The source, and each column with its field and some cells. The `suggested` fields get a question mark.
    pub fn plan(&self, suggested: &[(String, Field)]) -> Vec<String> {
        // Hide `has_options` if it is ignored: Stint's own export has the options in other columns.
        let columns =
            self.columns.iter().filter(|column| column.name != "has_options" || column.field != Field::Ignore);
        let width = columns.clone().map(|column| column.name.chars().count()).max().unwrap_or(0).min(MAX_WIDTH);
        let line = |PlannedColumn { name, field, samples }: &PlannedColumn| {
            let field = format!("{field}{}", if chosen(suggested, name).is_some() { "?" } else { "" });
            let shown = (1..=samples.len())
                .rev()
                .map(|count| samples[..count].join(" | "))
                .find(|text| text.chars().count() <= MAX_WIDTH);
            format!("  {name:<width$}  ->  {field:<13}  {}", shown.unwrap_or_default()).trim_end().to_owned()
        };
        let mut lines: Vec<_> =
            [format!("source: {}", self.source)].into_iter().chain(columns.clone().map(line)).collect();
        let dropped: Vec<_> =
            columns.filter(|column| column.field == Field::Ignore).map(|column| &*column.name).collect();
        lines.extend((!dropped.is_empty()).then(|| format!("columns not imported: {}", dropped.join(", "))));
        lines.extend(self.remarks.iter().map(Message::to_string));
        lines
    }
}

impl Summary {
    /// A summary that lists every refused and changed row.
    pub fn unabridged() -> Self {
        Self { is_unabridged: true, ..Self::default() }
    }

    fn add_change(&mut self, row: &Row, short_url: &str, Change { changed, was_deleted }: &Change) {
        self.updated += 1;
        self.returned += u64::from(*was_deleted);
        let list = if *was_deleted { &mut self.first_returns } else { &mut self.first_changes };
        if list.len() < REFUSALS || self.is_unabridged {
            let target = row.link.iter().flatten().find_map(|link| link.text("url")).unwrap_or_default();
            let mut parts: Vec<String> = Vec::from_iter(was_deleted.then(|| "was deleted, and comes back".to_owned()));
            let others: Vec<_> = changed.iter().map(String::as_str).filter(|field| *field != "url").collect();
            parts.extend((others.len() < changed.len()).then(|| format!("new target {}", quote(target))));
            parts.extend((!others.is_empty()).then(|| format!("changes {}", others.join(", "))));
            list.push((row.line, format!("{short_url}: {}", parts.join("; "))));
        }
    }

    /// Counts a row. A skipped one has no outcome.
    pub fn add(&mut self, row: &Row, outcome: Option<&Outcome>) {
        match outcome {
            None => {}
            Some(Outcome::Made { status: 200, short_url, change, .. }) => {
                let is_change = *change != Change::default() && !(row.shares_link && row.pointer.is_some());
                if is_change {
                    self.add_change(row, short_url, change);
                }
                self.reused += 1;
                self.further_names += u64::from(row.shares_link && !is_change);
            }
            Some(Outcome::Made { .. }) => self.created += 1,
            Some(Outcome::Refused(refusal)) => {
                self.refused += 1;
                self.incomplete += u64::from(refusal.link_exists);
                if self.first_refusals.len() < REFUSALS || self.is_unabridged {
                    self.first_refusals.push((row.line, refusal.to_string()));
                }
                return;
            }
        }
        for route in row.routes.iter().filter(|_| outcome.is_some()) {
            self.count(route);
        }
        for note in &row.notes {
            let (count, lines) = self.notes.entry(*note).or_default();
            *count += 1;
            if lines.len() < NOTED {
                lines.push(row.line);
            }
        }
    }

    fn count(&mut self, route: &Route) {
        if let Some((_, rows)) = self.routes.iter_mut().find(|(known, _)| known == route) {
            *rows += 1;
        } else if route.host == route.to || self.other_hosts().count() < HOSTS {
            self.routes.push((route.clone(), 1));
        } else {
            self.has_more_hosts = true;
        }
    }

    /// The recorded hosts whose names move to a different short domain.
    fn other_hosts(&self) -> impl Iterator<Item = &str> {
        let moved = self.routes.iter().filter(|(route, _)| route.host != route.to && !route.host.is_empty());
        moved.map(|(route, _)| route.host.as_str())
    }

    /// For each host, where its links go.
    pub fn routes(&self) -> Vec<String> {
        let describe = |(Route { host, to }, rows): &(Route, u64)| {
            let (links, go, stay) = if *rows == 1 { ("link", "goes", "stays") } else { ("links", "go", "stay") };
            let [host, to] = [host, to].map(|host| idna::domain_to_unicode(host).0);
            match host.as_str() {
                "" => format!("{rows} {links} without a host {go} to {to}"),
                host if host == to => format!("{rows} {links} of {host} {stay} on that domain"),
                host => format!("{rows} {links} of {host} {go} to {to}, because that host is no short domain here"),
            }
        };
        let more =
            self.has_more_hosts.then(|| format!("only the first {HOSTS} hosts that aren't short domains are listed"));
        self.routes.iter().map(describe).chain(more).collect()
    }

    /// How many distinct links the rows result in. Rows that only add a name to another row's link don't count.
    pub const fn links(&self) -> u64 {
        self.created + self.reused + self.incomplete - self.further_names
    }

    /// Whether a row has this note.
    pub fn has(&self, note: Note) -> bool {
        self.notes.contains_key(&note)
    }

    /// One line of text for each note, with the numbers of its first rows.
    pub fn notes(&self, unit: &str, wording: Wording) -> Vec<String> {
        let describe = |(note, (count, lines)): (&Note, &(u64, Vec<u64>))| {
            let more = count.saturating_sub(lines.len() as u64);
            let more = if more == 0 { String::new() } else { format!(" and {more} more") };
            let lines: Vec<_> = lines.iter().map(u64::to_string).collect();
            let hint = note.hint().map_or("", wording);
            format!("{note}{hint}: {unit}{} {}{more}", if *count == 1 { "" } else { "s" }, lines.join(", "))
        };
        self.notes.iter().map(describe).collect()
    }

    /// The source, the columns, the notes and the first refusals, as lines of text.
    pub fn report(&self, layout: &Layout) -> Vec<String> {
        let (unit, mut lines) = (layout.unit, layout.plan(&[]));
        lines.extend(self.routes());
        lines.extend(self.notes(unit, Hint::as_flags).into_iter().map(|note| format!("note: {note}")));
        let rows = self.first_returns.iter().chain(&self.first_changes).chain(&self.first_refusals);
        lines.extend(rows.map(|(line, detail)| format!("{unit} {line}: {detail}")));
        lines
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { created, reused, further_names, refused, incomplete, updated, returned, .. } = self;
        let total = created + reused + refused;
        let lines = if total == 1 { "line" } else { "lines" };
        let (known, refused) = (reused.saturating_sub(further_names + updated), refused.saturating_sub(*incomplete));
        write!(f, "imported {total} {lines}: {created} created, {known} reused, {refused} refused")?;
        if updated > returned {
            write!(f, ", {} changed", updated - returned)?;
        }
        if *returned > 0 {
            write!(f, ", {returned} brought back")?;
        }
        if *further_names > 0 {
            write!(f, ", {further_names} as {}", if *further_names == 1 { "a further name" } else { "further names" })?;
        }
        if *incomplete > 0 {
            write!(f, ", {incomplete} with a link that lacks a name")?;
        }
        Ok(())
    }
}
