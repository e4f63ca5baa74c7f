//! Finds the links with the most clicks in a period, and the links of a tag.
//!
//! Up to [`MAX_EXACT`] clicked links, all of them are counted. Above that, the candidates are the links that led on a day
//! of the period, and those with the most clicks of all time. Their numbers are exact too, but a link can be missing.

use std::cmp::Reverse;
use std::collections::HashSet;

use futures_util::future::try_join_all;
use stint_model::links::link::Link;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::links::statistics::calendar::Calendar;
use stint_model::links::statistics::leaders::{Leaders, MAX_LEADERS};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::History;
use stint_model::ports::store_error::StoreError;

use super::top_tags::Tags;
use super::{LinkStats, ReportRequest, Selection, Source};
use crate::links::lists::LinkFilter;
use crate::links::long_reads::ReadError;

/// How many links are counted one by one: for the top links, and for a tag.
pub const MAX_EXACT: usize = 1000;
/// With more than [`MAX_EXACT`] clicked links: how many of the daily top links are candidates for the ranking.
const LEADING: usize = 2 * MAX_LEADERS;
/// How many of the links with the most clicks of all time are candidates too.
const EVERGREENS: usize = 50;
/// The row budget for a ranking, which reads a row for each link and day. In a long period, only the best candidates
/// that fit the budget are counted, but at least three for each link that is shown.
const MAX_ROWS: usize = 15_000;

/// A link or tag, and how often people clicked it.
#[derive(Clone, Debug)]
pub struct Ranked<T> {
    pub item: T,
    /// The clicks in the period.
    pub clicks: u64,
    /// The clicks in the comparison period. May be left at 0 for links that rank too low to be shown.
    pub before: u64,
}

/// Live links and their tags with clicks in the period, the most first.
#[derive(Clone, Debug, Default)]
pub struct Top {
    pub links: Vec<Ranked<Link>>,
    /// Empty for a report on all owners, because tags of different teams aren't comparable.
    pub tags: Vec<Ranked<String>>,
    /// Whether only candidate links were counted. A tag's clicks then go by the tags that links had when clicked.
    pub is_partial: bool,
}

impl Top {
    /// Ranks links by the per-link click counts that were already read for the period and the period before.
    pub(super) fn of_histories(links: &[Link], period: &History, before: &History, ignores_case: bool) -> Self {
        let ranked = links.iter().map(|link| {
            let count = |history: &History| history.by_subject.get(&Subject::link(link.key)).copied().unwrap_or(0);
            Ranked { item: link.clone(), clicks: count(period), before: count(before) }
        });
        Self::of_all(ranked.collect(), ignores_case)
    }

    fn of_all(mut links: Vec<Ranked<Link>>, ignores_case: bool) -> Self {
        // Sort first, so that each tag gets the spelling of its most clicked link.
        links.sort_by_key(|link| Reverse(link.clicks));
        let tags = Tags::of_links(&links, ignores_case).into_ranked();
        Self { links: most_first(links), tags: most_first(tags), is_partial: false }
    }
}

impl LinkStats {
    /// Converts a selection by tag to all clicks of the links that have the tag now, unless there are too many links.
    pub async fn with_current_links(&self, of: Selection) -> Result<Selection, ReadError> {
        let (this, filter) = match &of.source {
            Source::Groups(filter) if of.is_tagged_at_click() => (self.clone(), filter.clone()),
            _ => return Ok(of),
        };
        let read = async move {
            let links = this.all_of(&filter).await?;
            Ok(links.map(|links| Source::Links { sums: this.waiting.add(&filter.tags, &links), links: links.into() }))
        };
        Ok(Selection { source: self.reads.run(of.viewer, read).await?.unwrap_or(of.source), ..of })
    }

    /// The top links and tags of a selection. A single link has none.
    pub(super) async fn top(&self, of: &Selection, request: &ReportRequest) -> Result<Top, ReadError> {
        if request.top_links == 0 {
            return Ok(Top::default());
        }
        let (this, of, request) = (self.clone(), of.clone(), request.clone());
        self.reads.run(of.viewer, async move { this.find_top(&of, &request).await }).await
    }

    async fn find_top(&self, of: &Selection, request: &ReportRequest) -> Result<Top, StoreError> {
        let filter = match &of.source {
            Source::Single(_) => return Ok(Top::default()),
            Source::Links { links, .. } => return self.rank_all(links, of, request).await,
            Source::Groups(filter) => filter,
        };
        let is_of_team = !filter.owners.contains(&None);
        let (candidates, is_partial) = self.candidates(filter, &request.top_period).await?;
        if !is_partial {
            let top = self.rank_all(&candidates, of, request).await?;
            return Ok(if is_of_team { top } else { Top { tags: Vec::new(), ..top } });
        }
        let affordable = (MAX_ROWS / request.top_period.days().count()).max(3 * request.top_links);
        let mut links = unranked(&candidates);
        self.rank_links(&mut links[..affordable.min(candidates.len())], request.top_links, of, request).await?;
        // Rank tags only in unfiltered reports, because a tag's statistics can't be split by domain or by another tag.
        let tags = if is_of_team && filter.domain == OnDomain::Any && filter.tags.is_empty() && of.campaign.is_none() {
            self.rank_tags(Tags::of_links(&links, of.ignores_case), filter, request).await?
        } else {
            Vec::new()
        };
        Ok(Top { links: most_first(links), tags: most_first(tags), is_partial })
    }

    /// Counts all these links, and adds them up for their tags.
    async fn rank_all(&self, links: &[Link], of: &Selection, request: &ReportRequest) -> Result<Top, StoreError> {
        let mut ranked = unranked(links);
        self.rank_links(&mut ranked, links.len(), of, request).await?;
        Ok(Top::of_all(ranked, of.ignores_case))
    }

    /// Counts and sorts the links. The first `compared` also get their clicks of the period before.
    async fn rank_links(
        &self,
        links: &mut [Ranked<Link>],
        compared: usize,
        of: &Selection,
        request: &ReportRequest,
    ) -> Result<(), StoreError> {
        let subjects =
            |links: &[Ranked<Link>]| links.iter().map(|it| vec![Subject::link(it.item.key)]).collect::<Vec<_>>();
        let campaign = of.campaign.as_deref();
        let clicks = self.count(&subjects(links), Some(&request.top_period), campaign).await?;
        links.iter_mut().zip(clicks).for_each(|(link, clicks)| link.clicks = clicks);
        links.sort_by_key(|link| Reverse(link.clicks));
        let before =
            self.count(&subjects(&links[..compared.min(links.len())]), request.before.as_ref(), campaign).await?;
        links.iter_mut().zip(before).for_each(|(link, before)| link.before = before);
        Ok(())
    }

    /// All links that match `filter`. `None` if there are too many to count one by one.
    pub(super) async fn all_of(&self, filter: &LinkFilter) -> Result<Option<Vec<Link>>, StoreError> {
        let page = self.lists.newest(filter, "", false, None, MAX_EXACT + 1).await?;
        let is_complete = page.next.is_none();
        Ok(if is_complete { Some(page.links) } else { None })
    }

    /// The links to count, the most promising first, and whether there are others with clicks.
    async fn candidates(&self, filter: &LinkFilter, period: &Calendar) -> Result<(Vec<Link>, bool), StoreError> {
        if !filter.tags.is_empty()
            && let Some(links) = self.all_of(filter).await?
        {
            return Ok((links, false));
        }
        let page = self.lists.most_clicked(filter, None, MAX_EXACT + 1).await?;
        let mut links: Vec<_> = page.links.into_iter().map(|(link, _)| link).filter(|it| filter.includes(it)).collect();
        if page.next.is_none() {
            return Ok((links, false));
        }
        links.truncate(EVERGREENS);
        let (mut days, window) = (Vec::new(), period.window());
        for owner in &filter.owners {
            days.extend(self.store.leaders(Subject::links_of(*owner), window.start.day(), window.end.day()).await?);
        }
        let found = try_join_all(Leaders::of_days(&days, LEADING).into_iter().map(|key| self.lists.store.find(key)));
        let leading = found.await?.into_iter().flatten().filter(|link| filter.includes(link));
        // Interleave the lists: four daily top links, then one all-time top link.
        let mut ranked: Vec<_> = (0..).zip(leading).chain((3..).step_by(LEADING / EVERGREENS).zip(links)).collect();
        ranked.sort_by_key(|(rank, _): &(usize, Link)| *rank);
        let mut seen = HashSet::new();
        Ok((ranked.into_iter().map(|(_, link)| link).filter(|link| seen.insert(link.key)).collect(), true))
    }

    /// The clicks of each item (a link or tag) in a period. An item lists the stored statistics that add up to it.
    pub(super) async fn count(
        &self,
        items: &[Vec<Subject>],
        period: Option<&Calendar>,
        campaign: Option<&str>,
    ) -> Result<Vec<u64>, StoreError> {
        let Some(period) = period else { return Ok(vec![0; items.len()]) };
        let clicks = self.store.clicks_of_each(&items.concat(), period.window(), campaign).await?;
        Ok(items.iter().map(|subjects| subjects.iter().filter_map(|subject| clicks.get(subject)).sum()).collect())
    }
}

fn unranked(links: &[Link]) -> Vec<Ranked<Link>> {
    links.iter().map(|link| Ranked { item: link.clone(), clicks: 0, before: 0 }).collect()
}

fn most_first<T>(mut all: Vec<Ranked<T>>) -> Vec<Ranked<T>> {
    all.retain(|ranked| ranked.clicks > 0);
    all.sort_by_key(|ranked| Reverse(ranked.clicks));
    all
}
