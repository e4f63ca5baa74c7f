//! Creating links: what is stored, and how conflicts are resolved, within a batch and with existing links.

use stint_model::access::OwnerId;
use stint_model::links::link::{Link, MAX_RESTORED_CLICKS};
use stint_model::links::ports::link_store::{CreateOutcome, Edit, LinkChange, ListQuery, NewLink, VisitOutcome};
use stint_model::links::short_domain::on_domain::OnDomain;

use super::{
    Store, alias, at, create, disabled, found, insert, key, made, new, repeatable, reusable, with_alias,
    with_everything,
};
use crate::conformance::Content as _;

pub(crate) async fn a_created_link_is_found_as_it_was_given(store: &dyn Store) {
    let whole = with_everything(7);
    assert_eq!(create(store, whole.clone()).await, CreateOutcome::Created(made(&whole)));
    assert_eq!(found(store, 7).await, made(&whole));
    assert_eq!(store.find_alias(&whole.alias.unwrap()).await.unwrap(), Some(key(7)));
    insert(store, [new(9).with(|content| content.disabled = Some(disabled(false, None)))]).await;
    assert_eq!(found(store, 9).await.content.unwrap().disabled, Some(disabled(false, None)));
    assert_eq!(store.find(key(8)).await.unwrap(), None);
    assert_eq!(store.find_alias(&alias("another-name")).await.unwrap(), None);
}

pub(crate) async fn a_link_is_created_with_all_its_pointers_or_not_at_all(store: &dyn Store) {
    let pointer = |number, name| NewLink { content: None, ..with_alias(number, name) };
    let first = NewLink { pointers: vec![pointer(2, "old-name"), pointer(3, "older-name")], ..with_alias(1, "a-name") };
    insert(store, [first]).await;
    assert_eq!(store.find_alias(&alias("older-name")).await.unwrap(), Some(key(3)));
    assert_eq!(found(store, 2).await.content, None);
    for (taken, expected) in
        [(pointer(6, "old-name"), CreateOutcome::AliasTaken), (pointer(3, "unused-name"), CreateOutcome::KeyTaken)]
    {
        let second = NewLink { pointers: vec![pointer(5, "free-name"), taken], ..with_alias(4, "another-name") };
        assert_eq!(create(store, second).await, CreateOutcome::Pointer(1, Box::new(expected)));
    }
    insert(store, [with_alias(4, "another-name"), with_alias(5, "free-name")]).await;
}

pub(crate) async fn an_empty_batch_does_nothing(store: &dyn Store) {
    assert_eq!(store.create(Vec::new()).await.unwrap(), []);
    assert_eq!(store.count_visits(Vec::new()).await.unwrap(), []);
}

pub(crate) async fn of_equal_urls_the_first_is_created_and_the_others_reuse_it(store: &dyn Store) {
    let first = reusable(1, "https://a.example/");
    let batch = vec![first.clone(), reusable(2, "https://a.example/"), reusable(3, "https://b.example/")];
    let expected = [
        CreateOutcome::Created(made(&first)),
        CreateOutcome::Reused(made(&first)),
        CreateOutcome::Created(made(&reusable(3, "https://b.example/"))),
    ];
    assert_eq!(store.create(batch).await.unwrap(), expected);
    assert_eq!(create(store, reusable(4, "https://a.example/")).await, CreateOutcome::Reused(made(&first)));
    for unused in [2, 4] {
        assert_eq!(store.find(key(unused)).await.unwrap(), None);
    }
}

pub(crate) async fn only_the_same_owner_and_url_are_reused(store: &dyn Store) {
    let target = "https://a.example/";
    let of = |owner, number| NewLink { owner: OwnerId(owner), ..reusable(number, target) };
    insert(store, [of(1, 1), of(2, 2)]).await;
    insert(store, [reusable(3, "https://a.example"), reusable(4, "https://A.example/")]).await;
    insert(store, [NewLink { reuse: false, ..reusable(5, target) }]).await;
    assert_eq!(create(store, of(1, 6)).await, CreateOutcome::Reused(made(&of(1, 1))));
    assert_eq!(create(store, of(2, 7)).await, CreateOutcome::Reused(made(&of(2, 2))));
}

pub(crate) async fn a_reused_link_is_returned_with_its_latest_changes(store: &dyn Store) {
    insert(store, [reusable(1, "https://a.example/")]).await;
    let change = LinkChange { title: Some(Some("New".parse().unwrap())), ..LinkChange::default() };
    let now = store.edit(key(1), Edit::Change(change)).await.unwrap().unwrap();
    assert_eq!(now.version, 2);
    assert_eq!(create(store, reusable(2, "https://a.example/")).await, CreateOutcome::Reused(now));
}

pub(crate) async fn of_equal_aliases_the_first_wins(store: &dyn Store) {
    let outcomes =
        store.create(vec![with_alias(1, "our-summer-sale"), with_alias(2, "our-summer-sale")]).await.unwrap();
    assert_eq!(outcomes, [CreateOutcome::Created(made(&with_alias(1, "our-summer-sale"))), CreateOutcome::AliasTaken]);
    assert_eq!(create(store, with_alias(3, "our-summer-sale")).await, CreateOutcome::AliasTaken);
    assert_eq!(store.find_alias(&alias("our-summer-sale")).await.unwrap(), Some(key(1)));
}

pub(crate) async fn of_equal_keys_the_first_wins(store: &dyn Store) {
    let other = new(1).leading_to("https://other.example/");
    let outcomes = store.create(vec![new(1), other.clone()]).await.unwrap();
    assert_eq!(outcomes, [CreateOutcome::Created(made(&new(1))), CreateOutcome::KeyTaken]);
    assert_eq!(create(store, other).await, CreateOutcome::KeyTaken);
    assert_eq!(found(store, 1).await, made(&new(1)));
}

pub(crate) async fn an_entry_that_fails_takes_neither_key_nor_alias(store: &dyn Store) {
    insert(store, [with_alias(1, "taken-already")]).await;
    let batch =
        vec![with_alias(2, "taken-already"), with_alias(1, "free-until-now"), new(2), with_alias(3, "free-until-now")];
    let expected = [
        CreateOutcome::AliasTaken,
        CreateOutcome::KeyTaken,
        CreateOutcome::Created(made(&new(2))),
        CreateOutcome::Created(made(&with_alias(3, "free-until-now"))),
    ];
    assert_eq!(store.create(batch).await.unwrap(), expected);
    assert_eq!(found(store, 2).await, made(&new(2)));
    assert_eq!(store.find_alias(&alias("free-until-now")).await.unwrap(), Some(key(3)));
}

pub(crate) async fn a_failing_entry_does_not_affect_the_others(store: &dyn Store) {
    insert(store, [new(10), with_alias(11, "taken-already")]).await;
    let batch = vec![new(1), new(10), with_alias(2, "taken-already"), new(3), new(3), with_alias(4, "my-own-name")];
    let outcomes = store.create(batch).await.unwrap();
    let created = |new: &NewLink| CreateOutcome::Created(made(new));
    let expected = [
        created(&new(1)),
        CreateOutcome::KeyTaken,
        CreateOutcome::AliasTaken,
        created(&new(3)),
        CreateOutcome::KeyTaken,
        created(&with_alias(4, "my-own-name")),
    ];
    assert_eq!(outcomes, expected);
    for number in [1, 3, 4] {
        assert_eq!(found(store, number).await.version, 1);
    }
}

pub(crate) async fn a_large_batch_is_created_whole(store: &dyn Store) {
    let batch: Vec<NewLink> = (1..=512)
        .map(|number| NewLink {
            alias: Some(alias(&format!("the-link-{number}"))),
            ..new(number).tagged(&["all", &format!("t{}", number % 7)])
        })
        .collect();
    let expected: Vec<Link> = batch.iter().map(made).collect();
    let outcomes = store.create(batch).await.unwrap();
    assert_eq!(outcomes, expected.iter().cloned().map(CreateOutcome::Created).collect::<Vec<_>>());
    for link in expected.iter().step_by(37) {
        assert_eq!(store.find(link.key).await.unwrap().as_ref(), Some(link));
        assert_eq!(store.find_alias(link.alias.as_ref().unwrap()).await.unwrap(), Some(link.key));
    }
}

pub(crate) async fn aliases_are_case_sensitive(store: &dyn Store) {
    insert(store, [with_alias(1, "our-summer-sale"), with_alias(2, "Our-Summer-Sale")]).await;
    assert_eq!(store.find_alias(&alias("Our-Summer-Sale")).await.unwrap(), Some(key(2)));
    assert_eq!(store.find_alias(&alias("OUR-SUMMER-SALE")).await.unwrap(), None);
}

pub(crate) async fn a_restored_link_keeps_its_creation_time_and_visits(store: &dyn Store) {
    let restored = NewLink { created_at: at(-9_000), ..repeatable(new(1).limited_to(3, 2), "again", 1) };
    insert(store, [restored.clone(), new(2).limited_to(3, 3), new(3).limited_to(3, 9)]).await;
    assert_eq!(found(store, 1).await, made(&restored));
    let outcomes = store.count_visits([1, 1, 2, 3].map(key).to_vec()).await.unwrap();
    assert_eq!(outcomes, [VisitOutcome::Counted, VisitOutcome::UsedUp, VisitOutcome::UsedUp, VisitOutcome::UsedUp]);
    assert_eq!(store.forget_idempotency_before(at(0)).await.unwrap(), 0, "the request is not as old as the link");
}

pub(crate) async fn starting_clicks_count_once_and_only_for_a_link_that_is_created(store: &dyn Store) {
    let clicked = |clicks, link| NewLink { clicks, ..link };
    let first = clicked(17, repeatable(new(1), "again", 1));
    let (most, deleted) = (clicked(MAX_RESTORED_CLICKS, new(2)), NewLink { content: None, ..clicked(9, new(3)) });
    let foreign = NewLink { owner: OwnerId(0), ..clicked(20, new(5)) };
    let batch = vec![first.clone(), first.clone(), most, deleted, new(4), foreign, clicked(100, new(4))];
    store.create(batch).await.unwrap();
    store.create(vec![first, clicked(100, new(2))]).await.unwrap();
    let most = i64::try_from(MAX_RESTORED_CLICKS).unwrap();
    for (owner, expected) in [(None, &[(2, most), (5, 20), (1, 17)][..]), (Some(OwnerId(1)), &[(2, most), (1, 17)])] {
        let listed = store.list_by_clicks(owner, OnDomain::Any, None, 10).await.unwrap();
        let listed: Vec<_> = listed.iter().map(|(link, clicks)| (link.key.get(), *clicks)).collect();
        assert_eq!(listed, expected);
    }
}

pub(crate) async fn a_deleted_link_can_be_restored_as_deleted(store: &dyn Store) {
    let deleted = NewLink { content: None, ..with_alias(2, "a-name-of-its-own") };
    insert(store, [new(1), deleted.clone(), new(3)]).await;
    assert_eq!(found(store, 2).await, made(&deleted));
    assert_eq!(found(store, 2).await.content, None);
    assert_eq!(create(store, new(2)).await, CreateOutcome::KeyTaken);
    assert_eq!(create(store, with_alias(4, "a-name-of-its-own")).await, CreateOutcome::AliasTaken);
    for (deleted, expected) in [(false, &[3, 1][..]), (true, &[3, 2, 1])] {
        let query = ListQuery { owner: None, tag: None, domain: OnDomain::Any, deleted, after: None, limit: 10 };
        let listed: Vec<i64> = store.list(query).await.unwrap().iter().map(|link| link.key.get()).collect();
        assert_eq!(listed, expected);
    }
}
