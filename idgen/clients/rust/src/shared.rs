//! The state that callers share with a namespace's background threads. Callers take IDs and start refills. Nobody holds
//! the lock during a request, or while waking or dropping a waker, which runs other people's code.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant};
use std::{future, mem, thread};

use crate::Status;
use crate::error::{Error, Problem};
use crate::stock::{Range, Stock};

/// How long a refusal is cached. Meanwhile, calls that find no ID fail without another request.
const REFUSAL_LASTS: Duration = Duration::from_secs(1);

pub(crate) struct Shared {
    patience: Duration,
    state: Mutex<State>,
    /// Locked by the background thread of the current refill.
    refill: Mutex<Fill>,
    /// Notified of everything that the refill thread or the timer thread may wait for.
    changed: Condvar,
}

/// Requests this many IDs, and delivers the answer.
type Fill = Box<dyn FnMut(&Shared, u64) + Send>;

struct State {
    stock: Stock,
    /// How many IDs the current refill requests. `None` if no refill is running.
    order: Option<u64>,
    /// The last refusal, and its time.
    refusal: Option<(Problem, Instant)>,
    /// Each server's last error since IDs last arrived.
    failures: Vec<String>,
    /// The calls that sleep until there is an ID for them. Each blocking one has its own condition variable, so that it
    /// can be woken alone.
    calls: BTreeMap<Ticket, Option<Arc<Condvar>>>,
    /// For namespaces whose IDs can't be reserved: the ID fetched for each waiting call, until the call picks it up.
    /// Each ID was requested after its call began.
    served: BTreeMap<Ticket, i64>,
    /// The async calls that wait.
    waiting: BTreeMap<Ticket, Waker>,
    tickets: u64,
    /// Whether a thread watches the deadlines of the async calls.
    has_timer: bool,
    is_closed: bool,
}

/// Identifies a waiting call: its deadline, and a sequence number to break ties.
pub(crate) type Ticket = (Instant, u64);

impl State {
    fn recent_refusal(&self) -> Option<&Problem> {
        self.refusal.as_ref().filter(|(_, time)| time.elapsed() < REFUSAL_LASTS).map(|(problem, _)| problem)
    }

    /// Takes a call out of the queue, and wakes it if it blocks. The waker of an async one is returned instead.
    fn dequeue(&mut self, ticket: Ticket) -> Option<Waker> {
        if let Some(woken) = self.calls.remove(&ticket)? {
            woken.notify_one();
        }
        self.waiting.remove(&ticket)
    }
}

/// The methods that callers of the client use.
impl Shared {
    pub(crate) fn new(stock: Stock, refill: Fill, patience: Duration) -> Self {
        let (failures, calls, served, waiting) = Default::default();
        let state = State {
            stock,
            order: None,
            refusal: None,
            failures,
            calls,
            served,
            waiting,
            tickets: 0,
            has_timer: false,
            is_closed: false,
        };
        Self { patience, state: Mutex::new(state), refill: Mutex::new(refill), changed: Condvar::new() }
    }

    pub(crate) fn next(self: &Arc<Self>) -> Result<i64, Error> {
        let mut state = self.lock();
        if let Some(result) = self.take(&mut state, None) {
            return result;
        }
        let woken = Arc::new(Condvar::new());
        let ticket @ (deadline, _) = self.new_ticket(&mut state);
        loop {
            state.calls.insert(ticket, Some(Arc::clone(&woken)));
            state = wait(&woken, state, Some(deadline));
            if let Some(result) = self.take(&mut state, Some(ticket)) {
                state.calls.remove(&ticket);
                return result;
            }
        }
    }

    pub(crate) async fn next_async(self: &Arc<Self>) -> Result<i64, Error> {
        let mut call = AsyncCall { shared: self, ticket: None, is_done: false };
        future::poll_fn(|context| call.poll(context.waker())).await
    }

    pub(crate) fn status(&self) -> Status {
        let mut state = self.lock();
        let refusal = state.refusal.as_ref().map(|(problem, _)| problem.to_string());
        let failure = Some(state.failures.join("; ")).filter(|failures| !failures.is_empty()).or(refusal);
        Status { left: if state.is_closed { 0 } else { state.stock.left() }, failure }
    }

    pub(crate) fn close(&self) {
        let mut state = self.lock();
        state.is_closed = true;
        self.wake_all(state);
    }

    fn new_ticket(&self, state: &mut State) -> Ticket {
        state.tickets += 1;
        (Instant::now() + self.patience, state.tickets)
    }

    /// Returns the result of a call, or nothing if it must wait. A call gets its ticket when it first waits.
    fn take(self: &Arc<Self>, state: &mut State, ticket: Option<Ticket>) -> Option<Result<i64, Error>> {
        if let Some(id) = ticket.and_then(|ticket| state.served.remove(&ticket)) {
            return Some(Ok(id));
        }
        if state.is_closed {
            return Some(Err(Error::Closed));
        }
        let id = state.stock.take();
        if state.order.is_none()
            && state.stock.is_low()
            && state.recent_refusal().is_none()
            && let Some(count) = state.stock.order(false)
        {
            if let Err(error) = self.spawn("stint-ids", move |shared| shared.fill(count)) {
                state.failures = vec![error.to_string()];
                return Some(id.ok_or(error));
            }
            (state.order, state.refusal) = (Some(count), None);
        }
        if let Some(id) = id {
            return Some(Ok(id));
        }
        // While a refusal is cached, no refill is running, so fail instead of waiting.
        if let Some((problem, _)) = &state.refusal {
            return Some(Err(Error::Refused(problem.clone())));
        }
        let is_late = ticket.is_some_and(|(deadline, _)| deadline <= Instant::now());
        is_late.then(|| Err(Error::Unavailable { patience: self.patience, failures: state.failures.clone() }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wake_all(&self, mut state: MutexGuard<'_, State>) {
        let waiting = mem::take(&mut state.waiting);
        state.calls.values().flatten().for_each(|woken| woken.notify_one());
        drop(state);
        self.changed.notify_all();
        waiting.into_values().for_each(Waker::wake);
    }
}

/// Releases the lock until `woken` is notified, or at most until the deadline.
fn wait<'a>(woken: &Condvar, state: MutexGuard<'a, State>, deadline: Option<Instant>) -> MutexGuard<'a, State> {
    match deadline.map(|deadline| deadline.saturating_duration_since(Instant::now())) {
        Some(time) => woken.wait_timeout(state, time).unwrap_or_else(PoisonError::into_inner).0,
        None => woken.wait(state).unwrap_or_else(PoisonError::into_inner),
    }
}

/// The methods for the refill thread and the timer thread.
impl Shared {
    fn spawn(self: &Arc<Self>, name: &str, work: impl FnOnce(&Self) + Send + 'static) -> Result<(), Error> {
        let shared = Arc::clone(self);
        let started = thread::Builder::new().name(name.to_owned()).spawn(move || work(&shared));
        started.map(drop).map_err(|error| Error::Setup(format!("a thread can't be started: {error}")))
    }

    fn fill(&self, count: u64) {
        self.refill.lock().unwrap_or_else(PoisonError::into_inner)(self, count);
    }

    /// Waits until this time, if there is one. Returns nothing if the client is closed.
    pub(crate) fn pause(&self, until: Option<Instant>) -> Option<()> {
        let mut state = self.lock();
        while until.is_some_and(|until| Instant::now() < until) && !state.is_closed {
            state = wait(&self.changed, state, until);
        }
        (!state.is_closed).then_some(())
    }

    pub(crate) fn has_calls(&self) -> bool {
        !self.lock().calls.is_empty()
    }

    /// Whether no call needs the refill. Without patience, no call ever waits, so only a refill that goes on can
    /// succeed.
    pub(crate) fn may_rest(&self) -> bool {
        !self.patience.is_zero() && !self.has_calls()
    }

    /// Leaves out calls in the last tenth of their patience. Their numbers would probably arrive too late, and be lost.
    pub(crate) fn oldest_calls(&self, most: u64) -> Vec<Ticket> {
        let earliest = (Instant::now() + self.patience / 10, 0);
        let most = usize::try_from(most).unwrap_or(usize::MAX);
        self.lock().calls.range(earliest..).take(most).map(|(ticket, _)| *ticket).collect()
    }

    /// Gives each call the ID that was requested for it, and wakes it. If the call has given up, nobody gets that ID.
    pub(crate) fn serve(&self, calls: &[Ticket], singles: &[Range]) {
        let mut state = self.lock();
        state.failures.clear();
        let mut wakers = Vec::new();
        for (ticket, single) in calls.iter().zip(singles) {
            if state.calls.contains_key(ticket) {
                state.served.insert(*ticket, single.first());
                wakers.extend(state.dequeue(*ticket));
            }
        }
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// See [`Stock::economize`].
    pub(crate) fn economize(&self) {
        self.lock().stock.economize();
    }

    pub(crate) fn report(&self, failures: Vec<String>) {
        self.lock().failures = failures;
    }

    /// Ends the refill with the answer to its last request, which was for `count` IDs, and wakes one call for each ID.
    /// Such a call takes its ID itself, so that a cancelled one takes none. If other calls stay asleep, this returns the
    /// count of the next refill, which must follow, because the woken calls may never run.
    pub(crate) fn deliver(&self, count: u64, answer: Result<Vec<Range>, Problem>) -> Option<u64> {
        let mut state = self.lock();
        state.refusal = answer.as_ref().err().map(|problem| (problem.clone(), Instant::now()));
        let ranges = answer.unwrap_or_default();
        let received = usize::try_from(ranges.iter().map(Range::len).sum::<u64>()).unwrap_or(usize::MAX);
        // Otherwise, a call that is just giving up still needs the failures.
        if received > 0 {
            state.failures.clear();
        }
        state.stock.add(count, ranges);
        state.order = None;
        if state.refusal.is_some() {
            self.wake_all(state);
            return None;
        }
        let oldest: Vec<_> = state.calls.keys().take(received).copied().collect();
        let wakers: Vec<_> = oldest.into_iter().filter_map(|ticket| state.dequeue(ticket)).collect();
        if !state.calls.is_empty() {
            state.order = state.stock.order(true);
        }
        let next = state.order;
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
        next
    }

    /// The timer thread, which runs while async calls wait. The standard library has no async timer, and the refill
    /// thread may hang in a request beyond their deadlines.
    fn wake_calls_at_their_deadlines(&self) {
        let mut state = self.lock();
        while let Some((&(deadline, _), _)) = state.waiting.first_key_value() {
            if Instant::now() < deadline {
                state = wait(&self.changed, state, Some(deadline));
            } else if let Some((_, waker)) = state.waiting.pop_first() {
                drop(state);
                waker.wake();
                state = self.lock();
            }
        }
        state.has_timer = false;
    }
}

/// A call of `next_async`. If it is cancelled, it leaves the list of waiting calls.
struct AsyncCall<'a> {
    shared: &'a Arc<Shared>,
    ticket: Option<Ticket>,
    is_done: bool,
}

impl AsyncCall<'_> {
    fn poll(&mut self, waker: &Waker) -> Poll<Result<i64, Error>> {
        let shared = self.shared;
        let mut state = shared.lock();
        if let Some(result) = shared.take(&mut state, self.ticket) {
            self.is_done = true;
            return Poll::Ready(result);
        }
        if !state.has_timer {
            shared.spawn("stint-ids-timer", Shared::wake_calls_at_their_deadlines)?;
            state.has_timer = true;
        }
        let ticket = *self.ticket.get_or_insert_with(|| shared.new_ticket(&mut state));
        state.calls.insert(ticket, None);
        let replaced = state.waiting.insert(ticket, waker.clone());
        if state.waiting.first_key_value().is_some_and(|(first, _)| *first == ticket) {
            shared.changed.notify_all(); // Tell the thread that times out async calls about this deadline.
        }
        drop(state);
        drop(replaced);
        Poll::Pending
    }
}

impl Drop for AsyncCall<'_> {
    fn drop(&mut self) {
        let Some(ticket) = self.ticket else { return };
        let mut state = self.shared.lock();
        state.calls.remove(&ticket);
        state.served.remove(&ticket);
        let waker = state.waiting.remove(&ticket);
        // This call may have been woken for an ID, which the next one can have.
        let leaves_id = !self.is_done && state.stock.left() > 0;
        let next = if leaves_id { state.calls.keys().next().copied() } else { None };
        let next = next.and_then(|ticket| state.dequeue(ticket));
        drop(state);
        drop(waker);
        next.into_iter().for_each(Waker::wake);
    }
}
