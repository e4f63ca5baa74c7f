//! Statistics as a table for spreadsheets. The API and the pages write the same columns.

use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use csv::{QuoteStyle, Writer, WriterBuilder};
use jiff::ZonedDateTime;
use stint_model::links::statistics::calendar::{Calendar, Interval};
use stint_model::links::statistics::figures::{Counts, Figures};
use stint_model::links::statistics::values::Kind;
use stint_model::links::tables::spreadsheet::safe;

const HEADERS: [(HeaderName, &str); 3] = [
    (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
    (header::CONTENT_DISPOSITION, "attachment; filename=\"statistics.csv\""),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
];
/// The header row. Its byte order mark tells Excel that the text is UTF-8.
const TITLES: &[u8] = "\u{feff}group,value,people,bots,visitors\n".as_bytes();
const WRITABLE: &str = "memory can always be written";

/// A CSV file with a row for each time interval, followed by a row for each referrer, country and so on.
#[derive(Debug)]
pub struct Table {
    rows: Writer<Vec<u8>>,
    /// Whether the numbers of bots and visitors are unknown, as they are for one campaign.
    has_only_people: bool,
}

impl Default for Table {
    fn default() -> Self {
        let rows = WriterBuilder::new().quote_style(QuoteStyle::Always).from_writer(TITLES.to_vec());
        Self { rows, has_only_people: false }
    }
}

impl Table {
    /// A table whose columns for bots and visitors stay empty.
    pub fn of_people() -> Self {
        Self { has_only_people: true, ..Self::default() }
    }

    /// Adds one row for each time interval.
    pub fn add_intervals(&mut self, calendar: &Calendar, interval: Interval, figures: &Figures) {
        for (start, counts) in calendar.starts().iter().zip(&figures.intervals) {
            let start = if interval == Interval::Hour { rfc_3339(start) } else { start.date().to_string() };
            self.add_counts(interval.name(), &start, counts);
        }
    }

    /// Adds a row with the numbers of an interval or a period.
    pub fn add_counts(&mut self, group: &str, when: &str, counts: &Counts) {
        let if_known = |count: u64| if self.has_only_people { String::new() } else { count.to_string() };
        let row = [group, when, &counts.people.to_string(), &if_known(counts.bots), &if_known(counts.visitors)];
        self.rows.write_record(row).expect(WRITABLE);
    }

    /// Adds a row, such as the clicks for the `value` `DE` in the `group` `country`. `None` is written as `(others)`.
    pub fn add_value(&mut self, group: &str, value: Option<&str>, people: u64) {
        let value = match value {
            None => "(others)".to_owned(),
            Some("") => "(none)".to_owned(),
            Some(value) => safe(value),
        };
        self.rows.write_record([group, &value, &people.to_string(), "", ""]).expect(WRITABLE);
    }

    /// Adds a warning for each of `kinds` (referrer, country, …) whose list of values was truncated.
    pub fn note_cuts(&mut self, figures: &Figures, kinds: impl IntoIterator<Item = Kind>) {
        for kind in kinds.into_iter().filter(|kind| figures.values.is_cut(*kind)) {
            self.add_note(&format!("{} had too many values to keep all, so each can lack clicks.", kind.name()));
        }
    }

    /// Adds a sentence that says what the table lacks.
    pub fn add_note(&mut self, note: &str) {
        self.rows.write_record(["note", note, "", "", ""]).expect(WRITABLE);
    }
}

impl IntoResponse for Table {
    fn into_response(self) -> Response {
        (HEADERS, self.rows.into_inner().expect(WRITABLE)).into_response()
    }
}

pub(crate) fn rfc_3339(moment: &ZonedDateTime) -> String {
    moment.timestamp().display_with_offset(moment.offset()).to_string()
}
