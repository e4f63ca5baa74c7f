//! Lists the links of several owners and tags together. The store lists one owner and tag at a time, so this module
//! merges the pages.

use std::cmp::Reverse;

use stint_model::access::OwnerId;
use stint_model::access::permit::{Denied, Permit, ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::links::ports::link_search::{ClickPosition, is_full_page, keep_newest};
use stint_model::links::ports::link_store::{ListPosition, ListQuery};
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Tag;

use super::{ClickPage, ListLinks, ListPage, MAX_TAGS_IN_USE};

/// Selects links by owner, domain and tag, within what the sender may see.
#[derive(Clone, Debug)]
pub(crate) struct LinkFilter {
    /// `None` stands for all owners.
    pub(crate) owners: Vec<Option<OwnerId>>,
    pub(crate) domain: OnDomain,
    /// A link must have one of these tags. Empty means no filter.
    pub(crate) tags: Vec<String>,
}

impl LinkFilter {
    /// Creates a filter, if the sender may see the links of `whose`.
    pub(crate) fn new(
        by: &Permit<ReadLinks>,
        whose: Whose,
        domain: OnDomain,
        tags: Vec<String>,
    ) -> Result<Self, Denied> {
        Ok(Self { owners: by.owners_of(whose)?, domain, tags })
    }

    /// Whether `link` matches the filter and isn't deleted.
    pub(crate) fn includes(&self, link: &Link) -> bool {
        let Some(content) = &link.content else { return false };
        let is_wanted = |tag: &str| self.tags.iter().any(|wanted| wanted == tag);
        self.has_owner_of(link)
            && self.domain.includes(link.domain())
            && (self.tags.is_empty() || content.tags.iter().any(is_wanted))
    }

    /// Whether the filter includes the link's current owner. An index can still list the link under its old owner, if
    /// background work ran during a hand-over.
    fn has_owner_of(&self, link: &Link) -> bool {
        self.owners.iter().any(|owner| owner.is_none_or(|owner| owner == link.owner))
    }
}

impl ListLinks {
    /// Returns a page of a list. With a search text, only links that match it.
    pub(crate) async fn newest(
        &self,
        filter: &LinkFilter,
        search: &str,
        deleted: bool,
        after: Option<ListPosition>,
        limit: usize,
    ) -> Result<ListPage, StoreError> {
        // New tags lose the spaces around them, but stored ones may have them.
        let mut tags: Vec<_> = filter.tags.iter().flat_map(|tag| [Some(Tag::trim(tag)), Some(tag.as_str())]).collect();
        tags.extend(tags.is_empty().then_some(None));
        // No tag has a NUL, and Postgres refuses to look for one.
        tags.retain(|tag| tag.is_none_or(|tag| !tag.contains('\0')));
        tags.sort_unstable();
        tags.dedup();
        let mut merged = None;
        for (&owner, &tag) in
            filter.owners.iter().flat_map(|owner| tags.iter().map(move |tag| (owner, tag))).collect::<Vec<_>>()
        {
            let query = ListQuery { owner, tag: tag.map(str::to_owned), domain: filter.domain, deleted, after, limit };
            let page = self.page(query, search).await?;
            merged = Some(match merged {
                Some(others) => merge(others, page, limit),
                None => page,
            });
        }
        let mut page = merged.unwrap_or(ListPage { links: Vec::new(), next: None });
        page.links.retain(|link| filter.has_owner_of(link));
        Ok(page)
    }

    /// Returns a page of the links that were followed most, whatever their tags are.
    pub(crate) async fn most_clicked(
        &self,
        filter: &LinkFilter,
        after: Option<ClickPosition>,
        limit: usize,
    ) -> Result<ClickPage, StoreError> {
        let (mut links, mut end) = (Vec::new(), None);
        let position = |(link, clicks): &(Link, i64)| (*clicks, link.key);
        for owner in &filter.owners {
            let page = self.search.list_by_clicks(*owner, filter.domain, after, limit).await?;
            end = end.max(page.last().filter(|_| is_full_page(page.iter().map(|(link, _)| link), limit)).map(position));
            links.extend(page);
        }
        links.sort_unstable_by_key(|link| Reverse(position(link)));
        if links.len() > limit {
            end = end.max(links[..limit].last().map(position));
        }
        links.retain(|link| Some(position(link)) >= end && filter.has_owner_of(&link.0));
        Ok(ClickPage { links, next: end.map(|(clicks, key)| ClickPosition { clicks, key }) })
    }

    /// The tags of these owners' links, in order.
    pub(crate) async fn tags(&self, owners: &[Option<OwnerId>]) -> Result<Vec<String>, StoreError> {
        let mut tags = Vec::new();
        for owner in owners.iter().flatten() {
            tags.extend(self.search.tags_in_use(*owner, MAX_TAGS_IN_USE).await?);
        }
        tags.sort_unstable();
        tags.dedup();
        Ok(tags)
    }
}

/// Merges the pages of two lists. The result ends at the newer of their end positions, so that no link is skipped.
fn merge(one: ListPage, other: ListPage, limit: usize) -> ListPage {
    let end = one.next.into_iter().chain(other.next).max_by_key(|end| (end.created_at, end.key));
    let mut links = one.links;
    links.extend(other.links);
    links.retain(|link| end.is_none_or(|end| (link.created_at, link.key) >= (end.created_at, end.key)));
    keep_newest(&mut links, limit);
    let page = ListPage::new(links, limit);
    ListPage { next: page.next.or(end), ..page }
}
