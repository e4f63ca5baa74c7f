//! The Back button puts no old values into a form with new data.

use serde_json::json;

use super::quick_work::signed_in;
use crate::chromium::Chromium;
use crate::support::TestNode;
use crate::support::short_domains::{link, register};

/// Goes back to a page that is loaded again. Chromium keeps a page in memory only briefly, and until a cookie changes.
async fn back(browser: &Chromium) {
    browser.run("document.cookie = `other=${Math.random()}; Path=/`", &[]).await;
    browser.back().await;
}

#[tokio::test]
async fn after_back_a_target_for_android_stays_one() {
    let node = TestNode::start().await;
    node.client().create(&link(None, Some("app"), "web")).await;
    let browser = signed_in(&node, "/ui/links/app/settings").await;
    browser.press("Other targets by device, language, country or time").await;
    browser.click("//option[@value='android']").await;
    browser.fill("Other target", "https://example.com/android").await;
    browser.press("Save").await;
    browser.sees("Saved").await;
    let saved = node.client().get("/api/v1/links/app").await.json();
    assert_eq!(saved["rules"][0]["devices"], json!(["android"]));
    back(&browser).await;
    browser.fill("Title", "Our app").await;
    browser.press("Save").await;
    browser.sees("Saved").await;
    let again = node.client().get("/api/v1/links/app").await.json();
    assert_eq!((&again["title"], &again["rules"]), (&json!("Our app"), &saved["rules"]));
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn after_back_a_colleagues_closed_domain_stays_closed_and_no_tick_moves() {
    let node = TestNode::start().await;
    let admin = node.client();
    register(&admin, "go.example", &json!({})).await;
    let browser = signed_in(&node, "/ui/domains/go.example").await;
    browser.press("Links").await;
    browser.sees("My links").await;
    register(&admin, "go.example", &json!({ "closed": true, "teams": [1] })).await;
    back(&browser).await;
    let ticked = "return [...document.querySelectorAll('main input:checked')].map((box) => `${box.name}=${box.value}`)";
    assert_eq!(browser.run(ticked, &[]).await, json!(["only_some=yes", "team=1", "closed=on"]));

    admin.create(&link(None, Some("older"), "older")).await;
    browser.open("/ui/links").await;
    browser.click("//input[@name='code']").await;
    browser.open("/ui/bin").await;
    admin.create(&link(None, Some("newer"), "newer")).await;
    back(&browser).await;
    browser.sees("newer").await;
    assert_eq!(browser.run(ticked, &[]).await, json!([]));
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
