//! Writes edits of links to the store and to the caches.
//!
//! Edits of different links can overlap. Edits of one link run in the order of their arrival. A worker runs them all,
//! so that the caches are updated even if the caller stops waiting after the commit.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use stint_idgen::Key;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{Edit, EditRefusal, Editor, LinkStore};
use stint_model::ports::spawn::Spawn;
use stint_model::ports::store_error::StoreError;
use stint_tasks::batch::BatchError;
use stint_tasks::shares::{Shares, Sizes};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::caches::{AsOf, Tiers};

/// How many edits may be queued or running. Further edits wait.
const SHARES: Sizes = Sizes { total: 64, owner: 8, strangers: 8, stranger: 8 };

/// The result of an edit: the link's newest version, or why the edit changed nothing.
type Edited = Result<Result<Arc<Link>, EditRefusal>, StoreError>;

/// The queue of edits.
#[derive(Debug)]
pub struct Edits {
    queue: mpsc::Sender<QueuedEdit>,
    /// Limits the queued edits per owner, because each edit is a transaction of its own.
    shares: Shares,
}

struct QueuedEdit {
    by: Editor,
    key: Key,
    edit: Edit,
    reply: oneshot::Sender<Edited>,
}

/// An edit whose transaction has ended, and which the shared cache doesn't know yet.
struct StoredEdit {
    key: Key,
    edited: Edited,
    /// The version for the caches, which includes all changes up to `as_of`.
    newest: Option<Arc<Link>>,
    as_of: AsOf,
    reply: oneshot::Sender<Edited>,
}

struct Worker {
    store: Arc<dyn LinkStore>,
    tiers: Tiers,
    max_concurrent: usize,
}

impl Edits {
    /// Starts the worker, which runs up to `max_concurrent` transactions at the same time.
    pub fn start(store: Arc<dyn LinkStore>, tiers: Tiers, max_concurrent: usize, spawn: &dyn Spawn) -> Self {
        let (queue, arrivals) = mpsc::channel(SHARES.total as usize);
        let worker = Worker { store, tiers, max_concurrent };
        spawn.spawn("link editor", Box::pin(worker.run(arrivals, spawn.stopping())));
        Self { queue, shares: Shares::new("changes", SHARES) }
    }

    /// Edits a link. Waits first if the owner's share of the queue is full.
    pub(crate) async fn make(
        &self,
        by: Editor,
        link: &Link,
        edit: Edit,
    ) -> Result<Result<Arc<Link>, EditRefusal>, BatchError> {
        let _permit = self.shares.take(link.owner.into(), 1).await;
        let (reply, edited) = oneshot::channel();
        self.queue.send(QueuedEdit { by, key: link.key, edit, reply }).await.map_err(|_| BatchError::Stopping)?;
        Ok(edited.await.map_err(|_| BatchError::Stopping)??)
    }
}

impl Worker {
    /// After `stop` is cancelled, finishes the queued edits and ends.
    async fn run(self, mut arrivals: mpsc::Receiver<QueuedEdit>, stop: CancellationToken) {
        let mut waiting = VecDeque::<QueuedEdit>::new();
        let mut busy_links = HashSet::new();
        let mut storing = FuturesUnordered::new();
        let mut sharing = FuturesUnordered::new();
        loop {
            // An edit whose caller has gone doesn't begin. So the shares also limit the length of `waiting`.
            waiting.retain(|queued| !queued.reply.is_closed());
            while storing.len() < self.max_concurrent
                && let Some(position) = waiting.iter().position(|queued| !busy_links.contains(&queued.key))
                && let Some(next) = waiting.remove(position)
            {
                busy_links.insert(next.key);
                storing.push(self.store(next));
            }
            tokio::select! {
                Some(queued) = arrivals.recv() => waiting.push_back(queued),
                Some(stored) = storing.next() => {
                    busy_links.remove(&stored.key);
                    sharing.push(self.share(stored));
                }
                Some(()) = sharing.next() => {}
                () = stop.cancelled(), if !arrivals.is_closed() => arrivals.close(),
                // Even if all senders are gone, wait for `stop`: a task that ends early counts as failed.
                else => return stop.cancelled().await,
            }
        }
    }

    /// Runs the transaction, and updates the cache in this node's memory.
    async fn store(&self, QueuedEdit { by, key, edit, reply }: QueuedEdit) -> StoredEdit {
        let as_of = self.tiers.as_of();
        let edited = self.store.edit_as(by, key, edit).await.map(|edited| edited.map(Arc::new));
        // After an error, the edit may have been made or not. Read the link, so that the cache has the current version.
        let newest = match &edited {
            Ok(link) => link.clone().ok(),
            Err(_) => self.store.find(key).await.unwrap_or_default().map(Arc::new),
        };
        if let Some(link) = &newest {
            self.tiers.note_change(link, as_of);
        }
        StoredEdit { key, edited, newest, as_of, reply }
    }

    /// Updates the shared cache, and answers the caller. The next transaction doesn't wait for this.
    async fn share(&self, stored: StoredEdit) {
        if let Some(link) = &stored.newest {
            self.tiers.share_change(link, stored.as_of).await;
        }
        drop(stored.reply.send(stored.edited));
    }
}
