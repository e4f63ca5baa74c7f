//! Which clicks a report needs, and how a store adds up their rows. That takes memory for each period, but not for each
//! subject.

use std::collections::BTreeMap;

use super::{number, valid_day};
use crate::domain::statistics::calendar::Calendar;
use crate::domain::statistics::period::{Day, Period, Quarter, Window};
use crate::domain::statistics::subject::Subject;
use crate::domain::statistics::tally::{History, Tally};
use crate::domain::statistics::values::Kind;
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
    /// Only the clicks with this `utm_campaign`, and the days in which they are added up for each subject. Nothing but
    /// their number is known.
    pub campaign: Option<(String, Window)>,
}

/// A row of (subject, quarter hour, day, clicks by people, requests by programs, visitors, values). The row of a whole
/// day has no quarter hour.
pub type HistoryRow = (i64, Option<i32>, i32, i64, i64, Option<Vec<u8>>, Option<Vec<u8>>);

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
        Self { subjects, first, last, parts: Vec::new(), campaign: None }
    }

    /// What is needed for a report with these intervals.
    pub fn new(subjects: Vec<Subject>, calendar: &Calendar, campaign: Option<&str>) -> Self {
        let parts: Vec<Day> = calendar.days().filter(|day| calendar.position_of_day(*day).is_none()).collect();
        let mut days = calendar.days();
        let first = days.next().unwrap_or(Day(0));
        let campaign = campaign.map(|name| (name.to_owned(), calendar.window()));
        Self { subjects, first, last: days.next_back().unwrap_or(first), parts, campaign }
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
        (subject, quarter, day, people, bots, visitors, values): HistoryRow,
    ) -> Result<(), StoreError> {
        let period = match quarter.map(Quarter::new) {
            Some(quarter) => Period::Quarter(quarter.ok_or(StoreError::Corrupt { what: "the time of clicks" })?),
            None => Period::Day(valid_day(day)?),
        };
        let mut tally = Tally::from_stored(visitors.as_deref(), values.as_deref());
        (tally.people, tally.bots) = (number(people)?, number(bots)?);
        if let Some((campaign, window)) = &self.query.campaign {
            tally = Tally::of_people(tally.values.clicks_with(Kind::UtmCampaign, campaign));
            *self.by_subject.entry(subject).or_default() += window.sign(period) * tally.people.cast_signed();
        }
        self.periods.entry(period).and_modify(|sum| sum.merge(&tally)).or_insert(tally);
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
