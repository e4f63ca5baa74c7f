//! The statistics of links: how often, when and by whom they were followed.

mod selection;
mod summing;
mod top;

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use quick_cache::sync::Cache;
use stint_idgen::Key;
use stint_model::domain::access::OwnerId;
use stint_model::domain::label::Tag;
use stint_model::domain::link::Link;
use stint_model::domain::on_domain::OnDomain;
use stint_model::domain::permit::{Denied, Permit, ReadLinks, Whose};
use stint_model::domain::statistics::calendar::Calendar;
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::report::Report;
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::click_store::{ClickStore, ClickTotals, Depth, HistoryQuery};
use stint_model::ports::clock::Clock;
use stint_model::ports::link_store::StoreError;

pub use self::selection::Selection;
pub use self::summing::{SumUpClicks, WantedSums};
pub use self::top::{Case, Comparison, MAX_EXACT, RankLinks, Ranked, Top};
use super::long_reads::{LongReads, ReadError};

/// How many live totals are cached. There are fewer streams than this.
const MAX_LIVE: usize = 2000;

/// Links whose statistics a sender may see.
#[derive(Clone, Copy, Debug)]
pub struct Visible {
    subject: Subject,
    /// If only the first domain is meant: the subjects of the other domains, and of the first.
    first_domain: Option<[Subject; 2]>,
    /// The sender's owner.
    viewer: OwnerId,
}

impl Visible {
    /// One link.
    ///
    /// # Errors
    /// [`Denied`] if it belongs to another owner.
    pub fn link(by: &Permit<ReadLinks>, link: &Link) -> Result<Self, Denied> {
        let visible = Self { subject: Subject::link(link.key), first_domain: None, viewer: by.caller.owner };
        by.caller.may_touch(link.owner).then_some(visible).ok_or(Denied::OtherOwners)
    }

    /// The links of all owners, those of one, or those of one with a tag.
    pub fn links(by: &Permit<ReadLinks>, whose: Whose, tag: Option<&str>) -> Result<Self, Denied> {
        let subject = match (by.owner_of(whose)?, tag) {
            (Some(owner), Some(tag)) => Subject::tag(owner, tag),
            (Some(owner), None) => Subject::owner(owner),
            (None, _) => Subject::ALL,
        };
        Ok(Self { subject, first_domain: None, viewer: by.caller.owner })
    }

    /// The links on a domain, of all owners or of one.
    pub fn on_domain(by: &Permit<ReadLinks>, whose: Whose, domain: OnDomain) -> Result<Self, Denied> {
        let (all, owner) = (Self::links(by, whose, None)?, by.owner_of(whose)?);
        Ok(match domain {
            OnDomain::Any => all,
            OnDomain::First => {
                Self { first_domain: Some([Subject::further_domains(owner), Subject::domain(owner, None)]), ..all }
            }
            OnDomain::Further(id) => Self { subject: Subject::domain(owner, Some(id)), ..all },
        })
    }
}

/// Shows the click statistics of links.
#[derive(Debug)]
pub struct LinkStats {
    store: Arc<dyn ClickStore>,
    reads: Arc<LongReads>,
    clock: Arc<dyn Clock>,
    /// The totals that somebody watches, by the second in which they were read.
    live: Cache<(Subject, bool, u64), Option<u64>>,
}

impl LinkStats {
    /// Shows the statistics in `store`.
    pub fn new(store: Arc<dyn ClickStore>, reads: Arc<LongReads>, clock: Arc<dyn Clock>) -> Self {
        Self { store, reads, clock, live: Cache::new(MAX_LIVE) }
    }

    /// The clicks of a link: the total, and those of each day of `days`, in its time zone.
    pub async fn of(&self, link: Visible, days: &Calendar) -> Result<ClickTotals, ReadError> {
        let mut totals = self.store.clicks(link.subject, days.days().next().unwrap_or(Day(0))).await?;
        if days.days().all(|day| days.position_of_day(day).is_some()) {
            // The days are those of UTC, so no quarter hours are needed.
            totals.days.retain(|(day, _)| days.position_of_day(*day).is_some());
        } else {
            let report = self.report(&link.into(), days, Depth::Comparison).await?;
            let clicks = report.intervals.into_iter().map(|counts| counts.people);
            totals.days = days.dates().zip(clicks).filter(|(_, clicks)| *clicks > 0).rev().collect();
        }
        Ok(totals)
    }

    /// How often people have clicked in total.
    pub async fn total(&self, of: Visible) -> Result<u64, StoreError> {
        let today = Day::of(UnixMs::from_clock(self.clock.unix_ms()));
        let total = self.store.clicks(of.subject, today).await?.total;
        let Some([further, _]) = of.first_domain else { return Ok(total) };
        Ok(total.saturating_sub(self.store.clicks(further, today).await?.total))
    }

    /// The same, but read only once a second, however many people watch it. `None` if the store doesn't respond.
    pub async fn live_total(&self, of: Visible) -> Option<u64> {
        let second = self.clock.monotonic().as_secs();
        let read = async { Ok::<_, Infallible>(self.total(of).await.ok()) };
        let Ok(total) = self.live.get_or_insert_async(&(of.subject, of.first_domain.is_some(), second), read).await;
        total
    }

    /// What is known about the clicks in the intervals of `calendar`.
    pub async fn report(&self, of: &Selection, calendar: &Calendar, depth: Depth) -> Result<Report, ReadError> {
        let query = HistoryQuery::new(of.subjects.clone(), calendar, of.campaign.as_deref(), depth);
        let query = HistoryQuery { summed: of.summed.clone(), ..query };
        let (store, first_domain) = (Arc::clone(&self.store), of.first_domain.clone());
        let read = async move {
            let all = store.history(&query).await?;
            let Some(subjects) = first_domain else { return Ok(all) };
            let [further, first] = subjects.map(|subjects| HistoryQuery { subjects, ..query.clone() });
            Ok(all.on_first_domain(&store.history(&further).await?, &store.history(&first).await?))
        };
        let history = self.reads.run(of.viewer, read).await?;
        Ok(Report::new(calendar, &history))
    }

    /// A day before which no clicks of these links are kept. `None` if nobody has ever clicked them.
    pub async fn first_day(&self, of: &Selection) -> Result<Option<Day>, StoreError> {
        let today = Day::of(UnixMs::from_clock(self.clock.unix_ms()));
        let first_of = async |subject| {
            let ClickTotals { total, days } = self.store.clicks(subject, Day(0)).await?;
            Ok::<_, StoreError>((total > 0).then(|| days.last().map_or(today, |(day, _)| *day)))
        };
        if let Some(links) = &of.tagged {
            let clicked = self.store.totals(&links.iter().map(|link| link.key).collect::<Vec<_>>()).await?;
            let created = links.iter().filter(|link| clicked.contains_key(&link.key)).map(|link| link.created_at).min();
            let of_all = first_of(Subject::ALL).await?.unwrap_or(today);
            return Ok(created.map(|created| Day::of(created).max(of_all)));
        }
        // Links can have clicks from before they got a tag.
        let subjects = match &of.among {
            Some(among) if of.has_sums_of_tag() => among.owners.iter().copied().map(Subject::links_of).collect(),
            _ => of.subjects.clone(),
        };
        let mut days = Vec::new();
        for subject in subjects {
            days.extend(first_of(subject).await?);
        }
        Ok(days.into_iter().min())
    }

    /// The tag without the spaces around it, unless a stored tag with them has clicks.
    pub async fn spelling<'a>(&self, by: &Permit<ReadLinks>, whose: Whose, tag: &'a str) -> Result<&'a str, ReadError> {
        let (given, trimmed) = (Visible::links(by, whose, Some(tag))?, Tag::trim(tag));
        Ok(if tag != trimmed && self.total(given).await? > 0 { tag } else { trimmed })
    }

    /// Today's date in a time zone.
    pub fn today(&self, zone: &TimeZone) -> Date {
        let now = UnixMs::from_clock(self.clock.unix_ms()).get();
        Timestamp::from_millisecond(now).unwrap_or_default().to_zoned(zone.clone()).date()
    }

    /// The total clicks of each of these links. Links without clicks are left out.
    pub async fn totals(&self, by: &Permit<ReadLinks>, links: &[Link]) -> Result<HashMap<Key, u64>, StoreError> {
        let keys: Vec<Key> = links.iter().filter(|link| by.caller.may_touch(link.owner)).map(|link| link.key).collect();
        self.store.totals(&keys).await
    }
}
