//! Looks up links and aliases for redirects that no cache can answer.
//!
//! A lookup joins the queue of one server. That queue's worker sends all waiting lookups as one statement, and hands
//! each caller its row. Each server has its own queue, so a server that hangs delays only the lookups that were sent to
//! it. The caller decides whether to ask the replicas or the primary.
//!
//! While there is a primary, no answer comes from a replica that has another timeline record. Health checks alone can't
//! ensure this, because a lookup's connection can lead to another server than the health check's. So a replica's
//! statement also reads the record.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use sqlx::postgres::PgRow;
use sqlx::{FromRow as _, PgConnection, Row as _};
use stint_idgen::Key;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{NEXT_SERVER_AFTER, ReplicaAnswer, Replicas};
use stint_model::ports::spawn::Spawn;
use stint_model::ports::store_error::StoreError;
use stint_tasks::batch::Batcher;
use stint_tasks::hedge::hedge;
use tokio::time::{Instant, timeout_at};

use super::Connection;
use super::connection::{ANSWERED_WITHIN, is_broken, no_answer};
use super::failed;
use super::row::{self, LinkRow, Statement, decode_error, select_links};
use super::servers::{READ_RECORD, ReadReplica, Servers};
use super::statements::within;
use crate::columns;

static FIND_LINKS: Statement = Statement::new(|| select_links("FROM links WHERE key = ANY($1)"));
const FIND_ALIASES: &str = "SELECT alias, key FROM aliases WHERE alias = ANY($1)";
static FIND_LINKS_WITH_RECORD: Statement = Statement::new(|| with_record(&FIND_LINKS));
static FIND_ALIASES_WITH_RECORD: Statement = Statement::new(|| with_record(FIND_ALIASES));

/// Adds the timeline record to each row of a lookup. In one statement, both come from the same server and snapshot.
/// Without a match, the left join still returns the record, in one row whose other columns are null.
fn with_record(lookup: &str) -> String {
    format!("SELECT found.*, ({READ_RECORD}) AS record FROM (SELECT) AS one LEFT JOIN ({lookup}) AS found ON true")
}

/// What a row is looked up by: a link key for its link, or an alias for its link key.
pub(super) trait LookupKey: Clone + Eq + Hash + Send + Sync + 'static {
    type Row: Clone + Send + 'static;
    const OPERATION: &'static str;

    /// Runs the lookup. With `reads_record`, each row also has the column `record`.
    fn fetch(
        connection: &mut PgConnection,
        wanted: &[Self],
        reads_record: bool,
    ) -> impl Future<Output = sqlx::Result<Vec<PgRow>>> + Send;

    fn decode(row: &PgRow) -> sqlx::Result<(Self, Self::Row)>;
}

/// The queues for one kind of lookup.
#[derive(Clone, Debug)]
pub(super) struct Lookups<K: LookupKey> {
    servers: Arc<Servers>,
    primary: Batcher<K, Option<K::Row>>,
    /// One queue for each configured server, which is used while that server is a replica.
    replicas: Arc<[Batcher<K, ReplicaAnswer<K::Row>>]>,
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

    /// Returns the first answer of these replicas. The time limit includes the wait in their queues.
    pub(super) async fn on_replica(&self, wanted: &K, among: Replicas) -> ReplicaAnswer<K::Row> {
        // Other replicas are the last servers to ask, and a distant one may need a new connection first.
        let limit = if among == Replicas::Near { self.servers.replica_time_limit() } else { ANSWERED_WITHIN };
        let replicas = self.servers.replicas_among(among);
        if replicas.is_empty() {
            return ReplicaAnswer::Unknown;
        }
        self.ask_in_turn(wanted, &replicas, Instant::now() + limit).await.unwrap_or(ReplicaAnswer::Unknown)
    }

    /// Asks the first replica, and the next one too if the first fails or is slow.
    ///
    /// Health checks notice a replica that hangs only after seconds, and its redirects would wait for that long. A slow
    /// replica isn't given up, because it may still answer first. The future is boxed because it is recursive.
    fn ask_in_turn<'a>(
        &'a self,
        wanted: &'a K,
        replicas: &'a [ReadReplica],
        deadline: Instant,
    ) -> BoxFuture<'a, Option<ReplicaAnswer<K::Row>>> {
        let asking = async move {
            let (first, others) = replicas.split_first()?;
            if Instant::now() >= deadline {
                return None;
            }
            let next = async { self.ask_in_turn(wanted, others, deadline).await };
            hedge(self.ask(wanted, first, deadline), NEXT_SERVER_AFTER, next).await.ok()
        };
        asking.boxed()
    }

    async fn ask(
        &self,
        wanted: &K,
        replica: &ReadReplica,
        deadline: Instant,
    ) -> Result<ReplicaAnswer<K::Row>, StoreError> {
        let outcome = match timeout_at(deadline, self.replicas[replica.index].submit(wanted.clone())).await {
            Ok(outcome) => outcome.map_err(|error| error.into_store_error(K::OPERATION)),
            Err(_) => Err(failed(K::OPERATION)(no_answer())),
        };
        replica.note_lookup(&outcome);
        outcome
    }
}

/// One result for each of `wanted`, in the same order.
fn in_order<K: LookupKey>(wanted: &[K], rows: &[PgRow]) -> sqlx::Result<Vec<Option<K::Row>>> {
    // Skips the row of nulls that only carries the timeline record.
    let has_match = |row: &&PgRow| !matches!(row.try_get::<Option<i64>, _>("key"), Ok(None));
    let found: HashMap<K, K::Row> = rows.iter().filter(has_match).map(K::decode).collect::<sqlx::Result<_>>()?;
    Ok(wanted.iter().map(|key| found.get(key).cloned()).collect())
}

async fn read_primary<K: LookupKey>(servers: Arc<Servers>, wanted: Vec<K>) -> Result<Vec<Option<K::Row>>, StoreError> {
    let wanted = &wanted;
    let find = |mut db: Connection| async move { in_order(wanted, &K::fetch(&mut db, wanted, false).await?) };
    servers.read(K::OPERATION, find).await
}

/// Runs one batch of lookups on the replica at `index`, and marks the rows that are of another timeline.
async fn read_replica<K: LookupKey>(
    servers: Arc<Servers>,
    index: usize,
    wanted: Vec<K>,
) -> Result<Vec<ReplicaAnswer<K::Row>>, StoreError> {
    let fetch = || Box::pin(fetch_from_replica(&servers, index, &wanted));
    let is_last_resort = servers.replica_time_limit() > NEXT_SERVER_AFTER;
    let rows = if is_last_resort {
        // There is no primary to ask instead, so the statement has a long time limit. The queue runs one batch at a
        // time, and a connection that a firewall has dropped would hold up all its lookups for that long. So a slow
        // statement is sent again on a second connection.
        hedge(fetch(), NEXT_SERVER_AFTER, async { fetch().await.ok() }).await
    } else {
        fetch().await
    };
    let rows = rows.map_err(failed(K::OPERATION))?;
    // The replica may have commits that a failover has lost. No change record mentions those, so a cache would keep
    // such a link. With a primary, the whole batch therefore fails, and the callers ask another server. Without one,
    // the rows are better than no answer, but they are marked, so that the caches can treat them differently.
    let record = rows.first().and_then(|row| row.try_get("record").ok());
    let is_own = servers
        .judge_answer(index, record)
        .map_err(|error| StoreError::Unavailable { operation: K::OPERATION, source: Arc::new(error) })?;
    let answer = |row| match row {
        Some(row) if is_own => ReplicaAnswer::Found(row),
        Some(row) => ReplicaAnswer::OfOtherTimeline(row),
        None => ReplicaAnswer::Missing,
    };
    Ok(in_order(&wanted, &rows).map_err(failed(K::OPERATION))?.into_iter().map(answer).collect())
}

/// Runs the statement on a replica, and repeats it if the connection turns out to be dead.
///
/// The short time limit applies only to the statement. Connecting to a distant replica can take longer than any caller
/// waits, so with a limit on it the pool would never get a connection. It goes on even if the callers have given up.
async fn fetch_from_replica<K: LookupKey>(servers: &Servers, index: usize, wanted: &[K]) -> sqlx::Result<Vec<PgRow>> {
    let began = Instant::now();
    loop {
        // The replica may have left the rotation, or got a new pool, since the lookups were queued.
        let replica = servers.replica_at(index).ok_or(sqlx::Error::PoolClosed)?;
        let mut connection = replica.pool.acquire().await?;
        // While the table `settings` is locked, reading the record would make the lookup wait for that lock.
        let reads_record = !replica.hides_record;
        match within(servers.replica_time_limit(), K::fetch(&mut connection, wanted, reads_record)).await {
            // While the primary is down, one dead connection would otherwise fail a whole batch of redirects.
            Err(error) if is_broken(&error) && began.elapsed() < NEXT_SERVER_AFTER => {}
            rows => return rows,
        }
    }
}

impl LookupKey for Key {
    type Row = Link;
    const OPERATION: &'static str = "find links";

    async fn fetch(connection: &mut PgConnection, wanted: &[Self], reads_record: bool) -> sqlx::Result<Vec<PgRow>> {
        let keys: Vec<i64> = wanted.iter().map(|key| key.get()).collect();
        let statement = if reads_record { &FIND_LINKS_WITH_RECORD } else { &FIND_LINKS };
        sqlx::query(statement.as_str()).bind(keys).fetch_all(connection).await
    }

    fn decode(row: &PgRow) -> sqlx::Result<(Self, Link)> {
        row::link(LinkRow::from_row(row)?).map(|link| (link.key, link))
    }
}

impl LookupKey for Alias {
    type Row = Key;
    const OPERATION: &'static str = "find aliases";

    async fn fetch(connection: &mut PgConnection, wanted: &[Self], reads_record: bool) -> sqlx::Result<Vec<PgRow>> {
        let aliases: Vec<&str> = wanted.iter().map(Self::as_str).collect();
        let statement = if reads_record { FIND_ALIASES_WITH_RECORD.as_str() } else { FIND_ALIASES };
        sqlx::query(statement).bind(aliases).fetch_all(connection).await
    }

    fn decode(row: &PgRow) -> sqlx::Result<(Self, Key)> {
        let (alias, key) = <(String, i64)>::from_row(row)?;
        Ok((Self::from_stored(alias), columns::key(key).map_err(decode_error)?))
    }
}
