//! Decides whether a new link or name is allowed. The store checks the names that are taken.

use stint_model::access::OwnerId;
use stint_model::links::alias::{Alias, OwnWords};
use stint_model::links::link::{LinkContent, max_former_codes};
use stint_model::links::short_domain::DomainId;

use super::{CreateError, CreateLinks, CreateRequest};
use crate::access::author::Author;
use crate::links::short_domains::DomainError;

impl CreateRequest {
    /// All names that the request asks for. Former names beyond the limit are left out, because such a request is
    /// refused anyway.
    pub(crate) fn names(&self) -> Vec<&Alias> {
        let former = self.restored.iter().flat_map(|restored| restored.former_codes.iter().flatten());
        self.alias.iter().chain(&self.other_names).chain(former.take(max_former_codes(true))).collect()
    }
}

impl CreateError {
    /// Refuses a social preview on an anonymous link. A preview can disguise the target, so a team must be accountable.
    pub(crate) fn check_social_preview(owner: OwnerId, content: &LinkContent) -> Result<(), Self> {
        if owner == OwnerId::ANONYMOUS && !content.options.social.is_empty() {
            return Err(Self::NeedsTeam("social"));
        }
        Ok(())
    }
}

impl CreateLinks {
    /// The checks of [`CreateLinks::create`], without asking whether the names are free. Nothing is stored.
    pub(crate) async fn dry_run(&self, author: Author, request: &CreateRequest) -> Result<(), CreateError> {
        own_words(request.domain, author.is_admin(), &request.names())?;
        if let Some(domain) = request.domain {
            self.domains.admit(domain, author.owner(), author.is_admin()).await?;
        }
        request.allows_reuse()?;
        self.check_request(request)
    }

    pub(super) fn check_request(&self, request: &CreateRequest) -> Result<(), CreateError> {
        let restored_by_admin = request.restored.as_ref().is_some_and(|restored| restored.by_admin);
        if request.alias_length.is_some() && request.owner == OwnerId::ANONYMOUS {
            return Err(CreateError::NeedsTeam("alias_length"));
        }
        if let Some(content) = &request.content {
            CreateError::check_social_preview(request.owner, content)?;
            let expired_url = content.options.expired_url.as_ref();
            self.check_targets(Some(&content.url), &content.options.rules, expired_url, restored_by_admin)?;
            CreateError::check_period(content.options.valid_from, content.expires_at)?;
            let may_have_ended = request.restored.is_some() || expired_url.is_some();
            if let Some(expiry) = content.expires_at.filter(|expiry| *expiry <= self.now() && !may_have_ended) {
                return Err(CreateError::ExpiryPassed(expiry));
            }
        }
        let max_names = max_former_codes(restored_by_admin);
        let former_codes = request.restored.as_ref().and_then(|restored| restored.former_codes.as_ref());
        if former_codes.is_some_and(|names| names.len() > max_names) {
            return Err(CreateError::TooManyNames(max_names));
        }
        Ok(())
    }

    /// Checks that a link of this owner can get these names on this domain, or a generated one.
    pub(super) async fn admit(
        &self,
        domain: Option<DomainId>,
        owner: OwnerId,
        is_admin: bool,
        names: &[&Alias],
    ) -> Result<(), CreateError> {
        let words = own_words(domain, is_admin, names)?;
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

    /// Refuses a new alias if an additional host of `domain` already serves a link of the first domain under that name.
    pub(super) async fn refuse_inherited(&self, domain: DomainId, names: &[&Alias]) -> Result<(), CreateError> {
        // The store checks the names that the main host inherits.
        let newest_heir = self.domains.by_id(domain).and_then(|domain| domain.newest_heir());
        let Some(host) = newest_heir.filter(|host| *host != domain) else { return Ok(()) };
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

/// The reserved words, such as `docs`, among `names`. Only an operator can use them, and only on a further domain.
fn own_words(domain: Option<DomainId>, is_admin: bool, names: &[&Alias]) -> Result<OwnWords, CreateError> {
    let words = OwnWords(names.iter().fold(0, |words, name| words | OwnWords::of(name.as_str()).0));
    if !(words.is_empty() || (is_admin && domain.is_some())) {
        return Err(DomainError::Reserved.into());
    }
    Ok(words)
}
