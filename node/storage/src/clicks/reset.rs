//! Resets a link's statistics: turns its deleted rows into batches that subtract its clicks from the sums of its
//! groups, such as its tags and owner.
//!
//! Once a link has changed owner, its clicks are also counted for each owner ([`Subject::while_owned_by`]). So each
//! later owner loses what was counted for it, and the first owner loses the rest.

use std::collections::BTreeSet;

use stint_model::domain::access::OwnerId;
use stint_model::domain::statistics::count::{Count, Groups};
use stint_model::domain::statistics::period::{Day, Period, Quarter};
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::Tally;
use stint_model::domain::statistics::visitors::Visitors;
use stint_model::ports::click_store::Reset;

use super::queue::{NewBatch, subtraction};
use super::rows::{Tallies, TallyRow};

/// Selects the former owners of the link `$1`, oldest first.
pub(crate) const FORMER_OWNERS: &str = "SELECT version, owner_id FROM former_owners WHERE key = $1 ORDER BY version";
/// The batch size for subtractions. Each count changes up to three rows of statistics.
const COUNTS_PER_BATCH: usize = 100;

/// The owners that a link has had.
pub(crate) struct Owners<'a> {
    reset: &'a Reset,
    first: OwnerId,
    later: BTreeSet<OwnerId>,
    /// The day of the last hand-over by a release that didn't record owners. Clicks up to that day can't be attributed
    /// to an owner.
    unknown_until: Option<Day>,
}

impl<'a> Owners<'a> {
    pub(crate) fn new(reset: &'a Reset, former: &[(i64, i64)]) -> Self {
        let first = former.first().map_or(reset.owner, |(_, owner)| OwnerId(*owner));
        let all = former.iter().map(|(_, owner)| OwnerId(*owner)).chain([reset.owner]);
        let recorded_after = former.first().map_or(i64::MAX, |(version, _)| *version);
        let unrecorded = reset.hand_overs.iter().rfind(|(version, _)| *version <= recorded_after);
        Self {
            reset,
            first,
            later: all.filter(|owner| *owner != first).collect(),
            unknown_until: unrecorded.map(|(_, at)| Day::of(*at)),
        }
    }

    /// Which statistics a reset deletes: the link's own, and its separate counts for each owner that it has had.
    pub(crate) fn subjects(&self) -> Vec<Subject> {
        let link = Subject::link(self.reset.link);
        self.later.iter().chain([&self.first]).map(|owner| link.while_owned_by(*owner)).chain([link]).collect()
    }

    /// The batches that subtract a link's deleted rows from its groups. Days are queued before quarter hours, because
    /// days also correct the totals.
    pub(crate) fn subtractions(&self, days: Vec<TallyRow>, quarters: Vec<TallyRow>) -> Vec<NewBatch> {
        let days = self.counts(days, |day| Period::Day(Day(day)));
        let mut counts = days.chain(self.counts(quarters, |quarter| Period::Quarter(Quarter(quarter))));
        let next = || Some(counts.by_ref().take(COUNTS_PER_BATCH).collect::<Vec<_>>()).filter(|some| !some.is_empty());
        std::iter::from_fn(next).map(|some| subtraction(self.reset.owner, &some)).collect()
    }

    fn counts(&self, rows: Vec<TallyRow>, period_of: fn(i32) -> Period) -> impl Iterator<Item = Count> {
        let link = Subject::link(self.reset.link);
        let (own, shares): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.key == link.number());
        let mut shares: Tallies =
            shares.iter().filter_map(|row| Some(((Subject::from_number(row.key)?, row.period), row.tally()))).collect();
        own.into_iter().flat_map(move |row| {
            let period = period_of(row.period);
            let mut rest = row.tally();
            let mut counts = vec![self.count(None, period, rest.clone())];
            for owner in &self.later {
                let share = shares.remove(&(link.while_owned_by(*owner), row.period)).unwrap_or_default();
                rest.subtract(&share);
                counts.push(self.count(Some(*owner), period, share));
            }
            if Some(period.day()) > self.unknown_until {
                counts.push(self.count(Some(self.first), period, rest));
            }
            counts.into_iter().filter(Count::is_possible)
        })
    }

    /// What to subtract from the sums of an owner, or from the sums of all links if `owner` is `None`. Visitors can't
    /// be subtracted.
    fn count(&self, owner: Option<OwnerId>, period: Period, tally: Tally) -> Count {
        let mut others = vec![Subject::links_of(owner), Subject::domain(owner, self.reset.domain)];
        others.extend(self.reset.domain.map(|_| Subject::further_domains(owner)));
        let tally = Tally { visitors: Visitors::default(), ..tally };
        Count { subject: Subject::link(self.reset.link), period, tally, groups: Groups { owner: None, others } }
    }
}
