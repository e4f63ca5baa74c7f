//! The sender of new links, with its rate limit and what is needed to check its right again during a long request.

use stint_model::access::Scope;
use stint_model::access::identity::Credential;
use stint_model::access::permit::{Denied, Permit, WriteLinks};
use stint_model::access::rate::{Client, Policy};
use stint_model::ports::store_error::StoreError;

use crate::access::author::Author;
use crate::access::keys::IdentifyCallers;
use crate::access::limits::{Allowance, Excess, RateLimits};

#[derive(Clone)]
pub struct Creator {
    pub author: Author,
    /// The rate limit that applies, if any, and the client that it counts for.
    limited: Option<(Policy, Client)>,
    credential: Option<Credential>,
}

/// Why the rest of a long request isn't carried out.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Interruption {
    #[error("the API key is unknown, expired or revoked; check it, or ask for a new one")]
    KeyEnded,
    #[error("your session has ended, or your role has changed")]
    SessionEnded,
    #[error("this row was not tried, because the service was unavailable for an earlier one")]
    EarlierOutage,
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Creator {
    /// The author with this API key or session. Admins have no rate limit.
    pub fn new(limits: &RateLimits, author: Author, credential: Credential) -> Self {
        let is_limited = limits.is_set(Policy::Create) && !author.is_admin();
        let limited = is_limited.then(|| (Policy::Create, Client::of(&credential)));
        Self { author, limited, credential: Some(credential) }
    }

    /// A visitor without an API key.
    pub fn anonymous(limits: &RateLimits, client: Option<Client>) -> Self {
        let limited = client.filter(|_| limits.is_set(Policy::Anonymous)).map(|client| (Policy::Anonymous, client));
        Self { author: Author::ANONYMOUS, limited, credential: None }
    }

    /// Checks that the API key or the session still works.
    pub(crate) async fn check_again(&self, callers: &IdentifyCallers) -> Result<(), Interruption> {
        let Some(credential) = &self.credential else { return Ok(()) };
        let checked = callers.check(credential).await?;
        if matches!(credential, Credential::Key { .. }) {
            return checked.map(drop).ok_or(Interruption::KeyEnded);
        }
        // Unlike the scopes of a key, a role can change.
        let needed = if self.author.is_admin() { Scope::Admin } else { Scope::LinksWrite };
        checked
            .filter(|checked| checked.identity.caller.scopes.allow(needed))
            .map(drop)
            .ok_or(Interruption::SessionEnded)
    }

    /// The sender's right to change links, as it is now.
    pub(crate) async fn writer<E: From<Interruption> + From<Denied>>(
        &self,
        callers: &IdentifyCallers,
    ) -> Result<Permit<WriteLinks>, E> {
        let credential = self.credential.as_ref().ok_or(Denied::Scope(Scope::LinksWrite))?;
        let checked = callers.check(credential).await.map_err(Interruption::from)?;
        Ok(Permit::new(checked.ok_or(Interruption::KeyEnded)?.identity)?)
    }

    pub(crate) const fn is_limited(&self) -> bool {
        self.limited.is_some()
    }

    /// Takes up to `wanted` links from the client's allowance. `None` if there is no limit.
    pub(crate) async fn take(&self, limits: &RateLimits, wanted: u32) -> Option<Allowance> {
        let (policy, client) = self.limited?;
        limits.take(policy, client, wanted).await
    }

    /// Takes one link from the client's allowance.
    pub async fn take_one(&self, limits: &RateLimits) -> Result<Option<Allowance>, Excess> {
        match self.limited {
            Some((policy, client)) => limits.take_one(policy, client).await,
            None => Ok(None),
        }
    }
}
