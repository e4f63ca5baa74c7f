//! The search: what is found, in which order, and that no link is missing before or after it is indexed.

use parking_lot::Mutex;
use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::link::search_text::{Words, search_terms, search_text};
use stint_model::links::ports::link_search::{Clues, IndexBatch, PAGE_BYTES, is_full_page};
use stint_model::links::ports::link_store::{Edit, LinkChange, ListPosition, ListQuery, NewLink};
use stint_model::links::short_domain::on_domain::OnDomain;

use super::{DELETE, Store, at, insert, key, new, url, with_tags};
use crate::conformance::Content as _;

fn text_of(link: &Link) -> Option<String> {
    search_text(link, &format!("Code{}", link.key))
}

/// The live links that aren't indexed.
async fn unindexed(store: &dyn Store, owner: Option<i64>) -> Vec<i64> {
    unindexed_with(store, owner, &search_terms("://")[0], |_| true).await
}

/// The keys of the unindexed links that the store returns as candidates for `words`, and whose text `keep` accepts.
async fn unindexed_with(
    store: &dyn Store,
    owner: Option<i64>,
    words: &Words,
    keep: impl Fn(&str) -> bool + Send + Sync,
) -> Vec<i64> {
    let (keys, mut after) = (Mutex::new(Vec::new()), i64::MIN);
    let note = |link: Link| keys.lock().extend(text_of(&link).filter(|text| keep(text)).map(|_| link.key.get()));
    let clues = Clues { parts: [words.clue(); 2], are_in_code: &|key| format!("code{key}").contains(words.clue()) };
    while let Some(next) = store.unindexed(owner.map(OwnerId), &clues, after, &note).await.unwrap() {
        after = next;
    }
    let mut keys = keys.into_inner();
    keys.sort_unstable();
    keys.dedup();
    keys
}

pub(super) async fn index_all(store: &dyn Store) {
    while !unindexed(store, None).await.is_empty() {
        store.index_links(&text_of, IndexBatch { cost: 1 << 20, skipped: 0 }).await.unwrap();
    }
}

/// The keys of the indexed links that contain a text, read in pages of `limit`.
pub(super) async fn found(
    store: &dyn Store,
    owner: Option<i64>,
    tag: Option<&str>,
    text: &str,
    limit: usize,
) -> Vec<i64> {
    let term = search_terms(text).swap_remove(0);
    let (mut keys, mut after) = (Vec::new(), None);
    loop {
        let query = ListQuery {
            owner: owner.map(OwnerId),
            tag: tag.map(str::to_owned),
            domain: OnDomain::Any,
            deleted: false,
            after,
            limit,
        };
        let page = store.search(query, term.clone()).await.unwrap();
        keys.extend(page.iter().map(|link| link.key.get()));
        match page.last() {
            Some(last) if is_full_page(page.iter(), limit) => {
                after = Some(ListPosition { created_at: last.created_at, key: last.key });
            }
            _ => return keys,
        }
    }
}

pub(crate) async fn any_part_of_any_field_is_found_in_any_script(store: &dyn Store) {
    let targets = [
        "https://a.example/x/?b=%22c%22&d=100%25",
        "https://例え.jp/東京",
        "https://example.com/%D0%9C%D0%BE%D1%81%D0%BA%D0%B2%D0%B0",
        "https://a.example/under_score",
    ];
    let links = (1..).zip(targets).map(|(number, target)| new(number).leading_to(target));
    insert(store, links).await;
    let titled = with_tags(5, &["Spring sale"]).with(|it| it.title = Some("“Été” 🏖️ 50% off_".parse().unwrap()));
    let plain = with_tags(6, &["Say \"Hi\""]).with(|it| it.title = Some("Plain TITLE".parse().unwrap()));
    insert(store, [titled, plain, with_tags(7, &["Autumn"]).with(|it| it.title = Some("OFFER".parse().unwrap()))])
        .await;
    let cases = [
        ("/?b", &[1][..]),
        ("\"c\"", &[1]),
        ("%22&D=", &[1]),
        ("://", &[7, 6, 5, 4, 3, 2, 1]),
        ("え.j", &[2]),
        ("xn--r8jz45g", &[2]),
        ("京", &[2]),
        ("МОСК", &[3]),
        ("r_s", &[4]),
        ("r.s", &[]),
        ("“été” 🏖", &[5]),
        ("50% off_", &[5]),
        ("ing s", &[5]),
        ("ode3", &[3]),
        ("sale 50 été", &[5]),
        ("score a.example", &[4]),
        ("a.example d= x/", &[1]),
        ("sale score", &[]),
        ("a.example/under_score/more", &[]),
        ("nowhere", &[]),
        ("ode4", &[4]),
        ("\"hi\"", &[6]),
        ("offer", &[7]),
        ("autumn", &[7]),
        ("ÉTÉ", &[5]),
    ];
    for (text, expected) in cases {
        let words = search_terms(text).swap_remove(0);
        let keys = unindexed_with(store, None, &words, |text| words.are_in(text)).await;
        assert!(keys.iter().rev().eq(expected), "{text}, before it is indexed: {keys:?}");
    }
    index_all(store).await;
    for (text, expected) in cases {
        assert_eq!(found(store, None, None, text, 10).await, expected, "{text}");
        assert_eq!(found(store, Some(1), None, text, 10).await, expected, "{text}, of its owner");
        assert_eq!(found(store, Some(2), None, text, 10).await, [0; 0], "{text}, of another owner");
    }
}

pub(crate) async fn matches_are_paged_newest_first(store: &dyn Store) {
    // Enough links that the search must use the index. Some have the same creation time.
    let links = (1..=40).map(|number| NewLink {
        created_at: at(number * 7 % 20),
        owner: OwnerId(1 + number % 2),
        ..with_tags(number, if number % 3 == 0 { &["New", "x"] } else { &["new"] })
            .leading_to(&format!("https://{}.example/", if number % 5 == 0 { "rare" } else { "common" }))
    });
    let links: Vec<NewLink> = links.collect();
    store.create(links.clone()).await.unwrap();
    index_all(store).await;
    for text in ["https://", "common", "rare"] {
        for (owner, tag) in [(None, None), (Some(1), None), (Some(2), Some("New")), (Some(1), Some("new"))] {
            let matches = |link: &&NewLink| {
                link.content.as_ref().unwrap().url.as_str().contains(text)
                    && owner.is_none_or(|owner| link.owner == OwnerId(owner))
                    && tag.is_none_or(|tag| link.content.as_ref().unwrap().tags.iter().any(|known| known == tag))
            };
            let mut expected: Vec<&NewLink> = links.iter().filter(matches).collect();
            expected.sort_by_key(|link| std::cmp::Reverse((link.created_at, link.key)));
            let expected: Vec<i64> = expected.iter().map(|link| link.key.get()).collect();
            for limit in [1, 3, 50] {
                let pages = found(store, owner, tag, text, limit).await;
                assert_eq!(pages, expected, "{text} of {owner:?} with {tag:?} in pages of {limit}");
            }
        }
    }
}

pub(crate) async fn a_link_is_found_only_by_its_current_text(store: &dyn Store) {
    let title = |text: &str| LinkChange { title: Some(Some(text.parse().unwrap())), ..LinkChange::default() };
    insert(store, [new(1), new(2), NewLink { owner: OwnerId(2), ..new(3) }]).await;
    assert_eq!((unindexed(store, None).await, unindexed(store, Some(2)).await), (vec![1, 2, 3], vec![3]));
    index_all(store).await;
    store.edit(key(1), Edit::Change(title("Winter"))).await.unwrap().unwrap();
    index_all(store).await;
    store.edit(key(1), Edit::Change(title("Summer"))).await.unwrap().unwrap();
    store.edit(key(2), DELETE).await.unwrap().unwrap();
    assert_eq!(unindexed(store, None).await, [1], "until it is indexed again, a search reads it from here");
    for text in ["Winter", "example.com/2"] {
        assert_eq!(found(store, None, None, text, 10).await, [0; 0], "{text}");
    }
    index_all(store).await;
    assert_eq!(found(store, None, None, "Summer", 10).await, [1]);
    assert_eq!(found(store, None, None, "example.com", 10).await, [3, 1]);
}

/// Any change queues the link for indexing, so a new searchable field needs no change to the trigger
/// `queue_changed_link`.
pub(crate) async fn a_link_is_indexed_again_whichever_field_has_changed(store: &dyn Store) {
    insert(store, [new(1)]).await;
    index_all(store).await;
    let change = LinkChange { max_visits: Some(Some(1)), ..LinkChange::default() };
    store.edit(key(1), Edit::Change(change)).await.unwrap().unwrap();
    assert_eq!(unindexed(store, None).await, [1]);
}

/// Postgres looks up only the rare trigrams of a text, unless too many links have them.
pub(crate) async fn a_text_with_common_and_rare_parts_must_match_as_a_whole(store: &dyn Store) {
    let target = |number| match number {
        1 | 2 => "https://common.example/rare",
        3 => "https://other.example/rare",
        4..=10 => "https://common.example/often",
        _ => "https://common.example/",
    };
    insert(store, (1..=60).map(|number| new(number).leading_to(target(number)))).await;
    index_all(store).await;
    for limit in [1, 100] {
        assert_eq!(found(store, None, None, "common.example/rare", limit).await, [2, 1]);
        assert_eq!(found(store, None, None, "common.example/often", limit).await, [10, 9, 8, 7, 6, 5, 4]);
    }
    assert_eq!(found(store, Some(77), None, "common.example/rare", 100).await, [0; 0]);
    assert_eq!(found(store, None, Some("tag"), "common.example/rare", 100).await, [0; 0]);
}

pub(crate) async fn a_batch_of_the_index_ends_at_its_cost_and_can_leave_out_the_first_entry(store: &dyn Store) {
    let long = |number| new(number).leading_to(&format!("https://a.example/{}", "x".repeat(5000)));
    insert(store, [new(1)]).await;
    store.create((2..=11).map(long).collect()).await.unwrap();
    // The cost of indexing a link is its size plus the size of its search text, in bytes.
    for (cost, skipped, left) in [(25_000, 1, &[1, 5, 6, 7, 8, 9, 10, 11][..]), (1, 1, &[1, 6, 7, 8, 9, 10, 11])] {
        assert!(store.index_links(&text_of, IndexBatch { cost, skipped }).await.unwrap().cost >= cost);
        assert_eq!(unindexed(store, None).await, left);
    }
    assert_eq!(found(store, None, None, "xxx", 100).await, [5, 4, 3, 2]);
    index_all(store).await;
    assert_eq!(found(store, None, None, "example", 100).await.len(), 11);
}

pub(crate) async fn pages_of_large_links_end_at_their_bytes_and_miss_none(store: &dyn Store) {
    let target = |number| url(&format!("https://a.example/{number}/{}", "x".repeat(65_000)));
    let links = (1..=100).map(|number| new(number).with(|content| content.url = target(number)));
    store.create(links.collect()).await.unwrap();
    index_all(store).await;
    let query = ListQuery {
        owner: Some(OwnerId(1)),
        tag: None,
        domain: OnDomain::Any,
        deleted: false,
        after: None,
        limit: 1000,
    };
    let searched = store.search(query.clone(), search_terms("example").swap_remove(0)).await.unwrap();
    for page in [store.list(query).await.unwrap(), searched] {
        assert_eq!(page.len(), PAGE_BYTES.div_ceil(page[0].weight()));
        assert!(page.iter().map(|link| link.key.get()).eq((1..=100).rev().take(page.len())));
    }
    assert_eq!(found(store, None, None, "example", 1000).await, (1..=100).rev().collect::<Vec<_>>());
}
