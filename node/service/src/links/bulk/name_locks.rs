//! Serializes the rows of a bulk request that want the same name, so that the first row gets it. Otherwise, they could
//! be in two batches that the database commits in either order.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Weak};

use futures_util::future::join_all;
use tokio::sync::{Mutex, OwnedMutexGuard};

/// Unused locks are pruned after at least this many new names.
const REMEMBERED: usize = 4096;

#[derive(Default)]
pub(super) struct NameLocks(parking_lot::Mutex<Names>);

#[derive(Default)]
struct Names {
    locks: HashMap<String, Weak<Mutex<()>>>,
    /// The size of `locks` after the last pruning.
    kept: usize,
}

impl NameLocks {
    /// Waits until the earlier rows with any of these names, in any letter case, have dropped their guards.
    ///
    /// A row queues for all its names at once. So it only ever waits for earlier rows, and there is no deadlock.
    pub(super) async fn take(&self, names: Vec<&str>) -> Vec<OwnedMutexGuard<()>> {
        let names: BTreeSet<String> = names.into_iter().map(str::to_lowercase).collect();
        let locks: Vec<_> = names.into_iter().map(|name| self.0.lock().lock_of(name).lock_owned()).collect();
        // Tokio's cooperative budget would make some rows yield before they have queued, and later rows could overtake.
        tokio::task::unconstrained(join_all(locks)).await
    }
}

impl Names {
    fn lock_of(&mut self, name: String) -> Arc<Mutex<()>> {
        if self.locks.len() >= 2 * self.kept + REMEMBERED {
            self.locks.retain(|_, lock| lock.strong_count() > 0);
            self.kept = self.locks.len();
        }
        let known = self.locks.entry(name).or_default();
        let lock = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&lock);
        lock
    }
}
