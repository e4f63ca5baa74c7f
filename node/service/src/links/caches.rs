//! Reads and fills the two caches in front of the store: this process's memory (L1), and the cache that all nodes
//! share (L2).
//!
//! Links change, and the database can fail over, while a read is on its way. So a caller takes an `AsOf` *before* it
//! reads or writes the store, and passes it in with the result. The cache in memory refuses the result if the timeline
//! has changed since. The shared cache stores it with that position in the change record, by which other nodes judge
//! whether it is recent enough. A position from after the read could claim changes that the result lacks.
//!
//! A link from the shared cache or a replica is used only if this process knows of no newer version.

pub mod changes;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use stint_idgen::Key;
use stint_link_cache::MemoryLinkCache;
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::ports::change_feed::FeedPosition;
use stint_model::links::ports::link_store::{LinkStore, ReplicaAnswer};
use stint_model::links::ports::shared_cache::SharedCache;
use stint_model::links::short_domain::DomainId;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::label::Tags;
use tokio::time::sleep;

use self::changes::FeedProgress;

/// How many of its most followed links a node keeps in the shared cache, and how often it checks them.
const KEPT_SHARED: usize = 2000;
const CHECKED_EVERY: Duration = Duration::from_secs(10);
const CHECKED_TOGETHER: usize = 100;

/// Where a link was found. This is the label `tier` of `stint_redirects_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tier {
    /// This process's memory.
    L1,
    /// The cache that all nodes share.
    L2,
    /// A read replica of the database.
    Replica,
    /// The primary database server.
    Primary,
    /// The embedded database of a single node.
    Store,
}

/// The caches in front of the store. Clones share them.
#[derive(Clone, Debug)]
pub struct Tiers {
    local: Arc<MemoryLinkCache>,
    shared: Option<SharedTier>,
}

/// What the node knew when a read or write of the store began.
#[derive(Clone, Copy, Debug)]
pub(super) struct AsOf {
    /// The timeline of the cache in memory.
    timeline: u32,
    /// How far the change record was read.
    pub(super) position: FeedPosition,
}

/// The shared cache, and how far this node has read the change record. Only nodes that share a database have these.
#[derive(Clone, Debug)]
struct SharedTier {
    cache: Arc<dyn SharedCache>,
    progress: FeedProgress,
}

impl Tiers {
    /// For a single node, which is the only one to change its database.
    pub fn local_only(local: Arc<MemoryLinkCache>) -> Self {
        Self { local, shared: None }
    }

    /// For one of several nodes, which reads the change record.
    pub fn with_shared_cache(local: Arc<MemoryLinkCache>, cache: Arc<dyn SharedCache>, progress: FeedProgress) -> Self {
        Self { local, shared: Some(SharedTier { cache, progress }) }
    }

    /// Keeps the most followed links in the shared cache; never returns. L1 hits don't reach the shared cache, so it
    /// would evict these links first. Nodes need them there when L1 entries expire, 30 s after the database has failed.
    pub async fn keep_popular_links_shared(self, store: Arc<dyn LinkStore>) {
        loop {
            sleep(CHECKED_EVERY).await;
            for keys in self.local.most_followed(KEPT_SHARED).chunks(CHECKED_TOGETHER) {
                join_all(keys.iter().map(|key| self.keep_shared(*key, &*store))).await;
            }
        }
    }

    async fn keep_shared(&self, key: Key, store: &dyn LinkStore) {
        let as_of = self.as_of();
        if let Some(shared) = self.shared_at(as_of)
            && !shared.needs_replay()
            && !shared.touch(key).await
            && let Ok(Some(link)) = store.find(key).await
        {
            shared.put_link(&Arc::new(link), as_of.position);
        }
    }

    /// The cache in this process's memory.
    pub(crate) fn local(&self) -> &MemoryLinkCache {
        &self.local
    }

    /// Whether other nodes change the database too.
    pub(super) const fn has_other_nodes(&self) -> bool {
        self.shared.is_some()
    }

    /// Get this before you read from the store or write to it.
    pub(super) fn as_of(&self) -> AsOf {
        let timeline = self.local.timeline();
        let position = self.shared.as_ref().map_or_else(FeedPosition::default, |shared| shared.progress.position());
        AsOf { timeline, position }
    }

    /// A link from the shared cache, unless a newer version is known.
    pub(super) async fn shared_link(&self, key: Key) -> Option<Arc<Link>> {
        let timeline = self.local.timeline();
        let link = self.shared.as_ref()?.cache.link(key).await?;
        self.local.remember(&link, timeline);
        // This node may know of a change that hasn't reached the shared cache yet.
        let is_outdated = link.version < self.local.min_version(key);
        if is_outdated { None } else { Some(link) }
    }

    /// Caches a link that was read from the store or created in it.
    pub(super) fn remember(&self, link: &Arc<Link>, as_of: AsOf) {
        self.local.remember(link, as_of.timeline);
        if let Some(shared) = self.shared_at(as_of) {
            shared.put_link(link, as_of.position);
        }
    }

    /// Caches the link in a replica's answer, and returns it, unless its version is outdated.
    pub(super) fn accept_link(&self, answer: ReplicaAnswer<Link>, as_of: AsOf) -> Option<Arc<Link>> {
        let is_of_own_timeline = matches!(answer, ReplicaAnswer::Found(_));
        let link = answer.row()?;
        // A version that passes this check includes every change up to `as_of`, because the cache remembers the link's
        // minimum version for every change that a usable replica could still lack.
        if link.version < self.local.min_version(link.key) {
            return None;
        }
        let link = Arc::new(link);
        if is_of_own_timeline {
            self.remember(&link, as_of);
        } else {
            // There is no primary, and the link may be a commit that the failover has lost. It is better than an
            // error, but it must not reach other nodes, or stay in memory once the change record can be read again.
            self.local.remember(&link, as_of.timeline);
            self.local.taint();
        }
        Some(link)
    }

    /// Caches the key in a replica's answer for an alias, and returns it.
    pub(super) fn accept_alias(&self, alias: &Alias, answer: ReplicaAnswer<Key>, as_of: AsOf) -> Option<Key> {
        match answer {
            ReplicaAnswer::Found(key) => self.remember_alias(alias, key, as_of),
            ReplicaAnswer::OfOtherTimeline(key) => {
                self.local.remember_alias(alias, key, as_of.timeline);
                self.local.taint();
            }
            ReplicaAnswer::Missing | ReplicaAnswer::Unknown => {}
        }
        answer.row()
    }

    /// Records a committed change in this process's memory.
    pub(super) fn note_change(&self, link: &Arc<Link>, as_of: AsOf) {
        self.local.note_change(link, as_of.timeline);
    }

    /// Records a committed change in the shared cache, stores the new version there, and tells the other nodes.
    pub(super) async fn share_change(&self, link: &Arc<Link>, as_of: AsOf) {
        let Some(shared) = self.shared_at(as_of) else { return };
        // If this fails, it does no harm: every node also records the change when it reads the change record.
        shared.note_changes(as_of.position.timeline, &[(link.key, link.version)]).await;
        shared.put_link(link, as_of.position);
        shared.announce();
    }

    /// The link key for an alias, from this process's memory or the shared cache.
    pub(super) async fn alias(&self, alias: &Alias) -> Option<Key> {
        if let Some(key) = self.local.alias(alias.as_str()) {
            return Some(key);
        }
        let timeline = self.local.timeline();
        let key = self.shared.as_ref()?.cache.alias(alias).await?;
        self.local.remember_alias(alias, key, timeline);
        Some(key)
    }

    /// Caches the key of an alias that was read from the store or created in it.
    pub(super) fn remember_alias(&self, alias: &Alias, key: Key, as_of: AsOf) {
        self.local.remember_alias(alias, key, as_of.timeline);
        if let Some(shared) = self.shared_at(as_of) {
            shared.put_alias(alias, key, as_of.position);
        }
    }

    /// The link with which the owner last shortened this URL on this domain, if this process's memory has it and it
    /// hasn't changed since.
    pub(super) fn reusable(&self, owner: OwnerId, domain: Option<DomainId>, url: &TargetUrl) -> Option<Arc<Link>> {
        let (key, version) = self.local.target(owner, url.hash(&Tags::default()).on(domain))?;
        let can_reuse = |content: &LinkContent| content.is_plain() && content.url == *url;
        let link = self.local.link(key)?;
        if link.version == version && link.content.as_ref().is_some_and(can_reuse) { Some(link) } else { None }
    }

    /// Remembers that the owner can reuse this link when it shortens the same URL again. Does nothing in a fleet,
    /// because another node may change or delete the link at any moment.
    pub(super) fn remember_reusable(&self, link: &Link) {
        if let Some(content) = &link.content
            && !self.has_other_nodes()
        {
            let hash = content.url.hash(&Tags::default()).on(link.domain());
            self.local.remember_target(link.owner, hash, link.key, link.version);
        }
    }

    /// The shared cache, if the position in the change record is known.
    fn shared_at(&self, as_of: AsOf) -> Option<&dyn SharedCache> {
        let shared = self.shared.as_ref()?;
        if as_of.position.is_known() { Some(&*shared.cache) } else { None }
    }
}
