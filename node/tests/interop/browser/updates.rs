//! A person changes many links with a table, and sees each change first.

use serde_json::{Value, json};

use super::mistakes::{paste, signed_in};
use crate::chromium::Chromium;
use crate::support::short_domains::{GO, link, register, visit};
use crate::support::{Browser, TestNode};

pub(super) async fn preview(browser: &Chromium, table: &str) {
    paste(browser, table).await;
    browser.tick("Update links that exist").await;
    browser.press("Show preview").await;
    browser.sees("Nothing has been imported yet").await;
}

async fn apply(browser: &Chromium) {
    browser.press("Apply the changes").await;
    browser.sees("Results of the update").await;
}

async fn texts(browser: &Chromium, selector: &str) -> Value {
    browser.run("return [...document.querySelectorAll(arguments[0])].map(it => it.innerText)", &[json!(selector)]).await
}

#[tokio::test]
async fn the_preview_and_the_results_list_the_same_differences() {
    let node = TestNode::start().await;
    let (admin, browser) = (node.client(), signed_in(&node).await);
    let path = "deep/".repeat(100);
    for name in ["fairs/graz", "graz", "closed"] {
        admin.create(&link(None, Some(name), &format!("{path}2026"))).await;
    }
    admin.patch("/api/v1/links/closed", &json!({ "disabled": {} })).await;
    let table =
        "slug,url,status,password\nfairs/graz,@2027,,red-kite\ngraz,@2026,,\nclosed,@2026,active,\nGraz,@,,\nR&D,@,,";
    preview(&browser, &table.replace('@', &format!("https://example.com/{path}"))).await;
    for text in [&format!("{}/fairs/graz", node.node.address), "last changed", "The link stays disabled"] {
        browser.sees(text).await;
    }
    assert_eq!(texts(&browser, ".totals dd").await, json!(["1", "1", "2", "1"]));
    assert_eq!(texts(&browser, ".differences li:first-child :is(del, ins)").await, json!(["2026", "2027"]));
    assert!(!texts(&browser, "main").await.to_string().contains("red-kite"));
    admin.patch("/api/v1/links/graz", &json!({ "url": "https://example.com/colleague" })).await;
    browser.press("Apply the changes").await;
    browser.sees("Some links have changed since your preview").await;
    assert_eq!(visit(&admin, "localhost", "graz").await, "colleague");
    let shown = texts(&browser, ".totals, .differences").await;
    apply(&browser).await;
    assert_eq!(texts(&browser, ".totals, .differences").await, shown);
    assert_eq!(visit(&admin, "localhost", "fairs/graz").await, "401");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn rows_go_to_the_teams_default_domain_and_an_unknown_host_or_an_edited_name_changes_nothing_unasked() {
    let node = TestNode::start().await;
    let admin = node.client();
    register(&admin, GO, &json!({})).await;
    for domain in [None, Some(GO)] {
        admin.create(&link(domain, Some("hats"), "old")).await;
    }
    let mut colleague = Browser::signed_in(&admin, &node.key).await;
    assert_eq!(colleague.submit("/ui/shorten", &[("domain", GO), ("more", "default-domain")]).await.status, 200);
    let targets = async || [visit(&admin, "localhost", "hats").await, visit(&admin, GO, "hats").await];
    let browser = signed_in(&node).await;
    preview(&browser, "slug,url\nhats,https://example.com/new").await;
    apply(&browser).await;
    assert_eq!(targets().await, ["old", "new"]);

    preview(&browser, "short_url,url\nog.example/hats,https://example.com/meant").await;
    browser.sees("with the same names on go.example").await;
    browser.run("document.querySelector('#domain').selectedIndex = 0", &[]).await;
    browser.press("Update preview").await;
    browser.sees("with the same names on 127.0.0.1").await;
    // The server must insist too.
    browser.run("document.querySelector('[name=other_hosts]').required = false", &[]).await;
    browser.press("Apply the changes").await;
    browser.find("//input[@name='other_hosts'][@required]").await;
    assert_eq!(targets().await, ["old", "new"]);
    browser.tick("Yes, I mean these links").await;
    apply(&browser).await;
    assert_eq!(targets().await, ["meant", "new"]);

    preview(&browser, &colleague.open("/ui/links.csv").await.text().replace("/hats", "/caps")).await;
    browser.sees("an update renames no link").await;
    assert_eq!(texts(&browser, ".totals dd").await, json!(["0", "0", "0", "2"]));
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn a_chosen_column_of_targets_replaces_the_suggested_one() {
    let node = TestNode::start().await;
    let browser = signed_in(&node).await;
    for (name, field, value) in [("jug", "#column-2", "url"), ("pot", "#target", "Product page")] {
        paste(&browser, &format!("slug,Product page,Photo\n{name},https://example.com/page,https://example.com/a.jpg"))
            .await;
        browser.press("Show preview").await;
        browser.sees("suggested: check it").await;
        browser.run("document.querySelector(arguments[0]).value = arguments[1]", &[json!(field), json!(value)]).await;
        browser.press("Update preview").await;
        browser.press("Import 1 link").await;
        browser.sees("Imported 1 link").await;
        assert_eq!(visit(&node.client(), "localhost", name).await, "page");
    }
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
