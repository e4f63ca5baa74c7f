//! Nobody gains a right through another person or an invitation.

use serde_json::json;

use super::says;
use crate::support::people::{PASSWORD, is_open, token};
use crate::support::{Browser, Client, TestNode};

const TAKEN_OVER: &str = "the inviter’s choice";

/// A team admin can set the password of somebody only while that person has no right outside the admin's teams.
pub(super) async fn reset_only_what_is_governed(client: &Client, key: &str) {
    let mut first = Browser::in_new_team(client, key, "first").await;
    let mut second = Browser::in_new_team(client, key, "second").await;
    let mut admin = first.add("first-admin@example.com", "admin").await;
    let (member, mut stranger) = (admin.add("member@example.com", "viewer").await, admin.another());
    let page = admin.page_of("member@example.com").await;

    let reset = admin.invite("member@example.com", "admin").await;
    assert!(member.is_signed_in().await, "nothing changes until the link is used");
    assert_eq!(stranger.accept(&reset, "", "a new password").await.status, 303);
    assert!(!member.is_signed_in().await);
    assert_eq!(stranger.open("/ui/people").await.status, 403, "a reset gives no role");

    // The person joins another team after the link was made.
    let reset = token(&admin.submit_and_follow(&page, &[("do", "reset")]).await);
    let joining = second.invite("member@example.com", "editor").await;
    assert_eq!(stranger.accept(&joining, "", "a new password").await.status, 303);
    assert_eq!(stranger.accept(&reset, "", TAKEN_OVER).await.status, 404);
    assert_eq!(admin.submit(&page, &[("do", "reset")]).await.status, 403);
    let again = [("address", "member@example.com"), ("role", "viewer")];
    says(&admin.submit("/ui/people", &again).await, 403, "ask an operator");

    second.add("outside@example.com", "editor").await;
    let invitation = admin.invite("outside@example.com", "viewer").await;
    assert_eq!(stranger.accept(&invitation, "Somebody", TAKEN_OVER).await.status, 422);
    assert_eq!(stranger.sign_in_as("outside@example.com", TAKEN_OVER).await.status, 401);
    assert_eq!(stranger.accept(&invitation, "", PASSWORD).await.status, 303);

    // The person becomes an operator after the link was made.
    admin.add("rising@example.com", "viewer").await;
    let reset = admin.invite("rising@example.com", "viewer").await;
    first.submit(&first.page_of("rising@example.com").await, &[("do", "role"), ("role", "operator")]).await;
    assert_eq!(stranger.accept(&reset, "", TAKEN_OVER).await.status, 404);
    let by_operator = first.invite("member@example.com", "viewer").await;
    assert_eq!(stranger.accept(&by_operator, "", PASSWORD).await.status, 303);
}

/// An invitation stops working when its sender loses the right to make it, or when the invited person is removed.
pub(super) async fn end_invitations_with_their_right(client: &Client, key: &str) {
    let mut operator = Browser::in_new_team(client, key, "third").await;
    let (mut admin, visitor) = (operator.add("inviter@example.com", "operator").await, operator.another());
    let page = operator.page_of("inviter@example.com").await;
    let works = async |token: &str| visitor.open(&format!("/ui/invitation?token={token}")).await.status == 200;
    let (high, low) =
        (admin.invite("high@example.com", "operator").await, admin.invite("low@example.com", "admin").await);

    operator.submit(&page, &[("do", "role"), ("role", "admin")]).await;
    assert!(!works(&high).await && works(&low).await);
    for role in ["editor", "operator"] {
        operator.submit(&page, &[("do", "role"), ("role", role)]).await;
        assert!(!works(&high).await && !works(&low).await, "as {role}");
    }
    let (made, received) =
        (admin.invite("low@example.com", "admin").await, operator.invite("inviter@example.com", "admin").await);
    operator.submit(&page, &[("do", "remove")]).await;
    assert!(!works(&made).await && !works(&received).await);

    let created = client.post("/api/v1/keys", &json!({ "name": "deputy", "scopes": ["admin"] })).await.json();
    let mut deputy = Browser::signed_in(client, created["key"].as_str().unwrap()).await;
    let by_key = deputy.invite("friend@example.com", "operator").await;
    assert!(works(&by_key).await);
    client.delete(&format!("/api/v1/keys/{}", created["id"])).await;
    assert!(!works(&by_key).await);
}

#[tokio::test]
async fn an_invitation_resets_a_password_only_if_the_inviter_governs_all_that_the_person_can_do() {
    let node = TestNode::start().await;
    reset_only_what_is_governed(&node.client(), &node.key).await;
}

#[tokio::test]
async fn an_invitation_ends_when_its_inviter_loses_the_right() {
    let node = TestNode::start().await;
    end_invitations_with_their_right(&node.client(), &node.key).await;
}

#[tokio::test]
async fn a_team_admin_can_neither_make_nor_change_an_operator() {
    let node = TestNode::start().await;
    let mut key = Browser::signed_in(&node.client(), &node.key).await;
    let (operator, mut admin) =
        (key.add("operator@example.com", "operator").await, key.add("admin@example.com", "admin").await);
    key.invite("next@example.com", "operator").await;
    let (own, page) = (key.page_of("admin@example.com").await, key.page_of("operator@example.com").await);
    let attempts: [(&str, &[(&str, &str)]); 9] = [
        (&own, &[("do", "role"), ("role", "operator")]),
        (&own, &[("do", "remove-everywhere"), ("confirmed", "yes")]),
        (&page, &[("do", "role"), ("role", "viewer")]),
        (&page, &[("do", "remove")]),
        (&page, &[("do", "reset")]),
        ("/ui/people", &[("address", "friend@example.com"), ("role", "operator")]),
        ("/ui/people", &[("address", "operator@example.com"), ("role", "viewer")]),
        ("/ui/people", &[("address", "next@example.com"), ("role", "viewer")]),
        ("/ui/people/withdraw", &[("address", "next@example.com")]),
    ];
    for (path, fields) in attempts {
        assert_eq!(admin.submit(path, fields).await.status, 403, "{path} {fields:?}");
    }
    assert_eq!(operator.open("/ui/teams").await.status, 200);
    assert_eq!(admin.open("/ui/teams").await.status, 403, "the team `admin` makes nobody an operator");
}

#[tokio::test]
async fn somebody_who_loses_their_last_team_does_not_return_by_an_older_invitation() {
    let node = TestNode::start().await;
    let mut shop = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut press = Browser::in_new_team(&node.client(), &node.key, "press").await;
    let mut sales = Browser::in_new_team(&node.client(), &node.key, "sales").await;
    shop.add("leaver@example.com", "editor").await;
    press.add("leaver@example.com", "editor").await;
    let (older, page) = (sales.invite("leaver@example.com", "admin").await, shop.page_of("leaver@example.com").await);
    shop.submit(&page, &[("do", "remove")]).await;
    assert!(is_open(&shop, &older).await, "they are still a colleague");
    press.submit(&page, &[("do", "remove")]).await;
    assert!(!is_open(&shop, &older).await);
    sales.add("leaver@example.com", "viewer").await;
}

#[tokio::test]
async fn a_new_password_ends_the_links_that_reset_it() {
    let node = TestNode::start().await;
    let mut shop = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut press = Browser::in_new_team(&node.client(), &node.key, "press").await;
    let mut person = shop.add("person@example.com", "editor").await;
    let reset = shop.invite("person@example.com", "editor").await;
    let joining = press.invite("person@example.com", "editor").await;
    person.submit("/ui/account/password", &[("old", PASSWORD), ("new", "another password")]).await;
    assert!(!is_open(&shop, &reset).await);
    assert_eq!(person.accept(&joining, "", "another password").await.status, 303);

    let first = shop.invite("person@example.com", "editor").await;
    let second = press.invite("person@example.com", "editor").await;
    assert_eq!(person.accept(&first, "", PASSWORD).await.status, 303);
    assert!(!is_open(&shop, &second).await);
}

#[tokio::test]
async fn an_operator_who_gets_a_role_elsewhere_is_no_more_than_before() {
    let node = TestNode::start().await;
    let mut shop = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut press = Browser::in_new_team(&node.client(), &node.key, "press").await;
    for (address, first) in [("promoted@example.com", "viewer"), ("invited@example.com", "operator")] {
        let (mut person, page) = (shop.add(address, first).await, shop.page_of(address).await);
        shop.submit(&page, &[("do", "role"), ("role", "operator")]).await;
        assert_eq!(person.open("/ui/teams").await.status, 200);
        press.submit(&page, &[("do", "role"), ("role", "editor")]).await;
        assert!(person.is_signed_in().await && !super::creates(&mut person).await, "{address}");
        says(&shop.open(&page).await, 200, "Viewer in “<bdi>shop</bdi>”");
    }
}
