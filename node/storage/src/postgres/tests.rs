//! The Postgres store on a real server: the conformance tests, and features that only Postgres has.

mod feed;
mod fencing;
mod pages;
mod schema;
mod sharding;

use std::time::Duration;

use stint_model::links::ports::link_store::{LinkStore as _, NewLink, VisitOutcome};
use stint_model::values::timestamp::UnixMs;
use stint_tasks::lifecycle::Tasks;
use stint_testbed::postgres::{migrated_database, shared};
use stint_testbed::tcp_proxy::TcpProxy;
use tokio::time::Instant;

use super::*;
use crate::conformance::cancelling::no_transaction_stays_open;
use crate::conformance::{Content as _, DELETE, Store as _, conforms, new, with_everything};

/// Ends all other connections to the database.
pub(super) const KILL_OTHERS: &str = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
                                      WHERE datname = current_database() AND pid <> pg_backend_pid()";

conforms!(crate::postgres::tests::fresh);

/// A store over a database of its own.
pub(super) async fn fresh() -> (PgStore, ()) {
    (open(&database()), ())
}

pub(super) fn open(url: &str) -> PgStore {
    PgStore::new(Arc::new(Servers::single(url, 5).unwrap()), &Tasks::default())
}

/// A store with a single connection, so that it survives running [`KILL_OTHERS`].
pub(super) fn open_single(url: &str) -> PgStore {
    PgStore::new(Arc::new(Servers::single(url, 1).unwrap()), &Tasks::default())
}

/// A new database that logs every statement.
pub(super) fn logging_database() -> String {
    let url = database();
    let name = url.rsplit('/').next().unwrap();
    shared().execute(&format!("ALTER DATABASE {name} SET log_statement = 'all'"));
    url
}

/// How many prepared statements a [`logging_database`] has executed so far.
pub(super) fn executed(url: &str) -> usize {
    let start = format!("{} LOG:  execute ", url.rsplit('/').next().unwrap());
    shared().log().lines().filter(|line| line.starts_with(&start)).count()
}

/// The URL of a new database with the schema.
pub(super) fn database() -> String {
    migrated_database(|url| {
        let url = url.to_owned();
        // A runtime can't block inside another one, so this needs a thread. It is called only once.
        let migrated = std::thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(migrate(&url))
        });
        migrated.join().unwrap().unwrap();
    })
}

pub(super) fn key(number: i64) -> Key {
    Key::new(number).unwrap()
}

/// A link that can be reused. Each number has its own creation time.
pub(super) fn plain(number: i64, target: &str) -> NewLink {
    let at = UnixMs::new(number.abs()).unwrap();
    NewLink { created_at: at, requested_at: at, reuse: true, ..new(number).leading_to(target) }
}

pub(super) fn named(number: i64, alias: &str) -> NewLink {
    NewLink {
        alias: Some(alias.parse().unwrap()),
        nonce: Some(7),
        reuse: false,
        ..plain(number, "https://example.com/")
    }
}

/// Runs one statement.
pub(super) async fn run(store: &PgStore, statement: &'static str) {
    sqlx::query(statement).execute(&store.servers.primary().unwrap().pool.connections).await.unwrap();
}

/// The number that a query returns.
pub(super) async fn number(store: &PgStore, query: &'static str) -> i64 {
    sqlx::query_scalar(query).fetch_one(&store.servers.primary().unwrap().pool.connections).await.unwrap()
}

/// Waits until a statement in the store's database waits for another one's lock.
pub(super) async fn until_one_waits(store: &PgStore) {
    let waiting = "SELECT count(*) FROM pg_stat_activity
                   WHERE datname = current_database() AND wait_event_type = 'Lock'";
    let started = Instant::now();
    while number(store, waiting).await == 0 {
        assert!(started.elapsed() < Duration::from_secs(30), "no statement waits for a lock");
    }
}

#[tokio::test]
async fn deleting_erases_what_the_link_held() {
    let (store, ()) = fresh().await;
    store.create(vec![with_everything(1)]).await.unwrap();
    store.edit(key(1), DELETE).await.unwrap().unwrap();
    let left = "SELECT json_object_keys(json_strip_nulls(to_json(links))) FROM links";
    let left: Vec<String> =
        sqlx::query_scalar(left).fetch_all(&store.servers.primary().unwrap().pool.connections).await.unwrap();
    assert_eq!(left, ["key", "created_at", "owner_id", "version", "nonce", "alias", "naming"]);
}

#[tokio::test]
async fn only_a_batch_of_its_own_waits_for_a_locked_link() {
    let (store, ()) = fresh().await;
    store.create(vec![new(1).limited_to(5, 0)]).await.unwrap();
    let mut lock = store.servers.primary().unwrap().pool.connections.begin().await.unwrap();
    sqlx::query("SELECT FROM links FOR UPDATE").execute(&mut *lock).await.unwrap();
    assert_eq!(store.count_visits(vec![key(1)]).await.unwrap(), [VisitOutcome::Locked]);
    let visit = async |seconds| store.count_locked_visits(key(1), 1, Duration::from_secs(seconds)).await.unwrap();
    assert_eq!(visit(0).await, [VisitOutcome::Locked]);

    let release = async {
        until_one_waits(&store).await;
        lock.commit().await.unwrap();
    };
    assert_eq!(tokio::join!(visit(60), release).0, [VisitOutcome::Counted]);
    assert_eq!(number(&store, "SELECT sum(visits)::bigint FROM links").await, 1);
}

#[tokio::test]
async fn a_cancelled_request_leaves_no_transaction_open() {
    // The proxy runs on this thread, so each round trip is pending at least once, and can be cancelled there.
    let proxy = TcpProxy::to(shared().port()).await;
    let store = open_single(&database().replace(&format!(":{}/", shared().port()), &format!(":{}/", proxy.port())));
    let has_open_transaction = async || {
        let began_earlier = sqlx::raw_sql("SELECT WHERE transaction_timestamp() <> statement_timestamp()");
        !began_earlier.fetch_all(&store.servers.primary().unwrap().pool.connections).await.unwrap().is_empty()
    };
    no_transaction_stays_open(&store, &clicks::PgClickStore::new(Arc::clone(&store.servers)), has_open_transaction)
        .await;
}
