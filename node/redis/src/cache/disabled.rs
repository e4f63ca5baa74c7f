//! The shared cache of a node without Redis: every lookup is a miss.

use std::sync::Arc;

use async_trait::async_trait;
use stint_idgen::Key;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::change_feed::FeedPosition;
use stint_model::links::ports::shared_cache::SharedCache;

/// A shared cache that is always empty.
#[derive(Clone, Copy, Debug)]
pub struct NoSharedCache;

#[async_trait]
impl SharedCache for NoSharedCache {
    async fn link(&self, _: Key) -> Option<Arc<Link>> {
        None
    }

    async fn alias(&self, _: &Alias) -> Option<Key> {
        None
    }

    fn put_link(&self, _: &Arc<Link>, _: FeedPosition) {}

    fn put_alias(&self, _: &Alias, _: Key, _: FeedPosition) {}

    async fn note_changes(&self, _: u32, _: &[(Key, i64)]) -> bool {
        true
    }

    fn announce(&self) {}

    fn needs_replay(&self) -> bool {
        false
    }

    async fn begin_replay(&self) -> bool {
        false
    }

    async fn finish_replay(&self, _: FeedPosition) -> bool {
        false
    }
}
