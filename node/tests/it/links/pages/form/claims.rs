//! The form of a link does what it shows.

use serde_json::json;

use super::submitting::Form;
use crate::support::{Browser, TestNode, addresses, assert_says};

const SETTINGS: &str = "/ui/links/sale/settings";

#[tokio::test]
async fn a_pasted_short_link_is_duplicated_with_its_password_and_what_was_typed() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    let rules = json!([{ "url": "https://b.example/?utm_campaign=old", "devices": ["phone"] }]);
    let original = json!({ "url": "https://a.example/?utm_campaign=old", "password": "sesame", "rules": rules });
    let original = shop.create(&original).await;
    let typed = [("url", original["short_url"].as_str().unwrap()), ("utm_campaign", "new"), ("alias", "copy")];
    let page = Form::open(&browser, "/ui/new").await.send(&browser, &typed).await;
    assert_says(&page, &["is a short link already", "its duplicate begins with one too"]);

    let form = Form::on(&page);
    assert_says(&form.send(&browser, &[]).await, &["so enter one for its duplicate"]);
    assert_eq!(form.send(&browser, &[("password", "another")]).await.status, 303);
    let copy = shop.get("/api/v1/links/copy").await.json();
    assert_eq!(copy["url"], "https://a.example/?utm_campaign=new");
    assert_eq!(copy["rules"][0]["url"], "https://b.example/?utm_campaign=new");
    assert_eq!(node.visitor().get("/copy").await.status, 401);
}

#[tokio::test]
async fn a_row_that_can_never_apply_gets_a_note() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://a.example/", "alias": "sale" })).await;
    for (first, devices, languages, is_hidden) in [
        (json!({ "languages": ["fr"] }), "", "French", true),
        (json!({ "languages": ["fr"] }), "", "fr-CA", true),
        (json!({ "devices": ["phone"] }), "phone", "French", true),
        (json!({ "languages": ["fr-CA"] }), "", "French", false),
        (json!({ "devices": ["phone"], "languages": ["fr"] }), "phone", "", false),
    ] {
        let mut rule = first.clone();
        rule["url"] = json!("https://b.example/");
        assert_eq!(shop.patch("/api/v1/links/sale", &json!({ "rules": [rule] })).await.status, 200);
        let row = [("rule_url", "https://c.example/"), ("rule_devices", devices), ("rule_languages", languages)];
        assert_eq!(Form::open(&browser, SETTINGS).await.send(&browser, &row).await.status, 303);
        let has_note = browser.open(SETTINGS).await.text().contains("never applies, because row 1 comes first");
        assert_eq!(has_note, is_hidden, "{devices} {languages} below {first}");
    }
}

#[tokio::test]
async fn the_box_removes_the_campaign_from_the_other_targets() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    let [url, phone, afterwards] = ["a", "b", "c"].map(|host| format!("https://{host}.example/?utm_campaign=fall"));
    let rules = json!([{ "url": phone, "devices": ["phone"] }]);
    shop.create(&json!({ "url": url, "alias": "sale", "rules": rules, "expired_url": afterwards })).await;
    Form::open(&browser, SETTINGS).await.send(&browser, &[("rules_as_typed", "on")]).await;
    let link = shop.get("/api/v1/links/sale").await.json();
    let targets = json!([link["url"], link["rules"][0]["url"], link["expired_url"]]);
    assert_eq!(targets, json!([url, "https://b.example/", "https://c.example/"]));
    assert_eq!(Form::open(&browser, SETTINGS).await.values("rules_as_typed"), ["on"]);
}

#[tokio::test]
async fn the_tags_of_two_colleagues_are_merged() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://a.example/", "alias": "sale", "tags": ["kept", "old"] })).await;
    let form = Form::open(&browser, SETTINGS).await;
    shop.patch("/api/v1/links/sale", &json!({ "tags": ["kept", "old", "theirs"] })).await;
    let conflict = form.send(&browser, &[("tags", "kept, mine")]).await;
    assert_eq!(Form::on(&conflict).send(&browser, &[]).await.status, 303);
    assert_eq!(shop.get("/api/v1/links/sale").await.json()["tags"], json!(["kept", "mine", "theirs"]));
}

#[tokio::test]
async fn a_link_that_leads_to_its_address_for_afterwards_has_a_qr_code() {
    let node = TestNode::start().await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    let ended = json!({
        "url": "https://a.example/", "alias": "sale", "expires_at": "2020-01-01T00:00:00Z",
        "expired_url": "https://b.example/", "restore": {},
    });
    assert_eq!(node.client().post("/api/v1/links/bulk", &json!([ended])).await.json()[0]["status"], 201);
    let image = addresses(&browser.open(SETTINGS).await).into_iter().find(|address| address.contains("/qr?")).unwrap();
    assert_eq!(browser.open(&image).await.status, 200);
}

#[tokio::test]
async fn a_target_with_two_schemes_is_refused() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    for url in ["https://https://example.com", "http://HTTPS//example.com/page"] {
        let page = browser.submit("/ui/shorten", &[("url", url)]).await;
        assert_says(&page, &["begins with two schemes"]);
        assert_eq!(shop.post("/api/v1/links", &json!({ "url": url })).await.status, 422);
    }
}
