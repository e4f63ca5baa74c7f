//! Sums of past clicks: they are read instead of their links' rows, and change no number.

use std::sync::atomic::{AtomicU64, Ordering};

use jiff::tz::TimeZone;
use stint_model::domain::statistics::calendar::{Calendar, Interval};
use stint_model::domain::statistics::period::{Day, Period, Quarter, Window};
use stint_model::domain::statistics::report::Report;
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::Tally;
use stint_model::domain::statistics::values::Kind;
use stint_model::ports::click_store::{ChunkId, ClickChunk, ClickStore, Count, Depth, HistoryQuery, Summing, Within};

use super::{at, key};

/// 1 January 2026.
const TODAY: Day = Day(20_454);

fn link(number: i32) -> Subject {
    Subject::link(key(number.into()))
}

fn work(links: impl IntoIterator<Item = i32>, last: Day) -> Summing {
    let links = links.into_iter().map(link).collect();
    Summing { sums: Subject::summed(None, "sale"), links, last, needs_tallies: true, may_begin: true }
}

async fn add(store: &dyn ClickStore, counts: Vec<Count>) {
    static CHUNKS: AtomicU64 = AtomicU64::new(1);
    let id = ChunkId { process: 1, seq: CHUNKS.fetch_add(1, Ordering::Relaxed) };
    store.add_chunks(&[ClickChunk { id, counts }], at(0)).await.unwrap();
}

async fn add_people(store: &dyn ClickStore, subject: Subject, day: Day, people: u64) {
    add(store, vec![Count { subject, period: Period::Day(day), tally: Tally::of_people(people) }]).await;
}

/// Returns the number of steps.
async fn sum_up(store: &dyn ClickStore, work: &Summing) -> usize {
    let mut steps = 0;
    while store.sum_up(work).await.unwrap() {
        steps += 1;
        assert!(steps < 100, "it never ends");
    }
    steps
}

/// The clicks by people and bots of all days.
async fn total(store: &dyn ClickStore, work: &Summing) -> (u64, u64) {
    let query = HistoryQuery { summed: vec![work.sums], ..HistoryQuery::of_days(work.links.clone(), Day(0), TODAY) };
    let days = store.history(&query).await.unwrap().days;
    days.iter().fold((0, 0), |sum, (_, day)| (sum.0 + day.people, sum.1 + day.bots))
}

/// Numbers that look random, and are the same in each run.
struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: i32) -> i32 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        i32::try_from(self.0 >> 33).unwrap() % limit
    }

    /// A click on one of eight links, on one of `days` days until `last`. The eighth link has only bots.
    fn click(&mut self, last: Day, days: i32) -> Count {
        let (number, quarter) = (1 + self.below(8), Quarter(last.end().0 - 1 - self.below(days * 96)));
        let mut tally = Tally::default();
        tally.count(number < 8);
        if number < 8 {
            tally.visitors.insert(self.below(5).unsigned_abs());
            tally.values.count(Kind::UtmCampaign, ["c1", "C1", "c2"][usize::try_from(self.below(3)).unwrap()]);
            tally.values.count(Kind::Referrer, format!("r{}", self.below(3)));
        }
        let period = if self.below(9) == 0 { Period::Day(quarter.day()) } else { Period::Quarter(quarter) };
        Count { subject: link(number), period, tally }
    }

    fn calendar(&mut self) -> Calendar {
        let zones = ["UTC", "Europe/Berlin", "America/St_Johns", "Pacific/Kiritimati", "Etc/GMT+12"];
        let shapes = [(2, Interval::Hour), (9, Interval::Day), (30, Interval::Day), (140, Interval::Week)];
        let [zone, shape] = [5, 4].map(|limit| usize::try_from(self.below(limit)).unwrap());
        let last = TODAY.back(self.below(40).try_into().unwrap()).to_string().parse().unwrap();
        Calendar::new(&TimeZone::get(zones[zone]).unwrap(), last, shapes[shape].0, shapes[shape].1).unwrap()
    }
}

/// What readers get, with these sums.
async fn read(store: &dyn ClickStore, query: &HistoryQuery, calendar: &Calendar, summed: &[Subject]) -> Report {
    let history = store.history(&HistoryQuery { summed: summed.to_vec(), ..query.clone() }).await.unwrap();
    let mut report = Report::new(calendar, &history);
    report.by_subject.retain(|_, clicks| *clicks > 0);
    let (subjects, campaign) = (&query.subjects, query.campaign.as_deref());
    let within = store.clicks_within(Within { subjects, summed, window: calendar.window(), campaign }).await.unwrap();
    assert_eq!(within, report.by_subject.clone().into_iter().collect());
    report
}

pub(crate) async fn sums_change_no_number_whatever_happens_to_their_links(store: &dyn ClickStore) {
    let (mut dice, mut today, mut links) = (Dice(1), TODAY.back(30), vec![1, 2, 3, 4, 8]);
    add(store, (0..1500).map(|_| dice.click(today, 130)).collect()).await;
    for round in 0..90 {
        let number = 1 + dice.below(8);
        match dice.below(12) {
            0 if links.len() > 1 => links.retain(|other| *other != number),
            1 | 2 if !links.contains(&number) => links.push(number),
            3 => add_people(store, link(number), today.back(5), 1).await,
            4 if round > 45 => {
                for day in store.history(&HistoryQuery::of_days(vec![link(number)], Day(0), today)).await.unwrap().days
                {
                    store.remove_clicks(key(number.into()), &[], day.0).await.unwrap();
                }
            }
            5 => drop(store.forget_counts_before(today.back(120), today.back(100).start(), 9999).await.unwrap()),
            6..=9 => today = TODAY.min(Day(today.0 + 1)),
            _ => {}
        }
        add(store, (0..10).map(|_| dice.click(today, 1)).collect()).await;
        let work = work(links.iter().copied(), today.back(1));
        for steps in [0, dice.below(12)] {
            for _ in 0..steps {
                store.sum_up(&work).await.unwrap();
            }
            let (calendar, campaign) = (dice.calendar(), (round % 4 == 0).then_some("C1"));
            let depth = [Depth::Full, Depth::Overview, Depth::Comparison][round % 3];
            let query = HistoryQuery::new(work.links.clone(), &calendar, campaign, depth);
            let expected = read(store, &query, &calendar, &[]).await;
            assert_eq!(read(store, &query, &calendar, &[work.sums]).await, expected, "round {round}");
        }
    }
}

pub(crate) async fn sums_are_read_until_a_link_leaves_or_its_past_changes(store: &dyn ClickStore) {
    let (old, yesterday, both) = (TODAY.back(400), TODAY.back(1), work([1, 2], TODAY.back(1)));
    // Only the sums have this click, so it shows whether they are read.
    let sum_up_and_mark = async || {
        sum_up(store, &both).await;
        add_people(store, both.sums, yesterday, 100).await;
    };
    for (number, day) in [(1, old), (1, yesterday), (1, TODAY), (2, old), (3, old)] {
        add_people(store, link(number), day, 1).await;
    }
    sum_up_and_mark().await;
    add_people(store, link(2), TODAY, 1).await;
    assert_eq!(total(store, &both).await, (105, 0));
    assert_eq!(total(store, &work([1, 2, 3], yesterday)).await, (106, 0), "a further link is added to them");
    assert_eq!(total(store, &work([1], yesterday)).await, (3, 0), "they have too much");
    add_people(store, link(2), old, 1).await;
    assert_eq!(total(store, &both).await, (6, 0), "a late click");
    assert!(!store.sum_up(&Summing { may_begin: false, ..both.clone() }).await.unwrap());
    sum_up_and_mark().await;
    let bot = Tally { bots: 1, ..Tally::default() };
    add(store, vec![Count { subject: link(2), period: Period::Day(yesterday), tally: bot }]).await;
    assert_eq!(total(store, &both).await, (6, 1), "a late bot");
    sum_up_and_mark().await;
    store.forget_counts_before(Day(old.0 + 1), Quarter(0), 99).await.unwrap();
    assert_eq!(total(store, &both).await, (103, 1), "old days are deleted from them too");
    store.remove_clicks(key(1), &[], yesterday).await.unwrap();
    assert_eq!(total(store, &both).await, (2, 1), "a reset");
    let third = work([3], yesterday);
    add_people(store, link(3), TODAY.back(4), 1).await;
    sum_up(store, &third).await;
    store.remove_clicks(key(3), &[], TODAY.back(4)).await.unwrap();
    add_people(store, link(3), yesterday, 2).await;
    assert_eq!(total(store, &third).await, (2, 0), "late clicks that restore the total after a reset");
}

pub(crate) async fn sums_grow_by_new_days_and_links_without_beginning_again(store: &dyn ClickStore) {
    let of_links = |links: &[i32], back| Summing { needs_tallies: false, ..work(links.to_vec(), TODAY.back(back)) };
    for back in [2, 200, 400] {
        add_people(store, link(1), TODAY.back(back), 1).await;
    }
    assert_eq!(sum_up(store, &of_links(&[1], 2)).await, 4, "days without clicks take no steps");
    add_people(store, link(2), TODAY.back(1), 5).await;
    let work = of_links(&[2, 1], 1);
    assert_eq!([sum_up(store, &work).await, sum_up(store, &work).await], [1, 0]);
    // The link's own rows get other days but the same total, to show which are read.
    store.remove_clicks(key(1), &[], TODAY.back(200)).await.unwrap();
    add_people(store, link(1), TODAY.back(300), 3).await;
    let window = Window::in_utc(TODAY.back(200), TODAY);
    let wanted = Within { subjects: &work.links, summed: &[work.sums], window, campaign: None };
    let found = store.clicks_within(wanted).await.unwrap();
    assert_eq!(found, [(link(1), 2), (link(2), 5)].into());
}

pub(crate) async fn nodes_that_add_up_at_the_same_time_count_each_click_once(store: &dyn ClickStore) {
    let (mut dice, work) = (Dice(2), work(1..=7, TODAY));
    add(store, (0..300).map(|_| dice.click(TODAY, 200)).collect()).await;
    let expected = total(store, &work).await;
    futures_util::future::join_all([(); 4].map(|()| sum_up(store, &work))).await;
    assert_eq!((sum_up(store, &work).await, total(store, &work).await), (0, expected));
}

pub(crate) async fn a_small_campaign_keeps_its_clicks_however_many_others_there_are(store: &dyn ClickStore) {
    let calendar = Calendar::new(&TimeZone::UTC, TODAY.to_string().parse().unwrap(), 1, Interval::Hour).unwrap();
    // The campaigns are too many for the values of a day, for those of a quarter hour, and for a row of `summed_days`.
    for (links, quarters) in [(1..=20, 96), (21..=40, 1), (41..=130, 96)] {
        let clicks = |number: i32| {
            let mut tally = Tally::of_people(10);
            (0..10).for_each(|n| tally.values.count(Kind::UtmCampaign, format!("{number:050}-{n}")));
            Count {
                subject: link(number),
                period: Period::Quarter(Quarter(TODAY.start().0 + number % quarters)),
                tally,
            }
        };
        add(store, links.clone().map(clicks).collect()).await;
        let (campaign, work) = (format!("{:050}-9", links.end()), work(links, TODAY));
        sum_up(store, &work).await;
        let query = HistoryQuery::new(work.links.clone(), &calendar, Some(&campaign), Depth::Full);
        let expected = read(store, &query, &calendar, &[]).await;
        assert_eq!((expected.total.people, read(store, &query, &calendar, &[work.sums]).await), (1, expected));
    }
}
