//! Counts the visits of links that have a limit, in batches. A count continues even if its request is cancelled.
//!
//! All visits first go into a common batch, which skips the links that another transaction has locked. The visits of
//! such a link then wait for its lock in a batch of their own, so a slow link delays no other link's visitors.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use stint_idgen::Key;
use stint_model::links::ports::link_store::{LinkStore, VisitOutcome};
use stint_model::ports::spawn::Spawn;
use stint_model::ports::store_error::StoreError;
use stint_tasks::batch::{BatchError, Batcher};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

/// How many batches may wait for a lock at once. Each holds a connection, so more could fill the pool.
const MAX_WAITING_BATCHES: usize = 2;
/// How long a batch waits to become one of those. Then its visits try the common batch again, because their link may be
/// free by now, while the others stay locked.
const SLOT_PATIENCE: Duration = Duration::from_millis(200);
/// How many visits the worker for locked links receives at a time. Further ones wait until it has.
const QUEUE_LENGTH: usize = 1024;

/// Sends visits to the workers that count them.
#[derive(Debug)]
pub struct CountVisits {
    common: Batcher<Key, VisitOutcome>,
    locked: mpsc::Sender<Waiting>,
    patience: Duration,
}

/// A visit of a locked link.
struct Waiting {
    key: Key,
    deadline: Instant,
    reply: oneshot::Sender<Result<VisitOutcome, StoreError>>,
}

impl CountVisits {
    /// Starts the workers. A visit waits for a locked link for most of the `request_timeout`. The rest is for the commit,
    /// so that no visit is used up for a visitor who gets an error.
    pub fn start(store: Arc<dyn LinkStore>, request_timeout: Duration, spawn: &dyn Spawn) -> Self {
        let (locked, queue) = mpsc::channel(QUEUE_LENGTH);
        spawn.spawn("locked visit counter", Box::pin(count_locked(Arc::clone(&store), queue, spawn.stopping())));
        let (common, worker) = Batcher::new(spawn.stopping(), 1, move |keys| {
            let store = Arc::clone(&store);
            async move { store.count_visits(keys).await }
        });
        spawn.spawn("visit counter", Box::pin(worker));
        Self { common, locked, patience: request_timeout * 4 / 5 }
    }

    /// Counts a visit. The outcome is [`VisitOutcome::Locked`] only if the link stays locked for too long.
    pub(crate) async fn count(&self, key: Key) -> Result<VisitOutcome, BatchError> {
        let deadline = Instant::now() + self.patience;
        loop {
            let mut outcome = self.common.submit(key).await?;
            if outcome == VisitOutcome::Locked {
                let (reply, answer) = oneshot::channel();
                self.locked.send(Waiting { key, deadline, reply }).await.map_err(|_| BatchError::Stopping)?;
                outcome = answer.await.map_err(|_| BatchError::Stopping)??;
            }
            if outcome != VisitOutcome::Locked || Instant::now() >= deadline {
                return Ok(outcome);
            }
        }
    }
}

/// Runs one batch at a time for each locked link. After `stop` is cancelled, it finishes the waiting visits and ends.
async fn count_locked(store: Arc<dyn LinkStore>, mut queue: mpsc::Receiver<Waiting>, stop: CancellationToken) {
    let slots = Semaphore::new(MAX_WAITING_BATCHES);
    let mut next: HashMap<Key, Vec<Waiting>> = HashMap::new();
    let (mut batches, mut active) = (FuturesUnordered::new(), HashSet::new());
    let (mut arrived, mut is_open) = (Vec::new(), true);
    while is_open || !batches.is_empty() {
        tokio::select! {
            count = queue.recv_many(&mut arrived, QUEUE_LENGTH), if is_open => is_open = count > 0,
            Some(key) = batches.next() => drop(active.remove(&key)),
            () = stop.cancelled(), if !queue.is_closed() => queue.close(),
        }
        for visit in arrived.drain(..) {
            next.entry(visit.key).or_default().push(visit);
        }
        for (key, batch) in next.extract_if(|key, _| active.insert(*key)) {
            batches.push(count_batch(&*store, &slots, key, batch));
        }
    }
    // A task that ends early counts as failed.
    stop.cancelled().await;
}

async fn count_batch(store: &dyn LinkStore, slots: &Semaphore, key: Key, mut batch: Vec<Waiting>) -> Key {
    let slot = timeout(SLOT_PATIENCE, slots.acquire()).await;
    // A visit isn't counted if the visitor has left, or is about to get an error.
    let now = Instant::now();
    for late in batch.extract_if(.., |visit| slot.is_err() || visit.deadline <= now || visit.reply.is_closed()) {
        let _ = late.reply.send(Ok(VisitOutcome::Locked));
    }
    if let Some(deadline) = batch.iter().map(|visit| visit.deadline).min() {
        let outcomes = store.count_locked_visits(key, batch.len(), deadline - now).await;
        for (index, visit) in batch.into_iter().enumerate() {
            let _ = visit.reply.send(outcomes.as_ref().map(|outcomes| outcomes[index]).map_err(Clone::clone));
        }
    }
    key
}
