//! Finds headings of protection, such as `Password`, in the rows of a table that are no links.
//!
//! Which row is the header can be a guess. If a title or a note is taken for it, the real header row is skipped or
//! refused, its column `Password` isn't imported, and the links would be open to all. No guess is right for every file.
//! And a file can have several sections, each with its own header. So every row that is no link is checked, and a wrong
//! guess only costs the user a question.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::cells::is_placeholder;
use super::columns::Mapping;
use super::doubts::{Today, protects};
use super::headings::{Sign, any_protection, words};
use crate::field::Field;
use crate::refusal::{Refusal, Remedy, quote};

/// The most words of a heading that stands alone at the beginning of its row. A longer text there is a title.
const MAX_LONE_WORDS: usize = 2;
/// The most words of a heading that gives an imported column another meaning.
const MAX_LATER_WORDS: usize = 3;
/// How many columns are asked about at once.
const MAX_QUESTIONS: usize = 50;
/// What may separate the headings in a comment, apart from spaces.
const SEPARATORS: [char; 4] = ['\t', ',', ';', '|'];

/// The headings so far, by the index of their column. A column has at most one for each [`Sign`].
#[derive(Debug, Default)]
pub(super) struct StrayHeadings {
    by_column: BTreeMap<usize, Vec<Heading>>,
    is_below_link: bool,
}

#[derive(Debug)]
struct Heading {
    line: u64,
    quoted: String,
    sign: Sign,
    fields: &'static [Field],
    /// Whether a link below has a cell that restricts access to it.
    is_used: bool,
}

impl StrayHeadings {
    /// Collects the headings of a row that is no link.
    pub(super) fn collect(&mut self, line: u64, mapping: &Mapping, cells: &[Cow<'_, str>]) {
        let Some((first, others)) = cells.split_first() else { return };
        let is_lone = others.iter().all(|cell| cell.trim().is_empty());
        if is_lone && let Some(headings) = headings_in_comment(first, mapping.columns.len()) {
            self.add(line, mapping, &headings, false);
        }
        if !is_lone || words(first).len() <= MAX_LONE_WORDS {
            self.add(line, mapping, cells, is_lone);
        }
    }

    fn add(&mut self, line: u64, mapping: &Mapping, cells: &[impl AsRef<str>], is_lone: bool) {
        // If the user has chosen the targets, a note such as `Link,Notes,Remarks` can pass for the header, and make
        // passwords into notes.
        let may_be_misread = mapping.has_chosen_target() && !is_lone;
        for (at, (column, cell)) in mapping.columns.iter().zip(cells).enumerate() {
            let text = cell.as_ref().trim();
            let Some((sign, fields)) = Some(text).filter(|text| !text.is_empty()).and_then(any_protection) else {
                continue;
            };
            // A new section can give a column another meaning. But a longer text is rather the note of a refused link.
            let may_change = self.is_below_link && !is_lone && words(text).len() <= MAX_LATER_WORDS;
            let is_lost = match column.field {
                Field::Ignore => true,
                // Their cells look like such headings, and a row with any other value is refused.
                Field::Url | Field::Password | Field::Status | Field::Disabled | Field::Enabled | Field::Deleted => {
                    false
                }
                field if field.is_name() || fields.contains(&field) => false,
                field => may_change || may_be_misread && field.is_text(),
            };
            if is_lost {
                let headings = self.by_column.entry(at).or_default();
                if headings.iter().all(|known| known.sign != sign) {
                    headings.push(Heading { line, quoted: quote(text), sign, fields, is_used: false });
                }
            }
        }
    }

    /// Checks which of the headings a link's row has a value for.
    pub(super) fn examine(&mut self, cells: &[Cow<'_, str>], today: &Today) {
        self.is_below_link = true;
        for (at, headings) in self.by_column.range_mut(..cells.len()) {
            let cell = cells[*at].trim();
            if cell.is_empty() || is_placeholder(cell) {
                continue;
            }
            for heading in headings {
                heading.is_used = heading.is_used || protects(heading.sign, cell, today);
            }
        }
    }

    /// Whether the column with this index may have passwords.
    pub(super) fn is_secret(&self, at: usize) -> bool {
        self.by_column.get(&at).into_iter().flatten().any(|heading| heading.fields.contains(&Field::Password))
    }

    /// The questions for the user, each with the index of its column and the row of its heading. They name a column by
    /// its number, because the supposed header can't be trusted.
    pub(super) fn verdicts(&self, mapping: &Mapping) -> Vec<(usize, u64, Refusal)> {
        let ask = |(at, headings): (&usize, &Vec<Heading>)| {
            let Heading { line, quoted, fields, .. } = headings.iter().find(|heading| heading.is_used)?;
            let number = (at + 1).to_string();
            let cause =
                format!("{quoted} seems to be its heading, and without this column the links would be open to all");
            Some((*at, *line, Refusal::invalid(cause).in_column(&number).with(Remedy::Column(number, fields))))
        };
        let open =
            self.by_column.iter().filter(|(at, _)| mapping.columns.get(**at).is_some_and(|column| !column.is_chosen));
        open.filter_map(ask).take(MAX_QUESTIONS).collect()
    }
}

/// The parts of a comment, if it has one for each column. A comment such as `# name page password` often has another
/// separator than the rows below it, and so is read as a single cell.
fn headings_in_comment(cell: &str, columns: usize) -> Option<Vec<&str>> {
    let text = cell.trim_start().strip_prefix('#')?.trim_start();
    // One separator at a time comes first, so that a heading such as `Valid until` stays whole.
    let by_one = SEPARATORS.map(|separator| text.split(separator).collect::<Vec<_>>());
    let by_all = text.split(SEPARATORS).flat_map(str::split_whitespace).collect();
    by_one.into_iter().chain([by_all]).find(|parts| parts.len() > 1 && parts.len() == columns)
}
