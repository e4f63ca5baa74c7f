//! Decides for which tags and teams the store adds up past clicks: each night for those with many clicked links, and at
//! once for those that somebody looks at. Reports are right without these sums, only slower.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use stint_model::domain::access::OwnerId;
use stint_model::domain::label::{caseless, spellings};
use stint_model::domain::on_domain::OnDomain;
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::click_store::Summing;
use stint_model::ports::clock::Clock;
use stint_model::ports::link_store::StoreError;
use tokio::time::{Instant, sleep};

use super::RankLinks;
use crate::lists::Among;

/// Fewer links have at most 15,000 rows in two years, and need no sums.
const MIN_LINKS: usize = 20;
/// A day is added up this long after its end, so that its last clicks have been counted.
const SETTLED_AFTER_MS: u64 = 60 * 60 * 1000;
/// How many of a day's clicked links are looked at to find busy groups.
const SAMPLE: u32 = 50_000;
/// How many groups can wait, of those that were looked at and of those that were busy.
const MAX_WAITING: usize = 1000;
/// How many busy groups are added up without a pause, unless others are wanted meanwhile.
const BUSY_AT_ONCE: usize = 10;

/// The links with a tag in any letter case, or without one, all links that were ever clicked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    owner: Option<OwnerId>,
    tag: Option<String>,
}

impl Group {
    fn sums(&self) -> Subject {
        Subject::summed(self.owner, &caseless(self.tag.as_deref().unwrap_or_default()))
    }
}

/// The groups that somebody has looked at, and whose sums are checked next.
#[derive(Debug, Default)]
pub struct WantedSums(Mutex<BTreeSet<Group>>);

impl WantedSums {
    /// The sums that may help with so many links of `among`. They will be brought up to date.
    pub(super) fn of(&self, among: &Among, links: usize) -> Vec<Subject> {
        if links < MIN_LINKS {
            return Vec::new();
        }
        let groups: Vec<Group> =
            among.owners.iter().map(|&owner| Group { owner, tag: among.tags.first().cloned() }).collect();
        let (sums, mut wanted) = (groups.iter().map(Group::sums).collect(), self.0.lock());
        let room = MAX_WAITING.saturating_sub(wanted.len());
        wanted.extend(groups.into_iter().take(room));
        sums
    }
}

/// Keeps the sums up to date.
#[derive(Debug)]
pub struct SumUpClicks {
    ranks: RankLinks,
    clock: Arc<dyn Clock>,
    /// The last day whose busy groups were found, and those of them that are left, the busiest last.
    busy: Mutex<(Option<Day>, Vec<Group>)>,
}

impl SumUpClicks {
    /// Adds up the clicks that `ranks` reads.
    pub fn new(ranks: RankLinks, clock: Arc<dyn Clock>) -> Self {
        Self { ranks, clock, busy: Mutex::default() }
    }

    /// Adds up the wanted groups and some busy ones. A group that fails waits until it is wanted or busy again.
    ///
    /// # Errors
    /// The first [`StoreError`].
    pub async fn work(&self) -> Result<(), StoreError> {
        let last = Day::of(UnixMs::from_clock(self.clock.unix_ms().saturating_sub(SETTLED_AFTER_MS))).back(1);
        let is_new_day = self.busy.lock().0.replace(last) != Some(last);
        if is_new_day {
            let groups = busiest(self.ranks.store.clicked_links(last, SAMPLE).await?);
            self.busy.lock().1 = groups;
        }
        let (wanted, mut outcome) = (std::mem::take(&mut *self.ranks.wanted.0.lock()), Ok(()));
        for group in wanted {
            outcome = outcome.and(self.sum_up(&group, last).await);
        }
        for _ in 0..BUSY_AT_ONCE {
            let Some(group) = self.busy.lock().1.pop() else { break };
            outcome = outcome.and(self.sum_up(&group, last).await);
            if !self.ranks.wanted.0.lock().is_empty() {
                break;
            }
        }
        outcome
    }

    async fn sum_up(&self, group: &Group, last: Day) -> Result<(), StoreError> {
        let mut started = Instant::now();
        let links = self.links_of(group).await?;
        let mut work = Summing { sums: group.sums(), links, last, needs_tallies: group.tag.is_some(), may_begin: true };
        loop {
            let goes_on = work.links.len() >= MIN_LINKS && self.ranks.store.sum_up(&work).await?;
            // This takes at most half the time of one connection.
            sleep(started.elapsed()).await;
            if !goes_on {
                return Ok(());
            }
            // Otherwise, two nodes that have seen different links could begin in turn for ever.
            (started, work.may_begin) = (Instant::now(), false);
        }
    }

    /// None if there are too many to be counted one by one.
    async fn links_of(&self, group: &Group) -> Result<Vec<Subject>, StoreError> {
        let mut among = Among { owners: vec![group.owner], domain: OnDomain::Any, tags: Vec::new() };
        let links = if let Some(tag) = &group.tag {
            among.tags = spellings(std::slice::from_ref(tag), &self.ranks.lists.tags(&among.owners).await?);
            self.ranks.all_of(&among).await?
        } else {
            let (links, has_more) = self.ranks.most_clicked(&among).await?;
            (!has_more).then_some(links)
        };
        Ok(links.iter().flatten().map(|link| Subject::link(link.key)).collect())
    }
}

/// The groups to which enough of these links belong, given as their owners and tags. Those with most come last.
fn busiest(links: Vec<(OwnerId, Vec<String>)>) -> Vec<Group> {
    let mut counts = BTreeMap::new();
    for (owner, tags) in links {
        let tags = tags.into_iter().map(|tag| (Some(owner), Some(tag)));
        for (owner, tag) in tags.chain([(Some(owner), None), (None, None)]) {
            counts.entry((owner, tag.as_deref().map(caseless))).or_insert((0_usize, tag)).0 += 1;
        }
    }
    let busy = counts.into_iter().filter(|(_, (links, _))| *links >= MIN_LINKS);
    let mut busy: Vec<_> = busy.map(|((owner, _), (links, tag))| (Reverse(links), Group { owner, tag })).collect();
    busy.sort_unstable();
    busy.into_iter().take(MAX_WAITING).rev().map(|(_, group)| group).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_busy_if_enough_links_of_one_owner_have_its_tag_in_any_letter_case() {
        let links = [(1, "Xmas", 12), (1, "xmas", 8), (1, "rare", 19), (2, "xmas", 19)];
        let links = links.map(|(owner, tag, links)| vec![(OwnerId(owner), vec![tag.to_owned()]); links]).concat();
        let expected = [(Some(1), Some("Xmas")), (Some(1), None), (None, None)];
        let expected = expected.map(|(owner, tag)| Group { owner: owner.map(OwnerId), tag: tag.map(str::to_owned) });
        assert_eq!(busiest(links), expected);
    }
}
