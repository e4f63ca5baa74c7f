//! The health of `stint dev`. The node is ready while it can read links: if the disk is full, it can't create links,
//! but redirects still work.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stint_allocator::group::Group;
use stint_id_sources::raft::RaftIds;
use stint_model::health::database;
use stint_model::health::database::{Cause, WriteBlocker};
use stint_model::ports::error_chain::Chain;
use stint_model::ports::store_error::StoreError;
use stint_service::health::{Allocators, Component, Condition, Health, Optional};
use stint_storage::sqlite::SqliteStore;
use stint_tasks::lifecycle::Tasks;
use tokio::time::{sleep, timeout};

use crate::app::known_servers::LinkStorage;

/// How often the database is checked.
const ASKED_EVERY: Duration = Duration::from_secs(1);
/// How long a check may take.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);

/// The condition of the embedded database at the last check.
#[derive(Debug)]
struct Database(Mutex<Condition>);

/// Starts a task that checks the database every second. Returns the node's health, and the database's state for the
/// diagnosis.
pub(super) async fn watch_health(
    store: &Arc<SqliteStore>,
    group: &Arc<Group>,
    ids: &Arc<RaftIds>,
    background: &Tasks,
) -> (Health, Arc<dyn LinkStorage>) {
    let database = Arc::new(Database(Mutex::new(condition(store).await)));
    let (watched, store) = (Arc::clone(&database), Arc::clone(store));
    background.start_endless("database watch", async move { watched.watch(&store).await });
    // The allocator is optional for readiness, because redirects need no IDs.
    let allocators = Optional(Allocators::with_reserved_ids(Arc::clone(group) as _, Arc::clone(ids) as _));
    (Health::new(vec![database.clone(), Arc::new(allocators)]), database)
}

impl Database {
    /// Repeats the check; never returns.
    async fn watch(&self, store: &SqliteStore) {
        loop {
            sleep(ASKED_EVERY).await;
            let condition = condition(store).await;
            *self.0.lock() = condition;
        }
    }
}

impl Component for Database {
    fn name(&self) -> &'static str {
        "database"
    }

    fn condition(&self) -> Condition {
        self.0.lock().clone()
    }
}

impl LinkStorage for Database {
    fn database(&self) -> database::Database {
        let (can_read, error) = match self.condition() {
            Condition::Healthy => (true, None),
            Condition::Degraded(lines) => (true, Some(lines.concat())),
            Condition::Failed(reason) => (false, Some(reason)),
        };
        let write_blocker = error.map(|detail| WriteBlocker { cause: Cause::Embedded, detail });
        database::Database { can_read, write_blocker, ..database::Database::default() }
    }
}

async fn condition(store: &SqliteStore) -> Condition {
    if let Err(reason) = in_time(store.check_reading()).await {
        return Condition::Failed(reason);
    }
    match in_time(store.check_writing()).await {
        Ok(()) => Condition::Healthy,
        Err(reason) => Condition::Degraded(vec![format!("links can't be created or changed: {reason}")]),
    }
}

async fn in_time(check: impl Future<Output = Result<(), StoreError>>) -> Result<(), String> {
    match timeout(ANSWERED_WITHIN, check).await {
        Ok(checked) => checked.map_err(|error| Chain(&error).to_string()),
        Err(_) => Err(format!("no answer within {} s", ANSWERED_WITHIN.as_secs())),
    }
}
