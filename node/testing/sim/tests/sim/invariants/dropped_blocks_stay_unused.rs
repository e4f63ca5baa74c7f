//! No node issues an ID from a block that it should have dropped: after it has heard of a recovery, or after it has had
//! the time to learn of a new floor.

use std::collections::BTreeMap;
use std::time::Duration;

use stint_idgen::allocator::NamespaceName;

use super::Invariant;
use crate::history::Event;

/// For each namespace, the lowest ID that may be issued.
type Floors = BTreeMap<NamespaceName, u64>;

#[derive(Default)]
pub(crate) struct DroppedBlocksStayUnused {
    /// After all confirmed recoveries, and after all confirmed floors too.
    recovered: Floors,
    revoked: Floors,
    /// For each process: the recoveries before its current command, and those before its last answered one.
    asked: BTreeMap<u64, Floors>,
    heard: BTreeMap<u64, Floors>,
    /// What every node must know.
    known_to_all: Floors,
}

impl Invariant for DroppedBlocksStayUnused {
    fn name(&self) -> &'static str {
        "dropped_blocks_stay_unused"
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        match *event {
            Event::Revoked { ref namespace, floor, by_recovery } => {
                let lists =
                    if by_recovery { vec![&mut self.revoked, &mut self.recovered] } else { vec![&mut self.revoked] };
                for floors in lists {
                    floors.entry(namespace.clone()).and_modify(|known| *known = floor.max(*known)).or_insert(floor);
                }
            }
            Event::Asks { process } => drop(self.asked.insert(process, self.recovered.clone())),
            Event::Heard { process } => self.heard.extend(self.asked.remove_entry(&process)),
            Event::Calm => self.known_to_all = self.revoked.clone(),
            Event::Drew { process, ref namespace, range } => {
                let heard = self.heard.get(&process).and_then(|floors| floors.get(namespace));
                if let Some(floor) = heard.max(self.known_to_all.get(namespace)).filter(|floor| range.start() < **floor)
                {
                    return Err(format!("process {process} issued {range:?} of `{namespace}`, which is below {floor}"));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
