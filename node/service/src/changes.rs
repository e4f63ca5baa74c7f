//! Reads the change record twice a second, so that a node's caches don't return outdated links.
//!
//! **Invariant: the first read after a change becomes visible removes the old version from both caches.** This is true
//! even if changes with higher numbers were read before, because missing numbers are requested again for as long as the
//! record would keep them. After a change of the timeline, too long a pause, or a truncation of the record, the
//! whole record is read again.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use stint_idgen::Key;
use stint_link_cache::MemoryLinkCache;
use stint_model::ports::change_feed::{Change, ChangeFeed, ChangePage, FeedPosition};
use stint_model::ports::link_store::StoreError;
use stint_model::ports::shared_cache::SharedCache;
use tokio::sync::watch;
use tokio::time::timeout;

/// How many changes are read at a time.
const PAGE_SIZE: usize = 2000;
/// How long a gap in the sequence numbers holds back the feed position. Transactions take seconds, and most numbers
/// that stay missing belong to a transaction that was rolled back.
const WAIT_FOR_MISSING: Duration = Duration::from_mins(1);
/// The maximum number of missing sequence numbers to request again. After a larger gap, only the last ones can still be
/// in progress.
const MAX_MISSING: usize = 1000;
/// The time limit for a response of the primary.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// After this time without reading the change record, the node no longer trusts its position in it. Replicas may have
/// stopped following the primary too, and the node remembers the new versions of changed links for only a minute (a
/// usable replica lags at most 30 s).
const STALLED_AFTER: Duration = Duration::from_secs(20);
/// After this time without reading the change record, changes may have been deleted unread: the record keeps them for
/// an hour. Missing numbers are requested for the same time, because a commit that waits for a synchronous replica
/// becomes visible only when the replica has recovered.
const READ_ALL_AFTER: Duration = Duration::from_mins(45);

/// How far the change record was read. Clones share the same position.
#[derive(Clone, Debug)]
pub struct FeedProgress(watch::Sender<FeedPosition>);

/// Reads the change record and updates the caches.
#[derive(Debug)]
pub struct FollowChanges {
    feed: Arc<dyn ChangeFeed>,
    local: Arc<MemoryLinkCache>,
    shared: Arc<dyn SharedCache>,
    progress: FeedProgress,
    /// The primary's Postgres timeline, which each failover raises. 0 until the whole change record was read once.
    timeline: u32,
    /// The highest sequence number read from the change record so far.
    seen: i64,
    /// The change with the number `seen`.
    newest: Option<Change>,
    /// The sequence numbers below `seen` that haven't appeared, and when each gap was first noticed.
    missing: BTreeMap<i64, Duration>,
    last_read: Option<Duration>,
}

impl Default for FeedProgress {
    fn default() -> Self {
        Self(watch::Sender::new(FeedPosition::default()))
    }
}

impl FeedProgress {
    /// The current position. A value that is read from the store after this call includes all changes up to it. The
    /// position is unknown until the whole record was read once.
    pub fn position(&self) -> FeedPosition {
        *self.0.borrow()
    }
}

#[cfg(test)]
impl FeedProgress {
    pub(super) fn set(&self, position: FeedPosition) {
        self.0.send_replace(position);
    }
}

impl FollowChanges {
    /// Creates a reader of `feed` that updates both caches. [`FollowChanges::progress`] returns the position.
    pub fn new(feed: Arc<dyn ChangeFeed>, local: Arc<MemoryLinkCache>, shared: Arc<dyn SharedCache>) -> Self {
        Self {
            feed,
            local,
            shared,
            progress: FeedProgress::default(),
            timeline: 0,
            seen: 0,
            newest: None,
            missing: BTreeMap::new(),
            last_read: None,
        }
    }

    /// How far this node has read the change record (the log of link changes).
    pub fn progress(&self) -> FeedProgress {
        self.progress.clone()
    }

    /// How many sequence numbers are missing from the change record, but may still be committed.
    pub fn missing(&self) -> usize {
        self.awaited().count()
    }

    /// Reads new changes once. `now` is a monotonic time. Returns false if this failed because the primary's timeline
    /// is changing.
    ///
    /// # Errors
    /// [`StoreError`] if the primary doesn't respond. Changes that were read before stay recorded.
    pub async fn update(&mut self, now: Duration) -> Result<bool, StoreError> {
        if let Some(timeline) = self.feed.later_timeline().filter(|later| (1..*later).contains(&self.local.timeline()))
        {
            // The caches may have commits that the failover has lost, and a replica knows better. Until a replay is
            // finished, the shared cache isn't trusted.
            self.reset();
            self.shared.begin_replay().await;
            self.local.set_timeline(timeline);
        }
        let has_stalled = self.last_read.is_some_and(|at| now > at + STALLED_AFTER);
        if has_stalled {
            self.progress.0.send_replace(FeedPosition::default());
        }
        if self.last_read.is_some_and(|at| now > at + READ_ALL_AFTER) {
            self.reset();
        }
        if self.timeline == 0 {
            if !self.read_all(now).await? {
                return Ok(false);
            }
        } else if !self.read_new(now).await? {
            return Ok(false);
        }
        if has_stalled {
            // Links that were read from replicas in the meantime may be outdated.
            self.local.clear();
        }
        self.local.confirm(now);
        self.last_read = Some(now);
        self.progress.0.send_replace(self.position());
        if self.shared.needs_replay() {
            self.replay().await?;
        }
        Ok(true)
    }

    /// Reads the changes since the last read.
    async fn read_new(&mut self, now: Duration) -> Result<bool, StoreError> {
        self.missing.retain(|_, since| now < *since + READ_ALL_AFTER);
        loop {
            let missing: Vec<i64> = self.missing.keys().copied().collect();
            let page = with_timeout(self.feed.read(self.seen, &missing, PAGE_SIZE)).await?;
            if page.timeline < self.timeline {
                // This primary has been replaced, so its changes are outdated.
                return Ok(false);
            }
            if page.timeline > self.timeline || self.has_lost_its_place(&page) {
                self.reset();
                return self.read_all(now).await;
            }
            self.note_locally(&page.changes);
            if !page.changes.is_empty() && !self.shared.needs_replay() {
                self.shared.note_changes(page.timeline, &pairs(&page.changes)).await;
            }
            self.track_numbers(&page.changes, now);
            if page.changes.len() < PAGE_SIZE {
                return Ok(true);
            }
        }
    }

    /// Whether the newest change that this node has read is gone, or its number now belongs to another change. Later
    /// changes may then be deleted too, for example while this virtual machine was paused. After
    /// `TRUNCATE changes RESTART IDENTITY`, new changes even have lower numbers.
    fn has_lost_its_place(&self, page: &ChangePage) -> bool {
        self.seen > 0 && (page.previous.is_none() || page.previous != self.newest)
    }

    /// Applies the whole change record to both caches. Returns false after a failover (a new timeline) during the read.
    async fn read_all(&mut self, now: Duration) -> Result<bool, StoreError> {
        self.reset();
        let (feed, shared) = (Arc::clone(&self.feed), Arc::clone(&self.shared));
        let mut full_read = FullRead::begin(&*feed, &*shared).await?;
        // Only now, because the shared cache with the old timeline's links is no longer trusted.
        self.local.set_timeline(full_read.timeline);
        self.seen = full_read.after;
        while let Some(changes) = full_read.next().await? {
            self.note_locally(&changes);
            self.track_numbers(&changes, now);
        }
        let Some(timeline) = full_read.finish().await? else { return Ok(false) };
        // Links that were cached in the meantime may be older than changes that hadn't been read yet.
        self.local.clear();
        self.timeline = timeline;
        Ok(true)
    }

    /// Reads the whole change record again, only for the shared cache.
    async fn replay(&mut self) -> Result<(), StoreError> {
        let mut full_read = FullRead::begin(&*self.feed, &*self.shared).await?;
        // After a failover (a new timeline), the next call of `update` reads the whole change record anyway.
        if full_read.timeline == self.timeline {
            while full_read.is_replaying && full_read.next().await?.is_some() {}
            full_read.finish().await?;
        }
        Ok(())
    }

    /// Resets the position, and clears the local cache, which may be outdated.
    fn reset(&mut self) {
        if self.timeline != 0 {
            tracing::info!(timeline = self.timeline, "reading the whole change record again");
            self.local.clear();
        }
        self.progress.0.send_replace(FeedPosition::default());
        (self.timeline, self.seen, self.last_read) = (0, 0, None);
        self.newest = None;
        self.missing.clear();
    }

    fn note_locally(&self, changes: &[Change]) {
        for change in changes {
            self.local.note_version(change.key, change.version);
        }
    }

    fn track_numbers(&mut self, changes: &[Change], now: Duration) {
        for change in changes {
            self.missing.remove(&change.seq);
            let most = i64::try_from(MAX_MISSING).unwrap_or(i64::MAX);
            for number in (self.seen + 1).max(change.seq - most)..change.seq {
                self.missing.insert(number, now);
            }
            if change.seq > self.seen {
                (self.seen, self.newest) = (change.seq, Some(*change));
            }
        }
        while self.missing.len() > MAX_MISSING {
            self.missing.pop_first();
        }
    }

    fn position(&self) -> FeedPosition {
        let first_awaited = self.awaited().next();
        FeedPosition { timeline: self.timeline, seq: first_awaited.map_or(self.seen, |number| number - 1) }
    }

    /// The missing sequence numbers that may still be committed, in order. The feed position stays below them.
    fn awaited(&self) -> impl Iterator<Item = i64> {
        let now = self.last_read.unwrap_or_default();
        self.missing.iter().filter(move |(_, since)| now < **since + WAIT_FOR_MISSING).map(|(number, _)| *number)
    }
}

/// Reads the whole change record from the beginning, and applies it to the shared cache while that is reachable.
struct FullRead<'a> {
    feed: &'a dyn ChangeFeed,
    shared: &'a dyn SharedCache,
    is_replaying: bool,
    timeline: u32,
    after: i64,
    is_at_end: bool,
}

impl<'a> FullRead<'a> {
    async fn begin(feed: &'a dyn ChangeFeed, shared: &'a dyn SharedCache) -> Result<Self, StoreError> {
        let is_replaying = shared.begin_replay().await;
        let FeedPosition { timeline, seq } = with_timeout(feed.beginning()).await?;
        Ok(Self { feed, shared, is_replaying, timeline, after: seq, is_at_end: false })
    }

    /// Reads the next changes and records them in the shared cache. Returns `None` at the end, or if the timeline
    /// changed.
    async fn next(&mut self) -> Result<Option<Vec<Change>>, StoreError> {
        if self.is_at_end {
            return Ok(None);
        }
        let ChangePage { timeline, changes, .. } = with_timeout(self.feed.read(self.after, &[], PAGE_SIZE)).await?;
        if timeline != self.timeline {
            return Ok(None);
        }
        if let Some(last) = changes.last() {
            self.after = last.seq;
            self.is_replaying = self.is_replaying && self.shared.note_changes(timeline, &pairs(&changes)).await;
        }
        self.is_at_end = changes.len() < PAGE_SIZE;
        Ok(Some(changes))
    }

    /// Finishes the replay, after which the shared cache can be used. Returns the Postgres timeline, or `None` if the
    /// change record wasn't read to its end without a failover.
    async fn finish(self) -> Result<Option<u32>, StoreError> {
        if !self.is_at_end {
            return Ok(None);
        }
        // Check again, because changes may have been deleted unread since the first page was read.
        let covered = with_timeout(self.feed.beginning()).await?;
        if covered.timeline != self.timeline {
            return Ok(None);
        }
        if self.is_replaying {
            self.shared.finish_replay(covered).await;
        }
        Ok(Some(self.timeline))
    }
}

async fn with_timeout<T>(read: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    let late = |late| Err(StoreError::Unavailable { operation: "read changes", source: Arc::new(late) });
    timeout(READ_TIMEOUT, read).await.unwrap_or_else(late)
}

fn pairs(changes: &[Change]) -> Vec<(Key, i64)> {
    changes.iter().map(|change| (change.key, change.version)).collect()
}
