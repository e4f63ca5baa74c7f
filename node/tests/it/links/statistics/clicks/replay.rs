//! A weekend of traffic, on which the clocks change in Europe. Nodes are killed and Redis loses its data in between.
//! Then the statistics have exactly the visits that the test has counted one by one, whatever the time zone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::Date;
use stint_clicks::{Profile, Target, Visit};
use stint_model::access::OwnerId;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::ports::click_store::{ClickStore as _, Depth, HistoryQuery};
use stint_model::links::statistics::calendar::{Calendar, Interval};
use stint_model::links::statistics::figures::{Counts, Figures};
use stint_model::links::statistics::period::Day;
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::values::{Kind, Values};
use stint_model::ports::clock::{Clock, SystemClock};
use stint_model::values::label::Tags;
use stint_model::values::time_zone;
use stint_model::values::timestamp::UnixMs;

use super::node::{Database, Fault, Node, fresh_database, link, options};
use crate::support::{Redis, eventually};

/// Saturday, 24 October 2026.
const START: i64 = 1_792_800_000_000;
const TWO_DAYS: i64 = 2 * 24 * 60 * 60 * 1000;
const VISITS: i64 = 5_000;
const BROWSERS: [(&str, &str); 3] = [
    ("Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:145.0) Gecko/20100101 Firefox/145.0", "Firefox"),
    ("Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 Chrome/142.0.0.0 Mobile Safari/537.36", "Chrome"),
    ("Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 Version/26.0 Safari/604.1", "Safari"),
];
const REFERRERS: [(&str, &str); 4] = [
    ("https://www.news.example/today?id=7", "news.example"),
    ("https://forum.example/", "forum.example"),
    ("android-app://com.example.mail/", "com.example.mail"),
    ("", ""),
];

/// A node's clock that shows Saturday, 24 October 2026.
#[derive(Debug)]
struct Saturday;

impl Clock for Saturday {
    fn unix_ms(&self) -> u64 {
        START.unsigned_abs()
    }

    fn monotonic(&self) -> Duration {
        SystemClock.monotonic()
    }
}

/// Who followed a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Who {
    /// A person with this number, who comes from this referrer.
    Person(u8, usize),
    /// A person who doesn't want to be tracked.
    Private,
    Program,
}

struct Click {
    at: Timestamp,
    /// The link's number, from 1 to 6.
    link: i64,
    who: Who,
}

/// Clicks in the order of their time. Each has other properties than the next one, without any randomness.
fn traffic() -> Vec<Click> {
    let click = |number: i64| {
        let mixed = number * 48_271 % 2_147_483_647;
        let person = u8::try_from(mixed % 90).unwrap();
        let who = match mixed / 7 % 10 {
            0 => Who::Program,
            1 => Who::Private,
            _ => Who::Person(person, usize::try_from(mixed / 11 % 4).unwrap()),
        };
        let at = Timestamp::from_millisecond(START + number * TWO_DAYS / VISITS).unwrap();
        Click { at, link: 1 + mixed / 13 % 6, who }
    };
    (0..VISITS).map(click).collect()
}

/// Links 1 to 3 belong to owner 1, and the others to owner 2. Those with an even number have a tag.
fn tagged_link(number: i64) -> Arc<Link> {
    let content = LinkContent {
        tags: Tags::parse(if number % 2 == 0 { &["sale"][..] } else { &[] }).unwrap(),
        ..LinkContent::new("https://example.com/".parse().unwrap())
    };
    Arc::new(Link { owner: OwnerId(1 + i64::from(number > 3)), content: Some(content), ..link(number) })
}

fn visit(click: &Click, node: &Node) {
    let at = UnixMs::new(click.at.as_millisecond()).unwrap();
    let profile = match click.who {
        Who::Person(number, referrer) => Some(Profile {
            sender: Some([192, 0, 2, number].into()),
            agent: BROWSERS[usize::from(number) % 3].0.as_bytes(),
            referrer: REFERRERS[referrer].0.as_bytes(),
            ..Profile::default()
        }),
        Who::Private | Who::Program => None,
    };
    let target = Target::Link(tagged_link(click.link));
    node.record(Visit { at, target, target_query: "", is_scan: false, is_person: click.who != Who::Program, profile });
}

/// The expected statistics for these clicks, counted naively.
fn count<'a>(clicks: impl Iterator<Item = &'a Click>) -> Counts {
    let (mut counts, mut visitors) = (Counts::default(), BTreeSet::new());
    for click in clicks {
        match click.who {
            Who::Program => counts.bots += 1,
            Who::Private => counts.people += 1,
            Who::Person(number, _) => {
                counts.people += 1;
                visitors.insert((number, click.at.strftime("%F").to_string()));
            }
        }
    }
    Counts { visitors: visitors.len() as u64, ..counts }
}

/// Counts the clicks of people, grouped by `property`.
fn rank(clicks: &[&Click], property: impl Fn(u8, usize) -> &'static str) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for click in clicks {
        if let Who::Person(number, referrer) = click.who {
            *counts.entry(property(number, referrer).to_owned()).or_default() += 1;
        }
    }
    counts
}

fn ranking(values: &Values, kind: Kind) -> BTreeMap<String, u64> {
    values.ranking(kind, 100).top.into_iter().collect()
}

/// Waits until these clicks are in the database, and checks that there are no more.
async fn wait_until_counted(database: &Database, clicks: &[Click]) {
    let (first, last) = (Day(20_750), Day(20_752));
    let query = HistoryQuery::of_days(vec![Subject::ALL], first, last);
    let found = async || {
        let days = database.history(&query).await.unwrap().days;
        days.iter().fold((0, 0), |(people, bots), (_, tally)| (people + tally.people, bots + tally.bots))
    };
    let expected = count(clicks.iter());
    let expected = (expected.people, expected.bots);
    eventually("the clicks are counted", || async {
        let found = found().await;
        found.0 >= expected.0 && found.1 >= expected.1
    })
    .await;
    assert_eq!(found().await, expected);
}

/// Replays the clicks on a changing group of nodes. Each part is counted before the next fault.
async fn replay(clicks: &[Click], database: &Arc<Database>, url: &str) {
    let redis = Redis::start();
    let hanging = Database::at(url);
    let start = |database| Node::start_with(database, Some(&redis), options(65_536), Arc::new(Saturday));
    let spread = |from: usize, to: usize, nodes: &[&Node]| {
        for (at, click) in clicks[from..to].iter().enumerate() {
            visit(click, nodes[at % nodes.len()]);
        }
    };
    let (dying, node) = (start(&hanging), start(database));
    spread(0, 1000, &[&dying, &node]);
    wait_until_counted(database, &clicks[..1000]).await;
    // The next transaction of this node is committed, but Redis never learns of it.
    hanging.set(Fault::Hangs);
    spread(1000, 2000, &[&dying, &node]);
    wait_until_counted(database, &clicks[..2000]).await;
    dying.kill();
    let other = start(database);
    spread(2000, 3000, &[&other, &node]);
    wait_until_counted(database, &clicks[..3000]).await;
    redis.kill();
    spread(3000, 4000, &[&other, &node]);
    wait_until_counted(database, &clicks[..4000]).await;
    redis.launch();
    spread(4000, clicks.len(), &[&other, &node]);
    assert!(other.stop().await && node.stop().await);
    // Chunks that are still in the stream are counted by the next node.
    let last = start(database);
    wait_until_counted(database, clicks).await;
    assert!(last.stop().await);
}

#[tokio::test]
async fn statistics_match_an_independent_count_over_kills_and_a_loss_of_redis() {
    let url = fresh_database().await;
    let (clicks, database) = (traffic(), Database::at(&url));
    replay(&clicks, &database, &url).await;
    let sunday: Date = "2026-10-25".parse().unwrap();
    let subjects: [(Subject, &[i64]); 4] = [
        (Subject::link(link(2).key), &[2]),
        (Subject::owner(OwnerId(2)), &[4, 5, 6]),
        (Subject::tag(OwnerId(2), "sale"), &[4, 6]),
        (Subject::ALL, &[1, 2, 3, 4, 5, 6]),
    ];
    for (zone, hours) in [("Europe/Berlin", 25), ("America/New_York", 24), ("Asia/Kolkata", 24)] {
        let zone = time_zone::find(zone).unwrap();
        let calendar = Calendar::new(&zone, sunday, 1, Interval::Hour).unwrap();
        assert_eq!(calendar.len(), hours);
        let local: Vec<_> = clicks.iter().map(|click| (click.at.to_zoned_datetime(zone.clone()), click)).collect();
        for (subject, links) in subjects {
            let mut by_hour: BTreeMap<String, Vec<&Click>> = BTreeMap::new();
            for (at, click) in local.iter().filter(|(at, click)| at.date() == sunday && links.contains(&click.link)) {
                by_hour.entry(at.strftime("%H %:z").to_string()).or_default().push(click);
            }
            let query = HistoryQuery::new(vec![subject], &calendar, None, Depth::Full);
            let history = database.history(&query).await.unwrap();
            let within = database.clicks_of_each(&[subject], calendar.window(), None).await.unwrap();
            assert_eq!(within[&subject], Figures::new(&calendar, &history).total.people);
            let figures = Figures::new(&calendar, &history);
            for (start, found) in calendar.starts().iter().zip(&figures.intervals) {
                let hour = by_hour.get(&start.strftime("%H %:z").to_string());
                assert_eq!(*found, count(hour.into_iter().flatten().copied()), "{subject:?} {start}");
            }
            let all: Vec<&Click> = by_hour.into_values().flatten().collect();
            assert_eq!(figures.total, count(all.iter().copied()), "{subject:?} {zone:?}");
            let browsers = rank(&all, |number, _| BROWSERS[usize::from(number) % 3].1);
            assert_eq!(ranking(&figures.values, Kind::Browser), browsers);
            assert_eq!(ranking(&figures.values, Kind::Referrer), rank(&all, |_, referrer| REFERRERS[referrer].1));
        }
    }
}
