//! What an edit checks and records: the version and the owner, the history, the bin, and a hand-over.

use std::time::Duration;

use serde_json::json;
use stint_model::access::OwnerId;
use stint_model::access::identity::Identity;
use stint_model::links::bin::KEPT_FOR;
use stint_model::links::history::{Action, Actor};
use stint_model::links::link::{Link, LinkContent, Naming};
use stint_model::links::ports::link_store::{
    CreateOutcome, Edit, EditRefusal, Editor, Expected, LinkChange, ListQuery, NewLink, Records, Rename,
};
use stint_model::links::ports::record_store::BinQuery;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::values::timestamp::UnixMs;

use super::searching::{self, index_all};
use super::{
    Store, alias, at, create, found, insert, key, made, new, repeatable, reusable, with_alias, with_everything,
};
use crate::conformance::Content as _;

const BIN: Edit = Edit::Bin { reclaim_until: Some(UnixMs::MAX) };
const RESTORE: Edit = Edit::Restore { by_admin: false };

fn admin() -> Actor {
    (&Identity::admin()).into()
}

fn by(now: UnixMs) -> Editor {
    Editor { actor: Some(admin()), ..Editor::unknown(OwnerId(1), now) }
}

fn retitle(text: &str) -> Edit {
    Edit::Change(LinkChange { title: Some(Some(text.parse().unwrap())), ..LinkChange::default() })
}

async fn edit(store: &dyn Store, number: i64, edit: Edit) -> Result<Link, EditRefusal> {
    store.edit_as(by(at(100)), key(number), edit).await.unwrap()
}

async fn records(store: &dyn Store, number: i64) -> Records {
    store.stores().records.find_records(key(number)).await.unwrap()
}

/// The keys of the links in the bin, page by page.
async fn pages(store: &dyn Store, owner: Option<i64>, now: UnixMs, limit: usize) -> Vec<Vec<i64>> {
    let (mut pages, mut query) =
        (Vec::new(), BinQuery { owner: owner.map(OwnerId), with_anonymous: false, after: None, now, limit });
    loop {
        let page = store.stores().records.list_bin(query).await.unwrap();
        pages.push(page.links.iter().map(|(key, _)| key.get()).collect());
        query.after = page.next;
        if query.after.is_none() {
            return pages;
        }
    }
}

/// How many links this owner finds: in its list, by the tag `a`, by clicks, and by the text `example`.
async fn listed(store: &dyn Store, owner: i64) -> [usize; 4] {
    index_all(store).await;
    let query = ListQuery {
        owner: Some(OwnerId(owner)),
        tag: None,
        domain: OnDomain::Any,
        deleted: false,
        after: None,
        limit: 9,
    };
    [
        store.list(query.clone()).await.unwrap().len(),
        store.list(ListQuery { tag: Some("a".to_owned()), ..query }).await.unwrap().len(),
        store.list_by_clicks(Some(OwnerId(owner)), OnDomain::Any, None, 9).await.unwrap().len(),
        searching::found(store, Some(owner), None, "example", 9).await.len(),
    ]
}

pub(crate) async fn an_edit_for_another_version_or_owner_changes_nothing(store: &dyn Store) {
    insert(store, [new(1).limited_to(5, 0)]).await;
    store.count_visits(vec![key(1)]).await.unwrap();
    let first = Editor { expected: Expected::version(1), ..by(at(100)) };
    let saves = ["a", "b", "c"].map(|title| store.edit_as(first.clone(), key(1), retitle(title)));
    let outcomes = futures_util::future::try_join_all(saves).await.unwrap();
    assert_eq!(outcomes.iter().filter(|outcome| **outcome == Err(EditRefusal::Stale)).count(), 2, "{outcomes:?}");
    let former_owner = Editor { owner: OwnerId(2), ..by(at(100)) };
    for edit in [retitle("d"), BIN, Edit::Delete { reclaim_until: None }] {
        assert_eq!(store.edit_as(first.clone(), key(1), edit.clone()).await.unwrap(), Err(EditRefusal::Stale));
        assert_eq!(store.edit_as(former_owner.clone(), key(1), edit).await.unwrap(), Err(EditRefusal::OtherOwner));
    }
    assert!(outcomes.contains(&Ok(found(store, 1).await)));
    assert_eq!(records(store, 1).await.history.entries.len(), 1);
}

pub(crate) async fn the_history_is_written_with_each_edit_and_erased_with_the_link(store: &dyn Store) {
    insert(store, (1..=4).map(new)).await;
    for number in 1..=4 {
        store.stores().records.note_creator(key(number), admin()).await.unwrap();
        edit(store, number, retitle("Spring")).await.unwrap();
    }
    let history = records(store, 1).await.history;
    assert_eq!((history.creator, &history.entries[0].by), (Some(admin()), &Some(admin())));
    assert_eq!((history.entries[0].version, history.entries[0].at), (2, Some(at(100))));
    assert_eq!(json!(history.entries[0].changes), json!([{ "field": "title", "old": null, "new": "Spring" }]));

    edit(store, 2, BIN).await.unwrap();
    for number in [1, 2] {
        let erased = edit(store, number, Edit::Delete { reclaim_until: Some(UnixMs::MAX) }).await.unwrap();
        assert_eq!(erased.naming.reclaim_until, Some(UnixMs::MAX));
        store.stores().records.note_creator(key(number), admin()).await.unwrap();
        assert_eq!(records(store, number).await, Records::default());
        assert_eq!(edit(store, number, RESTORE).await, Err(EditRefusal::NotApplicable));
    }

    edit(store, 3, BIN).await.unwrap();
    let rename = Rename { to: alias("code"), code: alias("code") };
    let reclaim = Edit::Reclaim { content: LinkContent::example(), rename, now: at(100), idempotency: None };
    assert_eq!(edit(store, 3, reclaim.clone()).await, Err(EditRefusal::InBin));
    edit(store, 3, Edit::Delete { reclaim_until: Some(UnixMs::MAX) }).await.unwrap();
    edit(store, 3, reclaim).await.unwrap();
    let Records { history, binned } = records(store, 3).await;
    assert_eq!((binned, history.creator, history.entries.len()), (None, None, 1));
    assert_eq!(history.entries[0].action, Action::Reclaimed);
    assert_eq!(records(store, 4).await.history.entries.len(), 1, "other links keep theirs");
}

pub(crate) async fn a_link_comes_back_from_the_bin_with_everything(store: &dyn Store) {
    let blocked = NewLink { clicks: 7, ..with_everything(1) };
    insert(store, [blocked.clone()]).await;
    assert_eq!(edit(store, 1, BIN).await.unwrap().content, None);
    assert_eq!(listed(store, 1).await, [0; 4]);
    assert_eq!(edit(store, 1, RESTORE).await, Err(EditRefusal::NotApplicable), "it is blocked for legal reasons");
    edit(store, 1, Edit::Restore { by_admin: true }).await.unwrap();
    assert_eq!(found(store, 1).await, Link { version: 3, ..made(&blocked) });
    assert_eq!(listed(store, 1).await, [1; 4]);
    let Records { history, binned } = records(store, 1).await;
    let actions: Vec<_> = history.entries.iter().map(|entry| entry.action).collect();
    assert_eq!((actions, binned), (vec![Action::Binned, Action::Restored], None));

    // If an admin deletes a link that is already in the bin, its owner can no longer restore it.
    insert(store, [new(2)]).await;
    edit(store, 2, BIN).await.unwrap();
    edit(store, 2, Edit::Bin { reclaim_until: None }).await.unwrap();
    assert_eq!(edit(store, 2, RESTORE).await, Err(EditRefusal::NotApplicable));
    assert_eq!(edit(store, 2, Edit::Restore { by_admin: true }).await.unwrap().content, new(2).content);
}

pub(crate) async fn the_bin_is_listed_in_pages_and_emptied_after_30_days(store: &dyn Store) {
    let long = format!("https://example.com/{}", "x".repeat(65_000));
    for (number, owner, deleted_at) in [(1, 1, 30), (2, 1, 10), (3, 2, 20), (4, 1, 10)] {
        insert(store, [NewLink { owner: OwnerId(owner), ..new(number) }]).await;
        store.edit_as(Editor::unknown(OwnerId(owner), at(deleted_at)), key(number), BIN).await.unwrap().unwrap();
    }
    assert_eq!(pages(store, Some(1), at(99), 2).await, [vec![1, 4], vec![2]]);
    assert_eq!(pages(store, None, at(99), 9).await, [[1, 3, 4, 2]]);

    let end = at(10).plus(KEPT_FOR);
    assert!(!store.stores().records.erase_expired(at(9).plus(KEPT_FOR)).await.unwrap());
    assert_eq!(pages(store, None, end, 9).await, [[1, 3]]);
    assert_eq!(store.edit_as(by(end), key(2), RESTORE).await.unwrap(), Err(EditRefusal::NotApplicable));
    assert!(
        store.stores().records.erase_expired(end).await.unwrap()
            && !store.stores().records.erase_expired(end).await.unwrap()
    );
    assert_eq!(records(store, 2).await, Records::default());
    assert!(store.edit_as(by(end), key(1), RESTORE).await.unwrap().is_ok());

    store.create((10..45).map(|number| new(number).leading_to(&long)).collect()).await.unwrap();
    for number in 10..45 {
        store.edit_as(by(end), key(number), BIN).await.unwrap().unwrap();
    }
    let sizes: Vec<_> =
        pages(store, Some(1), end.plus(Duration::from_secs(1)), 99).await.iter().map(Vec::len).collect();
    assert_eq!(sizes, [33, 2], "a page ends at 2 MiB");
}

pub(crate) async fn a_hand_over_moves_everything_that_names_the_owner(store: &dyn Store) {
    let address = "https://example.com/";
    let request = repeatable(NewLink { clicks: 7, ..reusable(1, address).tagged(&["a", "b"]) }, "request", 1);
    let naming = Naming { points_to: Some(key(1)), ..Naming::default() }.into();
    insert(store, [request.clone(), NewLink { content: None, naming, ..with_alias(2, "team/wiki") }]).await;
    assert_eq!(listed(store, 1).await, [1; 4]);
    let names = ["old", "new"].map(str::to_owned);
    let handed = edit(store, 1, Edit::HandOver { to: OwnerId(2), pointers: vec![key(2)], names }).await.unwrap();
    assert_eq!((found(store, 1).await, found(store, 2).await.owner), (handed.clone(), OwnerId(2)));
    assert_eq!([listed(store, 1).await, listed(store, 2).await], [[0; 4], [1; 4]]);
    // The idempotency key still belongs to the old owner, so the store replays the request. The use case then refuses
    // to show the link.
    let repeated = create(store, NewLink { key: key(9), ..request }).await;
    assert_eq!(repeated, CreateOutcome::Replayed { link: handed, created: true });
    insert(store, [reusable(3, address).tagged(&["a", "b"])]).await;
    let again = create(store, reusable(4, address).tagged(&["a", "b"])).await;
    assert_eq!(again, CreateOutcome::Reused(found(store, 3).await));

    insert(store, [with_alias(5, "team-x"), with_alias(6, "team0"), with_alias(7, "team/весна")]).await;
    assert_eq!(store.stores().records.keys_below(&alias("team"), 9).await.unwrap(), [key(2), key(7)]);
}
