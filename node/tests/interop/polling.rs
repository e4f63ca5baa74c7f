//! The manual's script that takes the place of webhooks.

use serde_json::json;

use crate::support::{TestNode, commands, eventually, shell};

const BROWSER: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";

#[tokio::test]
async fn polling_reports_each_new_link_and_each_click_once_also_beyond_the_first_page() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    let (client, dir) = (node.client(), tempfile::tempdir().unwrap());
    let (script, server) = (commands("links/api-links.md", "poll the list"), format!("http://{}", node.node.address));
    let poll = async || {
        let output = shell(&script, dir.path(), &[("STINT_SERVER", &server), ("STINT_KEY", &node.key)]).await;
        String::from_utf8(output.stdout).unwrap()
    };
    client.create(&json!({ "url": "https://example.com/", "alias": "other" })).await;
    assert_eq!(poll().await, "");
    client.create(&json!({ "url": "https://example.com/", "alias": "offer", "tags": ["watch"] })).await;
    assert_eq!(poll().await, "new https://sho.rt/offer\n");
    let more = vec![json!({ "url": "https://example.com/", "tags": ["watch"] }); 1001];
    client.post("/api/v1/links/bulk", &json!(more)).await;
    assert_eq!(poll().await.lines().count(), 1001);

    for agent in ["Googlebot/2.1", BROWSER, BROWSER] {
        client.get_with("/offer", &[("user-agent", agent), ("accept-language", "en")]).await;
    }
    eventually("the clicks are counted", async || client.get("/api/v1/links/offer/stats").await.json()["clicks"] == 2)
        .await;
    assert_eq!(poll().await, "opened https://sho.rt/offer 2\n");
    assert_eq!(poll().await, "");
}
