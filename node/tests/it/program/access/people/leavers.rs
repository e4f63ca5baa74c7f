//! A person's page lists what they have created, such as API keys, and revokes the chosen items.

use serde_json::json;

use super::says;
use crate::support::people::{audited, boxes, is_open, make_key, share, works};
use crate::support::{Browser, Client, TestNode};

/// An operator, who works for another team, removes somebody with all but one of their keys.
pub(super) async fn end_what_is_ticked(client: &Client, key: &str) {
    let mut team = Browser::in_new_team(client, key, "leavers").await;
    let mut leaver = team.add("leaver@example.com", "operator").await;
    let (mut operator, visitor) = (Browser::signed_in(client, key).await, team.another());
    let others = make_key(&mut team, "others", "links:read").await;
    let (kept, own) = (make_key(&mut leaver, "kept", "links:read").await, make_key(&mut leaver, "own", "admin").await);
    let new_key = json!({ "name": "indirect", "owner": "elsewhere", "scopes": ["links:read"] });
    let indirect = client.with_key(Some(&own)).post("/api/v1/keys", &new_key).await.json();
    let (invitation, shared) = (leaver.invite("friend@example.com", "admin").await, share(&mut leaver, "fair").await);
    let page = team.page_of("leaver@example.com").await;
    let asked = boxes(&team.submit(&page, &[("do", "role"), ("role", "admin")]).await);
    assert_eq!(asked.len(), 1, "only the key of another team: {asked:?}");
    team.submit(&page, &[("do", "role"), ("role", "admin"), (&asked[0].1, "keep")]).await;
    assert!(!works(client, &own).await, "the demotion has revoked it");

    let all = operator.open("/ui/people/all?q=+LEAVER").await;
    says(&all, 200, &format!("href=\"{page}\""));
    says(&all, 200, "Team admin in “<bdi>leavers</bdi>”");
    let boxes = boxes(&operator.open(&page).await);
    let names: Vec<_> = boxes.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names, ["indirect", "kept", "friend@example.com", "links with the tag “fair”"]);
    for action in ["role", "reset", "remove"] {
        let refused = operator.submit(&page, &[("do", action), ("role", "admin")]).await;
        assert_eq!(refused.status, 404, "they aren't in the operator's team: {action}");
    }

    let done = operator.submit_and_follow(&page, &[("do", "end"), ("end", &boxes[2].1)]).await;
    says(&done, 200, "The chosen item is ended. Not ended: 2 API keys, 1 share.");
    assert!(!is_open(&visitor, &invitation).await && leaver.is_signed_in().await);
    assert_eq!(visitor.open(&shared).await.status, 200);

    let fields = [("do", "remove-everywhere"), (&boxes[0].1, "end"), (&boxes[1].1, "keep"), ("end", &boxes[3].1)];
    let done = operator.submit_and_follow(&page, &fields).await;
    says(&done, 200, "is removed, and signed out. The 2 chosen items are ended. Not ended: 1 API key.");
    assert!(!works(client, indirect["key"].as_str().unwrap()).await);
    assert!(works(client, &kept).await && works(client, &others).await && !leaver.is_signed_in().await);
    assert_eq!(visitor.open(&shared).await.status, 404);
    says(&operator.open("/ui/people/all?q=leaver").await, 200, "Nobody has this");
    let log = audited(client, 4).await;
    let actions: Vec<_> = log.iter().map(|line| line.split(' ').nth(1).unwrap()).collect();
    assert_eq!(actions, ["invitation.withdraw", "statistics.stop_sharing", "key.revoke", "person.remove"]);
}

#[tokio::test]
async fn an_operator_ends_a_person_and_the_ticked_things_at_once() {
    let node = TestNode::start().await;
    end_what_is_ticked(&node.client(), &node.key).await;
}

#[tokio::test]
async fn a_team_admin_sees_and_ends_only_what_belongs_to_the_team() {
    let node = TestNode::start().await;
    let client = node.client();
    let mut shop = Browser::in_new_team(&client, &node.key, "shop").await;
    let mut press = Browser::in_new_team(&client, &node.key, "press").await;
    let mut admin = shop.add("admin@example.com", "admin").await;
    let mut in_shop = shop.add("both@example.com", "admin").await;
    let mut in_press = press.add("both@example.com", "operator").await;
    let here = make_key(&mut in_shop, "here", "links:read").await;
    let there = make_key(&mut in_press, "there", "links:read").await;
    let (invitation, shared) = (in_press.invite("new@example.com", "viewer").await, share(&mut in_press, "fair").await);
    let page = shop.page_of("both@example.com").await;
    press.submit(&page, &[("do", "role"), ("role", "admin")]).await;

    let seen = admin.open(&page).await;
    assert_eq!(boxes(&seen).iter().map(|(name, _)| name).collect::<Vec<_>>(), ["here"]);
    assert!(!seen.text().contains("<bdi>press"), "{seen:?}");
    let all = boxes(&shop.open(&page).await);
    let fields: Vec<_> = all.iter().map(|(_, value)| ("end", value.as_str())).chain([("do", "remove")]).collect();
    assert_eq!(fields.len(), 5);
    assert_eq!(admin.submit(&page, &fields).await.status, 303);
    assert!(!works(&client, &here).await && works(&client, &there).await);
    assert!(is_open(&admin, &invitation).await && admin.open(&shared).await.status == 200);
}

#[tokio::test]
async fn keys_that_did_not_fit_into_the_list_need_a_choice_too() {
    let node = TestNode::start().await;
    let client = node.client();
    let mut operator = Browser::in_new_team(&client, &node.key, "shop").await;
    let mut leaver = operator.add("leaver@example.com", "operator").await;
    let unlisted = make_key(&mut leaver, "unlisted", "links:read").await;
    let oldest = client.with_key(Some(&make_key(&mut leaver, "oldest", "admin").await));
    for number in 0..200 {
        let key = json!({ "name": format!("key {number}"), "owner": "shop", "scopes": ["links:read"] });
        assert_eq!(oldest.post("/api/v1/keys", &key).await.status, 201);
    }
    let page = operator.page_of("leaver@example.com").await;
    let all = boxes(&operator.open(&page).await);
    let ended = all.iter().map(|(_, id)| (id.as_str(), "end"));
    let fields: Vec<_> = ended.chain([("do", "remove-everywhere")]).collect();
    says(&operator.submit(&page, &fields).await, 409, "first choose “End” or “Keep”");
    let fields = [("do", "remove-everywhere"), ("all_keys", "end")];
    says(&operator.submit_and_follow(&page, &fields).await, 200, "The 202 chosen items are ended.");
    assert!(!works(&client, &unlisted).await);
}

#[tokio::test]
async fn a_removal_and_a_demotion_wait_for_a_choice_about_each_key() {
    let node = TestNode::start().await;
    let client = node.client();
    let mut operator = Browser::in_new_team(&client, &node.key, "shop").await;
    let mut admin = operator.add("admin@example.com", "admin").await;
    for (address, change) in [("removed@example.com", ("do", "remove")), ("demoted@example.com", ("do", "role"))] {
        let mut leaver = operator.add(address, "admin").await;
        let production = make_key(&mut leaver, "production", "links:read").await;
        let laptop = make_key(&mut leaver, "laptop", "links:read").await;
        let page = admin.page_of(address).await;
        let change = [change, ("role", "viewer")];

        let asked = admin.submit(&page, &change).await;
        says(&asked, 409, "with links:read");
        assert!(!asked.text().contains("value=\"end\" checked"), "{asked:?}");
        assert!(!asked.text().contains("value=\"keep\" checked"), "{asked:?}");
        let (name, id) = boxes(&asked).remove(1);
        assert_eq!(name, "production");
        let half = [&change[..], &[(&id, "keep")]].concat();
        says(&admin.submit(&page, &half).await, 409, "value=\"keep\" checked");
        assert_eq!(leaver.open("/ui/keys").await.status, 200, "they still have their role");

        assert_eq!(admin.submit(&page, &[&half[..], &[("all_keys", "end")]].concat()).await.status, 303);
        assert_eq!([works(&client, &production).await, works(&client, &laptop).await], [true, false]);
        assert_ne!(leaver.open("/ui/keys").await.status, 200);
    }
}

#[tokio::test]
async fn a_removal_from_one_team_leaves_the_keys_of_the_other_alone() {
    let node = TestNode::start().await;
    let client = node.client();
    let mut shop = Browser::in_new_team(&client, &node.key, "shop").await;
    let mut press = Browser::in_new_team(&client, &node.key, "press").await;
    let here = make_key(&mut shop.add("both@example.com", "admin").await, "here", "links:read").await;
    let there = make_key(&mut press.add("both@example.com", "admin").await, "there", "links:read").await;
    let page = shop.page_of("both@example.com").await;
    assert_eq!(shop.submit(&page, &[("do", "remove"), ("all_keys", "end")]).await.status, 303);
    assert_eq!([works(&client, &here).await, works(&client, &there).await], [false, true]);
    assert_eq!(press.submit(&page, &[("do", "remove"), ("all_keys", "keep")]).await.status, 303);
    assert!(works(&client, &there).await);
}

#[tokio::test]
async fn a_share_that_was_made_with_a_key_is_listed_for_the_maker_of_the_key() {
    let node = TestNode::start().await;
    let client = node.client();
    let mut operator = Browser::in_new_team(&client, &node.key, "shop").await;
    let mut leaver = operator.add("leaver@example.com", "operator").await;
    let mut with_key = Browser::signed_in(&client, &make_key(&mut leaver, "own", "admin").await).await;
    let shared = share(&mut with_key, "fair").await;
    let page = operator.page_of("leaver@example.com").await;
    let all = boxes(&operator.open(&page).await);
    assert_eq!(all.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["own", "links with the tag “fair”"]);
    assert_eq!(operator.submit(&page, &[("do", "remove-everywhere"), ("end", &all[1].1)]).await.status, 303);
    assert_eq!(operator.another().open(&shared).await.status, 404);
}

#[tokio::test]
async fn a_key_shows_its_maker_and_an_admin_key_ends_with_them() {
    let node = TestNode::start().await;
    let mut team = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut leaver = team.add("leaver@example.com", "operator").await;
    let (kept, admin) =
        (make_key(&mut leaver, "kept", "links:read").await, make_key(&mut leaver, "own", "admin").await);
    says(&team.open("/ui/keys").await, 200, "Made by leaver@example.com.");
    let page = team.page_of("leaver@example.com").await;
    let (_, id) = boxes(&team.open(&page).await).remove(1);
    says(
        &team.submit_and_follow(&page, &[("do", "remove-everywhere"), (&id, "keep")]).await,
        200,
        "is revoked. Not ended: 1 API key.",
    );
    assert!(works(&node.client(), &kept).await && !works(&node.client(), &admin).await);
}
