//! Blocks and allows domains through the database, and keeps this node's copy of them up to date.

use std::sync::Arc;

use stint_model::access::permit::{Administer, Permit};
use stint_model::links::hosts::HostPattern;
use stint_model::links::ports::abuse_store::{AbuseStore, DomainEntry};
use stint_model::ports::store_error::StoreError;
use tokio::sync::Mutex;

use super::{DomainList, ListSource, TargetPolicy};
use crate::access::audit::AuditLog;
use crate::links::short_domains::ShortDomains;

/// Manages the domains in the database.
#[derive(Debug)]
pub struct ManageDomains {
    store: Arc<dyn AbuseStore>,
    targets: Arc<TargetPolicy>,
    /// Short domains share a version with the blocked and allowed domains, so one query detects changes of both.
    short_domains: Arc<ShortDomains>,
    audit: AuditLog,
    /// The version that this node uses. It is locked during a refresh, so an older list never replaces a newer one.
    version: Mutex<String>,
}

impl ManageDomains {
    /// Manages the domains in `store`, and copies them to `targets`.
    pub fn new(
        store: Arc<dyn AbuseStore>,
        targets: Arc<TargetPolicy>,
        short_domains: Arc<ShortDomains>,
        audit: AuditLog,
    ) -> Self {
        Self { store, targets, short_domains, audit, version: Mutex::default() }
    }

    /// All domains, sorted by pattern.
    pub async fn list(&self, _: &Permit<Administer>) -> Result<Vec<DomainEntry>, StoreError> {
        Ok(self.store.list_domains().await?.0)
    }

    /// Whether all hosts of a pattern are allowed, in the database or by a file. Blocking it then has no effect.
    pub fn is_allowed(&self, pattern: &HostPattern) -> bool {
        let lists = self.targets.lists.0.load();
        pattern.stand_ins().iter().all(|host| lists.allows(host))
    }

    /// Blocks or allows a domain. This node follows at once, and the others within a second.
    pub async fn put(&self, by: &Permit<Administer>, entry: &DomainEntry) -> Result<(), StoreError> {
        let action = if entry.is_allowed { "domain.allow" } else { "domain.block" };
        self.audit.record(by, action, entry.pattern.as_str().to_owned(), self.store.put_domain(entry)).await?;
        self.refresh().await
    }

    /// Removes a domain. Returns whether it existed.
    pub async fn remove(&self, by: &Permit<Administer>, pattern: &HostPattern) -> Result<bool, StoreError> {
        let removing = self.store.remove_domain(pattern);
        let details = pattern.as_str().to_owned();
        let existed = self.audit.record_if_found(by, "domain.remove", details, removing, |existed| *existed).await?;
        self.refresh().await.map(|()| existed)
    }

    /// Reloads the blocked, allowed and short domains if they have changed.
    ///
    /// # Errors
    /// [`StoreError`]. The domains from before still apply.
    pub async fn refresh(&self) -> Result<(), StoreError> {
        let mut known = self.version.lock().await;
        let latest = match self.short_domains.refresh().await {
            // The primary is unavailable, but a replica can still tell the version.
            Err(error) if error.retryable() => self.store.domains_version().await?,
            latest => latest?,
        };
        if latest == *known {
            return Ok(());
        }
        let (entries, version) = self.store.list_domains().await?;
        let mut list = DomainList::default();
        for DomainEntry { pattern, is_allowed } in entries {
            let set = if is_allowed { &mut list.allowed } else { &mut list.blocked };
            set.insert(pattern);
        }
        self.targets.lists.replace(ListSource::Database, list);
        *known = version;
        Ok(())
    }
}
