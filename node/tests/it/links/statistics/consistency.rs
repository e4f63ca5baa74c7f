//! The API, a page, its table and its share all agree with a plain list of clicks.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::civil::Date;
use jiff::{Timestamp, ToSpan as _};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};
use stint_model::access::OwnerId;
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk, ClickQueue as _};
use stint_model::links::statistics::count::{Count, Groups};
use stint_model::links::statistics::period::{Period, Quarter};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;
use stint_model::links::statistics::values::Kind;
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::values::timestamp::UnixMs;
use stint_storage::postgres::clicks::PgClickStore;
use stint_storage::postgres::servers::Servers;

use crate::support::fleet::{Fleet, FleetOptions};
use crate::support::people::between;
use crate::support::{Browser, Response};

const ZONES: [&str; 6] =
    ["UTC", "Europe/Berlin", "Pacific/Auckland", "America/St_Johns", "Asia/Kathmandu", "Pacific/Kiritimati"];
/// The clicks lie in the 50 days from this one on. In these, the clocks change in three of the zones.
const FIRST: Date = Date::constant(2026, 9, 18);
/// The first days have no quarter hours, as if these had been removed.
const UNTIMED_DAYS: i64 = 6;

type Filter = fn(&Click) -> bool;

#[derive(Clone, Debug)]
struct Click {
    minute: i64,
    /// The links 0 and 1 have the tag. Link 0 belonged to another team during the first 20 days.
    link: usize,
    /// `None` for a bot.
    visitor: Option<u32>,
    is_in_campaign: bool,
}

impl Click {
    fn at(&self) -> Timestamp {
        FIRST.in_tz("UTC").unwrap().timestamp() + self.minute.minutes()
    }

    const fn day(&self) -> i64 {
        self.minute / (24 * 60)
    }

    const fn is_of_other_team(&self) -> bool {
        self.link == 0 && self.day() < 20
    }

    /// When it counts in a time zone.
    fn counts_at(&self, zone: &str) -> Timestamp {
        let noon = (FIRST + self.day().days()).at(12, 0, 0, 0).in_tz(zone).unwrap().timestamp();
        if self.day() < UNTIMED_DAYS { noon } else { self.at() }
    }

    fn count(&self, links: &[Subject], team: OwnerId) -> Count {
        let (quarter, mut tally) = (Quarter::of(UnixMs::new(self.at().as_millisecond()).unwrap()), Tally::default());
        tally.count(self.visitor.is_some());
        if let Some(visitor) = self.visitor {
            tally.visitors.insert(visitor);
            if self.is_in_campaign {
                tally.values.count(Kind::UtmCampaign, "fair");
            }
        }
        let period = if self.day() < UNTIMED_DAYS { Period::Day(quarter.day()) } else { Period::Quarter(quarter) };
        let owner = if self.is_of_other_team() { OwnerId::ADMIN } else { team };
        let groups = Groups { owner: Some(owner), others: Vec::new() };
        Count { subject: links[self.link], period, tally, groups }
    }
}

fn clicks(runner: &mut TestRunner) -> Vec<Click> {
    let click = (0..50 * 24 * 60_i64, 0..3_usize, proptest::option::weighted(0.8, 0..9_u32), any::<bool>());
    let click =
        click.prop_map(|(minute, link, visitor, is_in_campaign)| Click { minute, link, visitor, is_in_campaign });
    proptest::collection::vec(click, 1500).new_tree(runner).unwrap().current()
}

async fn store(fleet: &Fleet, clicks: &[Click]) {
    let number = |column: &str, n: usize| -> i64 {
        let find = format!("SELECT {column} FROM links WHERE url = 'https://example.com/{n}'");
        fleet.primary.execute_on("stint", &find).trim().parse().unwrap()
    };
    let links = [0, 1, 2].map(|n| Subject::from_number(number("key", n)).unwrap());
    let team = OwnerId(number("owner_id", 0));
    let store = PgClickStore::new(Arc::new(Servers::single(&fleet.primary.url("stint"), 1).unwrap()));
    let chunk = |(seq, clicks): (u64, &[Click])| ClickChunk {
        id: ChunkId { process: 7, seq },
        counts: clicks.iter().map(|click| click.count(&links, team)).collect(),
    };
    let chunks: Vec<_> = (1..).zip(clicks.chunks(100)).map(chunk).collect();
    store.enqueue(&chunks, UnixMs::from_clock(SystemClock.unix_ms())).await.unwrap();
    let ids: Vec<_> = store.batches(u32::MAX).await.unwrap().iter().map(|batch| batch.id).collect();
    store.count_batches(&ids).await.unwrap();
}

/// People, bots and visitors between two moments. Only the people of a campaign are known.
fn counted(clicks: &[(Timestamp, &Click)], from: Timestamp, to: Timestamp, is_campaign: bool) -> [usize; 3] {
    let clicks = || clicks.iter().filter(|(at, _)| (from..to).contains(at)).map(|(_, click)| click);
    let people =
        || clicks().filter(|it| it.is_in_campaign || !is_campaign).filter_map(|it| Some((it.day(), it.visitor?)));
    let others = [clicks().filter(|it| it.visitor.is_none()).count(), people().collect::<BTreeSet<_>>().len()];
    let [bots, visitors] = if is_campaign { [0; 2] } else { others };
    [people().count(), bots, visitors]
}

fn numbers(stats: &Value) -> [usize; 3] {
    ["people", "bots", "visitors"].map(|name| usize::try_from(stats[name].as_u64().unwrap()).unwrap())
}

fn rows(table: &Response, group: &str) -> Vec<[usize; 3]> {
    let lines = table.text().lines().filter(|line| line.starts_with(&format!("\"{group}\"")));
    // A campaign's table leaves its bots and visitors empty.
    let number = |cell: &str| if cell == "\"\"" { 0 } else { cell.trim_matches('"').parse().unwrap() };
    lines.map(|line| [2, 1, 0].map(|at| number(line.rsplit(',').nth(at).unwrap()))).collect()
}

fn totals(page: &Response) -> Vec<usize> {
    let totals = page.text().split("<dl class=\"totals\">").nth(1).unwrap().split("</dl>").next().unwrap();
    totals
        .split("<dd>")
        .skip(1)
        .map(|rest| rest.split([' ', '<']).next().unwrap().replace(',', "").parse().unwrap())
        .collect()
}

/// The rows and the total that the intervals in `stats` must have.
fn expected(
    clicks: &[(Timestamp, &Click)],
    stats: &Value,
    by: &str,
    is_campaign: bool,
) -> (Vec<[usize; 3]>, [usize; 3]) {
    let beginnings = stats["intervals"].as_array().unwrap().iter().map(|it| &it["start"]);
    let bounds: Vec<Timestamp> =
        beginnings.chain([&stats["to"]]).map(|at| at.as_str().unwrap().parse().unwrap()).collect();
    let until = |to| counted(clicks, bounds[0], to, is_campaign);
    let row = |pair: &[Timestamp]| {
        let [people, bots, own] = counted(clicks, pair[0], pair[1], is_campaign);
        [people, bots, if by == "hour" { own } else { until(pair[1])[2] - until(pair[0])[2] }]
    };
    (bounds.windows(2).map(row).collect(), until(bounds[bounds.len() - 1]))
}

#[tokio::test]
async fn every_report_equals_the_list_of_clicks() {
    let mut fleet = Fleet::without_nodes(FleetOptions { replicas: 0, nodes: 1, ..FleetOptions::default() }).await;
    let kept = [("STINT_CLICKS__KEEP_DAYS", "3650"), ("STINT_CLICKS__KEEP_QUARTER_HOUR_DAYS", "3650")];
    let node = fleet.serve(1, &kept).await;
    fleet.nodes.push(node);
    fleet.all_ready().await;
    let (mut browser, shop) = Browser::of_shop(&fleet.client(0)).await;
    for (n, tag) in ["sale", "sale", "other"].into_iter().enumerate() {
        shop.create(&json!({ "url": format!("https://example.com/{n}"), "alias": format!("link-{n}"), "tags": [tag] }))
            .await;
    }
    let mut runner = TestRunner::default();
    let clicks = clicks(&mut runner);
    store(&fleet, &clicks).await;
    let mut shares = Vec::new();
    for what in [("link", "link-0"), ("tag", "sale")] {
        let page = browser.submit_and_follow("/ui/shared", &[("do", "share"), what]).await;
        shares.push(Some(format!("/ui/shared/{}?", between(&page, "/ui/shared/", '"'))));
    }
    let filters: [(_, _, _, Filter); 3] = [
        ("/api/v1/stats?", "/ui/statistics?", None, |click| !click.is_of_other_team()),
        ("/api/v1/links/link-0/stats?", "/ui/links/link-0?", shares.remove(0), |click| click.link == 0),
        ("/api/v1/stats?tag=sale&tagged=now&", "/ui/statistics?tag=sale&", shares.remove(0), |click| click.link < 2),
    ];
    let lengths = select(vec![("hour", 1), ("hour", 3), ("day", 1), ("day", 20), ("week", 17), ("month", 45)]);
    let report = (select(&ZONES[..]), -2..50_i64, lengths, 0..3_usize, proptest::bool::weighted(0.25));
    for _ in 0..100 {
        let (zone, first, (by, days), filter, is_campaign) = report.new_tree(&mut runner).unwrap().current();
        let (api, page, share, is_selected) = &filters[filter];
        let (from, until) = (FIRST + first.days(), FIRST + (first + days - 1).days());
        let query = format!("tz={zone}&from={from}&until={until}{}", if is_campaign { "&campaign=fair" } else { "" });
        let stats = shop.get(&format!("{api}{query}&interval={by}")).await.json();
        let stats = stats.get("period").unwrap_or(&stats);
        let selected: Vec<_> = clicks.iter().filter(|it| is_selected(it)).map(|it| (it.counts_at(zone), it)).collect();
        let (intervals, total) = expected(&selected, stats, by, is_campaign);
        let found: Vec<_> = stats["intervals"].as_array().unwrap().iter().map(numbers).collect();
        assert_eq!((&found, numbers(stats)), (&intervals, total), "{api}{query} by {by}");
        for page in share.iter().map(String::as_str).chain([*page]) {
            let address = format!("{page}{query}&by={by}");
            assert_eq!(totals(&browser.open(&address).await), total[..if is_campaign { 1 } else { 3 }], "{address}");
            let table = browser.open(&format!("{address}&format=csv")).await;
            assert_eq!((&rows(&table, by), rows(&table, "total")), (&intervals, vec![total]), "{address}");
        }
    }
    let page = browser.open("/ui/statistics?from=2026-09-18&until=2026-11-08").await;
    assert!(page.text().contains("they stay in that team’s total"), "{page:?}");
}
