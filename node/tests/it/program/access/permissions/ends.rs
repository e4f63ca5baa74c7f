//! Rights that have ended stay ended: after an operator's deletion, a key's last day, and a demotion.

use serde_json::{Value, json};

use crate::support::fleet::on_both_databases;
use crate::support::people::{boxes, make_key, number_of, works};
use crate::support::{Browser, TestNode, run};

const END: &str = "2080-01-31T12:00:00.000Z";

#[tokio::test]
async fn a_team_restores_what_its_members_deleted_but_not_what_a_visiting_operator_did() {
    let node = TestNode::start().await;
    let mut with_key = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let member = with_key.add("member@example.com", "editor").await;
    let mut visitor = Browser::signed_in(&node.client(), &node.key).await.add("boss@example.com", "operator").await;
    visitor.submit("/ui/teams/switch", &[("team", &number_of(&with_key, "shop").await)]).await;
    let shop = node.client_of("shop", &["links:read", "links:write"]).await;
    for (name, mut deleter, is_undone) in
        [("by-key", with_key, false), ("by-boss", visitor, false), ("own", member, true)]
    {
        let link = json!({ "url": "https://example.com/", "alias": name });
        shop.create(&link).await;
        let deleted = deleter.submit("/ui/links", &[("do", "delete"), ("code", name), ("confirmed", "yes")]).await;
        assert_eq!(deleted.status, 303, "{deleted:?}");
        let restored = shop.post(&format!("/api/v1/links/{name}/restore"), &json!({})).await;
        assert_eq!(restored.status.is_success(), is_undone, "{name}: {restored:?}");
        assert!(!shop.try_create(&link).await.status.is_success() || is_undone, "{name}");
    }
}

#[tokio::test]
async fn the_successor_of_a_key_keeps_its_end_unless_another_is_given() {
    on_both_databases(async |admin| {
        let rotate = async |id: &Value, body: Value| admin.post(&format!("/api/v1/keys/{id}/rotate"), &body).await;
        for end in [json!(END), Value::Null] {
            let request = json!({ "name": "agency", "scopes": ["links:read"], "expires_at": end });
            let id = admin.post("/api/v1/keys", &request).await.json()["id"].take();
            // From the second rotation on, the old key is in its grace period.
            for body in [json!({}), json!({ "grace_s": 60 }), json!({ "expires_at": null })] {
                assert_eq!(rotate(&id, body).await.json()["expires_at"], end);
            }
            let later = "2090-01-01T00:00:00.000Z";
            assert_eq!(rotate(&id, json!({ "expires_at": later, "grace_s": 0 })).await.json()["expires_at"], later);
            assert!(rotate(&id, json!({})).await.problem(422, "invalid-field").contains("has expired"));
            let endless = rotate(&id, json!({ "expires_at": "never" })).await;
            assert!(endless.status == 201 && endless.json()["expires_at"].is_null(), "{endless:?}");
        }
    })
    .await;
}

#[tokio::test]
async fn the_page_and_the_command_show_the_successors_end() {
    let node = TestNode::start().await;
    let request = json!({ "name": "agency", "owner": "admin", "scopes": ["links:read"], "expires_at": END });
    node.client().post("/api/v1/keys", &request).await;
    let server = [("STINT_SERVER", node.node.public_url.as_str()), ("STINT_KEY", &node.key)];
    for (more, said) in [(&[][..], "expires at 2080-01-31T12:00:00"), (&["--expires-at", "never"], "never expires")] {
        let output = run(&[&["keys", "rotate", "1"], more].concat(), &server).await;
        assert!(String::from_utf8_lossy(&output.stderr).contains(said), "{output:?}");
    }
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    assert!(browser.open("/ui/keys/1").await.text().contains("the new key works until 31 January 2080"));
    let (day, never) = (("until", "2085-05-05"), ("never", "yes"));
    for (field, said) in [(("until", ""), "until 31 January 2080"), (day, "until 5 May 2085"), (never, "has no end")] {
        let page = browser.submit_and_follow("/ui/keys/1", &[("do", "rotate"), field]).await;
        let shown = page.text().split_once("This is the new API key").unwrap().1.split('<').next().unwrap();
        assert!(shown.contains(said), "{shown}");
    }
    assert_eq!(browser.submit("/ui/keys/1", &[("do", "rotate"), day, never]).await.status, 422);
}

#[tokio::test]
async fn a_demotion_revokes_the_admin_keys_that_the_page_has_named() {
    let node = TestNode::start().await;
    let mut admin = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut boss = admin.add("boss@example.com", "operator").await;
    let (master, reader) =
        (make_key(&mut boss, "master", "admin").await, make_key(&mut boss, "feed", "links:read").await);
    let page = admin.page_of("boss@example.com").await;
    assert!(admin.open(&page).await.text().contains("are revoked: <strong><bdi>master</bdi></strong>."));
    admin.submit(&page, &[("do", "role"), ("role", "operator")]).await;
    assert!(works(&node.client(), &master).await);
    let [(_, feed)] = &boxes(&admin.submit(&page, &[("do", "role"), ("role", "editor")]).await)[..] else {
        panic!("only the other key needs a choice")
    };
    let done = admin.submit_and_follow(&page, &[("do", "role"), ("role", "editor"), (feed, "keep")]).await;
    assert!(done.text().contains("Their API key with the scope “admin” is revoked."), "{done:?}");
    assert_eq!([works(&node.client(), &master).await, works(&node.client(), &reader).await], [false, true]);
}
