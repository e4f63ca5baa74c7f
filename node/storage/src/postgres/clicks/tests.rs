//! Clicks in a real Postgres: the conformance tests, and several nodes at the same time.

use std::assert_matches;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use sqlx::{Connection as _, PgConnection};
use stint_model::access::OwnerId;
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk, ClickQueue as _};
use stint_model::links::ports::click_store::HistoryRow;
use stint_model::links::ports::link_search::{ClickPosition, LinkSearch as _};
use stint_model::links::ports::link_store::LinkStore as _;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::links::statistics::count::Count;
use stint_model::links::statistics::period::Period;
use stint_model::links::statistics::tally::Tally;
use stint_tasks::lifecycle::Tasks;
use stint_testbed::postgres::fresh_database;

use super::*;
use crate::clicks::statements::ClickStatements as _;
use crate::conformance::clicks::{add, link};
use crate::conformance::{DELETE, Store as _, clicks_conform};
use crate::postgres::PgStore;
use crate::postgres::tests::{KILL_OTHERS, key, plain};

clicks_conform!(crate::postgres::clicks::tests::fresh);

async fn fresh() -> (PgClickStore, ()) {
    (PgClickStore::new(connected(&migrated().await)), ())
}

/// The URL of a new database with the schema.
async fn migrated() -> String {
    let url = tokio::task::spawn_blocking(fresh_database).await.unwrap();
    crate::postgres::migrate(&url).await.unwrap();
    url
}

fn connected(url: &str) -> Arc<Servers> {
    Arc::new(Servers::single(url, 8).unwrap())
}

/// Chunk `seq` of process 1. It has a click on each link from `from` on, in no particular order.
fn chunk(seq: u64, from: i64, links: i64) -> ClickChunk {
    let count = |number| Count::new(link(number), Period::Day(Day(20_000)), Tally::of_people(1));
    ClickChunk { id: ChunkId { process: 1, seq }, counts: (from..from + links).map(count).collect() }
}

#[tokio::test]
async fn one_process_has_the_lease_until_it_ends() {
    let (store, ()) = fresh().await;
    // The lease of an hour simulates a clock that was set back.
    for (process, seconds, expected) in [(1, 50, true), (2, 50, false), (1, 0, true), (2, 3600, true), (3, 50, true)] {
        assert_eq!(store.acquire_lease(process, Duration::from_secs(seconds)).await.unwrap(), expected, "{process}");
    }
}

#[tokio::test]
async fn two_nodes_that_add_the_same_chunks_at_the_same_time_count_each_once() {
    let url = migrated().await;
    let nodes = [PgClickStore::new(connected(&url)), PgClickStore::new(connected(&url))];
    let chunks: Vec<_> = (1..=300).map(|seq| chunk(seq, i64::try_from(seq % 7).unwrap() + 1, 40)).collect();
    let backwards: Vec<_> = chunks.iter().rev().cloned().collect();
    let adding = [(&nodes[0], &chunks), (&nodes[1], &backwards), (&nodes[0], &backwards), (&nodes[1], &chunks)];
    let adding = adding.map(|(node, chunks)| async move {
        let mut counted = 0;
        for some in chunks.chunks(7) {
            counted += add(node, some).await;
        }
        counted
    });
    let counted: u64 = futures_util::future::join_all(adding).await.into_iter().sum();
    assert_eq!(counted, 300 * 40);
    let mut found = 0;
    for number in 1..50 {
        let totals = nodes[0].clicks(link(number), Day(0)).await.unwrap();
        assert_eq!(totals.days.iter().map(|(_, clicks)| clicks).sum::<u64>(), totals.total);
        found += totals.total;
    }
    assert_eq!(found, 300 * 40);
}

#[tokio::test]
async fn a_chunk_counts_when_it_is_repeated_after_a_cancelled_transaction() {
    let url = migrated().await;
    let node = PgClickStore::new(connected(&url));
    let pool = sqlx::PgPool::connect(&url).await.unwrap();
    add(&node, &[chunk(1, 5, 1)]).await;
    let mut holder = pool.begin().await.unwrap();
    sqlx::query("SELECT * FROM click_totals FOR UPDATE").fetch_all(&mut *holder).await.unwrap();
    let waiting = tokio::time::timeout(Duration::from_millis(200), async { add(&node, &[chunk(2, 5, 1)]).await });
    assert!(waiting.await.is_err(), "it waits for the row");
    holder.rollback().await.unwrap();
    assert_eq!(add(&node, &[chunk(2, 5, 1)]).await, 1);
    assert_eq!(node.clicks(link(5), Day(0)).await.unwrap().total, 2);
}

#[tokio::test]
async fn clicks_are_read_even_if_the_connection_has_died() {
    let url = migrated().await;
    let node = PgClickStore::new(connected(&url));
    add(&node, &[chunk(1, 5, 1)]).await;
    let pool = node.servers.primary().unwrap().pool.connections.clone();
    while pool.num_idle() == 0 {
        tokio::task::yield_now().await;
    }
    let killer = sqlx::PgPool::connect(&url).await.unwrap();
    sqlx::query(KILL_OTHERS).execute(&killer).await.unwrap();
    assert_eq!(node.clicks(link(5), Day(0)).await.unwrap().total, 1);
}

#[tokio::test]
async fn links_are_listed_by_their_clicks_until_they_are_deleted() {
    let url = migrated().await;
    let (clicks, links) = (PgClickStore::new(connected(&url)), PgStore::new(connected(&url), &Tasks::default()));
    links.create((1..=4).map(|number| plain(number, &format!("https://{number}.example/"))).collect()).await.unwrap();
    // Link 3 gets three clicks, link 2 two, link 1 one, and link 4 none.
    add(&clicks, &[chunk(1, 1, 3), chunk(2, 2, 2), chunk(3, 3, 1)]).await;
    let listed = async |owner: Option<i64>, after, limit| {
        let page = links.list_by_clicks(owner.map(OwnerId), OnDomain::Any, after, limit).await.unwrap();
        page.into_iter().map(|(link, clicks)| (link.key.get(), clicks)).collect::<Vec<_>>()
    };
    for owner in [None, Some(1)] {
        assert_eq!(listed(owner, None, 2).await, [(3, 3), (2, 2)]);
        assert_eq!(listed(owner, Some(ClickPosition { clicks: 2, key: key(2) }), 2).await, [(1, 1)]);
    }
    assert_matches!(listed(Some(2), None, 2).await[..], []);
    links.edit(key(3), DELETE).await.unwrap().unwrap();
    add(&clicks, &[chunk(4, 3, 1)]).await;
    assert_eq!(listed(None, None, 2).await, [(2, 2), (1, 1)]);
}

#[tokio::test]
async fn reading_many_rows_lets_other_work_use_the_thread() {
    let url = migrated().await;
    let clicks = chunk(1, 1, 5000);
    let query = HistoryQuery::of_days(clicks.counts.iter().map(|count| count.subject).collect(), Day(0), Day(20_000));
    add(&PgClickStore::new(connected(&url)), &[clicks]).await;
    let (mut connection, rows) = (PgConnection::connect(&url).await.unwrap(), AtomicU32::new(0));
    let mut take = |_: HistoryRow<'_>| {
        rows.fetch_add(1, Ordering::Relaxed);
        Ok(())
    };
    let (mut reading, mut per_poll) = (connection.rows(&query, &mut take), Vec::new());
    let watched = std::future::poll_fn(|context| {
        let outcome = reading.as_mut().poll(context);
        per_poll.push(rows.swap(0, Ordering::Relaxed));
        outcome
    });
    watched.await.unwrap();
    assert!(per_poll.iter().sum::<u32>() == 5000 && per_poll.iter().all(|rows| *rows < 200), "{per_poll:?}");
}
