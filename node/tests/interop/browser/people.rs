//! Colleagues who join and leave, in Chromium.

use crate::chromium::Chromium;
use crate::support::people::{PASSWORD, is_open, make_key, share, works};
use crate::support::{Browser, TestNode, eventually};

/// Invites somebody from the page "People". Returns the path of the invitation.
async fn invite(browser: &Chromium, address: &str, role: &str) -> String {
    browser.press("People").await;
    browser.fill("Email address", address).await;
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
    editor.click("//details[@class='who']/summary").await;
    editor.press("Sign out everywhere").await;
    editor.press("Sign in").await;
    editor.fill("Email address", "editor@example.com").await;
    editor.fill("Password", PASSWORD).await;
    editor.press("Sign in").await;
    editor.sees("marketing").await;

    editor.fill("Target", "https://example.com/first").await;
    editor.press("Shorten").await;
    editor.sees("Your short link is ready").await;
    let links = node.client().get("/api/v1/links?owner=all").await.json();
    let code = links["links"][0]["code"].as_str().unwrap();
    for browser in [&admin, &editor] {
        browser.open(&format!("/ui/links/{code}/settings")).await;
    }
    editor.fill("Target", "https://example.com/second").await;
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
    admin.sees("Target").await;
    assert_eq!(node.visitor().location(code).await, "https://example.com/second");

    admin.press("People").await;
    admin.press("The Editor").await;
    admin.press("Remove from this team").await;
    admin.sees("editor@example.com is removed").await;
    editor.press("Links").await;
    editor.sees("I have no password").await;
    assert_eq!(admin.end(&["/save"]).await, [""; 0]);
    assert_eq!(editor.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn an_operator_finds_a_leaver_ends_their_access_and_tidies_up_the_teams() {
    let node = TestNode::start().await;
    let client = node.client();
    Browser::in_new_team(&client, &node.key, "fair").await.add("leaver@example.com", "viewer").await;
    let mut shop = Browser::in_new_team(&client, &node.key, "shop").await;
    let (mut leaver, colleague) =
        (shop.add("leaver@example.com", "admin").await, shop.add("stays@example.com", "admin").await);
    let laptop = make_key(&mut leaver, "laptop", "links:read").await;
    let newsletter = make_key(&mut leaver, "newsletter", "links:read").await;
    let (invitation, shared) = (leaver.invite("friend@example.com", "admin").await, share(&mut leaver, "spring").await);

    let operator = Chromium::start(&format!("http://{}", node.node.address)).await;
    operator.open("/login?with=key&next=/ui/people").await;
    operator.sign_in(&node.key).await;
    operator.press("All people").await;
    operator.fill("Find a person", "leaver@").await;
    operator.press("Search").await;
    operator.sees("1 person.").await;
    operator.press("leaver").await;
    for text in ["End their access", "Viewer in “fair”", "Team admin in “shop”", "newsletter", "friend@example.com"]
    {
        operator.sees(text).await;
    }
    operator.click("//*[@role='radiogroup'][contains(., 'newsletter')]//input[@value='keep']").await;
    operator.tick("links with the tag").await;
    operator.press("Remove from all teams").await;
    operator.sees("first choose “End” or “Keep” for each API key").await;
    operator.tick("End all").await;
    operator.press("Remove from all teams").await;
    operator
        .sees("leaver@example.com is removed, and signed out. The 2 chosen items are ended. Not ended: 1 API key.")
        .await;
    assert!(!leaver.is_signed_in().await && !works(&client, &laptop).await && works(&client, &newsletter).await);
    assert!(!is_open(&leaver, &invitation).await && leaver.open(&shared).await.status == 404);
    assert_eq!(leaver.sign_in_as("leaver@example.com", PASSWORD).await.status, 401);

    operator.open("/ui/teams").await;
    operator.press("fair").await;
    operator.press("Remove team").await;
    operator.sees("The team “fair” is removed").await;
    operator.press("shop").await;
    operator.sees("this one has people and API keys").await;
    operator.fill("Name", "store").await;
    operator.press("Rename team").await;
    operator.sees("is now called “store”").await;
    assert!(colleague.open("/ui/people").await.text().contains("People of <bdi>store</bdi>"));
    assert_eq!(operator.end(&["/ui/people/1"]).await, [""; 0]);
}
