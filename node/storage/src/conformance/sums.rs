//! Reports are the same with and without the cached daily sums, whatever happens to the links and their clicks.

use jiff::tz::TimeZone;
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk};
use stint_model::links::ports::click_store::{ClickStore, Depth, HistoryQuery, SumsOf};
use stint_model::links::statistics::calendar::{Calendar, Interval};
use stint_model::links::statistics::count::Count;
use stint_model::links::statistics::figures::Figures;
use stint_model::links::statistics::period::{Day, Period};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;
use stint_model::links::statistics::values::Kind;

use super::clicks::{add, link, reset, sweep};
use super::reports::{Dice, TODAY, morning_or_evening_before};

const TAG: SumsOf = SumsOf(7);

async fn count(store: &dyn ClickStore, seq: u64, counts: Vec<Count>) {
    add(store, &[ClickChunk { id: ChunkId { process: 1, seq }, counts }]).await;
}

fn click(number: i64, days_ago: u16, referrer: &str) -> Count {
    let mut tally = Tally::of_people(1);
    tally.values.count(Kind::Referrer, referrer.to_owned());
    Count::new(link(number), Period::Quarter(TODAY.back(days_ago).noon()), tally)
}

/// Computes the missing daily sums. Returns their days, as numbers of days before today.
async fn sum_up(store: &dyn ClickStore, links: &[Subject]) -> Vec<i32> {
    let missing = store.unsummed_days(TAG, links, TODAY).await.unwrap();
    for day in &missing {
        store.sum_day(TAG, links, *day).await.unwrap();
    }
    assert_eq!(store.unsummed_days(TAG, links, TODAY).await.unwrap(), []);
    missing.iter().map(|day| TODAY.0 - day.0).collect()
}

/// Reads a report with and without the cached daily sums, and checks that the results are equal.
async fn read(store: &dyn ClickStore, query: HistoryQuery, calendar: &Calendar) -> Figures {
    let query = HistoryQuery { by_subject: Some(calendar.window()), ..query };
    let plain = store.history(&query).await.unwrap();
    let summed = store.history(&HistoryQuery { sums: Some(TAG), ..query }).await.unwrap();
    assert_eq!(summed, plain, "{calendar:?}");
    Figures::new(calendar, &summed)
}

async fn referrers_of_last_week(store: &dyn ClickStore, links: &[Subject]) -> Vec<(String, u64)> {
    let week = Calendar::new(&TimeZone::UTC, TODAY.to_string().parse().unwrap(), 7, Interval::Day).unwrap();
    let query = HistoryQuery::new(links.to_vec(), &week, None, Depth::Full);
    read(store, query, &week).await.values.ranking(Kind::Referrer, 9).top
}

pub(crate) async fn sums_change_no_report_while_links_and_clicks_change(store: &dyn ClickStore) {
    let (mut dice, mut links): (_, Vec<_>) = (Dice(2), (1..=8).map(link).collect());
    count(store, 0, (0..1500).map(|_| dice.click(TODAY, 45)).collect()).await;
    sum_up(store, &links).await;
    for round in 1..=90_u16 {
        let number = 1 + i64::from(dice.below(8));
        match round % 6 {
            0 => drop(sum_up(store, &links).await),
            1 => count(store, round.into(), (0..5).map(|_| dice.click(TODAY, 50)).collect()).await,
            2 if round % 30 == 2 => reset(store, number).await,
            3 => {
                let (day, quarter) = (TODAY.back(50 - round / 9), TODAY.back(45 - round / 4).start());
                while store.forget_counts_before(day, quarter, &mut sweep(500)).await.unwrap() > 0 {}
            }
            5 if links.contains(&link(number)) => links.retain(|other| *other != link(number)),
            5 => links.push(link(number)),
            _ => {}
        }
        for depth in [Depth::Full, Depth::Overview, Depth::Comparison] {
            let (calendar, campaign) = (dice.calendar(), (dice.below(9) == 0).then_some("c1"));
            let is_cut = depth == Depth::Comparison;
            let calendar = if is_cut { morning_or_evening_before(&calendar, round.into()) } else { calendar };
            read(store, HistoryQuery::new(links.clone(), &calendar, campaign, depth), &calendar).await;
        }
    }
}

pub(crate) async fn only_the_days_that_a_change_touches_are_added_up_again(store: &dyn ClickStore) {
    count(store, 1, vec![click(1, 4, "a"), click(1, 1, "a"), click(2, 2, "a"), click(3, 0, "a")]).await;
    let links = [1, 2, 3, 4].map(link);
    assert_eq!(sum_up(store, &links[..2]).await, [1, 2, 3, 4]);
    count(store, 2, vec![click(1, 0, "a")]).await;
    assert_eq!(sum_up(store, &links).await, [0; 0], "new links and today's clicks");
    assert_eq!(sum_up(store, &links[..1]).await, [1, 2], "a link has left");
    assert_eq!(sum_up(store, &links).await, [1, 2], "it is back");
    count(store, 3, vec![click(1, 3, "a"), click(1, 4, "a")]).await;
    assert_eq!(sum_up(store, &links).await, [3, 4], "late clicks");
}

pub(crate) async fn a_reset_and_as_many_late_clicks_leave_no_sum_valid(store: &dyn ClickStore) {
    count(store, 1, vec![click(1, 2, "before")]).await;
    sum_up(store, &[link(1)]).await;
    reset(store, 1).await;
    count(store, 2, vec![click(1, 2, "after")]).await;
    assert_eq!(referrers_of_last_week(store, &[link(1)]).await, [("after".to_owned(), 1)]);
}

pub(crate) async fn a_day_with_too_many_values_is_read_from_its_links_and_tried_only_once(store: &dyn ClickStore) {
    let clicks = |number| (0..50).map(move |n| click(number, 1, &format!("{number:030}-{n:030}")));
    count(store, 1, (1..=100).flat_map(clicks).collect()).await;
    let links: Vec<_> = (1..=100).map(link).collect();
    assert_eq!(sum_up(store, &links).await, [1]);
    assert_eq!(referrers_of_last_week(store, &links).await.len(), 9);
}

pub(crate) async fn sums_are_deleted_with_the_counts_of_their_days(store: &dyn ClickStore) {
    count(store, 1, vec![click(1, 3, "a")]).await;
    assert_eq!(sum_up(store, &[link(1)]).await, [1, 2, 3]);
    let mut deleted = 0;
    while let more @ 1.. = store.forget_counts_before(TODAY.back(1), Day(0).start(), &mut sweep(500)).await.unwrap() {
        deleted += more;
    }
    assert_eq!(deleted, 3, "the link's day, and two sums");
}
