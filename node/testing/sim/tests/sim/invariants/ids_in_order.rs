//! A request to an ordered or compact namespace gets IDs above all that were issued before it began, and above each
//! floor that was confirmed by then. The compact namespace skips no more IDs than were issued, which is what an operator
//! skips after a restore.

use std::collections::BTreeMap;
use std::time::Duration;

use stint_idgen::allocator::NamespaceName;

use super::Invariant;
use crate::history::Event;
use crate::kinds::{COMPACT, TENANT_IDS};

#[derive(Default)]
pub(super) struct IdsInOrder {
    /// For each namespace, the lowest ID that a new request may get.
    ends: BTreeMap<NamespaceName, u64>,
    /// For each process, the namespace's end when its last request began.
    lowest: BTreeMap<(u64, NamespaceName), u64>,
}

impl IdsInOrder {
    fn end_of(&self, namespace: &NamespaceName) -> u64 {
        self.ends.get(namespace).copied().unwrap_or(0)
    }

    fn raise(&mut self, namespace: &NamespaceName, end: u64) {
        self.ends.insert(namespace.clone(), self.end_of(namespace).max(end));
    }
}

impl Invariant for IdsInOrder {
    fn name(&self) -> &'static str {
        "ids_in_order"
    }

    fn event(&mut self, _: Duration, event: &Event) -> Result<(), String> {
        match event {
            Event::WantsOrdered { process, namespace } => {
                self.lowest.insert((*process, namespace.clone()), self.end_of(namespace));
            }
            Event::FloorRaised { namespace, floor } => self.raise(namespace, *floor),
            Event::Drew { process, namespace, range } => {
                let Some(lowest) = self.lowest.remove(&(*process, namespace.clone())) else { return Ok(()) };
                if range.start() < lowest {
                    return Err(format!("{range:?} was requested after `{namespace}` had reached {lowest}"));
                }
                self.raise(namespace, range.end());
            }
            Event::Found(member) => {
                for (name, floor, totals) in member.namespaces.iter().filter(|(name, ..)| name.as_str() == COMPACT) {
                    let skipped = floor - TENANT_IDS.start - totals.granted;
                    if skipped > self.end_of(name).saturating_sub(TENANT_IDS.start) {
                        return Err(format!("the compact namespace has skipped {skipped} IDs"));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn outlives_a_restore(&self) -> bool {
        true
    }
}
