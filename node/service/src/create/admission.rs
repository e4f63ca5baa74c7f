//! Decides whether a link can get new names on a domain. The store checks the names that are taken there.

use stint_model::domain::access::OwnerId;
use stint_model::domain::alias::{Alias, OwnWords};
use stint_model::domain::link::max_former_codes;
use stint_model::domain::short_domain::DomainId;

use super::{CreateError, CreateLinks, CreateRequest};
use crate::short_domains::DomainError;

impl CreateRequest {
    /// The names that were chosen for the link. If it has more than these, it is refused anyway.
    pub(super) fn names(&self) -> Vec<&Alias> {
        let former = self.restored.iter().flat_map(|restored| restored.former_codes.iter().flatten());
        self.alias.iter().chain(&self.other_names).chain(former.take(max_former_codes(true))).collect()
    }
}

impl CreateLinks {
    /// Checks that a link of this owner can get these names on this domain, or a generated one. Only an operator can give
    /// out the words of Stint's own pages, and only on a further domain.
    pub(super) async fn admit(
        &self,
        domain: Option<DomainId>,
        owner: OwnerId,
        is_admin: bool,
        names: &[&Alias],
    ) -> Result<(), CreateError> {
        let words = OwnWords(names.iter().fold(0, |words, name| words | OwnWords::of(name.as_str()).0));
        if !(words.is_empty() || (is_admin && domain.is_some())) {
            return Err(DomainError::Reserved.into());
        }
        let Some(domain) = domain else { return Ok(()) };
        Box::pin(async {
            self.domains.admit(domain, owner, is_admin).await?;
            self.refuse_inherited(domain, names).await?;
            if !words.is_empty() {
                self.domains.give_words(domain, words).await?;
            }
            Ok(())
        })
        .await
    }

    /// Refuses a new name that would lead to a link of the first domain on one of the domain's other hosts.
    async fn refuse_inherited(&self, domain: DomainId, names: &[&Alias]) -> Result<(), CreateError> {
        let newest_heir = self.domains.by_id(domain).and_then(|domain| {
            domain.other_hosts.iter().filter(|other| other.inherits_names).map(|other| other.number).max()
        });
        let Some(host) = newest_heir else { return Ok(()) };
        for &name in names {
            if self.resolve.inherited_link(Some(host), name.as_str()).await?.is_some()
                && self.resolve.find_latest_on(Some(domain), name.as_str()).await?.is_none()
            {
                return Err(CreateError::AliasTaken(name.clone()));
            }
        }
        Ok(())
    }
}
