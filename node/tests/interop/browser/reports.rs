//! A visitor reports a link, and an operator acts on the report.

use serde_json::json;

use crate::chromium::Chromium;
use crate::support::TestNode;

#[tokio::test]
async fn in_the_browser_a_visitor_reports_a_link_and_an_admin_blocks_its_domain() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://evil.example/", "alias": "big/prize" })).await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/big/prize+").await;
    browser.press("Report this link").await;
    browser.fill("Comment", "Asks for my <b>PIN</b>").await;
    browser.press("Send the report").await;
    browser.sees("Thank you").await;

    browser.open("/ui/abuse").await;
    browser.sign_in(&node.key).await;
    browser.sees("Asks for my <b>PIN</b>").await;
    browser.fill("Domain", ".evil.example").await;
    browser.press("Block").await;
    browser.sees("Domain blocked").await;
    browser.press("Dismiss").await;
    browser.sees("There are no open reports").await;
    browser.sees("report.dismiss big/prize").await;
    browser.open("/big/prize").await;
    browser.sees("This link is blocked").await;
    assert_eq!(browser.end(&["/big/prize"]).await, [""; 0]);
}
