//! The form of a link, with and without JavaScript.

use serde_json::json;

use super::quick_work::{fill_by_id, signed_in};
use crate::chromium::Chromium;
use crate::support::{Browser, TestNode, eventually};

#[tokio::test]
async fn one_form_makes_a_link_with_every_option_and_changes_it_on_a_phone_with_and_without_javascript() {
    let node = TestNode::start_with(&[("clicks.country_header", "cf-ipcountry")]).await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.devtools("Emulation.setTimezoneOverride", &json!({ "timezoneId": "Asia/Tokyo" })).await;
    let screen = json!({ "width": 390, "height": 800, "deviceScaleFactor": 1, "mobile": false });
    browser.devtools("Emulation.setDeviceMetricsOverride", &screen).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    for (has_scripts, name) in [(true, "first"), (false, "second")] {
        browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": !has_scripts })).await;
        browser.press("Links").await;
        browser.fill("Target", "https://example.com/sale?a=%2f").await;
        browser.press_by_keyboard("More options").await;
        browser.press("Other targets by device, language, country or time").await;
        fill_by_id(&browser, json!({ "devices-1": "ios", "target-1": "https://example.com/iphone" })).await;
        browser.press("Add another row").await;
        browser.find("//*[@id='target-2']").await;
        browser.press("Campaign").await;
        browser.press("Password and visit limit").await;
        let texts =
            [("Name", name), ("Title", "Sale"), ("Tags", "a, b"), ("Campaign name", "Früh 26"), ("Visit limit", "7")];
        for (label, text) in texts.into_iter().chain([("Password", "sesame")]) {
            browser.fill(label, text).await;
        }
        let values = json!({ "expires_at": "2031-02-03", "expires_time": "08:30", "valid_from": "2020-01-01",
            "target-2": "https://example.com/at", "countries-2": "Austria" });
        fill_by_id(&browser, values).await;
        browser.press_by_keyboard("Create link").await;
        browser.sees("Your short link is ready").await;
        let path = format!("/api/v1/links/{name}");
        let mut expected = node.client().get(&path).await.json();
        let rules = json!([{ "url": "https://example.com/iphone?utm_campaign=Fr%C3%BCh%2026", "devices": ["ios"] },
            { "url": "https://example.com/at?utm_campaign=Fr%C3%BCh%2026", "countries": ["AT"] }]);
        let made = json!({ "url": "https://example.com/sale?a=%2f&utm_campaign=Fr%C3%BCh%2026", "title": "Sale", "tags": ["a", "b"],
            "max_visits": 7, "has_password": true, "rules": rules,
            "expires_at": "2031-02-02T23:30:00.000Z", "valid_from": "2019-12-31T15:00:00.000Z" });
        for (field, value) in made.as_object().unwrap() {
            assert_eq!(expected[field], *value, "{field}");
        }

        browser.press("Edit").await;
        browser.fill("Source", "poster").await;
        browser.type_keys("\u{e007}").await;
        browser.sees("Saved").await;
        expected["url"] = json!("https://example.com/sale?a=%2f&utm_campaign=Fr%C3%BCh%2026&utm_source=poster");
        for rule in expected["rules"].as_array_mut().unwrap() {
            rule["url"] = json!(format!("{}&utm_source=poster", rule["url"].as_str().unwrap()));
        }
        expected["version"] = json!(2);
        assert_eq!(node.client().get(&path).await.json(), expected, "nothing else has changed");
    }
    assert_eq!(node.client().get("/api/v1/links").await.json()["links"].as_array().unwrap().len(), 2);
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn a_new_form_fits_on_two_phone_screens_and_no_folded_field_blocks_it_silently() {
    let node = TestNode::start().await;
    let browser = signed_in(&node, "/ui/new").await;
    let screen = json!({ "width": 390, "height": 844, "deviceScaleFactor": 1, "mobile": true });
    browser.devtools("Emulation.setDeviceMetricsOverride", &screen).await;
    browser.press("Campaign").await;
    browser.fill("Source", "poster").await;
    browser.press("Campaign").await;
    browser.sees("Source: poster").await;
    browser.fill("Target", "https://example.com/").await;
    browser.press("Create link").await;
    browser.sees("Your short link is ready").await;

    browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": true })).await;
    browser.open("/ui/new").await;
    let height = browser.run("return document.documentElement.scrollHeight", &[]).await;
    assert!(height.as_u64().unwrap() <= 2 * 844, "{height}");
    browser.fill("Target", "https://example.com/").await;
    browser.press("Password and visit limit").await;
    browser.fill("Visit limit", "0").await;
    browser.press("Password and visit limit").await;
    browser.press("Create link").await;
    assert_eq!(browser.run("return document.activeElement.id", &[]).await, "max_visits");
    // The field stays while it is corrected. The first keys are End and Backspace.
    for key in ["\u{e010}\u{e003}", "5", "0"] {
        browser.type_keys(key).await;
    }
    browser.press("Create link").await;
    browser.sees("0 of 50 visits").await;
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn the_teams_colour_is_the_one_in_the_field_even_if_it_was_not_drawn() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login?next=/ui/links/sale/settings").await;
    browser.sign_in(&node.key).await;
    browser.press("Update preview").await;
    let drawn = || async { browser.url().await.ends_with("?color=%23000000&margin=4#qr-code") };
    eventually("the address has the look, and no token", drawn).await;
    browser.sees("Update preview").await;
    browser.run("document.getElementById('color').value = '#aa0000'", &[]).await;
    browser.press("Make this the team’s colour").await;
    browser.sees("This is now the team’s colour").await;
    browser.find("//img[contains(@src, 'qr?color=aa0000')]").await;
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn a_form_outlasts_its_session_without_javascript_and_asks_for_the_password_again() {
    let node = TestNode::start().await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": true })).await;
    browser.open("/login?next=/ui/new").await;
    browser.sign_in(&node.key).await;
    browser.press("Notes").await;
    browser.press("Password and visit limit").await;
    let notes = "First \"line\"\n<second>";
    for (label, text) in
        [("Target", "https://example.com/"), ("Name", "sale"), ("Notes", notes), ("Password", "sesame")]
    {
        browser.fill(label, text).await;
    }
    browser.devtools("Network.clearBrowserCookies", &json!({})).await;
    browser.press("Create link").await;
    browser.sees("You are signed out").await;
    assert_eq!(browser.run("return document.body.innerHTML.includes('sesame')", &[]).await, false);

    // Another tab shares the cookie.
    let cookie = Browser::signed_in(&node.client(), &node.key).await.cookie;
    let (name, value) = cookie.split_once('=').unwrap();
    browser.devtools("Network.setCookie", &json!({ "name": name, "value": value, "url": node.node.public_url })).await;
    browser.press("Continue").await;
    browser.fill("The link’s password", "sesame").await;
    node.client().get("/api/v1/links/sale").await.problem(404, "link-not-found");
    browser.press("Send it").await;
    browser.sees("Your short link is ready").await;
    assert_eq!(node.client().get("/api/v1/links/sale").await.json()["notes"], notes);
    assert_eq!(node.visitor().get_with("/sale", &[("x-link-password", "sesame")]).await.status, 302);
    assert_eq!(browser.end(&["/ui/shorten"]).await, [""; 0]);
}
