//! What a user can choose about the reading of a file.

use std::sync::Arc;

use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use stint_model::domain::timestamp::UnixMs;

use super::chains::Chains;
use super::columns::Field;
use super::database::Related;
use super::domains::Domains;

/// How to read an input. What is `None` is detected, or gets a message if it can't be.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent choices")]
pub struct Options {
    /// The format.
    pub format: Format,
    /// Whether the links of Stint's own NDJSON keep their codes. Those of all other inputs always do.
    pub keep_codes: bool,
    /// Whether the links of Stint's own export go to the teams that they name.
    pub keep_teams: bool,
    /// Whether the API key can give a link a creation date, clicks and further names.
    pub may_restore: bool,
    /// How to read `03/04/2031`.
    pub dates: Option<DateOrder>,
    /// The zone of times that have none. By default, UTC.
    pub time_zone: Option<TimeZone>,
    /// How to read `1.000`.
    pub decimal_mark: Option<DecimalMark>,
    /// The encoding of text that isn't UTF-8.
    pub encoding: Option<&'static Encoding>,
    /// What the name of `https://example.com/go/sale` is.
    pub folder: Option<Folder>,
    /// What columns contain, by their names. In a table without a header row, the names are `1`, `2` and so on.
    pub columns: Vec<(String, Field)>,
    /// The sheet of a workbook. By default, the first one that has a URL.
    pub sheet: Option<String>,
    /// How many bytes a workbook may unpack to. By default, 512 MiB.
    pub max_unpacked: Option<u64>,
    /// Whether a preview refuses names that the input has twice. This takes memory for each name.
    pub finds_duplicates: bool,
    /// The short domains to which links can go.
    pub domains: Domains,
    /// The time of the import. Without it, all dates count as future ones.
    pub now: Option<UnixMs>,
    /// What the other tables of a dump say about its links. A preview sets it.
    pub related: Arc<Related>,
    /// What becomes of the rows that point at other rows. A preview sets it.
    pub chains: Arc<Chains>,
}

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
    /// A dump of MySQL or MariaDB with the tables of Kutt, Polr, Shlink or YOURLS.
    Sql,
}

/// The order of a date whose year comes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    /// `31/12/2031`
    DayFirst,
    /// `12/31/2031`
    MonthFirst,
}

/// What stands before the fraction of a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalMark {
    /// `1,500.0`
    Point,
    /// `1.500,0`
    Comma,
}

/// What the name of `https://example.com/go/sale` is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Folder {
    /// `go/sale`
    Keep,
    /// `sale`
    Drop,
    /// Both. If all short URLs have the same folder, it can be the shortener's address or a part of their names.
    Both,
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
