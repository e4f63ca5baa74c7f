//! Checks the records in a decoded snapshot.

use std::collections::BTreeSet;

use super::super::namespaces::Namespace;
use super::super::{MAX_ENDED_GRANTS, MAX_ENDED_PER_NAMESPACE, State};
use super::{NamespaceRecords, Records};
use crate::allocator::{GrantFate, GrantId, NamespaceTotals};

impl Records {
    /// Checks every record. The error names the broken rule. Rebuild the indexes before you call this.
    pub(in crate::allocator::state) fn check(&self, state: &State) -> Result<(), &'static str> {
        if self.order.len() > MAX_ENDED_GRANTS {
            return Err("there are too many ended grants");
        }
        let is_number = |number: &u64| (1..=self.ended).contains(number);
        if !self.order.keys().all(is_number) || self.ended > state.last_grant {
            return Err("an ended grant has a number that was not assigned yet");
        }
        let mut ids = BTreeSet::new();
        for (name, records) in &self.namespaces {
            let namespace = state.namespaces.get(name).ok_or("a grant belongs to no namespace")?;
            records.check(namespace, state.clock_ms)?;
            let own = records.live.keys().copied().chain(records.ended.values().map(|ended| ended.id));
            for id in own {
                if id.0 == 0 || id.0 > state.last_grant || !ids.insert(id) {
                    return Err("a grant has a number that was not assigned yet, or that another grant has");
                }
            }
        }
        Ok(())
    }
}

impl NamespaceRecords {
    /// The counters, numbers and times of grants must all rise in the same order. The grants must lie below the
    /// namespace's next free counter, and can't contain more IDs than its totals.
    fn check(&self, namespace: &Namespace, now_ms: u64) -> Result<(), &'static str> {
        if self.ended.len() > MAX_ENDED_PER_NAMESPACE {
            return Err("a namespace has too many ended grants");
        }
        let (mut last, mut end, mut at_ms) = (GrantId(0), namespace.spec.start, 0);
        let mut sums = NamespaceTotals::default();
        for &place in self.by_start.values() {
            let (id, grant, fate) = self.at(place).ok_or("the record of a grant is missing")?;
            let range = grant.range;
            if range.start() < end || range.end() > namespace.floor || id <= last {
                return Err("a grant overlaps another, is above the floor, or is out of order");
            }
            if grant.granted_at_ms > now_ms || (grant.granted_at_ms != 0 && grant.granted_at_ms < at_ms) {
                return Err("a grant's time is not between those of its neighbours");
            }
            (last, end, at_ms) = (id, range.end(), grant.granted_at_ms.max(at_ms));
            // The ranges are disjoint and lie below the namespace's next free counter, so the sums can't overflow.
            match fate {
                GrantFate::Live => sums.live += range.len(),
                GrantFate::Lost => sums.lost += range.len(),
                GrantFate::Returned { used_to } if used_to < range.start() || used_to > range.end() => {
                    return Err("a grant was returned to a position outside it");
                }
                GrantFate::Returned { used_to } => {
                    sums.used += used_to - range.start();
                    sums.returned += range.end() - used_to;
                }
            }
        }
        let totals = &namespace.totals;
        let is_part = sums.used <= totals.used && sums.returned <= totals.returned && sums.lost <= totals.lost;
        if sums.live == totals.live && is_part { Ok(()) } else { Err("a namespace's grants don't match its totals") }
    }
}
