//! What all namespaces of a client share: one view of the servers, and the slots that limit concurrent requests. Only a
//! missing answer counts against a server here. Refusals and pauses belong to the namespace that got them.

use std::cmp::Reverse;
use std::hash::{BuildHasher as _, RandomState};
use std::mem;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::http::{Failure, Http, Target};
use crate::slots::{SLOTS, Slots};

/// How long a namespace skips a silent server that another one is asking.
const PROBE_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Cluster {
    pub(crate) http: Http,
    /// Shuffled to spread the load of many clients. Never empty. All other lists of servers have the same order.
    pub(crate) urls: Vec<String>,
    pub(crate) slots: Slots,
    servers: Mutex<Vec<Health>>,
}

#[derive(Clone, Default)]
struct Health {
    /// Those of namespaces that have received no ranges, and those of the others.
    requests_in_progress: [usize; 2],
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
        let servers = Mutex::new(vec![Health::default(); urls.len()]);
        Self { http, urls, slots: Slots::new(), servers }
    }

    /// Returns the best server that is due for a namespace, with its index. [`record`](Self::record) must follow.
    pub(crate) fn choose(&self, due: &mut [Option<Instant>], has_ranges: bool) -> Option<(usize, Target<'_>)> {
        let mut servers = self.lock();
        let now = Instant::now();
        let any_answers = !servers.iter().all(Health::is_silent);
        for (server, due) in servers.iter().zip(&mut *due) {
            // One request of each kind finds out whether a silent server is back. More could fill all slots.
            if any_answers && server.is_silent() && server.requests_in_progress[usize::from(has_ranges)] > 0 {
                *due = Some(now + PROBE_PAUSE).max(*due);
            }
        }
        // A server that has half of the slots may have just frozen, so the other half goes elsewhere.
        let is_busy = |server: &Health| server.requests_in_progress.iter().sum::<usize>() >= SLOTS / 2;
        let ready = servers.iter_mut().enumerate().filter(|(index, _)| due[*index] <= Some(now));
        let (index, best) = ready
            .min_by_key(|(index, server)| (due[*index], server.is_silent(), is_busy(server), Reverse(server.issued)))?;
        best.requests_in_progress[usize::from(has_ranges)] += 1;
        Some((index, Target { url: &self.urls[index], must_reconnect: mem::take(&mut best.must_reconnect) }))
    }

    /// Whether a refill has asked for long enough, or needn't begin. It can leave silent servers to the requests in
    /// progress. Otherwise, each of thousands of tenants would queue for timeouts of its own.
    pub(crate) fn is_outage(&self, untried: &[usize], is_pause_long: bool) -> bool {
        let servers = self.lock();
        let has_requests = servers.iter().any(|server| server.requests_in_progress != [0, 0]);
        let are_left_to_others = has_requests && untried.iter().all(|&index| servers[index].is_silent());
        if untried.len() == servers.len() {
            return are_left_to_others;
        }
        is_pause_long && (untried.is_empty() || are_left_to_others)
    }

    pub(crate) fn record(&self, index: usize, has_ranges: bool, began: Instant, failure: Option<&Failure>) {
        let server = &mut self.lock()[index];
        server.requests_in_progress[usize::from(has_ranges)] -= 1;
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
        self.lock()[index].must_reconnect = true;
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Health>> {
        self.servers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A random number from the hash keys of a new `RandomState`, which is random enough to spread load.
pub(crate) fn random() -> u64 {
    RandomState::new().hash_one(())
}
