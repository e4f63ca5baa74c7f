//! A team's frequent jobs: duplicating a link, using its other names, the keyboard, a phone, and finding a tenant.

use serde_json::{Value, json};

use crate::chromium::Chromium;
use crate::support::TestNode;
use crate::support::short_domains::register;

pub(super) async fn signed_in(node: &TestNode, page: &str) -> Chromium {
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open(&format!("/login?next={page}")).await;
    browser.sign_in(&node.key).await;
    browser
}

/// Sets fields by their IDs, also those that are folded away, or whose keys depend on the browser's language.
pub(super) async fn fill_by_id(browser: &Chromium, values: Value) {
    browser.run("for (const id in arguments[0]) document.getElementById(id).value = arguments[0][id]", &[values]).await;
}

#[tokio::test]
async fn a_link_with_a_random_name_a_preview_and_a_status_is_made_and_duplicated() {
    let node = TestNode::start().await;
    register(&node.client(), "go.example", &json!({})).await;
    let browser = signed_in(&node, "/ui/new").await;
    browser.fill("Target", "https://example.com/").await;
    browser.run("document.getElementById('domain').value = 'go.example'", &[]).await;
    browser.press("Make this the team’s default").await;
    browser.sees("Saved as the team’s default domain").await;
    for group in ["More names", "Campaign", "Preview in chats and social networks"] {
        browser.press(group).await;
    }
    for (label, text) in [
        ("Random name of this length", "5"),
        ("Other names", "2031/früh"),
        ("Campaign name", "a"),
        ("Preview title", "<b>"),
    ] {
        browser.fill(label, text).await;
    }
    browser.run("redirect_status.value = 301", &[]).await;
    fill_by_id(&browser, json!({ "devices-1": "ios", "target-1": "https://b.example/" })).await;
    browser.press("Create link").await;
    browser.sees("Your short link is ready").await;
    browser.press("Edit").await;
    browser.find("//button[@data-copy='https://go.example/2031/früh']").await;
    let download = "return fetch(document.querySelector('[download=\"2031-früh.png\"]').href).then(it => it.status)";
    assert_eq!(browser.run(download, &[]).await, 200);

    browser.press("Duplicate").await;
    browser.sees("Create link").await;
    browser.fill("Campaign name", "b").await;
    browser.press("Create link").await;
    browser.sees("Your short link is ready").await;
    let links = node.client().get("/api/v1/links").await.json();
    assert_eq!(links["links"][1]["code"].as_str().unwrap().len(), 5);
    let copy = &links["links"][0];
    assert_eq!(
        json!([copy["domain"], copy["redirect_status"], copy["social"]["title"], copy["rules"][0]["url"]]),
        json!(["go.example", 301, "<b>", "https://b.example/?utm_campaign=b"])
    );
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn links_begin_in_the_upper_half_of_a_phone_and_their_actions_are_three_keys_away() {
    let node = TestNode::start().await;
    let link = |n: usize| json!({ "url": format!("https://example.com/{n}"), "tags": ["a"] });
    node.client().post("/api/v1/links/bulk", &(0..50).map(link).collect()).await;
    let browser = signed_in(&node, "/ui/links").await;
    browser.sees("50 links").await;
    let screen = json!({ "width": 390, "height": 844, "deviceScaleFactor": 1, "mobile": true });
    browser.devtools("Emulation.setDeviceMetricsOverride", &screen).await;
    let top = browser.run("return document.querySelector('tbody tr').getBoundingClientRect().top", &[]).await;
    assert!(top.as_f64().unwrap() < 422.0, "{top}");
    browser.run("document.querySelectorAll('[name=code]')[20].focus()", &[]).await;
    // Space, Tab, Enter, Tab, the tag, Enter.
    for keys in [" ", "\u{e004}", "\u{e007}", "\u{e004}", "picked\u{e007}"] {
        browser.type_keys(keys).await;
    }
    browser.sees("Done").await;
    assert_eq!(node.client().get("/api/v1/links?tag=picked").await.json()["links"].as_array().unwrap().len(), 1);
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn every_tenant_can_be_listed_and_found() {
    let node = TestNode::start().await;
    let admin = node.client();
    admin.post("/api/v1/patterns", &json!({ "pattern": "t.*" })).await;
    for tenant in 100..205 {
        assert_eq!(admin.post("/api/v1/ids", &json!({ "namespace": format!("t.{tenant}") })).await.status, 200);
    }
    let browser = signed_in(&node, "/ui/ids").await;
    browser.press("t.*").await;
    browser.sees("And 5 more").await;
    browser.press("Next page").await;
    browser.find("//tbody/tr[5]/th[contains(., 't.204')]").await;
    browser.fill("Find a namespace", "157").await;
    browser.press("Search").await;
    browser.find("//tbody[count(tr) = 1]//th[contains(., 't.157')]").await;
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
