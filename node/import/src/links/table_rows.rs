//! Tells the links of a table from the comments between them, and from the titles, notes and headings above them.

use std::borrow::Cow;
use std::sync::Arc;

use stint_model::links::target_url::TargetUrl;

use super::convert::Converter;
use super::notes::Note;
use super::options::Options;
use super::row::Row;
use crate::address::begins_with_file;
use crate::field::Field;
use crate::plan::columns::Mapping;
use crate::plan::headings::any_protection;
use crate::record::Record;
use crate::refusal::Refusal;

/// Converts the rows of CSV or of a workbook.
pub(super) struct TableRows {
    /// Finds out whether a possible comment is refused. The real converter would take the comment's words as evidence
    /// about the columns, and might ask the user about them.
    trial: Converter,
    /// Whether an earlier row was a link.
    has_link: bool,
}

/// Whether a line begins like a comment. `#sale` and `#1` are more likely a tag and a number.
pub(super) fn has_comment_mark(text: &str) -> bool {
    text.trim_start().starts_with("# ") || text.trim() == "#"
}

/// The skipped row for a comment.
pub(super) fn comment() -> Row {
    Row { notes: vec![Note::Comment], ..Row::new(Ok(None)) }
}

/// Whether a cell is a URL or a path, even a faulty one.
fn is_address(cell: &str) -> bool {
    cell.contains("://") || cell.starts_with('/') || begins_with_file(cell) || cell.parse::<TargetUrl>().is_ok()
}

/// Whether a row gets a link, as far as its target shows. The converter leaves it to the server to refuse a target.
fn is_link(row: &Row) -> bool {
    let has_target =
        |link: &Record| link.is_deleted() || link.keeps_target() || link.text("url").is_some_and(is_address);
    row.requests().next().is_some_and(has_target)
}

/// Whether the row has no address in the column of targets or, in a table without one, in that of short URLs.
fn lacks_address(mapping: &Mapping, cells: &[Cow<'_, str>]) -> bool {
    let column = mapping.find(Field::Url).or_else(|| mapping.find(Field::ShortUrl));
    column.and_then(|at| cells.get(at)).is_none_or(|cell| !is_address(cell.trim()))
}

fn may_be_comment(mapping: &Mapping, cells: &[Cow<'_, str>]) -> bool {
    // In `#,Name,Page`, the mark is the heading of a column of numbers.
    let has_mark = cells.split_first().is_some_and(|(first, others)| {
        has_comment_mark(first) && (first.contains("# ") || others.iter().all(|cell| cell.trim().is_empty()))
    });
    has_mark && lacks_address(mapping, cells)
}

/// Whether a row has the heading of a protection that the user has chosen a column for.
fn has_chosen_heading(mapping: &Mapping, cells: &[Cow<'_, str>]) -> bool {
    mapping.columns.iter().zip(cells).any(|(column, cell)| {
        column.is_chosen && any_protection(cell.trim()).is_some_and(|(_, fields)| fields.contains(&column.field))
    })
}

impl TableRows {
    pub(super) fn new(options: &Options) -> Self {
        Self { trial: Converter::new(options), has_link: false }
    }

    /// Converts the row with the number `line`.
    pub(super) fn row(
        &mut self,
        converter: &mut Converter,
        line: u64,
        mapping: &Arc<Mapping>,
        cells: &[Cow<'_, str>],
    ) -> Row {
        let row = if may_be_comment(mapping, cells) && !is_link(&self.trial.row(line, mapping, cells)) {
            comment()
        } else if !self.has_link && self.is_header(line, mapping, cells) {
            // The converter would find that `Disabled` is neither yes nor no, and ask about that column again.
            Row::new(Err(Refusal::new(422, "invalid-url", "the row has no target, and seems to be a header row")))
        } else {
            converter.row(line, mapping, cells)
        };
        let is_link = is_link(&row);
        if is_link {
            converter.survey.examine_below_headings(cells);
        }
        // A header row with `Page.URL` passes for a link to that host.
        let may_be_header = || mapping.has_chosen_target() && row.text("url").is_some_and(|url| !url.contains('/'));
        if !is_link || (!self.has_link && may_be_header()) {
            converter.survey.collect_headings(line, mapping, cells);
        }
        self.has_link |= is_link;
        row
    }

    /// The result for a row that has too many cells, or a quote that is never closed.
    pub(super) fn malformed(
        converter: &mut Converter,
        line: u64,
        mapping: &Mapping,
        cells: &[Cow<'_, str>],
        refusal: Refusal,
    ) -> Row {
        converter.survey.collect_headings(line, mapping, cells);
        if may_be_comment(mapping, cells) { comment() } else { Row::new(Err(refusal)) }
    }

    fn is_header(&mut self, line: u64, mapping: &Arc<Mapping>, cells: &[Cow<'_, str>]) -> bool {
        mapping.find(Field::Url).is_some()
            && lacks_address(mapping, cells)
            && has_chosen_heading(mapping, cells)
            // A deleted link needs no target, and its cell can be the word `deleted`.
            && !self.trial.row(line, mapping, cells).requests().any(Record::is_deleted)
    }
}
