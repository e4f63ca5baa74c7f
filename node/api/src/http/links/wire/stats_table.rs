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
pub struct Table(Writer<Vec<u8>>);

impl Table {
    /// A table with the header and one row for each time interval.
    pub fn new(calendar: &Calendar, interval: Interval, figures: &Figures) -> Self {
        let mut table = Self(WriterBuilder::new().quote_style(QuoteStyle::Always).from_writer(TITLES.to_vec()));
        for (start, counts) in calendar.starts().iter().zip(&figures.intervals) {
            let start = if interval == Interval::Hour { rfc_3339(start) } else { start.date().to_string() };
            table.add_counts(interval.name(), &start, counts);
        }
        table
    }

    /// Adds a row with the numbers of an interval or a period.
    pub fn add_counts(&mut self, group: &str, when: &str, counts: &Counts) {
        let counts = [counts.people, counts.bots, counts.visitors].map(|count| count.to_string());
        let [people, bots, visitors] = counts.each_ref().map(String::as_str);
        self.0.write_record([group, when, people, bots, visitors]).expect(WRITABLE);
    }

    /// Adds a row, such as the clicks for the `value` `DE` in the `group` `country`. `None` is written as `(others)`.
    pub fn add_value(&mut self, group: &str, value: Option<&str>, people: u64) {
        let value = match value {
            None => "(others)".to_owned(),
            Some("") => "(none)".to_owned(),
            Some(value) => safe(value),
        };
        self.0.write_record([group, &value, &people.to_string(), "", ""]).expect(WRITABLE);
    }

    /// Adds a warning for each of `kinds` (referrer, country, …) whose list of values was truncated.
    pub fn note_cuts(&mut self, figures: &Figures, kinds: impl IntoIterator<Item = Kind>) {
        for kind in kinds.into_iter().filter(|kind| figures.values.is_cut(*kind)) {
            self.add_note(&format!("{} had too many values to keep all, so each can lack clicks.", kind.name()));
        }
    }

    /// Adds a sentence that says what the table lacks.
    pub fn add_note(&mut self, note: &str) {
        self.0.write_record(["note", note, "", "", ""]).expect(WRITABLE);
    }
}

impl IntoResponse for Table {
    fn into_response(self) -> Response {
        (HEADERS, self.0.into_inner().expect(WRITABLE)).into_response()
    }
}

pub(crate) fn rfc_3339(moment: &ZonedDateTime) -> String {
    moment.timestamp().display_with_offset(moment.offset()).to_string()
}
