//! Finds the links and tags with the most clicks in a period, and the links of a tag.
//!
//! Up to [`MAX_EXACT`] clicked links, all of them are counted. Above that, the candidates are the links that led on a day
//! of the period, and those with the most clicks of all time. Their numbers are exact too, but a link can be missing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use futures_util::future::try_join_all;
use stint_model::domain::access::OwnerId;
use stint_model::domain::label::caseless;
use stint_model::domain::link::Link;
use stint_model::domain::on_domain::OnDomain;
use stint_model::domain::statistics::calendar::Calendar;
use stint_model::domain::statistics::leaders::{Leaders, MAX_LEADERS};
use stint_model::domain::statistics::report::Report;
use stint_model::domain::statistics::subject::Subject;
use stint_model::ports::click_store::{ClickStore, Within};
use stint_model::ports::link_store::StoreError;

use super::{Selection, WantedSums};
use crate::lists::{Among, ListLinks};
use crate::long_reads::{LongReads, ReadError};

/// How many links are counted one by one: for the top links, and for a tag.
pub const MAX_EXACT: usize = 1000;
/// Above that, how many of the days' leading links are candidates.
const LEADING: usize = 2 * MAX_LEADERS;
/// How many of the links with the most clicks of all time are candidates too.
const EVERGREENS: usize = 50;
/// Counting takes a row for each link and day. In a long period, only the best candidates are counted: as many as
/// take about so many rows, but three for each link that is shown.
const MAX_ROWS: usize = 15_000;
/// How many tags of these links are counted.
const CANDIDATE_TAGS: usize = 50;

/// Finds the top links and tags. Clones share their parts.
#[derive(Clone, Debug)]
pub struct RankLinks {
    /// The clicks.
    pub store: Arc<dyn ClickStore>,
    /// The links.
    pub lists: Arc<ListLinks>,
    /// Lets owners take turns.
    pub reads: Arc<LongReads>,
    /// Where it asks for sums of past clicks.
    pub wanted: Arc<WantedSums>,
}

/// What to count.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The one by which links are sorted.
    pub period: Calendar,
    /// The one to compare it with.
    pub before: Option<Calendar>,
    /// How many links are shown. Only these are certain to have their clicks of the period before.
    pub shown: usize,
}

/// Whether `xmas` and `Xmas` are two tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// They are.
    Exact,
    /// They are one.
    Ignored,
}

/// A link or tag, and how often people clicked it.
#[derive(Clone, Debug)]
pub struct Ranked<T> {
    /// The link or tag.
    pub item: T,
    /// Its clicks in the period.
    pub clicks: u64,
    /// Those in the period before.
    pub before: u64,
}

/// Live links and their tags with clicks in the period, the most first.
#[derive(Clone, Debug, Default)]
pub struct Top {
    /// The links.
    pub links: Vec<Ranked<Link>>,
    /// The tags. Those of different teams aren't compared.
    pub tags: Vec<Ranked<String>>,
    /// Whether only candidates were counted. Tags then have their stored sums.
    pub is_partial: bool,
}

impl Top {
    /// The top links and tags of a selection that [has its links](Selection::has_links), from its reports.
    pub fn of_reports(of: &Selection, report: &Report, before: Option<&Report>, case: Case) -> Self {
        let ranked = |link: &Link| {
            let clicks = |report: &Report| report.by_subject.get(&Subject::link(link.key)).copied().unwrap_or(0);
            Ranked { item: link.clone(), clicks: clicks(report), before: before.map_or(0, clicks) }
        };
        Self::of_all(of.tagged.iter().flat_map(|links| links.iter()).map(ranked).collect(), case)
    }

    fn of_all(links: Vec<Ranked<Link>>, case: Case) -> Self {
        let tags = add_up_tags(&links, case).into_values().map(|tag| tag.ranked).collect();
        Self { links: most_first(links), tags: most_first(tags), is_partial: false }
    }
}

impl RankLinks {
    /// Replaces the sums of a tag by all clicks of the links that have it now, unless there are too many of these.
    pub async fn with_current_links(&self, of: Selection) -> Result<Selection, ReadError> {
        let Some(among) = of.among.clone().filter(|_| of.has_sums_of_tag()) else { return Ok(of) };
        let (this, tagged) = (self.clone(), among.clone());
        let Some(links) = self.reads.run(of.viewer, async move { this.all_of(&tagged).await }).await? else {
            return Ok(of);
        };
        let subjects = links.iter().map(|link| Subject::link(link.key)).collect();
        Ok(Selection { subjects, summed: self.wanted.of(&among, links.len()), tagged: Some(links.into()), ..of })
    }

    /// The top links and tags of a selection. A single link has none.
    pub async fn top(&self, of: &Selection, periods: Comparison, case: Case) -> Result<Top, ReadError> {
        let (this, of, viewer) = (self.clone(), of.clone(), of.viewer);
        self.reads.run(viewer, async move { this.find_top(&of, &periods, case).await }).await
    }

    async fn find_top(&self, of: &Selection, periods: &Comparison, case: Case) -> Result<Top, StoreError> {
        let Some(among) = &of.among else { return Ok(Top::default()) };
        let (links, is_partial) = match &of.tagged {
            Some(links) => (links.to_vec(), false),
            None => self.candidates(among, &periods.period).await?,
        };
        let mut links: Vec<_> = links.into_iter().map(|item| Ranked { item, clicks: 0, before: 0 }).collect();
        let affordable = (MAX_ROWS / periods.period.days().count()).max(3 * periods.shown);
        let uncounted = links.split_off(if is_partial { affordable.min(links.len()) } else { links.len() });
        let subjects = |links: &[Ranked<Link>]| links.iter().map(|it| Subject::link(it.item.key)).collect::<Vec<_>>();
        let campaign = of.campaign.as_deref();
        let summed = if is_partial { Vec::new() } else { self.wanted.of(among, links.len()) };
        let clicks = self.count(&subjects(&links), &summed, Some(&periods.period), campaign).await?;
        links.iter_mut().zip(clicks).for_each(|(link, clicks)| link.clicks = clicks);
        links.sort_by_key(|link| Reverse(link.clicks));
        // Tags are added up from all links, unless they have their stored sums.
        let compared = if is_partial { periods.shown.min(links.len()) } else { links.len() };
        let before = self.count(&subjects(&links[..compared]), &summed, periods.before.as_ref(), campaign).await?;
        links.iter_mut().zip(before).for_each(|(link, before)| link.before = before);
        let has_tags = !among.owners.contains(&None);
        if has_tags && !is_partial {
            return Ok(Top::of_all(links, case));
        }
        let tags = if has_tags && among.domain == OnDomain::Any && among.tags.is_empty() && campaign.is_none() {
            let tags = add_up_tags(links.iter().chain(&uncounted), case);
            self.sums_of_tags(tags.into_values().collect(), periods).await?
        } else {
            Vec::new()
        };
        Ok(Top { links: most_first(links), tags: most_first(tags), is_partial })
    }

    /// All these links, unless there are too many.
    pub(super) async fn all_of(&self, among: &Among) -> Result<Option<Vec<Link>>, StoreError> {
        let page = self.lists.newest(among, "", false, None, MAX_EXACT + 1).await?;
        Ok(page.next.is_none().then_some(page.links))
    }

    /// The links with the most clicks of all time, and whether there are too many others with clicks.
    pub(super) async fn most_clicked(&self, among: &Among) -> Result<(Vec<Link>, bool), StoreError> {
        let page = self.lists.most_clicked(among, None, MAX_EXACT + 1).await?;
        Ok((
            page.links.into_iter().map(|(link, _)| link).filter(|it| among.includes(it)).collect(),
            page.next.is_some(),
        ))
    }

    /// The links to count, the most promising first, and whether there are others with clicks.
    async fn candidates(&self, among: &Among, period: &Calendar) -> Result<(Vec<Link>, bool), StoreError> {
        if !among.tags.is_empty()
            && let Some(links) = self.all_of(among).await?
        {
            return Ok((links, false));
        }
        let (mut links, has_more) = self.most_clicked(among).await?;
        if !has_more {
            return Ok((links, false));
        }
        links.truncate(EVERGREENS);
        let (mut days, window) = (Vec::new(), period.window());
        for owner in &among.owners {
            days.extend(self.store.leaders(Subject::links_of(*owner), window.start.day(), window.end.day()).await?);
        }
        let found = try_join_all(Leaders::of_days(&days, LEADING).into_iter().map(|key| self.lists.store.find(key)));
        let leading = found.await?.into_iter().flatten().filter(|link| among.includes(link));
        // After every four leading links comes one of the others.
        let mut ranked: Vec<_> = (0..).zip(leading).chain((3..).step_by(LEADING / EVERGREENS).zip(links)).collect();
        ranked.sort_by_key(|(rank, _): &(usize, Link)| *rank);
        let mut seen = HashSet::new();
        Ok((ranked.into_iter().map(|(_, link)| link).filter(|link| seen.insert(link.key)).collect(), true))
    }

    /// The clicks of each subject in a period.
    async fn count(
        &self,
        subjects: &[Subject],
        summed: &[Subject],
        period: Option<&Calendar>,
        campaign: Option<&str>,
    ) -> Result<Vec<u64>, StoreError> {
        let counts = match period.map(Calendar::window) {
            Some(window) => self.store.clicks_within(Within { subjects, summed, window, campaign }).await?,
            None => HashMap::new(),
        };
        Ok(subjects.iter().map(|subject| counts.get(subject).copied().unwrap_or(0)).collect())
    }

    /// The stored sums of the best of these tags.
    async fn sums_of_tags(
        &self,
        mut tags: Vec<Tagged>,
        periods: &Comparison,
    ) -> Result<Vec<Ranked<String>>, StoreError> {
        tags.sort_by_key(|tag| Reverse(tag.ranked.clicks));
        tags.truncate(CANDIDATE_TAGS);
        let spellings = tags.iter().flat_map(|tag| &tag.spellings);
        let subjects: Vec<Subject> = spellings.map(|(owner, tag)| Subject::tag(*owner, tag)).collect();
        let clicks = self.count(&subjects, &[], Some(&periods.period), None).await?;
        let mut counts = clicks.into_iter().zip(self.count(&subjects, &[], periods.before.as_ref(), None).await?);
        let with_sums = |Tagged { ranked, spellings }| {
            let (clicks, before) =
                counts.by_ref().take(spellings.len()).fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
            Ranked { clicks, before, item: ranked.item }
        };
        Ok(tags.into_iter().map(with_sums).collect())
    }
}

/// A tag, the clicks of its links, and how they spell it.
struct Tagged {
    ranked: Ranked<String>,
    spellings: BTreeSet<(OwnerId, String)>,
}

fn add_up_tags<'a>(links: impl IntoIterator<Item = &'a Ranked<Link>>, case: Case) -> BTreeMap<String, Tagged> {
    let mut tags = BTreeMap::new();
    for Ranked { item: link, clicks, before } in links {
        let mut counted = HashSet::new();
        for tag in link.content_or_blank().tags.iter() {
            let name = if case == Case::Ignored { caseless(tag) } else { tag.to_owned() };
            let Tagged { ranked, spellings } = tags.entry(name.clone()).or_insert_with(|| Tagged {
                ranked: Ranked { item: tag.to_owned(), clicks: 0, before: 0 },
                spellings: BTreeSet::new(),
            });
            spellings.insert((link.owner, tag.to_owned()));
            if counted.insert(name) {
                ranked.clicks += clicks;
                ranked.before += before;
            }
        }
    }
    tags
}

fn most_first<T>(mut all: Vec<Ranked<T>>) -> Vec<Ranked<T>> {
    all.retain(|ranked| ranked.clicks > 0);
    all.sort_by_key(|ranked| Reverse(ranked.clicks));
    all
}
