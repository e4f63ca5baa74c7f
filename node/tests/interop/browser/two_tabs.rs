//! A form does what its page showed, and does it once: with a second tab, a colleague and a slow line.

use std::time::Duration;

use serde_json::json;

use super::quick_work::signed_in;
use crate::chromium::Chromium;
use crate::support::people::PASSWORD;
use crate::support::{Browser, TcpProxy, TestNode};

async fn switch_in_new_tab(browser: &Chromium, team: &str) {
    let switching = async {
        browser.open("/ui/links").await;
        browser.click("//details[@class='who']/summary").await;
        browser.press(&format!("Switch to {team}")).await;
        browser.find(&format!("//summary[contains(., '{team}')]")).await;
    };
    browser.in_new_tab(switching).await;
}

#[tokio::test]
async fn a_form_acts_in_the_team_in_which_it_was_opened() {
    let node = TestNode::start().await;
    let mut teams = Vec::new();
    for name in ["Marketing", "Sales"] {
        let mut team = Browser::in_new_team(&node.client(), &node.key, name).await;
        team.add("boss@example.com", "admin").await;
        team.add("leaver@example.com", "editor").await;
        teams.push(team);
    }
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login").await;
    browser.fill("Email address", "boss@example.com").await;
    browser.fill("Password", PASSWORD).await;
    browser.press("Sign in").await;
    browser.sees("Marketing").await;

    // A script sends this form.
    browser.open("/ui/new").await;
    browser.fill("Target", "https://example.com/fair").await;
    switch_in_new_tab(&browser, "Sales").await;
    browser.press("Create link").await;
    browser.press("Switch back and send it").await;
    browser.sees("Your short link is ready").await;
    assert_eq!(teams[0].open("/api/v1/links").await.json()["links"][0]["url"], "https://example.com/fair");

    browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": true })).await;
    browser.open(&teams[0].page_of("leaver@example.com").await).await;
    switch_in_new_tab(&browser, "Sales").await;
    browser.press("Remove from this team").await;
    browser.sees("You opened the form in the team Marketing, but you are now in Sales").await;
    browser.press("Switch back and send it").await;
    browser.sees("is removed").await;
    for (team, is_listed) in teams.iter().zip([false, true]) {
        assert_eq!(team.open("/ui/people").await.text().contains("leaver@example.com"), is_listed);
    }

    browser.open("/ui/import").await;
    browser.fill("Or paste a list", "https://example.com/one\nhttps://example.com/two").await;
    switch_in_new_tab(&browser, "Sales").await;
    browser.press("Show preview").await;
    browser.press("Switch back and send it").await;
    browser.press("Import 2 links").await;
    browser.sees("Imported 2 links").await;
    for (team, count) in teams.iter().zip([3, 0]) {
        assert_eq!(team.open("/api/v1/links").await.json()["links"].as_array().unwrap().len(), count);
    }
    assert_eq!(browser.end(&["/ui/shorten", "/ui/people/2", "/ui/import"]).await, [""; 0]);
}

#[tokio::test]
async fn select_all_leaves_links_that_a_colleague_has_tagged_since() {
    let node = TestNode::start().await;
    let admin = node.client();
    let link = |n: usize| json!({ "url": "https://example.com/", "alias": format!("link-{n}"), "tags": [(n < 5).to_string()] });
    admin.post("/api/v1/links/bulk", &(0..8).map(link).collect()).await;
    let browser = signed_in(&node, "/ui/links%3Ftag%3Dtrue").await;
    browser.tick("Select all").await;
    browser.press("Delete…").await;
    browser.sees("Delete 5 links?").await;
    for (name, tag) in [("link-4", "false"), ("link-7", "true")] {
        admin.patch(&format!("/api/v1/links/{name}"), &json!({ "tags": [tag] })).await;
    }
    browser.press("Delete").await;
    browser.sees("Delete 4 links?").await;
    browser.press("Delete").await;
    browser.sees("restore it there").await;
    for n in 0..8 {
        assert_eq!(admin.get(&format!("/link-{n}")).await.status, if n < 4 { 410 } else { 302 }, "{n}");
    }
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

async fn press_twice(browser: &Chromium, label: &str) {
    let script =
        "const button = [...document.querySelectorAll('button')].find((it) => it.textContent === arguments[0]);
                  for (const ms of [100, 900]) setTimeout(() => button.click(), ms)";
    browser.run(script, &[json!(label)]).await;
}

#[tokio::test]
async fn a_double_click_acts_once_and_the_form_works_again_after_back() {
    let node = TestNode::start().await;
    let proxy = TcpProxy::to(node.node.address.port()).await;
    let browser = Chromium::start(&format!("http://127.0.0.1:{}", proxy.port())).await;
    let keys = async || node.client().get("/api/v1/keys").await.json()["keys"].as_array().unwrap().len();
    browser.open("/login?next=/ui/keys").await;
    browser.sign_in(&node.key).await;
    browser.fill("Name", "agency").await;
    proxy.slow_down(Duration::from_millis(600));
    press_twice(&browser, "Create key").await;
    browser.find("//*[@id='secret']").await;
    assert_eq!(keys().await, 1);

    browser.back().await;
    browser.fill("Name", "second").await;
    browser.press("Create key").await;
    browser.sees("This is the API key “second”").await;

    browser.open("/ui/keys/1").await;
    press_twice(&browser, "Rotate key").await;
    browser.sees("This is the new API key").await;
    assert_eq!(keys().await, 3);

    let token = Browser::signed_in(&node.client(), &node.key).await.invite("new@example.com", "editor").await;
    browser.open(&format!("/ui/invitation?token={token}")).await;
    browser.fill("Your name", "The New One").await;
    browser.fill("New password", PASSWORD).await;
    press_twice(&browser, "Join").await;
    browser.find("//summary[contains(., 'The New One')]").await;
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
