//! The short marks with which the list shows a link's visit limit and rules.

use std::time::Duration;

use stint_api::format::number;
use stint_api::http::site::zone::Zone;
use stint_model::links::link::{LinkContent, VisitLimit};
use stint_model::links::redirect::Rule;
use stint_model::values::timestamp::UnixMs;

pub(super) struct Marks {
    /// Such as `3 of 100 visits`.
    pub(super) visits: Option<String>,
    /// Such as `2 other targets`, for the rules that now take some of the visitors.
    pub(super) other_targets: Option<String>,
    /// The next day on which a rule begins or ends for visitors.
    pub(super) next_change: Option<String>,
}

impl Marks {
    pub(super) fn new(content: &LinkContent, now: UnixMs, zone: &Zone) -> Self {
        let rules = &content.options.rules;
        let start = content.options.valid_from.map_or(now, |start| start.max(now));
        let first = in_use(rules, start);
        let times = rules.iter().flat_map(|rule| [rule.from, rule.until]).flatten();
        let coming = times.filter(|time| start < *time && content.expires_at.is_none_or(|expiry| *time < expiry));
        // A rule that ends in the last millisecond of a day makes a difference on the next day.
        let day = |time: UnixMs| zone.at(time.plus(Duration::from_millis(1))).strftime("%-d %b %Y").to_string();
        Self {
            visits: content.limit.map(visits_of),
            other_targets: match first.iter().filter(|rule| !is_for_everybody(rule)).count() {
                0 => None,
                1 => Some("1 other target".to_owned()),
                count => Some(format!("{count} other targets")),
            },
            next_change: coming.filter(|time| in_use(rules, *time) != first).min().map(day),
        }
    }
}

/// Such as `3 of 100 visits`.
pub(crate) fn visits_of(limit: VisitLimit) -> String {
    let [used, max] = [limit.visits, limit.max].map(|count| number(count.unsigned_abs()));
    format!("{used} of {max} {}", if limit.max == 1 { "visit" } else { "visits" })
}

/// The rules that visitors can reach at this time. Nobody gets past a rule for everybody.
fn in_use(rules: &[Rule], at: UnixMs) -> Vec<&Rule> {
    let is_in_force = |rule: &&Rule| rule.from.is_none_or(|from| from <= at) && rule.until.is_none_or(|end| at < end);
    let mut reached: Vec<&Rule> = rules.iter().filter(is_in_force).collect();
    if let Some(last) = reached.iter().position(|rule| is_for_everybody(rule)) {
        reached.truncate(last + 1);
    }
    reached
}

const fn is_for_everybody(rule: &Rule) -> bool {
    rule.devices.is_empty() && rule.languages.is_empty() && rule.countries.is_empty()
}
