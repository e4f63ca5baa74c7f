//! The settings of a namespace, and how its counters are converted to IDs.

use serde::{Deserialize, Serialize};

/// The settings of a namespace. Only its quota, its block size and its limit can be changed later.
///
/// Grants are ranges of counters, which start at `start` and have no gaps. Counter `c` is converted to the ID `start +
/// offset + (c - start)·stride`. With a stride of 1 and no offset, counters and IDs are equal. If separate clusters
/// must share a range of IDs, give them the same stride, and a different [remainder](Self::remainder) each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamespaceSpec {
    /// The first counter. It is also the lowest ID, before the offset is added.
    pub start: u64,
    /// One past the last ID that can be granted. Counters never wrap.
    pub limit: u64,
    /// The largest number of IDs in one grant.
    pub max_block: u64,
    /// The distance between neighbouring IDs, at least 1.
    pub stride: u64,
    /// Which of the `stride` interleaved sequences this namespace has, starting with 0.
    pub offset: u64,
    /// The maximum number of IDs to grant in total. `None` means no quota.
    pub quota: Option<u64>,
}

impl NamespaceSpec {
    /// A namespace with every ID in `[start, limit)`, without a quota, in blocks of at most `max_block`.
    pub const fn contiguous(start: u64, limit: u64, max_block: u64) -> Self {
        Self { start, limit, max_block, stride: 1, offset: 0, quota: None }
    }

    /// `id % stride`, which is the same for all IDs of the namespace.
    pub fn remainder(&self) -> u64 {
        self.start.saturating_add(self.offset) % self.stride.max(1)
    }

    /// Converts a counter to its ID. Returns `None` if the counter is outside the namespace.
    pub const fn id(&self, counter: u64) -> Option<u64> {
        if counter < self.start || counter >= self.counter_limit() {
            return None;
        }
        // This can't overflow: the counter is below its limit, so the ID is below `limit`.
        Some(self.start + self.offset + (counter - self.start) * self.stride)
    }

    /// Converts an ID to its counter. Returns `None` if the namespace doesn't contain the ID.
    pub fn counter(&self, id: u64) -> Option<u64> {
        let above = id.checked_sub(self.start)?.checked_sub(self.offset)?;
        let index = above.checked_div(self.stride)?;
        if id < self.limit && index * self.stride == above { Some(self.start + index) } else { None }
    }

    /// The lowest counter whose ID is at least `id`. Returns `None` if all IDs of the namespace are lower.
    pub fn counter_from(&self, id: u64) -> Option<u64> {
        let above = id.saturating_sub(self.start).saturating_sub(self.offset);
        Some(self.start + above.div_ceil(self.stride.max(1))).filter(|counter| *counter < self.counter_limit())
    }

    /// The lowest value to which the last ID can be set, if the next counter is `floor`.
    pub fn lowest_max(&self, floor: u64) -> u64 {
        self.id(floor).unwrap_or_else(|| self.limit.saturating_sub(1))
    }

    /// How much is used, from 0 to 1, if the next counter is `floor` and `granted` IDs were granted: the share of the
    /// namespace's range or of its quota, whichever is larger.
    #[expect(clippy::cast_precision_loss, reason = "rounding above 2^53 does no harm")]
    pub fn used_ratio(&self, floor: u64, granted: u64) -> f64 {
        let of_range = floor.saturating_sub(self.start) as f64 / (self.counter_limit() - self.start) as f64;
        let of_quota = self.quota.map_or(0.0, |quota| granted as f64 / quota as f64);
        of_range.max(of_quota).min(1.0)
    }

    /// One past the last counter.
    pub const fn counter_limit(&self) -> u64 {
        let Some(first) = self.start.checked_add(self.offset) else { return self.start };
        if first >= self.limit || self.stride == 0 {
            return self.start;
        }
        // This can't overflow: there are at most `limit - start` counters.
        self.start + (self.limit - 1 - first) / self.stride + 1
    }

    /// Whether IDs can be granted with these settings. With an offset of `stride` or more, the IDs would overlap
    /// another sequence.
    pub(super) const fn is_servable(&self) -> bool {
        self.start < self.counter_limit() && self.max_block > 0 && self.offset < self.stride
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn spec(start: u64, limit: u64, stride: u64, offset: u64) -> NamespaceSpec {
        NamespaceSpec { stride, offset, ..NamespaceSpec::contiguous(start, limit, 10) }
    }

    #[test]
    fn counters_are_converted_to_ids_and_back() {
        let region = spec(100, 200, 10, 3);
        assert_eq!([99, 100, 101, 109, 110].map(|it| region.id(it)), [None, Some(103), Some(113), Some(193), None]);
        assert_eq!([103, 193].map(|it| region.counter(it)), [Some(100), Some(109)]);
        for foreign in [0, 99, 100, 102, 104, 203, u64::MAX] {
            assert_eq!(region.counter(foreign), None, "{foreign}");
        }
        let from = [0, 103, 104, 193, 194, u64::MAX].map(|id| region.counter_from(id));
        assert_eq!(from, [Some(100), Some(100), Some(101), Some(109), None, None]);
        let plain = spec(5, 10, 1, 0);
        assert_eq!((plain.id(7), plain.counter(7), plain.counter_limit()), (Some(7), Some(7), 10));
    }

    #[test]
    fn counters_and_ids_do_not_wrap_at_the_largest_number() {
        for (bad, why) in [
            (spec(5, 5, 1, 0), "empty"),
            (spec(5, 10, 0, 0), "no stride"),
            (spec(5, 10, 3, 3), "the offset is that of another sequence"),
            (spec(5, 10, 9, 5), "the first id is past the limit"),
            (spec(u64::MAX - 1, u64::MAX, u64::MAX, u64::MAX - 1), "the first ID overflows"),
        ] {
            assert!(!bad.is_servable(), "{why}");
        }
        let widest = spec(0, u64::MAX, u64::MAX, u64::MAX - 1);
        assert!(widest.is_servable());
        assert_eq!((widest.counter_limit(), widest.id(0), widest.id(1)), (1, Some(u64::MAX - 1), None));
        let all = spec(0, u64::MAX, 1, 0);
        assert_eq!((all.id(u64::MAX - 1), all.id(u64::MAX)), (Some(u64::MAX - 1), None));
    }
}
