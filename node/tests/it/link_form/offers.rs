//! "Works until" and "Afterwards, send visitors to" end an offer together.

use serde_json::{Value, json};

use super::form::Form;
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

async fn store(shop: &Client, expiry: Option<&str>, rules: Value) {
    assert_eq!(shop.patch(LINK, &json!({ "expires_at": expiry, "rules": rules })).await.status, 200);
}

/// The link's expiry and rules.
async fn stored(shop: &Client) -> Value {
    let link = shop.get(LINK).await.json();
    json!([link["expires_at"], link["rules"]])
}

async fn save(browser: &Browser, typed: &[(&str, &str)]) -> Response {
    Form::open(browser, PAGE).await.send(browser, typed).await
}

fn over_from(start: &str) -> Value {
    json!({ "url": OVER, "from": start })
}

#[tokio::test]
async fn the_address_decides_whether_the_unedited_date_is_an_expiry_or_a_rule() {
    let (_node, browser, shop) = Box::pin(start()).await;
    let phones = json!({ "url": APP, "devices": ["phone"] });
    for (expiry, start) in [
        ("2080-02-29T23:59:59.999Z", "2080-03-01T00:00:00.000Z"),
        ("2080-03-01T10:20:30.456Z", "2080-03-01T10:20:30.456Z"),
    ] {
        store(&shop, Some(expiry), json!([phones])).await;
        save(&browser, &[("afterwards", "<example.com/over>")]).await;
        assert_eq!(stored(&shop).await, json!([null, [over_from(start), phones]]));
        assert_eq!(Form::open(&browser, PAGE).await.values("rule_url"), [APP, ""]);
        save(&browser, &[("afterwards", "")]).await;
        assert_eq!(stored(&shop).await, json!([expiry, [phones]]));
    }
}

#[tokio::test]
async fn an_ended_offer_is_not_reopened_by_mistake_and_errors_are_at_their_fields() {
    let (_node, browser, shop) = Box::pin(start()).await;
    store(&shop, None, json!([over_from("2020-03-01T00:00:00Z")])).await;
    let before = shop.get(LINK).await.json();
    for (typed, input, advice) in [
        (&[("afterwards", "")][..], "expires_at", "This time has passed"),
        (&[("expires_at", "")], "expires_at", "Choose a day, or empty"),
        (&[("valid_from", "2020-03-01")], "expires_at", "Choose an end after “Works from”"),
        (&[("afterwards", "javascript:1")], "afterwards", "unsafe"),
        (&[("rule_devices", "ios"), ("rule_url", "javascript:1")], "target-1", "unsafe"),
        (&[("rule_local_from", "2020-04-01"), ("rule_url", APP)], "target-1", "takes all visitors before this row"),
    ] {
        let page = save(&browser, typed).await;
        assert!(page.status == 422 && page.text().contains(advice), "{typed:?}: {page:?}");
        assert!(between(&page, &format!("<input id=\"{input}\""), '>').contains("aria-invalid"), "{typed:?}");
    }
    assert_eq!(shop.get(LINK).await.json(), before);

    store(&shop, None, json!(vec![json!({ "url": APP, "devices": ["ios"] }); 20])).await;
    let full = save(&browser, &[("expires_at", "2080-01-01"), ("afterwards", OVER)]).await;
    assert!(between(&full, "id=\"afterwards-help\"", '<').contains("can have 20 other targets"), "{full:?}");
}

#[tokio::test]
async fn the_page_names_a_row_that_ends_the_offer_earlier_and_what_applies_afterwards_too() {
    let (_node, browser, shop) = Box::pin(start()).await;
    let march = over_from("2080-03-01T00:00:00Z");
    for (expiry, rules, has_note) in [
        (None, json!([march]), false),
        (None, json!([over_from("2080-04-01T00:00:00Z"), march]), true),
        (Some("2080-04-01T00:00:00Z"), json!([march]), true),
    ] {
        store(&shop, expiry, rules).await;
        let page = browser.open(PAGE).await;
        let note = "Row 1 of the other targets</a>: this row replaces the usual target from 1 Mar 2080 on";
        assert_eq!(page.text().contains(note), has_note, "{page:?}");
        assert!(!page.text().contains("afterwards too."));
    }
    for (change, said) in [
        (json!({ "max_visits": 5 }), "The visit limit applies afterwards too."),
        (json!({ "password": "sesame" }), "The password and the visit limit apply afterwards too."),
    ] {
        shop.patch(LINK, &change).await;
        assert!(browser.open(PAGE).await.text().contains(said), "{said}");
    }
}

#[tokio::test]
async fn the_history_shows_an_extension_as_a_change_of_the_date() {
    let (_node, browser, shop) = Box::pin(start()).await;
    store(&shop, None, json!([over_from("2080-03-01T00:00:00.000Z")])).await;
    save(&browser, &[("expires_at", "2080-03-31")]).await;
    let page = browser.open(PAGE).await;
    for text in ["<dt>Works until</dt>", "<bdi>29 Feb 2080</bdi></del>", "<bdi>31 Mar 2080</bdi></dd>"] {
        assert!(page.text().contains(text), "{text} in {page:?}");
    }
}

#[tokio::test]
async fn a_conflict_treats_the_date_and_the_address_as_one() {
    let (_node, browser, shop) = Box::pin(start()).await;
    let march = over_from("2080-03-01T00:00:00.000Z");
    store(&shop, None, json!([march])).await;
    let opened = Form::open(&browser, PAGE).await;
    save(&browser, &[("afterwards", ""), ("rule_devices", "ios"), ("rule_url", APP)]).await;

    let unrelated = Form::on(&opened.send(&browser, &[("title", "Mine")]).await);
    assert_eq!([unrelated.values("expires_at"), unrelated.values("afterwards")], [["2080-02-29"], [""]]);

    let refused = opened.send(&browser, &[("expires_at", "2080-03-31")]).await;
    assert!(refused.text().contains("You have changed “Works until” too"), "{refused:?}");
    Form::on(&refused).send(&browser, &[]).await;
    let phones = json!({ "url": APP, "devices": ["ios"] });
    assert_eq!(stored(&shop).await, json!([null, [over_from("2080-04-01T00:00:00.000Z"), phones]]));

    let opened = Form::open(&browser, PAGE).await;
    save(&browser, &[("expires_at", "2080-04-30")]).await;
    let refused = opened.send(&browser, &[("afterwards", APP)]).await;
    for text in [
        "<dt>Works until</dt>",
        "<bdi>31 Mar 2080</bdi></del>",
        "<bdi>30 Apr 2080</bdi></dd>",
        "You have changed “Afterwards, send visitors to” too",
        "the form has your values for both",
    ] {
        assert!(refused.text().contains(text), "{text} in {refused:?}");
    }
}

#[tokio::test]
async fn the_page_says_so_if_a_row_takes_the_place_of_a_removed_end() {
    let (_node, browser, shop) = Box::pin(start()).await;
    store(&shop, None, json!([over_from("2080-04-01T00:00:00Z"), over_from("2020-01-01T00:00:00Z")])).await;
    for has_note in [true, false] {
        let saved = save(&browser, &[("expires_at", ""), ("afterwards", "")]).await;
        let page = browser.open(saved.header("location").trim_end_matches("#done")).await;
        let note = "has become the link’s end: <a href=\"#schedule\">“Works until”</a> is now 31 Dec 2019.";
        assert_eq!(page.text().contains(note), has_note, "{page:?}");
    }
}

#[tokio::test]
async fn a_new_link_is_refused_with_a_copied_end_that_has_passed_or_a_row_without_a_target() {
    let (_node, browser, shop) = Box::pin(start()).await;
    store(&shop, None, json!([over_from("2020-03-01T00:00:00Z")])).await;
    let duplicate = Form::open(&browser, "/ui/new?duplicate=offer").await;
    let ended = duplicate.send(&browser, &[]).await;
    assert!(between(&ended, "id=\"expires_at-help\"", '<').contains("This time has passed"), "{ended:?}");
    assert_eq!(Form::on(&ended).send(&browser, &[("expires_at", "2080-03-01")]).await.status, 303);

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
    store(&shop, None, json!([over_from(exact)])).await;
    save(&browser, &[("utm_campaign", "spring")]).await;
    let duplicate = Form::open(&browser, "/ui/new?duplicate=offer").await;
    duplicate.send(&browser, &[("alias", "copy"), ("utm_campaign", "summer")]).await;
    for (alias, campaign) in [("offer", "spring"), ("copy", "summer")] {
        let rules = json!([{ "url": format!("{OVER}?utm_campaign={campaign}"), "from": exact }]);
        assert_eq!(shop.get(&format!("/api/v1/links/{alias}")).await.json()["rules"], rules);
    }
}

#[tokio::test]
async fn forms_of_earlier_releases_keep_the_rule_and_new_forms_avoid_their_paths() {
    let (_node, mut browser, shop) = Box::pin(start()).await;
    let exact = "2080-03-01T00:00:30.456Z";
    store(&shop, None, json!([over_from(exact)])).await;
    let basics = [("url", "https://example.com/"), ("alias", "offer"), ("zone", "UTC"), ("expires_at", "")];
    let row = |day, time| {
        let own = [("rule_url", OVER), ("rule_devices", ""), ("rule_from", exact), ("rule_local_from", day)];
        [&own[..], &[("rule_from_time", time), ("rule_url", ""), ("rule_devices", "ios")]].concat()
    };
    for (rows, start) in [
        (Vec::new(), exact),
        (row("2080-03-01T00:00", ""), exact),
        (row("2080-03-01", "00:00"), exact),
        (row("2080-04-01", ""), "2080-04-01T00:00:00.000Z"),
    ] {
        assert_eq!(browser.submit(PAGE, &[&basics[..], &rows].concat()).await.status, 303);
        assert_eq!(stored(&shop).await, json!([null, [over_from(start)]]), "{rows:?}");
    }

    assert_eq!(Form::open(&browser, PAGE).await.action, "/ui/links/offer/edit");
    assert_eq!(Form::open(&browser, "/ui/new").await.action, "/ui/create");
    assert_eq!(Form::open(&browser.another(), "/").await.action, "/ui/create");
}
