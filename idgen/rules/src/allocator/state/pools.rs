//! Pools of worker IDs, and the epoch of the cluster's Snowflake IDs.
//!
//! Each pool leases its own range of worker IDs, and knows nothing of the others. Nodes use the pool `snowflake`.
//!
//! **Invariant: a later lease of a worker ID never has a later epoch than an earlier lease.** This holds because the
//! epoch only moves earlier, and a holder learns it only in the reply that grants or renews its lease.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::State;
use super::workers::{LeaseContext, MAX_WORKER_HOLDERS, WorkerStatus, Workers};
use crate::allocator::export::ExportedPool;
use crate::allocator::{Command, NamespaceName, PoolAction, Refusal, Reply};
use crate::snowflake::{Epoch, Epochs, WORKERS, WorkerId, WorkerRange};

/// The maximum number of pools, besides `snowflake`.
pub const MAX_POOLS: u32 = 256;

/// How many holders' last requests a pool other than `snowflake` remembers. They are needed only for the seconds in
/// which a node retries. If a request is forgotten too early, its retry leases a second worker ID.
const MAX_POOL_HOLDERS: usize = 256;

/// How long a pool leases nothing to services after a loss: the default length of their leases.
const SERVICES_WAIT_MS: u64 = 10 * 60 * 1_000;

/// All pools and the epoch, for display.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WorkerPools {
    /// All pools: `snowflake` first, then the others sorted by name.
    pub pools: Vec<PoolStatus>,
    /// The current and former epochs of the Snowflake IDs that clients get.
    pub epochs: Epochs,
}

/// How a pool's worker IDs are used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PoolStatus {
    /// The pool's name.
    pub name: NamespaceName,
    /// The pool's worker IDs.
    pub workers: WorkerRange,
    /// How many of the pool's worker IDs have a live lease.
    pub leased: u16,
    /// How many of the pool's worker IDs are unavailable: leased, or released before the end of their lease.
    pub blocked: u16,
    /// After a resize: the Unix millisecond at which the last lease outside the new range ends. `None` if all have
    /// ended.
    pub former_until_ms: Option<u64>,
}

/// A lease that blocks a worker ID, for display. It omits the holder's ID, which would let anyone release it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PoolLease {
    /// The worker ID.
    pub worker: WorkerId,
    /// The holder's display name, such as a host name.
    pub label: String,
    /// The first Unix millisecond of the lease.
    pub not_before_ms: u64,
    /// One past the lease's last Unix millisecond.
    pub lease_until_ms: u64,
    /// Whether the lease was released before its end.
    pub is_released: bool,
}

/// The pools of worker IDs and the epoch. Snapshots before version 5 don't have them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pools {
    /// The worker IDs of `snowflake`, if they were ever set.
    snowflake: Option<WorkerRange>,
    others: BTreeMap<NamespaceName, (WorkerRange, Workers)>,
    pub(super) epochs: Epochs,
}

impl State {
    /// The pools at `now_ms`, in Unix milliseconds. The state's own clock stands still while there are no commands.
    pub fn worker_pools(&self, now_ms: u64) -> WorkerPools {
        let now_ms = now_ms.max(self.clock_ms);
        let pools = self.all_pools().map(|(name, range, workers)| PoolStatus::new(name, range, workers, now_ms));
        WorkerPools { pools: pools.collect(), epochs: self.pools.epochs.clone() }
    }

    /// The last lease of each worker ID of a pool, if its lease hasn't expired at `now_ms`, sorted by worker ID. `None`
    /// if there is no such pool.
    pub fn pool_leases(&self, pool: &NamespaceName, now_ms: u64) -> Option<Vec<PoolLease>> {
        let now_ms = now_ms.max(self.clock_ms);
        let (_, _, workers) = self.all_pools().find(|(name, ..)| name == pool)?;
        let blocking = workers.last_leases(now_ms).filter(|(last, _)| last.lease_until_ms > now_ms);
        let leases = blocking.map(|(last, is_live)| PoolLease {
            worker: last.worker,
            label: last.label.to_owned(),
            not_before_ms: last.not_before_ms,
            lease_until_ms: last.lease_until_ms,
            is_released: !is_live,
        });
        Some(leases.collect())
    }

    /// The refusal of a service's request for a lease, shortly after a loss. Only the leader checks this.
    ///
    /// The state may have lost the leases of services that are still running, and would lease their worker IDs again.
    /// Nodes' leases are short, so they only begin a minute later.
    pub fn refuse_lease(&self, command: &Command, now_ms: u64) -> Option<Refusal> {
        let until_ms = self.restores.at_ms.saturating_add(SERVICES_WAIT_MS);
        if self.generation() == 0 || now_ms.max(self.clock_ms) >= until_ms {
            return None;
        }
        let (pool, PoolAction::Lease { request, .. }) = command.pool_action()? else { return None };
        let is_for_service = if pool.is_snowflake() {
            request == PoolAction::SERVICE_REQUEST
        } else {
            self.pools.others.contains_key(&pool)
        };
        let is_resumed = self.notices.resumed_pools.get(&pool) == Some(&self.generation());
        if is_for_service && !is_resumed { Some(Refusal::LeasesWait { pool, until_ms }) } else { None }
    }

    /// The name, worker IDs and leases of each pool.
    pub(in crate::allocator) fn all_pools(&self) -> impl Iterator<Item = (NamespaceName, WorkerRange, &Workers)> {
        let snowflake = (NamespaceName::snowflake(), self.pools.snowflake.unwrap_or_default(), &self.workers);
        let others = self.pools.others.iter().map(|(name, (range, workers))| (name.clone(), *range, workers));
        std::iter::once(snowflake).chain(others)
    }

    pub(super) fn apply_to_pool(&mut self, command: &Command) -> Result<Reply, Refusal> {
        self.check_no_import()?;
        let (name, action) = command.pool_action().expect("the command is for a pool");
        let (now_ms, epoch) = (self.clock_ms, self.pools.epochs.current());
        let (range, workers, most_holders) = match self.pools.others.get_mut(&name) {
            Some((range, workers)) => (*range, workers, MAX_POOL_HOLDERS),
            None if name.is_snowflake() => {
                (self.pools.snowflake.unwrap_or_default(), &mut self.workers, MAX_WORKER_HOLDERS)
            }
            None => return self.pools.create(name, &action),
        };
        let context = LeaseContext { now_ms, earliest_ms: self.recovery.leases_from_ms, range, epoch, most_holders };
        match action {
            PoolAction::Create(wanted) if wanted == range => Ok(Reply::Pool { created: false }),
            PoolAction::Create(_) => Err(Refusal::PoolDiffers { name, workers: range }),
            PoolAction::Resize(wanted) => Ok(self.pools.resize(&name, wanted)),
            PoolAction::Lease { holder, label, request, duration_ms } => {
                workers.request(context, (holder, &label), request, duration_ms)
            }
            PoolAction::Renew { holder, worker, lease, duration_ms } => {
                workers.renew(context, holder, (worker, lease), duration_ms)
            }
            PoolAction::Release { holder, worker, lease } => workers.release(now_ms, holder, (worker, lease)),
            PoolAction::Resume => {
                self.notices.resumed_pools.insert(name, self.generation());
                Ok(Reply::Pool { created: false })
            }
        }
    }

    /// Ends the leases of all pools. Each worker ID stays blocked until its lease would have expired.
    pub(super) fn end_all_leases(&mut self) {
        for workers in self.pools.others.values_mut().map(|(_, workers)| workers).chain([&mut self.workers]) {
            workers.end_all(self.clock_ms);
        }
    }

    pub(super) fn export_pools(&self, now_ms: u64) -> Vec<ExportedPool> {
        let pools = self.all_pools().map(|(name, workers, leases)| {
            let ends = leases.last_leases(now_ms).map(|(last, _)| (last.worker.get(), last.lease_until_ms));
            ExportedPool { name, workers, blocked_until_ms: ends.filter(|(_, end_ms)| *end_ms > now_ms).collect() }
        });
        pools.collect()
    }

    pub(super) fn import_pool(&mut self, pool: &ExportedPool) -> Result<(), Refusal> {
        let ExportedPool { name, workers: range, blocked_until_ms } = pool;
        if blocked_until_ms.keys().any(|number| *number >= WORKERS) {
            return Err(Refusal::BadExport);
        }
        if !name.is_snowflake() && !self.pools.others.contains_key(name) {
            self.pools.create(name.clone(), &PoolAction::Create(*range))?;
        }
        self.pools.resize(name, *range);
        let workers = self.pools.others.get_mut(name).map_or(&mut self.workers, |(_, workers)| workers);
        for (&number, &until_ms) in blocked_until_ms {
            workers.block(number, until_ms);
            self.recovery.leased_at_ms = self.recovery.leased_at_ms.max(until_ms);
        }
        Ok(())
    }

    pub(super) fn move_epoch(&mut self, epoch: Epoch) -> Result<Reply, Refusal> {
        let epochs = &mut self.pools.epochs;
        let has_moved = epochs.move_to(epoch, self.clock_ms);
        if has_moved { Ok(Reply::EpochMoved) } else { Err(Refusal::EpochIsEarlier(epochs.current())) }
    }
}

impl Pools {
    /// Applies an action to a pool that doesn't exist.
    fn create(&mut self, name: NamespaceName, action: &PoolAction) -> Result<Reply, Refusal> {
        let &PoolAction::Create(range) = action else { return Err(Refusal::UnknownPool(name)) };
        if self.others.len() >= MAX_POOLS as usize {
            return Err(Refusal::TooManyPools(MAX_POOLS));
        }
        self.others.insert(name, (range, Workers::default()));
        Ok(Reply::Pool { created: true })
    }

    fn resize(&mut self, name: &NamespaceName, wanted: WorkerRange) -> Reply {
        match self.others.get_mut(name) {
            Some((range, _)) => *range = wanted,
            None => self.snowflake = Some(wanted),
        }
        Reply::Pool { created: false }
    }

    /// Checks the invariants of decoded data. The error names the broken invariant.
    pub(super) fn check(&self, now_ms: u64) -> Result<(), &'static str> {
        if self.others.len() > MAX_POOLS as usize || self.others.keys().any(NamespaceName::is_snowflake) {
            return Err("there are too many pools, or two are called `snowflake`");
        }
        if !self.epochs.is_valid() {
            return Err("the epoch has moved to a later time");
        }
        self.others.values().try_for_each(|(_, workers)| workers.check(now_ms, MAX_POOL_HOLDERS))
    }
}

impl PoolStatus {
    /// Above this percentage of blocked worker IDs, a pool is nearly exhausted. The alert `StintWorkerIdsLow` has the
    /// same limit.
    const NEARLY_BLOCKED: u32 = 85;

    fn new(name: NamespaceName, range: WorkerRange, workers: &Workers, now_ms: u64) -> Self {
        let mut status = Self { name, workers: range, leased: 0, blocked: 0, former_until_ms: None };
        for (WorkerStatus { worker, lease_until_ms, .. }, is_live) in workers.last_leases(now_ms) {
            if lease_until_ms > now_ms && range.contains(worker) {
                status.blocked += 1;
                status.leased += u16::from(is_live);
            } else if lease_until_ms > now_ms {
                status.former_until_ms = status.former_until_ms.max(Some(lease_until_ms));
            }
        }
        status
    }

    /// Whether the pool may soon have no worker ID left.
    pub fn is_nearly_blocked(&self) -> bool {
        u32::from(self.blocked) * 100 > u32::from(self.workers.size()) * Self::NEARLY_BLOCKED
    }
}

#[cfg(test)]
mod tests;
