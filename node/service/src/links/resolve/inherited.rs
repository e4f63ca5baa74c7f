//! Resolves collisions between a domain's names and the names that an additional host inherits from the first domain.
//! Such a host was added later than its domain, so both sets can have the same name.
//!
//! **Invariant: on that host, a path never moves between the two domains.** A path belongs to the first domain if an
//! inherited name matches it or a prefix of it, ignoring case. The inherited set never grows, and neither options nor
//! owners count.

use std::sync::Arc;

use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::short_domain::{DomainId, NameSet};
use stint_model::ports::store_error::StoreError;

use super::ResolveLinks;
use super::paths::names_in;

impl ResolveLinks {
    /// Chooses where to look up `path` on an additional `host` of `domain`: in the inherited names if one of them
    /// matches, and otherwise in the domain's own names.
    pub(super) async fn side_of(
        &self,
        domain: Option<DomainId>,
        host: DomainId,
        path: &str,
        unconfirmed: &mut Option<StoreError>,
    ) -> Result<NameSet, StoreError> {
        for (name, _) in names_in(None, path) {
            let entry = (host, name);
            if self.not_inherited.get(&entry).is_some() {
                continue;
            }
            if self.find_older(Some(host), &entry.1, unconfirmed).await?.is_some() {
                // No aliases are stored under a host's number, so this selects only those inherited from the first
                // domain.
                return Ok(NameSet { domain: Some(host), older_than: Some(host) });
            }
            if unconfirmed.is_none() {
                self.not_inherited.insert(entry, ());
            }
        }
        Ok(NameSet::given_on(domain))
    }

    /// The link that `path` matches among those that the first domain had when `host` was added. A `host` of `None`
    /// stands for a host added now.
    pub(crate) async fn inherited_link(
        &self,
        host: Option<DomainId>,
        path: &str,
    ) -> Result<Option<Arc<Link>>, StoreError> {
        let mut unconfirmed = None;
        for (name, _) in names_in(None, path) {
            if let Some(link) = self.find_older(host, &name, &mut unconfirmed).await? {
                return Ok(Some(link));
            }
        }
        unconfirmed.map_or(Ok(None), Err)
    }

    async fn find_older(
        &self,
        host: Option<DomainId>,
        name: &Alias,
        unconfirmed: &mut Option<StoreError>,
    ) -> Result<Option<Arc<Link>>, StoreError> {
        let inherited = NameSet { domain: host, older_than: host };
        for form in [name, &name.caseless_form()] {
            if let Some(named) = self.find_candidate(form, unconfirmed).await?.filter(|it| it.place.is_in(inherited)) {
                return Ok(Some(named.link));
            }
        }
        Ok(None)
    }
}
