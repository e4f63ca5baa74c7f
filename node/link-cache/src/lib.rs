//! The cache in this process's memory (L1). Its size is limited. It never stores a link that is older than a change it
//! knows of, and returns a link only shortly after the link was read or known to be current.
//!
//! For each changed link, it records the new version as its minimum. A reader that returns from the store with an older
//! version can neither cache nor use it. The minimum is deleted once no such read can still be in progress.
//!
//! A failover can undo changes, so versions are comparable only within a timeline. Whoever stores something names the
//! [timeline](MemoryLinkCache::timeline) from before their read or write, and nothing of an earlier one gets in.

mod hits;

use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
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

/// How long a changed link's minimum version is kept: much longer than any read of the store may
/// take.
const MIN_VERSION_KEPT: Duration = Duration::from_mins(1);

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
    min_versions: Mutex<MinVersions>,
    /// Changes only while `min_versions` is locked.
    timeline: AtomicU32,
    /// Whether the cache has something from a server of another timeline.
    is_tainted: AtomicBool,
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
struct MinVersions {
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
            min_versions: Mutex::default(),
            timeline: AtomicU32::new(0),
            is_tainted: AtomicBool::new(false),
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
        if let Some(_min_versions) = self.min_versions.try_lock()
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
        if self.is_tainted.swap(false, Ordering::AcqRel) {
            self.clear();
        }
        self.min_versions.lock().expire(self.clock.monotonic());
        self.confirmed_at.fetch_max(at.as_secs(), Ordering::Release);
    }

    /// Records that something from a server of another timeline was stored. The change record would never evict it, so
    /// the next [`Self::confirm`] empties the cache.
    pub fn taint(&self) {
        self.is_tainted.store(true, Ordering::Release);
    }

    /// The database's timeline that the cache holds. 0 until it is known, and for a single node.
    pub fn timeline(&self) -> u32 {
        self.timeline.load(Ordering::Acquire)
    }

    /// If the timeline is another one, empties the cache and drops all minimum versions. Read the change record again afterwards.
    pub fn set_timeline(&self, timeline: u32) {
        let mut min_versions = self.min_versions.lock();
        if self.timeline.swap(timeline, Ordering::AcqRel) != timeline {
            *min_versions = MinVersions::default();
            self.remove_all();
        }
    }

    /// Stores a link that was read, unless a newer version or timeline was recorded in the meantime.
    pub fn remember(&self, link: &Arc<Link>, timeline: u32) {
        // Holds the lock during the insert, so that no change can be recorded in between.
        let min_versions = self.min_versions.lock();
        if timeline == self.timeline() && link.version >= min_versions.get(link.key) {
            self.put(link);
        }
    }

    /// Records a committed change. `link` is the newest version. If the timeline has changed since the write began, the
    /// change may be lost, so the link is only removed.
    pub fn note_change(&self, link: &Arc<Link>, timeline: u32) {
        let mut min_versions = self.min_versions.lock();
        if timeline != self.timeline() {
            self.links.remove(&link.key);
            self.popular.remove(&link.key);
            return;
        }
        min_versions.raise(link.key, link.version, self.clock.monotonic());
        if link.version >= min_versions.get(link.key) {
            self.put(link);
        }
    }

    /// Records that a link has reached this version, without its content. Older versions are removed.
    pub fn note_version(&self, key: Key, version: i64) {
        let mut min_versions = self.min_versions.lock();
        min_versions.raise(key, version, self.clock.monotonic());
        self.links.remove_if(&key, |packed| packed.version().is_none_or(|cached| cached < version));
        self.popular.remove(&key);
    }

    /// Empties the cache, because its links may be outdated. Each link's minimum version stays.
    pub fn clear(&self) {
        let _min_versions = self.min_versions.lock();
        self.remove_all();
    }

    fn remove_all(&self) {
        // A read in progress can still cache an outdated link, and no change would evict it. So links that are cached
        // soon after this must expire.
        self.confirmable_from.store((self.clock.monotonic() + MIN_VERSION_KEPT).as_secs(), Ordering::Release);
        self.links.clear();
        self.popular.clear();
        self.aliases.clear();
        self.targets.clear();
    }

    /// The lowest version of a link that can still be returned.
    pub fn min_version(&self, key: Key) -> i64 {
        self.min_versions.lock().get(key)
    }

    /// The cached link key for an alias. Within a timeline, this mapping never changes.
    pub fn alias(&self, alias: &(impl AsRef<[u8]> + ?Sized)) -> Option<Key> {
        self.aliases.get(alias.as_ref())
    }

    /// Caches the link key for an alias, unless the timeline has changed since it was read.
    pub fn remember_alias(&self, alias: &Alias, key: Key, timeline: u32) {
        let _min_versions = self.min_versions.lock();
        if timeline == self.timeline() {
            self.aliases.insert(alias.as_str().as_bytes().into(), key);
        }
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

impl MinVersions {
    fn get(&self, key: Key) -> i64 {
        self.versions.get(&key).copied().unwrap_or(0)
    }

    fn expire(&mut self, now: Duration) {
        while let Some(&(at, old, raised_to)) = self.noted.front() {
            if now < at + MIN_VERSION_KEPT {
                break;
            }
            self.noted.pop_front();
            if self.get(old) == raised_to {
                self.versions.remove(&old);
            }
        }
    }

    fn raise(&mut self, key: Key, version: i64, now: Duration) {
        self.expire(now);
        if version > self.get(key) {
            self.versions.insert(key, version);
            self.noted.push_back((now, key, version));
        }
    }
}

#[cfg(test)]
mod tests;
