//! Allows only one read per link at a time, so that a popular link that has left the cache costs one read, and not one
//! for each visitor. The first request puts an empty cell into a map and fills it; later requests wait for that cell.
//!
//! A request that joins a read gets a result that may be older than the request itself. [`SharedRead::joined`] tells
//! the caller, which must decide whether that is good enough.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use parking_lot::Mutex;
use stint_idgen::Key;
use stint_model::links::link::Link;
use stint_model::ports::store_error::StoreError;
use tokio::sync::OnceCell;

use crate::links::caches::Tier;

/// The result of a read, and where the link was found.
pub(super) type Outcome = Result<Option<(Arc<Link>, Tier)>, StoreError>;

/// The reads in progress.
#[derive(Debug, Default)]
pub(super) struct SingleFlight {
    flights: Mutex<HashMap<Key, Arc<OnceCell<Outcome>>>>,
}

/// The result of a read. `joined` means that the read may have begun before this request arrived.
pub(super) struct SharedRead {
    pub(super) outcome: Outcome,
    pub(super) joined: bool,
}

/// A request that waits for a read. When the last one stops waiting, for any reason, the read is removed from the map.
struct Waiter<'a> {
    flights: &'a SingleFlight,
    key: Key,
    flight: Arc<OnceCell<Outcome>>,
}

impl SingleFlight {
    /// Runs `read`. If a read of the same link is in progress, waits for its result instead.
    pub(super) async fn read<F, R>(&self, key: Key, read: F) -> SharedRead
    where
        F: FnOnce() -> R,
        R: Future<Output = Outcome>,
    {
        let (waiter, joined) = self.join(key);
        // If the request that started the read is cancelled, the next one starts it again.
        let outcome = waiter.flight.get_or_init(read).await.clone();
        self.clear(key, &waiter.flight);
        SharedRead { outcome, joined }
    }

    fn join(&self, key: Key) -> (Waiter<'_>, bool) {
        let mut flights = self.flights.lock();
        let joined = flights.contains_key(&key);
        let flight = Arc::clone(flights.entry(key).or_default());
        (Waiter { flights: self, key, flight }, joined)
    }

    fn clear(&self, key: Key, flight: &Arc<OnceCell<Outcome>>) {
        let mut flights = self.flights.lock();
        if flights.get(&key).is_some_and(|current| Arc::ptr_eq(current, flight)) {
            flights.remove(&key);
        }
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        // Two references, by the map and this request, mean that no other request waits. (If one arrives at this
        // moment, it reads on its own.)
        if Arc::strong_count(&self.flight) == 2 {
            self.flights.clear(self.key, &self.flight);
        }
    }
}
