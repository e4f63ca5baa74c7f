//! Keeps users' text from imitating a field or a line in the readable log.
//!
//! tracing quotes only plain strings. It writes a value that is logged with `%` as it is, although an error or a name
//! can contain anything, such as ` key_id=1`.

use std::fmt;

use tracing::field::{Field, Visit};
use tracing_subscriber::field::{RecordFields, VisitOutput as _};
use tracing_subscriber::fmt::format::{DefaultVisitor, FormatFields, Writer};

/// tracing's usual format, with quotes around each value that isn't a single word.
pub(super) struct QuotedFields;

struct Quoting<'a>(DefaultVisitor<'a>);

impl<'a> FormatFields<'a> for QuotedFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'a>, fields: R) -> fmt::Result {
        let mut visitor = Quoting(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

impl Visit for Quoting<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.record_str(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        if field.name() == "message" {
            self.0.record_str(field, &text.replace('\n', "\\n").replace('\r', "\\r"));
        } else if text.contains(|c: char| c.is_whitespace() || c.is_control() || c == '"' || c == '=') {
            self.0.record_str(field, &text);
        } else {
            self.0.record_debug(field, value);
        }
    }
}
