//! Checks a request for statistics, and reads what it asks for.

use std::collections::BTreeMap;

use jiff::civil::Date;
use stint_model::access::permit::{Permit, ReadLinks, Whose};
use stint_model::links::ports::click_store::Depth;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::links::statistics::calendar::{Calendar, Interval, MAX_DAYS, MAX_DAYS_BY_HOUR};
use stint_model::links::statistics::figures::Figures;
use stint_model::links::statistics::values::Kind;
use stint_model::values::time_zone;
use stint_service::links::stats::{Ranked, Report, ReportRequest, Selection, Top};

use super::wire::{IntervalStats, StatsFormat, StatsInterval, StatsParams, StatsResponse, Tagged, ValueStats};
use crate::http::error::{Problem, ProblemKind};
use crate::http::links::wire::parameters::{on_domain, whose};
use crate::http::links::wire::stats_table::{Table, rfc_3339};
use crate::http::state::Api;

const DEFAULT_DAYS: u16 = 30;
const DEFAULT_LIMIT: usize = 10;
const MAX_LIMIT: usize = 1000;
const MAX_TOP_LINKS: usize = 100;
/// The values of the parameter `group` that ask for the top links and the top tags.
const LINKS: &str = Kind::Code.name();
const TAGS: &str = "tag";

/// The validated parameters of a request for statistics.
pub(crate) struct StatsView {
    request: ReportRequest,
    interval: Interval,
    groups: Vec<Kind>,
    /// Which of [`LINKS`] and [`TAGS`] are wanted.
    tops: Vec<&'static str>,
    limit: usize,
    campaign: Option<String>,
    /// Whether the request has `tagged=now`: all clicks of the links that have the tag now.
    wants_current_links: bool,
    pub(crate) format: StatsFormat,
}

fn refused(detail: impl Into<String>) -> Problem {
    Problem::new(ProblemKind::InvalidQuery, detail)
}

impl StatsParams {
    /// The links whose clicks are counted, according to `owner`, `domain` and `tag`.
    pub(super) async fn selection(&self, api: &Api, reader: &Permit<ReadLinks>) -> Result<Selection, Problem> {
        let (whose, domain) = (whose(self.owner.as_deref())?, on_domain(api, self.domain.as_deref()).await?);
        let Some(tag) = &self.tag else { return Ok(Selection::links(reader, whose, domain)?) };
        if domain != OnDomain::Any {
            return Err(refused("there are no sums for a `tag` on a `domain`; use one of them"));
        }
        let tag = api.stats.spelling(reader, whose, tag).await?;
        if whose == Whose::All {
            return Err(refused("`tag` can't be used with `owner=all`; name one owner"));
        }
        let tag = Selection::tag(reader, whose, vec![tag.to_owned()])?;
        Ok(if self.tagged == Some(Tagged::Now) { api.stats.with_current_links(tag).await? } else { tag })
    }

    /// The selection for a live stream. Refuses filters whose total is too expensive to read every second.
    pub(super) async fn watched(&self, api: &Api, reader: &Permit<ReadLinks>) -> Result<Selection, Problem> {
        if self.tag.is_some() && self.tagged == Some(Tagged::Now) {
            return Err(refused("`tagged=now` can't be watched; leave it out"));
        }
        if self.campaign.is_some() {
            return Err(refused("a `campaign` can't be watched; leave it out"));
        }
        self.selection(api, reader).await
    }

    /// Refuses parameters that select links.
    pub(crate) fn refuse_filters(&self) -> Result<(), Problem> {
        if self.owner.is_some() || self.tag.is_some() || self.tagged.is_some() {
            return Err(refused("`owner` and `tag` can only be used with `/api/v1/stats`"));
        }
        Ok(())
    }

    /// Refuses the parameter `domain`, which the statistics of missing codes don't support.
    pub(super) fn refuse_domain(&self) -> Result<(), Problem> {
        self.domain.as_ref().map_or(Ok(()), |_| Err(refused("`domain` can't be used here; each code says its host")))
    }

    /// Whether a link's statistics need the detailed field `period`, besides the clicks per day.
    pub(crate) const fn wants_period(&self) -> bool {
        self.interval.is_some() || self.group.is_some() || self.campaign.is_some()
    }

    /// The period, divided into these intervals.
    pub(crate) fn calendar(&self, api: &Api, interval: Interval) -> Result<Calendar, Problem> {
        let zone = time_zone::find(self.tz.as_deref().unwrap_or("UTC"))
            .map_err(|_| refused("`tz` must be the name of a time zone, such as Europe/Berlin or UTC"))?;
        let date = |name: &str, text: &Option<String>| {
            let wrong = |_| refused(format!("`{name}` must be a day, such as 2026-11-25"));
            text.as_ref().map(|text| text.parse::<Date>().map_err(wrong)).transpose()
        };
        let last = date("until", &self.until)?.unwrap_or_else(|| api.stats.today(&zone));
        let (max, why) =
            if interval == Interval::Hour { (MAX_DAYS_BY_HOUR, " with `interval=hour`") } else { (MAX_DAYS, "") };
        let calendar = match (date("from", &self.from)?, self.days) {
            (Some(_), Some(_)) => return Err(refused("use either `from` or `days`")),
            (Some(first), None) if (0..max.into()).contains(&(last - first).get_days()) => {
                Calendar::between(&zone, first, last, interval)
            }
            (Some(_), None) => return Err(refused(format!("use `from` and `until` with 1 to {max} days{why}"))),
            (None, Some(days)) if !(1..=max).contains(&days) => {
                return Err(refused(format!("use `days` of 1 to {max}{why}")));
            }
            (None, days) => Calendar::new(&zone, last, days.unwrap_or(DEFAULT_DAYS), interval),
        };
        calendar.ok_or_else(|| refused("use days between the years 1970 and 9999"))
    }

    /// Validates the parameters for the period, the groups and the format.
    pub(crate) fn view(&self, api: &Api) -> Result<StatsView, Problem> {
        let interval = self.interval.map_or(Interval::Day, Interval::from);
        let calendar = self.calendar(api, interval)?;
        let limit = self.limit.unwrap_or(DEFAULT_LIMIT);
        if !(1..=MAX_LIMIT).contains(&limit) {
            return Err(refused(format!("use a `limit` of 1 to {MAX_LIMIT}")));
        }
        let names: Vec<&str> = self.group.iter().flat_map(|names| names.split(',')).map(str::trim).collect();
        if names.iter().any(|name| *name != TAGS && Kind::ALL.iter().all(|kind| kind.name() != *name)) {
            return Err(refused("`group` has an unknown name; see /docs for all groups"));
        }
        let tops: Vec<_> = [LINKS, TAGS].into_iter().filter(|name| names.contains(name)).collect();
        let top_links = if tops.is_empty() { 0 } else { limit.min(MAX_TOP_LINKS) };
        Ok(StatsView {
            request: ReportRequest { top_links, ..ReportRequest::new(calendar, Depth::Full) },
            interval,
            groups: Kind::ALL.into_iter().filter(|kind| names.is_empty() || names.contains(&kind.name())).collect(),
            tops,
            limit,
            campaign: self.campaign.clone().filter(|name| !name.is_empty()),
            wants_current_links: self.tagged == Some(Tagged::Now),
            format: self.format.unwrap_or(StatsFormat::Json),
        })
    }
}

impl StatsView {
    async fn report(&self, api: &Api, of: &Selection) -> Result<Report, Problem> {
        Ok(api.stats.report(&of.clone().in_campaign(self.campaign.as_deref()), &self.request).await?)
    }

    fn is_campaign_cut(&self, figures: &Figures) -> bool {
        self.campaign.is_some() && figures.values.is_cut(Kind::UtmCampaign)
    }

    /// Reads the statistics for a spreadsheet.
    pub(super) async fn table(&self, api: &Api, of: &Selection) -> Result<Table, Problem> {
        let Report { period: figures, top, .. } = self.report(api, of).await?;
        let mut table = Table::default();
        table.add_intervals(&self.request.period, self.interval, &figures);
        for (group, rows) in self.groups(api, &figures, top) {
            for row in rows {
                table.add_value(&group, row.short_url.as_deref().or(row.value.as_deref()), row.people);
            }
        }
        let kinds = self.groups.iter().copied().filter(|kind| *kind != Kind::UtmCampaign || self.campaign.is_none());
        table.note_cuts(&figures, kinds.chain(self.campaign.as_ref().map(|_| Kind::UtmCampaign)));
        Ok(table)
    }

    pub(crate) async fn read(&self, api: &Api, of: &Selection) -> Result<StatsResponse, Problem> {
        let Report { period: figures, top, .. } = self.report(api, of).await?;
        let calendar = &self.request.period;
        let intervals = calendar.starts().iter().zip(&figures.intervals).map(|(start, counts)| IntervalStats {
            start: rfc_3339(start),
            people: counts.people,
            bots: counts.bots,
            visitors: counts.visitors,
        });
        Ok(StatsResponse {
            from: calendar.starts().first().map_or_default(rfc_3339),
            to: rfc_3339(calendar.end()),
            time_zone: calendar.end().time_zone().iana_name().unwrap_or("UTC").to_owned(),
            people: figures.total.people,
            bots: figures.total.bots,
            visitors: figures.total.visitors,
            intervals: intervals.collect(),
            partial: (top.is_partial || (self.wants_current_links && of.is_tagged_at_click())).then_some(true),
            cut: self.is_campaign_cut(&figures).then_some(true),
            groups: self.groups(api, &figures, top),
        })
    }

    fn groups(&self, api: &Api, figures: &Figures, top: Top) -> BTreeMap<String, Vec<ValueStats>> {
        let cut = self.is_campaign_cut(figures).then_some(true);
        let value = |value, people| ValueStats { value, short_url: None, people, cut };
        let of_kind = |kind: &Kind| {
            let ranking = figures.values.ranking(*kind, self.limit);
            let cut = ranking.is_cut.then_some(true);
            let top = ranking.top.into_iter().map(|(text, people)| ValueStats { cut, ..value(Some(text), people) });
            (kind.name(), top.chain((ranking.others > 0).then(|| value(None, ranking.others))).collect::<Vec<_>>())
        };
        let links = top.links.into_iter().take(self.request.top_links).map(|Ranked { item: link, clicks, .. }| {
            let code = api.code(&link);
            ValueStats { short_url: Some(api.short_url(link.domain(), &code)), ..value(Some(code), clicks) }
        });
        let tags = top.tags.into_iter().take(self.request.top_links).map(|tag| value(Some(tag.item), tag.clicks));
        let tops =
            [(LINKS, links.collect()), (TAGS, tags.collect())].into_iter().filter(|(name, _)| self.tops.contains(name));
        let all = self.groups.iter().map(of_kind).chain(tops).filter(|(_, values)| !values.is_empty());
        all.map(|(name, values)| (name.to_owned(), values)).collect()
    }
}

impl From<StatsInterval> for Interval {
    fn from(interval: StatsInterval) -> Self {
        match interval {
            StatsInterval::Hour => Self::Hour,
            StatsInterval::Day => Self::Day,
            StatsInterval::Week => Self::Week,
            StatsInterval::Month => Self::Month,
        }
    }
}
