//! Records every grant, lease and other change of ownership, and checks that none contradicts an earlier one.
//!
//! The auditor shares no code with the allocator's decisions. It reads each committed log entry once, in order,
//! remembers the granted intervals and the end of each worker's last lease, and reports any overlap.

mod auditor;
mod intervals;
mod namespaces;
mod workers;

use serde::{Deserialize, Serialize};

pub use auditor::Auditor;

use super::{Grant, GrantId, HolderId, NamespaceName, NamespaceSpec, WorkerLease};

/// A change of ownership, as the auditor records it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRecord {
    /// The index of the command's log entry. It rises from record to record and is the same on every member.
    pub index: u64,
    /// The timestamp of the log entry, in Unix milliseconds.
    pub at_ms: u64,
    /// What changed.
    pub event: AuditEvent,
    /// What the change contradicts. Anything but `None` is a defect in the allocator.
    pub violation: Option<String>,
}

/// A kind of change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditEvent {
    /// A namespace was created, or its settings were changed.
    Namespace {
        /// The namespace's name.
        name: NamespaceName,
        /// The namespace's new settings.
        spec: NamespaceSpec,
    },
    /// A range was granted. Retries of a request have no record.
    Granted {
        /// The grant.
        grant: Grant,
        /// The holder's display name, such as a host name.
        label: String,
    },
    /// A node reported how many IDs of a granted block it has issued.
    Returned {
        /// The grant.
        grant: GrantId,
        /// The holder.
        holder: HolderId,
        /// The counters below this one were issued.
        used_to: u64,
    },
    /// A namespace's floor (the lowest counter that it can still grant) was raised.
    FloorRaised {
        /// The namespace.
        namespace: NamespaceName,
        /// The lowest counter that the namespace can grant from now on.
        floor: u64,
    },
    /// A worker ID was leased. Retries of a request have no record.
    WorkerLeased(WorkerLease),
    /// A worker lease was renewed.
    WorkerRenewed(WorkerLease),
    /// A worker ID was released.
    WorkerReleased {
        /// The worker ID.
        worker: crate::snowflake::WorkerId,
        /// The holder.
        holder: HolderId,
    },
}

#[cfg(test)]
mod tests;
