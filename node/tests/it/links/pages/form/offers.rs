//! "Works until" and "Afterwards, send visitors to" end an offer together.

use serde_json::json;

use super::submitting::Form;
use crate::support::people::between;
use crate::support::{Browser, Client, Response, TestNode};

const LINK: &str = "/api/v1/links/offer";
const PAGE: &str = "/ui/links/offer/settings";
const OVER: &str = "https://example.com/over";
const APP: &str = "https://example.com/app";

async fn start() -> (TestNode, Browser, Client) {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/", "alias": "offer" })).await;
    (node, browser, shop)
}

async fn save(browser: &Browser, typed: &[(&str, &str)]) -> Response {
    Form::open(browser, PAGE).await.send(browser, typed).await
}

async fn end(shop: &Client, expiry: &str) {
    assert_eq!(shop.patch(LINK, &json!({ "expires_at": expiry, "expired_url": OVER })).await.status, 200);
}

#[tokio::test]
async fn the_form_ends_extends_and_reopens_an_offer_and_all_pages_say_so() {
    let (_node, browser, shop) = Box::pin(start()).await;
    let says = async |path: &str, text: &str| {
        let page = browser.open(path).await;
        assert!(page.text().contains(text), "{text} in {page:?}");
    };
    save(&browser, &[("expires_at", "2020-02-29"), ("expired_url", "<example.com/over>")]).await;
    assert_eq!(shop.location("offer").await, OVER);
    for path in ["/ui/links", "/ui/links/offer", PAGE] {
        says(path, "Since 1 March 2020, everybody goes to").await;
    }
    save(&browser, &[("expires_at", "2080-03-31"), ("max_visits", "5")]).await;
    assert_eq!(shop.location("offer").await, "https://example.com/");
    says("/ui/links/offer", "Works until 31 March 2080, 23:59 UTC · 1 of 5 visits used").await;
    says("/ui/links/offer", "Afterwards: <a href=\"https://example.com/over\"").await;
    says(PAGE, "<dt>Afterwards, send visitors to</dt>").await;
    save(&browser, &[("expires_at", ""), ("expired_url", "")]).await;
    let link = shop.get(LINK).await.json();
    assert!(["expires_at", "expired_url", "rules"].iter().all(|field| link[field].is_null()), "{link}");
}

#[tokio::test]
async fn errors_are_at_their_fields() {
    let (_node, browser, shop) = Box::pin(start()).await;
    end(&shop, "2020-03-01T00:00:00Z").await;
    let before = shop.get(LINK).await.json();
    for (typed, input, advice) in [
        (&[("expires_at", "2021-01-01"), ("expired_url", "")][..], "expires_at", "This time has passed"),
        (&[("valid_from", "2020-03-01")], "expires_at", "Choose an end after “Works from”"),
        (&[("expired_url", "javascript:1")], "expired_url", "unsafe"),
        (&[("rule_devices", "ios"), ("rule_url", "javascript:1")], "target-1", "unsafe"),
        (&[("rule_local_from", "2020-04-01"), ("rule_url", APP)], "target-1", "expires before this row"),
    ] {
        let page = save(&browser, typed).await;
        assert!(page.status == 422 && page.text().contains(advice), "{typed:?}: {page:?}");
        assert!(between(&page, &format!("<input id=\"{input}\""), '>').contains("aria-invalid"), "{typed:?}");
    }
    assert_eq!(shop.get(LINK).await.json(), before);
}

#[tokio::test]
async fn a_stored_rule_stays_a_row_and_no_open_page_of_an_earlier_release_saves() {
    let (_node, mut browser, shop) = Box::pin(start()).await;
    let rules = json!([{ "url": OVER, "from": "2080-03-01T00:00:00.000Z" }]);
    shop.patch(LINK, &json!({ "rules": rules, "password": "sesame" })).await;
    let form = Form::open(&browser, PAGE).await;
    assert_eq!((form.values("rule_url"), form.values("expired_url")), (vec![OVER, ""], vec![""]));
    save(&browser, &[("expires_at", "2080-04-01")]).await;
    let page = browser.open(PAGE).await;
    for note in ["this row replaces the usual target from 1 Mar 2080 on", "This address needs no password"] {
        assert!(page.text().contains(note), "{note} in {page:?}");
    }
    let before = shop.get("/api/v1/links").await.json();
    assert_eq!(before["links"][0]["rules"], rules);
    for path in ["/", "/ui/new", "/ui/create", "/ui/links/offer", PAGE, "/ui/links/offer/edit"] {
        let page = browser.submit(path, &[("url", APP), ("expires_at", "2080-02-29"), ("afterwards", OVER)]).await;
        assert!([404, 405].contains(&page.status.as_u16()), "{path}: {page:?}");
    }
    assert_eq!(shop.get("/api/v1/links").await.json(), before);
}

#[tokio::test]
async fn a_duplicate_keeps_a_past_end_with_its_address_and_a_row_needs_a_target() {
    let (_node, browser, shop) = Box::pin(start()).await;
    end(&shop, "2020-03-01T00:00:00Z").await;
    let duplicate = Form::open(&browser, "/ui/new?duplicate=offer").await;
    assert_eq!(duplicate.send(&browser, &[("alias", "copy")]).await.status, 303);
    let original = shop.get("/api/v1/links/offer").await.json();
    let copy = shop.get("/api/v1/links/copy").await.json();
    assert!(
        ["expires_at", "expired_url"].iter().all(|field| copy[field].is_string() && copy[field] == original[field])
    );

    let new = Form::open(&browser, "/ui/new").await;
    for condition in [("rule_devices", "phone"), ("rule_local_from", "2080-03-01")] {
        let page = new.send(&browser, &[("url", APP), condition]).await;
        assert!(between(&page, "id=\"rule-error\"", '<').contains("Enter where these visitors go"), "{page:?}");
    }
}

#[tokio::test]
async fn the_address_gets_the_campaign_also_in_a_duplicate() {
    let (_node, browser, shop) = Box::pin(start()).await;
    let exact = "2080-03-01T10:20:30.456Z";
    end(&shop, exact).await;
    save(&browser, &[("utm_campaign", "spring")]).await;
    let duplicate = Form::open(&browser, "/ui/new?duplicate=offer").await;
    duplicate.send(&browser, &[("alias", "copy"), ("utm_campaign", "summer")]).await;
    for (alias, campaign) in [("offer", "spring"), ("copy", "summer")] {
        let link = shop.get(&format!("/api/v1/links/{alias}")).await.json();
        assert_eq!([&link["expired_url"], &link["expires_at"]], [&format!("{OVER}?utm_campaign={campaign}"), exact]);
    }
}

#[tokio::test]
async fn the_list_ends_many_links_at_once_but_none_that_a_rule_has_ended() {
    let (_node, mut browser, shop) = Box::pin(start()).await;
    shop.create(&json!({ "url": "https://example.com/?utm_campaign=fall", "alias": "in-fall" })).await;
    let rules = json!([{ "url": APP, "from": "2019-01-01T00:00:00Z" }]);
    shop.create(&json!({ "url": "https://example.com/", "alias": "by-rule", "rules": rules })).await;
    let selected = [("do", "end"), ("code", "offer"), ("code", "in-fall"), ("code", "by-rule")];
    assert!(browser.submit("/ui/selection", &selected).await.text().contains("Set the end of 3 links?"));
    let typed = [&selected[..], &[("confirmed", "yes"), ("expires_at", "2020-02-29"), ("zone", "Asia/Tokyo")]].concat();
    let refused = browser.submit("/ui/selection", &typed).await;
    assert!(refused.text().contains("This time has passed") && refused.text().contains("2020-02-29"), "{refused:?}");
    let done = browser.submit("/ui/selection", &[&typed[..], &[("expired_url", OVER)]].concat()).await;
    assert!(done.text().contains("2 links were changed") && done.text().contains("Rule 1 sends everybody"), "{done:?}");
    assert_eq!(shop.get(LINK).await.json()["expires_at"], "2020-02-29T14:59:59.999Z");
    assert_eq!(shop.location("offer").await, OVER);
    assert_eq!(shop.location("in-fall").await, format!("{OVER}?utm_campaign=fall"));
}
