//! The cache that all nodes share, between a node's own memory and the database.

use std::sync::Arc;

use async_trait::async_trait;
use stint_idgen::Key;

use super::change_feed::FeedPosition;
use crate::links::alias::Alias;
use crate::links::link::Link;

/// A cache that several nodes share, such as Redis. Reading never takes longer than reading the store would: if the
/// cache is unreachable or slow, or a value is damaged, the read is a miss. Writes are only queued.
///
/// **The cache never returns outdated links.** After a change was recorded, an older value is a miss and can't be
/// stored. After the cache was unreachable or lost its data, all its values are ignored until the recent changes have
/// been replayed ([`SharedCache::begin_replay`], [`SharedCache::note_changes`], [`SharedCache::finish_replay`]). Values
/// of an older timeline are misses too.
#[async_trait]
pub trait SharedCache: Send + Sync + std::fmt::Debug + 'static {
    /// A cached link. It can be deleted (a tombstone).
    async fn link(&self, key: Key) -> Option<Arc<Link>>;

    /// Whether a link is cached. Like a read, this makes the cache keep it longer, but it counts as neither hit nor miss.
    async fn touch(&self, key: Key) -> bool {
        self.link(key).await.is_some()
    }

    /// The cached link key for an alias. This mapping never changes.
    async fn alias(&self, alias: &Alias) -> Option<Key>;

    /// Queues a link to be stored. It was read from the store or written there, after the change record had been read
    /// up to `as_of`.
    fn put_link(&self, link: &Arc<Link>, as_of: FeedPosition);

    /// Queues a cache write of an alias's link key. `as_of` is as for [`SharedCache::put_link`].
    fn put_alias(&self, alias: &Alias, key: Key, as_of: FeedPosition);

    /// Marks older versions of these links as outdated for all nodes. Returns false if this may have failed, or if the
    /// cache may have lost data since the replay began.
    async fn note_changes(&self, timeline: u32, changes: &[(Key, i64)]) -> bool;

    /// Tells the other nodes to read the change record now. This only saves time: they read it regularly anyway.
    fn announce(&self);

    /// Whether the recent changes must be replayed before cached values can be used.
    fn needs_replay(&self) -> bool;

    /// Begins to replay recent link changes into the cache. Until that is finished, all cached values are ignored.
    /// Returns false if the cache is unreachable.
    async fn begin_replay(&self) -> bool;

    /// Ends a replay, once the cache knows every link change after `covered`. From now on, cached values are used if
    /// they were read at that position of the change record or later, without a failover in between (on the same
    /// timeline). Returns false if the cache was unreachable in the meantime.
    async fn finish_replay(&self, covered: FeedPosition) -> bool;
}
