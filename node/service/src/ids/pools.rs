//! Creates, changes and shows pools of worker IDs, and moves the epoch of the cluster's Snowflake IDs.

use std::sync::Arc;

use stint_idgen::allocator::{Command, NamespaceName, PoolAction, PoolLease, PoolStatus, Refusal, Reply, Setting};
use stint_idgen::snowflake::{Epoch, NotAWorkerRange, NotAnEpoch, WorkerRange};
use stint_model::access::identity::{ForeignNamespace, Identity};
use stint_model::access::permit::{Administer, Permit};
use stint_model::ids::ports::id_source::{IdError, submit};
use stint_model::ports::coordination::{Allocator, CoordinationError};

use super::settings::SettingWriter;
use crate::access::audit::{AuditLog, ChangeError};

/// Why a pool can't be created, changed or shown.
#[derive(Debug, thiserror::Error)]
pub enum PoolError {
    /// The sender may not use the pool. An API key's `namespaces` also apply to the names of pools.
    #[error(transparent)]
    Foreign(#[from] ForeignNamespace),
    #[error(transparent)]
    Range(#[from] NotAWorkerRange),
    #[error(transparent)]
    Epoch(#[from] NotAnEpoch),
    /// An epoch was given for another pool than `snowflake`.
    #[error("only the pool `snowflake` has an epoch; services that use another pool choose their own")]
    NoEpoch,
    #[error("the allocators run a version without pools; upgrade all of them first")]
    OldAllocators,
    /// The allocators refused, or didn't respond.
    #[error(transparent)]
    Source(#[from] IdError),
}

impl ChangeError for PoolError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Source(error) if error.may_have_succeeded())
    }
}

/// A pool of worker IDs.
#[derive(Clone, Debug)]
pub struct Pool {
    /// The pool's worker IDs, and how they are used.
    pub status: PoolStatus,
    /// For the pool `snowflake`, the epoch of the IDs that nodes issue with it.
    pub epoch: Option<Epoch>,
}

/// A change to a pool. What is `None` stays as it is.
#[derive(Clone, Copy, Debug)]
pub struct PoolChange {
    /// The lowest worker ID.
    pub first: Option<u16>,
    /// The number of worker IDs.
    pub size: Option<u16>,
    /// The epoch, in Unix milliseconds.
    pub epoch_ms: Option<u64>,
    /// Ends the time after a loss in which services get no leases.
    pub resume: bool,
}

/// Creates, changes and shows pools.
#[derive(Debug)]
pub struct ManagePools {
    allocator: Arc<dyn Allocator>,
    audit: AuditLog,
    writer: SettingWriter,
}

impl ManagePools {
    pub fn new(allocator: Arc<dyn Allocator>, audit: AuditLog) -> Self {
        Self { allocator, audit, writer: SettingWriter::default() }
    }

    /// Creates a pool with `size` worker IDs from `first` on. The flag tells whether it is new.
    pub async fn create(
        &self,
        by: &Permit<Administer>,
        name: &NamespaceName,
        (first, size): (u16, u16),
    ) -> Result<(Pool, bool), PoolError> {
        let range = WorkerRange::new(first, size)?;
        // Fails with a clear error if the allocators don't support pools. The command would make them seem to be down.
        self.list(by).await?;
        let command = Command::for_pool(name.clone(), PoolAction::Create(range));
        let reply = self.submit(by, "pool.create", format!("`{name}`: {range}"), command).await?;
        Ok((self.get(by, name).await?, reply == Reply::Pool { created: true }))
    }

    /// Changes a pool, and returns it. If a part of the change is invalid, nothing changes.
    pub async fn change(
        &self,
        by: &Permit<Administer>,
        name: &NamespaceName,
        PoolChange { first, size, epoch_ms, resume }: PoolChange,
    ) -> Result<Pool, PoolError> {
        let pool = self.get(by, name).await?;
        let resized =
            move |old: WorkerRange| WorkerRange::new(first.unwrap_or(old.first()), size.unwrap_or(old.size()));
        let range = resized(pool.status.workers)?;
        // Move the epoch first, because only this step can be refused: the allocators accept every valid range.
        if let Some(unix_ms) = epoch_ms {
            pool.epoch.ok_or(PoolError::NoEpoch)?;
            let command = Command::MoveEpoch { epoch: Epoch::new(unix_ms)? };
            self.submit(by, "pool.epoch", format!("`{name}`: {unix_ms}"), command).await?;
        }
        if first.or(size).is_some() {
            let old = Setting::Pool { name: name.clone(), workers: pool.status.workers };
            let resizing = self.writer.change(&*self.allocator, old, move |current| {
                let Setting::Pool { workers, .. } = *current else { unreachable!("{current:?} is no pool") };
                Ok::<_, PoolError>(Setting::Pool { name: current.name().clone(), workers: resized(workers)? })
            });
            self.audit.record_for_allocators(by, "pool.workers", format!("`{name}`: {range}"), resizing).await?;
        }
        if resume {
            self.submit(by, "pool.resume", format!("`{name}`"), Command::for_pool(name.clone(), PoolAction::Resume))
                .await?;
        }
        self.get(by, name).await
    }

    /// The pool with this name.
    pub async fn get(&self, sender: &Identity, name: &NamespaceName) -> Result<Pool, PoolError> {
        sender.check(name)?;
        if let Some(pool) = self.list(sender).await?.into_iter().find(|pool| pool.status.name == *name) {
            return Ok(pool);
        }
        // Any member gives the list, and may lag behind. But only a leader says that a pool has no list of leases.
        self.leases(sender, name).await?;
        Err(IdError::from(CoordinationError::unavailable("an allocator doesn't know the pool yet")).into())
    }

    /// The pools that `sender` may use: `snowflake`, and then the others by name.
    pub async fn list(&self, sender: &Identity) -> Result<Vec<Pool>, PoolError> {
        let all = self.allocator.worker_pools().await.map_err(IdError::from)?;
        if all.pools.is_empty() {
            return Err(PoolError::OldAllocators);
        }
        let epoch = all.epochs.current();
        let allowed = all.pools.into_iter().filter(|pool| sender.may_use(pool.name.as_str()));
        Ok(allowed.map(|status| Pool { epoch: status.name.is_snowflake().then_some(epoch), status }).collect())
    }

    /// The leases that block worker IDs of a pool, sorted by worker ID.
    pub async fn leases(&self, sender: &Identity, name: &NamespaceName) -> Result<Vec<PoolLease>, PoolError> {
        sender.check(name)?;
        let found = self.allocator.pool_leases(name).await.map_err(IdError::from)?;
        Ok(found.ok_or_else(|| IdError::Refused(Refusal::UnknownPool(name.clone())))?)
    }

    async fn submit(
        &self,
        by: &Permit<Administer>,
        action: &str,
        details: String,
        command: Command,
    ) -> Result<Reply, IdError> {
        self.audit.record_for_allocators(by, action, details, submit(&*self.allocator, command)).await
    }
}
