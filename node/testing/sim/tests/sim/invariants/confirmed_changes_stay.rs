//! A confirmed seed or setting is never lost. It was applied before it was confirmed, so whichever member is seen with
//! more applied entries than any member had by then must have it.

use std::time::Duration;

use stint_idgen::allocator::NamespaceName;

use super::Invariant;
use crate::history::{Event, Observation};

/// A member may apply an entry, confirm it and crash between two observations. But it can't apply this many.
const UNOBSERVED: u64 = 20;

#[derive(Default)]
pub(crate) struct ConfirmedChangesStay {
    /// The highest applied index that was observed.
    applied: u64,
    /// The confirmed changes that no member was checked for yet, each with the index from which members must have it.
    unchecked: Vec<(u64, Change)>,
    /// The settings whose change has begun since the last restore, which may have lost an earlier one.
    begun: [bool; 2],
}

#[derive(Debug)]
enum Change {
    Seed { namespace: NamespaceName, seed: u64 },
    Setting { field: usize, value: u64 },
}

impl Invariant for ConfirmedChangesStay {
    fn name(&self) -> &'static str {
        "confirmed_changes_stay"
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        let due = self.applied + UNOBSERVED;
        match *event {
            Event::Seeded { ref namespace, seed } => {
                self.unchecked.push((due, Change::Seed { namespace: namespace.clone(), seed }));
            }
            Event::RaisesSetting { field } => self.begun[field] = true,
            Event::SettingRaised { field, values } if self.begun[field] => {
                self.unchecked.push((due, Change::Setting { field, value: values[field] }));
            }
            Event::Found(ref member) => {
                self.applied = self.applied.max(member.applied);
                for (_, change) in self.unchecked.extract_if(.., |(due, _)| *due <= member.applied) {
                    if !change.is_in(member) {
                        return Err(format!("{change:?} was confirmed, but member {} lacks it", member.node_id));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Change {
    fn is_in(&self, member: &Observation) -> bool {
        match *self {
            Self::Seed { ref namespace, seed } => {
                // After a restore, the pattern may begin above the seed, which then creates no namespace.
                let found = member.namespaces.iter().find(|(name, ..)| name == namespace);
                found.map_or(member.seeded_from, |(_, floor, _)| *floor) > seed
            }
            Self::Setting { field, value } => member.settings[field] >= value,
        }
    }
}
