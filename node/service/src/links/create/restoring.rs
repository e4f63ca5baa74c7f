//! Support for restored links and additional names: link keys that can't collide with generated codes, and a lookup of
//! teams by name.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quick_cache::sync::Cache;
use stint_idgen::{Key, Lane};
use stint_model::access::OwnerId;
use stint_model::access::ports::people_store::PeopleStore;
use stint_model::ports::entropy::Entropy;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;

/// Link keys for additional and restored names that aren't valid codes.
///
/// **Invariant: such a name never takes a generated code.** A new deployment with the old code key generates the old
/// codes again, and a later row of an export may own each of them. So these keys come from the lane that no source of
/// IDs uses. Each process starts at a random position among the lane's 2·10^17 keys, and the store refuses a key that
/// is taken.
#[derive(Debug)]
pub struct SpareKeys(AtomicU64);

impl SpareKeys {
    pub fn new(entropy: &dyn Entropy) -> Self {
        let mut bytes = [0; 8];
        entropy.fill(&mut bytes);
        Self(u64::from_be_bytes(bytes).into())
    }

    pub(super) fn next(&self) -> Key {
        let counter = self.0.fetch_add(1, Ordering::Relaxed) % Lane::CAPACITY;
        Lane::Reserved.key(counter).expect("the counter is below the lane's capacity")
    }
}

/// Looks up teams by name, and caches each for a second, so that the rows of an import share one read.
#[derive(Debug)]
pub struct TeamsByName {
    store: Arc<dyn PeopleStore>,
    found: Cache<(String, u64), OwnerId>,
    /// Serializes the lookups. One request can name a thousand teams, and must not take all database connections.
    one_at_a_time: tokio::sync::Mutex<()>,
}

impl TeamsByName {
    pub fn new(store: Arc<dyn PeopleStore>) -> Self {
        Self { store, found: Cache::new(4096), one_at_a_time: tokio::sync::Mutex::default() }
    }

    /// The team with this name. If there is none, it is created.
    pub(super) async fn put(&self, name: &Title, now: Duration) -> Result<OwnerId, StoreError> {
        let put = async {
            let _guard = self.one_at_a_time.lock().await;
            Ok(self.store.put_team(name).await?.id)
        };
        self.found.get_or_insert_async(&(name.to_string(), now.as_secs()), put).await
    }
}
