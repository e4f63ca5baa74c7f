//! Adds up batches from the queue, so that each row of the statistics is written once.

use std::collections::{BTreeMap, HashMap};

use stint_model::access::OwnerId;
use stint_model::links::statistics::count::{Count, Groups};
use stint_model::links::statistics::period::Period;
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;

use super::queue::{SUBTRACTION, counts};
use super::rows::Tallies;

/// The changes that a set of batches makes to the statistics. Links and groups are separate, because nodes of all
/// releases must lock rows in the same order: links first, sorted by key.
#[derive(Debug, Default)]
pub(crate) struct Additions {
    /// The number of clicks by people, including those that a reset has discarded.
    pub(crate) clicks: u64,
    pub(crate) links: ByTable,
    pub(crate) groups: ByTable,
    /// The clicks to subtract from groups of links, because a link's statistics were reset.
    pub(crate) removed: ByTable,
    /// Each link's clicks, split by who owned the link at the time of the click.
    by_owner: BTreeMap<Subject, Vec<(OwnerId, Period, Tally)>>,
}

/// The changes to `click_totals`, `click_days` and `click_quarters`.
#[derive(Debug, Default)]
pub(crate) struct ByTable {
    /// The number of clicks on each link or group of links, without bots.
    pub(crate) totals: BTreeMap<Subject, u64>,
    pub(crate) days: Tallies,
    pub(crate) quarters: Tallies,
}

impl Additions {
    /// Decodes and adds up `batches`, the `(id, counts)` rows of `click_queue`. `resets` has the rows of
    /// `click_resets`.
    pub(crate) async fn of(batches: Vec<(i64, Vec<u8>)>, resets: Vec<(i64, i64)>) -> sqlx::Result<Self> {
        // Runs on a blocking thread. On a busy node, an async task would compete with redirects for CPU time, and fall
        // behind their clicks.
        let adding = tokio::task::spawn_blocking(move || Self::add_up(batches, &resets.into_iter().collect()));
        adding.await.map_err(|error| sqlx::Error::Decode(error.into()))?
    }

    fn add_up(batches: Vec<(i64, Vec<u8>)>, resets: &HashMap<i64, i64>) -> sqlx::Result<Self> {
        let mut additions = Self::default();
        // A link is in many batches, and many links have the same groups. Adding up first by link and then by set of
        // groups saves most merges into large tallies.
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

    /// For the links that have ever changed owner (`handed_over`), also counts the clicks for each owner separately.
    pub(crate) fn count_by_owner(&mut self, handed_over: Vec<i64>) {
        for link in handed_over.into_iter().filter_map(Subject::from_number) {
            for (owner, period, tally) in self.by_owner.remove(&link).unwrap_or_default() {
                self.add(link.while_owned_by(owner), period, &tally);
            }
        }
    }

    /// Records a link's clicks to subtract from its groups, such as its tags and owner. Unlike in `add`, a quarter hour
    /// doesn't also change its day, because a reset queues separate counts for days.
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
