//! Watches a column that isn't imported, because it may have names, targets or protection under an unknown heading.

use std::collections::HashSet;

use stint_model::domain::alias::is_well_formed;
use stint_model::domain::hosts::is_shortener;

use super::cells::{flag, is_placeholder};
use super::columns::plain;
use super::dates::is_never;
use super::domains::Names;
use super::headings::{OPENING, PROTECTING, PROTECTING_WORDS, is_among};
use super::names::{decode, host_and_path};
use super::row::{Refusal, Remedy, quote};

/// How many cells of a column decide.
const SAMPLE: usize = 200;
/// Parts of headings of columns that have neither, whatever their cells look like.
const HARMLESS: &str = "note comment descr campaign categor owner author user customer utm qr zip postal country \
                        language status promo coupon product sku image thumb icon refer uuid domain folder group byid \
                        expiredurl contact hasoptions channel medium team";
/// Parts of headings of columns with names.
const NAMING: &str = "code slug alias short kurz kürzel keyword vanity backhalf custom";
/// The longest text that is taken for a code without such a heading. Longer ones are the IDs of databases.
const LONGEST_CODE: usize = 23;

/// What a column's cells have shown so far.
#[derive(Debug)]
pub(super) struct Doubt {
    kind: Kind,
    /// The first cell that would be lost, and its row.
    first: Option<(u64, String)>,
    names: HashSet<String>,
    /// Whether a cell is more than a plain word or number.
    has_code: bool,
    is_certain: bool,
    /// The answer that leaves a link open.
    open: bool,
    rival: Rival,
}

/// Whether a column has the real targets, while the one that is taken for them has short URLs.
#[derive(Debug)]
enum Rival {
    Unseen,
    /// The first row that looks so, and the host of the short URLs.
    Since(u64, String),
    No,
}

/// The host of a target that could be a short URL of a link with the names `kept`.
pub(super) fn short_host<'a>(target: &'a str, kept: &Names) -> Option<&'a str> {
    let (host, path) = host_and_path(target);
    let is_name = is_well_formed(path) && !path.contains(['/', '.']) && !target.contains('?');
    host.filter(|_| is_name && kept.iter().all(|(_, name)| name == path))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Harmless,
    Protecting,
    Naming,
    Unknown,
}

impl Doubt {
    /// `is_settled` is for a column that is imported, or that the user has dropped.
    pub(super) fn new(heading: &str, is_settled: bool) -> Self {
        let heading = plain(heading);
        let has = |parts: &str| parts.split_ascii_whitespace().any(|part| heading.contains(part));
        let kind = match () {
            () if is_settled || has(HARMLESS) => Kind::Harmless,
            () if has(PROTECTING) => Kind::Protecting,
            () if PROTECTING_WORDS.iter().any(|(words, _)| is_among(&heading, words)) => Kind::Protecting,
            () if has(NAMING) => Kind::Naming,
            () => Kind::Unknown,
        };
        let (open, rival) =
            (is_among(&heading, OPENING), if kind == Kind::Harmless { Rival::No } else { Rival::Unseen });
        Self { kind, first: None, names: HashSet::new(), has_code: false, is_certain: false, open, rival }
    }

    /// Compares a cell with the [`short_host`] of its row's target.
    pub(super) fn compare(&mut self, line: u64, cell: &str, short_host: Option<&str>) {
        if matches!(self.rival, Rival::No) || is_placeholder(cell) {
            return;
        }
        let is_elsewhere = |short: &&str| {
            cell.contains("://") && host_and_path(cell).0.is_some_and(|host| host != *short && !is_shortener(host))
        };
        match (&self.rival, short_host.filter(is_elsewhere)) {
            (Rival::Unseen, Some(host)) => self.rival = Rival::Since(line, host.to_owned()),
            (Rival::Since(_, first), Some(host)) if first == host => {}
            _ => self.rival = Rival::No,
        }
    }

    /// Looks at a cell of a row whose link keeps the names `kept`.
    pub(super) fn examine(&mut self, line: u64, cell: &str, kept: &Names) {
        let is_done = self.kind == Kind::Harmless || self.is_certain || self.names.len() >= SAMPLE;
        if is_done || is_placeholder(cell) || flag(cell) == Some(self.open) {
            return;
        }
        if self.kind == Kind::Protecting {
            self.is_certain = self.open || !is_never(cell);
            self.first = Some((line, String::new()));
            return;
        }
        let (host, path) = host_and_path(cell);
        let name = decode(path);
        if kept.iter().any(|(_, kept)| *kept == name) {
            return;
        }
        if host.is_some_and(is_shortener) && !name.is_empty() {
            (self.is_certain, self.first) = (true, Some((line, cell.to_owned())));
            return;
        }
        let could_be_code = kept.is_empty() && name.len() <= LONGEST_CODE && !name.contains('.');
        let fits = is_well_formed(&name) && (self.kind == Kind::Naming || could_be_code);
        self.has_code |= name.contains(char::is_alphabetic)
            && (host.is_some() || cell.starts_with('/') || name.chars().skip(1).any(|c| !c.is_lowercase()))
            && !name.chars().all(char::is_uppercase);
        // No two links have the same name.
        if fits && self.names.insert(name.into_owned()) {
            self.first.get_or_insert_with(|| (line, cell.to_owned()));
        } else if self.names.len() < SAMPLE / 10 {
            self.kind = Kind::Harmless;
        }
    }

    /// The first row that would lose something, if the column seems to have names or protection.
    pub(super) fn verdict(&self, heading: &str) -> Option<(u64, Refusal)> {
        let remedy = Remedy::Column(heading.to_owned());
        if let Rival::Since(line, host) = &self.rival {
            let cause =
                format!("it may have the real targets, because those of all links look like short URLs of {host}");
            return Some((*line, Refusal::invalid(cause).in_column(heading).with(remedy)));
        }
        let (line, cell) = self.first.as_ref()?;
        let has_names = self.is_certain || self.kind == Kind::Naming || self.has_code && self.names.len() > 1;
        let cause = match self.kind {
            Kind::Protecting if self.is_certain => {
                "it seems to protect the link, which would be open to all".to_owned()
            }
            Kind::Naming | Kind::Unknown if has_names => {
                format!("{} seems to be a name of the link, which would be lost", quote(cell))
            }
            _ => return None,
        };
        Some((*line, Refusal::invalid(cause).in_column(heading).with(remedy)))
    }
}
