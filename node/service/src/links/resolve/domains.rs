//! Finds a name on a domain, and the domain of a visitor's host.
//!
//! A further domain has its own names, and can inherit those of the first domain that are older than it. No name is in
//! both sets, so whichever is found first is the answer. An older name therefore redirects from a cache even if the store
//! can't say that the domain lacks it. On a host that is newer than its domain, the sets can overlap: see `inherited`.

use std::sync::Arc;

use stint_idgen::Key;
use stint_model::links::alias::{Alias, is_reserved, with_name_on};
use stint_model::links::link::Link;
use stint_model::links::short_domain::{DomainId, NameSet};
use stint_model::ports::store_error::StoreError;

use super::{Located, Named, ResolveLinks, possible_name};
use crate::links::short_domains::ShortDomains;

impl ResolveLinks {
    /// The link with this code or alias in the set `among`, if it is in this node's memory. `newest` is the newest domain
    /// that the node knew of when it looked the visitor's host up.
    pub fn in_memory(&self, among: NameSet, newest: Option<DomainId>, name: &str) -> Option<Arc<Link>> {
        if among.overlap().is_some() {
            return None;
        }
        let memory = self.tiers.local();
        let own = among.domain.and_then(|domain| with_name_on(domain, name, |name| memory.alias(name)));
        let named = memory.link(own.or_else(|| self.key_in_memory(name))?)?;
        if !named.place.is_in(among) || named.place.depends_on() > newest {
            return None;
        }
        match named.naming.points_to {
            Some(key) => memory.link(key),
            None => Some(named),
        }
    }

    /// Finds the link that a visitor of this host means. See [`ResolveLinks::locate`].
    ///
    /// # Errors
    /// [`StoreError`] if the store is needed and doesn't respond.
    pub async fn locate_at(
        &self,
        domains: &ShortDomains,
        host: &[u8],
        path: &str,
    ) -> Result<Option<Located>, StoreError> {
        let newest = domains.newest();
        let names = if newest.is_some() { domains.names_of_request(host) } else { NameSet::FIRST };
        let found = self.locate(names, path).await?;
        match &found {
            Some(located) if located.place.depends_on() <= newest => return Ok(found),
            _ if domains.is_public(host) || is_reserved(path) => return Ok(found),
            // The name was created after a domain that this node doesn't know yet. The visitor's host may be that
            // domain.
            Some(_) => domains.read_again().await?,
            None => domains.keep_lease().await?,
        }
        match domains.names_of_request(host) {
            same if same == names => Ok(found),
            other => Box::pin(self.locate(other, path)).await,
        }
    }

    /// The key of the link that has exactly this name for the visitors of a host.
    ///
    /// # Errors
    /// [`StoreError`] if the store is needed and doesn't respond.
    pub async fn key_in(&self, mut names: NameSet, name: &str) -> Result<Option<Key>, StoreError> {
        let Some(name) = possible_name(names.domain, name) else { return Ok(None) };
        let mut unconfirmed = None;
        if let Some(host) = names.overlap() {
            names = Box::pin(self.side_of(names.domain, host, name.as_str(), &mut unconfirmed)).await?;
        }
        match self.find_on(names, &name, &mut unconfirmed).await? {
            Some(found) => Ok(Some(found.link.key)),
            None => unconfirmed.map_or(Ok(None), Err),
        }
    }

    /// Finds a link by a code, an alias, or an alias's normalized form, on a host that serves `names`.
    pub(super) async fn find_on(
        &self,
        names: NameSet,
        name: &Alias,
        unconfirmed: &mut Option<StoreError>,
    ) -> Result<Option<Named>, StoreError> {
        let in_memory = || self.key_in_memory(name.as_str()).and_then(|key| self.tiers.local().link(key));
        let mut own = Ok(None);
        if names.domain.is_some() && !in_memory().is_some_and(|named| named.place.is_in(names)) {
            own = Box::pin(self.find_candidate(&name.on(names.domain), unconfirmed)).await;
            if matches!(own, Ok(Some(_))) {
                return own;
            }
        }
        let found = self.find_candidate(name, unconfirmed).await?;
        match found {
            Some(found) if found.place.is_in(names) => Ok(Some(found)),
            // An error of the first lookup counts only now, because an inherited name would have made it irrelevant.
            _ => own,
        }
    }

    fn key_in_memory(&self, name: &str) -> Option<Key> {
        self.key_of_code(name).or_else(|| self.tiers.local().alias(name))
    }
}
