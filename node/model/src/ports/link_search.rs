//! Finds links by a text, and lists them by their clicks.

use std::cmp::Reverse;
use std::time::Duration;

use async_trait::async_trait;
use stint_idgen::Key;

use super::link_store::{ListQuery, StoreError};
use crate::domain::access::OwnerId;
use crate::domain::link::Link;
use crate::domain::on_domain::OnDomain;
use crate::domain::search_text::Words;

/// A page of links ends with the one with which it reaches this [weight](Link::weight). It has room for 1,000 links
/// with targets of 1.7 kB.
pub const PAGE_BYTES: usize = 2 << 20;

/// Returns the text by which a link can be found, or `None` if it was deleted.
pub type TextOf = dyn Fn(&Link) -> Option<String> + Send + Sync;

/// Receives links one at a time.
pub type EachLink<'a> = dyn Fn(Link) + Send + Sync + 'a;

/// What a search needs of the links that aren't indexed. A store may leave out those that certainly don't match.
pub struct Clues<'a> {
    /// One of these is in the text of each match. See [`Words::clue`].
    pub parts: [&'a str; 2],
    /// Whether the code of this key contains one of them.
    pub are_in_code: &'a (dyn Fn(Key) -> bool + Sync),
}

impl std::fmt::Debug for Clues<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Clues").field("parts", &self.parts).finish_non_exhaustive()
    }
}

/// Which links to index next.
#[derive(Clone, Copy, Debug)]
pub struct IndexBatch {
    /// The batch ends with the link with which it reaches this cost: the bytes of its links and their texts.
    pub cost: usize,
    /// How many entries at the beginning of the queue are left out, because they can't be indexed at the moment.
    pub skipped: u32,
}

/// What a batch has done.
#[derive(Clone, Copy, Debug)]
pub struct Indexed {
    /// Its cost. 0 if there was nothing to do.
    pub cost: usize,
    /// Roughly how many entries are still waiting.
    pub waiting: u64,
}

/// The position after which a list by clicks continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClickPosition {
    /// How often the last link of the previous page was followed.
    pub clicks: i64,
    /// The key of that link.
    pub key: Key,
}

/// Searches links through an index. New and changed links are added to it in the background.
#[async_trait]
pub trait LinkSearch: Send + Sync + std::fmt::Debug + 'static {
    /// A page of the indexed links whose text contains `words`, newest first.
    async fn search(&self, query: ListQuery, words: Words) -> Result<Vec<Link>, StoreError>;

    /// Passes some links that aren't indexed yet to `each`, of one owner or of all. They have no order, can appear
    /// twice, and may be indexed already. Returns where to continue, or `None` if there were none. `after` is at first
    /// `i64::MIN`. To miss no link, read these before the index: a link is always in at least one of the two.
    async fn unindexed(
        &self,
        owner: Option<OwnerId>,
        clues: &Clues<'_>,
        after: i64,
        each: &EachLink<'_>,
    ) -> Result<Option<i64>, StoreError>;

    /// Adds some of these links to the index.
    async fn index_links(&self, text_of: &TextOf, batch: IndexBatch) -> Result<Indexed, StoreError>;

    /// How long one such batch should take.
    fn batch_time(&self) -> Duration;

    /// How many live links the owner has, or `most` if it has more.
    async fn count_links(&self, owner: OwnerId, most: u32) -> Result<u64, StoreError>;

    /// The tags of the owner's live links, in order: at most `most`.
    async fn tags_in_use(&self, owner: OwnerId, most: usize) -> Result<Vec<String>, StoreError>;

    /// A page of the live links that were followed at least once, most clicks first, and their clicks.
    async fn list_by_clicks(
        &self,
        owner: Option<OwnerId>,
        domain: OnDomain,
        after: Option<ClickPosition>,
        limit: usize,
    ) -> Result<Vec<(Link, i64)>, StoreError>;
}

/// Whether a page has reached its limit of links or of bytes, so that there may be another one.
pub fn is_full_page<'a>(links: impl ExactSizeIterator<Item = &'a Link>, limit: usize) -> bool {
    links.len() >= limit || links.map(Link::weight).sum::<usize>() >= PAGE_BYTES
}

/// Makes one page out of the links of several: the newest first, and each once.
pub fn keep_newest(links: &mut Vec<Link>, limit: usize) {
    links.sort_unstable_by_key(|link| Reverse((link.created_at, link.key)));
    links.dedup_by_key(|link| link.key);
    links.truncate(limit);
    let mut bytes = 0;
    links.retain(|link| {
        let has_room = bytes < PAGE_BYTES;
        bytes += link.weight();
        has_room
    });
}
