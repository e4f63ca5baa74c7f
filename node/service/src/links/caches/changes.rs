//! Keeps a node's caches current, by following the *change record*: a table in which the primary numbers every change
//! of a link, and keeps it for an hour. `tasks::changes` calls [`FollowChanges::update`] twice a second, and sooner if
//! another node announces a change.
//!
//! An update asks for the changes after the highest number it has seen, and removes the older versions of those links
//! from the node's memory and from the shared cache. It then *confirms* the cache in memory, which keeps the remaining
//! links from expiring, and publishes its position in the record. Links that are written to the shared cache carry
//! this position, so that other nodes can tell which changes they include.
//!
//! Numbers are drawn before the commit, so they don't become visible in order: change 7 can appear after change 8, or
//! never, if it is rolled back. A reader that only asked for numbers above 8 would miss it. So each update also asks
//! for the numbers that are still missing, for nearly as long as the record would keep them.
//!
//! The node starts over, with an empty cache and the whole record, when it can't know what it has missed: after a
//! failover (a new timeline), after 45 minutes without a read, or when the last change that it read is gone.
//!
//! **Invariant: the first read after a change becomes visible removes the old version from both caches.**

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use stint_idgen::Key;
use stint_link_cache::MemoryLinkCache;
use stint_model::links::ports::change_feed::{Change, ChangeFeed, ChangePage, FeedPosition};
use stint_model::links::ports::shared_cache::SharedCache;
use stint_model::ports::store_error::StoreError;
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
    /// The primary's Postgres timeline, which each failover raises. 0 while the whole change record must be read.
    timeline: u32,
    /// The highest sequence number read from the change record so far.
    seen: i64,
    /// The change with the number `seen`.
    newest: Option<Change>,
    /// The sequence numbers below `seen` that haven't appeared, and when each gap was first noticed.
    missing: BTreeMap<i64, Duration>,
    /// When the last successful read began.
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
    pub(crate) fn set(&self, position: FeedPosition) {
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

    /// Reads new changes once. `now` is the monotonic time before the call. Returns false if this failed because the
    /// primary's timeline is changing.
    ///
    /// Requests use the caches all the while, and the read can fail or hang. So the order matters: what must also
    /// happen while the primary is down comes before the read, and what declares the caches current comes after it.
    ///
    /// # Errors
    /// [`StoreError`] if the primary doesn't respond. Changes that were read before stay recorded.
    pub async fn update(&mut self, now: Duration) -> Result<bool, StoreError> {
        // A replica can show that there was a failover, although this node can't reach the new primary. Both caches
        // may then have commits that the failover has lost. The cache's timeline is 0 until it is first known.
        let cached_timeline = self.local.timeline();
        if let Some(timeline) = self.feed.later_timeline()
            && cached_timeline != 0
            && cached_timeline < timeline
        {
            self.reset();
            // Stop trusting the shared cache before the cache in memory moves to the new timeline. Otherwise a request
            // could copy a lost commit from one to the other, where it would pass for one of the new timeline.
            self.shared.begin_replay().await;
            self.local.set_timeline(timeline);
        }

        // While the position is unknown, lookups prefer the primary to replicas, and write nothing to the shared cache.
        // `has_stalled` is computed first, because `reset` forgets the time of the last read.
        let has_stalled = self.last_read.is_some_and(|at| now > at + STALLED_AFTER);
        if has_stalled {
            self.progress.0.send_replace(FeedPosition::default());
        }
        let may_have_missed_changes = self.last_read.is_some_and(|at| now > at + READ_ALL_AFTER);
        if may_have_missed_changes {
            self.reset();
        }

        let is_caught_up = if self.timeline == 0 { self.read_all(now).await? } else { self.read_new(now).await? };
        if !is_caught_up {
            return Ok(false);
        }

        // The read has removed the links that changed during the stall. But an older change can be missing too: this
        // node reads version 2 of a link, and a replica stops following the primary while it still has version 1. The
        // cache refuses version 1 for a minute, and may then drop that minimum version. If the stall lasts that long, a
        // lookup can fall back on the replica and cache version 1. This node doesn't read the change a second time, so
        // confirmations would keep the outdated link for up to an hour. Emptying the cache first prevents that. It also
        // removes the links that expired during the stall, which the confirmation would otherwise bring back.
        if has_stalled {
            self.local.clear();
        }
        // The confirmation is for the time before the read, because a change that was committed during the read may
        // not have been in it.
        self.local.confirm(now);
        self.last_read = Some(now);
        // Publish the position only after its changes are in the cache's minimum versions. A request that sees it
        // takes any replica's answer that isn't below the minimum version to include all changes up to it.
        self.progress.0.send_replace(self.position());

        // A shared cache that may have missed changes is ignored until a *replay* has applied the whole record to it.
        // The replay can fail, so it comes last, where the steps above don't depend on it.
        if self.shared.needs_replay() {
            self.replay().await?;
        }
        Ok(true)
    }

    /// Applies the changes since the last read to both caches. Returns false if the timeline is changing.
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
            // A shared cache that needs a replay gets these changes with all others, at the end of `update`.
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
        // As in `update`, the timeline changes only after `begin` has ended the trust in the shared cache.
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
        self.timeline = 0;
        self.seen = 0;
        self.last_read = None;
        self.newest = None;
        self.missing.clear();
    }

    fn note_locally(&self, changes: &[Change]) {
        for change in changes {
            self.local.note_version(change.key, change.version);
        }
    }

    /// Advances `seen`, and remembers each number that it skips as missing.
    fn track_numbers(&mut self, changes: &[Change], now: Duration) {
        for change in changes {
            self.missing.remove(&change.seq);
            let most = i64::try_from(MAX_MISSING).unwrap_or(i64::MAX);
            let first_skipped = (self.seen + 1).max(change.seq - most);
            for number in first_skipped..change.seq {
                self.missing.insert(number, now);
            }
            if change.seq > self.seen {
                self.seen = change.seq;
                self.newest = Some(*change);
            }
        }
        while self.missing.len() > MAX_MISSING {
            self.missing.pop_first();
        }
    }

    /// A position promises that all changes up to it were applied. So with 6 and 8 read and 7 awaited, it is 6.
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
