//! Keeps values within their limits. Campaigns, the sources of campaigns, and all other values each have a budget, so
//! none of the three can crowd out another.

use std::cmp::Reverse;

use super::{CAMPAIGN_AND_SOURCE, Entry, Kind, MAX_STORED, Values};

const CAMPAIGN: u8 = Kind::UtmCampaign as u8;

/// The space that some kinds of values may take in a stored row. Reports get a multiple of this budget.
struct Budget {
    covers: fn(u8) -> bool,
    bytes: usize,
    /// Up to this many distinct values are all kept, even if they exceed `bytes`.
    values: usize,
}

const BUDGETS: [Budget; 3] = [
    Budget { covers: |kind| kind != CAMPAIGN && kind != CAMPAIGN_AND_SOURCE, bytes: MAX_STORED, values: 0 },
    Budget { covers: |kind| kind == CAMPAIGN, bytes: 16 << 10, values: 200 },
    Budget { covers: |kind| kind == CAMPAIGN_AND_SOURCE, bytes: 48 << 10, values: 1000 },
];

impl Values {
    /// If values exceed their budget, drops the rarest until half of the budget is free for new values. `max_size` is
    /// the budget for everything except campaigns.
    pub(super) fn limit(&mut self, max_size: usize) {
        if self.size() <= max_size {
            return;
        }
        let scale = max_size.div_ceil(MAX_STORED);
        for Budget { covers, bytes, values } in BUDGETS {
            let covered = || self.entries.iter().filter(|entry| covers(entry.kind));
            if covered().map(Entry::size).sum::<usize>() > scale * bytes
                && (covered().count() > scale * values || covered().any(|entry| entry.text.is_none()))
            {
                self.keep_most_frequent(covers, scale * bytes / 2);
            }
        }
    }

    /// Keeps the most frequent values that fit into `room` bytes. It picks round-robin among the kinds, so a flood of
    /// one kind doesn't evict the others.
    fn keep_most_frequent(&mut self, covers: fn(u8) -> bool, room: usize) {
        self.entries.sort_by_key(|entry| (entry.kind, Reverse(entry.clicks)));
        let kinds =
            self.entries.chunk_by_mut(|one, next| one.kind == next.kind).filter(|entries| covers(entries[0].kind));
        let mut ranked: Vec<_> = kinds.flat_map(|entries| entries.iter_mut().enumerate()).collect();
        ranked.sort_by_key(|(rank, _)| *rank);
        let mut size = 0;
        for (_, entry) in ranked {
            size += entry.size();
            if size > room {
                entry.text = None;
            }
        }
        self.combine();
    }
}
