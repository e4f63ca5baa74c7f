//! Looks up links and aliases. Concurrent lookups on one server share a statement.
//!
//! Each server has its own queue, so a server that hangs delays only the lookups that were sent to it.

use std::collections::HashMap;
use std::sync::Arc;

use sqlx::{PgConnection, PgPool};
use stint_idgen::Key;
use stint_model::domain::alias::Alias;
use stint_model::domain::link::Link;
use stint_model::ports::link_store::{NEXT_SERVER_AFTER, Replicas, StoreError};
use stint_model::ports::spawn::Spawn;
use stint_tasks::batch::Batcher;
use tokio::time::{Instant, timeout};

use super::connection::{ANSWERED_WITHIN, is_broken, no_answer};
use super::failed;
use super::row::{self, LinkRow, Statement, decode_error, select_links};
use super::servers::Servers;
use super::statements::within;
use crate::columns;

static FIND_LINKS: Statement = Statement::new(|| select_links("FROM links WHERE key = ANY($1)"));
const FIND_ALIASES: &str = "SELECT alias, key FROM aliases WHERE alias = ANY($1)";

/// What a row is looked up by: a link key for its link, or an alias for its link key.
pub(super) trait LookupKey: Clone + Send + Sync + 'static {
    type Row: Send + 'static;
    const OPERATION: &'static str;

    /// Returns one result for each of `wanted`, in the same order.
    fn find(
        connection: &mut PgConnection,
        wanted: &[Self],
    ) -> impl Future<Output = sqlx::Result<Vec<Option<Self::Row>>>> + Send;
}

/// The queues for one kind of lookup.
#[derive(Clone, Debug)]
pub(super) struct Lookups<K: LookupKey> {
    servers: Arc<Servers>,
    primary: Batcher<K, Option<K::Row>>,
    /// One queue for each configured server, which is used while that server is a replica.
    replicas: Arc<[Batcher<K, Option<K::Row>>]>,
}

/// What a replica says about a row.
pub(super) enum ReplicaAnswer<T> {
    Found(T),
    /// The replica lacks the row, which the primary may have all the same.
    Missing,
    /// There is no such replica, its queue is full, or it has failed or timed out.
    Unknown,
}

impl<K: LookupKey> Lookups<K> {
    /// Starts a worker for each queue.
    pub(super) fn start(servers: &Arc<Servers>, spawn: &dyn Spawn) -> Self {
        let shared = Arc::clone(servers);
        let (primary, worker) = Batcher::new(spawn.stopping(), 1, move |keys| read_primary(Arc::clone(&shared), keys));
        spawn.spawn("lookups on the primary", Box::pin(worker));
        let replicas = (0..servers.count()).map(|index| {
            let shared = Arc::clone(servers);
            let read = move |keys| read_replica(Arc::clone(&shared), index, keys);
            let (queue, worker) = Batcher::new(spawn.stopping(), 1, read);
            spawn.spawn("lookups on a replica", Box::pin(worker));
            queue
        });
        Self { servers: Arc::clone(servers), primary, replicas: replicas.collect() }
    }

    pub(super) async fn on_primary(&self, wanted: K) -> Result<Option<K::Row>, StoreError> {
        self.primary.submit(wanted).await.map_err(|error| error.into_store_error(K::OPERATION))
    }

    /// Asks one replica. The time limit includes the wait in its queue.
    pub(super) async fn on_replica(&self, wanted: &K, among: Replicas) -> ReplicaAnswer<K::Row> {
        let Some(replica) = self.servers.replica_among(among) else { return ReplicaAnswer::Unknown };
        // A distant replica is the last server to ask, and may need a new connection first.
        let limit = if among == Replicas::Distant { ANSWERED_WITHIN } else { self.servers.replica_time_limit() };
        let outcome = match timeout(limit, self.replicas[replica.index].submit(wanted.clone())).await {
            Ok(outcome) => outcome.map_err(|error| error.into_store_error(K::OPERATION)),
            Err(_) => Err(failed(K::OPERATION)(no_answer())),
        };
        replica.note_lookup(&outcome);
        match outcome {
            Ok(Some(row)) => ReplicaAnswer::Found(row),
            Ok(None) => ReplicaAnswer::Missing,
            Err(_) => ReplicaAnswer::Unknown,
        }
    }
}

impl<T> ReplicaAnswer<T> {
    pub(super) fn found(self) -> Option<T> {
        if let Self::Found(row) = self { Some(row) } else { None }
    }

    pub(super) const fn is_missing(&self) -> bool {
        matches!(self, Self::Missing)
    }
}

async fn read_primary<K: LookupKey>(servers: Arc<Servers>, wanted: Vec<K>) -> Result<Vec<Option<K::Row>>, StoreError> {
    let wanted = &wanted;
    servers.read(K::OPERATION, |pool: PgPool| async move { K::find(&mut *pool.acquire().await?, wanted).await }).await
}

/// The short time limit applies only to the statement. Connecting goes on even if the callers have given up, so that
/// later lookups have a connection.
async fn read_replica<K: LookupKey>(
    servers: Arc<Servers>,
    index: usize,
    wanted: Vec<K>,
) -> Result<Vec<Option<K::Row>>, StoreError> {
    let began = Instant::now();
    loop {
        let pool = servers.replica_at(index).ok_or(sqlx::Error::PoolClosed).map_err(failed(K::OPERATION))?;
        let mut connection = pool.acquire().await.map_err(failed(K::OPERATION))?;
        match within(servers.replica_time_limit(), K::find(&mut connection, &wanted)).await {
            // While the primary is down, one dead connection would otherwise fail a whole batch of redirects.
            Err(error) if is_broken(&error) && began.elapsed() < NEXT_SERVER_AFTER => {}
            found => return found.map_err(failed(K::OPERATION)),
        }
    }
}

impl LookupKey for Key {
    type Row = Link;
    const OPERATION: &'static str = "find links";

    async fn find(connection: &mut PgConnection, wanted: &[Self]) -> sqlx::Result<Vec<Option<Link>>> {
        let keys: Vec<i64> = wanted.iter().map(|key| key.get()).collect();
        let rows: Vec<LinkRow> = sqlx::query_as(FIND_LINKS.as_str()).bind(keys).fetch_all(connection).await?;
        let links = rows.into_iter().map(|row| row::link(row).map(|link| (link.key, link)));
        let found: HashMap<Self, Link> = links.collect::<sqlx::Result<_>>()?;
        Ok(wanted.iter().map(|key| found.get(key).cloned()).collect())
    }
}

impl LookupKey for Alias {
    type Row = Key;
    const OPERATION: &'static str = "find aliases";

    async fn find(connection: &mut PgConnection, wanted: &[Self]) -> sqlx::Result<Vec<Option<Key>>> {
        let aliases: Vec<&str> = wanted.iter().map(Self::as_str).collect();
        let rows: Vec<(String, i64)> = sqlx::query_as(FIND_ALIASES).bind(aliases).fetch_all(connection).await?;
        let keys = rows.into_iter().map(|(alias, key)| Ok((alias, columns::key(key).map_err(decode_error)?)));
        let found: HashMap<String, Key> = keys.collect::<sqlx::Result<_>>()?;
        Ok(wanted.iter().map(|alias| found.get(alias.as_str()).copied()).collect())
    }
}
