//! Who clicked: the most frequent sources, countries, browsers and so on.

use std::cmp::Reverse;

use indexmap::IndexMap;
use stint_api::format::number;
use stint_model::links::statistics::figures::Figures;
use stint_model::links::statistics::values::{Kind, Ranking, Values, marked};
use stint_model::values::label::caseless;

use super::StatisticsQuery;
use super::sources::source;
use crate::links::parts::names;

/// How many rows a list shows at first.
pub(super) const ROWS: usize = 5;
/// How many rows an expanded list shows at most.
pub(super) const ALL_ROWS: usize = 100;
const PANELS: [(Kind, &str, &str); 12] = [
    (Kind::Code, "Codes that don’t exist", "Code"),
    (Kind::Referrer, "Came from", "Site"),
    (Kind::Via, "QR codes", "Kind of click"),
    (Kind::Country, "Countries", "Country"),
    (Kind::Language, "Languages", "Language"),
    (Kind::Browser, "Browsers", "Browser"),
    (Kind::System, "Systems", "System"),
    (Kind::Device, "Devices", "Device"),
    (Kind::UtmSource, "Campaign sources", "utm_source"),
    (Kind::UtmMedium, "Campaign media", "utm_medium"),
    (Kind::UtmTerm, "Campaign terms", "utm_term"),
    (Kind::UtmContent, "Campaign contents", "utm_content"),
];

/// A table with the most frequent values of one dimension, such as countries.
#[derive(Debug)]
pub(crate) struct Panel {
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    /// The heading of the column with the values, such as "Country".
    pub(crate) column: &'static str,
    pub(crate) rows: Vec<Row>,
    /// Whether the counts can be too low, because there were too many distinct values to store all.
    pub(crate) is_cut: bool,
    /// The text and address of a link to more rows, unless all are shown.
    pub(crate) more: Option<(String, String)>,
}

#[derive(Debug)]
pub(crate) struct Row {
    /// The value's name, split at its dots, so that a long host can wrap there.
    pub(crate) name: Vec<String>,
    pub(crate) people: String,
    pub(crate) percent: u64,
}

/// All panels that have data. `missing` has the requests for codes that don't exist.
pub(super) fn all(figures: &Figures, missing: &Values, query: &StatisticsQuery) -> Vec<Panel> {
    let tracked = tracked(&figures.values);
    let panel = |panel: (Kind, _, _)| match panel.0 {
        Kind::Code => Panel::new(panel, missing, [0; 2], query),
        _ => Panel::new(panel, &figures.values, [figures.total.people, tracked], query),
    };
    PANELS.into_iter().filter_map(panel).collect()
}

/// Every tracked click has a referrer, even if it is empty.
pub(super) fn tracked(values: &Values) -> u64 {
    sum(&values.ranking(Kind::Referrer, 0))
}

/// The rows for the clicks that have none of the values in `ranking`.
pub(super) fn rest(
    kind: Kind,
    ranking: &Ranking,
    [people, tracked]: [u64; 2],
    query: &StatisticsQuery,
) -> Vec<(&'static str, u64)> {
    let known = sum(ranking);
    let mut rows = match kind {
        Kind::Via => vec![("Other clicks", people.saturating_sub(known))],
        Kind::UtmSource if query.campaign().is_some() => vec![("No known source", people.saturating_sub(known))],
        // No row for the remaining clicks, because most clicks have no UTM parameters.
        _ if is_utm(kind) => Vec::new(),
        _ => vec![("Not recognised", tracked.saturating_sub(known)), ("Not tracked", people.saturating_sub(tracked))],
    };
    rows.retain(|(_, clicks)| *clicks > 0);
    rows
}

/// Ranks the values of a kind, and merges equivalent values: `xmas` and `Xmas`, or the hosts of one site. Each merged
/// group is named after its most frequent value.
pub(super) fn grouped(values: &Values, kind: Kind) -> Ranking {
    let key = |value: &str| if is_utm(kind) { caseless(value) } else { shown_name(kind, value) };
    let (Ranking { top, others, is_cut }, mut groups) = (values.ranking(kind, usize::MAX), IndexMap::new());
    for (value, clicks) in top {
        groups.entry(key(&value)).or_insert((value, 0)).1 += clicks;
    }
    let mut top: Vec<_> = groups.into_values().collect();
    top.sort_by_key(|(_, clicks)| Reverse(*clicks));
    Ranking { top, others, is_cut }
}

/// Formats a number of clicks as `39`, or as `39+` if it is only a lower bound.
pub(super) fn figure(clicks: u64, is_cut: bool) -> String {
    number(clicks) + if is_cut { "+" } else { "" }
}

pub(super) fn is_utm(kind: Kind) -> bool {
    kind.name().starts_with("utm_")
}

fn sum(ranking: &Ranking) -> u64 {
    ranking.others + ranking.top.iter().map(|(_, clicks)| clicks).sum::<u64>()
}

impl Panel {
    fn new(
        (kind, title, column): (Kind, &'static str, &'static str),
        values: &Values,
        [people, tracked]: [u64; 2],
        query: &StatisticsQuery,
    ) -> Option<Self> {
        let ranking = grouped(values, kind);
        let known = sum(&ranking);
        let all = people.max(known).max(1);
        let row = |name: &str, clicks: u64| Row {
            name: name.split('.').map(str::to_owned).collect(),
            people: number(clicks),
            percent: (100 * clicks + all / 2) / all,
        };
        let count = ranking.top.len().min(ALL_ROWS);
        let is_whole = query.all == kind.name() || count <= ROWS;
        let shown = &ranking.top[..if is_whole { count } else { ROWS }];
        let of_value = |(value, clicks): &(String, u64)| Row {
            people: figure(*clicks, ranking.is_cut),
            ..row(&shown_name(kind, value), *clicks)
        };
        let mut rows: Vec<Row> = shown.iter().map(of_value).collect();
        let others = if is_whole { known - shown.iter().map(|(_, clicks)| clicks).sum::<u64>() } else { 0 };
        if others > 0 {
            rows.push(row("Others", others));
        }
        rows.extend(rest(kind, &ranking, [people, tracked], query).into_iter().map(|(name, clicks)| row(name, clicks)));
        let which = if count < ranking.top.len() { "the top" } else { "all" };
        let more = (!is_whole).then(|| (format!("Show {which} {count}"), query.with(&[("all", kind.name())])));
        (count > 0 || kind == Kind::UtmSource && ranking.is_cut && people > 0).then_some(Self {
            name: kind.name(),
            title,
            column,
            rows,
            is_cut: ranking.is_cut,
            more,
        })
    }
}

/// A value's display name, such as "Germany" for the country `DE`.
fn shown_name(kind: Kind, value: &str) -> String {
    if is_utm(kind) {
        return marked(value);
    }
    match kind {
        Kind::Referrer if value.is_empty() => "No site: apps, mail, QR codes",
        Kind::Referrer => source(value),
        Kind::Via => "Scans",
        Kind::Country => names::country(value),
        Kind::Language => names::language(value),
        Kind::Device => match value {
            "phone" => "Phone",
            "tablet" => "Tablet",
            "computer" => "Computer",
            _ => "TV",
        },
        _ => value,
    }
    .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_to_more_rows_promises_all_only_if_it_shows_them() {
        for (sites, text) in [(ALL_ROWS, "Show all 100"), (ALL_ROWS + 1, "Show the top 100")] {
            let mut figures = Figures::default();
            (0..sites).for_each(|site| figures.values.count(Kind::Referrer, format!("{site}.example")));
            let panels = all(&figures, &Values::default(), &StatisticsQuery::default());
            assert_eq!(panels[0].more.as_ref().unwrap().0, text);
        }
    }
}
