//! Adds up a few days at a time: first the newest, then the older ones. Each step leaves sums that can be read, and any
//! node can take the next one. If two take the same, only the first is stored.

use std::collections::{BTreeMap, HashMap};

use stint_model::domain::statistics::period::{Day, QUARTERS_KEPT};
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::values::Kind;
use stint_model::ports::click_store::{HistoryQuery, HistoryRow, Part, Summing};

use super::by_link::ByLink;
use super::{ClickStatements, Summed, decoded, encoded, stored_state};
use crate::click_sums::{Sums, numbers};
use crate::portable::{Value, number};

/// How many days a step has at most.
const MAX_DAYS: u16 = 16;
/// How many days of links a step has if they have quarter hours, up to 96 each.
const LINK_DAYS: usize = 1000;
/// Sums that ended longer ago begin again, because their marks take a row for each link and day since then.
const MAX_AGE: u16 = 31;

/// Some days that were added up, and are ready to be stored.
#[derive(Debug)]
pub(crate) struct Step {
    sums: Subject,
    /// The stored state on which it builds.
    before: Option<Vec<u8>>,
    /// Whether the stored sums are replaced.
    begins: bool,
    after: Summed,
    /// For each day, the clicks of each link.
    by_link: BTreeMap<i32, ByLink>,
    /// The rows for the days and quarter hours.
    pub(crate) tallies: Sums,
}

impl Step {
    /// Reads the next step, unless there is none. `db` must be in a snapshot.
    pub(crate) async fn next(db: &mut dyn ClickStatements, work: &Summing) -> sqlx::Result<Option<Self>> {
        let (before, links) = (stored_state(db, work.sums).await?, numbers(&work.links));
        let held = before.as_ref().and_then(|state| decoded::<Summed>(state).ok());
        let fitting = match held.filter(|held| held.last >= work.last.back(MAX_AGE).0) {
            Some(held) => {
                let marks = db.marks(&links, Day(held.last)).await?;
                held.with_links(marks)
            }
            None => None,
        };
        let (begins, last) = (fitting.is_none(), work.last.0);
        let after = match fitting {
            Some(summed) if summed.first == 0 && summed.last >= last => return Ok(None),
            Some(summed) => summed,
            None if work.may_begin => {
                Summed { first: last + 1, last, lacks_campaigns: false, links: db.marks(&links, work.last).await? }
            }
            None => return Ok(None),
        };
        let (by_link, tallies) = (BTreeMap::new(), Sums::default());
        let mut step = Self { sums: work.sums, before, begins, after, by_link, tallies };
        if step.after.last < last {
            let first = Day(step.after.last + 1);
            let end = Day(last.min(first.0 + i32::from(days_at_once(work, first)) - 1));
            let marks: HashMap<i64, i64> = db.marks(&links, end).await?.into_iter().collect();
            step.after.links.iter_mut().for_each(|(link, mark)| *mark = marks.get(link).copied().unwrap_or(0));
            step.after.last = end.0;
            step.add(db, work, first, end).await?;
        } else if let Some(end) = db.day_before(&links, Day(step.after.first)).await?.map(Day) {
            let first = end.back(days_at_once(work, end) - 1);
            step.after.first = first.0;
            step.add(db, work, first, end).await?;
        } else {
            step.after.first = 0;
        }
        Ok(Some(step))
    }

    async fn add(&mut self, db: &mut dyn ClickStatements, work: &Summing, first: Day, last: Day) -> sqlx::Result<()> {
        let quarters = Part { quarters: first.start().0..last.end().0, has_visitors: true, has_values: true };
        let parts = work.needs_tallies.then_some(quarters).into_iter().collect();
        let query = HistoryQuery { parts, ..HistoryQuery::of_days(work.links.clone(), first, last) };
        let places: HashMap<i64, usize> = self.after.links.iter().map(|(link, _)| *link).zip(0..).collect();
        let mut all = query.sums();
        let mut take = |row: HistoryRow<'_>| {
            if let (link, None, day, people, .., values) = row
                && let Some(place) = places.get(&link)
            {
                self.by_link.entry(day).or_default().add(*place, people.unsigned_abs(), values.unwrap_or_default());
            }
            if work.needs_tallies { all.add(row) } else { Ok(()) }
        };
        db.rows(&query, &mut take).await?;
        let history = all.finish();
        self.after.lacks_campaigns |= self.by_link.values().any(ByLink::lacks_campaigns)
            || history.quarters.iter().any(|(_, tally)| tally.values.ranking(Kind::UtmCampaign, usize::MAX).others > 0);
        self.tallies.days = history.days.into_iter().map(|(day, tally)| ((self.sums, day.0), tally)).collect();
        self.tallies.quarters = history.quarters.into_iter().map(|(at, tally)| ((self.sums, at.0), tally)).collect();
        Ok(())
    }

    /// Stores all but the tallies, within a transaction. Returns false if another step was stored since this was read.
    pub(crate) async fn store(&self, db: &mut dyn ClickStatements) -> sqlx::Result<bool> {
        let (key, state) = (number(self.sums.number()), encoded(&self.after)?);
        let replace = "INSERT INTO summed_links AS held (key, day, state) VALUES ($1, $2, $3)
                       ON CONFLICT (key) DO UPDATE SET day = $2, state = $3 WHERE held.state = $4 RETURNING day, state";
        let [state, before] = [&state, self.before.as_deref().unwrap_or_default()].map(Value::Bytes);
        if db.portable(replace, &[key, number(self.after.last), state, before]).await?.is_empty() {
            return Ok(false);
        }
        if self.begins {
            db.portable("DELETE FROM click_days WHERE key = $1", &[key]).await?;
            db.portable("DELETE FROM click_quarters WHERE key = $1", &[key]).await?;
            db.portable("DELETE FROM summed_days WHERE key = $1", &[key]).await?;
        }
        for (day, clicks) in &self.by_link {
            clicks.store(db, self.sums, *day).await?;
        }
        Ok(true)
    }
}

impl Summed {
    /// The same sums for the links with these marks. `None` if one of its links is missing or has changed, or if a new
    /// one has clicks that it lacks.
    fn with_links(mut self, marks: Vec<(i64, i64)>) -> Option<Self> {
        let mut new: BTreeMap<i64, i64> = marks.into_iter().collect();
        let are_same = self.links.iter().all(|(link, mark)| new.remove(link) == Some(*mark));
        let fits = are_same && new.values().all(|mark| *mark == 0);
        self.links.extend(new);
        fits.then_some(self)
    }
}

/// How many days around `day` a step takes.
fn days_at_once(work: &Summing, day: Day) -> u16 {
    let has_quarters = work.needs_tallies && day >= work.last.back(QUARTERS_KEPT);
    let days = if has_quarters { LINK_DAYS / work.links.len().max(1) } else { usize::MAX };
    u16::try_from(days).unwrap_or(MAX_DAYS).clamp(1, MAX_DAYS)
}
