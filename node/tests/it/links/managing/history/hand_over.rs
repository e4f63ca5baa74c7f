//! An operator hands a link to another team. No path then leads to another link than before.

use serde_json::{Value, json};

use super::{LINKS, path};
use crate::support::fleet::on_both_databases;
use crate::support::{Client, Response, TestNode, eventually, in_parallel};

const TEAMS: [&str; 3] = ["a", "b", "c"];

async fn hand_over(admin: &Client, name: &str, team: &str) -> Response {
    admin.put(&path(name, "/owner"), &json!({ "owner": team })).await
}

async fn teams(admin: &Client) -> Vec<Client> {
    in_parallel(1, TEAMS, |team| admin.of_owner(team, &LINKS)).await
}

fn link(name: &str, forwards: bool) -> Value {
    json!({ "url": format!("https://example.com/{name}/_"), "alias": name, "forward_path": forwards })
}

async fn count(client: &Client, query: &str) -> usize {
    client.get(&format!("/api/v1/links?{query}")).await.json()["links"].as_array().unwrap().len()
}

#[tokio::test]
async fn a_link_changes_its_team_with_all_names_and_past_totals_stay() {
    on_both_databases(async |admin| {
        let teams = teams(&admin).await;
        let (old, new) = (&teams[0], &teams[1]);
        let (request, repeatable) = (json!({ "url": "https://example.com/menu" }), [("idempotency-key", "first")]);
        let code =
            old.post_with("/api/v1/links", &repeatable, &request).await.json()["code"].as_str().unwrap().to_owned();
        for alias in ["lunch", "lunch-menu"] {
            old.patch(&path(&code, ""), &json!({ "alias": alias, "tags": ["food"] })).await;
        }
        old.location("lunch").await;
        let people = async |client: &Client| client.get("/api/v1/stats").await.json()["people"].clone();
        eventually("the click is counted", || async { people(old).await == 1 }).await;

        hand_over(old, &code, "b").await.problem(403, "forbidden");
        for unknown in ["nobody", "anonymous", "", "\0"] {
            hand_over(&admin, &code, unknown).await.problem(422, "invalid-field");
        }
        assert_eq!(hand_over(&admin, "lunch", "b").await.status, 200);
        for name in [&code, "lunch", "lunch-menu"] {
            old.patch(&path(name, ""), &json!({})).await.problem(403, "forbidden");
            old.try_create(&link(&format!("{name}/x"), false)).await.problem(409, "alias-taken");
            new.create(&link(&format!("{name}/x"), false)).await;
        }
        for query in ["tag=food", "q=food", "sort=clicks"] {
            assert_eq!([count(old, query).await, count(new, query).await], [0, 1], "{query}");
        }
        old.post_with("/api/v1/links", &repeatable, &request).await.problem(403, "forbidden");
        assert_eq!(old.try_create(&request).await.status, 201, "the link isn't reused");
        assert_eq!(new.location("lunch").await, "https://example.com/menu");
        eventually("the next click is counted", || async { people(new).await == 1 }).await;
        assert_eq!((people(old).await, &new.get(&path(&code, "/stats")).await.json()["clicks"]), (json!(1), &json!(2)));
        let history = new.get(&path(&code, "/history")).await.json();
        assert_eq!(history["entries"][0]["changes"], json!([{ "field": "owner", "old": "a", "new": "b" }]));
        let audit = admin.get("/api/v1/audit").await.json();
        assert_eq!(
            [&audit["entries"][0]["action"], &audit["entries"][0]["details"]],
            ["link.hand_over", "lunch: from a to b"]
        );
    })
    .await;
}

#[tokio::test]
async fn a_hand_over_that_would_change_a_path_is_refused_with_the_way_out() {
    let node = TestNode::start_open().await;
    let (admin, teams) = (node.client(), teams(&node.client()).await);
    teams[0].create(&link("team", true)).await;
    teams[0].create(&link("team/wiki", false)).await;
    for (name, other) in [("team", "`team/wiki`"), ("team/wiki", "`team`,")] {
        let detail = hand_over(&admin, name, "b").await.problem(409, "hand-over-refused");
        assert!(detail.contains(other) && detail.contains("stop `team` from"), "{detail}");
    }
    teams[0].patch(&path("team", ""), &json!({ "forward_path": false })).await;
    assert_eq!(hand_over(&admin, "team/wiki", "b").await.status, 200);

    node.visitor().create(&link("visitor", false)).await;
    assert_eq!(hand_over(&admin, "visitor", "b").await.status, 200);
    assert_eq!(teams[1].delete(&path("visitor", "")).await.status, 204);
    hand_over(&admin, "visitor", "a").await.problem(410, "link-deleted");
}

#[tokio::test]
async fn a_link_on_a_further_domain_is_handed_over_like_any_other() {
    let node = TestNode::start().await;
    let (admin, teams) = (node.client(), teams(&node.client()).await);
    let allowed = [teams[0].create(&link("older", true)).await, teams[2].create(&link("any", false)).await];
    let allowed = allowed.map(|link| link["owner_id"].clone());
    let registered = admin.put("/api/v1/short-domains/go.example", &json!({ "teams": allowed })).await;
    assert!(registered.status.is_success(), "{registered:?}");
    let on_domain = |name: &str| json!({ "url": "https://example.com/", "alias": name, "domain": "go.example" });
    let hand_over_there = async |name: &str, team: &str| {
        admin.put(&path(name, "/owner?domain=go.example"), &json!({ "owner": team })).await
    };

    // An alias of the first domain also works on `go.example`, but only if it is older than that domain.
    teams[0].create(&on_domain("older/page")).await;
    hand_over_there("older/page", "b").await.problem(409, "hand-over-refused");
    hand_over(&admin, "older", "b").await.problem(409, "hand-over-refused");
    teams[0].create(&link("newer", true)).await;
    teams[0].create(&on_domain("newer/page")).await;
    assert_eq!(hand_over_there("newer/page", "b").await.status, 200, "the team needn't be able to use the domain");

    teams[0].create(&on_domain("first")).await;
    assert_eq!(teams[0].patch(&path("first", "?domain=go.example"), &json!({ "alias": "second" })).await.status, 200);
    assert_eq!(hand_over_there("first", "c").await.status, 200);
    for below in ["first/x", "second/x"] {
        teams[0].try_create(&on_domain(below)).await.problem(409, "alias-taken");
        teams[2].create(&on_domain(below)).await;
    }
}

/// Where each path below this root leads.
async fn targets(client: &Client, root: &str) -> Vec<String> {
    let ends = ["/z", "/x", "/X", "/x/z", "/X/z", "/x/y", "/x/Y/z", "/x/y/z"];
    let paths =
        [root.to_owned(), root.to_uppercase()].into_iter().flat_map(|root| ends.map(|end| format!("/{root}{end}")));
    in_parallel(1, paths, async |path| client.head(&path).await.header("location").to_owned()).await
}

/// Hands nested names (`a`, `a/x`, `a/x/y`), each with and without `forward_path`, from team to team.
async fn hand_around(admin: &Client, prefix: &str) {
    let teams = teams(admin).await;
    let outcomes = in_parallel(4, 0..16_usize, async |case| {
        let root = format!("{prefix}-{case}");
        let names = [root.clone(), format!("{root}/x"), format!("{root}/x/y")];
        // Different teams can create nested names only if the longest comes first.
        for index in if case < 8 { [0, 1, 2] } else { [2, 1, 0] } {
            teams[if case < 8 { 0 } else { index % 2 }].create(&link(&names[index], (case >> index) & 1 == 1)).await;
        }
        let (mut before, mut handed) = (targets(admin, &root).await, 0);
        for (index, team) in [(1, "c"), (2, "b"), (0, "b"), (1, "b"), (2, "a")] {
            let answer = hand_over(admin, &names[index], team).await;
            assert!([200, 409].contains(&answer.status.as_u16()), "{answer:?}");
            if answer.status == 200 {
                let after = targets(admin, &root).await;
                for (old, new) in before.iter().zip(&after).filter(|(old, new)| old != new) {
                    assert!(old.is_empty() || new.is_empty(), "{} to {team}: {old} became {new}", names[index]);
                }
                (before, handed) = (after, handed + 1);
            }
        }
        handed
    })
    .await;
    let handed: usize = outcomes.iter().sum();
    assert!((10..80).contains(&handed), "some are made and some refused: {outcomes:?}");
}

#[tokio::test]
async fn no_hand_over_makes_a_path_lead_to_another_link() {
    let node = TestNode::start().await;
    hand_around(&node.client(), "exact").await;
    let node = node.restart_with(&[("links.ignore_case", "true")]).await;
    hand_around(&node.client(), "caseless").await;
}
