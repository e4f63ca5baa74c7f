//! What an input was recognised as, and what became of its rows. A preview and a real import end with the same summary.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::notes::Note;
use super::row::{Outcome, Route, Row};
use crate::field::Field;
use crate::hint::{Hint, Message, Wording};
use crate::plan::Format;
use crate::plan::columns::Column;

/// How many refused rows a summary names.
const REFUSALS: usize = 100;
/// How many rows it names for each note.
const NOTED: usize = 5;
/// How many hosts that aren't registered it counts. A table of links has a few, but `domain` can be that of the targets.
const HOSTS: usize = 20;

/// What an input was recognised as.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    /// The format. It is never [`Format::Auto`].
    pub format: Format,
    /// The product and the format, such as `Bitly, CSV separated by commas`.
    pub source: Message,
    /// What the numbers of its rows count: `line`, `row` or `link`.
    pub unit: &'static str,
    /// What each column becomes.
    pub columns: Vec<Column>,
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
    /// Those of them that share the link of an earlier row, because one points at the other.
    #[serde(default)]
    pub further_names: u64,
    /// Rows that failed.
    pub refused: u64,
    /// Those of them whose link exists, but lacks a name.
    #[serde(default)]
    pub incomplete: u64,
    /// The numbers of the first refused rows, with the reasons.
    pub first_refusals: Vec<(u64, String)>,
    /// How many rows have each note, and the numbers of the first ones.
    #[serde(default)]
    notes: BTreeMap<Note, (u64, Vec<u64>)>,
    /// How many rows have names of each host, and where these go.
    #[serde(default)]
    routes: Vec<(Route, u64)>,
    /// Whether there were more hosts.
    #[serde(default)]
    has_more_hosts: bool,
}

impl Summary {
    /// Counts a row. A skipped one has no outcome.
    pub fn add(&mut self, row: &Row, outcome: Option<&Outcome>) {
        match outcome {
            None => {}
            Some(Outcome::Made { status: 200, .. }) => {
                self.reused += 1;
                self.further_names += u64::from(row.shares_link);
            }
            Some(Outcome::Made { .. }) => self.created += 1,
            Some(Outcome::Refused(refusal)) => {
                self.refused += 1;
                self.incomplete += u64::from(refusal.link_exists);
                if self.first_refusals.len() < REFUSALS {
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

    /// The first hosts whose names go to another domain.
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

    /// How many links the rows have. A further name is no link of its own.
    pub const fn links(&self) -> u64 {
        self.created + self.reused - self.further_names
    }

    /// Whether a row has this note.
    pub fn has(&self, note: Note) -> bool {
        self.notes.contains_key(&note)
    }

    /// Each note with its rows.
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
        let Layout { source, unit, columns, remarks, .. } = layout;
        let (mut dropped, kept): (Vec<_>, Vec<_>) = columns.iter().partition(|column| column.field == Field::Ignore);
        // Stint's own table has all that this column tells in other ones.
        dropped.retain(|column| column.name != "has_options");
        let width = kept.iter().map(|column| column.name.chars().count()).max().unwrap_or(0);
        let mut lines = vec![format!("source: {source}")];
        lines.extend(kept.iter().map(|Column { name, field }| format!("  {name:<width$}  ->  {field}")));
        if !dropped.is_empty() {
            let names: Vec<_> = dropped.iter().map(|column| column.name.as_str()).collect();
            lines.push(format!("columns not imported: {}", names.join(", ")));
        }
        lines.extend(remarks.iter().map(Message::to_string));
        lines.extend(self.routes());
        lines.extend(self.notes(unit, Hint::as_flags).into_iter().map(|note| format!("note: {note}")));
        lines.extend(self.first_refusals.iter().map(|(line, detail)| format!("{unit} {line}: {detail}")));
        lines
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { created, reused, further_names, refused, incomplete, .. } = self;
        let total = created + reused + refused;
        let lines = if total == 1 { "line" } else { "lines" };
        let (known, refused) = (reused.saturating_sub(*further_names), refused.saturating_sub(*incomplete));
        write!(f, "imported {total} {lines}: {created} created, {known} reused, {refused} refused")?;
        if *further_names > 0 {
            write!(f, ", {further_names} as {}", if *further_names == 1 { "a further name" } else { "further names" })?;
        }
        if *incomplete > 0 {
            write!(f, ", {incomplete} with a link that lacks a name")?;
        }
        Ok(())
    }
}
