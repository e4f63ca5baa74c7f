//! Two colleagues, each in their own Chromium.

use crate::support::people::PASSWORD;
use crate::support::{Chromium, TestNode, eventually};

/// Invites somebody from the page "People". Returns the path of the invitation.
async fn invite(browser: &Chromium, address: &str, role: &str) -> String {
    browser.press("People").await;
    browser.fill("Mail address", address).await;
    browser.tick(role).await;
    browser.press("Invite").await;
    browser.sees(&format!("Send this link to {address}")).await;
    let link = browser.run("return document.querySelector('#secret').textContent", &[]).await;
    let link = link.as_str().unwrap();
    browser.open("/ui/people").await;
    assert_eq!(browser.run("return document.querySelector('#secret')", &[]).await, serde_json::Value::Null);
    link[link.find("/ui/").unwrap()..].to_owned()
}

async fn join(browser: &Chromium, invitation: &str, name: &str) {
    browser.open(invitation).await;
    browser.fill("Your name", name).await;
    browser.fill("New password", PASSWORD).await;
    browser.press("Join").await;
    browser.sees(name).await;
}

#[tokio::test]
async fn colleagues_join_share_a_link_restore_it_and_one_is_removed() {
    let node = TestNode::start().await;
    let site = format!("http://{}", node.node.address);
    let (admin, editor) = tokio::join!(Chromium::start(&site), Chromium::start(&site));
    admin.open("/login?next=/ui/teams").await;
    admin.sign_in(&node.key).await;
    admin.fill("Name", "marketing").await;
    admin.press("Create team").await;
    admin.sees("People of marketing").await;
    join(&admin, &invite(&admin, "admin@example.com", "Team admin").await, "The Admin").await;
    join(&editor, &invite(&admin, "editor@example.com", "Editor").await, "The Editor").await;
    editor.press("Sign out").await;
    editor.press("Sign in").await;
    editor.fill("Mail address", "editor@example.com").await;
    editor.fill("Password", PASSWORD).await;
    editor.press("Sign in").await;
    editor.sees("marketing").await;

    editor.fill("Your long link", "https://example.com/first").await;
    editor.press("Shorten").await;
    editor.sees("Your short link is ready").await;
    let links = node.client().get("/api/v1/links?owner=all").await.json();
    let code = links["links"][0]["code"].as_str().unwrap();
    for browser in [&admin, &editor] {
        browser.open(&format!("/ui/links/{code}/settings")).await;
    }
    editor.fill("Leads to", "https://example.com/second").await;
    editor.press("Save").await;
    editor.sees("Saved").await;
    admin.fill("Title", "Spring").await;
    admin.press("Save").await;
    admin.sees("Not saved").await;
    admin.sees("The Editor").await;
    assert_eq!(node.visitor().location(code).await, "https://example.com/second");

    editor.press("Delete…").await;
    editor.press("Delete").await;
    eventually("the link is deleted", || async { node.visitor().get(&format!("/{code}")).await.status == 410 }).await;
    admin.open("/ui/bin").await;
    admin.sees("by The Editor").await;
    admin.press("Restore").await;
    admin.sees("Leads to").await;
    assert_eq!(node.visitor().location(code).await, "https://example.com/second");

    admin.press("People").await;
    admin.press("The Editor").await;
    admin.press("Remove from this team").await;
    admin.sees("editor@example.com is removed").await;
    editor.press("Links").await;
    editor.sees("I have no password").await;
    assert_eq!(admin.end(&["/settings"]).await, [""; 0]);
    assert_eq!(editor.end(&[]).await, [""; 0]);
}
