//! The storage of the audit log. The database refuses to change or delete its entries.

use async_trait::async_trait;

use crate::ports::store_error::StoreError;
use crate::values::timestamp::UnixMs;

/// An administrative change that somebody has requested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditEvent {
    /// When the change was requested.
    pub at: UnixMs,
    /// The name of the API key that requested the change, or the address of the person.
    pub key_name: String,
    /// The ID of the requesting API key, if the key is in the database.
    pub key_id: Option<i64>,
    /// The kind of change, such as `key.revoke`.
    pub action: String,
    /// What was changed, for people to read.
    pub details: String,
}

/// An entry of the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditEntry {
    /// Later entries have higher IDs.
    pub id: i64,
    pub event: AuditEvent,
    /// Whether the change succeeded. `None` while it is in progress, or if it was interrupted.
    pub succeeded: Option<bool>,
}

/// Stores the audit log.
#[async_trait]
pub trait AuditStore: Send + Sync + std::fmt::Debug + 'static {
    /// Appends an entry, and returns its number.
    async fn append_event(&self, event: &AuditEvent) -> Result<i64, StoreError>;

    /// Adds the outcome to the entry with this number.
    async fn append_outcome(&self, id: i64, succeeded: bool) -> Result<(), StoreError>;

    /// The entries below the number `before`, newest first.
    async fn list_events(&self, before: i64, limit: usize) -> Result<Vec<AuditEntry>, StoreError>;
}
