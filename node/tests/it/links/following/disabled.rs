//! Disabled links: what visitors get, and who can enable them.

use serde_json::{Value, json};

use crate::support::TestNode;

const PATH: &str = "/api/v1/links/sale";

#[tokio::test]
async fn a_disabled_link_shows_its_reason_until_it_is_enabled() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale", "title": "Sale" })).await;
    assert_eq!(node.visitor().location("sale").await, "https://example.com/");

    let reason = "The sale is over <b>until</b> June.";
    let disabled = node.client().patch(PATH, &json!({ "disabled": { "reason": reason } })).await.json();
    assert_eq!(disabled["disabled"], json!({ "status": 410, "reason": reason }));
    assert_eq!((&disabled["url"], &disabled["title"]), (&json!("https://example.com/"), &json!("Sale")));
    for path in ["/sale", "/sale+", "/api/v1/links/sale/qr"] {
        assert_eq!(node.visitor().get(path).await.problem(410, "link-disabled"), reason);
    }
    let page = node.visitor().get_with("/sale", &[("accept", "text/html")]).await;
    assert_eq!((page.status.as_u16(), page.header("cache-control")), (410, "no-store"));
    assert!(page.text().contains("The sale is over") && !page.text().contains("<b>until"), "{}", page.text());

    let node = node.restart().await;
    node.visitor().get("/sale").await.problem(410, "link-disabled");
    let enabled = node.client().patch(PATH, &json!({ "disabled": null })).await.json();
    assert_eq!(enabled.get("disabled"), None::<&Value>);
    assert_eq!(node.visitor().location("sale").await, "https://example.com/");
}

#[tokio::test]
async fn only_an_admin_can_block_a_link_for_legal_reasons_and_enable_it() {
    let node = TestNode::start().await;
    let owner = node.client_of("shop", &["links:read", "links:write"]).await;
    let legal = json!({ "url": "https://example.com/", "alias": "sale", "disabled": { "status": 451 } });
    owner.post("/api/v1/links", &legal).await.problem(403, "forbidden");
    owner.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    owner.patch(PATH, &json!({ "disabled": { "status": 451 } })).await.problem(403, "forbidden");
    assert_eq!(node.visitor().location("sale").await, "https://example.com/");
    node.client().patch(PATH, &json!({ "disabled": { "status": 451 } })).await;
    node.visitor().get("/sale").await.problem(451, "link-blocked");
    for attempt in [json!({ "disabled": null }), json!({ "disabled": {} })] {
        owner.patch(PATH, &attempt).await.problem(403, "forbidden");
    }
    assert_eq!(owner.patch(PATH, &json!({ "title": "Still editable" })).await.status, 200);
    node.visitor().get("/sale").await.problem(451, "link-blocked");
    node.client().patch(PATH, &json!({ "disabled": null })).await;
    assert_eq!(node.visitor().location("sale").await, "https://example.com/");
}
