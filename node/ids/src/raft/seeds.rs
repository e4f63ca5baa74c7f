//! Applies seeds: the values with which programs begin a Redis counter, as in `SET invoice:7 500 NX`.
//!
//! A seed counts only for a pattern's plain namespace that has granted nothing yet. The node creates the namespace if
//! needed, and raises its floor above the seed before it answers. Each step can be repeated, also by several nodes at
//! once.
//!
//! Programs repeat their seeds, which must not drop the nodes' blocks. So a namespace with a block ignores them, and
//! merely looking such a namespace up, as `EXISTS` does, reserves no block. Only a draw of IDs does, or the warm-up of
//! a namespace that is listed in `ids.warm`.
//!
//! **Invariant: once a seed is confirmed, a namespace that could take it grants only higher IDs.** Checking the
//! namespace and raising its floor are separate calls. If a draw or a warm-up gets a block between them, that block's
//! lower IDs can still be issued. So clients must wait for the seed's answer before they increment.

use stint_idgen::allocator::{Command, NamespaceName, NamespaceSpec, PatternStatus, Refusal};
use stint_model::ids::ports::id_source::IdError;
use stint_model::ports::coordination::NamespaceReport;

use super::RaftIds;
use super::first_use::Found;

/// Whether the namespace belongs to a pattern, and has granted nothing.
pub(super) const fn takes_seed(report: &NamespaceReport) -> bool {
    report.pattern.is_some() && report.shape.is_none() && report.status.totals.granted == 0
}

impl RaftIds {
    pub(super) async fn apply_seed(&self, name: &NamespaceName, seed: u64, most_skipped: u64) -> Result<(), IdError> {
        if self.others.read().get(name).is_some_and(|issuer| !issuer.may_take_seed()) {
            return Ok(());
        }
        let recoveries = self.context.allocator.recoveries();
        let found = self.context.find_current(name).await?;
        let (spec, floor, is_paused) = match found {
            Found::Namespace(ref report) if takes_seed(report) && !report.retired => {
                (report.status.spec, report.status.floor, report.paused)
            }
            Found::Namespace(report) => return self.start_issuer(*report, recoveries).map(drop),
            Found::Pattern(ref pattern) => (pattern.spec, pattern.floor, pattern.paused),
        };
        let too_high = |most_skipped| IdError::SeedTooHigh { namespace: name.clone(), seed, most_skipped };
        let wanted = spec.counter_from(seed.saturating_add(1)).ok_or_else(|| too_high(None))?;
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
            Found::Namespace(_) => unseeded_floor(&spec, &self.context.pattern_of(name).await?),
        };
        let most_skipped = most_skipped.min(spec.quota.unwrap_or(u64::MAX));
        if wanted - unseeded.min(floor) > most_skipped {
            return Err(too_high(Some(most_skipped)));
        }
        if matches!(found, Found::Pattern(_)) {
            // An admin may have just created the namespace with other settings, for which `wanted` is another ID.
            if self.context.begin(name).await? != spec {
                return Box::pin(self.apply_seed(name, seed, most_skipped)).await;
            }
        }
        self.context.commit(Command::RaiseFloor { namespace: name.clone(), floor: wanted }).await.map(drop)
    }
}

/// The counter at which the pattern lets a namespace with these settings begin.
fn unseeded_floor(spec: &NamespaceSpec, pattern: &PatternStatus) -> u64 {
    pattern.spec.id(pattern.floor).and_then(|id| spec.counter_from(id)).unwrap_or(spec.start)
}
