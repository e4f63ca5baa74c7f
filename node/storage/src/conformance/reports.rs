//! The clicks of many links in a period, together and one by one.

use std::collections::HashMap;

use jiff::tz::TimeZone;
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk};
use stint_model::links::ports::click_store::{ClickStore, Depth, HistoryQuery};
use stint_model::links::statistics::calendar::{Calendar, Interval};
use stint_model::links::statistics::count::Count;
use stint_model::links::statistics::figures::Figures;
use stint_model::links::statistics::period::{Day, Period, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;
use stint_model::links::statistics::values::Kind;
use stint_model::values::time_zone;

use super::clicks::{add, link};

/// 1 January 2026.
pub(super) const TODAY: Day = Day(20_454);

/// Numbers that look random, and are the same in each run.
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, limit: i32) -> i32 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        i32::try_from(self.0 >> 33).unwrap() % limit
    }

    /// A click on one of eight links, on one of `days` days until `last`. The eighth link has only bots.
    pub(super) fn click(&mut self, last: Day, days: i32) -> Count {
        let (number, quarter) = (1 + self.below(8), Quarter(last.end().0 - 1 - self.below(days * 96)));
        let mut tally = Tally::default();
        tally.count(number < 8);
        if number < 8 {
            tally.visitors.insert(self.below(5).unsigned_abs());
            tally.values.count(Kind::UtmCampaign, ["c1", "C1", "c2"][usize::try_from(self.below(3)).unwrap()]);
            tally.values.count(Kind::Referrer, format!("r{}", self.below(3)));
        }
        let period = if self.below(9) == 0 { Period::Day(quarter.day()) } else { Period::Quarter(quarter) };
        Count::new(link(number.into()), period, tally)
    }

    pub(super) fn calendar(&mut self) -> Calendar {
        let zones = ["UTC", "Europe/Berlin", "America/St_Johns", "Pacific/Kiritimati", "Etc/GMT+12"];
        let shapes = [(2, Interval::Hour), (9, Interval::Day), (30, Interval::Day), (140, Interval::Week)];
        let [zone, shape] = [5, 4].map(|limit| usize::try_from(self.below(limit)).unwrap());
        let last = TODAY.back(self.below(40).try_into().unwrap()).to_string().parse().unwrap();
        Calendar::new(&time_zone::find(zones[zone]).unwrap(), last, shapes[shape].0, shapes[shape].1).unwrap()
    }
}

/// Reads each link's clicks, and checks that their sum equals the total in the links' combined history.
async fn read(
    store: &dyn ClickStore,
    links: i64,
    calendar: &Calendar,
    campaign: Option<&str>,
) -> HashMap<Subject, u64> {
    let query = HistoryQuery::new((1..=links).map(link).collect(), calendar, campaign, Depth::Overview);
    let each = store.clicks_of_each(&query.subjects, calendar.window(), campaign).await.unwrap();
    let figures = Figures::new(calendar, &store.history(&query).await.unwrap());
    assert_eq!(figures.total.people, each.values().sum::<u64>());
    let by_subject = HistoryQuery { by_subject: Some(calendar.window()), ..query };
    assert_eq!(Figures::new(calendar, &store.history(&by_subject).await.unwrap()), figures);
    each
}

pub(super) fn morning_or_evening_before(calendar: &Calendar, round: i64) -> Calendar {
    let last_day = Calendar::new(calendar.end().time_zone(), calendar.last_date(), 1, Interval::Day).unwrap();
    let days = if round % 3 == 0 { &last_day } else { calendar };
    let now = days.end().timestamp().as_millisecond() - (1 + round % 22) * 3_600_000;
    days.before(stint_model::values::timestamp::UnixMs::new(now).unwrap()).unwrap()
}

pub(crate) async fn a_period_has_the_clicks_that_were_counted_one_by_one(store: &dyn ClickStore) {
    let mut dice = Dice(1);
    let counts: Vec<_> = (0..1500).map(|_| dice.click(TODAY, 130)).collect();
    add(store, &[ClickChunk { id: ChunkId { process: 1, seq: 1 }, counts: counts.clone() }]).await;
    for round in 0..120 {
        let (calendar, campaign) = (dice.calendar(), (round % 4 == 0).then_some("C1"));
        // Every other pair of rounds has a period of comparison, which ends within a day.
        let calendar = if round % 8 < 4 { calendar } else { morning_or_evening_before(&calendar, round) };
        let mut expected = HashMap::new();
        for Count { subject, period, tally, .. } in &counts {
            let is_within = match *period {
                Period::Day(day) => calendar.window().sign(Period::Day(day)).is_positive(),
                Period::Quarter(quarter) => calendar.position(quarter).is_some(),
            };
            let clicks = campaign.map_or(tally.people, |name| tally.values.clicks_with(Kind::UtmCampaign, name));
            if is_within && clicks > 0 {
                *expected.entry(*subject).or_default() += clicks;
            }
        }
        assert_eq!(read(store, 8, &calendar, campaign).await, expected, "round {round}");
    }
}

pub(crate) async fn a_small_campaign_keeps_its_clicks_however_many_others_there_are(store: &dyn ClickStore) {
    let calendar = Calendar::new(&TimeZone::UTC, TODAY.to_string().parse().unwrap(), 1, Interval::Hour).unwrap();
    let clicks = |number| {
        let mut tally = Tally::of_people(10);
        (0..10).for_each(|n| tally.values.count(Kind::UtmCampaign, format!("{number:050}-{n}")));
        Count::new(link(number), Period::Quarter(TODAY.start()), tally)
    };
    add(store, &[ClickChunk { id: ChunkId { process: 1, seq: 1 }, counts: (1..=90).map(clicks).collect() }]).await;
    assert_eq!(read(store, 90, &calendar, Some(&format!("{:050}-9", 90))).await, [(link(90), 1)].into());
}
