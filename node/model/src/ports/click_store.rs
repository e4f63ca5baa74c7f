//! Stores what is counted about clicks. Each chunk of clicks counts once.

mod history;

use std::collections::HashMap;

use async_trait::async_trait;
use stint_idgen::Key;

pub use self::history::{Depth, HistoryQuery, HistoryRow, HistorySums, Part};
use super::link_store::StoreError;
use crate::domain::access::OwnerId;
use crate::domain::statistics::leaders::Leaders;
use crate::domain::statistics::period::{Day, Period, Quarter, Window};
use crate::domain::statistics::subject::Subject;
use crate::domain::statistics::tally::{History, Tally};
use crate::domain::timestamp::UnixMs;

/// The secret with which visitors are hashed on one day.
pub type Salt = [u8; 16];

/// Identifies a chunk of clicks, so that it is counted once even if it is delivered several times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ChunkId {
    /// The process that collected the clicks. The number is random and new at each start.
    pub process: u128,
    /// The chunk's number in that process, starting with 1.
    pub seq: u64,
}

/// The clicks on a subject in one period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Count {
    /// What was clicked.
    pub subject: Subject,
    /// When.
    pub period: Period,
    /// How often, by whom, and from where.
    pub tally: Tally,
}

/// The clicks that one process counted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClickChunk {
    /// The chunk's identity.
    pub id: ChunkId,
    /// The clicks, sorted by subject and period, without duplicates.
    pub counts: Vec<Count>,
}

/// How often something was clicked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClickTotals {
    /// All clicks by people so far.
    pub total: u64,
    /// The clicks of each day since the requested one, latest first. Days without clicks are omitted.
    pub days: Vec<(Day, u64)>,
}

/// Whose clicks to count one by one, and in which days.
#[derive(Clone, Copy, Debug)]
pub struct Within<'a> {
    /// What was clicked.
    pub subjects: &'a [Subject],
    /// As in a [`HistoryQuery`], but these sums need no tallies.
    pub summed: &'a [Subject],
    /// When.
    pub window: Window,
    /// Only the clicks with this `utm_campaign`.
    pub campaign: Option<&'a str>,
}

/// Links whose past clicks are added up, so that they can be read faster.
#[derive(Clone, Debug)]
pub struct Summing {
    /// The subject of the sums.
    pub sums: Subject,
    /// The links.
    pub links: Vec<Subject>,
    /// The last day to add up.
    pub last: Day,
    /// Whether the sums are for histories too, and not only for the clicks of each link.
    pub needs_tallies: bool,
    /// Whether to begin again if the stored sums are of other links, or if their clicks have changed.
    pub may_begin: bool,
}

impl ClickChunk {
    /// The number of clicks by people. Each counts once, although it also belongs to an owner, tags and all links.
    pub fn clicks(&self) -> u64 {
        self.counts.iter().filter(|count| count.subject.is_link()).map(|count| count.tally.people).sum()
    }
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

/// Tells the counting of clicks whether they need sums for each short domain.
pub trait KnowsDomains: Send + Sync + std::fmt::Debug + 'static {
    /// Whether there is a domain besides the first. The answer comes from memory.
    fn has_further(&self) -> bool;
}

/// Stores permanently what is counted about clicks.
#[async_trait]
pub trait ClickStore: Send + Sync + std::fmt::Debug + 'static {
    /// Adds chunks in one transaction, except those that were added before. Returns the number of new clicks. If this
    /// fails, the chunks may have been added all the same, and it is safe to add them again.
    async fn add_chunks(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<u64, StoreError>;

    /// Makes sure that a chunk is counted either whole or in pieces, which have numbers of their own. Returns false if
    /// it was added whole. Otherwise, it records both `whole` and `mark`, so that the chunk is never added whole, and
    /// later calls return true as well.
    async fn divide_chunk(&self, whole: ChunkId, mark: ChunkId, now: UnixMs) -> Result<bool, StoreError>;

    /// How often people clicked: in total, and on each day from `since` on.
    async fn clicks(&self, subject: Subject, since: Day) -> Result<ClickTotals, StoreError>;

    /// The total clicks of each of these links. Links without clicks are left out.
    async fn totals(&self, keys: &[Key]) -> Result<HashMap<Key, u64>, StoreError>;

    /// Everything that is known about the clicks of some days.
    async fn history(&self, query: &HistoryQuery) -> Result<History, StoreError>;

    /// How often people clicked each of these subjects within some days. Subjects without clicks can be left out.
    async fn clicks_within(&self, wanted: Within<'_>) -> Result<HashMap<Subject, u64>, StoreError>;

    /// Adds up a few more days of these links' clicks. Returns false if there are none, or if another node was faster.
    async fn sum_up(&self, work: &Summing) -> Result<bool, StoreError>;

    /// The owners and tags of up to `limit` live links that were clicked on a day.
    async fn clicked_links(&self, day: Day, limit: u32) -> Result<Vec<(OwnerId, Vec<String>)>, StoreError>;

    /// The links with the most clicks on each day from `first` to `last`: those of an owner, or of all.
    async fn leaders(&self, of: Subject, first: Day, last: Day) -> Result<Vec<Leaders>, StoreError>;

    /// Deletes a link's total and its clicks of one day, and takes these out of the sums of `groups`, in one transaction.
    async fn remove_clicks(&self, link: Key, groups: &[Subject], day: Day) -> Result<(), StoreError>;

    /// The salts of a day and the next one, which all nodes share. If there are none yet, the `proposed` ones are
    /// stored. The salts of earlier days are deleted.
    async fn visitor_salts(&self, day: Day, proposed: [Salt; 2]) -> Result<[Salt; 2], StoreError>;

    /// Deletes up to `limit` records of chunks that were last added before `moment`. Returns how many; 0 means that
    /// none are left.
    async fn forget_chunks_before(&self, moment: UnixMs, limit: u32) -> Result<u64, StoreError>;

    /// Deletes up to `limit` counts of days before `day`, and as many of quarter hours before `quarter`. Totals stay.
    /// Returns how many; 0 means that none are left.
    async fn forget_counts_before(&self, day: Day, quarter: Quarter, limit: u32) -> Result<u64, StoreError>;
}
