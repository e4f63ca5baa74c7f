//! Precomputes daily sums for busy tags in the background, so that their reports read few rows.
//!
//! A tag is queued when somebody views its statistics. The tags of the most clicked links are also queued regularly, so
//! that even their first report is fast. Nothing depends on this: a day without a sum is read from the links' rows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::ports::click_store::SumsOf;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::links::statistics::period::Day;
use stint_model::links::statistics::subject::Subject;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_telemetry::failing::TaskMonitor;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::{LinkStats, MAX_EXACT};
use crate::links::lists::LinkFilter;
use crate::links::long_reads::ReadError;

/// With fewer links or clicks, a tag has so few rows that it needs no sums.
const MIN_LINKS: usize = 20;
const MIN_CLICKS: u64 = 10_000;
/// How many tags can be queued for summing. Each takes up to 8 kB.
const MAX_WAITING: usize = 1000;
/// When a node first looks for the tags of the most clicked links, and how often after that.
const LOOK_AFTER: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_hours(6);
/// However often a tag is viewed, its sums are checked no more often than this.
const BETWEEN_ROUNDS: Duration = Duration::from_secs(5);
/// A pseudo-owner, so that background summing competes for read permits like any other owner.
const BACKGROUND: OwnerId = OwnerId(-1);

/// The tags that are queued for summing, with their links.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    tags: Mutex<BTreeMap<SumsOf, Vec<Key>>>,
    has_more: Notify,
}

impl Waiting {
    /// Queues a tag for summing, and returns the ID of its sums. `None` if it has too few links to need sums.
    pub(super) fn add(&self, spellings: &[String], links: &[Link]) -> Option<SumsOf> {
        if links.len() < MIN_LINKS {
            return None;
        }
        let is_wanted = |(_, tag): &(OwnerId, &str)| spellings.iter().any(|wanted| wanted == tag);
        let of = SumsOf::tags(&links.iter().flat_map(tags_of).filter(is_wanted).collect());
        let mut tags = self.tags.lock();
        if tags.len() < MAX_WAITING {
            tags.insert(of, links.iter().map(|link| link.key).collect());
            self.has_more.notify_one();
        }
        Some(of)
    }
}

impl LinkStats {
    /// Makes the missing sums of busy tags; never returns.
    pub async fn keep_sums(self, monitor: TaskMonitor) {
        let looking = async {
            let mut monitor = monitor.clone();
            sleep(LOOK_AFTER).await;
            loop {
                monitor.note_and_log(&self.add_popular_tags().await);
                sleep(LOOK_EVERY).await;
            }
        };
        let summing = async {
            let mut monitor = monitor.clone();
            loop {
                self.waiting.has_more.notified().await;
                let tags = std::mem::take(&mut *self.waiting.tags.lock());
                for (of, links) in tags {
                    monitor.note_and_log(&self.sum_missing_days(of, links).await);
                }
                sleep(BETWEEN_ROUNDS).await;
            }
        };
        tokio::join!(looking, summing);
    }

    async fn add_popular_tags(&self) -> Result<(), ReadError> {
        let filter = |owner, tags| LinkFilter { owners: vec![owner], domain: OnDomain::Any, tags };
        let (lists, all) = (Arc::clone(&self.lists), filter(None, Vec::new()));
        let popular = self.gently(async move { lists.most_clicked(&all, None, MAX_EXACT).await }).await?.links;
        let tags: BTreeSet<_> = popular.iter().flat_map(|(link, _)| tags_of(link)).collect();
        for (owner, tag) in tags {
            let (this, tagged) = (self.clone(), filter(Some(owner), vec![tag.to_owned()]));
            if let Some(links) = self.gently(async move { this.all_of(&tagged).await }).await? {
                self.waiting.add(&[tag.to_owned()], &links);
            }
        }
        Ok(())
    }

    async fn sum_missing_days(&self, of: SumsOf, keys: Vec<Key>) -> Result<(), ReadError> {
        let links: Arc<[Subject]> = keys.iter().copied().map(Subject::link).collect();
        let today = Day::of(UnixMs::from_clock(self.clock.unix_ms()));
        let shared = || (Arc::clone(&self.store), Arc::clone(&links));
        let (store, all) = shared();
        let find = async move {
            let is_busy = store.totals(&all).await?.values().sum::<u64>() >= MIN_CLICKS;
            if is_busy { store.unsummed_days(of, &all, today).await } else { Ok(Vec::new()) }
        };
        for day in self.gently(find).await? {
            let (store, all) = shared();
            self.gently(async move { store.sum_day(of, &all, day).await }).await?;
        }
        Ok(())
    }

    /// Runs `work`, and then rests for as long as it took.
    async fn gently<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> Result<T, ReadError> {
        let started = Instant::now();
        let outcome = self.reads.run(BACKGROUND, work).await;
        sleep(started.elapsed()).await;
        outcome
    }
}

fn tags_of(link: &Link) -> impl Iterator<Item = (OwnerId, &str)> {
    link.content.iter().flat_map(|content| content.tags.iter()).map(|tag| (link.owner, tag))
}
