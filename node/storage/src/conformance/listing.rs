//! Lists of links: their order, their pages, and which links each owner sees.

use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::link::search_text::search_terms;
use stint_model::links::ports::link_store::{Edit, LinkChange, ListPosition, ListQuery, NewLink};
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::links::short_domain::{DomainId, Place};

use super::searching::index_all;
use super::{DELETE, Store, at, insert, key, new, tags, with_tags};
use crate::conformance::Content as _;

/// The keys of a list, read in pages of `limit`.
async fn pages(store: &dyn Store, owner: Option<i64>, tag: Option<&str>, limit: usize) -> Vec<i64> {
    let mut keys = Vec::new();
    let mut after = None;
    loop {
        let query = ListQuery {
            owner: owner.map(OwnerId),
            tag: tag.map(str::to_owned),
            domain: OnDomain::Any,
            deleted: false,
            after,
            limit,
        };
        let page = store.list(query).await.unwrap();
        assert!(page.len() <= limit, "a page of {limit} has {} links", page.len());
        let Some(last) = page.last() else { return keys };
        after = Some(ListPosition { created_at: last.created_at, key: last.key });
        keys.extend(page.iter().map(|link| link.key.get()));
        assert!(keys.len() <= 100, "the list does not end: {keys:?}");
    }
}

#[track_caller]
fn sorted_by<K: Ord>(mut links: Vec<NewLink>, order: impl Fn(&NewLink) -> K) -> Vec<i64> {
    links.sort_by_key(|link| std::cmp::Reverse(order(link)));
    links.iter().map(|link| link.key.get()).collect()
}

/// Links of two owners in random order. Some have the same time, and some have negative keys.
fn many() -> Vec<NewLink> {
    let keys = [7, -3, 12, 1, 900, -900, 5, 44, 2, 31, 8, -7];
    let times = [8191, 8191, 8192, 60_000, 1, 60_000, 8191, 60_000, 1, 8192, 20_000, 16_384];
    let entries = keys.into_iter().zip(times).zip(0..);
    entries
        .map(|((number, moment), index)| NewLink {
            created_at: at(moment),
            owner: OwnerId(if index % 4 == 3 { 2 } else { 1 }),
            ..new(number).tagged(if index % 3 == 0 { &["a", "b"] } else { &["b"] })
        })
        .collect()
}

pub(crate) async fn links_are_listed_newest_first_whatever_the_page_size(store: &dyn Store) {
    insert(store, many()).await;
    assert_eq!(store.count_links(OwnerId(1), 100).await.unwrap(), 9);
    assert_eq!(store.count_links(OwnerId(1), 4).await.unwrap(), 4);
    let mine = many().into_iter().filter(|link| link.owner == OwnerId(1)).collect();
    let expected = sorted_by(mine, |link| (link.created_at, link.key));
    assert_eq!(expected.len(), 9);
    for limit in 1..=expected.len() + 1 {
        assert_eq!(pages(store, Some(1), None, limit).await, expected, "in pages of {limit}");
    }
    assert_eq!(pages(store, Some(1), None, 0).await, [0; 0]);
}

pub(crate) async fn a_tag_lists_its_links_in_the_same_order(store: &dyn Store) {
    insert(store, many()).await;
    for tag in ["a", "b"] {
        let has_tag = |link: &NewLink| {
            link.owner == OwnerId(1) && link.content.as_ref().unwrap().tags.iter().any(|known| known == tag)
        };
        let tagged: Vec<_> = many().into_iter().filter(has_tag).collect();
        let expected = sorted_by(tagged, |link| (link.created_at, link.key));
        assert!(expected.len() > 2);
        for limit in 1..=expected.len() + 1 {
            assert_eq!(pages(store, Some(1), Some(tag), limit).await, expected, "in pages of {limit}");
        }
    }
    assert_eq!(pages(store, Some(1), Some("c"), 10).await, [0; 0]);
}

pub(crate) async fn without_an_owner_all_links_are_listed_newest_first(store: &dyn Store) {
    insert(store, many()).await;
    let expected = sorted_by(many(), |link| (link.created_at, link.key));
    for limit in 1..=expected.len() + 1 {
        assert_eq!(pages(store, None, None, limit).await, expected, "in pages of {limit}");
    }
}

pub(crate) async fn a_link_is_listed_only_under_its_current_tags(store: &dyn Store) {
    insert(store, [with_tags(1, &["a", "b"]), with_tags(2, &["a"])]).await;
    let change = LinkChange { tags: Some(tags(&["b", "c"])), ..LinkChange::default() };
    store.edit(key(1), Edit::Change(change)).await.unwrap().unwrap();
    let listed = async |tag| pages(store, Some(1), Some(tag), 10).await;
    assert_eq!((listed("a").await, listed("b").await, listed("c").await), (vec![2], vec![1], vec![1]));
}

pub(crate) async fn tags_are_case_sensitive(store: &dyn Store) {
    insert(store, [with_tags(1, &["News"]), with_tags(2, &["news"]), with_tags(3, &["News", "news"])]).await;
    assert_eq!(pages(store, Some(1), Some("News"), 10).await, [3, 1]);
    assert_eq!(pages(store, Some(1), Some("news"), 10).await, [3, 2]);
    assert_eq!(pages(store, Some(1), Some("NEWS"), 10).await, [0; 0]);
}

pub(crate) async fn an_owner_sees_only_its_own_links(store: &dyn Store) {
    let of = |owner, number| NewLink { owner: OwnerId(owner), ..with_tags(number, &["a"]) };
    insert(store, [of(0, 1), of(1, 2), of(2, 3)]).await;
    for (owner, number) in [(0, 1), (1, 2), (2, 3)] {
        assert_eq!(pages(store, Some(owner), None, 10).await, [number]);
        assert_eq!(pages(store, Some(owner), Some("a"), 10).await, [number]);
    }
    assert_eq!(pages(store, Some(3), None, 10).await, [0; 0]);
}

/// Covers both query plans: domain 1 has more links than the threshold `on_domain::FEW`, and domain 2 has fewer.
pub(crate) async fn every_list_and_search_can_be_limited_to_a_domain(store: &dyn Store) {
    let link = |number: i64| NewLink {
        created_at: at(number),
        owner: OwnerId(if number % 5 == 0 { 2 } else { 1 }),
        place: Place::from_stored(if number % 13 == 1 {
            Some(2)
        } else {
            [None, Some(-2), Some(1)][usize::try_from(number % 3).unwrap()]
        }),
        clicks: 100 - number.unsigned_abs(),
        ..new(number).tagged(if number % 2 == 0 { &["even"] } else { &[] })
    };
    insert(store, (1..=40).map(link)).await;
    store.edit(key(2), DELETE).await.unwrap().unwrap();
    index_all(store).await;
    for domain in [0, 1, 2, 3].map(DomainId::new).map(OnDomain::only) {
        let on_domain = || (1..=40).rev().filter(|number| domain.includes(link(*number).place.domain()));
        let query = |owner, tag: Option<&str>| ListQuery {
            owner,
            tag: tag.map(str::to_owned),
            domain,
            deleted: false,
            after: None,
            limit: 40,
        };
        let keys = |links: Vec<Link>| links.iter().map(|link| link.key.get()).collect::<Vec<_>>();
        for (owner, tag) in [(None, None), (Some(OwnerId(1)), None), (Some(OwnerId(1)), Some("even"))] {
            let fits =
                |number: &i64| owner.is_none_or(|it| it == link(*number).owner) && (tag.is_none() || number % 2 == 0);
            let expected: Vec<i64> = on_domain().filter(|number| *number != 2).filter(fits).collect();
            let case = format!("{domain:?} {owner:?} {tag:?}");
            assert_eq!(keys(store.list(query(owner, tag)).await.unwrap()), expected, "{case}");
            let found = store.search(query(owner, tag), search_terms("https").swap_remove(0)).await.unwrap();
            assert_eq!(keys(found), expected, "searched: {case}");
            let second = ListQuery {
                after: Some(ListPosition { created_at: at(20), key: key(20) }),
                limit: 2,
                ..query(owner, tag)
            };
            let older: Vec<i64> = expected.iter().copied().filter(|number| *number < 20).take(2).collect();
            assert_eq!(keys(store.list(second).await.unwrap()), older, "a later page: {case}");
            if tag.is_none() {
                let clicked = store.list_by_clicks(owner, domain, None, 40).await.unwrap();
                assert_eq!(keys(clicked.into_iter().rev().map(|(link, _)| link).collect()), expected, "clicks: {case}");
            }
        }
        let exported = store.list(ListQuery { deleted: true, ..query(None, None) }).await.unwrap();
        assert_eq!(keys(exported), on_domain().collect::<Vec<_>>(), "{domain:?}");
    }
}
