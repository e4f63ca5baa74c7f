//! Decides between the names of a domain and those that one of its other hosts has inherited. The host has served the
//! first domain while its own domain existed, so both can have the same name.
//!
//! **Invariant: on such a host, a path never changes sides.** It is the first domain's if an inherited name matches it
//! or its beginning, in any case. No name is added to these, and neither options nor owners count.

use std::sync::Arc;

use stint_model::domain::alias::Alias;
use stint_model::domain::link::Link;
use stint_model::domain::short_domain::{DomainId, NameSet};
use stint_model::ports::link_store::StoreError;

use super::ResolveLinks;
use super::paths::names_in;

impl ResolveLinks {
    /// The names that decide about a path on the other host of `domain` with the number `host`.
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
                // The host's own number has no names.
                return Ok(NameSet { domain: Some(host), older_than: Some(host) });
            }
            if unconfirmed.is_none() {
                self.not_inherited.insert(entry, ());
            }
        }
        Ok(NameSet::given_on(domain))
    }

    /// The link of the first domain that has a path on the host with this number, or on one that is added now.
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
