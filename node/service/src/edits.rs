//! Writes edits of links to the store and to the caches.

use std::sync::Arc;

use stint_idgen::Key;
use stint_model::domain::link::Link;
use stint_model::ports::link_store::{Edit, EditRefusal, Editor, LinkStore, StoreError};
use stint_model::ports::spawn::Spawn;
use stint_tasks::batch::{BatchError, Batcher};
use stint_tasks::shares::{Shares, Sizes};

use super::tiers::Tiers;

/// The result of an edit: the link's newest version, or why the edit changed nothing.
type Edited = Result<Result<Arc<Link>, EditRefusal>, StoreError>;

/// The queue of edits.
#[derive(Debug)]
pub struct Edits {
    queue: Batcher<(Editor, Key, Edit), Edited>,
    /// Limits the queued edits per owner, because each edit is a transaction of its own. Further edits wait.
    shares: Shares,
}

impl Edits {
    /// Starts the worker.
    pub fn start(store: Arc<dyn LinkStore>, tiers: Tiers, spawn: &dyn Spawn) -> Self {
        let (queue, worker) = Batcher::new(spawn.stopping(), 1, move |edits| {
            let (store, tiers) = (Arc::clone(&store), tiers.clone());
            async move { Ok(make_edits(&*store, &tiers, edits).await) }
        });
        spawn.spawn("link editor", Box::pin(worker));
        Self { queue, shares: Shares::new("changes", Sizes { total: 64, owner: 8, strangers: 8, stranger: 8 }) }
    }

    /// Edits a link. Waits first if the owner's share of the queue is full.
    pub(crate) async fn make(
        &self,
        by: Editor,
        link: &Link,
        edit: Edit,
    ) -> Result<Result<Arc<Link>, EditRefusal>, BatchError> {
        let _permit = self.shares.take(link.owner.into(), 1).await;
        Ok(self.queue.submit((by, link.key, edit)).await??)
    }
}

/// Makes edits one after the other, and updates the caches after each. This runs in its own worker, so that the caches
/// are updated even if the caller stops waiting after the commit.
pub(crate) async fn make_edits(store: &dyn LinkStore, tiers: &Tiers, edits: Vec<(Editor, Key, Edit)>) -> Vec<Edited> {
    let as_of = tiers.position();
    let mut outcomes = Vec::with_capacity(edits.len());
    let mut noted = Vec::new();
    for (by, key, edit) in edits {
        let edited = store.edit_as(by, key, edit).await.map(|edited| edited.map(Arc::new));
        // After an error, the edit may have been made or not. Read the link, so that the cache has the current version.
        let newest = match &edited {
            Ok(link) => link.clone().ok(),
            Err(_) => store.find(key).await.unwrap_or_default().map(Arc::new),
        };
        if let Some(link) = newest {
            tiers.local().note_change(&link);
            noted.push(link);
        }
        outcomes.push(edited);
    }
    tiers.note_changes(&noted, as_of).await;
    outcomes
}
