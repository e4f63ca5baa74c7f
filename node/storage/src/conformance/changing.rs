//! Changing and deleting links: versions, reuse, and the tombstone that keeps the name of a deleted link taken.

use stint_model::access::OwnerId;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkContent, VisitLimit};
use stint_model::links::ports::link_store::EditRefusal::NotApplicable;
use stint_model::links::ports::link_store::{CreateOutcome, Edit, LinkChange, ListQuery, Rename, VisitOutcome};
use stint_model::links::short_domain::on_domain::OnDomain;

use super::{
    DELETE, Store, alias, at, create, disabled, found, insert, key, limited, made, new, reusable, tags, url,
    with_alias, with_everything,
};
use crate::conformance::Content as _;

/// A change, and its effect on the content of a link.
type Case = (LinkChange, fn(&mut LinkContent));

async fn change(store: &dyn Store, number: i64, change: LinkChange) -> Link {
    let answered = store.edit(key(number), Edit::Change(change)).await.unwrap().expect("the link is live");
    assert_eq!(found(store, number).await, answered);
    answered
}

fn target(text: &str) -> LinkChange {
    LinkChange { url: Some(url(text)), ..LinkChange::default() }
}

fn limit(max: Option<i64>) -> LinkChange {
    LinkChange { max_visits: Some(max), ..LinkChange::default() }
}

fn title(text: Option<&str>) -> LinkChange {
    LinkChange { title: Some(text.map(|text| text.parse().unwrap())), ..LinkChange::default() }
}

fn disabling(disabled: Option<Disabled>) -> LinkChange {
    LinkChange { disabled: Some(disabled), ..LinkChange::default() }
}

fn expiry(offset_ms: Option<i64>) -> LinkChange {
    LinkChange { expires_at: Some(offset_ms.map(at)), ..LinkChange::default() }
}

pub(crate) async fn each_field_can_be_changed_alone(store: &dyn Store) {
    let whole = with_alias(1, "a-name-of-its-own").limited_to(3, 0).tagged(&["a", "b"]).with(|content| {
        content.expires_at = Some(at(1_000));
        content.title = Some("Summer".parse().unwrap());
    });
    insert(store, [whole.clone(), new(2)]).await;
    let mut expected = made(&whole);
    let mut content = expected.content.clone().unwrap();
    let changes: [Case; 11] = [
        (target("ftp://b.example/"), |content| content.url = url("ftp://b.example/")),
        (expiry(Some(2_000)), |content| content.expires_at = Some(at(2_000))),
        (expiry(None), |content| content.expires_at = None),
        (limit(Some(9)), |content| content.limit = Some(VisitLimit { max: 9, visits: 0 })),
        (limit(None), |content| content.limit = None),
        (title(Some("Winter")), |content| content.title = Some("Winter".parse().unwrap())),
        (title(None), |content| content.title = None),
        (LinkChange { tags: Some(tags(&["b", "c"])), ..LinkChange::default() }, |content| {
            content.tags = tags(&["b", "c"]);
        }),
        (LinkChange { tags: Some(tags(&[])), ..LinkChange::default() }, |content| content.tags = tags(&[])),
        (disabling(Some(disabled(false, Some("Over")))), |content| {
            content.disabled = Some(disabled(false, Some("Over")));
        }),
        (disabling(None), |content| content.disabled = None),
    ];
    for (asked, apply) in changes {
        apply(&mut content);
        expected.version += 1;
        expected.content = Some(content.clone());
        assert_eq!(change(store, 1, asked).await, expected);
    }
    assert_eq!(found(store, 2).await, made(&new(2)));
}

pub(crate) async fn a_change_writes_every_field(store: &dyn Store) {
    insert(store, [with_alias(1, "first-name")]).await;
    store.edit(key(1), Edit::Delete { reclaim_until: Some(at(9)) }).await.unwrap().unwrap();
    let rename = Rename { to: alias("second-name"), code: alias("code") };
    let reclaim = Edit::Reclaim { content: LinkContent::example(), rename, now: at(1), idempotency: None };
    let changed = store.edit(key(1), reclaim).await.unwrap().unwrap();
    assert_eq!(changed.content, Some(LinkContent::example()));
    assert_eq!(found(store, 1).await, changed);
}

pub(crate) async fn several_fields_change_in_one_version(store: &dyn Store) {
    insert(store, [new(1)]).await;
    let all = LinkChange {
        url: Some(url("https://b.example/")),
        expires_at: Some(Some(at(5))),
        max_visits: Some(Some(2)),
        title: Some(Some("Winter".parse().unwrap())),
        tags: Some(tags(&["c"])),
        disabled: Some(Some(disabled(true, None))),
        by_admin: true,
        ..LinkChange::default()
    };
    let content = LinkContent {
        expires_at: Some(at(5)),
        limit: Some(VisitLimit { max: 2, visits: 0 }),
        title: Some("Winter".parse().unwrap()),
        tags: tags(&["c"]),
        disabled: Some(disabled(true, None)),
        ..LinkContent::new(url("https://b.example/"))
    };
    assert_eq!(change(store, 1, all).await, Link { version: 2, content: Some(content), ..made(&new(1)) });
    assert_eq!(change(store, 1, LinkChange::default()).await.version, 3);
}

pub(crate) async fn only_an_admin_can_disable_a_link_for_legal_reasons_and_enable_it(store: &dyn Store) {
    let blocked = Some(disabled(true, None));
    insert(store, [new(1).with(|content| content.disabled.clone_from(&blocked)), new(2)]).await;
    assert_eq!(change(store, 2, disabling(blocked.clone())).await.content.unwrap().disabled, None);
    for attempt in [None, Some(disabled(false, None))] {
        let edit = LinkChange { title: Some(None), ..disabling(attempt) };
        assert_eq!(change(store, 1, edit).await.content.unwrap().disabled, blocked);
    }
    let by_admin = LinkChange { by_admin: true, ..disabling(None) };
    assert_eq!(change(store, 1, by_admin).await.content.unwrap().disabled, None);
}

pub(crate) async fn deleted_and_missing_links_can_not_be_changed(store: &dyn Store) {
    insert(store, [new(1)]).await;
    let tombstone = store.edit(key(1), DELETE).await.unwrap().ok();
    for number in [1, 2] {
        assert_eq!(store.edit(key(number), Edit::Change(title(Some("New")))).await.unwrap(), Err(NotApplicable));
        assert_eq!(store.edit(key(number), DELETE).await.unwrap(), Err(NotApplicable));
    }
    assert_eq!(store.find(key(1)).await.unwrap(), tombstone);
    assert_eq!(store.find(key(2)).await.unwrap(), None);
}

pub(crate) async fn changing_the_limit_keeps_the_visits_and_removing_it_resets_them(store: &dyn Store) {
    insert(store, [limited(1, 5)]).await;
    assert_eq!(store.count_visits(vec![key(1); 2]).await.unwrap(), [VisitOutcome::Counted; 2]);
    let limit_of = |link: Link| link.content.unwrap().limit;
    assert_eq!(limit_of(change(store, 1, limit(Some(8))).await), Some(VisitLimit { max: 8, visits: 2 }));
    assert_eq!(limit_of(change(store, 1, title(Some("New"))).await), Some(VisitLimit { max: 8, visits: 2 }));
    assert_eq!(limit_of(change(store, 1, limit(None)).await), None);
    assert_eq!(limit_of(change(store, 1, limit(Some(8))).await), Some(VisitLimit { max: 8, visits: 0 }));
}

/// The link that is reused for this target. There must be one.
async fn reused(store: &dyn Store, target: &str) -> i64 {
    match create(store, reusable(999, target)).await {
        CreateOutcome::Reused(link) => link.key.get(),
        other => panic!("no link was reused: {other:?}"),
    }
}

pub(crate) async fn an_edit_of_url_expiry_or_limit_ends_reuse(store: &dyn Store) {
    let off = disabling(Some(disabled(false, None)));
    let edits = [target("https://elsewhere.example/"), expiry(Some(9_000)), limit(Some(9)), off];
    for (number, edit) in (0..).zip(edits) {
        let (old, successor, address) = (10 * number + 1, 10 * number + 2, format!("https://{number}.example/"));
        insert(store, [reusable(old, &address)]).await;
        change(store, old, edit).await;
        insert(store, [reusable(successor, &address)]).await;
        assert_eq!(reused(store, &address).await, successor);
    }
    // A link that was changed to this URL is not reused.
    insert(store, [reusable(100, "https://elsewhere.example/")]).await;
}

pub(crate) async fn an_edit_of_title_or_tags_keeps_reuse(store: &dyn Store) {
    let address = "https://a.example/";
    insert(store, [reusable(1, address)]).await;
    let relabel = LinkChange { tags: Some(tags(&["a"])), ..LinkChange::default() };
    for edit in [title(Some("New")), relabel, target(address), expiry(None), limit(None)] {
        let now = change(store, 1, edit).await;
        assert_eq!(create(store, reusable(2, address)).await, CreateOutcome::Reused(now));
    }
}

pub(crate) async fn a_link_that_is_no_longer_reused_does_not_affect_its_successor(store: &dyn Store) {
    let address = "https://a.example/";
    insert(store, [reusable(1, address)]).await;
    change(store, 1, limit(Some(9))).await;
    insert(store, [reusable(2, address)]).await;
    change(store, 1, limit(Some(10))).await;
    store.edit(key(1), DELETE).await.unwrap().unwrap();
    assert_eq!(reused(store, address).await, 2);
}

pub(crate) async fn deleting_leaves_a_tombstone(store: &dyn Store) {
    let whole = with_everything(1);
    insert(store, [whole.clone()]).await;
    let mut tombstone = Link { version: 2, content: None, ..made(&whole) };
    tombstone.naming.update(|naming| naming.forwarded_paths = true);
    assert_eq!(store.edit(key(1), DELETE).await.unwrap(), Ok(tombstone.clone()));
    assert_eq!(found(store, 1).await, tombstone);
}

pub(crate) async fn a_tombstone_keeps_its_key_and_alias_taken(store: &dyn Store) {
    insert(store, [with_alias(1, "a-name-of-its-own")]).await;
    store.edit(key(1), DELETE).await.unwrap().unwrap();
    assert_eq!(create(store, new(1)).await, CreateOutcome::KeyTaken);
    assert_eq!(create(store, with_alias(2, "a-name-of-its-own")).await, CreateOutcome::AliasTaken);
    assert_eq!(store.find_alias(&alias("a-name-of-its-own")).await.unwrap(), Some(key(1)));
}

pub(crate) async fn a_deleted_link_is_neither_listed_nor_reused(store: &dyn Store) {
    let address = "https://a.example/";
    insert(store, [reusable(1, address).tagged(&["a"])]).await;
    store.edit(key(1), DELETE).await.unwrap().unwrap();
    for (owner, tag) in [(Some(OwnerId(1)), None), (Some(OwnerId(1)), Some("a".to_owned())), (None, None)] {
        let query = ListQuery { owner, tag, domain: OnDomain::Any, deleted: false, after: None, limit: 10 };
        assert_eq!(store.list(query).await.unwrap(), []);
    }
    insert(store, [reusable(2, address)]).await;
}
