//! What an input was recognised as, and what became of its rows. A preview and a real import end with the same summary.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::domains::Route;
use super::effect::{Effect, EffectKind};
use super::notes::Note;
use super::outcome::{Made, Outcome};
use super::row::Row;
use crate::field::{Field, plain};
use crate::hint::{Hint, Message, Wording};
use crate::plan::Format;
use crate::plan::survey::PlannedColumn;
use crate::record::Record;

/// How many refused rows a summary names, and how many links of each kind in an update.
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
    /// The `updated` rows whose link was deleted.
    #[serde(default)]
    pub returned: u64,
    /// The first rows that undelete a link, as row number and description. `first_changes` lists other updates.
    #[serde(default)]
    pub first_returns: Vec<(u64, String)>,
    #[serde(default)]
    pub first_changes: Vec<(u64, String)>,
    /// The first new links of an update, and those with ignored cells.
    #[serde(default)]
    first_others: Vec<(u64, String)>,
    /// How many links these three lists leave out.
    #[serde(default)]
    unlisted: u64,
    #[serde(default)]
    pub links: LinkCounts,
    /// How many links keep what has changed since the table was saved, although their cells were edited.
    #[serde(default)]
    contested: u64,
    #[serde(skip)]
    is_update: bool,
    /// The short URLs of links that were counted for a row that points at them, until their own rows come.
    #[serde(default)]
    counted_early: BTreeSet<String>,
    /// The hosts that aren't short domains, and whose rows change links on the domain that stands in for them.
    #[serde(skip)]
    guessed_routes: Vec<Route>,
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

/// What an update does to how many links. All are 0 for other imports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkCounts {
    pub new: u64,
    pub changed: u64,
    /// The deleted links that come back.
    pub returned: u64,
    pub unchanged: u64,
}

impl Layout {
    /// Whether a choice for this heading would apply to a column.
    pub fn has_column(&self, heading: &str) -> bool {
        self.columns.iter().any(|column| heading.parse() == Ok(column.number) || plain(&column.name) == plain(heading))
    }

    /// The warning that the links get no names from the input, although an ignored column may have them.
    pub fn random_codes(&self, summary: &Summary) -> Option<Message> {
        let has_ignored = self.columns.iter().any(|column| column.field == Field::Ignore);
        let start = match summary.links() {
            count if count == 0 || !has_ignored || self.columns.iter().any(|it| it.field.is_name()) => return None,
            1 => "1 link gets a random code".to_owned(),
            count => format!("{count} links get random codes"),
        };
        Some(Hint::ChooseNames.after(format!("{start}; if a column that isn't imported has the names")))
    }

    /// The source, and each column with its field and some cells. The `suggested` fields get a question mark.
    pub fn plan(&self, suggested: &[(String, Field)]) -> Vec<String> {
        // Hide `has_options` if it is ignored: Stint's own export has the options in other columns.
        let columns =
            self.columns.iter().filter(|column| column.name != "has_options" || column.field != Field::Ignore);
        let width = columns.clone().map(|column| column.name.chars().count()).max().unwrap_or(0).min(MAX_WIDTH);
        let line = |column @ PlannedColumn { name, field, samples, .. }: &PlannedColumn| {
            let field = format!("{field}{}", if column.is_among(suggested) { "?" } else { "" });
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
        if !dropped.is_empty() {
            lines.push(format!("columns not imported: {}", dropped.join(", ")));
        }
        lines.extend(self.remarks.iter().map(Message::to_string));
        lines
    }
}

impl Summary {
    /// A summary that lists every refused and changed row.
    pub fn unabridged() -> Self {
        Self { is_unabridged: true, ..Self::default() }
    }

    /// Counts the links of a row of an update. A link counts once, even if other rows point at it.
    fn count_links(&mut self, row: &Row, effects: &[Effect], is_repeat: bool) {
        self.contested += effects.iter().filter(|effect| !effect.change.contested.is_empty()).count() as u64;
        let LinkCounts { new, changed, returned, unchanged } = &mut self.links;
        for Effect { kind, short_url, .. } in effects {
            let count = match kind {
                EffectKind::Returned => &mut *returned,
                EffectKind::Changed => &mut *changed,
                EffectKind::New => &mut *new,
                EffectKind::Unchanged if row.pointer.is_none() && !is_repeat => &mut *unchanged,
                EffectKind::Unchanged | EffectKind::Named => continue,
            };
            let is_first = match row.pointer {
                Some(_) => self.counted_early.insert(short_url.clone()),
                None => !self.counted_early.remove(short_url),
            };
            *count += u64::from(is_first);
        }
    }

    fn add_effect(&mut self, row: &Row, effect: &Effect) {
        for route in row.routes.iter().filter(|route| effect.kind.is_change() && route.is_move()) {
            if self.guessed_routes.len() < HOSTS && !self.guessed_routes.contains(route) {
                self.guessed_routes.push(route.clone());
            }
        }
        let list = match effect.kind {
            EffectKind::Returned => &mut self.first_returns,
            EffectKind::Changed => &mut self.first_changes,
            _ if effect.is_listed() => &mut self.first_others,
            _ => return,
        };
        if list.len() < REFUSALS || self.is_unabridged {
            list.push((row.line, effect.text()));
        } else {
            self.unlisted += 1;
        }
    }

    /// Counts a row. A skipped one has no outcome.
    pub fn add(&mut self, row: &Row, outcome: Option<&Outcome>) {
        self.is_update = row.is_update;
        let is_repeat = row.is_duplicate || outcome.is_some_and(|outcome| outcome.is_repeat);
        // If a row can't add its name and changes nothing else, it counts as refused, and not as unchanged.
        let is_void =
            |it: &&Outcome| it.result.is_err() && it.effects.iter().all(|it| it.kind == EffectKind::Unchanged);
        let effects = outcome.filter(|outcome| !is_void(outcome)).map_or(&[][..], |outcome| &outcome.effects);
        self.count_links(row, effects, is_repeat);
        for effect in effects {
            self.add_effect(row, effect);
        }
        let has = |kind: EffectKind| effects.iter().any(|effect| effect.kind == kind);
        match outcome.map(|outcome| &outcome.result) {
            None => {}
            Some(Ok(Made { is_new: true, .. })) => self.created += 1,
            Some(Ok(_)) => {
                let is_change = has(EffectKind::Changed) || has(EffectKind::Returned);
                self.reused += 1;
                self.updated += u64::from(is_change);
                self.returned += u64::from(has(EffectKind::Returned));
                self.further_names += u64::from(row.shares_link && !is_change);
            }
            Some(Err(refusal)) => {
                self.refused += 1;
                self.incomplete += u64::from(refusal.link_exists && !(row.is_update && effects.is_empty()));
                if self.first_refusals.len() < REFUSALS || self.is_unabridged {
                    self.first_refusals.push((row.line, refusal.to_string()));
                }
                if effects.is_empty() {
                    return;
                }
            }
        }
        if outcome.is_some() && !is_repeat {
            for route in &row.routes {
                self.count(route);
            }
        }
        let has_existed = !effects.is_empty() && !has(EffectKind::New) && !row.shares_link;
        let has_history =
            |link: &Record| ["created_at", "clicks", "visits"].iter().any(|it| link.restored(it).is_some());
        let notes = row.notes.iter().copied().filter(|note| !(has_existed && note.is_only_for_new_links()));
        for note in notes.chain((has_existed && row.requests().any(has_history)).then_some(Note::HistoryStays)) {
            let (count, lines) = self.notes.entry(note).or_default();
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
        let moved = self.routes.iter().filter(|(route, _)| route.is_move());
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

    /// A warning for each host that isn't a short domain, if its rows change links all the same.
    pub fn guessed_hosts(&self) -> Vec<String> {
        let describe = |Route { host, to }: &Route| {
            let [host, to] = [host, to].map(|host| idna::domain_to_unicode(host).0);
            format!("{host} is no short domain here, so its rows change the links with the same names on {to}")
        };
        self.guessed_routes.iter().map(describe).collect()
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

    /// The source, the columns, the notes, the differences of an update and the first refusals, as lines of text.
    pub fn report(&self, layout: &Layout) -> Vec<String> {
        let (unit, mut lines) = (layout.unit, layout.plan(&[]));
        lines.extend(layout.random_codes(self).map(|warning| warning.to_string()));
        lines.extend(self.routes());
        lines.extend(self.notes(unit, Hint::as_flags).into_iter().map(|note| format!("note: {note}")));
        for (line, effect) in self.first_returns.iter().chain(&self.first_changes).chain(&self.first_others) {
            lines.extend(format!("{unit} {line}: {effect}").lines().map(str::to_owned));
        }
        if self.unlisted > 0 {
            lines.push(format!("{} more links aren't listed; the file of --results has them all", self.unlisted));
        }
        lines.extend(self.first_refusals.iter().map(|(line, detail)| format!("{unit} {line}: {detail}")));
        if self.contested > 0 {
            lines.push(format!(
                "links with edited cells that don't count, because they have changed since the table was saved: {}. \
                 Edit a fresh table, or add --overwrite",
                self.contested
            ));
        }
        if self.is_update {
            let LinkCounts { new, changed, returned, unchanged } = self.links;
            let refused = self.refused - self.incomplete;
            let returned = if returned == 0 { String::new() } else { format!(" {returned} brought back,") };
            lines.push(format!(
                "links: {new} new, {changed} changed,{returned} {unchanged} unchanged, {refused} refused"
            ));
        }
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
        if let Some((comments, _)) = self.notes.get(&Note::Comment) {
            write!(f, ", {comments} {} skipped", if *comments == 1 { "comment" } else { "comments" })?;
        }
        Ok(())
    }
}
