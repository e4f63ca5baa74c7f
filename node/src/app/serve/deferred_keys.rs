//! Link keys for a node that is still checking its database. Until the checks have passed, no key is issued.

use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use stint_idgen::Key;
use stint_model::ids::ports::id_source::{IdError, KeySource};
use stint_model::ports::store_error::StoreError;

/// A source of link keys that is set once the checks have passed.
#[derive(Debug, Default)]
pub(super) struct DeferredKeys {
    source: OnceLock<Arc<dyn KeySource>>,
}

#[derive(Debug, thiserror::Error)]
#[error("the database has not been checked yet; see /readyz")]
struct NotChecked;

impl DeferredKeys {
    pub(super) fn has_source(&self) -> bool {
        self.source.get().is_some()
    }

    /// From now on, keys come from `source`.
    pub(super) fn set_source(&self, source: Arc<dyn KeySource>) {
        // The checks pass only once, so no source is set yet.
        let _ = self.source.set(source);
    }
}

#[async_trait]
impl KeySource for DeferredKeys {
    async fn next_key(&self) -> Result<Key, IdError> {
        let Some(source) = self.source.get() else {
            let source = Arc::new(NotChecked);
            return Err(IdError::Fence(StoreError::Unavailable { operation: "issue a link key", source }));
        };
        source.next_key().await
    }
}
