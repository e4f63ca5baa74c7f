//! Finds the periods in which a target's requests were late, failed or unsent.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use super::tally::Endings;

/// Periods with less time between them are one disturbance.
const CALM: Duration = Duration::from_secs(1);

/// A report names at most this many disturbances: those with the most requests.
const MOST: usize = 20;

/// A period in which requests to one target were late, failed or unsent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Disturbance {
    pub(crate) target: usize,
    /// When the first of these requests was due, since the start of the load.
    pub(crate) from: Duration,
    /// When the last of them ended.
    pub(crate) to: Duration,
    pub(crate) longest: Duration,
    pub(crate) endings: Endings,
}

impl Disturbance {
    /// Merges the disturbances that begin and end at about the same time, and returns each with its targets. One
    /// election hits all ports of all members. But the port of a dead member fails for longer, and so stays apart.
    pub(crate) fn merge_simultaneous(all: &[Self]) -> Vec<(Self, Vec<usize>)> {
        let mut merged: Vec<(Self, Vec<usize>)> = Vec::new();
        for next in all {
            let is_simultaneous =
                |known: &Self| known.from.abs_diff(next.from) < CALM && known.to.abs_diff(next.to) < CALM;
            match merged.iter_mut().find(|(known, _)| is_simultaneous(known)) {
                Some((known, targets)) => {
                    known.add(next);
                    targets.push(next.target);
                    targets.sort_unstable();
                }
                None => merged.push((*next, vec![next.target])),
            }
        }
        merged
    }

    fn add(&mut self, other: &Self) {
        self.from = self.from.min(other.from);
        self.to = self.to.max(other.to);
        self.longest = self.longest.max(other.longest);
        self.endings.add(other.endings);
    }
}

/// The disturbed requests of a run, by their target and the second in which they were due.
#[derive(Clone, Debug, Default)]
pub(super) struct Disturbances(BTreeMap<(usize, u64), Disturbance>);

impl Disturbances {
    pub(super) fn record(&mut self, target: usize, due: Duration, latency: Duration, endings: Endings) {
        let new = Disturbance { target, from: due, to: due + latency, longest: latency, endings };
        self.0.entry((target, due.as_secs())).and_modify(|known| known.add(&new)).or_insert(new);
    }

    /// The largest disturbances, in the order of their beginning.
    pub(super) fn largest(&self) -> Vec<Disturbance> {
        let mut all: Vec<Disturbance> = Vec::new();
        for next in self.0.values() {
            match all.last_mut() {
                Some(last) if last.target == next.target && next.from < last.to + CALM => last.add(next),
                _ => all.push(*next),
            }
        }
        all.sort_by_key(|disturbance| Reverse(disturbance.endings.disturbed()));
        all.truncate(MOST);
        all.sort_by_key(|disturbance| disturbance.from);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::tally::Ending;

    #[test]
    fn only_disturbances_that_begin_and_end_together_are_merged() {
        let ms = Duration::from_millis;
        let mut disturbances = Disturbances::default();
        for (target, due, latency) in [(0, 4_000, 6_000), (2, 4_010, 500), (1, 4_020, 400)] {
            disturbances.record(target, ms(due), ms(latency), Endings::of(Ending::Failed, false, 1));
        }
        let merged = Disturbance::merge_simultaneous(&disturbances.largest());
        let found: Vec<_> = merged.into_iter().map(|(it, targets)| (targets, it.to, it.endings.failed)).collect();
        assert_eq!(found, [(vec![0], ms(10_000), 1), (vec![1, 2], ms(4_510), 2)]);
    }

    #[test]
    fn requests_to_one_target_without_a_calm_second_between_them_are_one_disturbance() {
        let ms = Duration::from_millis;
        let mut disturbances = Disturbances::default();
        for (target, due, latency) in [(0, 9_000, 5), (1, 4_500, 200), (0, 4_000, 2_000), (0, 6_900, 5)] {
            disturbances.record(target, ms(due), ms(latency), Endings::of(Ending::Failed, false, 1));
        }
        let found: Vec<_> =
            disturbances.largest().iter().map(|it| (it.target, it.from, it.to, it.endings.failed)).collect();
        assert_eq!(found, [(0, ms(4_000), ms(6_905), 2), (1, ms(4_500), ms(4_700), 1), (0, ms(9_000), ms(9_005), 1)]);
    }
}
