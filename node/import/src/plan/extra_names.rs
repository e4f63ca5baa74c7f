//! Decides whether a column `keyword`, `link` or `url` beside other names or targets holds names. It does in
//! shorteners' exports, but in hand-made tables it can hold advertising keywords or arbitrary URLs.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use stint_model::links::alias::is_well_formed;
use stint_model::links::hosts::is_shortener;

use super::cells::is_placeholder;
use super::columns::Mapping;
use super::targets::{IsOwn, adds_campaign};
use crate::address::{decode, host_and_path};
use crate::field::{Field, plain};

/// How many cells are sampled.
const SAMPLE: usize = 1000;

/// The evidence, by heading, on whether the columns `keyword`, `link` and `url` hold additional names.
#[derive(Debug, Default)]
pub(crate) struct ExtraNames {
    columns: BTreeMap<String, Evidence>,
    cells: usize,
}

#[derive(Debug, Default)]
struct Evidence {
    /// Each keyword, with the first name of its link.
    keywords: HashMap<String, String>,
    host: Option<String>,
    /// The number of arbitrary URLs, minus the number of URLs that are clearly their link's short URL.
    others: i32,
    /// Whether any cell can't be from a shortener, such as a keyword that two links share.
    is_odd: bool,
    /// Whether a cell is a short URL of this server in an update, where it says which link is meant.
    decides: bool,
}

impl ExtraNames {
    /// Adds a row's cells to the evidence.
    pub(crate) fn examine(&mut self, mapping: &Mapping, cells: &[Cow<'_, str>], is_update: bool, is_own: IsOwn<'_>) {
        let cell = |at: usize| cells.get(at).map(|it| it.trim()).filter(|it| !it.is_empty() && !is_placeholder(it));
        let Some(&first) = mapping.names.first().filter(|_| self.cells < SAMPLE) else { return };
        let alias = if mapping.columns[first].field == Field::Alias { cell(first) } else { None };
        let target = mapping.find(Field::Url).and_then(cell).unwrap_or_default();
        for &at in &mapping.names {
            let Some(cell) = cell(at).filter(|cell| alias.is_some() && at != first || adds_campaign(target, cell))
            else {
                continue;
            };
            let heading = &mapping.columns[at].name;
            let name = plain(heading);
            let is_repeat = at != first && name == plain(&mapping.columns[first].name);
            if !matches!(&*name, "keyword" | "link" | "url") || is_repeat || mapping.columns[at].is_chosen {
                continue;
            }
            self.cells += 1;
            let evidence = self.columns.entry(heading.clone()).or_default();
            evidence.decides |= is_update && name != "keyword" && is_own(cell);
            // If the user has chosen a column such as `New URL`, then `url` has the former targets.
            let host = host_and_path(cell).0;
            let is_former_target = mapping.has_chosen_target()
                && (name == "url" || host == host_and_path(target).0)
                && !host.is_some_and(is_shortener)
                && !is_own(cell);
            match alias {
                Some(alias) if name == "keyword" => evidence.keyword(cell, alias),
                Some(alias) if !is_former_target && !adds_campaign(target, cell) => evidence.address(cell, alias),
                _ => (evidence.is_odd, evidence.others) = (true, evidence.others + 1),
            }
        }
    }

    /// An `Ignore` choice for each column that turned out not to hold names.
    pub(crate) fn dropped(&self) -> impl Iterator<Item = (String, Field)> {
        let columns = self.columns.iter().filter(|(_, it)| it.is_odd && it.others >= 0 && !it.decides);
        columns.map(|(heading, _)| (heading.clone(), Field::Ignore))
    }
}

impl Evidence {
    fn keyword(&mut self, cell: &str, alias: &str) {
        let owner = self.keywords.entry(cell.to_owned()).or_insert_with(|| alias.to_owned());
        self.is_odd |= owner != alias || !is_well_formed(&decode(cell));
    }

    fn address(&mut self, cell: &str, alias: &str) {
        let (host, path) = host_and_path(cell);
        if host.is_some_and(is_shortener) || decode(path).ends_with(alias) {
            self.others -= 1;
            return;
        }
        self.others += 1;
        let host = host.unwrap_or_default();
        // Real short URLs share one host, and have a path of one or two segments, such as `/go/sale`.
        self.is_odd |= self.host.get_or_insert_with(|| host.to_owned()) != host
            || path.is_empty()
            || path.matches('/').count() > 1;
    }
}
