//! Leases Snowflake worker IDs to other services, which then create IDs with a library of their own.
//!
//! Each lease gets a new random holder ID here, which identifies the client to the allocators. If clients chose it, two
//! copies of a service could choose the same one, get the same lease, and create the same IDs.

use std::fmt;
use std::sync::Arc;

use stint_idgen::allocator::{Command, HolderId, LeaseId, NamespaceName, PoolAction, Refusal, Reply, WorkerLease};
use stint_idgen::snowflake::{Epoch, WorkerId};
use stint_model::access::identity::{ForeignNamespace, Identity};
use stint_model::ids::ports::id_source::{IdError, submit};
use stint_model::ports::coordination::Allocator;
use stint_model::ports::entropy::{Entropy, random_128};

/// Leases, renews and releases worker IDs.
#[derive(Debug)]
pub struct LeaseWorkers {
    allocator: Arc<dyn Allocator>,
    entropy: Arc<dyn Entropy>,
}

/// A lease that was granted or renewed.
#[derive(Clone, Debug)]
pub struct Leased {
    /// The pool of the leased worker ID.
    pub pool: NamespaceName,
    pub lease: WorkerLease,
    /// The epoch of the cluster's own Snowflake IDs.
    pub epoch: Epoch,
}

/// The name of a lease for clients, such as `17-42-9f86…-billing`: its worker ID, its number, its holder, and its pool
/// unless that is `snowflake`.
#[derive(Clone, Debug)]
pub struct LeaseName {
    worker: WorkerId,
    lease: LeaseId,
    holder: HolderId,
    pool: NamespaceName,
}

/// Why a lease wasn't given, renewed or released.
#[derive(Debug, thiserror::Error)]
pub enum LeaseError {
    /// The sender may not use the pool. An API key's `namespaces` also apply to the names of pools.
    #[error(transparent)]
    Foreign(#[from] ForeignNamespace),
    /// The text isn't the name of a lease.
    #[error("use the field `lease` from the answer to POST /api/v1/workers")]
    BadName,
    /// The allocators refused, or didn't respond.
    #[error(transparent)]
    Source(#[from] IdError),
}

impl LeaseWorkers {
    pub const fn new(allocator: Arc<dyn Allocator>, entropy: Arc<dyn Entropy>) -> Self {
        Self { allocator, entropy }
    }

    /// Leases a worker ID of `pool`, under the name of the sender's API key.
    ///
    /// # Errors
    /// [`LeaseError`] if the duration isn't allowed, there is no such pool, none of its worker IDs is free, or the
    /// allocators don't respond.
    pub async fn lease(&self, by: &Identity, pool: NamespaceName, duration_ms: u64) -> Result<Leased, LeaseError> {
        by.check(&pool)?;
        let holder = HolderId(u128::from_be_bytes(random_128(&*self.entropy)));
        let action =
            PoolAction::Lease { holder, label: by.name.to_string(), request: PoolAction::SERVICE_REQUEST, duration_ms };
        Ok(Leased::new(&self.submit(&pool, action).await?, pool))
    }

    /// Lets a lease last for at least `duration_ms` from now.
    ///
    /// # Errors
    /// [`LeaseError`] if the duration isn't allowed, the lease has ended, or the allocators don't respond.
    pub async fn renew(&self, by: &Identity, name: &str, duration_ms: u64) -> Result<Leased, LeaseError> {
        let LeaseName { worker, lease, holder, pool } = find(by, name)?;
        let reply = self.submit(&pool, PoolAction::Renew { holder, worker, lease, duration_ms }).await;
        Ok(Leased::new(&reply.map_err(|error| ended(error, lease))?, pool))
    }

    /// Ends a lease.
    ///
    /// # Errors
    /// [`LeaseError`] if the allocators don't know the lease, or don't respond.
    pub async fn release(&self, by: &Identity, name: &str) -> Result<(), LeaseError> {
        let LeaseName { worker, lease, holder, pool } = find(by, name)?;
        let reply = self.submit(&pool, PoolAction::Release { holder, worker, lease }).await;
        Ok(reply.map(drop).map_err(|error| ended(error, lease))?)
    }

    async fn submit(&self, pool: &NamespaceName, action: PoolAction) -> Result<Reply, IdError> {
        submit(&*self.allocator, Command::for_pool(pool.clone(), action)).await
    }
}

impl Leased {
    fn new(reply: &Reply, pool: NamespaceName) -> Self {
        let (lease, epoch) = reply.worker_lease().expect("the reply to a request for a lease has one");
        Self { pool, lease, epoch }
    }

    /// The name with which clients renew and release the lease.
    pub fn name(&self) -> LeaseName {
        let WorkerLease { worker, lease, holder, .. } = self.lease;
        LeaseName { worker, lease, holder, pool: self.pool.clone() }
    }
}

/// Reports an unknown pool as an ended lease, because a restore of the allocators can have lost the pool.
fn ended(error: IdError, lease: LeaseId) -> IdError {
    match error {
        IdError::Refused(Refusal::UnknownPool(_)) => IdError::Refused(Refusal::LeaseNotLive(lease)),
        error => error,
    }
}

fn find(sender: &Identity, name: &str) -> Result<LeaseName, LeaseError> {
    let name = LeaseName::parse(name);
    sender.check(&name.as_ref().map_or_else(NamespaceName::snowflake, |name| name.pool.clone()))?;
    name.ok_or(LeaseError::BadName)
}

impl LeaseName {
    /// Reads a name. `None` if no lease can have it.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(4, '-');
        Some(Self {
            worker: WorkerId::new(parts.next()?.parse().ok()?).ok()?,
            lease: LeaseId(parts.next()?.parse().ok()?),
            holder: HolderId(u128::from_str_radix(parts.next()?, 16).ok()?),
            pool: parts.next().map_or_else(|| Ok(NamespaceName::snowflake()), str::parse).ok()?,
        })
    }
}

impl fmt::Display for LeaseName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{:032x}", self.worker.get(), self.lease.0, self.holder.0)?;
        if self.pool.is_snowflake() { Ok(()) } else { write!(f, "-{}", self.pool) }
    }
}
