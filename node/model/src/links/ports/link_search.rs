//! Finds links by a text, and lists them by their clicks.

use std::cmp::Reverse;
use std::time::Duration;

use async_trait::async_trait;
use stint_idgen::Key;

use super::link_store::ListQuery;
use crate::access::OwnerId;
use crate::links::link::Link;
use crate::links::link::search_text::Words;
use crate::links::short_domain::on_domain::OnDomain;
use crate::ports::store_error::StoreError;

/// The size limit of a page of links: the page ends once their total [weight](Link::weight) reaches it. That is enough
/// for 1,000 links with targets of 1.7 kB.
pub const PAGE_BYTES: usize = 2 << 20;

/// Returns the text by which a link can be found, or `None` if it was deleted.
pub type TextOf = dyn Fn(&Link) -> Option<String> + Send + Sync;

/// Receives links one at a time.
pub type EachLink<'a> = dyn Fn(Link) + Send + Sync + 'a;

/// A prefilter for links that aren't indexed yet. The store may use it to skip links that can't match the search.
pub struct Clues<'a> {
    /// The text of every matching link contains one of these substrings. See [`Words::clue`].
    pub parts: [&'a str; 2],
    /// Whether the generated code of a link key contains one of `parts`.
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
    /// The batch size, in bytes of links and their search texts. The batch ends once it reaches this size.
    pub cost: usize,
    /// How many entries at the beginning of the queue are left out, because they can't be indexed at the moment.
    pub skipped: u32,
}

/// The result of indexing one batch.
#[derive(Clone, Copy, Debug)]
pub struct Indexed {
    /// The bytes of links and search texts that were processed. 0 if there was nothing to do.
    pub cost: usize,
    /// Roughly how many entries are still waiting.
    pub waiting: u64,
}

/// The position after which a list by clicks continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClickPosition {
    /// How often the last link of the previous page was followed.
    pub clicks: i64,
    /// The key of the previous page's last link.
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

    /// Adds a batch of waiting links to the search index.
    async fn index_links(&self, text_of: &TextOf, batch: IndexBatch) -> Result<Indexed, StoreError>;

    /// How long one call of [`Self::index_links`] should take.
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

/// Merges the links of several pages into one page: newest first, without duplicates.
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
