//! Lets the rows of a bulk request that want the same name take turns, so that the first one gets it. Otherwise, they
//! could be in two batches that the database commits in either order.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use tokio::sync::{Mutex, OwnedMutexGuard};

/// Above this many names, those that no row waits for are forgotten.
const REMEMBERED: usize = 4096;

#[derive(Default)]
pub(super) struct Turns(parking_lot::Mutex<HashMap<String, Weak<Mutex<()>>>>);

impl Turns {
    /// Waits until the earlier rows with this name, in any letter case, have dropped their guards.
    pub(super) async fn take(&self, name: &str) -> OwnedMutexGuard<()> {
        // Without its budget, Tokio would make some rows yield before they have queued, and later ones could pass.
        tokio::task::unconstrained(self.lock_of(name).lock_owned()).await
    }

    fn lock_of(&self, name: &str) -> Arc<Mutex<()>> {
        let mut names = self.0.lock();
        if names.len() >= REMEMBERED {
            names.retain(|_, lock| lock.strong_count() > 0);
        }
        let known = names.entry(name.to_lowercase()).or_default();
        let lock = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&lock);
        lock
    }
}
