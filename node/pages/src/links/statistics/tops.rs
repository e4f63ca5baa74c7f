//! The links, tags and campaigns with the most clicks, each compared with the period before.

use stint_api::format::{number, without_scheme};
use stint_api::http::state::Api;
use stint_model::links::link::Link;
use stint_model::links::statistics::figures::Figures;
use stint_model::links::statistics::values::{Kind, marked};
use stint_model::values::timestamp::UnixMs;
use stint_service::links::stats::{Ranked, Top};

use super::panels::{ALL_ROWS, ROWS, figure, grouped};
use super::{Audience, StatisticsQuery};

/// How many characters of a title or target are shown.
const ABOUT: usize = 100;
const ALL_CAMPAIGNS: usize = 500;

/// A ranking of links, tags or campaigns by clicks.
#[derive(Debug)]
pub(crate) struct TopList {
    /// The list's name in the query parameter `all`, such as `links`.
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    pub(crate) rows: Vec<TopRow>,
    /// The address that shows more rows, unless all are shown.
    pub(crate) more: Option<String>,
    /// Whether there are more rows than a page can show.
    pub(crate) is_cut: bool,
    pub(crate) may_lack_clicks: bool,
}

#[derive(Debug)]
pub(crate) struct TopRow {
    pub(crate) name: String,
    /// For a link: its title, or else its target.
    pub(crate) about: Option<String>,
    /// The URL of the statistics of this link, tag or campaign.
    pub(crate) address: Option<String>,
    pub(crate) clicks: String,
    /// This row's clicks as a percentage of the first row's clicks.
    pub(crate) percent: u64,
    pub(crate) change: Option<Change>,
}

/// How a figure has changed since the previous period.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) before: String,
    /// Such as `+17%`. Empty if there was nothing before.
    pub(crate) percent: String,
    /// The CSS class that colours the change: `good`, `bad` or `muted`.
    pub(crate) class: &'static str,
}

/// The name, description and address of a row.
type Label = (String, Option<String>, Option<String>);

/// Whether the figures of the current and the previous period can be too low, because not all campaigns were stored.
#[derive(Clone, Copy, Default)]
pub(super) struct Cuts {
    pub(super) now: bool,
    before: bool,
}

impl Cuts {
    pub(super) fn of_campaigns(figures: &Figures, earlier: Option<&Figures>) -> Self {
        let is_cut = |figures: &Figures| figures.values.is_cut(Kind::UtmCampaign);
        Self { now: is_cut(figures), before: earlier.is_some_and(is_cut) }
    }

    /// Compares two figures. The percentage is left out if either figure is only a lower bound.
    pub(super) fn change(self, now: u64, before: u64) -> Change {
        if self.now || self.before {
            Change { before: figure(before, self.before), percent: String::new(), class: "muted" }
        } else {
            Change::new(now, before)
        }
    }
}

impl Change {
    pub(super) fn new(now: u64, before: u64) -> Self {
        let (sign, class) = match now.cmp(&before) {
            std::cmp::Ordering::Greater => ("+", "good"),
            std::cmp::Ordering::Equal => ("±", "muted"),
            std::cmp::Ordering::Less => ("−", "bad"),
        };
        let percent = (100 * now.abs_diff(before) + before / 2).checked_div(before);
        Self { before: number(before), percent: percent.map_or_default(|it| format!("{sign}{}%", number(it))), class }
    }
}

/// The rankings of links, tags and campaigns. Empty rankings are left out.
pub(super) fn lists(
    api: &Api,
    query: &StatisticsQuery,
    audience: Audience,
    top: &Top,
    figures: &Figures,
    earlier: Option<&Figures>,
) -> Vec<TopList> {
    let (compares, of_campaigns) = (earlier.is_some(), Cuts::of_campaigns(figures, earlier));
    let of_links = if query.campaign().is_some() { of_campaigns } else { Cuts::default() };
    let before = |name: &str| earlier.map_or(0, |earlier| earlier.values.clicks_with(Kind::UtmCampaign, name));
    let campaigns = grouped(&figures.values, Kind::UtmCampaign).top.into_iter();
    let campaigns: Vec<_> = campaigns.map(|(item, clicks)| Ranked { before: before(&item), item, clicks }).collect();
    let campaign = |name: &String| (marked(name), None, Some(query.with(&[("campaign", name)])));
    let tag = |name: &String| (name.clone(), None, Some(query.with(&[("tag", name), ("domain", "")])));
    let link = |link: &Link| link_label(api, query, audience, link);
    let tags = if audience == Audience::Team && query.tag.is_empty() { &top.tags[..] } else { &[] };
    let all = [
        list(("links", "Top links"), &top.links, link, query, compares, of_links),
        list(("tags", "Top tags"), tags, tag, query, compares, of_links),
        list(("campaigns", "Top campaigns"), &campaigns, campaign, query, compares, of_campaigns),
    ];
    all.into_iter().filter(|list| !list.rows.is_empty()).collect()
}

fn link_label(api: &Api, query: &StatisticsQuery, audience: Audience, link: &Link) -> Label {
    let code = api.code(link);
    let short = without_scheme(&api.short_url(link.domain(), &code)).to_owned();
    if audience == Audience::Public {
        return (short, None, None);
    }
    let content = link.content_or_blank();
    let now = UnixMs::from_clock(api.clock.unix_ms());
    let diverted = link.target_after_end(now).or_else(|| Some(&content.options.catch_all(now)?.rule.url));
    let target = diverted.unwrap_or(&content.url).as_str();
    let about = content.title.as_ref().map_or_else(|| without_scheme(target), |title| title.as_str());
    let same_days = query.with(&[("tag", ""), ("domain", ""), ("owner", "")]);
    let address = format!("{}/ui/links/{}{same_days}", api.settings.base_path(), api.path_name(link));
    (if link.domain().is_some() { short } else { code }, Some(about.chars().take(ABOUT).collect()), Some(address))
}

fn list<T>(
    (name, title): (&'static str, &'static str),
    all: &[Ranked<T>],
    label: impl Fn(&T) -> Label,
    query: &StatisticsQuery,
    compares: bool,
    cuts: Cuts,
) -> TopList {
    let (most, is_whole) = (all.first().map_or(1, |first| first.clicks.max(1)), query.all == name || all.len() <= ROWS);
    let row = |Ranked { item, clicks, before }: &Ranked<T>| {
        let ((name, about, address), change) = (label(item), compares.then(|| cuts.change(*clicks, *before)));
        TopRow { name, about, address, clicks: figure(*clicks, cuts.now), percent: 100 * clicks / most, change }
    };
    let most_rows = if name == "campaigns" { ALL_CAMPAIGNS } else { ALL_ROWS };
    let rows = all.iter().take(if is_whole { most_rows } else { ROWS }).map(row).collect();
    let is_cut = is_whole && all.len() > most_rows;
    TopList {
        name,
        title,
        rows,
        is_cut,
        may_lack_clicks: cuts.now || cuts.before,
        more: (!is_whole).then(|| query.with(&[("all", name)])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_in_percent_of_the_period_before() {
        let changes = [(236, 201), (201, 813), (5, 5), (9, 0)].map(|(now, before)| Change::new(now, before).percent);
        assert_eq!(changes, ["+17%", "−75%", "±0%", ""]);
    }
}
