//! The CSV download "Save as a table": all rows of a statistics page's lists, grouped as on the page.

use stint_api::http::links::wire::stats_table::Table;
use stint_api::http::state::Api;
use stint_model::links::link::Link;
use stint_model::links::statistics::values::{Kind, marked};
use stint_service::links::stats::{Ranked, Report};

use super::choices::Period;
use super::panels::{grouped, is_utm, rest, tracked};
use super::sources::source;
use super::{Audience, StatisticsQuery};

/// The table of a report. Countries, languages and devices keep their codes, as in the API. The groups whose names end
/// in `_before` have the figures of the earlier period.
pub(super) fn table(api: &Api, period: &Period, report: &Report, query: &StatisticsQuery, audience: Audience) -> Table {
    let Report { period: figures, before, top } = report;
    let mut table = if query.campaign().is_some() { Table::of_people() } else { Table::default() };
    table.add_intervals(&period.calendar, period.interval, figures);
    let url = |link: &Link| api.short_url(link.domain(), &api.code(link));
    let tags = if audience == Audience::Team { &top.tags[..] } else { &[] };
    for Ranked { item: link, clicks, .. } in &top.links {
        table.add_value(Kind::Code.name(), Some(&url(link)), *clicks);
    }
    for Ranked { item: tag, clicks, .. } in tags {
        table.add_value("tag", Some(tag), *clicks);
    }
    let all = [figures.total.people, tracked(&figures.values)];
    for kind in Kind::ALL {
        let ranking = grouped(&figures.values, kind);
        for (value, clicks) in &ranking.top {
            let name = match kind {
                Kind::Referrer => source(value).to_owned(),
                _ if is_utm(kind) => marked(value),
                _ => value.clone(),
            };
            table.add_value(kind.name(), Some(&name), *clicks);
        }
        if ranking.others > 0 {
            table.add_value(kind.name(), None, ranking.others);
        }
        if !ranking.top.is_empty() {
            for (name, clicks) in rest(kind, &ranking, all, query) {
                table.add_value(kind.name(), Some(&format!("({})", name.to_lowercase())), clicks);
            }
        }
    }
    table.add_counts("total", &period.words(), &figures.total);
    if let Some((before, words)) = before.as_ref().zip(period.words_before()) {
        table.add_counts("total_before", &words, &before.total);
        for Ranked { item: link, before, .. } in &top.links {
            table.add_value("code_before", Some(&url(link)), *before);
        }
        for Ranked { item: tag, before, .. } in tags {
            table.add_value("tag_before", Some(tag), *before);
        }
        for (name, _) in grouped(&figures.values, Kind::UtmCampaign).top {
            table.add_value(
                "utm_campaign_before",
                Some(&marked(&name)),
                before.values.clicks_with(Kind::UtmCampaign, &name),
            );
        }
    }
    table.note_cuts(figures, Kind::ALL);
    table
}
