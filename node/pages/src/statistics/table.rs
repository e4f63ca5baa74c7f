//! The CSV download "Save as a table": all rows of a statistics page's lists, grouped as on the page.

use stint_api::http::state::Api;
use stint_api::http::wire::stats_table::Table;
use stint_model::domain::statistics::values::{Kind, Ranking};
use stint_service::stats::{Ranked, Report};

use super::choices::Period;
use super::panels::grouped;
use super::sources::source;
use super::{Audience, notes};

/// The table of a report. Countries, languages and devices keep their codes, as in the API.
pub(super) fn table(
    api: &Api,
    period: &Period,
    report: &Report,
    tag_note: Option<String>,
    audience: Audience,
) -> Table {
    let mut table = Table::new(&period.calendar, period.interval, &report.period);
    for Ranked { item: link, clicks, .. } in &report.top.links {
        table.add_value(Kind::Code.name(), Some(&api.short_url(link.domain(), &api.code(link))), *clicks);
    }
    for Ranked { item: tag, clicks, .. } in report.top.tags.iter().filter(|_| audience == Audience::Team) {
        table.add_value("tag", Some(tag), *clicks);
    }
    for kind in Kind::ALL {
        let Ranking { top, others, .. } = grouped(&report.period.values, kind);
        for (value, clicks) in &top {
            table.add_value(kind.name(), Some(if kind == Kind::Referrer { source(value) } else { value }), *clicks);
        }
        if others > 0 {
            table.add_value(kind.name(), None, others);
        }
    }
    table.note_cuts(&report.period, Kind::ALL);
    for note in tag_note.into_iter().chain(notes(report)) {
        table.add_note(&note);
    }
    table
}
