//! The periods in which clicks are counted: days in UTC, and quarter hours. The days of every time zone begin with a
//! quarter hour.

use std::fmt;
use std::ops::Range;

use crate::values::timestamp::UnixMs;

const QUARTER_MS: i64 = 15 * 60 * 1000;
const QUARTERS_A_DAY: i32 = 96;
/// The quarter hour in which noon begins.
const NOON: i32 = QUARTERS_A_DAY / 2;

/// A day, as the number of days since 1970-01-01 in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Day(pub i32);

/// A quarter hour, as the number of quarter hours since 1970-01-01T00:00:00Z.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Quarter(pub i32);

/// When clicks happened, as precisely as it is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Period {
    /// At some time of this day.
    Day(Day),
    /// In this quarter hour.
    Quarter(Quarter),
}

/// A range of days in some time zone. Its clicks are the sum of the daily UTC rows with the same dates, corrected at
/// each end by the quarter hours between local and UTC midnight. So counting reads hardly more than one row a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// The first date.
    pub first: Day,
    /// The last date whose noon is included. In a window that ends on its first morning, it is before `first`.
    pub last: Day,
    /// The first quarter hour.
    pub start: Quarter,
    /// The quarter hour after the last one.
    pub end: Quarter,
}

impl Window {
    /// These days in UTC.
    pub const fn in_utc(first: Day, last: Day) -> Self {
        Self { first, last, start: first.start(), end: last.end() }
    }

    /// The quarter hours between local midnight and UTC midnight, at the window's start and at its end.
    pub fn edges(self) -> [Range<i32>; 2] {
        [(self.start, self.first.start()), (self.end, self.last.end())]
            .map(|(local, utc)| local.0.min(utc.0)..local.0.max(utc.0))
    }

    /// Whether a report on this window always includes the values (referrers and so on) of `period`'s row. Reports use
    /// the daily rows of UTC days that lie wholly in the window, and the quarter-hour rows of the other days.
    pub(crate) fn always_has_values_of(self, period: Period) -> bool {
        let is_whole = self.start <= period.day().start() && period.day().end() <= self.end;
        match period {
            Period::Day(day) => is_whole && (self.first..=self.last).contains(&day),
            Period::Quarter(quarter) => !is_whole && (self.start..self.end).contains(&quarter),
        }
    }

    /// How the row of `period` enters this window's total: added (1), subtracted (-1) or left out (0). Quarter-hour
    /// rows correct the daily UTC rows for the time zone.
    pub fn sign(self, period: Period) -> i64 {
        let of_date = i64::from((self.first..=self.last).contains(&period.day()));
        match period {
            Period::Day(_) => of_date,
            Period::Quarter(quarter) => i64::from((self.start..self.end).contains(&quarter)) - of_date,
        }
    }
}

impl Day {
    /// The day of a point in time.
    pub fn of(moment: UnixMs) -> Self {
        Quarter::of(moment).day()
    }

    /// The day that is `days` days earlier, but not before 1970-01-01.
    #[must_use]
    pub const fn back(self, days: u16) -> Self {
        let earlier = self.0 - days as i32;
        Self(if earlier < 0 { 0 } else { earlier })
    }

    /// The day with this number; `None` before 1970 or after 9999.
    pub fn new(number: i32) -> Option<Self> {
        UnixMs::new(i64::from(number) * i64::from(QUARTERS_A_DAY) * QUARTER_MS).ok().map(Self::of)
    }

    /// The start of the day in UTC.
    pub fn midnight(self) -> UnixMs {
        UnixMs::new(i64::from(self.start().0) * QUARTER_MS).unwrap_or(UnixMs::MAX)
    }

    /// The day's first quarter hour.
    pub const fn start(self) -> Quarter {
        Quarter(self.0 * QUARTERS_A_DAY)
    }

    /// The first quarter hour of the next day.
    pub const fn end(self) -> Quarter {
        Quarter((self.0 + 1) * QUARTERS_A_DAY)
    }

    /// The quarter hour that begins at noon.
    pub const fn noon(self) -> Quarter {
        Quarter(self.0 * QUARTERS_A_DAY + NOON)
    }
}

impl Quarter {
    /// The quarter hour of a point in time.
    ///
    /// # Panics
    /// Never, because times end with the year 9999.
    pub fn of(moment: UnixMs) -> Self {
        Self(i32::try_from(moment.get() / QUARTER_MS).expect("the year 9999 ends before quarter hour 2^31"))
    }

    /// The quarter hour with this number; `None` before 1970 or after 9999.
    pub fn new(number: i32) -> Option<Self> {
        UnixMs::new(i64::from(number) * QUARTER_MS).ok().map(Self::of)
    }

    /// The UTC day that contains this quarter hour.
    pub const fn day(self) -> Day {
        Day(self.0.div_euclid(QUARTERS_A_DAY))
    }
}

impl Period {
    /// The UTC day that contains this period.
    pub const fn day(self) -> Day {
        match self {
            Self::Day(day) => day,
            Self::Quarter(quarter) => quarter.day(),
        }
    }
}

/// Formatted like `2026-11-25`.
impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let start = self.midnight().to_string();
        f.write_str(start.split('T').next().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_begins_at_midnight_utc_and_is_shown_as_a_date() {
        let day = |text: &str| Day::of(text.parse().unwrap());
        assert_eq!(day("2026-11-25T00:00:00Z").to_string(), "2026-11-25");
        assert_eq!(day("2026-11-25T23:59:59.999Z").to_string(), "2026-11-25");
        assert_eq!(day("2026-11-26T00:30:00+01:00").to_string(), "2026-11-25");
        assert_eq!(day("2026-03-01T12:00:00Z").back(1).to_string(), "2026-02-28");
        assert_eq!(Day(3).back(9), Day(0));
        assert_eq!((Day::of(UnixMs::MAX).to_string().as_str(), Day::new(-1)), ("9999-12-31", None));
        assert_eq!((Day::new(0), Day::new(2_932_896), Day::new(2_932_897)), (Some(Day(0)), Some(Day(2_932_896)), None));
    }

    #[test]
    fn a_quarter_hour_belongs_to_one_day() {
        let quarter = |text: &str| Quarter::of(text.parse().unwrap());
        let (first, last) = (quarter("2026-11-25T00:14:59.999Z"), quarter("2026-11-25T23:45:00Z"));
        assert_eq!((first, last.0 + 1), (first.day().start(), first.day().end().0));
        assert_eq!(last.day().noon(), quarter("2026-11-25T12:00:00Z"));
        assert_eq!((Quarter::new(-1), Quarter::new(last.0), Quarter::new(i32::MAX)), (None, Some(last), None));
    }
}
