//! Tests of finding links, with a store whose reads can be paused. This way, the tests replay races step by step,
//! without threads.

mod tiers;

use std::assert_matches;
use std::collections::HashMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use futures_util::poll;
use parking_lot::Mutex;
use stint_idgen::CodeKey;
use stint_link_cache::MemoryLinkCache;
use stint_model::access::OwnerId;
use stint_model::links::link::{LinkContent, VisitLimit};
use stint_model::links::ports::change_feed::FeedPosition;
use stint_model::links::ports::link_store::{
    CreateOutcome, EarlierRequest, Edit, EditRefusal, Editor, ListQuery, NewLink, ReplicaAnswer,
};
use stint_model::links::redirect::sparse::Sparse;
use stint_model::links::short_domain::Place;
use stint_model::ports::clock::ManualClock;
use stint_tasks::lifecycle::Tasks;
use tokio::sync::Semaphore;

use super::*;

/// A short name like this is a valid code, so it is converted to a key without a lookup.
const NAME: &str = "abc";

/// Links in memory. A read gets its result at once, but returns it only when the test opens the gate.
#[derive(Debug)]
struct GatedStore {
    links: Mutex<HashMap<Key, Link>>,
    /// The versions that a replica has.
    copies: Mutex<HashMap<Key, Link>>,
    copy_reads: AtomicUsize,
    aliases: Mutex<HashMap<Alias, Key>>,
    gate: Semaphore,
    reads: AtomicUsize,
    counted: AtomicUsize,
    is_down: AtomicBool,
}

impl Default for GatedStore {
    fn default() -> Self {
        Self {
            links: Mutex::default(),
            copies: Mutex::default(),
            copy_reads: AtomicUsize::new(0),
            aliases: Mutex::default(),
            gate: Semaphore::new(Semaphore::MAX_PERMITS),
            reads: AtomicUsize::new(0),
            counted: AtomicUsize::new(0),
            is_down: AtomicBool::new(false),
        }
    }
}

impl GatedStore {
    fn put(&self, link: &Arc<Link>) {
        self.links.lock().insert(link.key, (**link).clone());
    }

    fn close_gate(&self) {
        self.gate.forget_permits(Semaphore::MAX_PERMITS);
    }

    fn open_gate(&self) {
        self.gate.add_permits(Semaphore::MAX_PERMITS - self.gate.available_permits());
    }

    fn reads(&self) -> usize {
        self.reads.load(Ordering::Relaxed)
    }

    fn check_is_up(&self) -> Result<(), StoreError> {
        let source = Arc::new(std::io::Error::other("down"));
        if self.is_down.load(Ordering::Relaxed) {
            return Err(StoreError::Unavailable { operation: "test", source });
        }
        Ok(())
    }
}

#[async_trait]
impl LinkStore for GatedStore {
    async fn create(&self, _: Vec<NewLink>) -> Result<Vec<CreateOutcome>, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn note_requests(&self, _: OwnerId, _: Vec<(String, Key)>, _: UnixMs) -> Result<(), StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn find(&self, key: Key) -> Result<Option<Link>, StoreError> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        let answer = self.check_is_up().map(|()| self.links.lock().get(&key).cloned());
        drop(self.gate.acquire().await.expect("the semaphore is never closed"));
        answer
    }

    async fn find_on_replica(&self, key: Key, among: Replicas) -> ReplicaAnswer<Link> {
        if among == Replicas::Distant {
            return ReplicaAnswer::Unknown;
        }
        self.copy_reads.fetch_add(1, Ordering::Relaxed);
        self.copies.lock().get(&key).cloned().map_or(ReplicaAnswer::Missing, ReplicaAnswer::Found)
    }

    async fn find_requests(&self, _: OwnerId, _: Vec<String>) -> Result<Vec<EarlierRequest>, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn find_alias(&self, alias: &Alias) -> Result<Option<Key>, StoreError> {
        self.check_is_up()?;
        self.reads.fetch_add(1, Ordering::Relaxed);
        Ok(self.aliases.lock().get(alias).copied())
    }

    async fn list(&self, _: ListQuery) -> Result<Vec<Link>, StoreError> {
        unreachable!("these tests don't call this")
    }

    async fn edit_as(&self, _: Editor, key: Key, _: Edit) -> Result<Result<Link, EditRefusal>, StoreError> {
        drop(self.gate.acquire().await.expect("the semaphore is never closed"));
        let mut links = self.links.lock();
        let Some(link) = links.get_mut(&key) else { return Ok(Err(EditRefusal::NotApplicable)) };
        (link.version, link.content) = (link.version + 1, None);
        Ok(Ok(link.clone()))
    }

    async fn count_visits(&self, keys: Vec<Key>) -> Result<Vec<VisitOutcome>, StoreError> {
        self.check_is_up()?;
        self.counted.fetch_add(keys.len(), Ordering::Relaxed);
        let mut links = self.links.lock();
        let outcomes = keys.into_iter().map(|key| {
            let content = links.get_mut(&key).and_then(|link| link.content.as_mut());
            match content.and_then(|content| content.limit.as_mut()) {
                None => VisitOutcome::NotLimited,
                Some(limit) if limit.visits >= limit.max => VisitOutcome::UsedUp,
                Some(limit) => {
                    limit.visits += 1;
                    VisitOutcome::Counted
                }
            }
        });
        Ok(outcomes.collect())
    }

    async fn forget_idempotency_before(&self, _: UnixMs) -> Result<u64, StoreError> {
        unreachable!("these tests don't call this")
    }
}

/// The use case with the gated store and a real cache.
struct Case {
    store: Arc<GatedStore>,
    cache: Arc<MemoryLinkCache>,
    clock: Arc<ManualClock>,
    resolve: ResolveLinks,
    _visits: Tasks,
}

impl Case {
    fn new() -> Self {
        Self::with(Tiers::local_only)
    }

    fn with(tiers: impl FnOnce(Arc<MemoryLinkCache>) -> Tiers) -> Self {
        let (store, clock) = (Arc::<GatedStore>::default(), Arc::<ManualClock>::default());
        let cache = Arc::new(MemoryLinkCache::new(100, Some(Duration::from_secs(30)), Arc::clone(&clock) as _));
        let codec = Arc::new(KeyCodec::new(&CodeKey::from_bytes([0; 16])));
        let tasks = Tasks::default();
        let visits = CountVisits::start(store.clone(), Duration::from_secs(10), &tasks);
        let links: Arc<dyn LinkStore> = Arc::clone(&store) as _;
        let tiers = tiers(Arc::clone(&cache));

        let resolve = ResolveLinks::new(links, tiers, codec, visits, false, Arc::clone(&clock) as _);
        Self { store, cache, clock, resolve, _visits: tasks }
    }

    /// The version of the link that a request gets.
    async fn version(&self) -> Option<i64> {
        self.resolve.find(NAME).await.unwrap().map(|(link, _)| link.version)
    }

    async fn follow(&self, count: bool) -> Follow {
        self.try_follow(NAME, count).await.unwrap()
    }

    async fn try_follow(&self, name: &str, count: bool) -> Result<Follow, BatchError> {
        retry_if_changed(|| async {
            let Some((link, tier)) = self.resolve.find(name).await? else { return Ok(Some(Follow::Missing)) };
            self.resolve.follow(link, tier, count).await
        })
        .await
    }

    /// Checks that finished reads are removed from the map. Otherwise it would grow forever.
    #[track_caller]
    fn assert_no_read_in_progress(&self) {
        let flights = format!("{:?}", self.resolve.flights);
        assert!(flights.contains("data: {}"), "{flights}");
    }
}

fn link(version: i64) -> Arc<Link> {
    let stint_idgen::AliasPlace::Key(key) = KeyCodec::new(&CodeKey::from_bytes([0; 16])).place_alias(NAME) else {
        panic!("a short name is a key")
    };
    let content = LinkContent::new(format!("https://example.com/{version}").parse().unwrap());
    let created_at = UnixMs::new(0).unwrap();
    Arc::new(Link {
        key,
        alias: None,
        owner: OwnerId(1),
        version,
        created_at,
        content: Some(content),
        naming: Sparse::default(),
        place: Place::default(),
    })
}

fn edited(version: i64, edit: impl FnOnce(&mut LinkContent)) -> Arc<Link> {
    let mut link = (*link(version)).clone();
    edit(link.content.as_mut().unwrap());
    Arc::new(link)
}

fn limited(version: i64, max: i64, visits: i64) -> Arc<Link> {
    edited(version, |content| content.limit = Some(VisitLimit { max, visits }))
}

fn tombstone(version: i64) -> Arc<Link> {
    Arc::new(Link { content: None, ..(*link(version)).clone() })
}

#[tokio::test]
async fn a_request_ignores_a_not_found_from_a_read_that_began_before_it() {
    let case = Case::new();
    case.store.close_gate();
    let mut early = pin!(case.version());
    assert!(poll!(&mut early).is_pending());
    case.store.put(&link(1)); // Acknowledged, perhaps by another node: this node's cache doesn't have it.
    let mut late = pin!(case.version());
    assert!(poll!(&mut late).is_pending());
    assert_eq!(case.store.reads(), 1, "the late one waits for the early one's read");
    case.store.open_gate();
    assert_eq!(early.await, None);
    assert_eq!(late.await, Some(1));
    case.assert_no_read_in_progress();
}

#[tokio::test]
async fn after_several_shared_reads_that_find_nothing_a_request_reads_by_itself() {
    let case = Case::new();
    case.store.close_gate();
    let mut late = pin!(case.version());
    for _ in 0..ATTEMPTS {
        let mut early = Box::pin(case.version());
        assert!(poll!(&mut early).is_pending() && poll!(&mut late).is_pending());
        case.store.open_gate();
        assert_eq!(early.await, None);
        case.store.close_gate();
    }
    case.store.put(&link(1));
    case.store.open_gate();
    assert_eq!(late.await, Some(1));
    assert_eq!(case.store.reads(), ATTEMPTS + 1);
}

#[tokio::test]
async fn a_not_found_is_not_cached() {
    let case = Case::new();
    assert_eq!(case.follow(true).await, Follow::Missing);
    case.store.put(&link(1));
    assert_matches!(case.follow(true).await, Follow::To { tier: Tier::Store, .. });
    assert_matches!(case.follow(true).await, Follow::To { tier: Tier::L1, .. });
    assert_eq!(case.store.reads(), 2);
}

#[tokio::test]
async fn a_read_that_began_before_a_change_returns_the_new_version() {
    for newest in [link(2), tombstone(2)] {
        let case = Case::new();
        case.store.put(&link(1));
        case.store.close_gate();
        let (mut first, mut second) = (pin!(case.version()), pin!(case.version()));
        assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
        case.store.put(&newest);
        case.cache.note_change(&newest, 0);
        case.store.open_gate();
        assert_eq!((first.await, second.await), (Some(2), Some(2)));
        assert_eq!(case.cache.link(newest.key), Some(newest));
    }
}

#[tokio::test]
async fn many_requests_at_once_read_the_store_once() {
    let case = Case::new();
    case.store.put(&link(1));
    case.store.close_gate();
    let mut all = join_all((0..100).map(|_| case.version()));
    assert!(poll!(&mut all).is_pending());
    case.store.open_gate();
    assert_eq!(all.await, vec![Some(1); 100]);
    assert_eq!(case.store.reads(), 1);
    case.assert_no_read_in_progress();
}

#[tokio::test]
async fn if_the_request_that_reads_is_cancelled_another_one_reads_for_all() {
    let case = Case::new();
    case.store.put(&link(1));
    case.store.close_gate();
    let mut first = Box::pin(case.version());
    assert!(poll!(&mut first).is_pending());
    let mut others = join_all((0..3).map(|_| case.version()));
    assert!(poll!(&mut others).is_pending());
    drop(first);
    assert!(poll!(&mut others).is_pending());
    assert_eq!(case.store.reads(), 2, "one of the others reads for all of them");
    case.store.open_gate();
    assert_eq!(others.await, vec![Some(1); 3]);
    assert_eq!(case.store.reads(), 2);
    case.assert_no_read_in_progress();
}

#[tokio::test]
async fn no_read_remains_after_all_its_requests_were_cancelled() {
    let case = Case::new();
    case.store.close_gate();
    let mut all: Vec<_> = (0..3).map(|_| Box::pin(case.version())).collect();
    for request in &mut all {
        assert!(poll!(request).is_pending());
    }
    drop(all);
    case.assert_no_read_in_progress();
    case.store.put(&link(1));
    case.store.open_gate();
    assert_eq!(case.version().await, Some(1));
}

#[tokio::test]
async fn if_the_store_is_down_all_waiting_requests_fail_and_the_next_one_tries_again() {
    let case = Case::new();
    case.store.put(&link(1));
    case.store.is_down.store(true, Ordering::Relaxed);
    case.store.close_gate();
    let mut all = join_all((0..3).map(|_| case.resolve.find(NAME)));
    assert!(poll!(&mut all).is_pending());
    case.store.is_down.store(false, Ordering::Relaxed);
    case.store.open_gate();
    assert!(all.await.iter().all(|answer| matches!(answer, Err(StoreError::Unavailable { .. }))));
    assert_eq!(case.version().await, Some(1));
    case.store.is_down.store(true, Ordering::Relaxed);
    assert_eq!(case.version().await, Some(1), "what is cached is served without the store");
    assert!(case.resolve.find("xyz").await.is_err() && case.resolve.find("a-long-alias").await.is_err());
}

#[tokio::test]
async fn invalid_names_are_not_found_without_reading_the_store() {
    let case = Case::new();
    for name in ["", "a b", "a//b", "a.", "favicon.ico", "api/x", "a+", "🎁", &"x".repeat(65)] {
        assert_eq!(case.try_follow(name, true).await.unwrap(), Follow::Missing, "{name:?}");
    }
    assert_eq!(case.store.reads(), 0);
}

#[tokio::test]
async fn an_alias_is_cached_but_a_missing_one_is_looked_up_each_time() {
    let case = Case::new();
    assert!(case.resolve.find("our-summer-sale").await.unwrap().is_none());
    case.store.put(&link(1));
    let alias: Alias = "our-summer-sale".parse().unwrap();
    case.store.aliases.lock().insert(alias, link(1).key);
    for _ in 0..3 {
        assert_eq!(case.resolve.key(None, "our-summer-sale").await.unwrap(), Some(link(1).key));
    }
    assert_eq!(case.store.reads(), 2);
    assert!(case.resolve.find("our-summer-sale").await.unwrap().is_some());
    assert!(case.resolve.find("Our-Summer-Sale").await.unwrap().is_none());
}

#[tokio::test]
async fn expiry_is_checked_on_every_hit() {
    let case = Case::new();
    let expiry = UnixMs::from_clock(case.clock.unix_ms() + 10);
    case.store.put(&edited(1, |content| content.expires_at = Some(expiry)));
    assert_matches!(case.follow(true).await, Follow::To { limited: false, .. });
    case.clock.advance(Duration::from_millis(9));
    assert_matches!(case.follow(true).await, Follow::To { tier: Tier::L1, .. });
    case.clock.advance(Duration::from_millis(1));
    assert_eq!(case.follow(true).await, Follow::Expired(expiry));
    assert_eq!(case.store.reads(), 1);
}

#[tokio::test]
async fn visits_of_a_limited_link_are_counted_until_none_is_left() {
    let case = Case::new();
    case.store.put(&limited(1, 2, 0));
    for _ in 0..2 {
        assert_matches!(case.follow(true).await, Follow::To { limited: true, .. });
    }
    assert_eq!(case.follow(true).await, Follow::UsedUp);
    assert_eq!(case.follow(false).await, Follow::UsedUp);
    case.store.is_down.store(true, Ordering::Relaxed);
    assert!(case.try_follow(NAME, true).await.is_err(), "a visit that can't be counted isn't admitted");
    assert!(case.try_follow(NAME, false).await.is_err());
}

#[tokio::test]
async fn a_request_that_does_not_count_uses_no_visit() {
    let case = Case::new();
    case.store.put(&limited(1, 1, 0));
    for _ in 0..3 {
        assert_matches!(case.follow(false).await, Follow::To { limited: true, .. });
    }
    assert_eq!(case.store.counted.load(Ordering::Relaxed), 0);
    assert_matches!(case.follow(true).await, Follow::To { limited: true, .. });
}

#[tokio::test]
async fn a_cached_link_is_read_again_if_its_limit_was_removed() {
    for count in [true, false] {
        for (now, expected) in [(link(2), None), (tombstone(2), Some(Follow::Deleted))] {
            let case = Case::new();
            case.store.put(&limited(1, 1, 0));
            assert_matches!(case.follow(false).await, Follow::To { limited: true, .. });
            case.store.put(&now); // Another node changed it; this one's cache still says "limited".
            let expected = expected.unwrap_or(Follow::To { link: Arc::clone(&now), limited: false, tier: Tier::L1 });
            assert_eq!(case.follow(count).await, expected);
            assert_eq!(case.cache.link(now.key), Some(now));
        }
    }
}
