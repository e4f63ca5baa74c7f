//! What a user can choose about the reading of a file.

use std::sync::Arc;

use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::timestamp::UnixMs;

use super::chains::Chains;
use super::domains::Domains;
use crate::field::Field;
use crate::plan::cells::DecimalMark;
use crate::plan::dates::{DateOrder, Dates};
use crate::plan::products::Product;
use crate::plan::{Format, Related, Settings};

/// How to read an input. An option that is `None` is detected; if that fails, the user is asked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent choices")]
pub struct Options {
    pub format: Format,
    /// Whether the links of Stint's own NDJSON keep their codes. Links from other formats always do.
    pub keep_codes: bool,
    /// Whether the links of Stint's own export go to the teams that they name.
    pub keep_teams: bool,
    /// Whether the API key can give a link a creation date, clicks and further names.
    pub may_restore: bool,
    /// Whether a row updates the team's existing link with the same name.
    pub update: bool,
    /// Whether an edited cell of a saved table replaces a value that was changed since, and brings back a deleted link.
    pub overwrite: bool,
    /// The site of targets that are only a path, such as `https://example.com`.
    pub site: Option<TargetUrl>,
    /// How to read `03/04/2031`.
    pub dates: Option<DateOrder>,
    /// The zone of times that have none. By default, UTC.
    pub time_zone: Option<TimeZone>,
    /// The user's own zone. It stands in for `time_zone`, except in the exports of other products, which use UTC.
    pub own_zone: Option<TimeZone>,
    /// How to read `1.000`.
    pub decimal_mark: Option<DecimalMark>,
    /// The encoding of text that isn't UTF-8.
    pub encoding: Option<&'static Encoding>,
    /// Whether `https://example.com/go/sale` gets the name `go/sale`, `sale`, or both.
    pub folder: Option<Folder>,
    /// Whether all short URLs have the same folder, which then counts as [`Folder::Both`]. A preview sets it.
    pub has_one_folder: bool,
    /// The user's field for each column, by heading. Without a header row, the headings are `1`, `2` and so on.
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
    /// Data outside a link's row, such as the domains and visit counts of a dump. A preview sets it.
    pub related: Arc<Related>,
    /// What becomes of the rows that point at other rows. A preview sets it.
    pub chains: Arc<Chains>,
}

/// Whether `https://example.com/go/sale` gets the name `go/sale`, `sale`, or both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Folder {
    /// `go/sale`
    Keep,
    /// `sale`
    Drop,
    /// Both names. A folder that all short URLs share can be the shortener's base path or a part of the names.
    Both,
}

impl Options {
    pub(super) fn date_reader(&self) -> Dates {
        Dates::new(self.dates, self.time_zone.clone())
    }

    /// The zone of times that have none, in a table of this product.
    pub(super) fn zone_in(&self, product: Option<Product>) -> Option<TimeZone> {
        match product {
            None | Some(Product::Stint) => self.time_zone.clone().or_else(|| self.own_zone.clone()),
            Some(_) => self.time_zone.clone(),
        }
    }

    pub(super) fn for_format(&self) -> Settings {
        let Domains { first, open, closed, .. } = &self.domains;
        Settings {
            format: self.format,
            encoding: self.encoding,
            sheet: self.sheet.clone(),
            max_unpacked: self.max_unpacked,
            columns: self.columns.clone(),
            short_hosts: first.iter().chain(open).chain(closed).cloned().collect(),
            related: Arc::clone(&self.related),
            needs_targets: !self.update,
            recognise: crate::plan::columns::recognise,
        }
    }
}
