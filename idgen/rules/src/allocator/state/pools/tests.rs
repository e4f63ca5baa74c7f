//! Tests of pools and the epoch.

use std::assert_matches;

use super::*;
use crate::allocator::{Auditor, HolderId, Stamped, WorkerLease};

const MINUTE: u64 = 60_000;

/// A state for tests. Each entry is encoded and decoded, audited, and followed by a snapshot round trip.
#[derive(Default)]
struct Cluster {
    state: State,
    auditor: Auditor,
    now_ms: u64,
    holders: u128,
}

fn range(first: u16, size: u16) -> WorkerRange {
    WorkerRange::new(first, size).unwrap()
}

fn command(pool: &str, action: PoolAction) -> Command {
    Command::for_pool(pool.parse().unwrap(), action)
}

fn renewal(pool: &str, WorkerLease { holder, worker, lease, .. }: WorkerLease) -> Command {
    command(pool, PoolAction::Renew { holder, worker, lease, duration_ms: 10 * MINUTE })
}

fn release(pool: &str, WorkerLease { holder, worker, lease, .. }: WorkerLease) -> Command {
    command(pool, PoolAction::Release { holder, worker, lease })
}

impl Cluster {
    fn apply(&mut self, command: Command) -> Reply {
        let entry = Stamped::decode(&Stamped { at_ms: self.now_ms, command }.encode()).unwrap();
        let reply = self.state.apply(&entry);
        assert_eq!(State::decode(&self.state.encode()).as_ref(), Ok(&self.state));
        assert_eq!(self.auditor.observe(0, &entry, &reply).and_then(|record| record.violation), None);
        Reply::decode(&reply.encode()).unwrap()
    }

    fn request(&mut self, pool: &str) -> Command {
        self.holders += 1;
        let (holder, label) = (HolderId(self.holders), String::new());
        command(pool, PoolAction::Lease { holder, label, request: 1, duration_ms: 10 * MINUTE })
    }

    fn lease(&mut self, pool: &str) -> Option<WorkerLease> {
        let request = self.request(pool);
        self.apply(request).worker_lease().map(|(lease, _)| lease)
    }

    fn lease_all(&mut self, pool: &str) -> Vec<u16> {
        std::iter::from_fn(|| self.lease(pool)).map(|lease| lease.worker.get()).collect()
    }

    /// The last pool's `leased`, `blocked` and `former_until_ms`.
    fn counts(&self, now_ms: u64) -> (u16, u16, Option<u64>) {
        let status = self.state.worker_pools(now_ms).pools.pop().unwrap();
        (status.leased, status.blocked, status.former_until_ms)
    }
}

#[test]
fn each_pool_leases_its_own_worker_ids() {
    let mut cluster = Cluster::default();
    cluster.apply(command("snowflake", PoolAction::Resize(range(1_021, 3))));
    cluster.apply(command("billing", PoolAction::Create(range(0, 2))));
    cluster.apply(command("search", PoolAction::Create(range(0, 3))));
    assert_eq!(cluster.lease_all("snowflake"), [1_021, 1_022, 1_023]);
    assert_eq!((cluster.lease_all("billing"), cluster.lease_all("search")), (vec![0, 1], vec![0, 1, 2]));
    assert_eq!(cluster.state.worker_totals().used_workers, 3);
}

#[test]
fn a_pool_is_created_once_and_only_up_to_the_limit() {
    let mut cluster = Cluster::default();
    let (name, workers): (NamespaceName, _) = ("billing".parse().unwrap(), range(0, 32));
    for command in [cluster.request("billing"), command("billing", PoolAction::Resize(workers))] {
        assert_eq!(cluster.apply(command), Reply::Refused(Refusal::UnknownPool(name.clone())));
    }
    for created in [true, false] {
        assert_eq!(cluster.apply(command("billing", PoolAction::Create(workers))), Reply::Pool { created });
    }
    let other = cluster.apply(command("billing", PoolAction::Create(range(0, 33))));
    assert_eq!(other, Reply::Refused(Refusal::PoolDiffers { name, workers }));
    let create = |number| cluster.apply(command(&format!("p{number}"), PoolAction::Create(workers)));
    let replies: Vec<_> = (0..MAX_POOLS).map(create).collect();
    assert_eq!(replies[254..], [Reply::Pool { created: true }, Reply::Refused(Refusal::TooManyPools(256))]);
}

#[test]
fn a_worker_id_that_leaves_the_range_is_not_renewed_and_keeps_its_window_if_it_returns() {
    let mut cluster = Cluster::default();
    let first = cluster.lease("snowflake").unwrap();
    cluster.apply(command("snowflake", PoolAction::Resize(range(512, 512))));
    assert_eq!(cluster.apply(renewal("snowflake", first)), Reply::Refused(Refusal::LeaseNotLive(first.lease)));
    assert_eq!((cluster.counts(0), cluster.counts(10 * MINUTE)), ((0, 0, Some(10 * MINUTE)), (0, 0, None)));
    assert_eq!(cluster.apply(release("snowflake", first)), Reply::WorkerReleased);
    cluster.apply(command("snowflake", PoolAction::Resize(range(0, 1))));
    cluster.now_ms = 9 * MINUTE;
    assert_eq!(cluster.lease("snowflake").unwrap().not_before_ms, first.lease_until_ms);
}

#[test]
fn released_worker_ids_count_as_blocked_until_their_windows_end() {
    let mut cluster = Cluster::default();
    cluster.apply(command("billing", PoolAction::Create(range(0, 8))));
    for blocked in 1..=7 {
        let lease = cluster.lease("billing").unwrap();
        cluster.apply(release("billing", lease));
        assert_eq!(cluster.state.worker_pools(0).pools[1].is_nearly_blocked(), blocked == 7);
    }
    assert_eq!(cluster.lease_all("billing"), [7]);
    assert_eq!((cluster.counts(0), cluster.counts(10 * MINUTE)), ((1, 8, None), (0, 0, None)));
}

#[test]
fn the_epoch_only_moves_earlier_and_arrives_with_leases_and_renewals() {
    let [twitter, discord] = [1_288_834_974_657, 1_420_070_400_000].map(|unix_ms| Epoch::new(unix_ms).unwrap());
    let mut cluster = Cluster::default();
    let request = cluster.request("snowflake");
    let Reply::WorkerLeased(lease) = cluster.apply(request.clone()) else { panic!("no lease") };
    for epoch in [discord, twitter, twitter] {
        assert_eq!(cluster.apply(Command::MoveEpoch { epoch }), Reply::EpochMoved);
    }
    assert_eq!(cluster.apply(Command::MoveEpoch { epoch: discord }), Reply::Refused(Refusal::EpochIsEarlier(twitter)));
    assert_eq!(cluster.apply(request), Reply::WorkerLeased(lease), "a retry may come after the next holder's lease");
    for command in [renewal("snowflake", lease), cluster.request("snowflake")] {
        assert_matches!(cluster.apply(command), Reply::WorkerWithEpoch { epoch, .. } if epoch == twitter);
    }
}

#[test]
fn the_command_for_pools_is_pinned() {
    let mut cluster = Cluster::default();
    cluster.lease("snowflake").unwrap();
    assert_eq!(cluster.state.encode()[0], 2);
    let resize = Stamped { at_ms: 1, command: command("snowflake", PoolAction::Resize(WorkerRange::default())) };
    assert_eq!(resize.encode(), b"\x0c\x01\x0f\x09snowflake\x01\x00\x80\x08");
    cluster.apply(resize.command);
    assert_eq!(cluster.state.encode()[0], 5);
}

#[test]
fn the_audit_names_the_pool_in_which_windows_overlap() {
    let mut cluster = Cluster::default();
    cluster.apply(command("billing", PoolAction::Create(range(0, 1))));
    let first = cluster.lease("billing").unwrap();
    let entry = Stamped { at_ms: 0, command: cluster.request("billing") };
    let again = WorkerLease { lease: crate::allocator::LeaseId(2), holder: HolderId(2), ..first };
    for mut auditor in [cluster.auditor, Auditor::resume(&cluster.state)] {
        let violation = auditor.observe(1, &entry, &Reply::WorkerLeased(again)).unwrap().violation.unwrap();
        assert!(violation.starts_with("in the pool `billing`, worker 0's window begins at 0"), "{violation}");
    }
}
