//! What the auditor remembers of each worker ID, and the checks of leases against it.

use std::collections::BTreeMap;

use crate::allocator::{HolderId, LeaseId, NamespaceName, State, WorkerLease, WorkerStatus};
use crate::snowflake::WorkerId;

/// The last lease of every worker ID of a pool, and the highest lease number.
#[derive(Clone, Debug, Default)]
pub(super) struct SeenWorkers {
    by_id: BTreeMap<WorkerId, LastLease>,
    last_lease: LeaseId,
}

#[derive(Clone, Copy, Debug)]
struct LastLease {
    lease: LeaseId,
    holder: HolderId,
    not_before_ms: u64,
    /// The end of the worker ID's last lease, in Unix milliseconds. It never decreases, even with a new lease.
    end_ms: u64,
    /// Whether the holder released the lease, or leased another worker ID.
    given_up: bool,
}

impl SeenWorkers {
    /// Rebuilds the auditor's record of each pool from a snapshot's state.
    pub(super) fn resume(state: &State) -> BTreeMap<NamespaceName, Self> {
        let pools = state.all_pools().map(|(name, _, workers)| {
            let leases = workers.last_leases(state.clock_ms());
            let by_id = leases.map(|(it, is_live)| (it.worker, LastLease::resume(&it, is_live))).collect();
            (name, Self { by_id, last_lease: workers.last_lease() })
        });
        pools.collect()
    }

    /// Whether a lease with this number was seen.
    pub(super) fn knows(&self, lease: LeaseId) -> bool {
        lease <= self.last_lease
    }

    /// Records a new lease. It releases the holder's previous one.
    pub(super) fn lease(&mut self, asked_by: HolderId, new: &WorkerLease, violations: &mut Vec<String>) {
        self.last_lease = new.lease;
        let former_end_ms = self.by_id.get(&new.worker).map_or(0, |last| last.end_ms);
        if new.not_before_ms < former_end_ms {
            let (worker, from) = (new.worker, new.not_before_ms);
            violations.push(format!("worker {worker}'s window begins at {from}; its last ended at {former_end_ms}"));
        }
        if new.not_before_ms >= new.lease_until_ms {
            violations.push(format!("worker {}'s window ends before it begins", new.worker));
        }
        if new.holder != asked_by {
            violations.push("the lease has another holder than the request".to_owned());
        }
        for last in self.by_id.values_mut().filter(|last| last.holder == new.holder) {
            last.given_up = true;
        }
        self.by_id.insert(new.worker, LastLease::new(new, former_end_ms));
    }

    /// Whether the renewal must be recorded, because it moved the lease's end or is wrong.
    pub(super) fn must_record_renewal(&self, renewed: &WorkerLease, now_ms: u64) -> bool {
        let last = self.by_id.get(&renewed.worker);
        last.is_none_or(|last| last.end_ms != renewed.lease_until_ms || !last.violations(renewed, now_ms).is_empty())
    }

    /// Records a renewal. Only the last lease of a worker ID can be renewed, and only until it ends.
    pub(super) fn renew(&mut self, renewed: &WorkerLease, now_ms: u64, violations: &mut Vec<String>) {
        let Some(last) = self.by_id.get_mut(&renewed.worker) else {
            violations.push(format!("worker {} was renewed, but never leased", renewed.worker));
            return;
        };
        violations.extend(last.violations(renewed, now_ms));
        last.end_ms = last.end_ms.max(renewed.lease_until_ms);
    }

    /// Records a release. Returns whether it ended a live lease.
    pub(super) fn release(&mut self, worker: WorkerId, lease: LeaseId, now_ms: u64) -> bool {
        let last = self.by_id.get_mut(&worker).filter(|last| last.lease == lease && last.is_live(now_ms));
        last.is_some_and(|last| !std::mem::replace(&mut last.given_up, true))
    }
}

impl LastLease {
    const fn new(new: &WorkerLease, former_end_ms: u64) -> Self {
        let WorkerLease { lease, holder, not_before_ms, lease_until_ms, .. } = *new;
        let end_ms = if lease_until_ms > former_end_ms { lease_until_ms } else { former_end_ms };
        Self { lease, holder, not_before_ms, end_ms, given_up: false }
    }

    /// Rebuilds a lease from a snapshot. An expired lease counts as released, because the audit treats both alike.
    const fn resume(status: &WorkerStatus<'_>, is_live: bool) -> Self {
        let WorkerStatus { lease, holder, not_before_ms, lease_until_ms, .. } = *status;
        Self { lease, holder, not_before_ms, end_ms: lease_until_ms, given_up: !is_live }
    }

    const fn is_live(&self, now_ms: u64) -> bool {
        !self.given_up && now_ms < self.end_ms
    }

    fn violations(&self, renewed: &WorkerLease, now_ms: u64) -> Vec<String> {
        let worker = renewed.worker;
        if (renewed.lease, renewed.holder) != (self.lease, self.holder) {
            let (found, last) = (renewed.lease.0, self.lease.0);
            return vec![format!(
                "worker {worker}'s lease {found} was renewed, but its last lease is {last}, or has another holder"
            )];
        }
        let mut violations = Vec::new();
        if !self.is_live(now_ms) {
            violations.push(format!("worker {worker}'s lease {} was renewed after its end", self.lease.0));
        }
        if renewed.not_before_ms != self.not_before_ms || renewed.lease_until_ms < self.end_ms {
            violations.push(format!("worker {worker}'s window was moved instead of extended"));
        }
        violations
    }
}
