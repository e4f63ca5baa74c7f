//! Creating links in a real Postgres: conflicts, races, broken connections, and how many statements a batch takes.

mod in_doubt;

use std::assert_matches;
use std::collections::HashMap;

use futures_util::future::join_all;
use stint_model::access::OwnerId;
use stint_model::links::ports::link_store::{Idempotency, LinkStore as _, Parent};

use super::*;
use crate::conformance::{Content as _, DELETE, Store as _};
use crate::new_links::Existing;
use crate::postgres::tests::{
    KILL_OTHERS, database, executed, fresh, key, logging_database, named, number, open, open_single, plain, run,
    until_one_waits,
};

fn is_created(outcome: &CreateOutcome) -> bool {
    matches!(outcome, CreateOutcome::Created(_))
}

/// Counts rows that belong to no link.
async fn orphans(store: &PgStore) -> i64 {
    let query = "SELECT count(*) FROM (SELECT key FROM targets UNION ALL SELECT key FROM aliases
                                       UNION ALL SELECT link_key FROM idempotency UNION ALL SELECT key FROM link_tags) AS names
                 WHERE key NOT IN (SELECT key FROM links)";
    number(store, query).await
}

#[tokio::test]
async fn a_name_is_not_inserted_below_one_that_another_owner_got_after_the_read() {
    let (store, _kept) = fresh().await;
    let parents = vec![Parent::Name("our-shop".parse().unwrap())];
    let batch = [NewLink { parents, owner: OwnerId(2), ..named(1, "our-shop/login") }];
    let mut connection = store.servers.primary().unwrap().pool.connections.acquire().await.unwrap();
    let (outcomes, inserts) = existing::find(&mut connection, &batch, Earlier::None).await.unwrap().decide(&batch);
    assert!(is_created(&outcomes[0]));
    store.create(vec![named(2, "our-shop")]).await.unwrap();
    assert!(has_lost_race(&insert::run(&mut connection, &inserts).await.unwrap_err()));
    assert_eq!(store.create(batch.to_vec()).await.unwrap(), [CreateOutcome::BelowOtherLink]);
}

#[tokio::test]
async fn a_batch_takes_one_statement_to_read_and_one_to_write_and_a_plain_one_only_that() {
    let url = logging_database();
    let store = open(&url);
    let whole = |number: i64| NewLink {
        alias: (number % 2 == 0).then(|| format!("the-alias-{number}").parse().unwrap()),
        idempotency: Some(Idempotency { key: number.to_string(), request_hash: [1; 32] }),
        ..plain(number, &format!("https://example.com/{number}")).tagged(&["a", "b"])
    };
    let plain = |number: i64| plain(number, &format!("https://example.com/{}", number % 10_000));
    let batches: [Vec<NewLink>; 2] = [(1..=512).map(whole).collect(), (1001..=1512).map(plain).collect()];
    for (batch, statements) in batches.into_iter().zip([2, 1]) {
        let before = executed(&url);
        assert!(store.create(batch).await.unwrap().iter().all(is_created));
        assert_eq!(executed(&url) - before, statements);
    }
    for statements in [2, 1] {
        let before = executed(&url);
        let again = store.create((11_001..=11_512).map(plain).collect()).await.unwrap();
        assert!(again.iter().all(|outcome| matches!(outcome, CreateOutcome::Reused(_))));
        assert_eq!(executed(&url) - before, statements, "after known targets, the next batch reads first");
    }
    assert_eq!(orphans(&store).await, 0);
    assert_eq!(number(&store, "SELECT count(*) FROM link_tags").await, 2 * 512);
    assert_eq!(number(&store, "SELECT count(*) FROM idempotency").await, 512);
    assert_eq!(number(&store, "SELECT count(*) FROM changes").await, 0, "no node has an older version");
}

#[tokio::test]
async fn after_many_new_links_a_large_batch_is_not_read_first_and_conflicts_are_still_found() {
    let url = logging_database();
    let (store, mut next) = (open(&url), 1);
    let mut create = async |first: Option<NewLink>| {
        next += 512;
        let new = (next..next + 511).map(|number| named(number, &format!("the-name-{number}")));
        let (batch, before) = (first.into_iter().chain(new).collect(), executed(&url));
        let mut outcomes = store.create(batch).await.unwrap();
        assert!(outcomes[1..].iter().all(is_created));
        (outcomes.swap_remove(0), executed(&url) - before)
    };
    let request = |hash| Some(Idempotency { key: "once".to_owned(), request_hash: [hash; 32] });
    let first = NewLink { idempotency: request(1), ..named(1, "our-shop") };
    store.create(vec![first]).await.unwrap();
    let below = |parent| NewLink { parents: vec![parent], owner: OwnerId(2), ..named(2, "our-shop/login") };
    for (conflict, expected, statements) in [
        (named(2, "our-shop"), CreateOutcome::AliasTaken, 3),
        (named(1, "another-name"), CreateOutcome::KeyTaken, 3),
        (NewLink { idempotency: request(2), ..named(2, "another-name") }, CreateOutcome::IdempotencyMismatch, 3),
        (below(Parent::Name("our-shop".parse().unwrap())), CreateOutcome::BelowOtherLink, 2),
        (below(Parent::Key(key(1))), CreateOutcome::BelowOtherLink, 2),
    ] {
        for _ in 0..streak::LONG_STREAK / 512 {
            create(None).await;
        }
        assert_eq!([create(None).await.1, create(None).await.1], [2, 1]);
        assert_eq!(create(Some(conflict)).await, (expected, statements));
    }
    assert_eq!(orphans(&store).await, 0);
}

/// Postgres keeps the plans of statements. If it read a small table as a whole, it would continue to do so after the
/// table has grown.
#[tokio::test]
async fn small_tables_are_not_read_as_a_whole() {
    let store = open_single(&database());
    let create = async |numbers: std::ops::Range<i64>| {
        for number in numbers {
            let idempotency = Some(Idempotency { key: number.to_string(), request_hash: [1; 32] });
            let link = NewLink { idempotency, ..plain(number, &format!("https://example.com/{number}")) };
            assert!(store.create(vec![link]).await.unwrap().iter().all(is_created));
            let link = plain(number + 100, &format!("https://example.com/plain/{number}"));
            assert!(store.create(vec![link]).await.unwrap().iter().all(is_created));
            assert!(store.find(key(number)).await.unwrap().is_some());
        }
        run(&store, "SELECT pg_stat_force_next_flush()").await;
        number(&store, "SELECT sum(seq_scan)::bigint FROM pg_stat_user_tables").await
    };
    create(1..4).await;
    run(&store, "ANALYZE").await;
    let before = create(4..5).await;
    assert_eq!(create(5..20).await, before);
}

/// Tests plain links and links with a name, because only the keys of the latter are looked up at first.
#[tokio::test]
async fn a_link_whose_key_is_taken_by_an_alias_leaves_no_other_rows() {
    let (store, ()) = fresh().await;
    let custom = NewLink { nonce: Some(1), reuse: false, ..plain(5, "https://custom.example/") };
    assert!(store.create(vec![custom]).await.unwrap().iter().all(is_created));
    let batch = |taken: NewLink| vec![plain(taken.key.get() + 100, "https://free.example/"), taken];
    let plain_batch = batch(plain(5, "https://a.example/"));
    let named_batch = batch(named(5, "a-name-of-its-own"));
    for batch in [plain_batch, named_batch] {
        let outcomes = store.create(batch).await.unwrap();
        assert_matches!(outcomes[..], [CreateOutcome::Created(_) | CreateOutcome::Reused(_), CreateOutcome::KeyTaken]);
        assert_eq!(orphans(&store).await, 0);
        let foreign = "SELECT count(*) FROM targets JOIN links USING (key) WHERE url = 'https://custom.example/'";
        assert_eq!(number(&store, foreign).await, 0);
    }
    let again = store.create(vec![plain(6, "https://a.example/"), named(7, "a-name-of-its-own")]).await.unwrap();
    assert!(again.iter().all(is_created), "{again:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stores_that_create_the_same_links_at_once_create_each_only_once() {
    const ROUNDS: i64 = 15;
    const EACH: i64 = 40;
    let url = database();
    let stores: Vec<PgStore> = (0..4).map(|_| open(&url)).collect();
    for round in 0..ROUNDS {
        let batch = |store: i64| {
            let mut batch: Vec<NewLink> = (0..EACH)
                .flat_map(|index| {
                    let drawn = 1 + 2 * (index + EACH * (store + 4 * round));
                    [
                        plain(drawn, &format!("https://example.com/{round}/{index}")),
                        named(drawn + 1, &format!("the-alias-{round}-{index}")),
                    ]
                })
                .collect();
            // Each store has the links in another order.
            let middle = batch.len() / 4 * usize::try_from(store).unwrap();
            batch.rotate_left(middle);
            if store % 2 == 1 {
                batch.reverse();
            }
            batch
        };
        let batches = (0..).zip(&stores).map(|(number, store)| {
            let batch = batch(number);
            async move { (batch.clone(), store.create(batch).await.unwrap()) }
        });
        let mut made: HashMap<String, Vec<CreateOutcome>> = HashMap::new();
        for (batch, outcomes) in join_all(batches).await {
            for (new, outcome) in batch.into_iter().zip(outcomes) {
                let name =
                    new.alias.map_or(new.content.unwrap().url.as_str().to_owned(), |alias| alias.as_str().to_owned());
                made.entry(name).or_default().push(outcome);
            }
        }
        for (name, outcomes) in made {
            let winner = outcomes.iter().find_map(|outcome| match outcome {
                CreateOutcome::Created(link) => Some(link.clone()),
                _ => None,
            });
            let winner = winner.unwrap_or_else(|| panic!("no store created {name}: {outcomes:?}"));
            let beaten = if winner.alias.is_some() { CreateOutcome::AliasTaken } else { CreateOutcome::Reused(winner) };
            assert_eq!(outcomes.iter().filter(|outcome| **outcome == beaten).count(), 3, "{name}: {outcomes:?}");
        }
    }
    assert_eq!(number(&stores[0], "SELECT count(*) FROM links").await, 2 * EACH * ROUNDS);
    assert_eq!(orphans(&stores[0]).await, 0);
}

#[tokio::test]
async fn an_idempotency_key_that_another_node_takes_meanwhile_is_replayed() {
    let (store, ()) = fresh().await;
    let request = |number| NewLink {
        idempotency: Some(Idempotency { key: "again".to_owned(), request_hash: [1; 32] }),
        reuse: false,
        ..plain(number, "https://example.com/")
    };
    let batches = (1..=8)
        .map(|number| store.create(vec![request(number), plain(100 + number, &format!("https://{number}.example/"))]));
    let outcomes = join_all(batches).await.into_iter().map(|outcomes| outcomes.unwrap().remove(0));
    let (made, repeated): (Vec<_>, Vec<_>) = outcomes.partition(is_created);
    let [CreateOutcome::Created(link)] = &made[..] else { panic!("{made:?}") };
    assert_eq!(repeated, vec![CreateOutcome::Replayed { link: link.clone(), created: true }; 7]);
    assert_eq!(orphans(&store).await, 0);
}

#[tokio::test]
async fn a_link_that_is_created_between_reading_and_inserting_is_reused() {
    let url = database();
    let (store, other) = (open(&url), open(&url));
    let theirs = [plain(1, "https://a.example/")];
    let (_, inserts) = Existing::default().decide(&theirs);
    let mut transaction = other.servers.primary().unwrap().pool.connections.begin().await.unwrap();
    insert::run(&mut transaction, &inserts).await.unwrap();
    let committing = async {
        until_one_waits(&other).await;
        transaction.commit().await.unwrap();
    };
    let (outcomes, ()) = tokio::join!(store.create(vec![plain(2, "https://a.example/")]), committing);
    assert_eq!(outcomes.unwrap(), [CreateOutcome::Reused(theirs[0].link())]);
}

/// Simulates two equal hashes, as if the first link had another URL or another owner.
#[tokio::test]
async fn a_link_with_the_same_hash_by_chance_is_never_reused() {
    for other in ["UPDATE links SET url = 'https://other.example/'", "UPDATE links SET owner_id = 2"] {
        let (store, ()) = fresh().await;
        store.create(vec![plain(1, "https://a.example/")]).await.unwrap();
        run(&store, other).await;
        let batch = vec![plain(2, "https://a.example/"), plain(3, "https://a.example/")];
        let outcomes = store.create(batch).await.unwrap();
        assert!(outcomes.iter().all(is_created), "{outcomes:?}");
        assert_eq!(number(&store, "SELECT key FROM targets").await, 1, "the first link keeps its entry");
    }
}

#[tokio::test]
async fn requests_succeed_even_if_their_connection_is_dead() {
    let url = database();
    let (store, killer) = (open(&url), open_single(&url));
    for round in 0..5 {
        number(&killer, KILL_OTHERS).await;
        let first = 1 + 10 * round;
        assert!(store.create(vec![named(first, &format!("the-alias-{round}"))]).await.unwrap().iter().all(is_created));
        number(&killer, KILL_OTHERS).await;
        assert!(store.find(key(first)).await.unwrap().is_some());
        number(&killer, KILL_OTHERS).await;
        assert!(store.edit(key(first), DELETE).await.unwrap().is_ok());
    }
}
