//! The tables of a dump that don't hold links. Kutt and Shlink keep their domains there, and Shlink also its visits
//! and redirect rules.

use std::collections::{BTreeSet, HashMap};

use serde_json::{Value, json};
use stint_model::links::link::MAX_RESTORED_CLICKS;

use crate::address::host_in;

/// How many tables are remembered.
pub(crate) const MAX_TABLES: usize = 1000;
const MAX_DOMAINS: usize = 10_000;
/// For how many links visits are counted. Each takes up to 50 bytes.
const MAX_VISITED: usize = 5_000_000;
/// The columns that are read from the tables of domains, visits and rules.
pub(crate) const COLUMNS: [&str; 11] = [
    "id",
    "address",
    "authority",
    "short_url_id",
    "count",
    "priority",
    "long_url",
    "type",
    "match_value",
    "short_url_redirect_rule_id",
    "redirect_condition_id",
];

/// Data about a link that is outside its row: the hosts and visit counts of a dump, or wildcard redirects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Related {
    hosts: HashMap<u64, String>,
    /// For the ID of a link: its rows in `visits`, and its sum in `short_url_visits_counts`. A dump can lack either.
    visits: HashMap<u64, (u64, u64)>,
    has_visits: bool,
    /// For the ID of a link: the priority, ID and target of each of its rules.
    rules: HashMap<u64, BTreeSet<(u64, u64, String)>>,
    /// For the ID of a rule: the IDs of its conditions.
    rule_conditions: HashMap<u64, Vec<u64>>,
    /// For the ID of a condition: its type and value.
    conditions: HashMap<u64, (String, String)>,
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
    Rules,
    RuleConditions,
    Conditions,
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

    /// The redirect rules of the link with this ID, as Shlink's API lists them. `None` if it has none.
    pub(crate) fn rules(&self, id: &str) -> Option<Value> {
        let conditions_of = |rule: &u64| -> Option<Vec<Value>> {
            let condition =
                |id| self.conditions.get(id).map(|(kind, value)| json!({ "type": kind, "matchValue": value }));
            self.rule_conditions.get(rule)?.iter().map(condition).collect()
        };
        let rules = self.rules.get(&id.parse().ok()?)?.iter();
        Some(rules.map(|(_, rule, url)| json!({ "longUrl": url, "conditions": conditions_of(rule) })).collect())
    }
}

impl OtherTables {
    /// Recognises a table of domains, visits or rules. Even an empty table of visits matters: all counts are then 0.
    pub(crate) fn announce(&mut self, name: &str, has_column: impl Fn(&str) -> bool) -> Option<Kind> {
        let kind = match () {
            () if name.ends_with("domains") && (has_column("address") || has_column("authority")) => Kind::Domains,
            () if name.ends_with("visits") && has_column("short_url_id") => Kind::Visits,
            () if name.ends_with("short_url_visits_counts") && has_column("count") => Kind::VisitCounts,
            () if has_column("redirect_condition_id") => Kind::RuleConditions,
            () if name.ends_with("short_url_redirect_rules") && has_column("short_url_id") => Kind::Rules,
            () if name.ends_with("redirect_conditions") && has_column("match_value") => Kind::Conditions,
            () => return None,
        };
        self.related.has_visits |= matches!(kind, Kind::Visits | Kind::VisitCounts);
        Some(kind)
    }

    /// Reads a row, with its cells in [`COLUMNS`].
    pub(crate) fn add(&mut self, kind: Kind, cells: [Option<String>; COLUMNS.len()]) {
        let [id, address, authority, link, count, priority, url, condition_type, value, rule, condition] = cells;
        let number = |cell: Option<String>| cell?.parse::<u64>().ok();
        let Related { hosts, visits, rules, rule_conditions, conditions, .. } = &mut self.related;
        match kind {
            Kind::Domains if hosts.len() < MAX_DOMAINS => {
                hosts.extend(number(id).zip(address.or(authority).and_then(|host| host_in(&host))));
            }
            Kind::Domains => {}
            Kind::Visits | Kind::VisitCounts => {
                if let Some(link) = number(link).filter(|link| visits.len() < MAX_VISITED || visits.contains_key(link))
                {
                    let (rows, sum) = visits.entry(link).or_default();
                    *rows += u64::from(kind == Kind::Visits);
                    *sum = sum.saturating_add(number(count).unwrap_or(0));
                }
            }
            Kind::Rules => {
                if let Some((link, id)) = number(link).zip(number(id)) {
                    rules.entry(link).or_default().insert((number(priority).unwrap_or(0), id, url.unwrap_or_default()));
                }
            }
            Kind::RuleConditions => {
                if let Some((rule, condition)) = number(rule).zip(number(condition)) {
                    rule_conditions.entry(rule).or_default().push(condition);
                }
            }
            Kind::Conditions => {
                conditions.extend(number(id).zip(condition_type.map(|kind| (kind, value.unwrap_or_default()))));
            }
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
