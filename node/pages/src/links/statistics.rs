//! The statistics that pages show: the top links, tags and campaigns of a period, a chart, and where the clicks came
//! from. `statistics.html` draws them. A page that includes it has a field `statistics`.

mod chart;
mod choices;
mod panels;
pub(crate) mod sharing;
mod sources;
mod table;
pub(crate) mod team;
mod tops;

use axum::response::{IntoResponse as _, Response};
use stint_api::format::{clicks, number};
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::links::ports::click_store::Depth;
use stint_model::links::statistics::figures::Counts;
use stint_model::links::statistics::values::{Kind, Values, is_shortened, marked};
use stint_model::values::timestamp::UnixMs;
use stint_service::links::stats::{MAX_EXACT, Report, ReportRequest, Selection};

use self::chart::Chart;
pub(super) use self::choices::StatisticsQuery;
use self::choices::{Period, View};
use self::panels::{ALL_ROWS, Panel, ROWS, figure};
use self::tops::{Change, Cuts, TopList};

/// Who looks at statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Audience {
    /// Somebody who has signed in.
    Team,
    /// Anybody with the secret URL of shared statistics. They see no tags, titles or targets.
    Public,
}

/// The statistics, ready to be shown.
#[derive(Debug)]
pub(crate) struct Statistics {
    pub(super) query: StatisticsQuery,
    pub(super) period: Period,
    pub(super) periods: Vec<View>,
    pub(super) bars: Vec<View>,
    pub(super) totals: [Total; 3],
    pub(super) tops: Vec<TopList>,
    /// Notes that say which figures are approximate.
    pub(super) notes: Vec<String>,
    /// `None` if there were no clicks.
    pub(super) chart: Option<Chart>,
    /// The link's clicks without a date, such as imported totals. `None` if there are none.
    pub(super) undated: Option<String>,
    /// Whether the selected campaign's figures can be too low, because there were too many campaigns to store all.
    pub(super) is_campaign_cut: bool,
    /// Whether nobody has ever clicked.
    pub(super) is_new: bool,
    /// A warning for a tag with too many links: only the clicks that a link got while it had the tag are counted.
    pub(super) tag_note: Option<String>,
    /// Says before which date the days are those of UTC.
    pub(super) utc_note: Option<String>,
    pub(super) panels: Vec<Panel>,
}

/// A total over the whole period, and its change since the previous period.
#[derive(Debug)]
pub(super) struct Total {
    pub(super) value: String,
    pub(crate) change: Option<Change>,
}

impl Statistics {
    /// Loads the statistics for a page. With `format=csv`, returns the download as the inner `Err` instead.
    pub(super) async fn load_or_save(
        api: &Api,
        of: Selection,
        mut query: StatisticsQuery,
        zone: &Zone,
        audience: Audience,
    ) -> Result<Result<Self, Response>, Problem> {
        let of = of.in_campaign(query.campaign()).ignoring_case();
        let first_day = if query.wants_all() { api.stats.first_day(&of).await? } else { None };
        let period = query.period(api, zone, first_day)?;
        let first_timed_day =
            api.stats.first_timed_day(period.earliest_utc_day(), api.settings.quarter_hour_days).await;
        query.lacks_hours = first_timed_day.is_some_and(|limit| period.first_utc_day() < limit);
        let period = query.period(api, zone, first_day)?;
        let utc_note = first_timed_day.and_then(|limit| period.note_on_utc(limit));
        let request = ReportRequest {
            period: period.calendar.clone(),
            depth: Depth::Overview,
            before: period.before.clone(),
            top_links: if query.all.is_empty() { ROWS } else { ALL_ROWS },
            // For the period "All", rank the top links over the longest possible period: a link can have clicks from
            // before it joined the team or got the tag.
            top_period: if query.wants_all() { query.longest(api, &period.zone)? } else { period.calendar.whole() },
        };
        if query.format == "csv" {
            if let Some(advice) = period.error {
                return Err(Problem::new(ProblemKind::InvalidQuery, advice));
            }
            let request = ReportRequest { depth: Depth::Full, top_links: MAX_EXACT, ..request };
            let report = api.stats.report(&of, &request).await?;
            let mut table = table::table(api, &period, &report, &query, audience);
            for note in utc_note.into_iter().chain(tag_note(&of)).chain(notes(&of, &report, &query)) {
                table.add_note(&note);
            }
            return Ok(Err(table.into_response()));
        }
        Ok(Ok(Self { utc_note, ..Self::load(api, &of, &request, query, period, audience).await? }))
    }

    /// The name of the selected campaign.
    pub(super) fn campaign(&self) -> String {
        self.query.campaign().map_or_default(marked)
    }

    async fn load(
        api: &Api,
        of: &Selection,
        request: &ReportRequest,
        query: StatisticsQuery,
        period: Period,
        audience: Audience,
    ) -> Result<Self, Problem> {
        let Period { calendar, interval, .. } = &period;
        let report = api.stats.report(of, request).await?;
        let notes = notes(of, &report, &query);
        let Report { period: figures, before: earlier, top } = report;
        let whole = ReportRequest::new(calendar.whole(), Depth::Overview);
        let missing = match of.with_missing_codes() {
            Some(missing) => api.stats.report(&missing, &whole).await?.period.values,
            None => Values::default(),
        };
        let cuts =
            if query.campaign().is_some() { Cuts::of_campaigns(&figures, earlier.as_ref()) } else { Cuts::default() };
        let total = |of: fn(&Counts) -> u64| Total {
            value: figure(of(&figures.total), cuts.now),
            change: earlier.as_ref().map(|earlier| cuts.change(of(&figures.total), of(&earlier.total))),
        };
        let (has_clicks, now) =
            (figures.total.people + figures.total.bots > 0, UnixMs::from_clock(api.clock.unix_ms()));
        let undated = api.stats.undated(of).await?;
        Ok(Self {
            periods: query.periods(),
            bars: query.bars(&period),
            totals: [total(|it| it.people), total(|it| it.bots), total(|it| it.visitors)],
            notes,
            undated: (undated > 0).then(|| clicks(undated)),
            tops: tops::lists(api, &query, audience, &top, &figures, earlier.as_ref()),
            chart: has_clicks.then(|| Chart::new(calendar, *interval, &figures.intervals, now)),
            is_campaign_cut: cuts.now,
            is_new: !has_clicks && top.links.is_empty() && api.stats.first_day(of).await?.is_none(),
            tag_note: tag_note(of),
            utc_note: None,
            panels: panels::all(&figures, &missing, &query),
            query,
            period,
        })
    }
}

fn tag_note(of: &Selection) -> Option<String> {
    of.is_tagged_at_click().then(|| {
        format!(
            "Over {} links have this tag, so it has only the clicks that they got while they had it. The top links \
             have all their clicks.",
            number(MAX_EXACT as u64)
        )
    })
}

/// Notes that say which figures of a report are approximate, or seem to disagree.
fn notes(of: &Selection, report: &Report, query: &StatisticsQuery) -> Vec<String> {
    let most = number(MAX_EXACT as u64);
    let of_top = format!(
        "Over {most} links have been clicked. The top links are chosen from the best of each day, so one with few \
         clicks on every day can be missing. The top tags have the clicks that links got while they had them, so a \
         tag’s own page can differ."
    );
    let of_links: u64 = report.top.links.iter().map(|link| link.clicks).sum();
    let has_other_reason = of.is_tagged_at_click() || report.period.values.is_cut(Kind::UtmCampaign);
    let of_hand_over = (of_links > report.period.total.people && !has_other_reason).then(|| {
        "The top links have more clicks than the total. A link that is handed over from another team brings its clicks \
         along, but they stay in that team’s total. In the period “All”, such clicks can be older than the dates shown."
            .to_owned()
    });
    let campaigns = report.period.values.ranking(Kind::UtmCampaign, usize::MAX).top;
    let has_long_name = campaigns.iter().map(|(name, _)| name.as_str()).chain(query.campaign()).any(is_shortened);
    let of_names = has_long_name.then(|| {
        "Of a name that ends with “…”, only the beginning is kept. All campaigns that begin like this count together."
            .to_owned()
    });
    report.top.is_partial.then_some(of_top).into_iter().chain(of_hand_over).chain(of_names).collect()
}
