//! The rows of `click_days` and `click_quarters`. A database can't merge their visitors and details, so a node reads a
//! row, adds to it, and writes it back.

use std::collections::{BTreeMap, HashMap};

use stint_idgen::Key;
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::Tally;
use stint_model::ports::link_store::StoreError;

/// How many rows are read, merged and written at a time. That keeps a node's thread busy for a few milliseconds.
pub(crate) const ROWS_AT_ONCE: usize = 1000;

/// The clicks on each link or group of links in each period, which is the number of a day or a quarter hour.
pub(crate) type Tallies = BTreeMap<(Subject, i32), Tally>;

/// The key and period of a row, and what is added to it.
pub(crate) type Addition<'a> = ((i64, i32), &'a Tally);

/// A row of the tables of days or quarter hours.
#[derive(Clone, Debug, PartialEq, Eq, sqlx_macros::FromRow)]
pub(crate) struct TallyRow {
    pub(crate) key: i64,
    pub(crate) period: i32,
    pub(crate) clicks: i64,
    pub(crate) bots: i64,
    pub(crate) visitors: Vec<u8>,
    pub(crate) details: Vec<u8>,
}

impl TallyRow {
    fn new((key, period): (i64, i32), tally: &Tally) -> Self {
        Self {
            key,
            period,
            clicks: stored(tally.people),
            bots: stored(tally.bots),
            visitors: tally.visitors.to_bytes(),
            details: tally.values.to_bytes(),
        }
    }

    pub(super) fn tally(&self) -> Tally {
        let (people, bots) = (self.clicks.unsigned_abs(), self.bots.unsigned_abs());
        Tally { people, bots, ..Tally::from_stored(Some(&self.visitors), Some(&self.details)) }
    }
}

/// Converts tallies to a sorted list of `((key, period), tally)`.
pub(crate) fn additions(tallies: &Tallies) -> Vec<Addition<'_>> {
    tallies.iter().map(|((subject, period), tally)| ((subject.number(), *period), tally)).collect()
}

/// Merges each addition into its stored row in `held`. Returns each new row, with the old row if there was one.
pub(crate) fn merged_rows<'a>(added: &[Addition<'_>], held: &'a [TallyRow]) -> Vec<(TallyRow, Option<&'a TallyRow>)> {
    let held: HashMap<_, _> = held.iter().map(|row| ((row.key, row.period), row)).collect();
    let merge = |&(key, added): &Addition<'_>| {
        let Some(&row) = held.get(&key) else { return (TallyRow::new(key, added), None) };
        let mut tally = row.tally();
        tally.merge(added);
        (TallyRow::new(key, &tally), Some(row))
    };
    added.iter().map(merge).collect()
}

/// What is left of these rows without the `removed` clicks. Rows without clicks are left out.
pub(crate) fn remainder(rows: &[TallyRow], removed: &Tallies) -> Tallies {
    let rest = |row: &TallyRow| {
        let key = (Subject::from_number(row.key)?, row.period);
        let mut tally = row.tally();
        tally.subtract(removed.get(&key)?);
        (tally.people + tally.bots > 0).then_some((key, tally))
    };
    rows.iter().filter_map(rest).collect()
}

/// The numbers that identify these links or groups of links in the column `key` of the statistics.
pub(crate) fn numbers(subjects: &[Subject]) -> Vec<i64> {
    subjects.iter().map(|subject| subject.number()).collect()
}

/// Converts a click count to the databases' signed integer. There are never more than 2^63 clicks.
pub(crate) fn stored(clicks: u64) -> i64 {
    i64::try_from(clicks).unwrap_or(i64::MAX)
}

/// Converts database rows of (key, clicks).
pub(crate) fn totals(rows: Vec<(i64, i64)>) -> Result<HashMap<Key, u64>, StoreError> {
    let total = |(key, clicks)| Some((Key::new(key)?, u64::try_from(clicks).ok()?));
    rows.into_iter().map(total).collect::<Option<_>>().ok_or(StoreError::Corrupt { what: "the clicks of a link" })
}
