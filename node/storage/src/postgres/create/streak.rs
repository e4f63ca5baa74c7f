//! Decides whether a batch skips the read before its insert, which takes a quarter of the database's time.
//!
//! Plain links skip it, unless the last read found something. For others, that is safe if the batch inserts everything
//! that the read would look up, because a unique index then refuses each conflict. A refused insert is wasted, and
//! Postgres logs it. So this begins only after many links without a conflict, as in a large import.

use std::collections::HashSet;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use stint_model::links::ports::link_store::{CreateOutcome, NewLink};

use super::plain::is_plain;
use crate::new_links::{Existing, Inserts, keys_to_find, names_to_find};

/// The minimum size of a batch that skips the read for conflicts even if its links have aliases, idempotency keys or
/// imported clicks.
const LARGE_BATCH: usize = 128;
/// After this many consecutive links without a conflict, large batches skip the read for conflicts.
pub(super) const LONG_STREAK: usize = 4096;

/// The number of consecutive new links for which the read before the insert found no conflict.
#[derive(Debug)]
pub(in crate::postgres) struct Streak(AtomicUsize);

/// How a batch is created.
pub(super) enum Plan<'a> {
    ReadFirst,
    /// Skip the read for conflicts. The insert does nothing if a target already has a link.
    Plain,
    /// Skip the read for conflicts. A unique index fails the insert if there is a conflict.
    AssumeNew(Vec<CreateOutcome>, Inserts<'a>),
}

impl Default for Streak {
    /// Starts at 1, because 0 means that the last read found a conflict.
    fn default() -> Self {
        Self(1.into())
    }
}

impl Streak {
    /// Extends the streak if the read for `batch` found no conflict, and resets it otherwise.
    pub(super) fn note(&self, batch: &[NewLink], found: &Existing) {
        if found.is_empty() {
            self.0.fetch_add(batch.len(), Relaxed);
        } else {
            self.0.store(0, Relaxed);
        }
    }

    /// Decides whether the first attempt to create `batch` can skip the read for conflicts.
    pub(super) fn plan<'a>(&self, batch: &'a [NewLink]) -> Plan<'a> {
        let length = self.0.load(Relaxed);
        if length > 0 && batch.iter().all(is_plain) {
            return Plan::Plain;
        }
        if batch.len() < LARGE_BATCH || length < LONG_STREAK {
            return Plan::ReadFirst;
        }
        let (outcomes, inserts) = Existing::default().decide(batch);
        let names: HashSet<&str> = inserts.aliases.iter().map(|(name, _)| name.as_str()).collect();
        let has_names = batch.iter().flat_map(names_to_find).all(|name| names.contains(name.as_str()));
        // The unique index only checks inserted link keys. If a link isn't created, or depends on another link's key,
        // there are more keys to check, and the read is needed.
        let has_keys = batch.iter().flat_map(keys_to_find).count() == inserts.links.len();
        if has_names && has_keys { Plan::AssumeNew(outcomes, inserts) } else { Plan::ReadFirst }
    }
}
