//! Creates, changes and shows namespaces of IDs.

mod settings;
mod supply;

use std::sync::Arc;
use std::time::Duration;

use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, Refusal, Reply};

use super::audit::AuditLog;
use crate::domain::identity::{ForeignNamespace, Identity};
use crate::domain::permit::{Administer, Permit};
use crate::ports::coordination::{Allocator, CoordinationError, NamespaceStatus};
use crate::ports::id_source::{IdError, NamespaceSource, submit};

pub use settings::{BadSetting, INT53_LIMIT, NamespaceSettings, check_quota};
pub use supply::Supply;

/// Why a namespace can't be created, changed or shown.
#[derive(Debug, thiserror::Error)]
pub enum NamespaceError {
    /// The sender may not use the namespace.
    #[error(transparent)]
    Foreign(#[from] ForeignNamespace),
    /// The name is reserved for Stint's own IDs.
    #[error("the namespace `{0}` is reserved for Stint's own IDs")]
    Own(NamespaceName),
    /// A setting is invalid.
    #[error("a setting is invalid")]
    Setting(#[from] BadSetting),
    /// The allocator refused the request, or didn't respond.
    #[error("the request to the allocator failed")]
    Source(#[from] IdError),
    /// The allocator didn't respond.
    #[error("the allocator didn't respond")]
    Allocator(#[from] CoordinationError),
}

/// Creates, changes and shows namespaces.
#[derive(Debug)]
pub struct ManageNamespaces {
    issuer: Arc<dyn NamespaceSource>,
    allocator: Arc<dyn Allocator>,
    audit: AuditLog,
}

/// Some namespaces, sorted by name.
#[derive(Debug)]
pub struct NamespacePage {
    /// The namespaces.
    pub namespaces: Vec<NamespaceStatus>,
    /// Whether there are more after these.
    pub more: bool,
}

impl ManageNamespaces {
    /// Changes namespaces through `issuer`, which issues their IDs, and reads them from `allocator`.
    pub const fn new(issuer: Arc<dyn NamespaceSource>, allocator: Arc<dyn Allocator>, audit: AuditLog) -> Self {
        Self { issuer, allocator, audit }
    }

    /// Creates a namespace. The flag tells whether it is new.
    ///
    /// # Errors
    /// [`NamespaceError`]
    pub async fn create(
        &self,
        by: &Permit<Administer>,
        name: NamespaceName,
        settings: NamespaceSettings,
    ) -> Result<(NamespaceSpec, bool), NamespaceError> {
        refuse_own(&name)?;
        let spec = settings.spec()?;
        let details = format!("`{name}`, starting at {}", spec.start);
        let creating = async {
            if settings.ordered {
                self.issuer.create_ordered_namespace(name, spec).await
            } else {
                self.issuer.create_namespace(name, spec).await
            }
        };
        Ok(self.audit.record_for_allocators(by, "namespace.create", details, creating).await?)
    }

    /// Sets or removes the quota, and returns the new settings.
    ///
    /// # Errors
    /// [`NamespaceError`]
    pub async fn set_quota(
        &self,
        by: &Permit<Administer>,
        name: &NamespaceName,
        quota: Option<u64>,
    ) -> Result<NamespaceSpec, NamespaceError> {
        refuse_own(name)?;
        check_quota(quota)?;
        // No other request changes the block size, so the value that was just read is still valid.
        let max_block = self.get(by, name).await?.spec.max_block;
        let details = quota.map_or_else(|| format!("`{name}`: none"), |quota| format!("`{name}`: {quota}"));
        let updating = self.issuer.update_namespace(name, quota, max_block);
        Ok(self.audit.record_for_allocators(by, "namespace.quota", details, updating).await?)
    }

    /// From now on, nodes receive only IDs from `id` on. They keep those that they have reserved. A lower `id` than the
    /// current floor changes nothing. Returns the namespace after the change.
    ///
    /// # Errors
    /// [`NamespaceError`]
    pub async fn raise_floor(
        &self,
        by: &Permit<Administer>,
        name: &NamespaceName,
        id: u64,
    ) -> Result<NamespaceStatus, NamespaceError> {
        refuse_own(name)?;
        let spec = self.get(by, name).await?.spec;
        let floor = spec.counter_from(id).ok_or(BadSetting::Floor { limit: spec.limit })?;
        let raising = async {
            match submit(&*self.allocator, Command::RaiseFloor { namespace: name.clone(), floor }).await? {
                Reply::Floor(floor) => Ok(NamespaceStatus { floor, ..self.get(by, name).await? }),
                reply => unreachable!("unexpected reply to a change of a floor: {reply:?}"),
            }
        };
        self.audit.record_for_allocators(by, "namespace.floor", format!("`{name}`: {id}"), raising).await
    }

    /// The namespace with this name. It can be one of Stint's own.
    ///
    /// # Errors
    /// [`NamespaceError`]
    pub async fn get(&self, sender: &Identity, name: &NamespaceName) -> Result<NamespaceStatus, NamespaceError> {
        sender.check(name)?;
        let status = self.allocator.status().await?;
        let found = status.namespaces.into_iter().find(|namespace| namespace.name == *name);
        Ok(found.ok_or_else(|| IdError::Refused(Refusal::UnknownNamespace(name.clone())))?)
    }

    /// The first `limit` namespaces that `sender` may use, and whose names come after `after`.
    ///
    /// # Errors
    /// [`NamespaceError`]
    pub async fn list(&self, sender: &Identity, after: &str, limit: usize) -> Result<NamespacePage, NamespaceError> {
        let status = self.allocator.status().await?;
        let mut namespaces: Vec<_> = status
            .namespaces
            .into_iter()
            .filter(|namespace| namespace.name.as_str() > after && sender.may_use(namespace.name.as_str()))
            .collect();
        let more = namespaces.len() > limit;
        namespaces.truncate(limit);
        Ok(NamespacePage { namespaces, more })
    }

    /// What is left of each namespace that `sender` may use at `now_ms`, in Unix milliseconds. Those that are nearly
    /// used up come first, and then those that end first.
    ///
    /// # Errors
    /// [`NamespaceError`]
    pub async fn supplies(&self, sender: &Identity, now_ms: u64) -> Result<Vec<Supply>, NamespaceError> {
        let status = self.allocator.status().await?;
        let supply = |namespace: &NamespaceStatus| {
            Supply::new(namespace, status.activity.granted.get(&namespace.name).copied(), now_ms)
        };
        let mut supplies: Vec<_> =
            status.namespaces.iter().filter(|it| sender.may_use(it.name.as_str())).map(supply).collect();
        // They were sorted by name, and those that last equally long stay so.
        supplies.sort_by_key(|supply| (!supply.is_nearly_used(), supply.lasts.unwrap_or(Duration::MAX)));
        Ok(supplies)
    }
}

/// Checks that clients may create and change a namespace with this name.
///
/// # Errors
/// [`NamespaceError::Own`]
pub fn refuse_own(name: &NamespaceName) -> Result<(), NamespaceError> {
    if name.is_links() || name.is_snowflake() { Err(NamespaceError::Own(name.clone())) } else { Ok(()) }
}
