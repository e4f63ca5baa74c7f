//! Saving a form without editing it changes nothing, for any link and in any time zone.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};
use stint_model::values::timestamp::UnixMs;

use super::submitting::Form;
use crate::support::{Browser, TestNode};

const CASES: usize = 100;
const ZONES: [&str; 4] = ["UTC", "Europe/Berlin", "America/Sao_Paulo", "Asia/Kathmandu"];
/// Midnight in each zone, clock changes, and the ends of the range.
const HARD_TIMES: [&str; 8] = [
    "2080-03-01T00:00:00Z",
    "2020-03-01T00:00:00+01:00",
    "2080-03-01T00:00:00+05:45",
    "2018-11-04T01:00:00-02:00",
    "2018-02-18T00:00:00-03:00",
    "2080-10-27T02:30:00+01:00",
    "1970-01-01T00:00:00Z",
    "9999-12-31T23:59:59.999Z",
];

fn time() -> impl Strategy<Value = String> {
    let offset = prop_oneof![Just(0), Just(-1), -86_400_000..86_400_000_i64];
    (select(&HARD_TIMES[..]), offset).prop_map(|(time, offset)| {
        let time: UnixMs = time.parse().unwrap();
        UnixMs::new(time.get() + offset).unwrap_or(time).to_string()
    })
}

/// A start and an end in the right order, of which each can be missing.
fn period() -> impl Strategy<Value = (Option<String>, Option<String>)> {
    (option::of(time()), option::weighted(0.4, time())).prop_map(|period| match period {
        (Some(start), Some(end)) if start >= end => (None, Some(end)),
        period => period,
    })
}

fn target() -> impl Strategy<Value = String> {
    r"(https://example\.com/[a-c]|market://details)(\?utm_campaign=[ab](&utm_source=[ab])?|\?utm_source=a&x=%2f)?"
}

fn rule() -> impl Strategy<Value = Value> {
    let only_start = (target(), time()).prop_map(|(url, from)| json!({ "url": url, "from": from }));
    let lists = [vec!["ios", "Android", "phone"], vec!["de", "pt-BR"], vec!["AT"]].map(|all| subsequence(all, 0..=1));
    let any = (target(), lists, period()).prop_map(|(url, [mut devices, languages, countries], (from, until))| {
        if languages.is_empty() && countries.is_empty() && from.is_none() && until.is_none() {
            devices.push("tv");
        }
        json!({ "url": url, "devices": devices, "languages": languages, "countries": countries, "from": from, "until": until })
    });
    prop_oneof![only_start, any]
}

/// A link as an export has it, so that it can have expired.
pub(super) fn link() -> impl Strategy<Value = Value> {
    let count = prop_oneof![9 => 0..4_usize, 1 => Just(20)];
    (target(), period(), count.prop_flat_map(|count| vec(rule(), count)), option::of(target())).prop_map(|(url, (start, end), rules, over)| {
        json!({ "url": url, "expired_url": over, "valid_from": start, "expires_at": end, "rules": rules, "restore": {} })
    })
}

#[tokio::test]
async fn an_untouched_save_changes_nothing_for_any_rules_and_expiry() {
    let node = TestNode::start().await;
    let client = node.client();
    let mut browser = Browser::signed_in(&client, &node.key).await;
    let session = browser.cookie.clone();
    let mut runner = TestRunner::default();
    for number in 0..CASES {
        let (mut link, zone) = (link(), select(&ZONES[..])).new_tree(&mut runner).unwrap().current();
        link["alias"] = json!(format!("link-{number}"));
        client.create(&link).await;
        let stored = async || client.get(&format!("/api/v1/links/link-{number}")).await.json();
        let mut expected = stored().await;
        browser.cookie = format!("{session}; stint_zone={zone}");
        let form = Form::open(&browser, &format!("/ui/links/link-{number}/settings")).await;
        assert_eq!(form.values("zone"), [zone]);

        assert_eq!(form.send(&browser, &[]).await.status, 303, "{link} in {zone}");
        assert_eq!(stored().await, expected, "in {zone}");

        assert_eq!(form.send(&browser, &[("title", "Edited")]).await.status, 303, "{link} in {zone}");
        expected["title"] = json!("Edited");
        expected["version"] = json!(2);
        assert_eq!(stored().await, expected, "in {zone}");
    }
}

#[tokio::test]
async fn a_save_that_changes_no_value_is_no_conflict_for_a_colleague() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/", "alias": "sale", "tags": ["a", "b"] })).await;
    let form = Form::open(&browser, "/ui/links/sale/settings").await;
    assert_eq!(form.send(&browser, &[("tags", "a,b")]).await.status, 303);
    assert_eq!(shop.patch("/api/v1/links/sale", &json!({ "tags": ["a", "b"] })).await.json()["version"], 2);
    assert_eq!(form.send(&browser, &[("title", "Mine")]).await.status, 303);

    let form = Form::open(&browser, "/ui/links/sale/settings").await;
    shop.patch("/api/v1/links/sale", &json!({ "password": "sesame" })).await;
    assert_eq!(form.send(&browser, &[("title", "Other")]).await.status, 409, "the form doesn't show a password");
}
