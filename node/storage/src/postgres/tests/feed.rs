//! The change record, and reads from the primary.

use std::assert_matches;

use futures_util::future::join_all;
use stint_model::links::alias::Alias;
use stint_model::links::ports::change_feed::{Change, ChangeFeed as _};
use stint_model::links::ports::link_store::{Edit, LinkChange, LinkStore as _, VisitOutcome};

use super::*;
use crate::conformance::{Content as _, DELETE, Store as _};

fn change(seq: i64, of: i64, version: i64) -> Change {
    Change { seq, key: key(of), version }
}

#[tokio::test]
async fn changes_are_recorded_but_new_links_are_not() {
    let (store, ()) = fresh().await;
    store.create(vec![plain(1, "https://example.com/1"), named(2, "a-name-of-its-own")]).await.unwrap();
    for _ in 0..2 {
        store.edit(key(2), Edit::Change(LinkChange::default())).await.unwrap().unwrap();
    }
    store.edit(key(1), Edit::Change(LinkChange::default())).await.unwrap().unwrap();
    store.edit(key(1), DELETE).await.unwrap().unwrap();
    assert_eq!(store.edit(key(1), Edit::Change(LinkChange::default())).await.unwrap().ok(), None);
    store.create(vec![plain(4, "https://example.com/1")]).await.unwrap();
    let all = [change(1, 2, 2), change(2, 2, 3), change(3, 1, 2), change(4, 1, 3)];
    let page = store.read(0, &[], 10).await.unwrap();
    assert_eq!((page.timeline, &page.changes[..]), (1, &all[..]));
    assert_eq!(store.read(2, &[], 10).await.unwrap().changes, all[2..]);
    assert_eq!(store.read(3, &[1, 2, 9], 10).await.unwrap().changes, [all[0], all[1], all[3]]);
    assert_eq!(store.read(2, &[3, 4], 10).await.unwrap().changes, all[2..], "no change is returned twice");
    assert_eq!(store.read(3, &[1, 2], 2).await.unwrap().changes, all[..2]);
    assert_eq!(store.read(4, &[], 10).await.unwrap().changes, []);
}

/// Makes `count` changes of link 1.
async fn change_link(store: &PgStore, count: usize) {
    for _ in 0..count {
        store.edit(key(1), Edit::Change(LinkChange::default())).await.unwrap().unwrap();
    }
}

/// The starting position of the change record, and the sequence numbers of its entries.
async fn record(store: &PgStore) -> (i64, Vec<i64>) {
    let beginning = store.beginning().await.unwrap();
    assert_eq!(beginning.timeline, 1);
    let changes = store.read(beginning.seq, &[], 100).await.unwrap().changes;
    (beginning.seq, changes.into_iter().map(|change| change.seq).collect())
}

#[tokio::test]
async fn changes_are_deleted_after_an_hour_except_the_last_one() {
    let (store, ()) = fresh().await;
    store.create(vec![plain(1, "https://example.com/")]).await.unwrap();
    change_link(&store, 6).await;
    run(&store, "UPDATE changes SET at = now() - interval '61 minutes' WHERE seq IN (1, 2, 3, 5)").await;
    run(&store, "UPDATE changes SET at = now() - interval '59 minutes' WHERE seq = 4").await;
    assert_eq!(store.forget_old_changes().await.unwrap(), 2);
    assert_eq!(store.forget_old_changes().await.unwrap(), 0);
    assert_eq!(record(&store).await, (2, vec![3, 4, 5, 6]), "there is no gap");
    run(&store, "UPDATE changes SET at = now() - interval '2 hours'").await;
    assert_eq!(store.forget_old_changes().await.unwrap(), 3);
    assert_eq!(store.forget_old_changes().await.unwrap(), 0);
    assert_eq!(record(&store).await, (5, vec![6]), "the last change is kept");
}

#[tokio::test]
async fn an_emptied_record_continues_above_all_used_numbers() {
    let (store, ()) = fresh().await;
    assert_eq!(record(&store).await, (0, vec![1]), "a new record covers everything");
    store.create(vec![plain(1, "https://example.com/")]).await.unwrap();
    change_link(&store, 3).await;
    run(&store, "DELETE FROM changes").await;
    assert_eq!(record(&store).await, (4, vec![5]));
    let first = async || store.read(0, &[], 10).await.unwrap().changes[0];
    let before = first().await;
    assert_eq!((before.seq, before.version), (5, 0), "the first entry changes no link");
    run(&store, "TRUNCATE changes RESTART IDENTITY").await;
    assert_eq!(record(&store).await, (0, vec![1]));
    assert_ne!(first().await.key, before.key, "a node can tell two first entries apart");
}

#[tokio::test]
async fn an_empty_record_begins_only_after_the_changes_in_progress() {
    let (store, ()) = fresh().await;
    store.create(vec![plain(1, "https://example.com/")]).await.unwrap();
    let mut transaction = store.servers.primary().unwrap().pool.connections.begin().await.unwrap();
    sqlx::query("INSERT INTO changes (key, version) VALUES (1, 2)").execute(&mut *transaction).await.unwrap();
    let committing = async {
        until_one_waits(&store).await;
        transaction.commit().await.unwrap();
    };
    let (record, ()) = tokio::join!(record(&store), committing);
    assert_eq!(record, (0, vec![1]));
}

#[tokio::test]
async fn a_value_that_can_not_be_read_is_corrupt_and_not_worth_a_retry() {
    let (store, ()) = fresh().await;
    store.create(vec![plain(1, "https://example.com/")]).await.unwrap();
    run(&store, "UPDATE links SET created_at = -5").await;
    let error = store.find(key(1)).await.unwrap_err();
    assert_matches!(error, StoreError::Corrupt { what: "a timestamp in Unix milliseconds" });
    assert!(!error.retryable());
}

#[tokio::test]
async fn misses_of_many_callers_go_in_few_statements() {
    let url = logging_database();
    let store = open(&url);
    store.create((1..=50).map(|number| named(number, &format!("the-alias-{number}"))).collect()).await.unwrap();
    let before = executed(&url);
    let found = join_all((1..=200).map(|number| store.find(key(number)))).await;
    for (number, found) in (1..).zip(found) {
        assert_eq!(found.unwrap().map(|link| link.key), (number <= 50).then(|| key(number)));
    }
    // One read for the first caller, and one for all that arrive meanwhile. On a busy machine, some arrive later.
    assert!(executed(&url) - before <= 4, "{} statements", executed(&url) - before);
    let aliases: Vec<Alias> = (1..=200).map(|number| format!("the-alias-{number}").parse().unwrap()).collect();
    let found = join_all(aliases.iter().map(|alias| store.find_alias(alias))).await;
    for (number, found) in (1..).zip(found) {
        assert_eq!(found.unwrap(), (number <= 50).then(|| key(number)));
    }
    assert!(executed(&url) - before <= 8, "{} statements", executed(&url) - before);
}

#[tokio::test]
async fn a_visit_that_another_node_counts_at_the_same_time_is_not_granted_twice() {
    let url = database();
    let (store, other) = (open(&url), open(&url));
    store.create(vec![NewLink { reuse: false, ..plain(1, "https://a.example/").limited_to(1, 0) }]).await.unwrap();
    let mut transaction = other.servers.primary().unwrap().pool.connections.begin().await.unwrap();
    sqlx::query("UPDATE links SET visits = visits + 1").execute(&mut *transaction).await.unwrap();
    let committing = async {
        until_one_waits(&other).await;
        transaction.commit().await.unwrap();
    };
    let (outcomes, ()) = tokio::join!(store.count_locked_visits(key(1), 1, Duration::from_secs(5)), committing);
    assert_eq!(outcomes.unwrap(), [VisitOutcome::UsedUp]);
    assert_eq!(number(&store, "SELECT visits FROM links").await, 1);
}

#[tokio::test]
async fn an_error_caused_by_a_connection_pooler_names_pgbouncer() {
    let (store, ()) = fresh().await;
    let pool = &store.servers.primary().unwrap().pool.connections;
    let error = sqlx::raw_sql("EXECUTE prepared_elsewhere").execute(pool).await.map(drop).unwrap_err();
    let StoreError::Unavailable { source, .. } = failed("find a link")(error) else { panic!("it must be retryable") };
    assert!(source.to_string().contains("PgBouncer"), "{source}");
}
