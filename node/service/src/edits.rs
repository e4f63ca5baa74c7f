//! Writes edits of links to the store and to the caches.

use std::sync::Arc;

use stint_idgen::Key;

use super::tiers::Tiers;
use crate::domain::link::Link;
use crate::ports::link_store::{Edit, EditRefusal, Editor, LinkStore, StoreError};

/// The result of an edit: the link's newest version, or why the edit changed nothing.
pub type Edited = Result<Result<Arc<Link>, EditRefusal>, StoreError>;

/// Makes edits one after the other, and updates the caches after each. This runs in its own worker, so that the caches
/// are updated even if the caller stops waiting after the commit.
///
/// # Errors
/// Never for all edits together. Each edit has its own result.
pub async fn make_edits(
    store: &dyn LinkStore,
    tiers: &Tiers,
    edits: Vec<(Editor, Key, Edit)>,
) -> Result<Vec<Edited>, StoreError> {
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
    Ok(outcomes)
}
