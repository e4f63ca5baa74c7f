//! All tabs share one session, but each page stays with its team when another tab switches.

use std::collections::BTreeSet;

use serde_json::json;

use crate::support::people::{between, number_of};
use crate::support::statistics::wait_for_visits;
use crate::support::{Browser, TestNode, addresses, assert_says};

/// Somebody in the teams "Marketing" and "Sales", each with one clicked link. They work in Marketing, and have this role
/// in Sales. Also returns the number of Sales.
async fn in_two_teams(node: &TestNode, role: &str) -> (Browser, String) {
    let mut operator = Browser::in_new_team(&node.client(), &node.key, "Marketing").await;
    let mut person = operator.add("kim@example.com", "admin").await;
    operator.submit("/ui/teams", &[("name", "Sales")]).await;
    let token = operator.invite("kim@example.com", role).await;
    assert_eq!(person.accept(&token, "kim", crate::support::people::PASSWORD).await.status, 303);
    for (team, alias) in [("Marketing", "of-marketing"), ("Sales", "of-sales")] {
        let client = node.client_of(team, &["links:read", "links:write"]).await;
        client.create(&json!({ "url": "https://example.com/", "alias": alias, "tags": ["sale"] })).await;
        client.location(alias).await;
        wait_for_visits(&client, "/api/v1/stats", 1, 0).await;
    }
    switch(&mut person, &number_of(&operator, "Marketing").await).await;
    (person, number_of(&operator, "Sales").await)
}

async fn switch(browser: &mut Browser, team: &str) {
    assert_eq!(browser.submit("/ui/teams/switch", &[("team", team)]).await.status, 303);
}

/// The path of an address on the page at `path`.
fn resolve(path: &str, address: &str) -> String {
    let address = address.split('#').next().unwrap();
    if address.starts_with('?') { format!("{}{address}", path.split('?').next().unwrap()) } else { address.to_owned() }
}

/// Follows every address on every page, so that it also finds a download that is added later.
#[tokio::test]
async fn every_download_and_refresh_stays_with_the_team_of_its_page() {
    let node = TestNode::start().await;
    let (mut person, sales) = in_two_teams(&node, "viewer").await;
    let mut waiting = vec!["/ui/links".to_owned()];
    let mut seen = BTreeSet::new();
    // The downloads with their contents, and the addresses that scripts load.
    let (mut downloads, mut refreshes, mut streams) = (Vec::new(), Vec::new(), Vec::new());
    while let Some(path) = waiting.pop() {
        // One page of each kind is enough, whatever its period and order.
        let kind = (path.split('?').next().unwrap().to_owned(), path.contains("csv"), path.contains("tag="));
        if !(path.starts_with("/ui/") || path.starts_with("/api/")) || !seen.insert(kind) {
            continue;
        }
        let page = person.open(&path).await;
        if !page.header("content-type").starts_with("text/html") {
            downloads.push((path, page));
            continue;
        }
        waiting.extend(addresses(&page).iter().map(|address| resolve(&path, address)));
        if page.text().contains("id=\"statistics\"") {
            let separator = if path.contains('?') { '&' } else { '?' };
            refreshes.push(format!("{path}{separator}in_team={}", between(&page, " data-team=\"", '"')));
        }
        if page.text().contains(" data-live=\"") {
            streams.push(between(&page, " data-live=\"", '"').to_owned());
        }
    }

    switch(&mut person, &sales).await;
    let mut names = BTreeSet::new();
    for (path, before) in downloads {
        let after = person.open(&path).await;
        assert_eq!((after.status, &after.body), (before.status, &before.body), "{path}");
        names.extend(after.header("content-disposition").split('"').nth(1).map(str::to_owned));
    }
    let expected = ["links-marketing.csv", "statistics-marketing.csv", "statistics-of-marketing.csv"];
    assert_eq!(names, expected.map(str::to_owned).into());
    assert!(refreshes.len() >= 2, "{refreshes:?}");
    for path in refreshes {
        let page = person.open(&path).await;
        assert_says(&page, &["of-marketing"]);
        assert!(!page.text().contains("of-sales"), "{path}");
    }
    assert_ne!(streams.len(), 0);
    for path in streams {
        assert_eq!(person.status_of(&path).await, 200, "{path}");
    }
    assert_says(&person.open("/ui/links.csv").await, &["of-sales"]);
}

#[tokio::test]
async fn an_address_gives_no_access_to_a_team_of_others() {
    let node = TestNode::start().await;
    let (person, sales) = in_two_teams(&node, "viewer").await;
    assert_eq!(person.open("/ui/links.csv?in_team=1").await.status, 403);
    let (shop, _) = Browser::of_shop(&node.client()).await;
    assert_eq!(shop.open(&format!("/ui/links.csv?in_team={sales}")).await.status, 403);
    assert!(!shop.open("/ui/links/of-sales").await.text().contains("Sales"));
}

#[tokio::test]
async fn a_link_of_ones_other_team_offers_to_switch() {
    let node = TestNode::start().await;
    let (mut person, sales) = in_two_teams(&node, "viewer").await;
    let page = person.open("/ui/links/of-sales").await;
    assert_says(&page, &["This link is in another team", &format!("name=\"team\" value=\"{sales}\"")]);
    let next = between(&page, "name=\"next\" value=\"", '"');
    let switched = person.submit("/ui/teams/switch", &[("team", &sales), ("next", next)]).await;
    assert_eq!(switched.header("location"), "/ui/links/of-sales");
    assert_eq!(person.open(next).await.status, 200);
}

#[tokio::test]
async fn a_new_links_form_is_kept_after_a_switch_to_a_team_in_which_one_is_a_viewer() {
    let node = TestNode::start().await;
    let (mut person, sales) = in_two_teams(&node, "viewer").await;
    let token = person.csrf().await;
    switch(&mut person, &sales).await;
    let form = [("csrf", token.as_str()), ("url", "https://example.com/typed")];
    let page = person.send("/ui/shorten", &[("sec-fetch-site", "same-origin")], &form).await;
    assert_says(&page, &["https://example.com/typed", "Marketing"]);
}

#[tokio::test]
async fn inviting_a_member_again_says_that_their_role_stays() {
    let node = TestNode::start().await;
    let mut operator = Browser::in_new_team(&node.client(), &node.key, "Marketing").await;
    operator.add("kim@example.com", "viewer").await;
    let page = operator.submit_and_follow("/ui/people", &[("address", "kim@example.com"), ("role", "editor")]).await;
    assert_says(&page, &["Their role stays as it is"]);
}
