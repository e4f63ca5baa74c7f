//! The tables of a dump that don't hold links. Kutt and Shlink keep their domains there, and Shlink also its visits.

use std::collections::{BTreeSet, HashMap};

use stint_model::links::link::MAX_RESTORED_CLICKS;

use crate::address::host_in;

/// How many tables are remembered.
pub(crate) const MAX_TABLES: usize = 1000;
const MAX_DOMAINS: usize = 10_000;
/// For how many links visits are counted. Each takes up to 50 bytes.
const MAX_VISITED: usize = 5_000_000;
/// The columns that are read from the tables of domains and visits.
pub(crate) const COLUMNS: [&str; 5] = ["id", "address", "authority", "short_url_id", "count"];

/// Data about a link that is outside its row: the hosts and visit counts of a dump, or wildcard redirects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Related {
    hosts: HashMap<u64, String>,
    /// For the ID of a link: its rows in `visits`, and its sum in `short_url_visits_counts`. A dump can lack either.
    visits: HashMap<u64, (u64, u64)>,
    has_visits: bool,
    /// In a `_redirects` file: the target of each name that has a rule `/name/*`.
    pub(super) splats: HashMap<String, String>,
}

/// What was read so far from a database dump's tables that don't hold links, such as domains and visits.
#[derive(Debug, Default)]
pub(crate) struct OtherTables {
    pub(crate) related: Related,
    skipped: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Domains,
    Visits,
    VisitCounts,
}

impl Related {
    /// The host of the domain with this ID.
    pub(crate) fn host(&self, id: &str) -> Option<String> {
        self.hosts.get(&id.parse::<u64>().ok()?).cloned()
    }

    /// How often the link with this ID was followed, if the dump tells.
    pub(crate) fn visits(&self, id: &str) -> Option<u64> {
        match self.visits.get(&id.parse::<u64>().ok()?) {
            Some((rows, sum)) => Some(*rows.max(sum).min(&MAX_RESTORED_CLICKS)),
            None => (self.has_visits && self.visits.len() < MAX_VISITED).then_some(0),
        }
    }
}

impl OtherTables {
    /// Recognises a table of domains or visits. Even an empty table of visits matters: it means that all counts are 0.
    pub(crate) fn announce(&mut self, name: &str, has_column: impl Fn(&str) -> bool) -> Option<Kind> {
        let kind = match () {
            () if name.ends_with("domains") && (has_column("address") || has_column("authority")) => Kind::Domains,
            () if name.ends_with("visits") && has_column("short_url_id") => Kind::Visits,
            () if name.ends_with("short_url_visits_counts") && has_column("count") => Kind::VisitCounts,
            () => return None,
        };
        self.related.has_visits |= kind != Kind::Domains;
        Some(kind)
    }

    /// Reads a row, with its cells in [`COLUMNS`].
    pub(crate) fn add(&mut self, kind: Kind, cells: [Option<String>; 5]) {
        let [id, address, authority, link, count] = cells;
        let number = |cell: Option<String>| cell?.parse::<u64>().ok();
        let Related { hosts, visits, .. } = &mut self.related;
        if kind == Kind::Domains {
            let host =
                if hosts.len() < MAX_DOMAINS { address.or(authority).and_then(|host| host_in(&host)) } else { None };
            hosts.extend(number(id).zip(host));
        } else if let Some(link) = number(link).filter(|link| visits.len() < MAX_VISITED || visits.contains_key(link)) {
            let (rows, sum) = visits.entry(link).or_default();
            *rows += u64::from(kind == Kind::Visits);
            *sum = sum.saturating_add(number(count).unwrap_or(0));
        }
    }

    pub(crate) fn skip(&mut self, name: &str) {
        if self.skipped.len() < MAX_TABLES && !self.skipped.contains(name) {
            self.skipped.insert(name.to_owned());
        }
    }

    pub(crate) fn remark(&self) -> Option<String> {
        let names: Vec<_> = self.skipped.iter().map(String::as_str).collect();
        (!names.is_empty()).then(|| format!("tables not imported: {}", names.join(", ")))
    }
}
