//! The cache in this process's memory (L1). Its size is limited. It never stores a link that is older than a change it
//! knows of, and returns a link only shortly after the link was read or known to be current.
//!
//! For each changed link, it records the new version as a *floor*. A reader that returns from the store with an older
//! version can neither cache nor use it. The floor is deleted once no such read can still be in progress.

mod hits;

use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use stint_idgen::Key;
use stint_model::domain::access::OwnerId;
use stint_model::domain::alias::Alias;
use stint_model::domain::link::Link;
use stint_model::domain::target_url::UrlHash;
use stint_model::ports::clock::Clock;

use self::hits::Hits;
use stint_model::domain::packed_link::{pack, unpack};

/// How long a changed link's floor (its lowest acceptable version) is kept: much longer than any read of the store may
/// take.
const FLOOR_KEPT: Duration = Duration::from_mins(1);

/// How long a link is used after it was last known to be current, unless `cache.l1_ttl` is set.
const UNCONFIRMED_FOR: Duration = Duration::from_secs(30);
/// No link stays cached longer than this, because nodes aren't told of changes that are made directly with SQL.
const MAX_AGE: Duration = Duration::from_hours(1);
/// A serialized link below this many bytes counts as one entry. Longer links count as several, so that the cache's
/// memory is limited.
const BYTES_PER_ENTRY: usize = 256;
/// How many links are also kept unpacked. They take about 6 MB.
const POPULAR_LINKS: usize = 16_384;
/// Space is reserved at startup for at most this many links.
const MAX_RESERVED: usize = 4_000_000;

/// Links, aliases and targets in this process's memory.
#[derive(Debug)]
pub struct MemoryLinkCache {
    links: Cache<Key, Packed, BySize>,
    /// Unpacked copies of the most followed links. Each takes three times as much memory.
    popular: Cache<Key, Entry, BySize>,
    hits: Hits,
    /// Link keys by alias. The aliases are bytes, so that a name built in a buffer needs no UTF-8 check.
    aliases: Cache<Box<[u8]>, Key>,
    targets: Cache<(OwnerId, UrlHash), (Key, i64)>,
    floors: Mutex<Floors>,
    ttl: Option<Duration>,
    /// Up to this second of the monotonic clock, all changes of links have been applied to the cache.
    confirmed_at: AtomicU64,
    /// [`Self::confirm`] doesn't extend the lifetime of links that were cached before this second.
    confirmable_from: AtomicU64,
    clock: Arc<dyn Clock>,
}

#[derive(Clone, Debug)]
struct Entry {
    link: Arc<Link>,
    stored_at: Duration,
    weight: u64,
}

/// A serialized cache entry: the link's version, the time at which it was cached, and the link.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Packed(Box<[u8]>);

/// How many entries a link counts as.
#[derive(Clone, Copy, Debug)]
struct BySize;

#[derive(Debug, Default)]
struct Floors {
    versions: HashMap<Key, i64>,
    noted: VecDeque<(Duration, Key, i64)>,
}

impl MemoryLinkCache {
    /// A cache for up to `entries` ordinary links, or fewer long ones, and for as many aliases and targets. Links
    /// expire after `ttl`. Without one, they stay while [`Self::confirm`] is called.
    pub fn new(entries: usize, ttl: Option<Duration>, clock: Arc<dyn Clock>) -> Self {
        let popular = entries.min(POPULAR_LINKS);
        let links = Cache::with_weighter(entries, entries as u64, BySize);
        // Preallocate, so that no request waits while a large table grows. Memory pages cost nothing until they are
        // used.
        links.reserve(entries.min(MAX_RESERVED));
        Self {
            links,
            popular: Cache::with_weighter(popular, popular as u64, BySize),
            hits: Hits::new(),
            aliases: Cache::new(entries),
            targets: Cache::new(entries),
            floors: Mutex::default(),
            ttl,
            confirmed_at: AtomicU64::new(0),
            confirmable_from: AtomicU64::new(0),
            clock,
        }
    }

    /// A cached link. It can be deleted (a tombstone).
    pub fn link(&self, key: Key) -> Option<Arc<Link>> {
        let is_fresh = |entry: &Entry| self.clock.monotonic() < self.expiry(entry.stored_at);
        if let Some(entry) = self.popular.get(&key) {
            self.hits.count(key);
            return is_fresh(&entry).then_some(entry.link);
        }
        let packed = self.links.get(&key)?;
        let entry = packed.unpack(key).filter(is_fresh)?;
        // The lock keeps the link from being replaced or removed after the check. A visitor doesn't wait for it.
        if let Some(_floors) = self.floors.try_lock()
            && self.links.peek(&key) == Some(packed)
        {
            self.popular.insert(key, entry.clone());
        }
        Some(entry.link)
    }

    /// The links with the most recent hits, at most `limit`. Each call halves the weight of the hits so far.
    pub fn most_followed(&self, limit: usize) -> Vec<Key> {
        let mut links: Vec<_> = self.popular.iter().map(|(key, _)| (key, self.hits.of(key))).collect();
        self.hits.halve();
        links.sort_unstable_by_key(|(_, hits)| Reverse(*hits));
        links.into_iter().take(limit).filter(|(_, hits)| *hits > 0).map(|(key, _)| key).collect()
    }

    fn expiry(&self, stored_at: Duration) -> Duration {
        let confirmed_at = Duration::from_secs(self.confirmed_at.load(Ordering::Acquire));
        match self.ttl {
            Some(ttl) => stored_at + ttl,
            None if stored_at.as_secs() < self.confirmable_from.load(Ordering::Acquire) => stored_at + UNCONFIRMED_FOR,
            None => (stored_at.max(confirmed_at) + UNCONFIRMED_FOR).min(stored_at + MAX_AGE),
        }
    }

    /// Records that all changes up to the monotonic time `at` have been applied. The links still in the cache were
    /// current then, which extends their lifetime.
    pub fn confirm(&self, at: Duration) {
        self.confirmed_at.fetch_max(at.as_secs(), Ordering::Release);
    }

    /// Stores a link that was read, unless a newer version was recorded in the meantime.
    pub fn remember(&self, link: &Arc<Link>) {
        // Holds the lock during the insert, so that no change can be recorded in between.
        let floors = self.floors.lock();
        if link.version >= floors.get(link.key) {
            self.put(link);
        }
    }

    /// Records a committed change. `link` is the newest version.
    pub fn note_change(&self, link: &Arc<Link>) {
        let mut floors = self.floors.lock();
        floors.raise(link.key, link.version, self.clock.monotonic());
        if link.version >= floors.get(link.key) {
            self.put(link);
        }
    }

    /// Records that a link has reached this version, without its content. Older versions are removed.
    pub fn note_version(&self, key: Key, version: i64) {
        let mut floors = self.floors.lock();
        floors.raise(key, version, self.clock.monotonic());
        self.links.remove_if(&key, |packed| packed.version().is_none_or(|cached| cached < version));
        self.popular.remove(&key);
    }

    /// Empties the cache, because a failover may have undone cached changes. Each link's floor (its lowest acceptable
    /// version) stays.
    pub fn clear(&self) {
        let _floors = self.floors.lock();
        // A read in progress can still cache a link from a replaced primary, and no change would evict it. So links
        // that are cached soon after this must expire.
        self.confirmable_from.store((self.clock.monotonic() + FLOOR_KEPT).as_secs(), Ordering::Release);
        self.links.clear();
        self.popular.clear();
        self.aliases.clear();
        self.targets.clear();
    }

    /// The floor of a link: the lowest version that can still be returned.
    pub fn floor(&self, key: Key) -> i64 {
        self.floors.lock().get(key)
    }

    /// The cached link key for an alias. This mapping never changes.
    pub fn alias(&self, alias: &(impl AsRef<[u8]> + ?Sized)) -> Option<Key> {
        self.aliases.get(alias.as_ref())
    }

    /// Caches the link key for an alias.
    pub fn remember_alias(&self, alias: &Alias, key: Key) {
        self.aliases.insert(alias.as_str().as_bytes().into(), key);
    }

    /// The link with which an owner last shortened a target, and the link's version at that time. Use the link only if
    /// it still has that version.
    pub fn target(&self, owner: OwnerId, hash: UrlHash) -> Option<(Key, i64)> {
        self.targets.get(&(owner, hash))
    }

    /// Stores the link with which an owner shortened a target.
    pub fn remember_target(&self, owner: OwnerId, hash: UrlHash, key: Key, version: i64) {
        self.targets.insert((owner, hash), (key, version));
    }

    fn put(&self, link: &Link) {
        self.links.insert(link.key, Packed::new(link, self.clock.monotonic()));
        self.popular.remove(&link.key);
    }
}

impl Packed {
    fn new(link: &Link, stored_at: Duration) -> Self {
        let start = postcard::to_extend(&(link.version, stored_at), Vec::with_capacity(BYTES_PER_ENTRY));
        // Copied, because shrinking a vector may keep all of its memory.
        Self(pack(link, start.expect("numbers always have a postcard form")).as_slice().into())
    }

    fn version(&self) -> Option<i64> {
        postcard::from_bytes(&self.0).ok()
    }

    fn unpack(&self, key: Key) -> Option<Entry> {
        let ((version, stored_at), body) = postcard::take_from_bytes(&self.0).ok()?;
        Some(Entry { link: Arc::new(unpack(key, version, body)?), stored_at, weight: BySize.weight(&key, self) })
    }
}

impl Weighter<Key, Packed> for BySize {
    fn weight(&self, _: &Key, Packed(bytes): &Packed) -> u64 {
        1 + (bytes.len() / BYTES_PER_ENTRY) as u64
    }
}

impl Weighter<Key, Entry> for BySize {
    fn weight(&self, _: &Key, entry: &Entry) -> u64 {
        entry.weight
    }
}

impl Floors {
    fn get(&self, key: Key) -> i64 {
        self.versions.get(&key).copied().unwrap_or(0)
    }

    fn raise(&mut self, key: Key, version: i64, now: Duration) {
        while let Some(&(at, old, raised_to)) = self.noted.front() {
            if now < at + FLOOR_KEPT {
                break;
            }
            self.noted.pop_front();
            if self.get(old) == raised_to {
                self.versions.remove(&old);
            }
        }
        if version > self.get(key) {
            self.versions.insert(key, version);
            self.noted.push_back((now, key, version));
        }
    }
}

#[cfg(test)]
mod tests {
    use stint_model::domain::link::LinkContent;
    use stint_model::domain::short_domain::Place;
    use stint_model::domain::sparse::Sparse;
    use stint_model::domain::timestamp::UnixMs;
    use stint_model::ports::clock::ManualClock;

    use super::*;

    fn link(version: i64) -> Arc<Link> {
        Arc::new(Link {
            key: Key::new(7).unwrap(),
            alias: None,
            owner: OwnerId(1),
            version,
            created_at: UnixMs::new(0).unwrap(),
            content: None,
            naming: Sparse::default(),
            place: Place::default(),
        })
    }

    fn cache() -> (MemoryLinkCache, Arc<ManualClock>) {
        let clock = Arc::new(ManualClock::default());
        (MemoryLinkCache::new(100, Some(Duration::from_secs(30)), Arc::clone(&clock) as Arc<dyn Clock>), clock)
    }

    #[test]
    fn a_link_expires_after_its_ttl() {
        let (cache, clock) = cache();
        cache.remember(&link(1));
        clock.advance(Duration::from_secs(29));
        cache.confirm(clock.monotonic());
        assert!(cache.link(link(1).key).is_some());
        clock.advance(Duration::from_secs(1));
        assert!(cache.link(link(1).key).is_none());
    }

    /// How many seconds a link stays in a cache without a TTL, if the cache is confirmed for `confirmed_for` seconds.
    fn seconds_kept(stored_after_clear: u64, confirmed_for: u64) -> u64 {
        let clock = Arc::new(ManualClock::default());
        let cache = MemoryLinkCache::new(100, None, clock.clone());
        cache.clear();
        clock.advance(Duration::from_secs(stored_after_clear));
        cache.remember(&link(1));
        let is_gone = |second: &u64| {
            clock.advance(Duration::from_secs(1));
            if *second <= confirmed_for {
                cache.confirm(clock.monotonic());
            }
            cache.link(link(1).key).is_none()
        };
        (1..10_000).find(is_gone).unwrap()
    }

    #[test]
    fn without_a_ttl_a_link_stays_while_it_is_confirmed_for_up_to_an_hour() {
        assert_eq!([0, 600, u64::MAX].map(|confirmed_for| seconds_kept(60, confirmed_for)), [30, 630, 3600]);
    }

    #[test]
    fn a_link_whose_read_may_have_begun_before_a_failover_is_never_confirmed() {
        assert_eq!(seconds_kept(59, u64::MAX), 30);
    }

    #[test]
    fn a_popular_link_is_unpacked_once_and_follows_every_change() {
        let (cache, _) = cache();
        let key = link(1).key;
        cache.remember(&link(1));
        assert!(Arc::ptr_eq(&cache.link(key).unwrap(), &cache.link(key).unwrap()));
        cache.note_change(&link(2));
        cache.note_version(key, 2);
        assert_eq!(cache.link(key), Some(link(2)));
        cache.note_version(key, 3);
        assert_eq!(cache.link(key), None);
        cache.remember(&link(3));
        assert_eq!(cache.link(key), Some(link(3)));
        cache.clear();
        assert_eq!(cache.link(key), None);
    }

    #[test]
    fn the_number_of_cached_links_is_limited() {
        let (cache, _) = cache();
        for number in 1..=10_000 {
            let key = Key::new(number).unwrap();
            cache.remember(&Arc::new(Link { key, ..Link::clone(&link(1)) }));
        }
        let kept = (1..=10_000).filter(|&number| cache.link(Key::new(number).unwrap()).is_some()).count();
        assert!((50..=100).contains(&kept), "{kept}");
    }

    #[test]
    fn a_long_link_counts_as_several() {
        let (cache, _) = cache();
        let url = format!("https://example.com/{}", "x".repeat(10 * BYTES_PER_ENTRY)).parse().unwrap();
        let content = LinkContent::new(url);
        for number in 1..=1000 {
            let key = Key::new(number).unwrap();
            cache.remember(&Arc::new(Link { key, content: Some(content.clone()), ..Link::clone(&link(1)) }));
        }
        let kept = (1..=1000).filter(|&number| cache.link(Key::new(number).unwrap()).is_some()).count();
        assert!((1..=10).contains(&kept), "{kept}");
    }

    #[test]
    fn a_late_reader_does_not_cache_an_old_version() {
        let (cache, _) = cache();
        cache.note_change(&link(2));
        cache.remember(&link(1));
        assert_eq!(cache.link(link(1).key).unwrap().version, 2);
        assert_eq!(cache.floor(link(1).key), 2);
    }

    #[test]
    fn of_two_changes_the_newer_one_stays_whatever_their_order() {
        let (cache, _) = cache();
        cache.note_change(&link(3));
        cache.note_change(&link(2));
        assert_eq!(cache.link(link(1).key).unwrap().version, 3);
    }

    #[test]
    fn a_link_changed_by_another_node_is_a_miss_until_its_new_version_is_read() {
        let (cache, _) = cache();
        cache.remember(&link(1));
        cache.note_version(link(1).key, 2);
        assert!(cache.link(link(1).key).is_none());
        cache.remember(&link(1));
        assert!(cache.link(link(1).key).is_none(), "an outdated copy is not cached");
        cache.remember(&link(2));
        cache.note_version(link(1).key, 2);
        assert_eq!(cache.link(link(1).key).unwrap().version, 2);
    }

    #[test]
    fn clearing_forgets_links_and_keeps_floors() {
        let (cache, _) = cache();
        let alias: Alias = "our-summer-sale".parse().unwrap();
        cache.note_change(&link(2));
        cache.remember_alias(&alias, link(2).key);
        cache.clear();
        assert!(cache.link(link(1).key).is_none());
        assert!(cache.alias(alias.as_str()).is_none());
        assert_eq!(cache.floor(link(1).key), 2);
    }

    #[test]
    fn floors_are_forgotten_after_a_minute() {
        let (cache, clock) = cache();
        cache.note_change(&link(2));
        clock.advance(FLOOR_KEPT);
        let other = Arc::new(Link { key: Key::new(8).unwrap(), ..(*link(2)).clone() });
        cache.note_change(&other);
        assert_eq!(cache.floor(link(1).key), 0);
        assert_eq!(cache.floor(other.key), 2);
    }
}
