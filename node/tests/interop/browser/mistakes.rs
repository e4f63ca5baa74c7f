//! A team reads its campaigns, and corrects its first attempts.

use serde_json::json;

use crate::chromium::Chromium;
use crate::support::TestNode;
use crate::support::short_domains::{GO, link, visit};
use crate::support::statistics::wait_for_visits;

pub(super) async fn signed_in(node: &TestNode) -> Chromium {
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    browser.sees("Domains").await;
    browser
}

pub(super) async fn paste(browser: &Chromium, list: &str) {
    browser.open("/ui/import").await;
    browser.run("document.querySelector('#list').value = arguments[0]", &[json!(list)]).await;
}

#[tokio::test]
async fn a_campaign_has_its_clicks_and_sources_or_says_that_it_may_lack_some() {
    let node = TestNode::start().await;
    let (admin, browser) = (node.client(), signed_in(&node).await);
    admin.create(&link(None, Some("sale"), "")).await;
    let click = async |campaign: u64, source: u64| {
        admin.location(&format!("sale?utm_campaign={campaign:060}&utm_source=s{source}")).await
    };
    let figures = async || {
        browser.open(&format!("/ui/statistics?tz=UTC&campaign={:060}", 39)).await;
        let cells = "document.querySelectorAll('.totals dd, #by-utm_source td:first-of-type')";
        browser.run(&format!("return [...{cells}].map(it => it.firstChild.data.trim()).join(' ')"), &[]).await
    };
    for n in 0..200 {
        click(n / 5, n % 5).await;
    }
    wait_for_visits(&admin, "/api/v1/stats", 200, 0).await;
    assert_eq!(figures().await, "5 1 1 1 1 1");
    for n in 40..340 {
        click(n, 0).await;
    }
    wait_for_visits(&admin, "/api/v1/stats", 500, 0).await;
    assert_eq!(figures().await, "5+ 1+ 1+ 1+ 1+ 1+");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn an_import_to_the_wrong_domain_and_one_with_a_wrong_target_are_redone() {
    let node = TestNode::start().await;
    let (admin, browser) = (node.client(), signed_in(&node).await);
    let import = async || {
        paste(&browser, "short_url,url,code\ngo.example/fair,https://example.com/wrong,301").await;
        for (button, text) in [
            ("Show preview", "seems to be an HTTP status"),
            ("Update preview", "1 link can be imported"),
            ("Import 1 link", "Imported 1 link"),
        ] {
            browser.press(button).await;
            browser.sees(text).await;
        }
    };
    import().await;
    admin.delete("/api/v1/links/fair").await;
    browser.open("/ui/domains").await;
    browser.fill("Domain", GO).await;
    browser.press("Add the domain").await;
    browser.sees("Names of deleted links").await;
    browser.tick("No.").await;
    browser.press("Add the domain").await;
    browser.sees("Saved").await;
    import().await;
    assert_eq!(visit(&admin, GO, "fair").await, "wrong");

    admin.delete("/api/v1/links/fair?domain=go.example").await;
    paste(&browser, "short_url,url\ngo.example/fair,https://example.com/right").await;
    browser.tick("Update links that exist").await;
    browser.press("Show preview").await;
    browser.sees("1 deleted link will work again").await;
    assert_eq!(visit(&admin, GO, "fair").await, "410");
    browser.press("Apply the changes").await;
    browser.sees("What has changed").await;
    assert_eq!(visit(&admin, GO, "fair").await, "right");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn a_colleagues_link_is_not_offered_as_new_and_no_other_form_drops_a_typed_target() {
    let node = TestNode::start().await;
    let browser = signed_in(&node).await;
    let printed = node.client().create(&link(None, None, "menu")).await;
    browser.open("/ui/new").await;
    browser.fill("Target", "https://example.com/menu").await;
    for (button, text) in [
        ("Shorten", "Your team has this link already"),
        ("Make a separate link", "Your short link is ready"),
        ("Edit", "Target"),
    ] {
        browser.press(button).await;
        browser.sees(text).await;
    }
    browser.fill("Target", "https://example.com/typed").await;
    browser.run("window.confirm = (text) => { document.querySelector('main').append(text); return false }", &[]).await;
    browser.press("Make this the team’s colour").await;
    browser.sees("aren’t saved yet").await;
    browser.press("Save").await;
    browser.sees("Target: https://example.com/typed").await;
    assert_eq!(node.client().location(printed["code"].as_str().unwrap()).await, "https://example.com/menu");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
