//! What all namespaces of a client share: one view of the servers, and the slots that limit concurrent requests. Only a
//! missing answer counts against a server here. Refusals and pauses belong to the namespace that got them.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::hash::{BuildHasher as _, RandomState};
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use crate::http::{Failure, Http, Target};

/// The most requests of a client at once. With hundreds, a busy machine reads answers too late, and loses numbers.
pub(crate) const SLOTS: usize = 16;
/// How long a namespace skips a silent server that another one is asking.
const PROBE_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Cluster {
    pub(crate) http: Http,
    /// Shuffled to spread the load of many clients. Never empty. All other lists of servers have the same order.
    pub(crate) urls: Vec<String>,
    state: Mutex<State>,
}

struct State {
    servers: Vec<Health>,
    free_slots: usize,
    /// The refills that wait for a slot, the oldest first. Setting a cell grants the slot.
    queue: VecDeque<Arc<OnceLock<()>>>,
}

#[derive(Clone, Default)]
struct Health {
    requests_in_progress: usize,
    // When the newest request began that got IDs, that got any answer, and that got none.
    issued: Option<Instant>,
    answered: Option<Instant>,
    unanswered: Option<Instant>,
    must_reconnect: bool,
}

impl Health {
    /// If a later request was answered, then only one namespace was slow.
    fn is_silent(&self) -> bool {
        self.unanswered > self.answered
    }
}

impl Cluster {
    pub(crate) fn new(mut urls: Vec<String>, http: Http) -> Self {
        urls.sort_by_cached_key(|_| random());
        let state = State { servers: vec![Health::default(); urls.len()], free_slots: SLOTS, queue: VecDeque::new() };
        Self { http, urls, state: Mutex::new(state) }
    }

    /// Blocks until a slot is free.
    pub(crate) fn acquire_slot(&self) -> Slot<'_> {
        let mut state = self.lock();
        if state.free_slots > 0 {
            state.free_slots -= 1;
        } else {
            let granted = Arc::new(OnceLock::new());
            state.queue.push_back(Arc::clone(&granted));
            drop(state);
            granted.wait();
        }
        Slot { cluster: self, uses: 0 }
    }

    /// Returns the best server that is due for a namespace, with its index. [`record`](Self::record) must follow.
    pub(crate) fn choose(&self, due: &mut [Option<Instant>]) -> Option<(usize, Target<'_>)> {
        let servers = &mut self.lock().servers;
        let now = Instant::now();
        let any_answers = !servers.iter().all(Health::is_silent);
        for (server, due) in servers.iter().zip(&mut *due) {
            // One request at a time finds out whether a silent server is back. More could fill all slots.
            if any_answers && server.is_silent() && server.requests_in_progress > 0 {
                *due = Some(now + PROBE_PAUSE).max(*due);
            }
        }
        // A server that has half of the slots may have just frozen, so the other half goes elsewhere.
        let is_busy = |server: &Health| server.requests_in_progress >= SLOTS / 2;
        let ready = servers.iter_mut().enumerate().filter(|(index, _)| due[*index] <= Some(now));
        let (index, best) = ready
            .min_by_key(|(index, server)| (due[*index], server.is_silent(), is_busy(server), Reverse(server.issued)))?;
        best.requests_in_progress += 1;
        Some((index, Target { url: &self.urls[index], must_reconnect: mem::take(&mut best.must_reconnect) }))
    }

    pub(crate) fn record(&self, index: usize, began: Instant, failure: Option<&Failure>) {
        let server = &mut self.lock().servers[index];
        server.requests_in_progress -= 1;
        if matches!(failure, Some(Failure::NoAnswer(_))) {
            server.unanswered = server.unanswered.max(Some(began));
        } else {
            server.answered = server.answered.max(Some(began));
        }
        if failure.is_none() {
            server.issued = server.issued.max(Some(began));
        }
    }

    /// Makes the next request to this server close the idle connections, so that a load balancer can choose another
    /// node.
    pub(crate) fn disconnect(&self, index: usize) {
        self.lock().servers[index].must_reconnect = true;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A refill's permission to send requests. Dropping it passes it on.
pub(crate) struct Slot<'a> {
    cluster: &'a Cluster,
    /// The attempts that were made with it.
    pub(crate) uses: usize,
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut state = self.cluster.lock();
        if let Some(granted) = state.queue.pop_front() {
            granted.get_or_init(|| ());
        } else {
            state.free_slots += 1;
        }
    }
}

/// A random number from the hash keys of a new `RandomState`, which is random enough to spread load.
pub(crate) fn random() -> u64 {
    RandomState::new().hash_one(())
}
