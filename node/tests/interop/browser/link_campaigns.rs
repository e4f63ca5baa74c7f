//! A link's campaign reaches all its targets.

use serde_json::json;

use super::quick_work::fill_by_id;
use crate::chromium::Chromium;
use crate::support::statistics::wait_for_visits;
use crate::support::{Client, TestNode};

pub(super) const IPHONE: (&str, &str) = (
    "user-agent",
    "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.0 \
     Mobile/15E148 Safari/604.1",
);
pub(super) const ANDROID: (&str, &str) = (
    "user-agent",
    "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 Mobile Safari/537.36",
);
const GERMAN: (&str, &str) = ("accept-language", "de");

/// Where visitors with an iPhone, with Android, with German, and all others arrive.
async fn arrivals(visitor: &Client) -> Vec<String> {
    let mut targets = Vec::new();
    for header in [IPHONE, ANDROID, GERMAN, ("accept-language", "en")] {
        targets.push(visitor.get_with("/sale", &[header]).await.header("location").to_owned());
    }
    targets
}

#[tokio::test]
async fn the_form_gives_every_target_the_campaign_and_a_pasted_one_replaces_it() {
    let node = TestNode::start().await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login?next=/ui/new").await;
    browser.sign_in(&node.key).await;
    browser.press("Campaign").await;
    let texts = [("Name", "sale"), ("Campaign name", "autumn"), ("Source", "mail")];
    for (label, text) in [("Target", "<https://example.com/a>")].into_iter().chain(texts) {
        browser.fill(label, text).await;
    }
    browser.press("Other targets by device, language, country or time").await;
    for row in [
        json!({ "devices-1": "ios", "target-1": "https://example.com/ios#top" }),
        json!({ "devices-2": "android", "target-2": "market://details?id=a" }),
        json!({ "languages-3": "German", "target-3": "example.com/de?utm_source=post" }),
    ] {
        fill_by_id(&browser, row).await;
        browser.press("Add another row").await;
    }
    browser.press("Create link").await;
    browser.sees("Your short link is ready").await;
    let autumn = [
        "https://example.com/ios?utm_campaign=autumn&utm_source=mail#top",
        "market://details?id=a",
        "https://example.com/de?utm_campaign=autumn&utm_source=post",
        "https://example.com/a?utm_campaign=autumn&utm_source=mail",
    ];
    assert_eq!(arrivals(&node.visitor()).await, autumn);

    browser.press("Edit").await;
    browser.fill("Target", "https://example.com/b?utm_campaign=winter&x=1").await;
    browser.press("Save").await;
    browser.sees("Saved").await;
    let winter = [
        "https://example.com/ios?utm_campaign=winter#top",
        "market://details?id=a",
        "https://example.com/de?utm_campaign=winter&utm_source=post",
        "https://example.com/b?utm_campaign=winter&x=1",
    ];
    assert_eq!(arrivals(&node.visitor()).await, winter);
    let stats = wait_for_visits(&node.client(), "/api/v1/stats", 8, 0).await;
    let campaigns = json!([{ "value": "autumn", "people": 4 }, { "value": "winter", "people": 4 }]);
    assert_eq!(stats["groups"]["utm_campaign"], campaigns, "{stats}");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn rules_from_the_api_keep_their_bytes_count_for_the_campaign_and_get_it_on_request() {
    let node = TestNode::start().await;
    let (url, german) = ("https://example.com/?utm_campaign=autumn", "https://example.com/de?sign=1");
    let rules = json!([{ "url": german, "languages": ["de"] }]);
    node.client().create(&json!({ "url": url, "alias": "sale", "rules": rules })).await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login?next=/ui/links/sale/settings").await;
    browser.sign_in(&node.key).await;
    browser.fill("Title", "Edited").await;
    browser.press("Save").await;
    browser.sees("Saved").await;
    assert_eq!(arrivals(&node.visitor()).await, [url, url, german, url]);
    let stats = wait_for_visits(&node.client(), "/api/v1/stats", 4, 0).await;
    assert_eq!(stats["groups"]["utm_campaign"], json!([{ "value": "autumn", "people": 4 }]), "{stats}");

    browser.tick("Don’t add the campaign to these targets").await;
    browser.press("Save").await;
    browser.sees("utm_campaign=autumn (languages de)").await;
    assert_eq!(arrivals(&node.visitor()).await[2], "https://example.com/de?sign=1&utm_campaign=autumn");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
