//! Each namespace's floor (where its next block of IDs begins) and the allocators' clock only rise along the Raft log.
//! This holds for every member, over restarts, snapshots and changes of the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use stint_idgen::allocator::NamespaceName;

use super::Invariant;
use crate::history::{Event, Observation};

#[derive(Default)]
pub(crate) struct FloorMonotonic {
    /// For each namespace and Raft log index, where the next block of IDs begins.
    floors: BTreeMap<NamespaceName, BTreeMap<u64, u64>>,
    clocks: BTreeMap<u64, u64>,
}

impl Invariant for FloorMonotonic {
    fn name(&self) -> &'static str {
        "floor_monotonic"
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        let Event::Found(Observation { node_id, applied, clock_ms, namespaces, .. }) = event else { return Ok(()) };
        rises(&mut self.clocks, *applied, *clock_ms).map_err(|why| format!("the clock of member {node_id}: {why}"))?;
        namespaces.iter().try_for_each(|(name, floor, _)| {
            let floors = self.floors.entry(name.clone()).or_default();
            rises(floors, *applied, *floor).map_err(|why| format!("the floor of `{name}` on member {node_id}: {why}"))
        })
    }
}

/// Adds the value at a log index. Fails if an earlier index has a higher value, or a later one a lower value.
fn rises(values: &mut BTreeMap<u64, u64>, index: u64, value: u64) -> Result<(), String> {
    let before = values.range(..=index).next_back().filter(|(_, earlier)| **earlier > value);
    let after = values.range(index..).next().filter(|(_, later)| **later < value);
    if let Some((other, is)) = before.or(after) {
        return Err(format!("{value} at entry {index}, and {is} at entry {other}"));
    }
    values.insert(index, value);
    Ok(())
}
