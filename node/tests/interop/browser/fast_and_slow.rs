//! On a fast line, the next page is there before a double click ends. On a slow one, a form stays while it is saved.

use serde_json::json;

use crate::chromium::Chromium;
use crate::support::{TestNode, eventually};

/// Presses the mouse button at a point. `count` is 2 for the second half of a double click.
async fn click_at(browser: &Chromium, point: &serde_json::Value, count: u8) {
    for kind in ["mousePressed", "mouseReleased"] {
        let event = json!({ "type": kind, "x": point[0], "y": point[1], "button": "left", "clickCount": count });
        browser.devtools("Input.dispatchMouseEvent", &event).await;
    }
}

#[tokio::test]
async fn the_second_half_of_a_double_click_does_nothing_on_the_next_page() {
    const MIDDLE: &str = "arguments[0].scrollIntoView({ block: 'center' });
        const { x, y, width, height } = arguments[0].getBoundingClientRect();
        return [x + width / 2, y + height / 2]";
    let node = TestNode::start().await;
    let admin = node.client();
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    browser.open("/ui/abuse").await;
    for host in ["a.example", "b.example", "c.example"] {
        browser.fill("Domain", host).await;
        browser.press("Block").await;
        browser.find(&format!("//button[@aria-label='Remove {host}']")).await;
    }
    let blocked = async || admin.get("/api/v1/domains").await.json()["domains"].as_array().unwrap().len();
    let remove = async |host: &str, count: u8| {
        let button = browser.find(&format!("//button[@aria-label='Remove {host}']")).await;
        click_at(&browser, &browser.run(MIDDLE, &[button]).await, count).await;
    };
    remove("a.example", 1).await;
    browser.find("//code[.='domain.remove']").await;
    remove("b.example", 2).await;
    remove("c.example", 1).await;
    eventually("the last domain is removed", || async { blocked().await < 2 }).await;
    assert_eq!(admin.get("/api/v1/domains").await.json()["domains"][0]["pattern"], "b.example");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn nothing_can_be_typed_into_a_form_while_it_is_saved() {
    const SAVE: &str = "const title = document.getElementById('title');
        title.form.requestSubmit();
        return new Promise((done) => new MutationObserver(() => done(title.readOnly)).observe(title, { attributes: true }))";
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    browser.open("/ui/links/sale/settings").await;
    browser.fill("Title", "Sale").await;
    let slow = json!({ "offline": false, "latency": 300, "downloadThroughput": -1, "uploadThroughput": -1 });
    browser.devtools("Network.emulateNetworkConditions", &slow).await;
    assert_eq!(browser.run(SAVE, &[]).await, true);
    browser.sees("Saved").await;
    assert_eq!(browser.run("return document.getElementById('title').readOnly", &[]).await, false);
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
