//! Limits the concurrent requests of a client. Refills get their slots in the order in which they ask.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

/// The most requests of a client at once. With hundreds, a busy machine reads answers too late, and loses numbers.
pub(crate) const SLOTS: usize = 16;
/// Of these, for namespaces that have received ranges. A node may have their IDs while all other requests hang.
const RESERVED_SLOTS: usize = 4;

pub(crate) struct Slots {
    all: Semaphore,
    /// A namespace without ranges first needs one of these.
    unreserved: Semaphore,
}

/// A refill's permission to send requests. Dropping it passes it on.
pub(crate) struct Slot<'a> {
    _permits: (Option<Permit<'a>>, Permit<'a>),
    /// The attempts that were made with it.
    pub(crate) uses: usize,
}

impl Slots {
    pub(crate) fn new() -> Self {
        Self { all: Semaphore::new(SLOTS), unreserved: Semaphore::new(SLOTS - RESERVED_SLOTS) }
    }

    /// Blocks until a slot is free.
    pub(crate) fn acquire(&self, has_ranges: bool) -> Slot<'_> {
        let unreserved = (!has_ranges).then(|| self.unreserved.acquire());
        Slot { _permits: (unreserved, self.all.acquire()), uses: 0 }
    }
}

struct Semaphore(Mutex<State>);

struct State {
    free: usize,
    /// The refills that wait, the oldest first. Setting a cell grants a permit.
    queue: VecDeque<Arc<OnceLock<()>>>,
}

struct Permit<'a>(&'a Semaphore);

impl Semaphore {
    fn new(free: usize) -> Self {
        Self(Mutex::new(State { free, queue: VecDeque::new() }))
    }

    fn acquire(&self) -> Permit<'_> {
        let mut state = self.lock();
        if state.free > 0 {
            state.free -= 1;
        } else {
            let granted = Arc::new(OnceLock::new());
            state.queue.push_back(Arc::clone(&granted));
            drop(state);
            granted.wait();
        }
        Permit(self)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        if let Some(granted) = state.queue.pop_front() {
            granted.get_or_init(|| ());
        } else {
            state.free += 1;
        }
    }
}
