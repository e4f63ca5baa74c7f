//! Statistics as a table for spreadsheets.

use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use csv::{QuoteStyle, WriterBuilder};

use super::wire::StatsResponse;
use crate::http::spreadsheet::safe;

const HEADERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
    (header::CONTENT_DISPOSITION, "attachment; filename=\"statistics.csv\""),
    (header::CACHE_CONTROL, "no-store"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
];
/// The mark in front tells Excel that the text is UTF-8.
const TITLES: &[u8] = "\u{feff}group,value,people,bots,visitors\n".as_bytes();
const WRITABLE: &str = "memory can always be written";

/// The response with the table: a row for each interval and each value. `interval` is the name of the first group.
pub(super) fn table(stats: &StatsResponse, interval: &str) -> Response {
    let mut table = WriterBuilder::new().quote_style(QuoteStyle::Always).from_writer(TITLES.to_vec());
    for row in &stats.intervals {
        let start =
            if interval == "hour" { row.start.as_str() } else { row.start.split('T').next().unwrap_or_default() };
        let counts = [row.people, row.bots, row.visitors].map(|count| count.to_string());
        let [people, bots, visitors] = counts.each_ref().map(String::as_str);
        table.write_record([interval, start, people, bots, visitors]).expect(WRITABLE);
    }
    for (group, values) in &stats.groups {
        for row in values {
            let value = match row.short_url.as_deref().or(row.value.as_deref()) {
                None => "(others)".to_owned(),
                Some("") => "(none)".to_owned(),
                Some(value) => safe(value),
            };
            table.write_record([group.as_str(), &value, &row.people.to_string(), "", ""]).expect(WRITABLE);
        }
    }
    (HEADERS, table.into_inner().expect(WRITABLE)).into_response()
}
