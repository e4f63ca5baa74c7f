//! Repeated requests with the same `Idempotency-Key` return the link of the first one.

use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{CreateOutcome, EarlierRequest, Edit, LinkChange, NewLink};

use super::{DELETE, Store, at, create, insert, key, made, new, repeatable, reusable, with_alias};

fn replayed(link: Link) -> CreateOutcome {
    CreateOutcome::Replayed { link, created: true }
}

pub(crate) async fn a_repeat_in_one_batch_is_answered_with_the_first_link(store: &dyn Store) {
    let first = repeatable(new(1), "again", 1);
    let outcomes = store.create(vec![first.clone(), repeatable(new(2), "again", 1)]).await.unwrap();
    assert_eq!(outcomes, [CreateOutcome::Created(made(&first)), replayed(made(&first))]);
    assert_eq!(store.find(key(2)).await.unwrap(), None);
}

pub(crate) async fn a_repeat_in_a_later_batch_is_answered_with_the_link_as_it_is_now(store: &dyn Store) {
    insert(store, [repeatable(with_alias(1, "my-own-name"), "again", 1)]).await;
    let repeat = repeatable(with_alias(2, "my-own-name"), "again", 1);
    let change = LinkChange { title: Some(Some("New".parse().unwrap())), ..LinkChange::default() };
    let now = store.edit(key(1), Edit::Change(change)).await.unwrap().unwrap();
    assert_eq!(create(store, repeat.clone()).await, replayed(now));
    let tombstone = store.edit(key(1), DELETE).await.unwrap().unwrap();
    assert_eq!(create(store, repeat).await, replayed(tombstone));
}

pub(crate) async fn a_repeated_request_that_reused_a_link_is_not_reported_as_created(store: &dyn Store) {
    let first = reusable(1, "https://a.example/");
    insert(store, [first.clone()]).await;
    let reuse = |number| repeatable(reusable(number, "https://a.example/"), "again", 1);
    assert_eq!(create(store, reuse(2)).await, CreateOutcome::Reused(made(&first)));
    let repeated = CreateOutcome::Replayed { link: made(&first), created: false };
    assert_eq!(create(store, reuse(3)).await, repeated);
}

pub(crate) async fn a_request_can_reuse_a_link_of_its_own_batch(store: &dyn Store) {
    let first = reusable(1, "https://a.example/");
    let reuse = |number| repeatable(reusable(number, "https://a.example/"), "again", 1);
    let outcomes = store.create(vec![first.clone(), reuse(2), reuse(3)]).await.unwrap();
    let repeated = CreateOutcome::Replayed { link: made(&first), created: false };
    assert_eq!(outcomes, [CreateOutcome::Created(made(&first)), CreateOutcome::Reused(made(&first)), repeated.clone()]);
    assert_eq!(create(store, reuse(4)).await, repeated);
}

pub(crate) async fn earlier_requests_are_found_by_owner_and_idempotency_key(store: &dyn Store) {
    let (first, second) = (repeatable(reusable(1, "https://a.example/"), "one", 1), repeatable(new(2), "two", 2));
    insert(store, [first.clone(), second.clone(), repeatable(new(3), "three", 3)]).await;
    let reuse = repeatable(reusable(4, "https://a.example/"), "four", 4);
    assert_eq!(create(store, reuse.clone()).await, CreateOutcome::Reused(made(&first)));
    let request = |new: NewLink, link, created| EarlierRequest {
        idempotency: new.idempotency.unwrap(),
        link: key(link),
        created,
    };
    let wanted = ["two", "four", "one", "none"].map(str::to_owned).to_vec();
    let mut found = store.find_requests(OwnerId(1), wanted.clone()).await.unwrap();
    found.sort_by(|one, other| one.idempotency.key.cmp(&other.idempotency.key));
    assert_eq!(found, [request(reuse, 1, false), request(first, 1, true), request(second, 2, true)]);
    assert_eq!(store.find_requests(OwnerId(2), wanted).await.unwrap(), []);
}

pub(crate) async fn an_idempotency_key_with_another_request_is_a_mismatch(store: &dyn Store) {
    let first = repeatable(new(1), "again", 1);
    let outcomes = store.create(vec![first.clone(), repeatable(new(2), "again", 2)]).await.unwrap();
    assert_eq!(outcomes, [CreateOutcome::Created(made(&first)), CreateOutcome::IdempotencyMismatch]);
    assert_eq!(create(store, repeatable(new(3), "again", 3)).await, CreateOutcome::IdempotencyMismatch);
    assert_eq!(create(store, repeatable(new(4), "again", 1)).await, replayed(made(&first)));
    for unused in [2, 3, 4] {
        assert_eq!(store.find(key(unused)).await.unwrap(), None);
    }
}

pub(crate) async fn idempotency_keys_belong_to_their_owner(store: &dyn Store) {
    let of = |owner, number| NewLink { owner: OwnerId(owner), ..repeatable(new(number), "again", 1) };
    insert(store, [of(1, 1), of(2, 2), repeatable(new(3), "Again", 1), repeatable(new(4), "1", 1)]).await;
}

pub(crate) async fn a_request_that_failed_may_be_repeated_with_another_key(store: &dyn Store) {
    insert(store, [new(1)]).await;
    let first = repeatable(new(1), "again", 1);
    let second = repeatable(new(2), "again", 1);
    assert_eq!(create(store, first.clone()).await, CreateOutcome::KeyTaken);
    let outcomes = store.create(vec![first, second.clone()]).await.unwrap();
    assert_eq!(outcomes, [CreateOutcome::KeyTaken, CreateOutcome::Created(made(&second))]);
}

pub(crate) async fn idempotency_keys_older_than_a_given_time_are_deleted(store: &dyn Store) {
    let made_at =
        |number, moment| NewLink { requested_at: at(moment), ..repeatable(new(number), &moment.to_string(), 1) };
    insert(store, [made_at(1, 10), made_at(2, 20), made_at(3, 30)]).await;
    assert_eq!(store.forget_idempotency_before(at(20)).await.unwrap(), 1);
    assert_eq!(create(store, made_at(5, 20)).await, replayed(made(&made_at(2, 20))));
    insert(store, [made_at(4, 10)]).await;
    assert_eq!(store.forget_idempotency_before(at(31)).await.unwrap(), 3);
    assert_eq!(store.forget_idempotency_before(at(31)).await.unwrap(), 0);
}
