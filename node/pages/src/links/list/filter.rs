//! The filter, order and cursor of the list of links, from the page's query string.

use std::cmp::Reverse;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::links::wire::parameters::on_domain;
use stint_api::http::state::Api;
use stint_model::access::permit::{Permit, ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::links::ports::link_search::ClickPosition;
use stint_model::values::label::{MAX_TAGS, spellings};
use stint_service::links::lists::ListRequest;
use url::form_urlencoded::Serializer;

use crate::own_links;

/// The batch size for reading many links: for exports, counts and bulk actions.
pub(super) const MANY: usize = 1000;
/// How many matches of a search or a tag can be sorted by their clicks.
pub(super) const MAX_SORTED: usize = 10_000;

/// Which links to show. An empty field is the same as none.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    pub(super) q: String,
    /// A link matches if it has any of these tags, ignoring case.
    pub(super) tag: Vec<String>,
    /// The host of a short domain.
    pub(super) domain: String,
    pub(super) sort: String,
    /// `all` shows the links of all owners to an admin.
    pub(super) owner: String,
    pub(super) cursor: String,
    /// The name of the link that was just created, which the page shows as the result.
    pub(super) made: String,
    /// Not empty if the link in `made` was reused instead of created.
    pub(super) existed: String,
}

/// One page of the list of links.
pub(super) struct Found {
    /// The links, and how often each was clicked.
    pub(super) links: Vec<(Link, u64)>,
    /// The cursor of the next page, if there is one.
    pub(super) next: Option<String>,
}

impl<S: Send + Sync> FromRequestParts<S> for Filter {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        Self::parse(parts.uri.query().unwrap_or_default())
    }
}

impl Filter {
    pub(super) fn parse(query: &str) -> Result<Self, Problem> {
        let refused = |detail: String| Problem::new(ProblemKind::InvalidQuery, detail);
        let mut filter: Self = serde_html_form::from_str(query).map_err(|error| refused(error.to_string()))?;
        // Tags belong to one owner, so the list of all owners ignores the tag filter.
        let has_tags = !filter.is_for_all();
        filter.tag.retain(|tag| has_tags && !tag.trim().is_empty());
        if filter.tag.len() > MAX_TAGS { Err(refused(format!("choose at most {MAX_TAGS} tags"))) } else { Ok(filter) }
    }

    pub(super) fn whose(&self, api: &Api, reader: &Permit<ReadLinks>) -> Whose {
        if self.is_for_all() { Whose::All } else { own_links(api, reader.caller) }
    }

    /// Reads up to `limit` matching links after `cursor`. An empty cursor gives the first page. The matches of a
    /// search or a tag come by age, whatever the chosen order.
    pub(super) async fn read(
        &self,
        api: &Api,
        reader: &Permit<ReadLinks>,
        cursor: &str,
        limit: usize,
    ) -> Result<Found, Problem> {
        let (whose, domain) = (self.whose(api, reader), on_domain(api, Some(&self.domain)).await?);
        if self.has_only_clicked() {
            let after = position(cursor, |cursor| api.cursors.open_clicks(cursor))?;
            let page = api.lists.list_by_clicks(reader, whose, domain, after, limit).await?;
            let next = page.next.map(|position| api.cursors.seal_clicks(position));
            let links = page.links.into_iter().map(|(link, clicks)| (link, clicks.unsigned_abs())).collect();
            return Ok(Found { links, next });
        }
        let after = position(cursor, |cursor| api.cursors.open(cursor))?;
        let tags =
            if self.tag.is_empty() { Vec::new() } else { spellings(&self.tag, &api.lists.tags(reader, whose).await?) };
        let request = ListRequest { whose, tags, domain, search: Some(self.q.clone()), deleted: false, after, limit };
        let page = api.lists.list(reader, request).await?;
        let clicks = api.stats.totals(reader, &page.links).await?;
        let with_clicks = |link: Link| {
            let clicks = clicks.get(&link.key).copied().unwrap_or(0);
            (link, clicks)
        };
        let links = page.links.into_iter().map(with_clicks).collect();
        Ok(Found { links, next: page.next.map(|position| api.cursors.seal(position)) })
    }

    /// Reads the page at `cursor`, in the chosen order. `None` if more than [`MAX_SORTED`] links would have to be sorted.
    ///
    /// No index has the clicks together with tags or words. So for those, this reads all matches, and keeps the best.
    pub(super) async fn page(
        &self,
        api: &Api,
        reader: &Permit<ReadLinks>,
        size: usize,
    ) -> Result<Option<Found>, Problem> {
        if !self.is_by_clicks() || self.has_only_clicked() {
            return self.read(api, reader, &self.cursor, size).await.map(Some);
        }
        let rank = |(link, clicks): &(Link, u64)| (clicks.cast_signed(), link.key);
        let after = position(&self.cursor, |cursor| api.cursors.open_clicks(cursor))?;
        let mut best = Vec::new();
        let mut matches = 0;
        let mut cursor = Some(String::new());
        while let Some(from) = cursor {
            let Found { links, next } = self.read(api, reader, &from, MANY).await?;
            matches += links.len();
            if matches > MAX_SORTED {
                return Ok(None);
            }
            best.extend(links.into_iter().filter(|it| after.is_none_or(|after| rank(it) < (after.clicks, after.key))));
            best.sort_by_key(|it| Reverse(rank(it)));
            best.truncate(size + 1);
            cursor = next;
        }
        let mut next = None;
        if best.len() > size {
            best.truncate(size);
            next = best.last().map(rank).map(|(clicks, key)| api.cursors.seal_clicks(ClickPosition { clicks, key }));
        }
        Ok(Some(Found { links: best, next }))
    }

    /// Whether an admin wants to see the links of all owners.
    pub(super) fn is_for_all(&self) -> bool {
        self.owner == "all"
    }

    /// Whether the links with the most clicks come first.
    pub(super) fn is_by_clicks(&self) -> bool {
        self.sort == "clicks"
    }

    /// Whether the list comes from the index of clicks, which lacks the links that have none.
    pub(super) fn has_only_clicked(&self) -> bool {
        self.is_by_clicks() && self.q.trim().is_empty() && self.tag.is_empty()
    }

    /// Whether a search text, tag or domain is set.
    pub(super) fn narrows(&self) -> bool {
        !(self.q.trim().is_empty() && self.tag.is_empty() && self.domain.is_empty())
    }

    /// The query string for this filter, with `cursor` as the start of the page.
    pub(super) fn query(&self, cursor: &str) -> String {
        let tags = self.tag.iter().map(|tag| ("tag", tag));
        let others = [("domain", &self.domain), ("sort", &self.sort), ("owner", &self.owner)];
        let fields = [("q", &self.q)].into_iter().chain(tags).chain(others).map(|(name, value)| (name, value.as_str()));
        let fields = fields.chain([("cursor", cursor)]).filter(|(_, value)| !value.is_empty());
        Serializer::new(String::new()).extend_pairs(fields).finish()
    }
}

/// The position in a cursor. Without a cursor, there is none.
fn position<P>(cursor: &str, open: impl Fn(&str) -> Option<P>) -> Result<Option<P>, Problem> {
    if cursor.is_empty() {
        return Ok(None);
    }
    let unknown =
        || Problem::new(ProblemKind::InvalidQuery, "this part of the list can't be found; open the list again");
    open(cursor).map(Some).ok_or_else(unknown)
}
