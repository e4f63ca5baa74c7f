//! Adds up the values of many stored rows, such as a year of a thousand links.
//!
//! [`Values`] is a sorted list, so merging a row costs as much as the list is long. Here it costs one lookup for each
//! value of the row.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::{CAMPAIGN_AND_SOURCE, Entry, MAX_REPORTED, Values, kind_and_text, split_entry, write_number};

/// Up to this many different values, all are counted exactly. They take about 4 MB.
const MAX_RECENT: usize = 50_000;

/// The values of the rows that were added so far.
#[derive(Debug, Default)]
pub(crate) struct Sum {
    /// The clicks for each value, such as a referrer. The map's key is the serialized value: its kind, length and text.
    recent: HashMap<Box<[u8]>, u64, RandomState>,
    /// The most frequent values that were flushed from `recent` whenever it was full.
    earlier: Values,
}

impl Sum {
    /// Adds values in their stored form. Truncated `bytes` add nothing, and a text that isn't valid UTF-8 goes to the
    /// "others" bucket.
    pub(crate) fn add(&mut self, mut bytes: &[u8]) {
        let mut entries = Vec::with_capacity(bytes.len() / 4);
        while let Some((value, clicks, rest)) = split_entry(bytes) {
            // The entries for (`utm_campaign`, `utm_source`) pairs are stored last, and no sum needs them.
            if value[0] >= CAMPAIGN_AND_SOURCE {
                bytes = &[];
                break;
            }
            entries.push((value, clicks));
            bytes = rest;
        }
        if !bytes.is_empty() {
            return;
        }
        for (value, clicks) in entries {
            match self.recent.get_mut(value) {
                Some(sum) => *sum += clicks,
                None => drop(self.recent.insert(value.into(), clicks)),
            }
        }
        if self.recent.len() > MAX_RECENT {
            self.keep_frequent();
        }
    }

    /// The sum, truncated to the size limit of a report.
    pub(crate) fn finish(mut self) -> Values {
        self.keep_frequent();
        self.earlier
    }

    /// The stored form of all values. `None` if there were too many to count them exactly.
    pub(crate) fn into_uncut(self) -> Option<Vec<u8>> {
        let mut values: Vec<_> = self.recent.into_iter().collect();
        values.sort_unstable();
        let mut bytes = Vec::new();
        for (value, clicks) in values {
            bytes.extend_from_slice(&value);
            write_number(&mut bytes, clicks);
        }
        self.earlier.entries.is_empty().then_some(bytes)
    }

    fn keep_frequent(&mut self) {
        self.earlier
            .entries
            .extend(self.recent.drain().map(|(value, clicks)| Entry::own((kind_and_text(&value), clicks))));
        self.earlier.combine();
        self.earlier.limit(MAX_REPORTED);
    }
}
