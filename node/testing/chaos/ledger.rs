//! Records every range of IDs that any client received, and finds out exactly whether two of them overlap.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// The issued ranges by namespace, and the draws that failed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ledger(Arc<Mutex<Entries>>);

#[derive(Debug, Default)]
struct Entries {
    ranges: BTreeMap<String, Vec<Range>>,
    failures: Vec<Failure>,
}

/// The IDs `start..end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Range {
    pub(crate) start: u64,
    pub(crate) end: u64,
}

/// A request for IDs that failed.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    /// The index of the node that refused.
    pub(crate) holder: usize,
    /// How many IDs the node had issued before.
    pub(crate) drawn_before: u64,
    /// Whether the answer was a 503 with `Retry-After`, as it must be when the node's reserved IDs are used up.
    pub(crate) is_503_with_retry_after: bool,
    pub(crate) answer: String,
}

impl Ledger {
    /// Records the ranges of IDs that a node issued.
    pub(crate) fn add(&self, namespace: &str, ranges: &[Range]) {
        let mut entries = self.0.lock();
        match entries.ranges.get_mut(namespace) {
            Some(known) => known.extend(ranges),
            None => drop(entries.ranges.insert(namespace.to_owned(), ranges.to_vec())),
        }
    }

    /// Records a draw that failed.
    pub(crate) fn fail(&self, failure: Failure) {
        self.0.lock().failures.push(failure);
    }

    /// The failures from index `since` on.
    pub(crate) fn failures(&self, since: usize) -> Vec<Failure> {
        self.0.lock().failures[since..].to_vec()
    }

    /// How many draws failed.
    pub(crate) fn failed(&self) -> usize {
        self.0.lock().failures.len()
    }

    /// How many IDs of a namespace were issued. IDs in two ranges count twice.
    pub(crate) fn ids(&self, namespace: &str) -> u64 {
        self.0.lock().ranges.get(namespace).map_or(0, |ranges| ranges.iter().map(|range| range.end - range.start).sum())
    }

    /// How many IDs were issued more than once.
    pub(crate) fn duplicates(&self) -> u64 {
        let all: Vec<Vec<Range>> = self.0.lock().ranges.values().cloned().collect();
        all.into_iter().map(repeated).sum()
    }

    /// The ranges that are empty or not completely within `first..limit`.
    pub(crate) fn outside(&self, namespace: &str, first: u64, limit: u64) -> Vec<Range> {
        let entries = self.0.lock();
        let ranges = entries.ranges.get(namespace).into_iter().flatten();
        ranges.filter(|range| range.start >= range.end || range.start < first || range.end > limit).copied().collect()
    }
}

/// How many IDs are in a range and also in an earlier one.
fn repeated(mut ranges: Vec<Range>) -> u64 {
    ranges.sort_unstable();
    let mut reached = 0;
    let mut repeated = 0;
    for Range { start, end } in ranges {
        repeated += end.min(reached).saturating_sub(start);
        reached = reached.max(end);
    }
    repeated
}
