//! Adds up batches from the queue, so that each row of the statistics is written once.

use std::collections::{BTreeMap, HashMap};

use stint_model::domain::access::OwnerId;
use stint_model::domain::statistics::count::{Count, Groups};
use stint_model::domain::statistics::period::Period;
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::Tally;

use super::queue::{SUBTRACTION, counts};
use super::rows::Tallies;

/// What some batches add to the statistics. Nodes of all releases lock the rows of links first, in the order of keys.
#[derive(Debug, Default)]
pub(crate) struct Additions {
    /// The number of clicks by people, including those that a reset has discarded.
    pub(crate) clicks: u64,
    pub(crate) links: ByTable,
    pub(crate) groups: ByTable,
    /// What resets subtract from groups.
    pub(crate) removed: ByTable,
    /// The clicks of each link again, with the owner that it had at the time.
    by_owner: BTreeMap<Subject, Vec<(OwnerId, Period, Tally)>>,
}

/// What is added to each of the three tables.
#[derive(Debug, Default)]
pub(crate) struct ByTable {
    /// The clicks by people.
    pub(crate) totals: BTreeMap<Subject, u64>,
    pub(crate) days: Tallies,
    pub(crate) quarters: Tallies,
}

impl Additions {
    /// `batches` has the numbers and bytes of batches, and `resets` the rows of `click_resets`.
    pub(crate) async fn of(batches: Vec<(i64, Vec<u8>)>, resets: Vec<(i64, i64)>) -> sqlx::Result<Self> {
        // On a busy node, a task that shares its thread with redirects gets too little of it to keep up with them.
        let adding = tokio::task::spawn_blocking(move || Self::add_up(batches, &resets.into_iter().collect()));
        adding.await.map_err(|error| sqlx::Error::Decode(error.into()))?
    }

    fn add_up(batches: Vec<(i64, Vec<u8>)>, resets: &HashMap<i64, i64>) -> sqlx::Result<Self> {
        let mut additions = Self::default();
        // A link is in many batches, and many links have the same groups. Adding up in these two steps saves most
        // merges into large tallies.
        let mut by_link = BTreeMap::<(Subject, Period, Groups), Tally>::new();
        let mut by_groups = BTreeMap::<(Groups, Period), Tally>::new();
        for (id, bytes) in batches {
            for count in counts(id, &bytes)? {
                if bytes[0] == SUBTRACTION {
                    additions.remove(&count);
                    continue;
                }
                additions.clicks += count.clicks();
                let Count { subject, period, tally, groups } = count;
                if resets.get(&subject.number()).is_none_or(|last_batch| id > *last_batch) {
                    by_link.entry((subject, period, groups)).and_modify(|sum| sum.merge(&tally)).or_insert(tally);
                }
            }
        }
        for ((subject, period, groups), tally) in by_link {
            additions.add(subject, period, &tally);
            let owner = groups.owner;
            by_groups.entry((groups, period)).or_default().merge(&tally);
            additions.by_owner.entry(subject).or_default().extend(owner.map(|owner| (owner, period, tally)));
        }
        for ((groups, period), tally) in by_groups {
            groups.subjects().for_each(|group| additions.add(group, period, &tally));
        }
        Ok(additions)
    }

    /// The keys of the clicked links.
    pub(crate) fn keys(&self) -> Vec<i64> {
        self.by_owner.keys().map(|link| link.number()).collect()
    }

    /// Counts the links that were ever handed over for each of their owners too.
    pub(crate) fn count_by_owner(&mut self, handed_over: Vec<i64>) {
        for link in handed_over.into_iter().filter_map(Subject::from_number) {
            for (owner, period, tally) in self.by_owner.remove(&link).unwrap_or_default() {
                self.add(link.while_owned_by(owner), period, &tally);
            }
        }
    }

    /// A reset has separate counts for a day and for its quarter hours.
    fn remove(&mut self, Count { period, tally, groups, .. }: &Count) {
        for group in groups.subjects() {
            match period {
                Period::Quarter(quarter) => self.removed.quarters.entry((group, quarter.0)).or_default().merge(tally),
                Period::Day(day) => {
                    self.removed.days.entry((group, day.0)).or_default().merge(tally);
                    *self.removed.totals.entry(group).or_default() += tally.people;
                }
            }
        }
    }

    fn add(&mut self, subject: Subject, period: Period, tally: &Tally) {
        let tables = if subject.is_link() { &mut self.links } else { &mut self.groups };
        if tally.people > 0 {
            *tables.totals.entry(subject).or_default() += tally.people;
        }
        tables.days.entry((subject, period.day().0)).or_default().merge(tally);
        if let Period::Quarter(quarter) = period {
            tables.quarters.entry((subject, quarter.0)).or_default().merge(tally);
        }
    }
}
