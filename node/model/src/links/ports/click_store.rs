//! Stores the statistics of clicks.

mod day_sum;
mod history;

use std::collections::HashMap;

use async_trait::async_trait;
use stint_idgen::Key;

pub use self::day_sum::{DaySum, DaySumBuilder, FirstDays, SumsOf};
pub use self::history::{Depth, HistoryBuilder, HistoryQuery, HistoryRow, QuarterRange};
use super::click_queue::ClickQueue;
use crate::access::OwnerId;
use crate::links::short_domain::DomainId;
use crate::links::statistics::leaders::Leaders;
use crate::links::statistics::period::{Day, Quarter, Window};
use crate::links::statistics::retention::StoredRetention;
use crate::links::statistics::subject::Subject;
use crate::links::statistics::tally::History;
use crate::ports::store_error::StoreError;
use crate::values::timestamp::UnixMs;

/// The secret with which visitors are hashed on one day.
pub type Salt = [u8; 16];

/// How often something was clicked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClickTotals {
    /// All clicks by people so far.
    pub total: u64,
    /// The clicks of each day since the requested one, latest first. Days without clicks are omitted.
    pub days: Vec<(Day, u64)>,
}

impl ClickTotals {
    /// Converts database rows of (day, clicks). The row without a day has the total.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] if a number is invalid.
    pub fn from_rows(rows: Vec<(Option<i32>, i64)>) -> Result<Self, StoreError> {
        let mut totals = Self::default();
        for (day, clicks) in rows {
            match day.map(valid_day).transpose()? {
                Some(day) => totals.days.push((day, number(clicks)?)),
                None => totals.total = number(clicks)?,
            }
        }
        totals.days.sort_unstable_by(|one, next| next.cmp(one));
        Ok(totals)
    }
}

fn number(stored: i64) -> Result<u64, StoreError> {
    u64::try_from(stored).map_err(|_| StoreError::Corrupt { what: "a negative number of clicks" })
}

fn valid_day(stored: i32) -> Result<Day, StoreError> {
    Day::new(stored).ok_or(StoreError::Corrupt { what: "the day of clicks" })
}

/// The link whose statistics are reset.
#[derive(Clone, Debug)]
pub struct Reset {
    pub link: Key,
    pub owner: OwnerId,
    pub domain: Option<DomainId>,
    /// The link's changes of owner, as (the link's version afterwards, time).
    pub hand_overs: Vec<(i64, UnixMs)>,
    pub at: UnixMs,
}

/// Whether a reset has removed all clicks of its link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResetProgress {
    Finished,
    Unfinished,
}

/// One run of deleting old rows, in batches. Postgres keeps deleted rows in its indexes for a while, so each batch
/// continues where the last one ended.
#[derive(Debug, Default)]
pub struct Sweep {
    /// How many rows of each table a batch deletes.
    pub limit: u32,
    /// For each statement, the last row that it deleted. `None` once it has found no more.
    pub positions: HashMap<&'static str, Option<String>>,
}

/// Tells the click counter whether it must keep sums for each short domain.
pub trait KnowsDomains: Send + Sync + std::fmt::Debug + 'static {
    /// Whether there is a domain besides the first. The answer comes from memory.
    fn has_further(&self) -> bool;
}

/// Stores permanently what is counted about clicks.
#[async_trait]
pub trait ClickStore: ClickQueue {
    /// How often people clicked: in total, and on each day from `since` on.
    async fn clicks(&self, subject: Subject, since: Day) -> Result<ClickTotals, StoreError>;

    /// The total clicks of each subject. Subjects without clicks are left out.
    async fn totals(&self, subjects: &[Subject]) -> Result<HashMap<Subject, u64>, StoreError>;

    /// The first stored day on which people or bots have followed one of these subjects.
    async fn first_day(&self, subjects: &[Subject]) -> Result<Option<Day>, StoreError>;

    /// Everything that is known about the clicks of some days.
    async fn history(&self, query: &HistoryQuery) -> Result<History, StoreError>;

    /// The days before `today` on which these links have no valid [`DaySum`], the latest first.
    async fn unsummed_days(&self, of: SumsOf, links: &[Subject], today: Day) -> Result<Vec<Day>, StoreError>;

    /// Adds up the clicks of these links on a day, and stores the sum.
    async fn sum_day(&self, of: SumsOf, links: &[Subject], day: Day) -> Result<(), StoreError>;

    /// The clicks by people on each subject (a link, or a group of links) within `window`, optionally only those with
    /// one `utm_campaign`. Subjects without clicks are left out.
    async fn clicks_of_each(
        &self,
        subjects: &[Subject],
        window: Window,
        campaign: Option<&str>,
    ) -> Result<HashMap<Subject, u64>, StoreError>;

    /// The links with the most clicks on each day from `first` to `last`: those of an owner, or of all.
    async fn leaders(&self, of: Subject, first: Day, last: Day) -> Result<Vec<Leaders>, StoreError>;

    /// Deletes the clicks of a link, including those that wait in the queue, and subtracts them from the sums of teams,
    /// domains and all links. If they are too many for one transaction, the older ones stay, and the store remembers
    /// the reset as unfinished.
    async fn reset(&self, reset: &Reset) -> Result<ResetProgress, StoreError>;

    /// Removes more clicks for a link's unfinished reset, in one short transaction. Clicks since the reset stay.
    async fn continue_reset(&self, link: Key) -> Result<ResetProgress, StoreError>;

    /// A link with an unfinished reset, unless another node is at work. The choice is random, so that a reset that is
    /// large or keeps failing doesn't hold up the others.
    async fn unfinished_reset(&self) -> Result<Option<Key>, StoreError>;

    /// The salts of a day and the next one, which all nodes share. If there are none yet, the `proposed` ones are
    /// stored. The salts of earlier days are deleted.
    async fn visitor_salts(&self, day: Day, proposed: [Salt; 2]) -> Result<[Salt; 2], StoreError>;

    /// What the primary knows about the retention of days, and of quarter hours.
    async fn retention(&self) -> Result<[StoredRetention; 2], StoreError>;

    /// Remembers the value of a setting from `retention::SETTINGS`.
    async fn remember_retention(&self, setting: &str, days: u16) -> Result<(), StoreError>;

    /// Deletes some of the deduplication records for chunks of clicks that were last added before `moment`. Returns how
    /// many; 0 means that none are left.
    async fn forget_chunks_before(&self, moment: UnixMs, sweep: &mut Sweep) -> Result<u64, StoreError>;

    /// Deletes some counts of days before `day`, and of quarter hours before `quarter`. Totals stay.
    /// Returns how many; 0 means that none are left.
    async fn forget_counts_before(&self, day: Day, quarter: Quarter, sweep: &mut Sweep) -> Result<u64, StoreError>;
}
