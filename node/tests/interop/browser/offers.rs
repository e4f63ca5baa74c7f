//! An offer gets an end, is extended, and loses its address for afterwards again.

use serde_json::json;

use super::link_campaigns::{ANDROID, IPHONE};
use super::quick_work::{fill_by_id, signed_in};
use crate::support::{Client, TestNode};

const OFFER: &str = "https://example.com/offer";
const APP: &str = "https://example.com/app";
const OVER: &str = "https://example.com/over";
const COMPUTER: (&str, &str) = (
    "user-agent",
    "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 Safari/537.36",
);

/// Where visitors with an iPhone, an Android phone and a computer arrive.
async fn arrivals(visitor: &Client, name: &str) -> Vec<String> {
    let mut targets = Vec::new();
    for header in [IPHONE, ANDROID, COMPUTER] {
        targets.push(visitor.get_with(&format!("/{name}"), &[header]).await.header("location").to_owned());
    }
    targets
}

#[tokio::test]
async fn an_offer_ends_is_extended_and_loses_its_address_with_and_without_javascript() {
    let node = TestNode::start().await;
    let visitor = node.visitor();
    let browser = signed_in(&node, "/ui/links").await;
    browser.devtools("Emulation.setTimezoneOverride", &json!({ "timezoneId": "Asia/Tokyo" })).await;
    browser.sees("My links").await;
    browser.open("/ui/links").await;
    for (has_scripts, name) in [(true, "first"), (false, "second")] {
        let phones = json!({ "url": APP, "devices": ["phone"] });
        node.client().create(&json!({ "url": OFFER, "alias": name, "rules": [phones] })).await;
        let stored = async || {
            let link = node.client().get(&format!("/api/v1/links/{name}")).await.json();
            json!([link["expires_at"], link["expired_url"], link["rules"]])
        };
        let save = async |said: &str| {
            browser.press("Save").await;
            browser.sees(said).await;
        };
        browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": !has_scripts })).await;
        browser.open(&format!("/ui/links/{name}/settings")).await;

        browser.press("Schedule").await;
        fill_by_id(&browser, json!({ "expires_at": "2020-02-29" })).await;
        browser.fill("Afterwards, send visitors to", OVER).await;
        save("Since 1 March 2020, everybody goes to").await;
        assert_eq!(arrivals(&visitor, name).await, [OVER; 3]);

        fill_by_id(&browser, json!({ "expires_at": "2080-03-31" })).await;
        save("Until 31 Mar 2080 · then example.com/over").await;
        assert_eq!(arrivals(&visitor, name).await, [APP, APP, OFFER]);
        assert_eq!(stored().await, json!(["2080-03-31T14:59:59.999Z", OVER, [phones]]));

        browser.fill("Afterwards, send visitors to", "").await;
        browser.press("Save").await;
        browser.find("//summary/span[.='Until 31 Mar 2080']").await;
        assert_eq!(arrivals(&visitor, name).await, [APP, APP, OFFER]);
        assert_eq!(stored().await, json!(["2080-03-31T14:59:59.999Z", null, [phones]]));
    }
    assert_eq!(browser.end(&["/save"]).await, [""; 0]);
}
