//! What must hold in every run, in one file each. The invariants receive every event as it happens.

mod accounting;
mod confirmed_changes_stay;
mod dropped_blocks_stay_unused;
mod ends_hold;
mod floor_monotonic;
mod ids_in_order;
mod kinds_keep_their_form;
mod no_false_alarm;
mod one_leader_per_term;
pub(crate) mod one_volume_per_number;
pub(crate) mod progress_after_healing;
pub(crate) mod progress_with_a_majority;
mod ranges_disjoint;
pub(crate) mod replicas_agree;
mod retries_idempotent;
mod settings_stay;
pub(crate) mod time_follows_majority;
mod worker_windows_disjoint;

use std::time::Duration;

use crate::history::Event;

/// A condition that must hold in every run.
pub(crate) trait Invariant: Send {
    /// The invariant's name, which is also the name of its source file.
    fn name(&self) -> &'static str;

    /// Checks an event. The error says what is wrong.
    fn event(&mut self, now: Duration, event: &Event) -> Result<(), String>;

    /// Whether the invariant also holds over a restore from a backup. It doesn't if it depends on the allocators'
    /// memory, part of which a restore loses.
    fn outlives_a_restore(&self) -> bool {
        false
    }

    /// Does the final check, after the last event.
    fn end(&mut self) -> Result<(), String> {
        Ok(())
    }
}

/// All invariants that check events, in their initial state.
pub(crate) fn all() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(ranges_disjoint::RangesDisjoint::default()),
        Box::new(kinds_keep_their_form::KindsKeepTheirForm),
        Box::new(ids_in_order::IdsInOrder::default()),
        Box::new(retries_idempotent::RetriesIdempotent::default()),
        Box::new(worker_windows_disjoint::WorkerWindowsDisjoint::default()),
        Box::new(floor_monotonic::FloorMonotonic::default()),
        Box::new(settings_stay::SettingsStay::default()),
        Box::new(confirmed_changes_stay::ConfirmedChangesStay::default()),
        Box::new(dropped_blocks_stay_unused::DroppedBlocksStayUnused::default()),
        Box::new(ends_hold::EndsHold::default()),
        Box::new(no_false_alarm::NoFalseAlarm::default()),
        Box::new(accounting::Accounting::default()),
        Box::new(one_leader_per_term::OneLeaderPerTerm::default()),
        Box::new(one_volume_per_number::OneVolumePerNumber::default()),
        Box::new(replicas_agree::ReplicasAgree::default()),
    ]
}
