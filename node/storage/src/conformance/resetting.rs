//! Resets that take several transactions.

use stint_model::access::OwnerId;
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk};
use stint_model::links::ports::click_store::{ClickStore, HistoryQuery, QuarterRange, Reset, ResetProgress};
use stint_model::links::statistics::count::{Count, Groups};
use stint_model::links::statistics::period::{Day, Period, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::{History, Tally};
use stint_model::links::statistics::values::Kind;

use super::clicks::{add, link};
use super::key;

const TODAY: Day = Day(20_454);
const OWNER: OwnerId = OwnerId(1);

/// Counts the chunk `seq`: in each quarter hour, a click on the link `number` for each of so many campaigns.
async fn click(store: &dyn ClickStore, seq: u64, number: i64, campaigns: u64, quarters: impl Iterator<Item = Quarter>) {
    let mut tally = Tally::of_people(campaigns);
    (0..campaigns).for_each(|campaign| tally.values.count(Kind::UtmCampaign, format!("{campaign:060}")));
    let groups = Groups { owner: Some(OWNER), others: Vec::new() };
    let count = |at| Count { groups: groups.clone(), ..Count::new(link(number), Period::Quarter(at), tally.clone()) };
    add(store, &[ClickChunk { id: ChunkId { process: 1, seq }, counts: quarters.map(count).collect() }]).await;
}

fn noons(ages: impl IntoIterator<Item = u16>) -> impl Iterator<Item = Quarter> {
    ages.into_iter().map(|age| TODAY.back(age).noon())
}

async fn begin(store: &dyn ClickStore, day: Day) {
    let reset = Reset { link: key(5), owner: OWNER, domain: None, hand_overs: Vec::new(), at: day.midnight() };
    assert_eq!(store.reset(&reset).await.unwrap(), ResetProgress::Unfinished);
}

async fn history(store: &dyn ClickStore, subjects: Vec<Subject>) -> History {
    let parts = vec![QuarterRange { quarters: 0..i32::MAX, has_visitors: true, has_values: true }];
    store.history(&HistoryQuery { parts, ..HistoryQuery::of_days(subjects, Day(0), TODAY) }).await.unwrap()
}

async fn total(store: &dyn ClickStore, subject: Subject) -> u64 {
    store.clicks(subject, Day(0)).await.unwrap().total
}

pub(crate) async fn a_reset_in_steps_ends_exact_whatever_is_counted_between_them(store: &dyn ClickStore) {
    // The other link makes some rows of the groups large.
    click(store, 1, 6, 100, noons((0..600).step_by(30))).await;
    click(store, 2, 5, 2, noons(0..600)).await;
    begin(store, TODAY).await;
    assert_eq!(total(store, link(5)).await, 0);
    let mut steps = 0;
    while let Some(unfinished) = store.unfinished_reset().await.unwrap() {
        steps += 1;
        // A new click, and one that an outage has delayed.
        click(store, 2 + steps, 5, 1, noons([0, 3])).await;
        store.continue_reset(unfinished).await.unwrap();
    }
    assert_eq!(store.continue_reset(key(5)).await.unwrap(), ResetProgress::Finished);
    let left = store.clicks(link(5), Day(0)).await.unwrap();
    assert_eq!((left.total, left.days), (steps, vec![(TODAY, steps)]));
    for group in [Subject::owner(OWNER), Subject::ALL] {
        assert_eq!(total(store, group).await, 2000 + steps);
        assert_eq!(history(store, vec![group]).await, history(store, vec![link(5), link(6)]).await);
    }
}

pub(crate) async fn a_second_reset_also_removes_the_clicks_since_an_unfinished_one(store: &dyn ClickStore) {
    click(store, 1, 5, 1, noons(9..600)).await;
    begin(store, TODAY.back(9)).await;
    click(store, 2, 5, 1, noons(0..9)).await;
    begin(store, TODAY).await;
    while store.continue_reset(key(5)).await.unwrap() == ResetProgress::Unfinished {}
    for subject in [link(5), Subject::owner(OWNER), Subject::ALL] {
        assert_eq!((total(store, subject).await, history(store, vec![subject]).await), (0, History::default()));
    }
}
