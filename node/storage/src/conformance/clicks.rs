//! Clicks: each chunk is counted once, with everything that is known about its clicks.

use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk};
use stint_model::links::ports::click_store::{ClickStore, ClickTotals, HistoryQuery, QuarterRange, Reset, Sweep};
use stint_model::links::statistics::count::Count;
use stint_model::links::statistics::period::{Day, Period, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::{History, Tally};
use stint_model::links::statistics::values::Kind;

use super::{at, key};

const TODAY: Day = Day(20_454);
const YESTERDAY: Day = Day(20_453);

fn chunk(process: u128, seq: u64, clicks: &[(i64, Day, u64)]) -> ClickChunk {
    let count = |(number, day, clicks): &(i64, Day, u64)| {
        Count::new(link(*number), Period::Day(*day), Tally::of_people(*clicks))
    };
    ClickChunk { id: ChunkId { process, seq }, counts: clicks.iter().map(count).collect() }
}

fn whole(day: Day) -> QuarterRange {
    QuarterRange { quarters: day.start().0..day.end().0, has_visitors: true, has_values: true }
}

pub(crate) fn link(number: i64) -> Subject {
    Subject::link(key(number))
}

/// A click by a person with this number, who comes from `referrer`.
fn click(subject: Subject, quarter: Quarter, visitor: u32, referrer: &'static str) -> Count {
    let mut tally = Tally::of_people(1);
    tally.visitors.insert(visitor);
    tally.values.count(Kind::Referrer, referrer);
    Count::new(subject, Period::Quarter(quarter), tally)
}

/// Appends chunks to the queue, and moves the whole queue into the statistics.
pub(crate) async fn add(store: &dyn ClickStore, chunks: &[ClickChunk]) -> u64 {
    store.enqueue(chunks, at(0)).await.unwrap();
    count_all(store).await
}

pub(crate) async fn count_all(store: &dyn ClickStore) -> u64 {
    let ids: Vec<_> = store.batches(u32::MAX).await.unwrap().iter().map(|batch| batch.id).collect();
    store.count_batches(&ids).await.unwrap().clicks
}

async fn total(store: &dyn ClickStore, number: i64) -> u64 {
    let found = store.clicks(link(number), Day(0)).await.unwrap();
    assert_eq!(found.days.iter().map(|(_, clicks)| clicks).sum::<u64>(), found.total, "days and total agree");
    found.total
}

pub(crate) async fn clicks_are_counted_by_link_and_day(store: &dyn ClickStore) {
    assert_eq!(store.clicks(link(5), Day(0)).await.unwrap(), ClickTotals::default());
    assert_eq!(add(store, &[]).await, 0);
    assert_eq!(add(store, &[chunk(1, 1, &[(5, YESTERDAY, 2), (5, TODAY, 3), (6, TODAY, 1)])]).await, 6);
    assert_eq!(add(store, &[chunk(1, 2, &[(-9, TODAY, 1), (5, TODAY, 4)])]).await, 5);
    let found = store.clicks(link(5), Day(0)).await.unwrap();
    assert_eq!(found, ClickTotals { total: 9, days: vec![(TODAY, 7), (YESTERDAY, 2)] });
    let since_today = store.clicks(link(5), TODAY).await.unwrap();
    assert_eq!(since_today, ClickTotals { total: 9, days: vec![(TODAY, 7)] }, "the total covers all days");
    assert_eq!((total(store, 6).await, total(store, -9).await), (1, 1));
    let totals = store.totals(&[5, -9, 77].map(link)).await.unwrap();
    assert_eq!(totals, [(link(5), 9), (link(-9), 1)].into());
    assert_eq!(store.first_day(&[77, 6, 5].map(link)).await.unwrap(), Some(YESTERDAY));
    assert_eq!(store.first_day(&[link(77)]).await.unwrap(), None);
}

pub(crate) async fn a_chunk_counts_once_however_often_it_comes(store: &dyn ClickStore) {
    let one = chunk(7, 1, &[(5, TODAY, 3)]);
    assert_eq!(add(store, std::slice::from_ref(&one)).await, 3);
    assert_eq!(add(store, std::slice::from_ref(&one)).await, 0);
    let both = [one.clone(), chunk(7, 2, &[(5, TODAY, 10)]), one.clone(), chunk(7, 2, &[(5, TODAY, 10)])];
    assert_eq!(add(store, &both).await, 10, "nor twice in one transaction");
    assert_eq!(add(store, &both).await, 0);
    assert_eq!(total(store, 5).await, 13);
}

pub(crate) async fn each_process_has_its_own_chunk_numbers(store: &dyn ClickStore) {
    for process in [0, 1, u128::MAX, 1 << 127] {
        for seq in [1, 63, 64, 65, 4096, 1 << 40, i64::MAX.unsigned_abs()] {
            assert_eq!(add(store, &[chunk(process, seq, &[(5, TODAY, 1)])]).await, 1, "{process} {seq}");
        }
    }
    assert_eq!(total(store, 5).await, 28);
}

pub(crate) async fn a_chunk_added_many_times_at_once_counts_once(store: &dyn ClickStore) {
    let chunks: Vec<_> = (1..=40).map(|seq| chunk(3, seq, &[(5, TODAY, 1), (6, YESTERDAY, 2)])).collect();
    let adding = (0..8).map(|first| {
        let mut mine = chunks.clone();
        mine.rotate_left(5 * first);
        async move {
            let mut counted = 0;
            for some in mine.chunks(8) {
                counted += add(store, some).await;
            }
            counted
        }
    });
    let counted: u64 = futures_util::future::join_all(adding).await.into_iter().sum();
    assert_eq!((counted, total(store, 5).await, total(store, 6).await), (120, 40, 80));
}

pub(crate) async fn many_chunks_can_be_added_together(store: &dyn ClickStore) {
    let links: Vec<i64> = (1..=50).collect();
    let chunks: Vec<_> = (1..=200)
        .map(|seq| {
            let clicks: Vec<_> = links.iter().map(|number| (*number, TODAY, 1)).collect();
            chunk(9, seq, &clicks)
        })
        .collect();
    assert_eq!(add(store, &chunks).await, 10_000);
    assert_eq!((total(store, 1).await, total(store, 50).await, total(store, 51).await), (200, 200, 0));
}

pub(crate) async fn the_smallest_and_largest_keys_and_days_are_counted(store: &dyn ClickStore) {
    let last = Day(2_932_896);
    for (seq, number) in (1..).zip([Key::MIN.get(), -1, 1, Key::MAX.get()]) {
        let clicks = [(number, Day(0), 1), (number, last, 1 << 40)];
        assert_eq!(add(store, &[chunk(1, seq, &clicks)]).await, (1 << 40) + 1);
        let found = store.clicks(link(number), Day(0)).await.unwrap();
        assert_eq!(found.days, [(last, 1 << 40), (Day(0), 1)]);
    }
}

pub(crate) async fn old_chunk_numbers_are_deleted_and_new_ones_kept(store: &dyn ClickStore) {
    let old = chunk(1, 1, &[(5, TODAY, 1)]);
    let new = chunk(1, 64, &[(5, TODAY, 1)]);
    store.enqueue(std::slice::from_ref(&old), at(1000)).await.unwrap();
    store.enqueue(std::slice::from_ref(&new), at(2000)).await.unwrap();
    count_all(store).await;
    assert_eq!(store.forget_chunks_before(at(1000), &mut sweep(9)).await.unwrap(), 0);
    assert_eq!(store.forget_chunks_before(at(1001), &mut sweep(9)).await.unwrap(), 1);
    assert_eq!(store.forget_chunks_before(at(1001), &mut sweep(9)).await.unwrap(), 0);
    assert_eq!(total(store, 5).await, 2, "counted clicks stay");
    assert_eq!(add(store, &[new]).await, 0);
    assert_eq!(add(store, &[old]).await, 1, "its number was deleted, so it counts again");
}

pub(crate) async fn a_chunk_number_is_kept_as_long_as_a_newer_one_in_the_same_row(store: &dyn ClickStore) {
    store.enqueue(&[chunk(1, 1, &[(5, TODAY, 1)])], at(1000)).await.unwrap();
    store.enqueue(&[chunk(1, 2, &[(5, TODAY, 1)])], at(3000)).await.unwrap();
    store.enqueue(&[chunk(1, 3, &[(5, TODAY, 1)])], at(2000)).await.unwrap();
    count_all(store).await;
    assert_eq!(store.forget_chunks_before(at(3000), &mut sweep(9)).await.unwrap(), 0);
    assert_eq!(add(store, &[chunk(1, 1, &[(5, TODAY, 1)])]).await, 0);
}

pub(crate) async fn visitors_and_details_are_merged_by_day_and_quarter_hour(store: &dyn ClickStore) {
    let (early, late) = (TODAY.start(), Quarter(TODAY.end().0 - 1));
    let programs = Tally { bots: 3, ..Tally::default() };
    let clicks = [
        click(link(5), early, 1, "news.example"),
        click(link(5), late, 1, "news.example"),
        click(link(5), early, 2, "mail.example"),
        click(link(5), early, 1, "mail.example"),
        Count::new(link(5), Period::Quarter(late), programs),
        click(link(6), early, 7, "news.example"),
        click(Subject::ALL, early, 7, "news.example"),
    ];
    for (seq, counts) in (1..).zip([&clicks[..2], &clicks[2..3], &clicks[3..4], &clicks[4..5], &clicks[5..]]) {
        add(store, &[ClickChunk { id: ChunkId { process: 1, seq }, counts: counts.to_vec() }]).await;
    }
    let query = HistoryQuery { parts: vec![whole(TODAY)], ..HistoryQuery::of_days(vec![link(5)], YESTERDAY, TODAY) };
    let counted = |wanted: &[Quarter]| {
        let is_wanted = |count: &Count| wanted.iter().any(|quarter| count.period == Period::Quarter(*quarter));
        let mut sum = Tally::default();
        for count in clicks[..5].iter().filter(|count| is_wanted(count)) {
            sum.merge(&count.tally);
        }
        sum
    };
    let expected = History {
        days: vec![(TODAY, counted(&[early, late]))],
        quarters: vec![(early, counted(&[early])), (late, counted(&[late]))],
        ..History::default()
    };
    assert_eq!(store.history(&query).await.unwrap(), expected);
    assert_eq!((expected.days[0].1.people, expected.days[0].1.bots), (4, 3));
    assert_eq!(store.clicks(link(5), Day(0)).await.unwrap(), ClickTotals { total: 4, days: vec![(TODAY, 4)] });
    let all = HistoryQuery { subjects: vec![Subject::ALL], parts: Vec::new(), ..query.clone() };
    assert_eq!(store.history(&all).await.unwrap().days, [(TODAY, clicks[6].tally.clone())]);
    let of_both = QuarterRange { quarters: early.0..late.0, has_visitors: false, has_values: false };
    let of_both = HistoryQuery { subjects: vec![link(5), link(6)], parts: vec![of_both], ..query.clone() };
    let sum = Tally::of_people(counted(&[early]).people + 1);
    assert_eq!(store.history(&of_both).await.unwrap().quarters, [(early, sum)]);
    let middle = HistoryQuery { parts: vec![QuarterRange { has_values: false, ..whole(TODAY) }], ..query };
    let quarters = store.history(&middle).await.unwrap().quarters;
    assert!(quarters.iter().all(|(_, tally)| tally.values == Tally::default().values));
    assert_eq!(quarters.iter().map(|(_, tally)| tally.visitors.count()).collect::<Vec<_>>(), [2, 1]);
}

pub(crate) async fn old_counts_are_deleted_and_totals_kept(store: &dyn ClickStore) {
    let counts = [YESTERDAY, TODAY].map(|day| click(link(5), day.noon(), 1, "news.example")).to_vec();
    add(store, &[ClickChunk { id: ChunkId { process: 1, seq: 1 }, counts }]).await;
    assert_eq!(store.forget_counts_before(YESTERDAY, YESTERDAY.noon(), &mut sweep(9)).await.unwrap(), 0);
    assert_eq!(store.forget_counts_before(YESTERDAY, TODAY.start(), &mut sweep(9)).await.unwrap(), 1);
    let query = HistoryQuery {
        parts: [YESTERDAY, TODAY].map(whole).into(),
        ..HistoryQuery::of_days(vec![link(5)], YESTERDAY, TODAY)
    };
    let left = store.history(&query).await.unwrap();
    assert_eq!((left.days.len(), left.quarters.len()), (2, 1));
    assert_eq!(store.forget_counts_before(TODAY, TODAY.start(), &mut sweep(9)).await.unwrap(), 1);
    assert_eq!(store.clicks(link(5), Day(0)).await.unwrap(), ClickTotals { total: 2, days: vec![(TODAY, 1)] });
}

pub(crate) async fn all_nodes_get_the_same_salts_and_old_ones_are_deleted(store: &dyn ClickStore) {
    let first = store.visitor_salts(TODAY, [[1; 16], [2; 16]]).await.unwrap();
    assert_eq!(first, [[1; 16], [2; 16]]);
    assert_eq!(store.visitor_salts(TODAY, [[3; 16], [4; 16]]).await.unwrap(), first);
    let tomorrow = Day(TODAY.0 + 1);
    assert_eq!(store.visitor_salts(tomorrow, [[5; 16], [6; 16]]).await.unwrap(), [[2; 16], [6; 16]]);
    assert_eq!(store.visitor_salts(TODAY, [[7; 16], [8; 16]]).await.unwrap(), [[7; 16], [2; 16]], "it was deleted");
}

pub(crate) async fn old_rows_are_deleted_in_batches_of_the_given_size(store: &dyn ClickStore) {
    for number in 1..=3 {
        let counts = vec![click(link(number), YESTERDAY.noon(), 1, "news.example")];
        add(store, &[ClickChunk { id: ChunkId { process: number.unsigned_abs().into(), seq: 1 }, counts }]).await;
    }
    for rows in [2, 1, 0] {
        assert_eq!(store.forget_chunks_before(at(1), &mut sweep(2)).await.unwrap(), rows);
        assert_eq!(store.forget_counts_before(TODAY, TODAY.start(), &mut sweep(2)).await.unwrap(), 2 * rows);
    }
}

pub(super) fn sweep(limit: u32) -> Sweep {
    Sweep { limit, ..Sweep::default() }
}

/// Resets a link of owner 1, and leaves the subtractions in the queue.
pub(super) async fn reset(store: &dyn ClickStore, number: i64) {
    let reset = Reset { link: key(number), owner: OwnerId(1), domain: None, hand_overs: Vec::new(), at: at(0) };
    store.reset(&reset).await.unwrap();
}
