//! Names a download after what it contains, so that two teams' files can't be confused.

use axum::http::{HeaderValue, header};
use axum::response::Response;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

/// How many characters of the subject a name has.
const MAX_LENGTH: usize = 50;

/// Makes a table a download such as `links-marketing.csv`, for the `kind` "links" and the `subject` "Marketing".
pub(crate) fn name_table(mut table: Response, kind: &str, subject: &str) -> Response {
    let words: Vec<&str> = subject.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let subject: String = words.join("-").to_lowercase().chars().take(MAX_LENGTH).collect();
    let name = format!("{kind}-{subject}");
    let name = name.trim_end_matches('-');
    let value = if name.is_ascii() {
        format!("attachment; filename=\"{name}.csv\"")
    } else {
        format!("attachment; filename*=UTF-8''{}.csv", utf8_percent_encode(name, NON_ALPHANUMERIC))
    };
    let value = HeaderValue::try_from(value).expect("the name is printable ASCII");
    table.headers_mut().insert(header::CONTENT_DISPOSITION, value);
    table
}
