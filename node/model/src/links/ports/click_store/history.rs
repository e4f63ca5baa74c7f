//! Which clicks a report needs, and how a store adds up their rows. That takes one tally for each period.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use super::{SumsOf, number, valid_day};
use crate::links::statistics::calendar::Calendar;
use crate::links::statistics::period::{Day, Period, Quarter, Window};
use crate::links::statistics::subject::Subject;
use crate::links::statistics::tally::{History, Tally};
use crate::links::statistics::values::{Kind, MAX_REPORTED, MAX_STORED, Sum, Values};
use crate::ports::store_error::StoreError;

/// Which clicks to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryQuery {
    /// The subjects whose clicks are added up.
    pub subjects: Vec<Subject>,
    pub first: Day,
    pub last: Day,
    /// The quarter hours that are needed as well, in order.
    pub parts: Vec<QuarterRange>,
    /// If set, only this breakdown of the clicks is needed, such as by country.
    pub kind: Option<Kind>,
    /// Only the clicks with this `utm_campaign`. Nothing but their number and their sources is known.
    pub campaign: Option<String>,
    /// If set, also counts the clicks in this window separately for each subject (link or group). The `parts` with
    /// visitors or values must then cover the hours between local and UTC midnight at both ends. As there can be many
    /// subjects, their values (referrers and so on) are added up in [`History::values`].
    pub by_subject: Option<Window>,
    /// The time that the report covers. If set, the values of the UTC days that lie wholly within it are added up in
    /// [`History::values`]. Kept for each day, they could take hundreds of megabytes.
    pub window: Option<Window>,
    /// The days whose values are left out of [`History::values`].
    pub days_without_values: BTreeSet<Day>,
    /// The precomputed daily sums that may be read instead of each link's rows, for whole days within `by_subject`. The
    /// `parts` in these days must not need values (referrers and so on), which the sums lack for quarter hours.
    pub sums: Option<SumsOf>,
}

/// A range of quarter hours to read, and which details are needed besides the click counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuarterRange {
    /// A range of [`Quarter`] numbers.
    pub quarters: Range<i32>,
    /// Whether to read the visitors of these quarter hours.
    pub has_visitors: bool,
    /// Whether to read the values, such as referrers. A range that needs neither visitors nor values lies within one
    /// day, and the store may add up the rows of all subjects.
    pub has_values: bool,
}

/// How much detail a report needs. Outside UTC, visitors per interval cost up to 96 rows for each subject and day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// All values, and the visitors of each interval.
    Full,
    /// The total of visitors is valid, but the visitors of each interval are not.
    Overview,
    /// Like `Overview`, but the only values are campaigns.
    Comparison,
}

/// A row of (subject, quarter hour, day, clicks by people, requests by programs, visitors, values). The row of a whole
/// day has no quarter hour.
pub type HistoryRow<'a> = (i64, Option<i32>, i32, i64, i64, Option<&'a [u8]>, Option<&'a [u8]>);

/// The rows that were read so far.
#[derive(Debug)]
pub struct HistoryBuilder<'a> {
    pub(super) query: &'a HistoryQuery,
    periods: BTreeMap<Period, Tally>,
    by_subject: HashMap<i64, i64>,
    values: Sum,
}

/// Where the values of a row (referrers and so on) are kept.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination {
    /// In [`History::values`].
    Sum,
    /// In the tally of the row's day or quarter hour.
    Period,
    /// The report doesn't need them.
    Nowhere,
}

impl HistoryQuery {
    /// The whole days from `first` to `last`.
    pub const fn of_days(subjects: Vec<Subject>, first: Day, last: Day) -> Self {
        Self {
            subjects,
            first,
            last,
            parts: Vec::new(),
            kind: None,
            campaign: None,
            by_subject: None,
            window: None,
            days_without_values: BTreeSet::new(),
            sums: None,
        }
    }

    /// What is needed for a report with these intervals.
    pub fn new(subjects: Vec<Subject>, calendar: &Calendar, campaign: Option<&str>, depth: Depth) -> Self {
        let parts = parts(calendar, campaign.is_some(), depth);
        let kind = (depth == Depth::Comparison).then_some(Kind::UtmCampaign);
        let mut days = calendar.days();
        let first = days.next().unwrap_or(Day(0));
        let campaign = campaign.map(str::to_owned);
        Self {
            parts,
            kind,
            campaign,
            window: Some(calendar.window()),
            ..Self::of_days(subjects, first, days.next_back().unwrap_or(first))
        }
    }

    /// The ID of the day sums that this query can use, and the first and last day for them. `None` with a campaign
    /// filter, because sums don't have each link's clicks by campaign.
    pub fn summable(&self) -> Option<(SumsOf, Day, Day)> {
        let (of, window) = (self.sums.filter(|_| self.campaign.is_none())?, self.by_subject?);
        let mut days = (self.first.0..=self.last.0).map(Day).filter(|it| window.always_has_values_of(Period::Day(*it)));
        let first = days.next()?;
        Some((of, first, days.next_back().unwrap_or(first)))
    }

    /// Splits this query into queries that skip the `known` days.
    pub fn without(&self, known: &BTreeSet<Day>) -> Vec<Self> {
        if known.is_empty() {
            return vec![self.clone()];
        }
        let needed: Vec<Day> = (self.first.0..=self.last.0).map(Day).filter(|day| !known.contains(day)).collect();
        let of_run = |days: &[Day]| {
            let (first, last) = (days[0], days[days.len() - 1]);
            let within = |it: &QuarterRange| it.quarters.start.max(first.start().0)..it.quarters.end.min(last.end().0);
            let parts = self.parts.iter().map(|part| QuarterRange { quarters: within(part), ..*part });
            Self { first, last, parts: parts.filter(|part| !part.quarters.is_empty()).collect(), ..self.clone() }
        };
        needed.chunk_by(|day, next| day.0 + 1 == next.0).map(of_run).collect()
    }

    /// The range in `parts` that contains this quarter hour, if any.
    pub(super) fn part_with(&self, quarter: i32) -> Option<&QuarterRange> {
        let at = self.parts.partition_point(|part| part.quarters.end <= quarter);
        self.parts.get(at).filter(|part| part.quarters.contains(&quarter))
    }

    fn destination_of_values(&self, period: Period) -> Destination {
        let Some(window) = self.by_subject.or(self.window) else { return Destination::Period };
        match (period, window.always_has_values_of(period)) {
            (Period::Day(day), true) if self.days_without_values.contains(&day) => Destination::Nowhere,
            (Period::Quarter(_), true) if self.by_subject.is_none() => Destination::Period,
            (_, true) => Destination::Sum,
            (Period::Day(_), false) => Destination::Period,
            (Period::Quarter(_), false) => Destination::Nowhere,
        }
    }

    /// A builder that adds up the rows of this query.
    pub fn builder(&self) -> HistoryBuilder<'_> {
        HistoryBuilder { query: self, periods: BTreeMap::new(), by_subject: HashMap::new(), values: Sum::default() }
    }
}

/// The quarter-hour rows needed to split UTC days that cross a boundary of the report's intervals, such as local
/// midnight. The interval that contains a day's noon gets all remaining clicks of that day, so its quarter hours are
/// only read for their visitors and values (referrers and so on).
fn parts(calendar: &Calendar, is_of_campaign: bool, depth: Depth) -> Vec<QuarterRange> {
    let mut parts: Vec<QuarterRange> = Vec::new();
    for day in calendar.days().filter(|day| calendar.position_of_day(*day).is_none()) {
        let (quarters, noon) = (day.start().0..day.end().0, calendar.position_of_date(day));
        let is_cut = [quarters.start, quarters.end - 1].iter().any(|at| calendar.position(Quarter(*at)).is_none());
        let (has_visitors, has_values) =
            (!is_of_campaign && (is_cut || depth == Depth::Full), is_of_campaign || is_cut);
        let is_needed = |position: Option<usize>| position != noon || ((has_visitors || is_cut) && position.is_some());
        for quarter in quarters.filter(|at| is_needed(calendar.position(Quarter(*at)))) {
            let needs = (quarter, has_visitors, has_values);
            let last = parts.last_mut().filter(|_| has_visitors || has_values || quarter != day.start().0);
            match last.filter(|last| (last.quarters.end, last.has_visitors, last.has_values) == needs) {
                Some(last) => last.quarters.end += 1,
                None => parts.push(QuarterRange { quarters: quarter..quarter + 1, has_visitors, has_values }),
            }
        }
    }
    parts
}

impl HistoryBuilder<'_> {
    /// Adds a row, in any order. Damaged visitors and values are left out.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] if a number is invalid.
    pub fn add(&mut self, row: HistoryRow<'_>) -> Result<(), StoreError> {
        let (period, people) = self.add_up(row)?;
        if let Some(window) = self.query.by_subject {
            self.count_for(row.0, window.sign(period) * people.cast_signed());
        }
        Ok(())
    }

    /// Adds `clicks` to the total of `subject`.
    pub(super) fn count_for(&mut self, subject: i64, clicks: i64) {
        *self.by_subject.entry(subject).or_default() += clicks;
    }

    /// Adds a row to the total of its day or quarter hour. Returns that period, and the row's clicks by people that
    /// match the query's campaign, if it has one.
    pub(super) fn add_up(&mut self, row: HistoryRow<'_>) -> Result<(Period, u64), StoreError> {
        let (_, quarter, day, people, bots, visitors, values) = row;
        let period = match quarter.map(Quarter::new) {
            Some(quarter) => Period::Quarter(quarter.ok_or(StoreError::Corrupt { what: "the time of clicks" })?),
            None => Period::Day(valid_day(day)?),
        };
        let (sum, values) = (self.periods.entry(period).or_default(), values.unwrap_or_default());
        let destination = self.query.destination_of_values(period);
        let (tally, wanted) = if let Some(campaign) = &self.query.campaign {
            let wants_sources = self.query.kind.is_none() && destination != Destination::Nowhere;
            let (people, sources) = Values::stored_campaign(values, campaign, wants_sources);
            if sources.is_of_cut_campaign() {
                sum.values.mark_campaign_as_cut();
            }
            (Tally::of_people(people), Cow::Owned(sources.to_bytes()))
        } else {
            let wanted = self.query.kind.map_or(values, |kind| Values::stored_of_kind(values, kind));
            let tally = Tally { people: number(people)?, bots: number(bots)?, ..Tally::from_stored(visitors, None) };
            (tally, Cow::Borrowed(wanted))
        };
        match (destination, period) {
            (Destination::Sum, _) => self.values.add(&wanted),
            (Destination::Period, Period::Day(_)) => sum.values.merge_stored(&wanted, MAX_REPORTED),
            (Destination::Period, Period::Quarter(_)) => sum.values.merge_stored(&wanted, MAX_STORED),
            (Destination::Nowhere, _) => {}
        }
        sum.merge(&tally);
        Ok((period, tally.people))
    }

    /// The clicks of all rows.
    pub fn finish(self) -> History {
        let (by_subject, values) = (Subject::with_clicks(self.by_subject), self.values.finish());
        let mut history = History { by_subject, values, ..History::default() };
        for (period, tally) in self.periods {
            match period {
                Period::Day(day) => history.days.push((day, tally)),
                Period::Quarter(quarter) => history.quarters.push((quarter, tally)),
            }
        }
        history
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::links::statistics::calendar::Interval;
    use crate::links::statistics::figures::Figures;
    use crate::values::time_zone;

    fn calendar(zone: &str, days: u16, interval: Interval) -> Calendar {
        Calendar::new(&time_zone::find(zone).unwrap(), "2026-10-27".parse().unwrap(), days, interval).unwrap()
    }

    /// What a store would read if somebody clicked in two of three quarter hours. Some clicks have no time.
    fn history(query: &HistoryQuery) -> History {
        let mut history = query.builder();
        for day in query.first.0..=query.last.0 {
            let mut all = Tally::of_people(u64::from(day.unsigned_abs() % 2));
            for quarter in (Day(day).start().0..Day(day).end().0).filter(|quarter| quarter % 3 != 0) {
                let mut one = Tally::of_people(1);
                one.visitors.insert(quarter.unsigned_abs() % 40);
                one.values.count(Kind::Country, "AT");
                one.values.count(Kind::UtmCampaign, format!("c{}", quarter % 4));
                one.values.count_source_of_campaign(&format!("c{}", quarter % 4), &format!("s{}", quarter % 5));
                all.merge(&one);
                for part in query.parts.iter().filter(|part| part.quarters.contains(&quarter)) {
                    let visitors = part.has_visitors.then(|| one.visitors.to_bytes());
                    let values = part.has_values.then(|| one.values.to_bytes());
                    history.add((1, Some(quarter), day, 1, 0, visitors.as_deref(), values.as_deref())).unwrap();
                }
            }
            let (visitors, values) = (all.visitors.to_bytes(), all.values.to_bytes());
            history.add((1, None, day, all.people.cast_signed(), 0, Some(&visitors), Some(&values))).unwrap();
        }
        history.finish()
    }

    fn figures(calendar: &Calendar, query: &HistoryQuery) -> Figures {
        let by_subject = history(&HistoryQuery { by_subject: Some(calendar.window()), ..query.clone() });
        let figures = Figures::new(calendar, &history(query));
        assert_eq!(Figures::new(calendar, &by_subject), figures);
        assert_eq!(by_subject.by_subject.values().sum::<u64>(), figures.total.people, "one subject has all clicks");
        figures
    }

    #[test]
    fn links_with_more_referrers_than_one_row_holds_keep_them_all() {
        let calendar = calendar("Europe/Berlin", 9, Interval::Day);
        let query = HistoryQuery::new(Vec::new(), &calendar, None, Depth::Overview);
        let query = HistoryQuery { by_subject: Some(calendar.window()), ..query };
        // A whole day, the last day with a quarter hour, and the last day without one.
        for (day, quarter) in
            [(query.first.0 + 3, None), (query.last.0, Some(query.last.noon().0)), (query.last.0, None)]
        {
            let mut history = query.builder();
            for link in 1..=1000 {
                let mut values = Values::default();
                values.count(Kind::Referrer, format!("site-{}.example", link % 500));
                for quarter in quarter.into_iter().map(Some).chain([None]) {
                    history.add((link, quarter, day, 1, 0, None, Some(&values.to_bytes()))).unwrap();
                }
            }
            let referrers = Figures::new(&calendar, &history.finish()).values.ranking(Kind::Referrer, 1000);
            assert_eq!((referrers.top.len(), referrers.others), (500, 0), "{day} {quarter:?}");
            assert!(referrers.top.iter().all(|(_, clicks)| *clicks == 2), "{day} {quarter:?}");
        }
    }

    #[test]
    fn the_quarter_hours_that_are_left_out_change_no_number() {
        let zones = ["UTC", "Europe/Berlin", "Asia/Kathmandu", "America/St_Johns", "Pacific/Kiritimati", "Etc/GMT+12"];
        let shapes =
            [(1, Interval::Day), (2, Interval::Hour), (4, Interval::Hour), (5, Interval::Day), (9, Interval::Week)];
        for (zone, (days, interval)) in zones.iter().flat_map(|zone| shapes.map(|shape| (zone, shape))) {
            let calendar = calendar(zone, days, interval);
            for campaign in [None, Some("c1")] {
                let query = |depth| HistoryQuery::new(Vec::new(), &calendar, campaign, depth);
                let full = query(Depth::Full);
                let every = QuarterRange { quarters: 0..i32::MAX, has_visitors: true, has_values: true };
                let expected = figures(&calendar, &HistoryQuery { parts: vec![every], window: None, ..full.clone() });
                assert_eq!(figures(&calendar, &full), expected, "{zone} {interval:?} {campaign:?}");
                for (depth, kind) in [(Depth::Overview, Kind::Country), (Depth::Comparison, Kind::UtmCampaign)] {
                    let numbers = |it: &Figures| {
                        let bars: Vec<u64> = it.intervals.iter().map(|counts| counts.people).collect();
                        (it.total, bars, it.values.ranking(kind, 9))
                    };
                    let is_of_one_day = |part: &QuarterRange| part.quarters.start / 96 == (part.quarters.end - 1) / 96;
                    assert!(query(depth).parts.iter().all(|it| it.has_visitors || it.has_values || is_of_one_day(it)));
                    let found = numbers(&figures(&calendar, &query(depth)));
                    assert_eq!(found, numbers(&expected), "{zone} {interval:?} {campaign:?} {depth:?}");
                }
            }
        }
    }

    #[test]
    fn an_overview_reads_only_the_hours_between_the_two_midnights_and_its_last_day() {
        let query = HistoryQuery::new(Vec::new(), &calendar("Africa/Lagos", 30, Interval::Day), None, Depth::Overview);
        assert_eq!(query.parts.iter().map(|part| part.quarters.len()).sum::<usize>(), 30 * 4 + 96);
    }
}
