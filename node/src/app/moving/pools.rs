//! Creates the pools of worker IDs in the fleet's allocators, and sets their epoch.
//!
//! A service may use a worker ID until its lease ends, although `stint dev` has stopped. So the move itself leases each
//! of these worker IDs from the fleet, for at least as long. To get a specific worker ID, it temporarily shrinks the
//! pool to that ID.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use stint_idgen::allocator::{
    Command, HolderId, MAX_WORKER_LEASE, MIN_WORKER_LEASE, NamespaceName, PoolAction, PoolStatus, Refusal, Reply,
    Stamped, State, WorkerPools,
};
use stint_idgen::snowflake::{Epoch, WorkerRange};
use stint_model::ports::coordination::Allocator;
use stint_model::ports::entropy::{Entropy, random_128};

use super::submit;

const SHORTEST_MS: u64 = MIN_WORKER_LEASE.as_secs() * 1_000;
const LONGEST_MS: u64 = MAX_WORKER_LEASE.as_secs() * 1_000;

/// The pause before the allocators are asked again for a worker ID, or for a longer lease.
const PAUSE: Duration = Duration::from_secs(1);

/// The pools of worker IDs in the data directory that is being moved.
pub(super) struct Pools {
    all: Vec<Pool>,
    epoch: Epoch,
    /// The source's time, in Unix milliseconds.
    now_ms: u64,
}

struct Pool {
    name: NamespaceName,
    workers: WorkerRange,
    /// The unexpired leases: the worker ID (as a range of length 1), and the expiry in Unix milliseconds.
    running: Vec<(WorkerRange, u64)>,
}

impl Pools {
    /// Reads the pools from an allocator that has just started, so that its clock is the current time.
    pub(super) fn of(state: &State) -> Self {
        let (now_ms, mut scratch) = (state.clock_ms(), state.clone());
        let WorkerPools { pools, epochs, .. } = state.worker_pools(now_ms);
        let pool = |status: PoolStatus| {
            let has_leases = status.blocked > 0 || status.former_until_ms.is_some();
            let running = if has_leases { running(&mut scratch, &status.name) } else { Vec::new() };
            Pool { name: status.name, workers: status.workers, running }
        };
        Self { all: pools.into_iter().map(pool).collect(), epoch: epochs.current(), now_ms }
    }

    /// Whether the pools and the epoch still have their defaults, and no worker ID is leased.
    pub(super) fn are_unused(&self) -> bool {
        let is_unused =
            |pool: &Pool| pool.name.is_snowflake() && pool.workers == WorkerRange::default() && pool.running.is_empty();
        self.epoch == Epoch::default() && self.all.iter().all(is_unused)
    }
}

/// Finds the unexpired leases of a pool, by trying to lease each worker ID in a scratch copy of the state. This
/// includes worker IDs that were removed from the pool.
fn running(scratch: &mut State, name: &NamespaceName) -> Vec<(WorkerRange, u64)> {
    let now_ms = scratch.clock_ms();
    let mut apply =
        |action| scratch.apply(&Stamped { at_ms: now_ms, command: Command::for_pool(name.clone(), action) });
    let mut running = Vec::new();
    for number in WorkerRange::default().numbers() {
        let only = WorkerRange::new(number, 1).expect("it is a worker ID");
        apply(PoolAction::Resize(only));
        let free_at_ms = match apply(lease(HolderId(number.into()), SHORTEST_MS)) {
            Reply::Refused(Refusal::NoWorkerFree { free_at_ms }) => free_at_ms,
            reply => reply.worker_lease().map_or(now_ms + LONGEST_MS, |(lease, _)| lease.not_before_ms),
        };
        running.extend((free_at_ms > now_ms).then_some((only, free_at_ms)));
    }
    running
}

/// Refuses allocators with pools or an epoch that are neither the defaults nor those of the source.
pub(super) async fn check_unused(source: &Pools, allocators: &dyn Allocator) -> anyhow::Result<()> {
    let WorkerPools { pools, epochs, .. } = allocators.worker_pools().await?;
    for PoolStatus { name, workers, .. } in pools {
        let is_default = name.is_snowflake() && workers == WorkerRange::default();
        ensure!(
            is_default || source.all.iter().any(|pool| pool.name == name && pool.workers == workers),
            "the allocators have other data (the pool `{name}` with the worker IDs {workers}): use a new group"
        );
    }
    let epoch = epochs.current();
    ensure!(epoch >= source.epoch, "the allocators have another epoch ({}): use a new group", epoch.unix_ms());
    Ok(())
}

/// Moves the pools. Returns what the operator should know.
pub(super) async fn transfer(
    source: &Pools,
    allocators: &dyn Allocator,
    entropy: &dyn Entropy,
) -> anyhow::Result<Option<String>> {
    if source.epoch != Epoch::default() {
        submit(allocators, Command::MoveEpoch { epoch: source.epoch }).await?;
    }
    let existing = allocators.worker_pools().await?.pools;
    for Pool { name, workers, running } in &source.all {
        let command = |action| Command::for_pool(name.clone(), action);
        let found = existing.iter().find(|pool| pool.name == *name).map(|pool| pool.workers);
        if found.is_none() {
            submit(allocators, command(PoolAction::Create(*workers))).await?;
        }
        for (only, until_ms) in running {
            submit(allocators, command(PoolAction::Resize(*only))).await?;
            block(allocators, name, (source.now_ms, *until_ms), entropy).await?;
        }
        if !running.is_empty() || found.is_some_and(|found| found != *workers) {
            submit(allocators, command(PoolAction::Resize(*workers))).await?;
        }
    }
    let ends = || source.all.iter().flat_map(|pool| &pool.running).map(|(_, until_ms)| *until_ms);
    Ok(ends().max().map(|last_ms| {
        format!(
            "Worker IDs that are still leased: {}. The fleet leases them to nobody else for up to {} minutes. Their \
             holders can't renew them, and get new ones.",
            ends().count(),
            (last_ms - source.now_ms).div_ceil(60_000)
        )
    }))
}

/// Makes sure that the only worker ID of the pool isn't free before `until_ms`.
async fn block(
    allocators: &dyn Allocator,
    name: &NamespaceName,
    (now_ms, until_ms): (u64, u64),
    entropy: &dyn Entropy,
) -> anyhow::Result<()> {
    let duration_ms = |from_ms: u64| until_ms.saturating_sub(from_ms).clamp(SHORTEST_MS, LONGEST_MS);
    let first = || lease(HolderId(u128::from_be_bytes(random_128(entropy))), duration_ms(now_ms));
    let mut action = first();
    loop {
        let reply = allocators.submit(Command::for_pool(name.clone(), action)).await;
        let reply = reply.context("the allocators don't answer")?;
        action = match (reply.worker_lease(), reply) {
            (Some((held, _)), _) if held.lease_until_ms >= until_ms => return Ok(()),
            // The lease ends too early, so renew it. The allocators' clock is behind, or the source's lease began up to
            // a minute in the future.
            (Some((held, _)), _) => PoolAction::Renew {
                holder: held.holder,
                worker: held.worker,
                lease: held.lease,
                duration_ms: duration_ms(held.stamped_at_ms),
            },
            // An earlier run of the move has already leased the worker ID for long enough.
            (_, Reply::Refused(Refusal::NoWorkerFree { free_at_ms })) if free_at_ms >= until_ms => return Ok(()),
            // A stopped node still holds the worker ID, for at most a minute. Retry.
            (_, Reply::Refused(Refusal::NoWorkerFree { .. })) => first(),
            (_, reply) => bail!("the allocators answered a request for a worker ID of `{name}` with {reply:?}"),
        };
        tokio::time::sleep(PAUSE).await;
    }
}

fn lease(holder: HolderId, duration_ms: u64) -> PoolAction {
    PoolAction::Lease { holder, label: "stint move".to_owned(), request: 1, duration_ms }
}
