//! Sets of counters, stored as disjoint intervals. Adjacent intervals are merged.

use std::collections::BTreeMap;

use crate::IdRange;

/// The maximum number of intervals. With a correct allocator there is only one, because each grant starts where the
/// previous one ended, and the counters that a raised floor skips are added as well. Only a faulty allocator leaves
/// gaps. Above this limit, the lowest gap is closed. This hides no error: a grant that starts below the highest end is
/// a violation even if it lies in a gap.
const MAX_INTERVALS: usize = 1_024;

/// Maps the start of each interval to its end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Intervals(BTreeMap<u64, u64>);

impl Intervals {
    /// The lowest interval that overlaps `range`.
    pub(super) fn overlapped_by(&self, range: IdRange) -> Option<(u64, u64)> {
        // The intervals are disjoint, so only the last interval that starts before `range` can reach into it.
        let before = self.0.range(..=range.start()).next_back().filter(|&(_, &end)| end > range.start());
        let found = before.or_else(|| self.0.range(range.start()..range.end()).next());
        found.map(|(&start, &end)| (start, end))
    }

    /// One past the highest counter.
    pub(super) fn end(&self) -> Option<u64> {
        self.0.last_key_value().map(|(_, &end)| end)
    }

    /// Adds a range, and merges it with the intervals that it overlaps or touches.
    pub(super) fn add(&mut self, range: IdRange) {
        let (mut start, mut end) = (range.start(), range.end());
        while let Some((from, to)) = self.0.range(..=end).next_back().map(|(&from, &to)| (from, to)) {
            if to < start {
                break;
            }
            self.0.remove(&from);
            (start, end) = (start.min(from), end.max(to));
        }
        self.0.insert(start, end);
        if self.0.len() > MAX_INTERVALS {
            self.close_lowest_gap();
        }
    }

    fn close_lowest_gap(&mut self) {
        if let (Some((start, _)), Some((_, end))) = (self.0.pop_first(), self.0.pop_first()) {
            self.0.insert(start, end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(start: u64, end: u64) -> IdRange {
        IdRange::new(start, end).unwrap()
    }

    fn listed(intervals: &Intervals) -> Vec<(u64, u64)> {
        intervals.0.iter().map(|(&start, &end)| (start, end)).collect()
    }

    #[test]
    fn adjacent_and_overlapping_intervals_are_merged() {
        let mut intervals = Intervals::default();
        for (start, end) in [(10, 20), (30, 40), (20, 25), (50, 60)] {
            intervals.add(range(start, end));
        }
        assert_eq!(listed(&intervals), [(10, 25), (30, 40), (50, 60)]);
        intervals.add(range(24, 50));
        assert_eq!(listed(&intervals), [(10, 60)]);
        intervals.add(range(0, u64::MAX));
        assert_eq!((listed(&intervals), intervals.end()), (vec![(0, u64::MAX)], Some(u64::MAX)));
    }

    #[test]
    fn an_overlap_is_found_on_every_side() {
        let mut intervals = Intervals::default();
        intervals.add(range(10, 20));
        intervals.add(range(30, 40));
        for (start, end, found) in [
            (0, 10, None),
            (20, 30, None),
            (40, 50, None),
            (0, 11, Some((10, 20))),
            (19, 21, Some((10, 20))),
            (12, 13, Some((10, 20))),
            (25, 31, Some((30, 40))),
            (0, 100, Some((10, 20))),
        ] {
            assert_eq!(intervals.overlapped_by(range(start, end)), found, "[{start}, {end})");
        }
    }

    #[test]
    fn the_number_of_intervals_is_bounded_and_no_counter_is_dropped() {
        let mut intervals = Intervals::default();
        let count = MAX_INTERVALS as u64 + 10;
        for index in 0..count {
            intervals.add(range(3 * index, 3 * index + 1));
        }
        assert_eq!(intervals.0.len(), MAX_INTERVALS);
        assert!((0..count).all(|index| intervals.overlapped_by(range(3 * index, 3 * index + 1)).is_some()));
        assert_eq!(listed(&intervals)[0], (0, 31));
    }
}
