//! A request to the compact namespace, whose IDs stay small, gets higher IDs than all that were issued before it began.
//! The namespace skips no more IDs than were issued, which is what an operator skips after a restore.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Invariant;
use crate::history::Event;
use crate::kinds::{COMPACT, TENANT_IDS};

#[derive(Default)]
pub(super) struct CompactInOrder {
    /// One past the highest ID that was issued.
    end: u64,
    /// For each process, the `end` when its last request began.
    lowest: BTreeMap<u64, u64>,
}

impl Invariant for CompactInOrder {
    fn name(&self) -> &'static str {
        "compact_in_order"
    }

    fn event(&mut self, _: Duration, event: &Event) -> Result<(), String> {
        match event {
            Event::WantsCompact { process } => {
                self.lowest.insert(*process, self.end);
            }
            Event::Drew { process, namespace, range } if namespace.as_str() == COMPACT => {
                let lowest = self.lowest[process];
                if range.start() < lowest {
                    return Err(format!("{range:?} was requested after {} had been issued", lowest - 1));
                }
                self.end = self.end.max(range.end());
            }
            Event::Found(member) => {
                for (_, floor, totals) in member.namespaces.iter().filter(|(name, ..)| name.as_str() == COMPACT) {
                    let skipped = floor - TENANT_IDS.start - totals.granted;
                    if skipped > self.end.saturating_sub(TENANT_IDS.start) {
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
