//! Lists links, and searches them.
//!
//! A page ends at its limit of links or of bytes, whichever comes first. Only `next` says whether there is another one.

mod filter;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stint_idgen::KeyCodec;
use stint_model::access::Scope;
use stint_model::access::permit::{Permit, ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::links::link::search_text::{Words, search_terms, search_text};
use stint_model::links::ports::link_search::{
    ClickPosition, Clues, IndexBatch, Indexed, LinkSearch, is_full_page, keep_newest,
};
use stint_model::links::ports::link_store::{LinkStore, ListPosition, ListQuery};
use stint_model::links::short_domain::NameSet;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::ports::store_error::StoreError;
use tokio::time::Instant;

pub(crate) use self::filter::LinkFilter;
use super::long_reads::{LongReads, ReadError};
use super::resolve::{Located, ResolveLinks};
use super::targets::TargetPolicy;

/// After this time, a search starts no further statement.
const LONGEST_SEARCH: Duration = Duration::from_secs(5);
/// How many of an owner's tags are offered as choices.
pub const MAX_TAGS_IN_USE: usize = 1000;

/// A request for a page of links, newest first.
#[derive(Clone, Debug)]
pub struct ListRequest {
    pub whose: Whose,
    /// Only links with one of these tags, if there are any. Not possible for the links of all owners.
    pub tags: Vec<String>,
    /// Only links on this domain.
    pub domain: OnDomain,
    /// Only links that contain all words of this text, or whose name or short URL is this text.
    pub search: Option<String>,
    /// Whether to include deleted links. Only possible for the links of all owners.
    pub deleted: bool,
    /// Only links after this position.
    pub after: Option<ListPosition>,
    /// The maximum number of links.
    pub limit: usize,
}

/// A page of links, newest first.
#[derive(Clone, Debug)]
pub struct ListPage {
    pub links: Vec<Link>,
    /// The position from which to continue. `None` at the end.
    pub next: Option<ListPosition>,
}

/// A page of links and their clicks, most clicks first.
#[derive(Clone, Debug)]
pub struct ClickPage {
    /// The links, and how often each was followed.
    pub links: Vec<(Link, i64)>,
    /// The position from which to continue. `None` at the end.
    pub next: Option<ClickPosition>,
}

/// Lists links, and keeps the search index up to date.
#[derive(Debug)]
pub struct ListLinks {
    pub store: Arc<dyn LinkStore>,
    pub search: Arc<dyn LinkSearch>,
    /// Converts keys to codes.
    pub codec: Arc<KeyCodec>,
    /// Finds links by name.
    pub resolve: Arc<ResolveLinks>,
    /// Recognizes short URLs.
    pub targets: Arc<TargetPolicy>,
}

/// Lists links for those who may see them.
#[derive(Debug)]
pub struct ReadLists {
    pub lists: Arc<ListLinks>,
    /// Limits concurrent lists and searches, fairly among owners.
    pub reads: Arc<LongReads>,
}

#[derive(Debug, thiserror::Error)]
#[error("it took longer than {LONGEST_SEARCH:?}")]
struct TooSlow;

impl ReadLists {
    /// Returns a page of a list.
    pub async fn list(&self, by: &Permit<ReadLinks>, request: ListRequest) -> Result<ListPage, ReadError> {
        let ListRequest { whose, tags, domain, search, deleted, after, limit } = request;
        let (filter, lists) = (LinkFilter::new(by, whose, domain, tags)?, Arc::clone(&self.lists));
        let read = async move { lists.newest(&filter, &search.unwrap_or_default(), deleted, after, limit).await };
        let mut page = self.reads.run(by.caller.owner, read).await?;
        page.links.iter_mut().for_each(|link| hide_hash(link, by));
        Ok(page)
    }

    /// How many links the owners have. Counting reads an entry of an index for each link, so it stops at `most`.
    pub async fn count(&self, by: &Permit<ReadLinks>, whose: Whose, most: u32) -> Result<u64, ReadError> {
        let (owners, search) = (by.owners_of(whose)?, Arc::clone(&self.lists.search));
        let read = async move {
            let mut count = 0;
            for owner in owners.into_iter().flatten() {
                count += search.count_links(owner, most).await?;
            }
            Ok(count.min(most.into()))
        };
        self.reads.run(by.caller.owner, read).await
    }

    /// The tags of the owners' links, in order: at most [`MAX_TAGS_IN_USE`] of each owner.
    pub async fn tags(&self, by: &Permit<ReadLinks>, whose: Whose) -> Result<Vec<String>, ReadError> {
        let (owners, lists) = (by.owners_of(whose)?, Arc::clone(&self.lists));
        self.reads.run(by.caller.owner, async move { lists.tags(&owners).await }).await
    }

    /// Returns a page of the links that were followed most.
    pub async fn list_by_clicks(
        &self,
        by: &Permit<ReadLinks>,
        whose: Whose,
        domain: OnDomain,
        after: Option<ClickPosition>,
        limit: usize,
    ) -> Result<ClickPage, ReadError> {
        let (filter, lists) = (LinkFilter::new(by, whose, domain, Vec::new())?, Arc::clone(&self.lists));
        let read = async move { lists.most_clicked(&filter, after, limit).await };
        let mut page = self.reads.run(by.caller.owner, read).await?;
        for (link, _) in &mut page.links {
            hide_hash(link, by);
        }
        Ok(page)
    }
}

/// Empties the hash of a link's password, unless the sender could replace the password anyway.
fn hide_hash(link: &mut Link, by: &Permit<ReadLinks>) {
    if let Some(content) = &mut link.content
        && content.options.password_hash.is_some()
        && !by.caller.scopes.allow(Scope::LinksWrite)
    {
        content.options.update(|options| options.password_hash = Some(String::new()));
    }
}

impl ListLinks {
    /// Adds some new and changed links to the search index.
    pub async fn index(&self, batch: IndexBatch) -> Result<Indexed, StoreError> {
        let codec = Arc::clone(&self.codec);
        let text_of = move |link: &Link| search_text(link, codec.code(link.key).as_str());
        self.search.index_links(&text_of, batch).await
    }

    async fn page(&self, query: ListQuery, typed: &str) -> Result<ListPage, StoreError> {
        let terms = search_terms(typed);
        let mut page = if terms.is_empty() {
            ListPage::new(self.store.list(query.clone()).await?, query.limit)
        } else {
            self.search(query, typed.trim(), &terms).await?
        };
        // Leave out the rows that only hold an additional name (pointers). Each link lists these names itself.
        page.links.retain(|link| link.naming.points_to.is_none());
        Ok(page)
    }

    async fn search(&self, mut query: ListQuery, typed: &str, terms: &[Words]) -> Result<ListPage, StoreError> {
        let deadline = Instant::now() + LONGEST_SEARCH;
        let named = self.find_named(typed).await;
        loop {
            let mut found = self.find_unindexed(&query, terms, deadline).await?;
            found.extend(named.iter().filter(|link| is_selected(link, &query)).cloned());
            for words in terms {
                found.extend(self.search.search(query.clone(), words.shortened()).await?);
            }
            keep_newest(&mut found, query.limit);
            let mut page = ListPage::new(found, query.limit);
            // The index has compared only the ends of very long words.
            if terms.iter().any(|words| words.shortened() != *words) {
                let is_named = |link: &Link| named.as_ref().is_some_and(|named| named.key == link.key);
                page.links.retain(|link| is_named(link) || self.contains(link, terms));
            }
            if !page.links.is_empty() || page.next.is_none() || Instant::now() > deadline {
                return Ok(page);
            }
            query.after = page.next;
        }
    }

    /// The link that a short URL, or any of the link's names, leads to. While the primary is down, it may be missing.
    async fn find_named(&self, typed: &str) -> Option<Link> {
        let in_url = typed.parse().ok().and_then(|url| self.targets.own_host.name_in(&url));
        let (names, name) = in_url.as_ref().map_or((NameSet::FIRST, typed), |(names, name)| (*names, name.as_str()));
        let name = name.trim_start_matches('/').trim_end_matches('+');
        let Located { link, rest_at, .. } = self.resolve.locate(names, name).await.ok()??;
        if rest_at.is_some() && in_url.is_none() {
            return None;
        }
        // Read the link from the store, because a cached link has an outdated visit count.
        self.store.find(link.key).await.ok()?
    }

    /// Searches the links that aren't in the index yet. Call this before searching the index: a link that is indexed in
    /// between is then found twice, but never missed.
    async fn find_unindexed(
        &self,
        query: &ListQuery,
        terms: &[Words],
        until: Instant,
    ) -> Result<Vec<Link>, StoreError> {
        let found = Mutex::new((Vec::new(), 0));
        let compare = |link: Link| {
            if is_selected(&link, query) && self.contains(&link, terms) {
                let (links, kept) = &mut *found.lock();
                links.push(link);
                if links.len() > 2 * *kept {
                    keep_newest(links, query.limit);
                    *kept = links.len();
                }
            }
        };
        let parts = [terms.first(), terms.last()].map(|words| words.map_or("", Words::clue));
        let are_in_code = |key| {
            let code = self.codec.code(key).as_str().to_ascii_lowercase();
            parts.iter().any(|part| code.contains(part))
        };
        let (clues, mut after) = (Clues { parts, are_in_code: &are_in_code }, i64::MIN);
        while let Some(next) = self.search.unindexed(query.owner, &clues, after, &compare).await? {
            if Instant::now() > until {
                let operation = "search the links that aren't indexed yet";
                return Err(StoreError::Unavailable { operation, source: Arc::new(TooSlow) });
            }
            after = next;
        }
        Ok(found.into_inner().0)
    }

    fn contains(&self, link: &Link, terms: &[Words]) -> bool {
        let text = search_text(link, self.codec.code(link.key).as_str());
        text.is_some_and(|text| terms.iter().any(|words| words.are_in(&text)))
    }
}

/// Whether a search with this query can return the link.
fn is_selected(link: &Link, query: &ListQuery) -> bool {
    let Some(content) = &link.content else { return false };
    query.owner.is_none_or(|owner| owner == link.owner)
        && query.domain.includes(link.domain())
        && query.after.is_none_or(|after| (link.created_at, link.key) < (after.created_at, after.key))
        && query.tag.as_ref().is_none_or(|tag| content.tags.iter().any(|own| own == tag))
}

impl ListPage {
    fn new(links: Vec<Link>, limit: usize) -> Self {
        let last = links.last().filter(|_| is_full_page(links.iter(), limit));
        let next = last.map(|link| ListPosition { created_at: link.created_at, key: link.key });
        Self { links, next }
    }
}
