//! A link's UTM parameters apply to all its visitors and its statistics, and a pasted target keeps its own parameters.

use serde_json::json;

use crate::support::fleet::Fleet;
use crate::support::statistics::wait_for_visits;
use crate::support::{Browser, TestNode, in_parallel};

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
        assert_eq!(browser.submit("/ui/links/sale/save", &form).await.status, 303);
        assert_eq!(shop.location("sale").await, format!("https://b.example/{expected}"));
    }
}

#[tokio::test]
async fn two_hundred_campaigns_are_exact_and_more_are_marked_as_cut() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    client.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let click = async |n: u64| {
        client.location(&format!("sale?utm_campaign={:060}&utm_source={:060}", n / 5, n % 5)).await;
    };
    in_parallel(8, 0..1000, &click).await;
    let rows = |count: u64, people: u64| {
        json!((0..count).map(|n| json!({ "value": format!("{n:060}"), "people": people })).collect::<Vec<_>>())
    };
    assert_eq!(
        wait_for_visits(&client, "/api/v1/stats?limit=200", 1000, 0).await["groups"]["utm_campaign"],
        rows(200, 5)
    );
    let last = format!("/api/v1/stats?campaign={:060}", 199);
    let stats = client.get(&last).await.json();
    assert_eq!(json!([stats["people"], stats["cut"], stats["groups"]["utm_source"]]), json!([5, null, rows(5, 1)]));

    in_parallel(8, (1000..1500).step_by(5), &click).await;
    let groups = wait_for_visits(&client, "/api/v1/stats", 1100, 0).await["groups"].take();
    assert_eq!((&groups["utm_campaign"][0]["cut"], &groups["utm_source"][0]["cut"]), (&json!(true), &json!(null)));
    assert_eq!(client.get(&last).await.json()["cut"], true);
}

#[tokio::test]
async fn a_phone_number_or_an_address_gets_no_campaign() {
    let node = TestNode::start().await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    for (alias, url) in
        [("call", "tel:+4912345"), ("text", "SMS:+4912345"), ("write", "mailto:a@example.com?subject=Hi")]
    {
        browser.submit("/ui/shorten", &[("url", url), ("alias", alias), ("utm_campaign", "fall")]).await;
        let table = format!("alias,url,utm_campaign\n{alias}-2,{url},fall\n");
        let (_, _, said) = crate::links::import::products::import(&node, &node.key, table, &[]).await;
        assert!(said.contains("gets no UTM parameters"), "{said}");
        for name in [alias.to_owned(), format!("{alias}-2")] {
            assert_eq!(node.visitor().location(&name).await, url);
        }
    }
}
