//! Tags and teams with many links and a past. Nodes add up their clicks in the background.

use std::sync::Arc;

use serde_json::{Value, json};
use stint_model::domain::statistics::period::{Day, Period};
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::Tally;
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::click_store::{ChunkId, ClickChunk, ClickStore as _, Count};
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_storage::postgres::clicks::PgClickStore;
use stint_storage::postgres::servers::Servers;

use crate::support::fleet::Fleet;
use crate::support::{Browser, Client, eventually};

/// Counts a click for each number that `subjects` selects, on each of these days before today. It is always the same
/// visitor.
async fn clicked(fleet: &Fleet, subjects: &str, days: &[u16]) {
    let (now, mut tally) = (UnixMs::from_clock(SystemClock.unix_ms()), Tally::of_people(1));
    tally.visitors.insert(7);
    let mut counts = Vec::new();
    for number in fleet.primary.execute_on("stint", subjects).lines() {
        let subject = Subject::from_number(number.parse().unwrap()).unwrap();
        let periods = days.iter().map(|days| Period::Quarter(Day::of(now).back(*days).noon()));
        counts.extend(periods.map(|period| Count { subject, period, tally: tally.clone() }));
    }
    let store = PgClickStore::new(Arc::new(Servers::single(&fleet.primary.url("stint"), 1).unwrap()));
    let id = ChunkId { process: now.get().unsigned_abs().into(), seq: 1 };
    store.add_chunks(&[ClickChunk { id, counts }], now).await.unwrap();
}

/// Waits until the sums of a tag have so many clicks. Only they have rows that aren't of a link.
async fn summed(fleet: &Fleet, clicks: u64) {
    let sum = "SELECT sum(clicks) FROM click_days WHERE key > 2 ^ 61";
    eventually("the sums", || async { fleet.primary.execute_on("stint", sum).trim() == clicks.to_string() }).await;
}

async fn create(client: &Client, links: impl Iterator<Item = (u32, &str)>) {
    let link =
        |(n, tag)| json!({ "url": format!("https://example.com/{n}"), "alias": format!("link-{n}"), "tags": [tag] });
    assert_eq!(client.post("/api/v1/links/bulk", &links.map(link).collect()).await.status, 200);
}

#[tokio::test]
async fn a_busy_tag_is_added_up_before_anybody_looks_and_again_when_its_links_change() {
    let fleet = Fleet::small(1).await;
    let (browser, shop) = Browser::of_shop(&fleet.client(0)).await;
    create(&shop, (0..24).zip(["Xmas", "xmas"].into_iter().cycle())).await;
    clicked(&fleet, "SELECT key FROM links", &[1, 2, 40, 300]).await;
    let _other = fleet.serve(2, &[("STINT_IDS__SOURCE", "postgres")]).await;
    summed(&fleet, 96).await;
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
    summed(&fleet, 92).await;
    assert_eq!(shop.delete("/api/v1/links/link-1/stats").await.status, 204);
    shows("period=year", "<dd>88 ").await;
    summed(&fleet, 88).await;
    let stats = shop.get("/api/v1/stats?days=100&group=code&limit=50").await.json();
    let clicks: Vec<&Value> = stats["groups"]["code"].as_array().unwrap().iter().map(|link| &link["people"]).collect();
    assert_eq!(clicks, [&json!(3); 23], "the team's links");
}

#[tokio::test]
async fn all_clicks_of_a_tag_with_too_many_links_begin_with_those_of_the_team() {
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
