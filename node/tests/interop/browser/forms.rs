//! Forms lose nothing that people have entered, and work on a phone and with the keyboard.

use serde_json::json;

use super::quick_work::signed_in;
use crate::support::TestNode;

/// Scrolls to the field with an ID, and says whether a finger can then reach a button.
const IS_IN_VIEW: &str = "const [id, button] = arguments; \
    document.getElementById(id).scrollIntoView({ block: 'center' }); \
    const { x, y, width, height } = button.getBoundingClientRect(); \
    return document.elementFromPoint(x + width / 2, y + height / 2) === button";

#[tokio::test]
async fn a_duplicate_keeps_a_pasted_campaign_names_what_it_copies_and_needs_a_password() {
    let node = TestNode::start().await;
    let rules = json!([{ "url": "https://example.com/de?utm_campaign=spring&utm_source=mail", "languages": ["de"] }]);
    let original = json!({ "url": "https://example.com/spring?utm_campaign=spring&utm_source=mail", "alias": "spring",
        "max_visits": 5, "expires_at": "2999-01-01T00:00:00Z",
        "password": "sesame", "social": { "title": "Spring" }, "rules": rules });
    node.client().create(&original).await;
    let browser = signed_in(&node, "/ui/links/spring/settings").await;
    browser.press("Duplicate").await;
    browser
        .sees("The duplicate also gets the expiry, the visit limit, the preview in chats and the other targets")
        .await;
    let url = "https://example.com/summer?utm_campaign=summer";
    for (label, text) in [("Target", url), ("Name", "summer"), ("Password", " ")] {
        browser.fill(label, text).await;
    }
    browser.press("Shorten").await;
    browser.sees("enter one for its duplicate").await;
    browser.sees("Also copied: the expiry, the visit limit, the preview in chats and the other targets").await;
    browser.fill("Password", "barley").await;
    browser.press("Create link").await;
    browser.sees("Your short link is ready").await;
    let copy = node.client().get("/api/v1/links/summer").await.json();
    assert_eq!(
        json!([copy["url"], copy["rules"][0]["url"], copy["has_password"]]),
        json!([url, "https://example.com/de?utm_campaign=summer", true])
    );
    assert_eq!(browser.end(&["/ui/shorten"]).await, [""; 0]);
}

#[tokio::test]
async fn a_pasted_list_is_imported_without_the_forms_options_only_on_request() {
    let node = TestNode::start().await;
    let browser = signed_in(&node, "/ui/new").await;
    browser.fill("Target", "https://a.example/ https://b.example/").await;
    browser.fill("Tags", "sale").await;
    browser.press("Password and visit limit").await;
    browser.fill("Password", "sesame").await;
    browser.run("document.getElementById('expires_at').value = '2040-01-01'", &[]).await;
    browser.press("Shorten").await;
    browser.sees("An import leaves out the options below: tags, expiry, password.").await;
    browser.press("Import without options").await;
    browser.press("Import 2 links").await;
    browser.sees("Imported 2 links").await;
    assert_eq!(browser.end(&["/ui/shorten"]).await, [""; 0]);
}

#[tokio::test]
async fn save_stays_in_view_on_a_phone_and_the_redirect_has_its_own_heading() {
    let node = TestNode::start().await;
    let rules = json!([{ "url": "https://example.com/de", "languages": ["de"] }]);
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale", "rules": rules })).await;
    let browser = signed_in(&node, "/ui/links").await;
    browser.sees("My links").await;
    let screen = json!({ "width": 390, "height": 844, "deviceScaleFactor": 1, "mobile": true });
    browser.devtools("Emulation.setDeviceMetricsOverride", &screen).await;
    for (page, label) in [("/ui/links/sale/settings", "Save"), ("/ui/new?duplicate=sale", "Create link")] {
        browser.open(page).await;
        browser.press("Password and visit limit").await;
        browser.press("Redirect").await;
        let button = browser.find(&format!("//button[.='{label}']")).await;
        for field in ["url", "password", "target-1", "redirect_status"] {
            assert_eq!(browser.run(IS_IN_VIEW, &[json!(field), button.clone()]).await, true, "{label} at {field}");
        }
        browser.find("//details[@id='redirect'][.//*[@name='forward_path']]//*[@id='redirect_status']").await;
    }
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn enter_on_a_tick_box_asks_for_a_tag_and_keeps_the_selection() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let browser = signed_in(&node, "/ui/links").await;
    browser.click("//input[@name='code']").await;
    browser.type_keys("\u{e007}").await;
    browser.sees("Tag this link?").await;
    browser.fill("Tags", "picked").await;
    browser.press("Tag").await;
    browser.sees("Done").await;
    assert_eq!(node.client().get("/api/v1/links/sale").await.json()["tags"], json!(["picked"]));
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn on_a_laptop_the_form_suggests_tags_shows_its_button_and_guards_unsaved_edits() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale", "tags": ["ads", "print"] })).await;
    let browser = signed_in(&node, "/ui/links/sale/settings").await;
    let screen = json!({ "width": 1366, "height": 650, "deviceScaleFactor": 1, "mobile": false });
    browser.devtools("Emulation.setDeviceMetricsOverride", &screen).await;
    assert_eq!(browser.run(IS_IN_VIEW, &[json!("title"), browser.find("//button[.='Save']").await]).await, true);
    let asks =
        async || browser.run("return !dispatchEvent(new Event('beforeunload', { cancelable: true }))", &[]).await;
    assert_eq!(asks().await, false);
    browser.fill("Tags", "ads, p").await;
    let suggested = "return [...document.querySelector('#tags').list.options].map((option) => option.value)";
    assert_eq!(browser.run(suggested, &[]).await, json!(["ads, print"]));
    assert_eq!(asks().await, true);
    for (target, shown, is_unsaved) in
        [("javascript:1", "//*[@aria-invalid]", true), ("a.example", "//*[@id='history']", false)]
    {
        browser.fill("Target", target).await;
        browser.press("Save").await;
        browser.find(shown).await;
        assert_eq!(asks().await, is_unsaved);
    }
    assert_eq!(browser.end(&["/save"]).await, [""; 0]);
}
