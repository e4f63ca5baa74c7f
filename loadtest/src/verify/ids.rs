//! Checks the IDs of one namespace, over all users, targets and ports: each comes once, fits the stride, and in an
//! ordered namespace is higher than all that were answered before its request was sent.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use serde::Deserialize;

use super::fault::{Fault, Kind};
use super::id_set::IdSet;

/// The settings of a namespace that decide what to ask for, and what is correct.
#[derive(Clone, Debug, Deserialize)]
#[serde(default)]
pub(crate) struct IdRules {
    pub(crate) kind: IdKind,
    pub(crate) ordered: bool,
    pub(crate) stride: u64,
    pub(crate) remainder: u64,
    /// The pattern that the namespace's name matches, such as `tickets.*`.
    pub(crate) pattern: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum IdKind {
    Counter,
    Periodic,
    Scrambled,
    Snowflake,
}

impl Default for IdRules {
    fn default() -> Self {
        Self { kind: IdKind::Counter, ordered: false, stride: 1, remainder: 0, pattern: None }
    }
}

impl IdRules {
    /// Whether the namespace answers `"as": "ranges"`. Compact and periodic namespaces are ordered too.
    pub(crate) const fn has_ranges(&self) -> bool {
        !self.ordered
    }

    /// Whether `INCRBY` can draw more than one ID.
    pub(crate) fn is_consecutive(&self) -> bool {
        matches!(self.kind, IdKind::Counter | IdKind::Periodic) && self.stride == 1
    }
}

/// `count` IDs, at least one. Each is one stride above the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IdRun {
    pub(crate) first: u64,
    pub(crate) count: u64,
}

impl IdRun {
    pub(crate) const fn last(self, stride: u64) -> u64 {
        self.first + (self.count - 1) * stride
    }
}

/// The IDs that a namespace has issued.
#[derive(Debug, Default)]
pub(crate) struct IssuedIds {
    pub(crate) rules: IdRules,
    /// Each ID divided by the stride, so that neighbours merge into one range.
    positions: Mutex<IdSet>,
    /// One more than the highest ID that was answered.
    floor: AtomicU64,
}

impl IssuedIds {
    pub(crate) fn new(rules: IdRules) -> Self {
        Self { rules, ..Self::default() }
    }

    /// The lowest ID that an ordered namespace may answer to a request that is sent now.
    pub(crate) fn floor(&self) -> u64 {
        self.floor.load(Ordering::SeqCst)
    }

    /// Records the IDs of one answer. `floor` was read before its request was sent.
    pub(crate) fn note(&self, runs: &[IdRun], floor: u64) -> Result<(), Fault> {
        let stride = self.rules.stride;
        let mut faults = Vec::new();
        let mut positions = self.positions.lock();
        let mut lowest = if self.rules.ordered { floor } else { 0 };
        for &run in runs {
            faults.extend(self.insert(&mut positions, run).err());
            if run.first < lowest && self.rules.kind != IdKind::Scrambled {
                faults.push(self.too_low(run.first, lowest - 1));
            }
            lowest = run.last(stride).saturating_add(1);
            self.floor.fetch_max(lowest, Ordering::SeqCst);
        }
        Fault::worst(faults)
    }

    fn insert(&self, positions: &mut IdSet, IdRun { first, count }: IdRun) -> Result<(), Fault> {
        let IdRules { stride, remainder, .. } = self.rules;
        if first % stride != remainder {
            let detail = format!("the ID {first} doesn't have the remainder {remainder} for the stride {stride}");
            return Err(Fault::new(Kind::Malformed, detail));
        }
        positions.insert(first / stride, (first / stride).saturating_add(count)).map_err(|position| {
            Fault::new(Kind::Duplicate, format!("the ID {} was issued twice", position * stride + remainder))
        })
    }

    fn too_low(&self, id: u64, earlier: u64) -> Fault {
        if self.rules.ordered {
            Fault::new(Kind::OutOfOrder, format!("the ID {id} came after {earlier}"))
        } else {
            Fault::new(Kind::Malformed, "the IDs are not in ascending order")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn note(ids: &IssuedIds, answer: &[u64], floor: u64) -> Option<Kind> {
        let runs: Vec<_> = answer.iter().map(|&first| IdRun { first, count: 1 }).collect();
        ids.note(&runs, floor).err().map(|fault| fault.kind)
    }

    #[test]
    fn only_requests_that_overlap_may_be_answered_in_any_order() {
        let ids = IssuedIds::new(IdRules { ordered: true, ..IdRules::default() });
        let before_both = ids.floor();
        assert_eq!((note(&ids, &[20], before_both), note(&ids, &[10], before_both)), (None, None));
        assert_eq!(note(&ids, &[19], ids.floor()), Some(Kind::OutOfOrder));
        assert_eq!(note(&ids, &[21], ids.floor()), None);
        assert_eq!(note(&ids, &[31, 30], ids.floor()), Some(Kind::OutOfOrder));
        assert_eq!(note(&ids, &[18, 20], ids.floor()), Some(Kind::Duplicate));
    }

    #[test]
    fn unordered_ids_rise_only_within_an_answer_and_scrambled_ones_not_at_all() {
        let ids = IssuedIds::default();
        assert_eq!((note(&ids, &[20], ids.floor()), note(&ids, &[10], ids.floor())), (None, None));
        assert_eq!(note(&ids, &[5, 4], 0), Some(Kind::Malformed));
        assert_eq!(note(&ids, &[7, 7], 0), Some(Kind::Duplicate));
        let scrambled = IssuedIds::new(IdRules { kind: IdKind::Scrambled, ..IdRules::default() });
        assert_eq!((note(&scrambled, &[5, 4], 0), note(&scrambled, &[9, 5], 0)), (None, Some(Kind::Duplicate)));
    }

    #[test]
    fn ids_with_a_stride_have_its_remainder() {
        let ids = IssuedIds::new(IdRules { stride: 10, remainder: 3, ..IdRules::default() });
        assert_eq!(ids.note(&[IdRun { first: 3, count: 5 }], 0), Ok(()));
        assert_eq!(note(&ids, &[54], 0), Some(Kind::Malformed));
        assert_eq!(ids.note(&[IdRun { first: 43, count: 2 }], 0).unwrap_err().detail, "the ID 43 was issued twice");
    }
}
