//! A link's campaign reaches all its visitors and its statistics, and a pasted target keeps its own.

use serde_json::json;

use crate::support::{Browser, TestNode};

#[tokio::test]
async fn an_edited_field_wins_over_a_pasted_parameter_and_that_over_an_untouched_field() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://a.example/", "alias": "sale" })).await;
    for (pasted, campaign, expected) in [
        ("", "autumn", "?utm_campaign=autumn&utm_source=mail"),
        ("?utm_campaign=winter", "autumn", "?utm_campaign=winter"),
        ("?utm_campaign=winter", "spring", "?utm_campaign=spring"),
        ("?utm_source=poster", "autumn", "?utm_source=poster&utm_campaign=autumn"),
    ] {
        shop.patch("/api/v1/links/sale", &json!({ "url": "https://a.example/?utm_campaign=autumn&utm_source=mail" }))
            .await;
        let url = format!("<https://b.example/{pasted}>");
        let form = [("url", &*url), ("alias", "sale"), ("utm_campaign", campaign), ("utm_source", "mail")];
        assert_eq!(browser.submit("/ui/links/sale/settings", &form).await.status, 303);
        assert_eq!(shop.location("sale").await, format!("https://b.example/{expected}"));
    }
}
