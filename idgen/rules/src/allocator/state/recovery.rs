//! Continues safely after a part of the log was lost, or after the clock was far ahead.
//!
//! When the leader learns of a loss, it commits `RecoverFrom`. The lost entries may have granted IDs, so each namespace
//! raises its floor by more than it can have granted in that time (`skips`). A namespace that is too small for that, or
//! whose kind forbids skipping, is paused instead, and refuses requests.
//!
//! **Invariant: after a loss, a namespace has skipped all IDs that it may have granted, or is paused.** Only an
//! operator can end the pause, because only the users of a namespace know its highest ID.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::State;
use super::holders::bounded_label;
use super::imports::Import;
use super::notices::NoticedRollback;
use super::skips::SkipSize;
use super::workers::MAX_WAIT_MS;
use crate::allocator::stamp::MAX_DRIFT_MS;
use crate::allocator::{Loss, NamespaceName, Refusal, Reply, Witness};

/// What restores, imports, changed limits and clock resets leave behind. Snapshots before version 6 don't have it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recovery {
    pub(super) paused: BTreeSet<NamespaceName>,
    /// The original limit of each namespace whose limit was changed.
    pub(super) first_limits: BTreeMap<NamespaceName, u64>,
    /// The latest time at which a worker ID may have been leased. After a clock reset or an import, it can be ahead of
    /// the state's clock.
    pub(super) leased_at_ms: u64,
    /// No new worker lease begins before this Unix millisecond.
    pub(super) leases_from_ms: u64,
    pub(super) import: Option<Import>,
}

impl State {
    /// Whether the namespace grants no IDs until an operator says at which ID it can safely continue.
    pub fn is_paused(&self, name: &NamespaceName) -> bool {
        self.recovery.paused.contains(name)
    }

    /// The namespaces that are paused.
    pub const fn paused(&self) -> &BTreeSet<NamespaceName> {
        &self.recovery.paused
    }

    /// The timestamp of the last restore, repair or import. It is 0 before the first one.
    pub const fn restored_at_ms(&self) -> u64 {
        self.restores.at_ms
    }

    /// How many IDs all restores, repairs and imports have skipped. Each of them raises this number, whatever the clocks
    /// say, so it tells which of two states has recovered later. It is 0 before the first one.
    pub const fn generation(&self) -> u64 {
        self.restores.skipped.saturating_add(self.restores.repaired)
    }

    pub(super) fn has_retired_or_exported(&self) -> bool {
        !self.retired.is_empty() || self.exported_at_ms > 0
    }

    pub(super) fn has_shapes_or_patterns(&self) -> bool {
        !(self.shaped.is_empty() && self.patterns.is_empty())
    }

    /// Resumes or pauses a namespace. Only an operator can end a pause set here, even if the namespace's counter
    /// restarts each day, month or year.
    pub(super) fn set_paused(&mut self, name: &NamespaceName, is_paused: bool) {
        if is_paused {
            self.recovery.paused.insert(name.clone());
        } else {
            self.recovery.paused.remove(name);
        }
        if let Some(shaped) = self.shaped.get_mut(name) {
            shaped.lost_before_ms = None;
        }
    }

    pub(super) fn check_not_paused(&self, name: &NamespaceName) -> Result<(), Refusal> {
        if self.is_paused(name) { Err(Refusal::Paused(name.clone())) } else { Ok(()) }
    }

    /// After a loss of log entries, makes each namespace skip ahead or pause. `last_ms` is the timestamp of the
    /// previous entry.
    pub(super) fn recover(&mut self, last_ms: u64, loss: Loss) -> Reply {
        let of_age = SkipSize::of_age(match loss {
            Loss::Rollback { since_ms } => self.age_ms(since_ms),
            // Before the first entry there is no time from which to count.
            Loss::Copy | Loss::Unknown if last_ms == 0 => 0,
            Loss::Copy | Loss::Unknown => self.age_ms(last_ms),
        });
        let repaired = if loss == Loss::Unknown { SkipSize::of_age(self.age_ms(0)) } else { SkipSize::default() };
        self.restores.add(self.clock_ms, of_age.ids, repaired.ids);
        let size = SkipSize { ids: of_age.ids + repaired.ids, links: of_age.links + repaired.links };
        // Pause the kinds that must not skip first, because the loops below leave paused namespaces and patterns alone.
        let knows_time = !matches!(loss, Loss::Unknown | Loss::Rollback { since_ms: 0 });
        self.pause_periodic(knows_time);
        self.pause_compact();
        for (prefix, pattern) in &mut self.patterns {
            pattern.skip_lost(prefix, size);
        }
        for (name, namespace) in &mut self.namespaces {
            if self.recovery.paused.contains(name) {
                continue;
            }
            let has_skipped = namespace.skip_lost(name, size);
            if !has_skipped {
                self.recovery.paused.insert(name.clone());
            }
        }
        if matches!(loss, Loss::Rollback { .. }) {
            self.delay_leases();
        }
        Reply::Skipped
    }

    /// Like [`Self::recover`], but also delays leases, and records a rollback that a witness has revealed.
    pub(super) fn recover_from(&mut self, last_ms: u64, loss: Loss, witness: Option<&Witness>) -> Reply {
        if let Some(Witness { clock_ms, api_key }) = witness {
            // If the clocks were rolled back with the disks, the group has leased this very time before. Its time
            // returns to where the witness saw it, so that new leases begin after the lost Snowflake IDs.
            if *clock_ms > self.clock_ms {
                self.end_all_leases();
                self.clock_ms = *clock_ms;
            }
            let lost_since_ms =
                if let Loss::Rollback { since_ms: since_ms @ 1.. } = loss { Some(since_ms) } else { None };
            let api_key = api_key.as_deref().map(bounded_label);
            self.notices.rollback = Some(NoticedRollback { lost_since_ms, at_ms: self.clock_ms, api_key });
        }
        self.delay_leases();
        self.recover(last_ms, loss)
    }

    /// Delays the start of new worker leases by a minute. Nodes may hold leases that the state has lost, and those
    /// leases last that long.
    pub(super) const fn delay_leases(&mut self) {
        self.recovery.leases_from_ms = self.clock_ms.saturating_add(MAX_WAIT_MS);
    }

    pub(super) fn pause(&mut self, name: &NamespaceName) -> Result<Reply, Refusal> {
        let floor = self.floor(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?;
        self.set_paused(name, true);
        Ok(Reply::Floor(floor))
    }

    pub(super) fn resume(&mut self, name: &NamespaceName, floor: u64) -> Result<Reply, Refusal> {
        if let Some(stored) = self.namespace(name)
            && floor < stored.floor
            && self.is_paused(name)
        {
            return Err(Refusal::FloorTooLow { lowest: stored.spec.id(stored.floor).unwrap_or(stored.spec.limit) });
        }
        let reply = self.raise_floor(name, floor)?;
        self.set_paused(name, false);
        Ok(reply)
    }

    /// Sets the state's clock back to `now_ms`, and caps stored timestamps at it. The ends of worker leases stay, so
    /// the leases of a worker ID never overlap, even if `now_ms` is wrong too.
    pub(super) fn reset_time(&mut self, now_ms: u64) -> Reply {
        let by_ms = self.clock_ms - now_ms;
        if by_ms <= MAX_DRIFT_MS {
            return Reply::TimeReset { by_ms: 0 };
        }
        let were_leases_delayed = self.recovery.leases_from_ms > self.clock_ms;
        self.recovery.leased_at_ms = self.recovery.leased_at_ms.max(self.clock_ms);
        self.clock_ms = now_ms;
        self.recovery.leases_from_ms = 0;
        if were_leases_delayed {
            self.delay_leases();
        }
        self.restores.at_ms = self.restores.at_ms.min(now_ms);
        self.exported_at_ms = self.exported_at_ms.min(now_ms);
        // If a restore happened while the clock was ahead, the dates in the lost IDs are unknown. Then a paused
        // namespace must not resume by itself on the next day, month or year.
        for shaped in self.shaped.values_mut() {
            shaped.lost_before_ms.take_if(|lost_ms| *lost_ms > now_ms);
        }
        self.holders.reset_time(now_ms);
        self.records.reset_time(now_ms);
        self.end_all_leases();
        Reply::TimeReset { by_ms }
    }

    /// Checks the invariants of decoded data. The error names the broken invariant.
    pub(super) fn check_recovery(&self) -> Result<(), &'static str> {
        let Recovery { paused, first_limits, leases_from_ms, .. } = &self.recovery;
        if !paused.iter().chain(first_limits.keys()).all(|name| self.namespaces.contains_key(name)) {
            return Err("a namespace that is paused, or whose limit was changed, is missing");
        }
        if *leases_from_ms > self.clock_ms.saturating_add(MAX_WAIT_MS) {
            return Err("leases are delayed for too long");
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests;
