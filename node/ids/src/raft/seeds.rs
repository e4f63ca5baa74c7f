//! Applies seeds: the values with which programs begin a Redis counter, as in `SET invoice:7 500 NX`.
//!
//! A plain namespace that has granted nothing yet *takes* a seed. The node creates the namespace from its pattern if
//! needed, and raises its floor above the seed before it answers. Each step can be repeated, also by several nodes at
//! once. Merely looking such a namespace up, as `EXISTS` does, reserves no block. Only a draw of IDs does, or the
//! warm-up of a namespace that is listed in `ids.warm`.
//!
//! In any other namespace, a seed is only *checked*. Programs routinely send the highest ID in their table, which must
//! neither drop the nodes' blocks nor cost a call to the allocators each time. But a seed that the allocators haven't
//! passed says that somebody else has used IDs which they would still grant, so it fails.
//!
//! **Invariant: once a seed is confirmed, a namespace that could take it grants only higher IDs.** Checking the
//! namespace and raising its floor are separate calls. If a draw or a warm-up gets a block between them, that block's
//! lower IDs can still be issued. So clients must wait for the seed's answer before they increment.

use std::sync::atomic::{AtomicU64, Ordering};

use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, PatternStatus, Refusal, Shape};
use stint_model::ids::periods::period_at;
use stint_model::ids::ports::id_source::{IdError, SeedLimit};
use stint_model::ports::coordination::NamespaceReport;

use super::RaftIds;
use super::first_use::Found;

/// What a node remembers of a namespace, to check seeds.
#[derive(Debug)]
pub(super) struct SeedMarks {
    /// The allocators grant no counter below this one any more.
    passed: AtomicU64,
    /// The floor that the highest failed seed has asked for.
    refused: AtomicU64,
}

impl SeedMarks {
    pub(super) const fn new(passed: u64) -> Self {
        Self { passed: AtomicU64::new(passed), refused: AtomicU64::new(0) }
    }

    pub(super) fn passed(&self) -> u64 {
        self.passed.load(Ordering::Acquire)
    }

    pub(super) fn pass(&self, floor: u64) {
        self.passed.fetch_max(floor, Ordering::Release);
    }
}

/// Whether the namespace is plain, and has granted nothing.
pub(super) const fn takes_seed(report: &NamespaceReport) -> bool {
    report.shape.is_none() && report.status.totals.granted == 0
}

/// The lowest counter that the allocators can still grant.
pub(super) fn next_counter(report: &NamespaceReport, now_ms: u64) -> u64 {
    let floor = report.window.and_then(|window| window.next).unwrap_or(report.status.floor);
    let Some(Shape::Periodic(periodic)) = &report.shape else { return floor };
    // The floor moves into a new period only with that period's first ID.
    period_at(periodic, now_ms).map_or(floor, |period| floor.max(periodic.ids(period.number).start))
}

impl RaftIds {
    pub(super) async fn apply_seed(&self, name: &NamespaceName, seed: u64, most_skipped: u64) -> Result<(), IdError> {
        if self.others.read().get(name).is_some_and(|issuer| issuer.has_passed(seed)) {
            return Ok(());
        }
        let recoveries = self.context.allocator.recoveries();
        let found = self.context.find_current(name).await?;
        let (spec, floor, is_paused) = match found {
            Found::Namespace(ref report) if takes_seed(report) && !report.retired => {
                (report.status.spec, report.status.floor, report.paused)
            }
            Found::Namespace(report) => return self.check_seed(*report, recoveries, seed),
            Found::Pattern(ref pattern) => (pattern.spec, pattern.floor, pattern.paused),
        };
        let too_high = |limit| IdError::SeedTooHigh { namespace: name.clone(), seed, limit };
        let wanted = spec.counter_from(seed.saturating_add(1)).ok_or_else(|| too_high(SeedLimit::LastId))?;
        if wanted <= floor {
            return Ok(());
        }
        // The operator ends a pause by the floors of the backup, which a key must not raise meanwhile.
        if is_paused {
            return Err(IdError::Refused(Refusal::Paused(name.clone())));
        }
        // Seeds bypass the quota and the allocators' rate limit, on which a restore relies. So the limit is for all
        // seeds of a namespace together.
        let unseeded = match &found {
            Found::Pattern(pattern) => unseeded_floor(&spec, pattern),
            Found::Namespace(report) if report.pattern.is_none() => spec.start,
            Found::Namespace(_) => unseeded_floor(&spec, &self.context.pattern_of(name).await?),
        };
        let most_skipped = most_skipped.min(spec.quota.unwrap_or(u64::MAX));
        if wanted - unseeded.min(floor) > most_skipped {
            return Err(too_high(SeedLimit::Skip(most_skipped)));
        }
        if matches!(found, Found::Pattern(_)) {
            // An admin may have just created the namespace with other settings, for which `wanted` is another ID.
            if self.context.begin(name).await? != spec {
                return Box::pin(self.apply_seed(name, seed, most_skipped)).await;
            }
        }
        self.context.commit(Command::RaiseFloor { namespace: name.clone(), floor: wanted }).await.map(drop)
    }

    /// Fails unless the namespace has passed the seed. `report` must be the leader's.
    fn check_seed(&self, report: NamespaceReport, recoveries: u64, seed: u64) -> Result<(), IdError> {
        let name = report.status.name.clone();
        let floor = next_counter(&report, self.context.clock.unix_ms());
        let has_higher_id = report.status.spec.counter_from(seed.saturating_add(1)).is_some();
        let is_paused = report.paused;
        let issuer = self.start_issuer(report, recoveries)?;
        // A program repeats a failed seed until an admin has raised the floor. This node may learn of that command only
        // two seconds later, and would answer the next increment from its old blocks.
        let refused = issuer.seeds.refused.load(Ordering::Relaxed);
        if refused <= floor {
            self.drop_issuer_below(&name, refused);
        }
        issuer.seeds.pass(floor);
        let wanted = issuer.floor_for(seed);
        if wanted <= floor {
            return Ok(());
        }
        if is_paused {
            return Err(IdError::Refused(Refusal::Paused(name)));
        }
        issuer.seeds.refused.fetch_max(wanted, Ordering::Relaxed);
        let limit = if has_higher_id { SeedLimit::Floor } else { SeedLimit::LastId };
        Err(IdError::SeedTooHigh { namespace: name, seed, limit })
    }
}

/// The counter at which the pattern lets a namespace with these settings begin.
fn unseeded_floor(spec: &NamespaceSpec, pattern: &PatternStatus) -> u64 {
    pattern.spec.id(pattern.floor).and_then(|id| spec.counter_from(id)).unwrap_or(spec.start)
}
