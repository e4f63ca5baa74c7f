//! Finds the tags with the most clicks in a period.
//!
//! If a team has few clicked links, their clicks are added up. Otherwise the tags of the top links aren't enough: a
//! mailing of 800 links with one click each has no top link. So each tag's own statistics are read. Doing that for all
//! tags would take long, but no tag has more clicks in a period than in total. So they are counted in the order of their
//! totals, until the next total is too low to enter the list.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::statistics::subject::Subject;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::caseless;

use super::{LinkStats, Ranked, ReportRequest};
use crate::links::lists::LinkFilter;

/// How many of an owner's tags compete, besides those of the top links.
const MAX_TAGS: usize = 50_000;
/// How many tags are counted first. Each further round counts twice as many.
const FIRST_ROUND: usize = 50;
/// No further round begins once this many daily rows may have been read.
const MAX_ROWS: u64 = 150_000;

/// Tags by their names, which are in lower case if letter case is ignored.
pub(super) struct Tags {
    by_name: BTreeMap<String, Tagged>,
    ignores_case: bool,
}

/// A tag, and how the links of each owner spell it.
struct Tagged {
    ranked: Ranked<String>,
    spellings: BTreeMap<OwnerId, Vec<String>>,
}

/// A tag that may be among the top tags.
struct Candidate {
    ranked: Ranked<String>,
    subjects: Vec<Subject>,
    total: u64,
}

impl Tags {
    /// The tags of these links, with their clicks. Each is spelled as on its first link.
    pub(super) fn of_links(links: &[Ranked<Link>], ignores_case: bool) -> Self {
        let mut tags = Self { by_name: BTreeMap::new(), ignores_case };
        for Ranked { item: link, clicks, before } in links {
            let mut counted = HashSet::new();
            for tag in link.content_or_blank().tags.iter() {
                let ranked = tags.add(link.owner, tag);
                if counted.insert(ranked.item.clone()) {
                    ranked.clicks += clicks;
                    ranked.before += before;
                }
            }
        }
        tags
    }

    pub(super) fn into_ranked(self) -> Vec<Ranked<String>> {
        self.by_name.into_values().map(|tag| tag.ranked).collect()
    }

    fn add(&mut self, owner: OwnerId, tag: &str) -> &mut Ranked<String> {
        let name = if self.ignores_case { caseless(tag) } else { tag.to_owned() };
        let Tagged { ranked, spellings } = self.by_name.entry(name).or_insert_with(|| Tagged {
            ranked: Ranked { item: tag.to_owned(), clicks: 0, before: 0 },
            spellings: BTreeMap::new(),
        });
        let spellings = spellings.entry(owner).or_default();
        if spellings.iter().all(|known| known != tag) {
            spellings.push(tag.to_owned());
        }
        ranked
    }
}

impl LinkStats {
    /// Ranks the owners' tags by their own statistics. `of_top_links` are the tags of the top links.
    pub(super) async fn rank_tags(
        &self,
        of_top_links: Tags,
        filter: &LinkFilter,
        request: &ReportRequest,
    ) -> Result<Vec<Ranked<String>>, StoreError> {
        let mut waiting = self.candidate_tags(of_top_links, filter).await?;
        // One more than is shown tells a page that it can offer more.
        let (wanted, days) = (request.top_links + 1, request.top_period.days().count() as u64);
        let (mut best, mut size, mut rows) = (Vec::<Candidate>::new(), FIRST_ROUND, 0);
        while !waiting.is_empty() && rows < MAX_ROWS {
            let mut round: Vec<_> = waiting.drain(..size.min(waiting.len())).collect();
            let clicks = self.count(&subjects(&round), Some(&request.top_period), None).await?;
            round.iter_mut().zip(clicks).for_each(|(tag, clicks)| tag.ranked.clicks = clicks);
            rows += round.iter().map(|tag| tag.total.min(days)).sum::<u64>();
            best.extend(round);
            best.sort_by_key(|tag| Reverse(tag.ranked.clicks));
            best.truncate(wanted);
            let lowest = best.get(wanted - 1).map_or(0, |tag| tag.ranked.clicks);
            waiting.retain(|tag| tag.total > lowest);
            size *= 2;
        }
        let before = self.count(&subjects(&best), request.before.as_ref(), None).await?;
        Ok(best.into_iter().zip(before).map(|(tag, before)| Ranked { before, ..tag.ranked }).collect())
    }

    /// The tags with clicks, in the order in which to count them. The best tags of the top links come first, so that
    /// they are found even if old tags with higher totals use up the budget.
    async fn candidate_tags(&self, mut tags: Tags, filter: &LinkFilter) -> Result<Vec<Candidate>, StoreError> {
        for owner in filter.owners.iter().flatten() {
            for tag in self.lists.search.tags_in_use(*owner, MAX_TAGS).await? {
                tags.add(*owner, &tag);
            }
        }
        let candidate = |Tagged { ranked, spellings }| {
            let subjects = spellings.iter().flat_map(|(owner, spellings)| Subject::of_spellings(*owner, spellings));
            Candidate { ranked, subjects: subjects.collect(), total: 0 }
        };
        let mut candidates: Vec<_> = tags.by_name.into_values().map(candidate).collect();
        let totals = self.store.totals(&subjects(&candidates).concat()).await?;
        for tag in &mut candidates {
            tag.total = tag.subjects.iter().filter_map(|subject| totals.get(subject)).sum();
        }
        candidates.retain(|tag| tag.total > 0);
        candidates.sort_by_key(|tag| Reverse((tag.ranked.clicks, tag.total)));
        let rest = FIRST_ROUND.min(candidates.len());
        candidates[rest..].sort_by_key(|tag| Reverse(tag.total));
        Ok(candidates)
    }
}

fn subjects(tags: &[Candidate]) -> Vec<Vec<Subject>> {
    tags.iter().map(|tag| tag.subjects.clone()).collect()
}
