//! Lets a large import skip the read before each insert, which takes a quarter of the database's time.
//!
//! That is safe if the batch inserts everything that the read would look up, because a unique index then refuses each
//! conflict. A refused insert is wasted, and Postgres logs it. So this begins only after many links without a conflict.

use std::collections::HashSet;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::ports::link_store::{CreateOutcome, NewLink};
use crate::storage::new_links::{Existing, Inserts, keys_to_find, names_to_find};

/// Smaller batches always read first.
const LARGE_BATCH: usize = 128;
/// After so many links without a conflict, the next ones probably have none either.
pub(super) const LONG_STREAK: usize = 4096;

/// How many links in a row were read without finding anything.
#[derive(Debug, Default)]
pub(in crate::storage::postgres) struct Streak(AtomicUsize);

impl Streak {
    /// Takes note of what the read for a batch has found.
    pub(super) fn note(&self, batch: &[NewLink], found: &Existing) {
        if found.is_empty() {
            self.0.fetch_add(batch.len(), Relaxed);
        } else {
            self.0.store(0, Relaxed);
        }
    }

    /// The decision for a batch that can be inserted without a read.
    pub(super) fn assume_new<'a>(&self, batch: &'a [NewLink]) -> Option<(Vec<CreateOutcome>, Inserts<'a>)> {
        if batch.len() < LARGE_BATCH || self.0.load(Relaxed) < LONG_STREAK {
            return None;
        }
        let (outcomes, inserts) = Existing::default().decide(batch);
        let names: HashSet<&str> = inserts.aliases.iter().map(|(name, _)| name.as_str()).collect();
        let has_names = batch.iter().flat_map(names_to_find).all(|name| names.contains(name.as_str()));
        // A link that isn't created, or that depends on another one's key, looks up more keys than it inserts.
        let has_keys = batch.iter().flat_map(keys_to_find).count() == inserts.links.len();
        (has_names && has_keys).then_some((outcomes, inserts))
    }
}
