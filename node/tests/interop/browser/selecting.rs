//! Actions on many selected links.

use serde_json::json;

use crate::chromium::Chromium;
use crate::support::{TestNode, eventually};

#[tokio::test]
async fn sixty_links_go_to_the_bin_come_back_and_change_their_team_with_a_few_clicks() {
    let node = TestNode::start().await;
    let (admin, shop) = (node.client(), node.client_of("shop", &["links:read"]).await);
    let colleague = node.client_of("admin", &["links:write"]).await;
    let link = |n: usize| json!({ "url": format!("https://example.com/{n}"), "alias": format!("link-{n}") });
    admin.post("/api/v1/links/bulk", &(0..62).map(link).collect()).await;
    for name in ["link-60", "link-61"] {
        assert_eq!(colleague.post(&format!("/api/v1/links/{name}/bin"), &json!({})).await.status, 204);
    }
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    browser.tick("Select all").await;
    browser.press("Delete…").await;
    browser.press("Delete").await;
    browser.press("restore it there").await;
    browser.sees("Visitors can’t open these links").await;
    browser.tick("Select all").await;
    assert_eq!(browser.run("return document.querySelectorAll('[name=code]:checked').length", &[]).await, 50);
    browser.press("Restore selected").await;
    browser.sees("Restore 62 links?").await;
    browser.press("Restore the last 60 links").await;
    browser.sees("Restored").await;
    assert_eq!(admin.get("/api/v1/bin").await.json()["entries"].as_array().unwrap().len(), 2);
    assert_eq!(admin.location("link-59").await, "https://example.com/59");

    browser.click("//input[@name='code'][@value='link-61']").await;
    browser.press("Restore selected").await;
    eventually("the ticked link is restored", || async { admin.get("/link-61").await.status == 302 }).await;
    browser.open("/ui/links").await;
    browser.tick("Select all").await;
    browser.run("document.querySelector('[name=code]').click()", &[]).await;
    browser.press("Hand over…").await;
    browser.sees("Hand over 60 links?").await;
    browser.run("document.getElementById('team').value = 'shop'", &[]).await;
    browser.press("Hand over").await;
    browser.find("//p[@id='count']/strong[.='1 link']").await;
    assert_eq!(shop.get("/api/v1/links").await.json()["links"].as_array().unwrap().len(), 60);
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
