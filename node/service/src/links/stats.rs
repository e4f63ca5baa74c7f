//! Reads the statistics of links: how often, when and by whom they were followed.
//!
//! Pages, the API and CSV files all read them in the same way: a [`Selection`] says which clicks, a [`ReportRequest`]
//! says which days, and [`LinkStats::report`] answers with a [`Report`]. The store has counts by day and quarter hour
//! in UTC, for each *subject*: a link, or a group such as a tag or an owner. A report reads the rows of the selection's
//! subjects, and [`Figures`] adds them up into the intervals of the viewer's calendar. Clicks that are still in the
//! queue aren't included.

mod selection;
pub mod shared;
mod sums;
mod top;
mod top_tags;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use quick_cache::sync::Cache;
use stint_idgen::Key;
use stint_model::access::permit::{Permit, ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::links::ports::click_store::{ClickStore, ClickTotals, Depth, HistoryQuery};
use stint_model::links::statistics::calendar::Calendar;
use stint_model::links::statistics::figures::Figures;
use stint_model::links::statistics::period::Day;
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::History;
use stint_model::ports::clock::Clock;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Tag;
use stint_model::values::timestamp::UnixMs;
use tokio::time::timeout;

pub use self::selection::Selection;
use self::selection::Source;
use self::sums::Waiting;
pub use self::top::{MAX_EXACT, Ranked, Top};
use super::lists::ListLinks;
use super::long_reads::{LongReads, ReadError};

const RETENTION_READ_WITHIN: Duration = Duration::from_millis(500);
/// How many live click totals are cached. A node has fewer event streams than this.
const MAX_LIVE: usize = 2000;

/// What a report should have.
#[derive(Clone, Debug)]
pub struct ReportRequest {
    /// The days, divided into intervals.
    pub period: Calendar,
    pub depth: Depth,
    /// The earlier period to compare with.
    pub before: Option<Calendar>,
    /// How many top links are shown. With 0, neither links nor tags are ranked.
    pub top_links: usize,
    /// The days by which links and tags are ranked.
    pub top_period: Calendar,
}

impl ReportRequest {
    /// The figures of one period, without a comparison and without top links.
    pub fn new(period: Calendar, depth: Depth) -> Self {
        Self { top_period: period.whole(), period, depth, before: None, top_links: 0 }
    }
}

/// The answer to a [`ReportRequest`].
#[derive(Debug)]
pub struct Report {
    pub period: Figures,
    /// The figures of the comparison period: only totals and campaigns.
    pub before: Option<Figures>,
    pub top: Top,
}

/// The cache key of a live click total: the links or groups that it counts, whether it is limited to the first domain,
/// and the second of the read.
type LiveKey = (Vec<Subject>, bool, u64);

/// Shows the click statistics of links. Clones share their parts.
#[derive(Clone, Debug)]
pub struct LinkStats {
    store: Arc<dyn ClickStore>,
    pub(crate) lists: Arc<ListLinks>,
    reads: Arc<LongReads>,
    clock: Arc<dyn Clock>,
    /// A one-second cache of the click totals that clients watch live.
    live: Arc<Cache<LiveKey, Option<u64>>>,
    waiting: Arc<Waiting>,
}

impl LinkStats {
    pub fn new(
        store: Arc<dyn ClickStore>,
        lists: Arc<ListLinks>,
        reads: Arc<LongReads>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { store, lists, reads, clock, live: Arc::new(Cache::new(MAX_LIVE)), waiting: Arc::default() }
    }

    /// What is known about the selected clicks.
    pub async fn report(&self, of: &Selection, request: &ReportRequest) -> Result<Report, ReadError> {
        // There are no sums for single campaigns.
        let uses_sums = matches!(of.source, Source::Links { sums: Some(_), .. }) && of.campaign.is_none();
        let explain = |error| match error {
            ReadError::Store(error) if uses_sums && error.is_timeout() => ReadError::SumsPending(error),
            other => other,
        };
        let ReportRequest { period, depth, .. } = request;
        let read_before = async {
            let Some(before) = &request.before else { return Ok(History::default()) };
            self.history(of, before, Depth::Comparison).await
        };
        let reading = try_join(self.history(of, period, *depth), read_before);
        let ((clicks, earlier), top) = match &of.source {
            // The report reads each link's rows anyway, so rank the links from them without another query.
            Source::Links { links, .. } if request.top_links > 0 && request.top_period.window() == period.window() => {
                let (clicks, earlier) = reading.await.map_err(explain)?;
                let top = Top::of_histories(links, &clicks, &earlier, of.ignores_case);
                ((clicks, earlier), top)
            }
            _ => try_join(reading, self.top(of, request)).await.map_err(explain)?,
        };
        let before = request.before.as_ref().map(|before| Figures::new(before, &earlier));
        Ok(Report { period: Figures::new(period, &clicks), before, top })
    }

    /// The first UTC day whose clicks still have their times, if a period that begins on `first` has earlier clicks.
    /// `quarter_hour_days` is this node's setting, but the database may have kept more.
    pub async fn first_timed_day(&self, first: Day, quarter_hour_days: u16) -> Option<Day> {
        let by_setting = Day::of(UnixMs::from_clock(self.clock.unix_ms())).back(quarter_hour_days);
        if first >= by_setting {
            return None;
        }
        // Only the primary can tell, and statistics also work without it.
        let Ok(Ok([days, quarters])) = timeout(RETENTION_READ_WITHIN, self.store.retention()).await else {
            return Some(by_setting);
        };
        let limit = quarters.oldest.map_or(by_setting, |oldest| oldest.min(by_setting));
        let has_earlier_clicks = days.oldest.is_some_and(|oldest| oldest < limit);
        (has_earlier_clicks && first < limit).then_some(limit)
    }

    async fn history(&self, of: &Selection, calendar: &Calendar, depth: Depth) -> Result<History, ReadError> {
        let mut query = HistoryQuery::new(of.subjects(), calendar, of.campaign.as_deref(), depth);
        if let Source::Links { sums, .. } = of.source {
            query.by_subject = Some(calendar.window());
            query.sums = sums;
        }
        let store = Arc::clone(&self.store);
        let first_domain = of.first_domain();
        let read = async move {
            match first_domain {
                Some(subjects) => history_of_first_domain(&*store, &query, subjects).await,
                None => store.history(&query).await,
            }
        };
        self.reads.run(of.viewer, read).await
    }

    /// The clicks of a link: the total, and those of each day of `days`, in its time zone.
    pub async fn by_day(&self, by: &Permit<ReadLinks>, link: &Link, days: &Calendar) -> Result<ClickTotals, ReadError> {
        let selection = Selection::link(by, link)?;
        let mut totals = self.store.clicks(Subject::link(link.key), days.days().next().unwrap_or(Day(0))).await?;
        if days.days().all(|day| days.position_of_day(day).is_some()) {
            // The days are those of UTC, so no quarter hours are needed.
            totals.days.retain(|(day, _)| days.position_of_day(*day).is_some());
        } else {
            let figures = Figures::new(days, &self.history(&selection, days, Depth::Comparison).await?);
            let clicks = figures.intervals.into_iter().map(|counts| counts.people);
            totals.days = days.dates().zip(clicks).filter(|(_, clicks)| *clicks > 0).rev().collect();
        }
        Ok(totals)
    }

    /// How often people have clicked in total, in any campaign.
    pub async fn total(&self, of: &Selection) -> Result<u64, StoreError> {
        let [further, _] = of.first_domain().unwrap_or_default();
        Ok(self.total_of(of.subjects()).await?.saturating_sub(self.total_of(further).await?))
    }

    async fn total_of(&self, subjects: Vec<Subject>) -> Result<u64, StoreError> {
        Ok(if subjects.is_empty() { 0 } else { self.store.totals(&subjects).await?.values().sum() })
    }

    /// Like [`Self::total`], but cached for a second, however many people watch. `None` if the store doesn't respond.
    pub async fn live_total(&self, of: &Selection) -> Option<u64> {
        let key = (of.subjects(), of.first_domain().is_some(), self.clock.monotonic().as_secs());
        let read = async { Ok::<_, !>(self.total(of).await.ok()) };
        let Ok(total) = self.live.get_or_insert_async(&key, read).await;
        total
    }

    /// The clicks of a single link that count for its total, but for no day: imported ones, and those of days that are
    /// no longer kept. 0 for other selections.
    pub async fn undated(&self, of: &Selection) -> Result<u64, StoreError> {
        let Source::Single(subject) = &of.source else { return Ok(0) };
        let ClickTotals { total, days } = self.store.clicks(*subject, Day(0)).await?;
        Ok(total.saturating_sub(days.iter().map(|(_, clicks)| clicks).sum()))
    }

    /// A lower bound for the first day with stored clicks of the selection, by people or bots. `None` if it has never
    /// had one.
    pub async fn first_day(&self, of: &Selection) -> Result<Option<Day>, StoreError> {
        // Links can have clicks from before they got a tag.
        let subjects = match &of.source {
            Source::Groups(filter) if of.is_tagged_at_click() => {
                filter.owners.iter().copied().map(Subject::links_of).collect()
            }
            _ => of.subjects(),
        };
        if let Some(day) = self.store.first_day(&subjects).await? {
            return Ok(Some(day));
        }
        let has_undated = self.total_of(subjects).await? > 0;
        Ok(has_undated.then(|| Day::of(UnixMs::from_clock(self.clock.unix_ms()))))
    }

    /// Trims the spaces around `tag`, unless the untrimmed spelling has clicks.
    pub async fn spelling<'a>(&self, by: &Permit<ReadLinks>, whose: Whose, tag: &'a str) -> Result<&'a str, ReadError> {
        let given = Selection::tag(by, whose, vec![tag.to_owned()])?;
        let trimmed = Tag::trim(tag);
        Ok(if tag != trimmed && self.total(&given).await? > 0 { tag } else { trimmed })
    }

    /// Today's date in a time zone.
    pub fn today(&self, zone: &TimeZone) -> Date {
        let now = UnixMs::from_clock(self.clock.unix_ms()).get();
        Timestamp::from_millisecond(now).unwrap_or_default().to_zoned_datetime(zone.clone()).date()
    }

    /// The total clicks of each of these links. Links without clicks are left out.
    pub async fn totals(&self, by: &Permit<ReadLinks>, links: &[Link]) -> Result<HashMap<Key, u64>, StoreError> {
        let keys = links.iter().filter(|link| by.caller.may_touch(link.owner)).map(|link| link.key);
        let totals = self.store.totals(&keys.map(Subject::link).collect::<Vec<_>>()).await?;
        Ok(links.iter().filter_map(|link| Some((link.key, *totals.get(&Subject::link(link.key))?))).collect())
    }
}

/// The clicks of `query` that belong to the first domain. See [`History::on_first_domain`].
///
/// The first domain has rows of its own only for the time in which further domains existed. So its clicks are all
/// clicks minus those of the further domains. Values such as referrers can't be subtracted: they come from its own rows
/// on the days on which further domains had clicks, and from the rows for all clicks on the other days.
async fn history_of_first_domain(
    store: &dyn ClickStore,
    query: &HistoryQuery,
    [further, first]: [Vec<Subject>; 2],
) -> Result<History, StoreError> {
    let of = |subjects, days_without_values| HistoryQuery { subjects, days_without_values, ..query.clone() };
    let days: BTreeSet<Day> = (query.first.0..=query.last.0).map(Day).collect();
    let further = store.history(&of(further, days.clone())).await?;
    let days_of_further: BTreeSet<Day> = further.days.iter().map(|(day, _)| *day).collect();
    let first = store.history(&of(first, &days - &days_of_further)).await?;
    let all = store.history(&of(query.subjects.clone(), days_of_further)).await?;
    Ok(all.on_first_domain(&further, &first))
}
