//! The queue of clicks.

use stint_model::access::OwnerId;
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk};
use stint_model::links::ports::click_store::ClickStore;
use stint_model::links::statistics::count::{Count, Groups};
use stint_model::links::statistics::period::{Day, Period, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;

use super::at;
use super::clicks::{count_all, link, reset};

/// Appends a click on each of these links of an owner. They have the tag `sale`.
pub(super) async fn enqueue(store: &dyn ClickStore, seq: u16, owner: i64, links: impl IntoIterator<Item = i64>) {
    let groups = Groups { owner: Some(OwnerId(owner)), others: vec![Subject::tag(OwnerId(owner), "sale")] };
    let period = Period::Quarter(Quarter(94 + i32::from(seq)));
    let count = |number| Count { subject: link(number), period, tally: Tally::of_people(1), groups: groups.clone() };
    let chunk =
        ClickChunk { id: ChunkId { process: 1, seq: seq.into() }, counts: links.into_iter().map(count).collect() };
    store.enqueue(&[chunk], at(seq.into())).await.unwrap();
}

async fn assert_totals(store: &dyn ClickStore, expected: &[(Subject, u64)]) {
    for (subject, clicks) in expected {
        assert_eq!(store.clicks(*subject, Day(0)).await.unwrap().total, *clicks, "{subject:?}");
    }
}

pub(crate) async fn queued_clicks_count_once_for_their_links_and_groups(store: &dyn ClickStore) {
    enqueue(store, 1, 1, 1..=2500).await;
    enqueue(store, 2, 1, [1, 1]).await;
    enqueue(store, 3, 2, [1]).await;
    assert_totals(store, &[(Subject::ALL, 0)]).await;
    assert_eq!(store.backlog().await.unwrap().unwrap().since, at(1));
    assert_eq!(store.batches(3).await.unwrap().len(), 3 + 1);
    let ids: Vec<_> = store.batches(99).await.unwrap().iter().map(|batch| batch.id).collect();
    for clicks in [2503, 0] {
        assert_eq!(store.count_batches(&ids).await.unwrap().clicks, clicks);
    }
    let (tag, owner) = (Subject::tag(OwnerId(1), "sale"), Subject::owner(OwnerId(2)));
    assert_totals(store, &[(link(1), 4), (link(2500), 1), (tag, 2502), (owner, 1)]).await;
    assert_eq!(store.clicks(Subject::ALL, Day(0)).await.unwrap().days, [(Day(1), 3), (Day(0), 2500)]);
    assert_eq!(store.backlog().await.unwrap(), None);
}

pub(crate) async fn a_reset_discards_only_the_links_clicks_that_are_queued_by_then(store: &dyn ClickStore) {
    reset(store, 2).await;
    for seq in [1, 2] {
        enqueue(store, seq, 1, 1..=40).await;
        reset(store, 1).await;
    }
    enqueue(store, 3, 1, [1]).await;
    for batch in store.batches(99).await.unwrap().iter().rev() {
        store.count_batches(&[batch.id]).await.unwrap();
    }
    assert_totals(store, &[(link(1), 1), (link(2), 2), (Subject::ALL, 79)]).await;
}

pub(crate) async fn only_an_owner_with_too_much_in_the_queue_loses_clicks(store: &dyn ClickStore) {
    for (seq, owner) in [(1, 1), (2, 1), (3, 1), (4, 2)] {
        enqueue(store, seq, owner, [seq.into()]).await;
    }
    let cost = u32::try_from(store.batches(1).await.unwrap()[0].cost).unwrap();
    assert_eq!((store.drop_excess(2 * cost).await.unwrap(), count_all(store).await), (1, 3));
    assert_totals(store, &[(link(2), 1), (link(3), 0), (link(4), 1)]).await;
}
