//! Which clicks a report needs, and how a store adds up their rows. That takes a tally for each period, and only a
//! number for each subject.

use std::collections::BTreeMap;

use super::{number, valid_day};
use crate::domain::statistics::calendar::Calendar;
use crate::domain::statistics::period::{Day, Period, Quarter, Window};
use crate::domain::statistics::subject::Subject;
use crate::domain::statistics::tally::{History, Tally};
use crate::domain::statistics::values::{Kind, MAX_STORED, Values};
use crate::ports::link_store::StoreError;

/// Which clicks to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryQuery {
    /// The subjects whose clicks are added up.
    pub subjects: Vec<Subject>,
    /// The first day.
    pub first: Day,
    /// The last day.
    pub last: Day,
    /// The days of which the quarter hours are needed as well. Without a campaign, their values are needed only on the
    /// first and last day.
    pub parts: Vec<Day>,
    /// Only the clicks with this `utm_campaign`. Nothing but their number is known.
    pub campaign: Option<String>,
    /// The days in which the clicks are also added up for each subject.
    pub window: Option<Window>,
}

/// A row of (subject, quarter hour, day, clicks by people, requests by programs, visitors, values). The row of a whole
/// day has no quarter hour.
pub type HistoryRow<'a> = (i64, Option<i32>, i32, i64, i64, Option<&'a [u8]>, Option<&'a [u8]>);

/// The rows that were read so far.
#[derive(Debug)]
pub struct HistorySums<'a> {
    query: &'a HistoryQuery,
    periods: BTreeMap<Period, Tally>,
    by_subject: BTreeMap<i64, i64>,
}

impl HistoryQuery {
    /// The whole days from `first` to `last`.
    pub const fn of_days(subjects: Vec<Subject>, first: Day, last: Day) -> Self {
        Self { subjects, first, last, parts: Vec::new(), campaign: None, window: None }
    }

    /// What is needed for a report with these intervals.
    pub fn new(subjects: Vec<Subject>, calendar: &Calendar, campaign: Option<&str>) -> Self {
        let parts: Vec<Day> = calendar.days().filter(|day| calendar.position_of_day(*day).is_none()).collect();
        let mut days = calendar.days();
        let first = days.next().unwrap_or(Day(0));
        let (campaign, window) = (campaign.map(str::to_owned), Some(calendar.window()));
        Self { subjects, first, last: days.next_back().unwrap_or(first), parts, campaign, window }
    }

    /// Begins to add up its rows.
    pub const fn sums(&self) -> HistorySums<'_> {
        HistorySums { query: self, periods: BTreeMap::new(), by_subject: BTreeMap::new() }
    }
}

impl HistorySums<'_> {
    /// Adds a row, in any order. Damaged visitors and values are left out.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] if a number is invalid.
    pub fn add(
        &mut self,
        (subject, quarter, day, people, bots, visitors, values): HistoryRow<'_>,
    ) -> Result<(), StoreError> {
        let period = match quarter.map(Quarter::new) {
            Some(quarter) => Period::Quarter(quarter.ok_or(StoreError::Corrupt { what: "the time of clicks" })?),
            None => Period::Day(valid_day(day)?),
        };
        let (sum, values) = (self.periods.entry(period).or_default(), values.unwrap_or_default());
        let tally = if let Some(campaign) = &self.query.campaign {
            Tally::of_people(Values::stored_clicks_with(values, Kind::UtmCampaign, campaign))
        } else {
            sum.values.merge_stored(values, MAX_STORED);
            Tally { people: number(people)?, bots: number(bots)?, ..Tally::from_stored(visitors, None) }
        };
        sum.merge(&tally);
        if let Some(sign) = self.query.window.map(|window| window.sign(period)).filter(|sign| *sign != 0) {
            *self.by_subject.entry(subject).or_default() += sign * tally.people.cast_signed();
        }
        Ok(())
    }

    /// The clicks of all rows.
    pub fn finish(self) -> History {
        let valid = |(subject, clicks)| Some((Subject::from_number(subject)?, u64::try_from(clicks).ok()?));
        let mut history =
            History { by_subject: self.by_subject.into_iter().filter_map(valid).collect(), ..History::default() };
        for (period, tally) in self.periods {
            match period {
                Period::Day(day) => history.days.push((day, tally)),
                Period::Quarter(quarter) => history.quarters.push((quarter, tally)),
            }
        }
        history
    }
}
