//! The storage of further short domains.

use async_trait::async_trait;

use super::link_store::StoreError;
use crate::domain::short_domain::{DomainId, DomainName, DomainSettings, Logo, ShortDomain};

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

    /// Replaces the settings of a domain, or registers it as not ready. From then on, nodes of releases that don't know
    /// domains refuse to start.
    async fn put_short_domain(&self, host: &DomainName, settings: &DomainSettings) -> Result<DomainId, StoreError>;

    /// Sets [`ShortDomain::is_ready`].
    async fn set_domain_ready(&self, domain: DomainId, is_ready: bool) -> Result<(), StoreError>;

    /// Replaces or removes the logo.
    async fn set_domain_logo(&self, domain: DomainId, logo: Option<&Logo>) -> Result<(), StoreError>;

    /// Whether a link was ever created on the domain.
    async fn domain_has_names(&self, domain: DomainId) -> Result<bool, StoreError>;

    /// Removes a domain that isn't ready and has no names. Returns whether it did. The number is never used again.
    async fn remove_short_domain(&self, domain: DomainId) -> Result<bool, StoreError>;

    /// Whether a node of a release that doesn't know domains uses the database.
    async fn has_older_nodes(&self) -> Result<bool, StoreError>;
}
