//! The query parameters of statistics pages: the period, the chart's interval, and the filter for links.

use std::cmp::Ordering;

use jiff::Span;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use serde::Deserialize;
use stint_api::format::day;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::links::statistics::calendar::{Calendar, Interval, MAX_DAYS, MAX_DAYS_BY_HOUR};
use stint_model::links::statistics::period::Day;
use stint_model::values::timestamp::UnixMs;
use url::form_urlencoded::Serializer;

const ALL: &str = "all";
/// The preset periods: the value in the query, the label, and the number of days.
const PERIODS: [(&str, &str, u16); 5] = [
    ("today", "Today", 1),
    ("7d", "7 days", 7),
    ("30d", "30 days", 30),
    ("year", "365 days", 365),
    (ALL, "All", MAX_DAYS),
];
const DEFAULT: (&str, &str, u16) = PERIODS[2];
/// An interval of the chart, its label, the shortest and longest period for which it is offered, and the longest period
/// for which it is the default, in days.
type Bars = (Interval, &'static str, [i32; 2], i32);
const BARS: [Bars; 4] = [
    (Interval::Hour, "Hours", [1, MAX_DAYS_BY_HOUR as i32], 2),
    (Interval::Day, "Days", [1, 400], 92),
    (Interval::Week, "Weeks", [7, MAX_DAYS as i32], 400),
    (Interval::Month, "Months", [28, MAX_DAYS as i32], MAX_DAYS as i32),
];

/// The query parameters of a statistics page. An empty field counts as missing, and unknown values are ignored.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct StatisticsQuery {
    period: String,
    /// The first day. `from` and `until` override `period`.
    from: String,
    until: String,
    /// `hour`, `day`, `week` or `month`.
    by: String,
    /// The time zone, if it isn't the browser's.
    pub(crate) tz: String,
    /// The name of the list that is expanded to all its rows, such as `country`.
    pub(super) all: String,
    /// The pagination offset in the list of the team's shared statistics.
    pub(crate) newer_shares: String,
    /// `csv` for a file.
    pub(super) format: String,
    pub(crate) campaign: String,
    /// Only links with this tag.
    pub(crate) tag: String,
    /// Only links on the domain with this host. Ignored if `tag` is set, because no totals are stored for both
    /// together.
    pub(crate) domain: String,
    /// `all` shows the links of all owners to an admin.
    pub(crate) owner: String,
    /// Whether the period has days whose clicks have lost their times.
    #[serde(skip)]
    pub(super) lacks_hours: bool,
}

/// The days that are shown.
#[derive(Debug)]
pub(crate) struct Period {
    pub(crate) calendar: Calendar,
    /// The previous period, for comparison. `None` for the period "All".
    pub(crate) before: Option<Calendar>,
    pub(crate) interval: Interval,
    pub(crate) zone: Zone,
    /// Why the dates or the time zone in the address aren't used.
    pub(crate) error: Option<&'static str>,
}

/// A hyperlink that switches to another period or chart interval.
#[derive(Debug)]
pub(crate) struct View {
    pub(crate) title: &'static str,
    pub(crate) address: String,
    pub(crate) is_current: bool,
}

impl StatisticsQuery {
    pub(crate) fn campaign(&self) -> Option<&str> {
        Some(self.campaign.trim()).filter(|name| !name.is_empty())
    }

    pub(crate) const fn has_dates(&self) -> bool {
        !self.from.is_empty() || !self.until.is_empty()
    }

    pub(super) fn wants_all(&self) -> bool {
        self.period == ALL && !self.has_dates()
    }

    fn preset(&self) -> (&'static str, &'static str, u16) {
        PERIODS.into_iter().find(|(name, ..)| *name == self.period).unwrap_or(DEFAULT)
    }

    /// Resolves the chosen period and chart interval. The period "All" begins with `first_day`.
    pub(super) fn period(&self, api: &Api, own: &Zone, first_day: Option<Day>) -> Result<Period, Problem> {
        let (zone, zone_error) = match own.unless(&self.tz) {
            Ok(zone) => (zone, None),
            Err(_) => (own.clone(), Some("Your time zone is unknown here. Choose one under “Other dates”.")),
        };
        let today = api.stats.today(&zone.0);
        let earliest = today.saturating_sub(Span::new().days(self.preset().2 - 1));
        let began = first_day.map_or(today, |day| zone.at(day.midnight()).date());
        let preset = (if self.wants_all() { began.clamp(earliest, today) } else { earliest }, today);
        let dates = self.has_dates().then(|| self.dates(today));
        let (first, last) = dates.and_then(Result::ok).unwrap_or(preset);
        let days = (last - first).get_days() + 1;
        let chosen = self.offered_bars(days).find(|(interval, ..)| interval.name() == self.by);
        let usual = self.offered_bars(days).find(|(.., most_days)| days <= *most_days);
        let interval = chosen.or(usual).map_or(Interval::Month, |(interval, ..)| interval);
        let calendar = Calendar::between(&zone.0, first, last, interval)
            .ok_or_else(|| Problem::new(ProblemKind::InvalidQuery, "use days between the years 1970 and 9999"))?;
        let before = if self.wants_all() { None } else { calendar.before(UnixMs::from_clock(api.clock.unix_ms())) };
        Ok(Period { calendar, before, interval, zone, error: dates.and_then(Result::err).or(zone_error) })
    }

    /// The chart intervals (hours, days, …) that are offered for a period of this length.
    fn offered_bars(&self, days: i32) -> impl Iterator<Item = Bars> {
        let lacks_hours = self.lacks_hours;
        BARS.into_iter()
            .filter(move |(_, _, [least, most], _)| (*least..=*most).contains(&days))
            .filter(move |(interval, ..)| !lacks_hours || *interval != Interval::Hour)
    }

    /// All days that can be asked for, as one period.
    pub(super) fn longest(&self, api: &Api, zone: &Zone) -> Result<Calendar, Problem> {
        let long_ago = Day(0);
        Ok(self.period(api, zone, Some(long_ago))?.calendar.whole())
    }

    fn dates(&self, today: Date) -> Result<(Date, Date), &'static str> {
        let date = |text: &str| text.parse::<Date>().ok();
        let last = if self.until.is_empty() { Some(today) } else { date(&self.until) };
        let (first, last) = date(&self.from).zip(last).ok_or("Choose the first and the last day.")?;
        match (last - first).get_days() {
            ..0 => Err("The first day must not be after the last one."),
            _ if first.year() < 1971 || last.year() > 9998 => Err("Choose days in the years 1971 to 9998."),
            days if days >= MAX_DAYS.into() => Err("Choose at most ten years."),
            _ => Ok((first, last)),
        }
    }

    /// The non-empty query parameters for the period and the filter, except for `names`.
    pub(crate) fn without(&self, names: &[&str]) -> Vec<(&'static str, &str)> {
        let Self {
            period,
            from,
            until,
            by,
            tz,
            all: _,
            newer_shares: _,
            format: _,
            campaign,
            tag,
            domain,
            owner,
            lacks_hours: _,
        } = self;
        let of_time = [("period", period), ("from", from), ("until", until), ("by", by), ("tz", tz)];
        let of_links = [("campaign", campaign), ("tag", tag), ("domain", domain), ("owner", owner)];
        let all = of_time.into_iter().chain(of_links).map(|(name, value)| (name, value.as_str()));
        all.filter(|(name, value)| !value.is_empty() && !names.contains(name)).collect()
    }

    /// The current query string with `changes` applied. An empty value removes a parameter.
    pub(crate) fn with(&self, changes: &[(&str, &str)]) -> String {
        let names: Vec<&str> = changes.iter().map(|(name, _)| *name).collect();
        let mut pairs = Serializer::for_suffix("?".to_owned(), 1);
        pairs.extend_pairs(self.without(&names)).extend_pairs(changes.iter().filter(|(_, value)| !value.is_empty()));
        pairs.finish()
    }

    pub(super) fn periods(&self) -> Vec<View> {
        let view = |(name, title, _)| View {
            title,
            address: self.with(&[("period", name), ("from", ""), ("until", "")]),
            is_current: name == self.preset().0 && !self.has_dates(),
        };
        PERIODS.map(view).into()
    }

    /// The hyperlinks to the chart's intervals.
    pub(super) fn bars(&self, period: &Period) -> Vec<View> {
        let days = (period.calendar.last_date() - period.calendar.first_date()).get_days() + 1;
        let view = |(interval, title, ..): (Interval, _, _, _)| View {
            title,
            address: self.with(&[("by", interval.name())]) + "#over-time",
            is_current: interval == period.interval,
        };
        self.offered_bars(days).map(view).collect()
    }
}

impl Period {
    /// The UTC day on which the period begins.
    pub(super) fn first_utc_day(&self) -> Day {
        first_utc_day(&self.calendar)
    }

    /// The same, with the previous period.
    pub(super) fn earliest_utc_day(&self) -> Day {
        first_utc_day(self.before.as_ref().unwrap_or(&self.calendar))
    }

    /// Says that the days before `limit` are those of UTC. `None` if that makes no difference in this time zone.
    ///
    /// East of Greenwich, the local day `limit` begins before UTC's, and those hours count for the day before. In the
    /// west, the day before `limit` has a whole UTC day, and the first hours of the next one.
    pub(super) fn note_on_utc(&self, limit: Day) -> Option<String> {
        let local = self.zone.at(limit.midnight());
        let length = match local.cmp(&Zone(TimeZone::UTC).at(limit.midnight())) {
            Ordering::Equal => return None,
            Ordering::Greater => "shorter",
            Ordering::Less => "longer",
        };
        let (limit, uneven) = (day(limit.midnight()), local.strftime("%-d %B"));
        Some(format!(
            "Before {limit}, days begin at midnight in UTC, because the times of older clicks aren’t kept. So {uneven} is \
             {length} than other days."
        ))
    }

    /// The period as text, such as `20 to 26 December 2026`.
    pub(crate) fn words(&self) -> String {
        in_words(&self.calendar)
    }

    /// The previous period as text, such as `13 to 19 December 2026 until 09:00`.
    pub(crate) fn words_before(&self) -> Option<String> {
        let before = self.before.as_ref()?;
        let until = before.ends_early().then(|| before.end().strftime(" until %H:%M").to_string());
        Some(in_words(before) + &until.unwrap_or_default())
    }
}

fn first_utc_day(calendar: &Calendar) -> Day {
    calendar.window().start.day()
}

fn in_words(days: &Calendar) -> String {
    let (first, last) = (days.first_date(), days.last_date());
    let end = last.strftime("%-d %B %Y");
    let format = match (first.year() == last.year(), first.month() == last.month()) {
        _ if first == last => return end.to_string(),
        (true, true) => "%-d",
        (true, false) => "%-d %B",
        (false, _) => "%-d %B %Y",
    };
    format!("{} to {end}", first.strftime(format))
}
