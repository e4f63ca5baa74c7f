//! Visits of links with a limit: the count is exact.

use std::time::Duration;

use futures_util::future::join_all;
use stint_model::links::link::VisitLimit;
use stint_model::links::ports::link_store::{Edit, LinkChange, VisitOutcome};

use super::{DELETE, Store, found, insert, key, limited, new};

async fn limit_of(store: &dyn Store, number: i64) -> Option<VisitLimit> {
    found(store, number).await.content.unwrap().limit
}

pub(crate) async fn a_visit_is_counted_until_none_is_left(store: &dyn Store) {
    use VisitOutcome::{Counted, NotLimited, UsedUp};
    insert(store, [limited(1, 2), limited(2, 1), new(3)]).await;
    let keys = [1, 2, 1, 3, 1, 2, 4].map(key).to_vec();
    let outcomes = store.count_visits(keys).await.unwrap();
    assert_eq!(outcomes, [Counted, Counted, Counted, NotLimited, UsedUp, UsedUp, NotLimited]);
    assert_eq!(store.count_visits(vec![key(1)]).await.unwrap(), [UsedUp]);
    assert_eq!(limit_of(store, 1).await, Some(VisitLimit { max: 2, visits: 2 }));
    assert_eq!(found(store, 1).await.version, 1, "a visit is no change of the link");
}

pub(crate) async fn concurrent_visits_are_counted_exactly(store: &dyn Store) {
    insert(store, [limited(1, 50), limited(2, 1_000)]).await;
    let visit = async |_| {
        let keys = [1, 2, 1, 1, 2, 1].map(key);
        let mut outcomes = store.count_visits(keys.to_vec()).await.unwrap();
        for (outcome, key) in outcomes.iter_mut().zip(keys).filter(|(outcome, _)| **outcome == VisitOutcome::Locked) {
            *outcome = store.count_locked_visits(key, 1, Duration::from_mins(1)).await.unwrap()[0];
        }
        outcomes
    };
    let outcomes = join_all((0..20).map(visit)).await.concat();
    assert_eq!(outcomes.iter().filter(|outcome| **outcome == VisitOutcome::Counted).count(), 50 + 40);
    assert_eq!(limit_of(store, 1).await, Some(VisitLimit { max: 50, visits: 50 }));
    assert_eq!(limit_of(store, 2).await, Some(VisitLimit { max: 1_000, visits: 40 }));
}

pub(crate) async fn visits_of_links_without_a_limit_are_not_counted(store: &dyn Store) {
    insert(store, [new(1), limited(2, 5), limited(3, 5)]).await;
    store.edit(key(2), DELETE).await.unwrap().unwrap();
    let unlimited = LinkChange { max_visits: Some(None), ..LinkChange::default() };
    store.edit(key(3), Edit::Change(unlimited)).await.unwrap().unwrap();
    let outcomes = store.count_visits([1, 2, 3, 4].map(key).to_vec()).await.unwrap();
    assert_eq!(outcomes, [VisitOutcome::NotLimited; 4]);
    assert_eq!(limit_of(store, 3).await, None);
}

pub(crate) async fn a_raised_limit_lets_visitors_in_again(store: &dyn Store) {
    use VisitOutcome::{Counted, UsedUp};
    insert(store, [limited(1, 1)]).await;
    assert_eq!(store.count_visits(vec![key(1); 2]).await.unwrap(), [Counted, UsedUp]);
    let raised = LinkChange { max_visits: Some(Some(2)), ..LinkChange::default() };
    store.edit(key(1), Edit::Change(raised)).await.unwrap().unwrap();
    assert_eq!(store.count_visits(vec![key(1); 2]).await.unwrap(), [Counted, UsedUp]);
    let lowered = LinkChange { max_visits: Some(Some(1)), ..LinkChange::default() };
    store.edit(key(1), Edit::Change(lowered)).await.unwrap().unwrap();
    assert_eq!(store.count_visits(vec![key(1)]).await.unwrap(), [UsedUp]);
}
