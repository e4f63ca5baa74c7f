//! Rows of statistics with as many campaigns as fit. However many of them a job touches, the node stays small.

use std::time::Duration;

use serde_json::{Value, json};
use stint_testbed::wait_up_to;

use crate::program::fleet_faults::sql;
use crate::support::fleet::{Fleet, create, ready};
use crate::support::{Program, Response, away_from_midnight, in_parallel};

/// How much a node may grow for a job.
const MAX_GROWTH: u64 = 50 << 20;
/// These tests are about memory, not speed, and their jobs take long beside other work.
const PATIENCE: Duration = Duration::from_mins(5);

async fn comes_to(fleet: &Fleet, query: &str, expected: &str) {
    let what = format!("{query} gives {expected}");
    wait_up_to(PATIENCE, what, async || (sql(fleet, query) == expected).then_some(())).await;
}

/// Repeats a request while the node is too slow for it, or for one of its rows.
async fn answered(request: impl AsyncFn() -> Response) -> Response {
    let is_answered = |response: &Response| response.status != 503 && !response.text().contains("\"status\":503");
    wait_up_to(PATIENCE, "another answer than 503", async || Some(request().await).filter(is_answered)).await
}

/// SQL for 62 kB of stored details: 200 campaigns with five sources each, and `clicks` clicks for each such pair.
fn details(clicks: u8) -> String {
    let entry = |kind: u8, text: String, clicks: u8| {
        [&[kind, u8::try_from(text.len() + 1).unwrap()], text.as_bytes(), &[clicks]].concat()
    };
    let campaigns = (0..200).map(|number| entry(9, format!("{number:047}"), 5 * clicks));
    let pairs = (0..1000).map(|number| entry(14, format!("{:047}\n{}", number / 5, number % 5), clicks));
    format!("'\\x{}'::bytea", hex::encode(campaigns.chain(pairs).flatten().collect::<Vec<_>>()))
}

/// Stores `details` in the table `samples`, from which they are copied without being compressed again.
fn store_sample(fleet: &Fleet, name: &str, details: &str) {
    sql(fleet, "CREATE TABLE IF NOT EXISTS samples (name text, sample bytea)");
    sql(fleet, &format!("INSERT INTO samples VALUES ('{name}', {details})"));
}

/// A fleet whose node gives requests enough time, although it isn't optimized.
async fn patient_fleet() -> Fleet {
    let mut fleet = Fleet::small(0).await;
    let node = fleet.serve(1, &[("STINT_IDS__SOURCE", "postgres"), ("STINT_HTTP__REQUEST_TIMEOUT", "30s")]).await;
    ready(&node).await;
    fleet.nodes.push(node);
    fleet
}

fn assert_small(node: &Program, before: u64) {
    // The kernel's figure for the peak is approximate, and can fall a little.
    let growth = node.peak_memory().saturating_sub(before);
    assert!(growth < MAX_GROWTH, "the node has grown by {} MB", growth >> 20);
}

#[tokio::test]
async fn a_large_reset_survives_a_crash_keeps_new_clicks_and_ends_with_exact_totals() {
    away_from_midnight(0).await;
    let mut fleet = patient_fleet().await;
    let client = fleet.client(0);
    let code = create(&client, "https://example.com/").await;
    client.location(&code).await;
    comes_to(&fleet, "SELECT count(*) FROM click_days", "3").await;
    // In the sums of the team and of all links, other links have as many clicks as this one. The constraint holds the
    // reset up before its last rows.
    store_sample(&fleet, "false", &details(1));
    store_sample(&fleet, "true", &details(2));
    sql(
        &fleet,
        "CREATE TABLE past AS SELECT key, day - age AS day, 1000 + 1000 * (key > 2 ^ 61)::integer AS clicks, sample
         FROM click_days JOIN samples ON name = (key > 2 ^ 61)::text, generate_series(2, 7) AS age;
         INSERT INTO click_days (key, day, clicks, details) SELECT key, day, 96 * clicks, sample FROM past;
         INSERT INTO click_quarters (key, quarter, clicks, bots, details)
         SELECT key, 96 * day + at, clicks, 0, sample FROM past, generate_series(0, 95) AS at;
         UPDATE click_totals SET clicks = (SELECT sum(clicks) FROM click_days WHERE key = click_totals.key);
         ALTER TABLE click_quarters ADD CONSTRAINT fault CHECK (quarter >= 96 * (TODAY - 4)) NOT VALID",
    );
    let before = fleet.nodes[0].peak_memory();
    assert_eq!(answered(async || client.delete(&format!("/api/v1/links/{code}/stats")).await).await.status, 204);
    client.location(&code).await;
    comes_to(&fleet, "SELECT clicks FROM click_totals JOIN links USING (key)", "1").await;
    assert_small(&fleet.nodes[0], before);
    fleet.nodes.remove(0).kill().await;

    sql(&fleet, "ALTER TABLE click_quarters DROP CONSTRAINT fault");
    let node = fleet.serve(2, &[("STINT_IDS__SOURCE", "postgres")]).await;
    ready(&node).await;
    for rows in (0..12).rev().map(|part| 1 + 50 * part) {
        comes_to(&fleet, &format!("SELECT count(*) <= {rows} FROM click_quarters JOIN links USING (key)"), "t").await;
    }
    assert_small(&node, before);
    for table in ["click_totals", "click_days", "click_quarters"] {
        let sums = sql(&fleet, &format!("SELECT sum(clicks) FROM {table} GROUP BY key ORDER BY key"));
        assert_eq!(sums, "1\n576001\n576001", "{table}");
    }
    let halved = "SELECT count(*) FROM click_quarters JOIN samples ON details = sample AND name = 'false'";
    assert_eq!(sql(&fleet, halved), (2 * 576).to_string());
    comes_to(&fleet, "SELECT count(*) FROM unfinished_resets", "0").await;
}

#[tokio::test]
async fn one_click_on_each_of_many_links_is_counted_in_little_memory() {
    away_from_midnight(0).await;
    let fleet = patient_fleet().await;
    let client = fleet.client(0);
    let links = (0..600).map(|number| json!({ "url": "https://example.com/", "alias": format!("link-{number}") }));
    let links = links.collect();
    assert_eq!(answered(async || client.post("/api/v1/links/bulk", &links).await).await.status, 200);
    store_sample(&fleet, "any", &details(1));
    // The clicks wait until all have arrived, so that one transaction counts them.
    sql(
        &fleet,
        "INSERT INTO click_days (key, day, clicks, details) SELECT key, TODAY, 1000, sample FROM links, samples;
         UPDATE click_turn SET process = 'other', until = now() + interval '59 s'",
    );
    let follow = async |number| answered(async || client.get(&format!("/link-{number}")).await).await.status;
    assert_eq!(in_parallel(4, 0..600, &follow).await, [302; 600]);
    comes_to(&fleet, "SELECT sum(clicks) FROM click_queue", "600").await;
    let before = fleet.nodes[0].peak_memory();
    sql(&fleet, "UPDATE click_turn SET until = 'epoch'");
    comes_to(&fleet, "SELECT count(*) > 0 FROM click_totals", "t").await;
    comes_to(&fleet, "SELECT sum(clicks) FROM click_days JOIN links USING (key)", "600600").await;
    assert_small(&fleet.nodes[0], before);
}

#[tokio::test]
async fn a_report_on_a_year_of_the_first_domain_needs_little_memory() {
    let fleet = patient_fleet().await;
    let client = fleet.client(0);
    assert!(client.put("/api/v1/short-domains/go.example.com", &json!({})).await.status.is_success());
    for (alias, domain) in [("first", Value::Null), ("further", json!("go.example.com"))] {
        client.create(&json!({ "url": "https://example.com/", "alias": alias, "domain": domain })).await;
    }
    client.location("first").await;
    assert_eq!(client.get_with("/further", &[("host", "go.example.com")]).await.status, 302);
    comes_to(&fleet, "SELECT max(clicks) FROM click_totals", "2").await;
    // 2,000 short campaigns with a click each. Both domains have them on each day.
    let campaigns =
        "(SELECT string_agg('\\x0905' || name::text::bytea || '\\x01', '') FROM generate_series(1000, 2999) name)";
    store_sample(&fleet, "any", campaigns);
    sql(
        &fleet,
        "INSERT INTO click_days (key, day, clicks, details)
         SELECT key, day - age, 2000 * clicks, sample
         FROM click_totals, (SELECT min(day) AS day FROM click_days) AS first, samples, generate_series(1, 300) AS age",
    );
    let before = fleet.nodes[0].peak_memory();
    let path = "/api/v1/stats?days=365&group=utm_campaign&domain=127.0.0.1";
    let report = answered(async || client.get(path).await).await.json();
    assert_eq!(
        (&report["people"], &report["groups"]["utm_campaign"][0]["people"]),
        (&json!(600_001), &json!(300)),
        "{report}"
    );
    assert_small(&fleet.nodes[0], before);
}
