//! What can be done with a pool of worker IDs. Leases of the pool `snowflake` also have commands of their own.

use serde::{Deserialize, Serialize};

use super::{Command, HolderId};
use crate::allocator::{LeaseId, NamespaceName};
use crate::snowflake::{WorkerId, WorkerRange};

/// A command for one pool. The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolAction {
    /// Creates the pool. Repeating this with its current worker IDs succeeds and changes nothing.
    Create(WorkerRange),
    /// Changes the pool's range of worker IDs. Leases outside the new range run until their end, but can't be renewed.
    Resize(WorkerRange),
    /// Leases a worker ID of the pool, like [`Command::LeaseWorker`].
    Lease {
        /// The holder that sends the request.
        holder: HolderId,
        /// The holder's display name, such as a host name.
        label: String,
        /// The request's number, which the holder counts for each pool.
        request: u64,
        /// The requested duration of the lease.
        duration_ms: u64,
    },
    /// Renews a lease, like [`Command::RenewWorker`].
    Renew {
        /// The holder of the lease.
        holder: HolderId,
        /// The worker ID.
        worker: WorkerId,
        /// The lease.
        lease: LeaseId,
        /// The new duration, counted from now.
        duration_ms: u64,
    },
    /// Releases a worker ID early, like [`Command::ReleaseWorker`].
    Release {
        /// The holder of the lease.
        holder: HolderId,
        /// The worker ID.
        worker: WorkerId,
        /// The lease.
        lease: LeaseId,
    },
    /// Ends the time after a loss in which the pool leases nothing to services.
    Resume,
}

impl PoolAction {
    /// The request number of a lease for a service, by which it differs from a node's. The holder of such a lease sends
    /// only this one request.
    pub const SERVICE_REQUEST: u64 = u64::MAX;
}

impl Command {
    /// Builds the command for an action on a pool. Leases of the pool `snowflake` use commands such as
    /// [`Command::LeaseWorker`], which versions without pools can read too.
    pub fn for_pool(name: NamespaceName, action: PoolAction) -> Self {
        match action {
            action if !name.is_snowflake() => Self::Pool { name, action },
            PoolAction::Lease { holder, label, request, duration_ms } => {
                Self::LeaseWorker { holder, label, request, duration_ms }
            }
            PoolAction::Renew { holder, worker, lease, duration_ms } => {
                Self::RenewWorker { holder, worker, lease, duration_ms }
            }
            PoolAction::Release { holder, worker, lease } => Self::ReleaseWorker { holder, worker, lease },
            action => Self::Pool { name, action },
        }
    }

    /// The reverse of [`Self::for_pool`]. `None` if the command is not about a pool.
    pub(in crate::allocator) fn pool_action(&self) -> Option<(NamespaceName, PoolAction)> {
        let action = match *self {
            Self::Pool { ref name, ref action } => return Some((name.clone(), action.clone())),
            Self::LeaseWorker { holder, ref label, request, duration_ms } => {
                PoolAction::Lease { holder, label: label.clone(), request, duration_ms }
            }
            Self::RenewWorker { holder, worker, lease, duration_ms } => {
                PoolAction::Renew { holder, worker, lease, duration_ms }
            }
            Self::ReleaseWorker { holder, worker, lease } => PoolAction::Release { holder, worker, lease },
            _ => return None,
        };
        Some((NamespaceName::snowflake(), action))
    }
}
