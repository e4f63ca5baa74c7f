//! Divides a range of days into hours, days, weeks or months, as people in a time zone see them.

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp, TimestampRound, Unit, ZonedDateTime};

use super::period::{Day, Quarter, Window};
use crate::values::timestamp::UnixMs;

const EPOCH: Date = Date::constant(1970, 1, 1);
/// The longest range: ten years.
pub const MAX_DAYS: u16 = 3660;
/// The longest range, in days, that can be divided into hours (744 hours).
pub const MAX_DAYS_BY_HOUR: u16 = 31;

/// The length of an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interval {
    Hour,
    /// A day. It can have 23 or 25 hours when the clocks change.
    Day,
    /// A week. It begins on Monday.
    Week,
    Month,
}

impl Interval {
    /// All intervals, the shortest first.
    pub const ALL: [Self; 4] = [Self::Hour, Self::Day, Self::Week, Self::Month];

    /// The name in requests and tables.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Hour => "hour",
            Self::Day => "day",
            Self::Week => "week",
            Self::Month => "month",
        }
    }

    /// The first day of the interval in which `date` is.
    fn first_day(self, date: Date) -> Option<Date> {
        match self {
            Self::Hour | Self::Day => Some(date),
            Self::Week => date.checked_sub(Span::new().days(date.weekday().to_monday_zero_offset())).ok(),
            Self::Month => Some(date.first_of_month()),
        }
    }
}

/// A range of days in a time zone, divided into consecutive intervals.
#[derive(Clone, Debug)]
pub struct Calendar {
    /// The beginning of each interval, and the end of the last one.
    bounds: Vec<ZonedDateTime>,
    quarters: Vec<Quarter>,
    /// Whether the intervals are hours.
    pub(super) is_hourly: bool,
}

impl Calendar {
    /// The `days` days until `last`, divided into intervals. The range begins with a whole week or month, so it can have
    /// more days. `None` if it doesn't lie between the years 1970 and 9999.
    pub fn new(zone: &TimeZone, last: Date, days: u16, interval: Interval) -> Option<Self> {
        let first = last.checked_sub(Span::new().days(i64::from(days.max(1)) - 1)).ok()?;
        Self::between(zone, interval.first_day(first)?, last, interval)
    }

    /// Exactly the days from `first` to `last`, so the first and the last interval can be shorter than the others.
    pub fn between(zone: &TimeZone, first: Date, last: Date, interval: Interval) -> Option<Self> {
        let midnight = |date: Date| date.to_zoned_datetime(zone.clone()).ok();
        let (mut start, end) = (midnight(first)?, midnight(last.tomorrow().ok()?)?);
        let mut bounds = Vec::new();
        while start < end {
            let after = |span: Span| midnight(interval.first_day(start.date())?.checked_add(span).ok()?);
            let next = match interval {
                Interval::Hour => start.checked_add(SignedDuration::from_hours(1)).ok()?,
                Interval::Day => after(Span::new().days(1))?,
                Interval::Week => after(Span::new().days(7))?,
                Interval::Month => after(Span::new().months(1))?,
            };
            bounds.push(std::mem::replace(&mut start, next));
        }
        bounds.push(end);
        Some(Self { is_hourly: interval == Interval::Hour, ..Self::with_bounds(bounds)? })
    }

    fn with_bounds(bounds: Vec<ZonedDateTime>) -> Option<Self> {
        let quarters = bounds.iter().map(quarter).collect::<Option<_>>()?;
        (bounds.len() > 1).then_some(Self { bounds, quarters, is_hourly: false })
    }

    /// This calendar's whole range as a single interval.
    #[must_use]
    pub fn whole(&self) -> Self {
        let ends = [0, self.len()];
        Self {
            bounds: ends.map(|at| self.bounds[at].clone()).into(),
            quarters: ends.map(|at| self.quarters[at]).into(),
            is_hourly: false,
        }
    }

    /// The previous period for comparisons, as one interval: the same number of days, right before this range. If this
    /// range hasn't ended at `now`, the previous period is cut at the same point, to the nearest quarter hour. So on
    /// Monday at 9:00, a week so far is compared with the week before, until Monday at 9:00.
    ///
    /// `None` if the previous period is empty, or would begin before 1970.
    pub fn before(&self, now: UnixMs) -> Option<Self> {
        let (start, length) = (&self.bounds[0], self.end().date() - self.first_date());
        let earlier = |moment: &ZonedDateTime| {
            moment.datetime().checked_sub(length).ok()?.to_zoned_datetime(start.time_zone().clone()).ok()
        };
        let nearest = TimestampRound::new().smallest(Unit::Minute).increment(15);
        let now = Timestamp::from_millisecond(now.get())
            .ok()?
            .round(nearest)
            .ok()?
            .to_zoned_datetime(start.time_zone().clone());
        let first = self.first_date().checked_sub(length).ok()?.to_zoned_datetime(start.time_zone().clone()).ok()?;
        let end = if now < *self.end() { earlier(&now)? } else { start.clone() };
        (first < end).then(|| Self::with_bounds(vec![first, end]))?
    }

    pub fn first_date(&self) -> Date {
        self.bounds[0].date()
    }

    pub fn last_date(&self) -> Date {
        self.end().saturating_sub(SignedDuration::from_secs(1)).date()
    }

    /// Whether the range ends before its last day does.
    pub fn ends_early(&self) -> bool {
        self.last_date() == self.end().date()
    }

    /// The whole range.
    pub fn window(&self) -> Window {
        let [first, last] = [self.first_date(), self.last_date()].map(|date| Day((date - EPOCH).get_days()));
        let last = if self.position_of_date(last).is_some() { last } else { Day(last.0 - 1) };
        Window { first, last, start: self.quarters[0], end: self.quarters[self.len()] }
    }

    /// The beginning of each interval.
    pub fn starts(&self) -> &[ZonedDateTime] {
        &self.bounds[..self.len()]
    }

    /// The end of the last interval.
    pub fn end(&self) -> &ZonedDateTime {
        &self.bounds[self.len()]
    }

    /// The number of intervals.
    #[expect(clippy::len_without_is_empty, reason = "there is always an interval")]
    pub const fn len(&self) -> usize {
        self.bounds.len() - 1
    }

    /// The interval to which a quarter hour belongs, if any.
    pub fn position(&self, quarter: Quarter) -> Option<usize> {
        let at = self.quarters.partition_point(|bound| *bound <= quarter).checked_sub(1)?;
        (at < self.len()).then_some(at)
    }

    /// The index of the interval that contains this whole UTC day. `None` if no single interval does.
    pub fn position_of_day(&self, day: Day) -> Option<usize> {
        let first = self.position(day.start())?;
        (self.quarters[first + 1] >= day.end()).then_some(first)
    }

    /// The interval that has the noon of this date, in the calendar's time zone.
    pub(crate) fn position_of_date(&self, day: Day) -> Option<usize> {
        let noon = EPOCH.checked_add(Span::new().days(day.0)).ok()?.at(12, 0, 0, 0);
        self.position(quarter(&noon.to_zoned_datetime(self.end().time_zone().clone()).ok()?)?)
    }

    /// The date on which each interval begins, in the calendar's time zone.
    pub fn dates(&self) -> impl DoubleEndedIterator<Item = Day> + ExactSizeIterator {
        self.starts().iter().map(|start| Day((start.date() - EPOCH).get_days()))
    }

    /// The UTC days that overlap the range, or whose date has its local noon in the range. In time zones far in the
    /// east, a range can end after its last noon, but before that date begins in UTC.
    pub fn days(&self) -> impl DoubleEndedIterator<Item = Day> + use<> {
        let (first, end) = (self.quarters[0], self.quarters[self.len()]);
        (first.day().0..=Quarter(end.0 - 1).day().max(self.window().last).0).map(Day)
    }
}

fn quarter(moment: &ZonedDateTime) -> Option<Quarter> {
    UnixMs::new(moment.timestamp().as_millisecond()).ok().map(Quarter::of)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::time_zone;

    fn calendar(zone: &str, last: &str, days: u16, interval: Interval) -> Calendar {
        Calendar::new(&time_zone::find(zone).unwrap(), last.parse().unwrap(), days, interval).unwrap()
    }

    fn lengths(calendar: &Calendar) -> Vec<i32> {
        calendar.quarters.windows(2).map(|pair| pair[1].0 - pair[0].0).collect()
    }

    fn starts(calendar: &Calendar) -> Vec<String> {
        let shown = calendar.starts().iter().map(|start| start.strftime("%a %d %H:%M %:z").to_string());
        shown.collect()
    }

    #[test]
    fn days_begin_at_local_midnight_and_are_shorter_or_longer_when_the_clocks_change() {
        let berlin = calendar("Europe/Berlin", "2026-03-30", 3, Interval::Day);
        assert_eq!(starts(&berlin), ["Sat 28 00:00 +01:00", "Sun 29 00:00 +01:00", "Mon 30 00:00 +02:00"]);
        assert_eq!(lengths(&berlin), [96, 92, 96]);
        assert_eq!(lengths(&calendar("America/New_York", "2026-11-01", 1, Interval::Day)), [100]);
        assert_eq!(lengths(&calendar("Australia/Lord_Howe", "2026-04-05", 1, Interval::Day)), [98]);
        assert_eq!(starts(&calendar("Asia/Kathmandu", "2026-11-01", 1, Interval::Day)), ["Sun 01 00:00 +05:45"]);
        // The clocks change at midnight, so the day begins at 1:00.
        assert_eq!(starts(&calendar("America/Havana", "2026-03-08", 1, Interval::Day)), ["Sun 08 01:00 -04:00"]);
    }

    #[test]
    fn a_day_has_as_many_hours_as_people_live_through() {
        assert_eq!(calendar("Europe/Berlin", "2026-03-29", 1, Interval::Hour).len(), 23);
        let long = calendar("Europe/Berlin", "2026-10-25", 1, Interval::Hour);
        assert_eq!(starts(&long)[2..4], ["Sun 25 02:00 +02:00", "Sun 25 02:00 +01:00"]);
        assert_eq!((long.len(), lengths(&long)), (25, vec![4; 25]));
        assert_eq!(lengths(&calendar("Australia/Lord_Howe", "2026-04-05", 1, Interval::Hour)).last(), Some(&2));
    }

    #[test]
    fn weeks_begin_on_monday_and_the_last_one_ends_with_the_range() {
        let weeks = calendar("UTC", "2026-11-25", 8, Interval::Week);
        assert_eq!(starts(&weeks), ["Mon 16 00:00 +00:00", "Mon 23 00:00 +00:00"]);
        assert_eq!(lengths(&weeks), [7 * 96, 3 * 96]);
        assert_eq!(weeks.end().date().to_string(), "2026-11-26");
    }

    #[test]
    fn a_range_between_two_dates_has_no_other_days_and_the_one_before_has_as_many() {
        let (zone, date) = (time_zone::find("Europe/Berlin").unwrap(), |text: &str| text.parse::<Date>().unwrap());
        let months = Calendar::between(&zone, date("2026-01-30"), date("2026-03-02"), Interval::Month).unwrap();
        assert_eq!(lengths(&months), [2 * 96, 28 * 96, 2 * 96]);
        let before = months.before("2030-01-01T00:00:00Z".parse().unwrap()).unwrap();
        assert_eq!(
            (before.first_date(), before.last_date(), before.len()),
            (date("2025-12-29"), date("2026-01-29"), 1)
        );
        assert_eq!(calendar("UTC", "2026-03-02", 3, Interval::Month).first_date(), date("2026-02-01"));
        assert!(Calendar::between(&zone, date("2026-03-02"), date("2026-03-01"), Interval::Day).is_none());
    }

    #[test]
    fn days_that_have_not_ended_are_compared_with_the_same_part_of_the_earlier_ones() {
        let before = |days: u16, now: &str| {
            let before = calendar("Europe/Berlin", "2026-10-26", days, Interval::Day).before(now.parse().unwrap())?;
            Some(format!("{} to {}", starts(&before)[0], before.end().strftime("%a %d %H:%M %:z")))
        };
        let expected = |text: &str| Some(text.to_owned());
        // The clocks were set back on Sunday.
        assert_eq!(before(1, "2026-10-26T09:07:00+01:00"), expected("Sun 25 00:00 +02:00 to Sun 25 09:00 +01:00"));
        assert_eq!(before(7, "2026-10-26T09:08:00+01:00"), expected("Tue 13 00:00 +02:00 to Mon 19 09:15 +02:00"));
        assert_eq!(before(7, "2026-10-21T18:00:00+02:00"), expected("Tue 13 00:00 +02:00 to Wed 14 18:00 +02:00"));
        assert_eq!(before(1, "2026-10-26T23:59:00+01:00"), expected("Sun 25 00:00 +02:00 to Mon 26 00:00 +01:00"));
        assert_eq!([before(1, "2026-10-26T00:05:00+01:00"), before(1, "2026-10-20T12:00:00+02:00")], [None, None]);
    }

    #[test]
    fn a_day_of_utc_belongs_to_an_interval_only_if_all_of_it_does() {
        let [utc, berlin] = ["UTC", "Europe/Berlin"].map(|zone| calendar(zone, "2026-11-25", 2, Interval::Day));
        let days: Vec<Day> = berlin.days().collect();
        assert_eq!(days.iter().map(Day::to_string).collect::<Vec<_>>(), ["2026-11-23", "2026-11-24", "2026-11-25"]);
        assert_eq!(days.iter().map(|day| utc.position_of_day(*day)).collect::<Vec<_>>(), [None, Some(0), Some(1)]);
        assert!(days.iter().all(|day| berlin.position_of_day(*day).is_none()));
        let noons: Vec<_> = days.iter().map(|day| berlin.position(day.noon())).collect();
        assert_eq!(noons, [None, Some(0), Some(1)]);
        let week = calendar("Europe/Berlin", "2026-11-29", 7, Interval::Week);
        assert_eq!(week.days().filter(|day| week.position_of_day(*day).is_some()).count(), 6);
    }

    #[test]
    fn a_range_before_1970_is_refused() {
        let calendar = |last: &str| Calendar::new(&TimeZone::UTC, last.parse().unwrap(), 10, Interval::Day);
        assert!(
            calendar("1970-01-10").is_some() && calendar("1970-01-09").is_none() && calendar("9999-12-31").is_none()
        );
    }
}
