//! What the readers of the formats need to know.

use std::sync::Arc;

use encoding_rs::Encoding;

use super::database::Related;
use crate::field::Field;

/// The format of an input. The comments are the help of `--format`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Detect the format from the first lines.
    #[default]
    Auto,
    /// One URL per line.
    Text,
    /// A table with a header row, such as url, alias, short_url, title, tags, expires_at, max_visits.
    Csv,
    /// One JSON object per line, as `links export` writes.
    Ndjson,
    /// A JSON array, or the pages of the API of Shlink, Kutt, Bitly or YOURLS.
    Json,
    /// An Excel workbook.
    Xlsx,
    /// A dump of MySQL, Postgres or SQLite with the tables of Kutt, Polr, Shlink or YOURLS.
    Sql,
}

impl Format {
    /// The name of the format, as in `--format`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::Text => "text",
            Self::Csv => "csv",
            Self::Ndjson => "ndjson",
            Self::Json => "json",
            Self::Xlsx => "xlsx",
            Self::Sql => "sql",
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Settings {
    pub(crate) format: Format,
    pub(crate) encoding: Option<&'static Encoding>,
    pub(crate) sheet: Option<String>,
    pub(crate) max_unpacked: Option<u64>,
    /// The fields that the user has chosen for columns.
    pub(crate) columns: Vec<(String, Field)>,
    /// The server's own hosts. A column with URLs on these hosts isn't suggested as the target.
    pub(crate) short_hosts: Vec<String>,
    /// The hosts, visit counts and wildcard redirects that an earlier pass over the input has found.
    pub(crate) related: Arc<Related>,
    /// Whether a header row must have a column of targets. For an update, a column of names is enough.
    pub(crate) needs_targets: bool,
    /// Tells a header row from a title, and a table of links from the other tables of a dump.
    pub(crate) recognise: Recognise,
}

/// Classifies a table from its headings and the fields that the user has chosen for columns.
pub(crate) type Recognise = fn(&[String], &[(String, Field)]) -> Recognised;

/// What a list of headings says about its table.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Recognised {
    pub(crate) has_targets: bool,
    pub(crate) has_names: bool,
    pub(crate) imported_columns: usize,
}

impl Settings {
    pub(super) fn is_table_of_links(&self, columns: &[String]) -> bool {
        let recognised = (self.recognise)(columns, &self.columns);
        recognised.has_targets && recognised.has_names
    }
}
