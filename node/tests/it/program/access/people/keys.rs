//! The page "API keys".

use serde_json::json;

use super::says;
use crate::support::people::{between, secret};
use crate::support::{Browser, Client, TestNode};

/// A team admin creates, rotates and revokes an API key. Each secret is shown once.
pub(super) async fn create_rotate_and_revoke(client: &Client, key: &str) {
    let mut admin = Browser::in_new_team(client, key, "keys").await.add("keys@example.com", "admin").await;
    let works = async |key: &str| client.with_key(Some(key)).get("/api/v1/links").await.status == 200;
    let refused = admin.submit("/ui/keys", &[("name", "mail"), ("until", "2020-01-01")]).await;
    for text in ["value=\"mail\"", "Tick at least one box", "Choose today or a later day"] {
        says(&refused, 422, text);
    }
    let fields = [("name", "mail"), ("scope", "links:read"), ("until", "2099-05-31")];
    let shown = admin.submit_and_follow("/ui/keys", &fields).await;
    let (first, page) = (secret(&shown), format!("/ui/keys/{}", between(&shown, "href=\"/ui/keys/", '"')));
    assert!(works(&first).await && shown.header("set-cookie").contains("Max-Age=0"), "{shown:?}");
    let reloaded = admin.open("/ui/keys").await;
    says(&reloaded, 200, "Works until 31 May 2099");
    assert!(!reloaded.text().contains(&first) && reloaded.text().matches("href=\"/ui/keys/").count() == 1);
    let refused = client.with_key(Some(&first)).post("/api/v1/links", &json!({ "url": "https://example.com/" })).await;
    assert_eq!(refused.status, 403);

    let second = secret(&admin.submit_and_follow(&page, &[("do", "rotate")]).await);
    assert!(works(&first).await && works(&second).await);
    says(&admin.submit_and_follow(&page, &[("do", "revoke")]).await, 200, "is revoked");
    assert!(!works(&first).await && works(&second).await);
    assert_eq!(admin.submit(&page, &[("do", "rotate")]).await.status, 404);
}

#[tokio::test]
async fn a_team_admin_creates_rotates_and_revokes_keys() {
    let node = TestNode::start().await;
    create_rotate_and_revoke(&node.client(), &node.key).await;
}

#[tokio::test]
async fn a_team_admin_manages_only_keys_for_links() {
    let node = TestNode::start().await;
    let mut operator = Browser::signed_in(&node.client(), &node.key).await;
    let mut admin = operator.add("admin@example.com", "admin").await;
    for scope in ["admin", "ids"] {
        let fields = [("name", "powerful"), ("scope", "links:read"), ("scope", scope)];
        assert_eq!(admin.submit("/ui/keys", &fields).await.status, 403, "{scope}");
        let shown = operator.submit_and_follow("/ui/keys", &fields).await;
        let page = format!("/ui/keys/{}", between(&shown, "href=\"/ui/keys/", '"'));
        assert_eq!(admin.open(&page).await.status, 404, "{scope}");
        for action in ["rotate", "revoke"] {
            assert_eq!(admin.submit(&page, &[("do", action)]).await.status, 404, "{action} {scope}");
        }
        assert_eq!(node.client().with_key(Some(&secret(&shown))).get("/api/v1/namespaces").await.status, 200);
    }
    assert!(!admin.open("/ui/keys").await.text().contains("powerful"));
}
