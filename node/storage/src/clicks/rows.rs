//! The rows of `click_days` and `click_quarters`. A database can't merge their visitors and details, so a node reads a
//! row, adds to it, and writes it back.

use std::collections::BTreeMap;

use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;

/// The clicks on each link or group of links in each period, which is the number of a day or a quarter hour.
pub(crate) type Tallies = BTreeMap<(Subject, i32), Tally>;

/// The key and period of a row.
pub(crate) type RowId = (i64, i32);

/// `click_days` or `click_quarters`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Table {
    Days,
    Quarters,
}

/// A row of the tables of days or quarter hours.
#[derive(Clone, Debug, PartialEq, Eq, sqlx_macros::FromRow)]
pub(crate) struct TallyRow {
    pub(crate) key: i64,
    pub(crate) period: i32,
    pub(crate) clicks: i64,
    pub(crate) bots: i64,
    pub(crate) visitors: Vec<u8>,
    /// `None` if the details are larger than the reader has allowed.
    pub(crate) details: Option<Vec<u8>>,
}

impl TallyRow {
    pub(super) fn new((key, period): RowId, tally: &Tally) -> Self {
        Self {
            key,
            period,
            clicks: stored(tally.people),
            bots: stored(tally.bots),
            visitors: tally.visitors.to_bytes(),
            details: Some(tally.values.to_bytes()),
        }
    }

    pub(crate) const fn id(&self) -> RowId {
        (self.key, self.period)
    }

    pub(super) fn tally(&self) -> Tally {
        let (people, bots) = (self.clicks.unsigned_abs(), self.bots.unsigned_abs());
        Tally { people, bots, ..Tally::from_stored(Some(&self.visitors), self.details.as_deref()) }
    }
}

/// The numbers that identify these links or groups of links in the column `key` of the statistics.
pub(crate) fn numbers(subjects: &[Subject]) -> Vec<i64> {
    subjects.iter().map(|subject| subject.number()).collect()
}

/// Converts a click count to the databases' signed integer. There are never more than 2^63 clicks.
pub(crate) fn stored(clicks: u64) -> i64 {
    i64::try_from(clicks).unwrap_or(i64::MAX)
}
