//! The storage of further short domains.

use async_trait::async_trait;

use crate::links::alias::OwnWords;
use crate::links::short_domain::{DomainId, DomainName, DomainSettings, Logo, ShortDomain};
use crate::ports::store_error::StoreError;

/// The further domains at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registered {
    /// The domains, without those that were removed.
    pub domains: Vec<ShortDomain>,
    /// The highest number that a domain has had.
    pub newest: Option<DomainId>,
    /// The [`domains_version`](super::abuse_store::AbuseStore::domains_version), which changes with these domains too.
    pub version: String,
}

/// Stores further domains.
#[async_trait]
pub trait ShortDomainStore: Send + Sync + std::fmt::Debug + 'static {
    /// The domains after the last acknowledged change, in one statement. `None` if they still have this version.
    async fn changed_short_domains(&self, version: Option<&str>) -> Result<Option<Registered>, StoreError>;

    /// The domains. While there is no primary, they may be outdated.
    async fn recent_short_domains(&self) -> Result<Registered, StoreError>;

    /// Replaces the settings of a domain, or registers it as not ready.
    async fn put_short_domain(&self, host: &DomainName, settings: &DomainSettings) -> Result<DomainId, StoreError>;

    /// Replaces the settings of a domain if they are still `before`. Returns whether it did.
    async fn change_short_domain(
        &self,
        host: &DomainName,
        before: &DomainSettings,
        settings: &DomainSettings,
    ) -> Result<bool, StoreError>;

    /// Registers a host as not ready and closed: as an additional host of the domain `serves`, or else as a new domain.
    /// Does nothing if the host is registered, or if `serves` isn't ready.
    async fn add_host(
        &self,
        host: &DomainName,
        serves: Option<DomainId>,
        inherits_names: bool,
    ) -> Result<(), StoreError>;

    /// Allows reserved words, such as `docs`, as aliases on a domain.
    async fn give_words(&self, domain: DomainId, words: OwnWords) -> Result<(), StoreError>;

    /// Sets whether the domain or other host with this number is ready.
    async fn set_domain_ready(&self, domain: DomainId, is_ready: bool) -> Result<(), StoreError>;

    /// Replaces or removes the logo.
    async fn set_domain_logo(&self, domain: DomainId, logo: Option<&Logo>) -> Result<(), StoreError>;

    /// Whether a link was ever created on the domain.
    async fn domain_has_names(&self, domain: DomainId) -> Result<bool, StoreError>;

    /// Removes the host with this `number`, if it isn't ready and no link was ever created on its `domain`. Passing the
    /// domain's own ID as `number` removes all its hosts. Returns whether it did. A number is never used again.
    async fn remove_host(&self, domain: DomainId, number: DomainId) -> Result<bool, StoreError>;
}
