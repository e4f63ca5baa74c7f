//! Operators rename and remove teams, and the audit log has what they do in one.

use serde_json::json;

use super::{creates, says};
use crate::support::people::{audited, between, is_open, make_key, number_of};
use crate::support::{Browser, Client, TestNode};

pub(super) async fn rename_and_remove(client: &Client, key: &str) {
    let mut inside = Browser::in_new_team(client, key, "old").await;
    let mut admin = inside.add("renamed@example.com", "admin").await;
    let mut operator = Browser::signed_in(client, key).await;
    let number = number_of(&operator, "old").await;
    let page = format!("/ui/teams/{number}");
    for name in ["Admin", "anonymous", "#3", "removed team 3", " "] {
        assert_eq!(operator.submit(&page, &[("do", "rename"), ("name", name)]).await.status, 422, "{name}");
    }
    says(&operator.submit("/ui/teams/1", &[("do", "rename"), ("name", "root")]).await, 409, "The admin key works");
    let renamed = operator.submit_and_follow(&page, &[("do", "rename"), ("name", "new"), ("seen", "old")]).await;
    says(&renamed, 200, "is now called “new”");
    says(&operator.submit(&page, &[("do", "rename"), ("name", "other"), ("seen", "old")]).await, 409, "Not saved");

    // A new team takes the old name. Existing sessions must stay with the renamed team.
    Browser::in_new_team(client, key, "old").await;
    for browser in [&mut admin, &mut inside] {
        says(&browser.open("/ui/people").await, 200, "People of <bdi>new</bdi>");
        make_key(browser, "after", "links:read").await;
    }
    let mut keys = client.get("/api/v1/keys").await.json()["keys"].as_array().unwrap().clone();
    keys.retain(|key| key["name"] == "after");
    assert_eq!(keys.iter().map(|key| &key["owner"]).collect::<Vec<_>>(), ["new", "new"]);

    assert!(creates(&mut admin).await);
    let code = admin.open("/api/v1/links").await.json()["links"][0]["code"].as_str().unwrap().to_owned();
    says(&operator.submit(&page, &[("do", "remove")]).await, 409, "this one has people, API keys and links.");
    inside.submit(&inside.page_of("renamed@example.com").await, &[("do", "remove"), ("all_keys", "end")]).await;
    for key in keys {
        client.delete(&format!("/api/v1/keys/{}", key["id"])).await;
    }
    client.post(&format!("/api/v1/links/{code}/bin"), &json!({})).await;
    says(&operator.submit(&page, &[("do", "remove")]).await, 409, "this one has links in the bin.");
    client.delete(&format!("/api/v1/links/{code}")).await;
    let invitation = inside.invite("late@example.com", "admin").await;
    says(&operator.submit_and_follow(&page, &[("do", "remove")]).await, 200, "The team “new” is removed");
    assert!(!inside.is_signed_in().await && !is_open(&operator, &invitation).await);
    assert_eq!(operator.open(&page).await.status, 404);
    assert_eq!(operator.submit("/ui/teams/switch", &[("team", &number)]).await.status, 403);
    assert_eq!(audited(client, 1).await, [format!("admin team.remove team {number} `new`")]);

    // The newest team is removed by somebody who works in it. Its name is free again, but not its number.
    let mut founder = Browser::in_new_team(client, key, "new").await;
    let first = number_of(&operator, "new").await;
    founder.submit(&format!("/ui/teams/{first}"), &[("do", "remove")]).await;
    assert_eq!(founder.submit("/ui/teams", &[("name", "new")]).await.status, 303);
    assert!(![number, first].contains(&number_of(&operator, "new").await));
}

#[tokio::test]
async fn a_team_is_renamed_in_all_sessions_and_removed_only_when_empty() {
    let node = TestNode::start().await;
    rename_and_remove(&node.client(), &node.key).await;
}

#[tokio::test]
async fn a_team_that_a_domain_names_is_not_removed() {
    let node = TestNode::start().await;
    let mut operator = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let number = number_of(&operator, "shop").await;
    let teams = json!({ "teams": [1, number.parse::<i64>().unwrap()] });
    let registered = node.client().put("/api/v1/short-domains/shop.example", &teams).await;
    assert!(registered.status.is_success(), "{registered:?}");
    says(&operator.submit(&format!("/ui/teams/{number}"), &[("do", "remove")]).await, 409, "the teams of a domain");
}

#[tokio::test]
async fn the_audit_log_has_what_an_operator_does_after_switching_into_a_team() {
    let node = TestNode::start().await;
    let (client, shop) = (node.client(), node.client_of("shop", &["links:write"]).await);
    let mut with_key = Browser::signed_in(&client, &node.key).await;
    let mut person = with_key.add("operator@example.com", "operator").await;
    let number = between(&with_key.open("/ui/teams").await, "name=\"team\" value=\"", '"').to_owned();
    for browser in [&mut with_key, &mut person] {
        browser.submit("/ui/teams/switch", &[("team", &number)]).await;
    }
    let editor = with_key.add("editor@example.com", "editor").await;
    let change = async |browser: &Browser, name: &str| {
        shop.create(&json!({ "url": "https://example.com/", "alias": name })).await;
        let headers = [
            ("cookie", browser.cookie.as_str()),
            ("sec-fetch-site", "same-origin"),
            ("content-type", "application/json"),
        ];
        for (method, path) in [("PATCH", ""), ("POST", "/bin"), ("POST", "/restore"), ("DELETE", "")] {
            let body = if method == "PATCH" { r#"{"title": "Changed"}"# } else { "" };
            let path = format!("/api/v1/links/{name}{path}");
            let answer =
                client.send(node.visitor().request(method.parse().unwrap(), &path, &headers, body.into())).await;
            assert!(answer.status.is_success(), "{method} {path}: {answer:?}");
        }
    };
    for (browser, who, name) in [(&with_key, "admin", "first"), (&person, "operator@example.com", "second")] {
        change(browser, name).await;
        change(&editor, &format!("own-{name}")).await;
        let expected = [("change", ": title"), ("bin", ""), ("restore", ""), ("delete", "")];
        assert_eq!(
            audited(&client, 4).await,
            expected.map(|(action, rest)| format!("{who} link.{action} {name}{rest}"))
        );
    }
}
