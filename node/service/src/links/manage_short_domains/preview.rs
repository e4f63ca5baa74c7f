//! Shows the conflicts that adding a host would cause. It reads only one page of each list of links, so its cost
//! doesn't grow with the number of links.

use std::sync::Arc;

use futures_util::future::try_join_all;
use indexmap::IndexSet;
use stint_model::access::permit::{Administer, Permit, Whose};
use stint_model::links::hosts::MAX_HOST_LENGTH;
use stint_model::links::link::Link;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::links::short_domain::{DomainName, ShortDomain};
use stint_model::ports::store_error::StoreError;

use super::ManageShortDomains;
use crate::links::lists::{ListPage, ListRequest};
use crate::links::long_reads::ReadError;
use crate::links::short_domains::DomainError;

/// How many names an operator can have checked at once, and how many links of each list are checked.
pub const MAX_CHECKED_NAMES: usize = 1000;
/// The longest name or short URL that an operator can send for checking, in bytes.
const MAX_NAME_BYTES: usize = 1024 + MAX_HOST_LENGTH;
/// How many paths are looked up at a time.
const READ_TOGETHER: usize = 8;

/// What adding a host would do.
#[derive(Debug)]
pub struct HostPreview {
    /// The newest links of the first domain, whose names the host would inherit, including deleted links. Names that
    /// look like custom aliases come before generated codes.
    pub inherited: Vec<Link>,
    /// Whether the first domain has more links than `inherited` lists.
    pub inherits_more: bool,
    /// The links whose target is on the host. Those that would lead to themselves come first.
    pub leading_there: Vec<LeadingLink>,
    /// The aliases that would lead to a link of the first domain on the new host, although the operator listed them or
    /// the host's own domain has them.
    pub taken: Vec<TakenName>,
    /// Whether all links to the host, and all links of its domain, were checked.
    pub is_complete: bool,
}

/// A link whose target is on the new host.
#[derive(Debug)]
pub struct LeadingLink {
    pub link: Link,
    /// The link to which `link`'s target would resolve, if the new host also served the first domain's existing links.
    pub then: Option<Arc<Link>>,
}

/// A name that a link of the first domain would shadow on the new host, if the host inherits names.
#[derive(Debug)]
pub struct TakenName {
    pub name: String,
    /// The link of the first domain that shadows the name.
    pub by: Arc<Link>,
}

/// Why there is no preview.
#[derive(Debug, thiserror::Error)]
pub enum PreviewError {
    /// The host can't be added, or the names can't be checked.
    #[error(transparent)]
    Domain(#[from] DomainError),
    /// The links can't be read.
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl LeadingLink {
    /// Whether the link would redirect to itself.
    pub fn loops(&self) -> bool {
        self.then.as_ref().is_some_and(|then| then.key == self.link.key)
    }
}

impl ManageShortDomains {
    /// Previews adding `host` as a new domain, or as an additional host of the domain at `of`. `names` are names or
    /// short URLs that the host has had elsewhere. Nothing is changed.
    pub async fn preview(
        &self,
        by: &Permit<Administer>,
        host: &DomainName,
        of: Option<&str>,
        names: &[String],
    ) -> Result<HostPreview, PreviewError> {
        if names.len() > MAX_CHECKED_NAMES || names.iter().any(|name| name.len() > MAX_NAME_BYTES) {
            let advice = format!("send at most {MAX_CHECKED_NAMES} names, each of at most {MAX_NAME_BYTES} bytes");
            return Err(DomainError::Setting("names", advice).into());
        }
        self.domains.read_again().await.map_err(DomainError::from)?;
        let of = of.map(|of| self.own(of).ok_or(DomainError::Missing)).transpose()?;
        self.check_new_host(host, of.as_deref())?;
        let (leading_there, has_all_leading) = self.leading_to(by, host).await?;
        let (own_names, has_all_names) = self.names_of(by, of.as_deref()).await?;
        let sent = names.iter().map(|name| path_in(name, host).to_owned());
        let names: Vec<_> = sent.chain(own_names).collect::<IndexSet<_>>().into_iter().collect();
        let takers = self.inherited_links(&names).await.map_err(ReadError::from)?;
        let taken = names.into_iter().zip(takers).filter_map(|(name, by)| Some(TakenName { name, by: by? })).collect();
        let ListPage { links: mut inherited, next } = self.newest(by, OnDomain::First, None).await?;
        inherited.sort_by_cached_key(|link| link.alias.is_none() && self.name_of(link).contains(char::is_uppercase));
        let is_complete = has_all_leading && has_all_names;
        Ok(HostPreview { inherited, inherits_more: next.is_some(), leading_there, taken, is_complete })
    }

    /// Decides whether a new host inherits the first domain's names. The default is yes, but if an inherited name could
    /// conflict, the operator must choose.
    pub(super) async fn choose(
        &self,
        by: &Permit<Administer>,
        host: &DomainName,
        of: Option<&ShortDomain>,
        inherits_names: Option<bool>,
    ) -> Result<bool, DomainError> {
        if let Some(inherits_names) = inherits_names {
            return Ok(inherits_names);
        }
        // A search that is busy or slow must not stop a registration.
        let conflict = self.first_conflict(by, host, of).await.unwrap_or_default();
        conflict.map_or(Ok(true), |conflict| Err(DomainError::MustChoose(conflict)))
    }

    /// Describes the first conflict that would arise if `host` inherited the first domain's names.
    async fn first_conflict(
        &self,
        by: &Permit<Administer>,
        host: &DomainName,
        of: Option<&ShortDomain>,
    ) -> Result<Option<String>, ReadError> {
        let (leading, has_all_leading) = self.leading_to(by, host).await?;
        if let Some(first) = leading.first()
            && let Some(then) = &first.then
        {
            let to = if first.loops() { "itself".to_owned() } else { format!("the link `{}`", self.name_of(then)) };
            return Ok(Some(format!("the link `{}` would lead to {to} on this host", self.name_of(&first.link))));
        }
        let (names, has_all_names) = self.names_of(by, of).await?;
        let takers = self.inherited_links(&names).await?;
        if let Some((name, _)) = names.iter().zip(&takers).find(|(_, taker)| taker.is_some()) {
            return Ok(Some(format!("on this host, a link of the first domain would hide the name `{name}`")));
        }
        let inherited = self.newest(by, OnDomain::First, None).await?.links;
        if let Some(first) = inherited.first().filter(|_| inherited.iter().all(|link| link.content.is_none())) {
            let name = self.name_of(first);
            return Ok(Some(format!(
                "the names of deleted links, such as `{name}`, would answer 410 on this host for good"
            )));
        }
        let is_complete = has_all_leading && has_all_names;
        Ok((!is_complete).then(|| "there are too many links to check all for conflicts".to_owned()))
    }

    /// The links whose target is on the host, and whether the list is complete.
    async fn leading_to(
        &self,
        by: &Permit<Administer>,
        host: &DomainName,
    ) -> Result<(Vec<LeadingLink>, bool), ReadError> {
        let ListPage { mut links, next } =
            self.newest(by, OnDomain::Any, Some(format!("://{}", host.as_str()))).await?;
        links.retain(|link| link.content_or_blank().url.authority().is_some_and(|(name, _)| name == host.as_str()));
        let path = |link: &Link| link.content_or_blank().url.path().trim_start_matches('/').to_owned();
        let answering = self.inherited_links(&links.iter().map(path).collect::<Vec<_>>()).await?;
        let mut leading: Vec<_> =
            links.into_iter().zip(answering).map(|(link, then)| LeadingLink { link, then }).collect();
        leading.sort_by_key(|leading| (!leading.loops(), leading.then.is_none()));
        Ok((leading, next.is_none()))
    }

    /// The names of the newest links on a domain, and whether the list is complete.
    async fn names_of(
        &self,
        by: &Permit<Administer>,
        domain: Option<&ShortDomain>,
    ) -> Result<(Vec<String>, bool), ReadError> {
        let Some(domain) = domain else { return Ok((Vec::new(), true)) };
        let ListPage { links, next } = self.newest(by, OnDomain::Further(domain.id), None).await?;
        let all = links.iter().flat_map(|link| link.alias.iter().chain(&link.naming.former_codes));
        let names: Vec<_> = all.take(2 * MAX_CHECKED_NAMES).map(ToString::to_string).collect();
        let is_complete = next.is_none() && names.len() < 2 * MAX_CHECKED_NAMES;
        Ok((names, is_complete))
    }

    async fn inherited_links(&self, paths: &[String]) -> Result<Vec<Option<Arc<Link>>>, StoreError> {
        let mut links = Vec::with_capacity(paths.len());
        for part in paths.chunks(READ_TOGETHER) {
            let reads: Vec<_> = part.iter().map(|path| self.lists.lists.resolve.inherited_link(None, path)).collect();
            links.extend(try_join_all(reads).await?);
        }
        Ok(links)
    }

    async fn newest(
        &self,
        by: &Permit<Administer>,
        domain: OnDomain,
        search: Option<String>,
    ) -> Result<ListPage, ReadError> {
        let (whose, limit) = (Whose::All, MAX_CHECKED_NAMES);
        // A deleted link keeps its names.
        let deleted = domain == OnDomain::First;
        let request = ListRequest { whose, tags: Vec::new(), domain, search, deleted, after: None, limit };
        self.lists.list(&by.reading(), request).await
    }

    fn name_of(&self, link: &Link) -> String {
        let code = || self.lists.lists.codec.code(link.key).as_str().to_owned();
        link.alias.as_ref().map_or_else(code, ToString::to_string)
    }
}

/// The path in a name or short URL. A name can have a dot too, so a URL without a scheme must have this host, with or
/// without `www.`.
fn path_in<'a>(text: &'a str, host: &DomainName) -> &'a str {
    let text = text.trim().split(['?', '#']).next().unwrap_or_default();
    let (has_scheme, rest) = text.split_once("://").map_or((false, text), |(_, rest)| (true, rest));
    let (first, path) = rest.split_once('/').unwrap_or((rest, ""));
    let bare = |name: &DomainName| name.as_str().trim_start_matches("www.").to_owned();
    let is_host = has_scheme || first.parse::<DomainName>().is_ok_and(|first| bare(&first) == bare(host));
    if is_host { path } else { rest }.trim_matches('/')
}
