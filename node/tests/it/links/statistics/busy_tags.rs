//! Statistics of tags and teams with many links and many days of clicks.

use std::sync::Arc;

use serde_json::{Value, json};
use stint_model::links::ports::click_queue::{ChunkId, ClickChunk, ClickQueue as _};
use stint_model::links::statistics::count::Count;
use stint_model::links::statistics::period::{Day, Period};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::values::timestamp::UnixMs;
use stint_storage::postgres::clicks::PgClickStore;
use stint_storage::postgres::servers::Servers;

use crate::support::fleet::Fleet;
use crate::support::{Browser, Client, away_from_midnight, eventually};

/// Counts a click for each number that `subjects` selects, on each of these days before today. It is always the same
/// visitor.
async fn clicked(fleet: &Fleet, subjects: &str, days: &[u16]) {
    let (now, mut tally) = (UnixMs::from_clock(SystemClock.unix_ms()), Tally::of_people(1));
    tally.visitors.insert(7);
    let mut counts = Vec::new();
    for number in fleet.primary.execute_on("stint", subjects).lines() {
        let subject = Subject::from_number(number.parse().unwrap()).unwrap();
        let periods = days.iter().map(|days| Period::Quarter(Day::of(now).back(*days).noon()));
        counts.extend(periods.map(|period| Count::new(subject, period, tally.clone())));
    }
    let store = PgClickStore::new(Arc::new(Servers::single(&fleet.primary.url("stint"), 1).unwrap()));
    let id = ChunkId { process: now.get().unsigned_abs().into(), seq: 1 };
    store.enqueue(&[ClickChunk { id, counts }], now).await.unwrap();
    let ids: Vec<_> = store.batches(u32::MAX).await.unwrap().iter().map(|batch| batch.id).collect();
    store.count_batches(&ids).await.unwrap();
}

async fn create(client: &Client, links: impl Iterator<Item = (u32, &str)>) {
    let link =
        |(n, tag)| json!({ "url": format!("https://example.com/{n}"), "alias": format!("link-{n}"), "tags": [tag] });
    assert_eq!(client.post("/api/v1/links/bulk", &links.map(link).collect()).await.status, 200);
}

#[tokio::test]
async fn a_busy_tag_has_the_past_clicks_of_its_current_links() {
    away_from_midnight(0).await;
    let fleet = Fleet::small(1).await;
    let (browser, shop) = Browser::of_shop(&fleet.client(0)).await;
    create(&shop, (0..24).zip(["Xmas", "xmas"].into_iter().cycle())).await;
    clicked(&fleet, "SELECT key FROM links", &[1, 2, 40, 300]).await;
    let shows = async |query: &str, words: &str| {
        let page = browser.open(&format!("/ui/statistics?tag=XMAS&tz=Asia/Kolkata&{query}")).await;
        assert!(page.text().contains(words), "{query}, {words}: {}", page.text());
    };
    shows("period=30d", "(24 before)").await;
    shows("period=year", "<dd>96 ").await;
    shows("period=year", "Daily visitors, added up</dt>\n      <dd>4 ").await;
    shows("period=year", "<strong>4</strong>").await;
    assert_eq!(shop.patch("/api/v1/links/link-0", &json!({ "tags": [] })).await.status, 200);
    shows("period=year", "<dd>92 ").await;
    assert_eq!(shop.delete("/api/v1/links/link-1/stats").await.status, 204);
    shows("period=year", "<dd>88 ").await;
    let stats = shop.get("/api/v1/stats?days=100&group=code&limit=50").await.json();
    let clicks: Vec<&Value> = stats["groups"]["code"].as_array().unwrap().iter().map(|link| &link["people"]).collect();
    assert_eq!(clicks, [&json!(3); 23], "the team's links");
}

/// A fleet whose tag `shop` has 24 links. Each had 200 clicks yesterday, the day before, and 40 days ago.
async fn with_busy_tag() -> (Fleet, Browser, Client) {
    let fleet = Fleet::small(1).await;
    let (browser, shop) = Browser::of_shop(&fleet.client(0)).await;
    create(&shop, (0..24).zip(std::iter::repeat("shop"))).await;
    let clicks = "INSERT INTO click_totals (key, clicks, owner_id) SELECT key, 600, owner_id FROM links;
                  INSERT INTO click_days (key, day, clicks)
                  SELECT key, (now() AT TIME ZONE 'UTC')::date - '1970-01-01' - age, 200
                  FROM links, unnest(ARRAY[1, 2, 40]) AS age";
    fleet.primary.execute_on("stint", clicks);
    (fleet, browser, shop)
}

async fn all_days_are_summed(fleet: &Fleet) {
    let sums = || fleet.primary.execute_on("stint", "SELECT count(*) >= 40 FROM tag_sums");
    eventually("the past days are added up", || async { sums().trim() == "t" }).await;
}

#[tokio::test]
async fn the_page_and_the_api_read_the_sums_of_a_busy_tag_until_its_clicks_change() {
    let (fleet, browser, shop) = with_busy_tag().await;
    let has = async |people: u32, shown: &str| {
        let stats = shop.get("/api/v1/stats?tag=shop&tagged=now&days=100&tz=Europe/Berlin").await.json();
        let page = browser.open("/ui/statistics?tag=SHOP&period=year&tz=Asia/Kolkata").await;
        assert!(stats["people"] == people && page.text().contains(&format!("<dd>{shown} ")), "{stats} {}", page.text());
    };
    has(14_400, "14,400").await;
    all_days_are_summed(&fleet).await;
    let change = |to| format!("UPDATE click_days SET clicks = {to} WHERE day = (SELECT min(day) FROM click_days)");
    // With triggers off, the rollups stay as they are. So an unchanged total shows that the rollups are read.
    fleet.primary.execute_on("stint", &format!("SET session_replication_role = replica; {}", change(1)));
    has(14_400, "14,400").await;
    // A node of an earlier release also writes without updating the rollups, but the triggers notice that.
    fleet.primary.execute_on("stint", &change(100));
    has(12_000, "12,000").await;
    assert_eq!(shop.patch("/api/v1/links/link-0", &json!({ "tags": [] })).await.status, 200);
    has(11_500, "11,500").await;
    assert_eq!(shop.delete("/api/v1/links/link-1/stats").await.status, 204);
    has(11_000, "11,000").await;
}

#[tokio::test]
async fn a_timeout_mentions_the_sums_only_where_they_will_help() {
    let (fleet, browser, shop) = with_busy_tag().await;
    let slow_down = "ALTER TABLE click_days RENAME TO stored_days;
                     CREATE VIEW click_days AS SELECT * FROM stored_days WHERE (SELECT true FROM pg_sleep(10))";
    fleet.primary.execute_on("stint", slow_down);
    let of_campaign = shop.get("/api/v1/stats?tag=shop&tagged=now&days=100&campaign=xmas").await;
    let of_tag = browser.open("/ui/statistics?tag=shop&period=year").await;
    for (answer, advice) in [(of_campaign, "ask for less"), (of_tag, "adding up their past days")] {
        assert!(answer.status == 503 && answer.text().contains(advice), "{answer:?}");
    }
}

#[tokio::test]
async fn the_tags_of_the_most_clicked_links_are_added_up_before_anybody_looks() {
    let (fleet, ..) = with_busy_tag().await;
    all_days_are_summed(&fleet).await;
}

#[tokio::test]
async fn all_clicks_of_a_tag_with_too_many_links_begin_with_those_of_the_team() {
    away_from_midnight(0).await;
    let fleet = Fleet::small(1).await;
    let (browser, shop) = Browser::of_shop(&fleet.client(0)).await;
    create(&shop, (0..1001).zip(std::iter::repeat("late"))).await;
    let link_and_team = "SELECT unnest(ARRAY[key, (1::bigint << 62) + owner_id]) FROM links WHERE url LIKE '%/0'";
    clicked(&fleet, link_and_team, &[500]).await;
    let page = browser.open("/ui/statistics?tag=late&period=all&tz=UTC").await;
    let first = fleet.primary.execute_on("stint", "SELECT date '1970-01-01' + min(day) FROM click_days");
    for words in [&format!("value=\"{}\"", first.trim()), ">link-0</a>"] {
        assert!(page.text().contains(words), "{words}: {}", page.text());
    }
}

#[tokio::test]
async fn a_link_with_two_spellings_of_a_large_tag_counts_once_for_each_and_once_for_both() {
    let fleet = Fleet::small(1).await;
    let (browser, shop) = Browser::of_shop(&fleet.client(0)).await;
    create(&shop, (0..1001).zip(std::iter::repeat("xmas"))).await;
    shop.create(&json!({ "url": "https://example.com/", "alias": "both", "tags": ["Xmas", "xmas"] })).await;
    for code in ["both", "both", "link-0"] {
        shop.location(code).await;
    }
    let people = async |query: &str| shop.get(&format!("/api/v1/stats?{query}")).await.json()["people"].clone();
    eventually("the clicks are counted", || async { people("").await == 3 }).await;
    assert_eq!([people("tag=Xmas").await, people("tag=xmas").await], [2, 3]);
    let page = browser.open("/ui/statistics?tag=xmas").await;
    assert!(page.text().contains("<dd>3 "), "{}", page.text());
    let file = browser.open("/ui/statistics?format=csv").await.text().to_lowercase();
    assert!(file.matches("\"tag\",").count() == 1 && file.contains(r#""tag","xmas","3""#), "{file}");
}
