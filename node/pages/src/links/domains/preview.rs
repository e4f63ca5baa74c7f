//! The confirmation step before a host is added. It shows the affected links, and asks whether the host inherits the
//! first domain's link names.

use std::collections::HashMap;

use stint_api::format::{number, without_scheme};
use stint_api::http::error::Problem;
use stint_api::http::links::wire::host_preview::{HostPreviewResponse, LinkToHost, PreviewedLink, TakenHostName};
use stint_api::http::state::Api;
use stint_model::access::OwnerId;
use stint_model::access::permit::{Administer, Permit};
use stint_model::links::short_domain::{DomainName, ShortDomain};

/// How many names, and how many rows of each table, the page shows.
const SHOWN: usize = 30;

/// What adding a host would do.
pub(super) struct Preview {
    pub(super) host: DomainName,
    pub(super) found: HostPreviewResponse,
    /// How many link names the operator has entered to check for collisions.
    pub(super) checked: usize,
    teams: HashMap<OwnerId, String>,
}

impl Preview {
    /// Previews adding `host` as a new domain, or as another host of the domain `of`. `names` has the link names to
    /// check for collisions, separated by commas or spaces.
    pub(super) async fn load(
        api: &Api,
        operator: &Permit<Administer>,
        host: DomainName,
        of: Option<&ShortDomain>,
        names: &str,
    ) -> Result<Self, Problem> {
        let names = names.split(|c: char| c.is_whitespace() || c == ',').filter(|name| !name.is_empty());
        let names: Vec<_> = names.map(str::to_owned).collect();
        let found = api.manage_short_domains.preview(operator, &host, of.map(|of| of.host.as_str()), &names).await?;
        let teams = api.links.team_names(&operator.reading()).await?;
        Ok(Self { host, found: HostPreviewResponse::new(api, &found), checked: names.len(), teams })
    }

    /// Whether there is nothing to show or to choose.
    pub(super) fn is_empty(&self) -> bool {
        self.found.inherited_names.is_empty()
            && self.found.links_to_host.is_empty()
            && self.found.taken_names.is_empty()
    }

    pub(super) fn readable_host(&self) -> String {
        idna::domain_to_unicode(self.host.as_str()).0
    }

    /// How many links the first domain has.
    pub(super) fn inherited_count(&self) -> String {
        let count = self.found.inherited_names.len();
        let more = if self.found.inherits_more { "at least " } else { "" };
        format!("{more}{} {}", number(count as u64), if count == 1 { "link" } else { "links" })
    }

    pub(super) fn inherited(&self) -> &[String] {
        first(&self.found.inherited_names)
    }

    pub(super) fn deleted(&self) -> &[String] {
        first(&self.found.deleted_names)
    }

    pub(super) fn leading(&self) -> &[LinkToHost] {
        first(&self.found.links_to_host)
    }

    pub(super) fn taken(&self) -> &[TakenHostName] {
        first(&self.found.taken_names)
    }

    /// Says how many rows of the two tables aren't shown.
    pub(super) fn left_out(&self) -> Option<String> {
        let count =
            self.found.links_to_host.len().saturating_sub(SHOWN) + self.found.taken_names.len().saturating_sub(SHOWN);
        (count > 0).then(|| format!("And {} more.", number(count as u64)))
    }

    /// The short URL of a link, and its team.
    pub(super) fn describe(&self, link: &PreviewedLink) -> String {
        let team = self.teams.get(&OwnerId(link.owner_id)).map(|team| format!(" ({team})"));
        format!("{}{}", without_scheme(&link.short_url), team.unwrap_or_default())
    }
}

fn first<T>(all: &[T]) -> &[T] {
    &all[..all.len().min(SHOWN)]
}
