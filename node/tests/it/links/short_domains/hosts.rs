//! Options of short domains: not serving the first domain's older links, additional hosts such as `www.`, the preview
//! of a registration, and the fallback to an old shortener.

use serde_json::{Value, json};

use crate::support::fleet::Fleet;
use crate::support::short_domains::{GO, LINKS, SHOP, link, path_of, register, visit};
use crate::support::{Client, Response, TestNode, eventually};

const WWW: &str = "www.go.example";

pub(crate) async fn add_host(admin: &Client, domain: &str, host: &str, inherits_names: Option<bool>) -> Response {
    admin.put(&format!("{}/other-hosts/{host}", path_of(domain)), &json!({ "inherits_names": inherits_names })).await
}

async fn preview(admin: &Client, host: &str, body: &Value) -> Response {
    admin.post(&format!("{}/preview", path_of(host)), body).await
}

fn forwarding(domain: Option<&str>, alias: &str, target: &str) -> Value {
    let mut body = link(domain, Some(alias), target);
    body["forward_path"] = json!(true);
    body
}

#[tokio::test]
async fn the_preview_shows_loops_and_taken_names_and_a_loop_needs_a_choice() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    let (admin, team) = (node.client(), node.client_of("hr", &LINKS).await);
    let owner = team.create(&link(None, Some("jobs"), "hr")).await["owner_id"].take();
    for (alias, url) in [
        ("promo", "https://GO.example/promo"),
        ("career", "https://go.example/jobs?from=us"),
        ("free", "http://go.example/nothing"),
        ("near", "https://go.example.org/near"),
        ("quoted", "https://example.com/?to=https://go.example/quoted"),
    ] {
        admin.create(&json!({ "url": url, "alias": alias })).await;
    }
    let names = ["jobs", "https://go.example/JOBS/", "www.go.example/jobs/berlin?x", "sale", "v1.2/jobs", ""];
    let found = preview(&admin, GO, &json!({ "names": names })).await.json();
    let jobs = json!({ "short_url": "https://sho.rt/jobs", "url": "https://example.com/hr", "owner_id": owner });
    let taken = ["jobs", "JOBS", "jobs/berlin"].map(|name| json!({ "name": name, "taken_by": jobs }));
    assert_eq!(found["taken_names"], json!(taken));
    let leading = found["links_to_host"].as_array().unwrap().iter();
    let leading: Vec<_> =
        leading.map(|it| json!([it["link"]["short_url"], it["taken_by"]["short_url"], it["loops"]])).collect();
    let expected = json!([
        ["https://sho.rt/promo", "https://sho.rt/promo", true],
        ["https://sho.rt/career", "https://sho.rt/jobs", false],
        ["https://sho.rt/free", null, false],
    ]);
    assert_eq!(json!(leading), expected);
    assert_eq!(found["inherited_names"].as_array().unwrap().len(), 6);
    assert_eq!((&found["inherits_more"], &found["complete"]), (&json!(false), &json!(true)));

    for names in [vec!["a".to_owned(); 1001], vec!["a".repeat(2000)]] {
        assert!(
            preview(&admin, GO, &json!({ "names": names })).await.problem(422, "invalid-field").contains("at most")
        );
    }
    preview(&admin, "sho.rt", &json!({})).await.problem(422, "invalid-field");
    preview(&admin, GO, &json!({ "domain": SHOP })).await.problem(404, "domain-not-found");
    let refused = admin.put(&path_of(GO), &json!({})).await.problem(409, "domain-change-refused");
    assert!(refused.contains("`promo` would lead to itself"), "{refused}");
    assert_eq!(admin.get("/api/v1/short-domains").await.json()["domains"], json!([]));
}

/// The first client adds the hosts, and the second one visits them.
async fn check_hosts(admin: &Client, visitor: &Client) {
    let team = admin.of_owner("hr", &LINKS).await;
    for name in ["jobs", "old-name"] {
        team.create(&link(None, Some(name), "first")).await;
    }
    team.create(&forwarding(None, "wiki", "first")).await;
    let team_link = team.create(&link(None, Some("team"), "first")).await;
    assert_eq!(register(admin, GO, &json!({ "inherits_names": false })).await["inherits_names"], false);
    for name in ["jobs", "old-name", "wiki/start", "team/wiki", "own-name"] {
        assert_eq!(visit(visitor, GO, name).await, "404", "{name}");
        admin.create(&link(Some(GO), Some(name), "go")).await;
    }
    let code = admin.create(&link(Some(GO), None, "go")).await["code"].as_str().unwrap().to_owned();
    let taken = preview(admin, WWW, &json!({ "domain": GO })).await.json()["taken_names"].take();
    let mut taken: Vec<_> = taken.as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap()).collect();
    taken.sort_unstable();
    assert_eq!(taken, ["jobs", "old-name", "team/wiki", "wiki/start"]);

    assert_eq!(add_host(admin, GO, WWW, Some(false)).await.status, 201);
    assert_eq!(add_host(admin, GO, "served.example", Some(true)).await.status, 201);
    team.create(&link(None, Some("later"), "first")).await;
    admin.create(&link(Some(WWW), Some("later"), "go")).await;
    eventually("the node knows the hosts", || async { visit(visitor, "served.example", "later").await == "go" }).await;
    for _from_store_and_memory in 0..2 {
        for (path, on_go, on_served) in [
            ("jobs", "go", "first"),
            ("old-name", "go", "first"),
            ("wiki/start", "go", "first/start"),
            ("wiki/other", "404", "first/other"),
            ("team/wiki", "go", "404"),
            ("own-name/", "go", "go"),
            ("later", "go", "go"),
            (code.as_str(), "go", "go"),
        ] {
            for (host, expected) in [(GO, on_go), (WWW, on_go), ("served.example", on_served)] {
                assert_eq!(visit(visitor, host, path).await, expected, "{host}/{path}");
            }
        }
    }
    // This is why `served.example/team/wiki` had to answer 404: the older link `team` can start to forward paths, and
    // would then take this URL from another owner.
    let path = format!("/api/v1/links/{}", team_link["code"].as_str().unwrap());
    team.patch(&path, &json!({ "forward_path": true })).await;
    assert_eq!(visit(admin, "served.example", "team/wiki").await, "first/wiki");
    admin.try_create(&link(Some(GO), Some("wiki/new"), "go")).await.problem(409, "alias-taken");
    let renamed = admin.patch("/api/v1/links/own-name?domain=go.example", &json!({ "alias": "Team" })).await;
    renamed.problem(409, "alias-taken");
    assert_eq!(admin.try_create(&link(Some(GO), Some("jobs"), "go")).await.status, 200);
    admin.try_create(&json!({ "url": "https://www.go.example/x", "alias": "loop" })).await.problem(422, "link-loop");
}

#[tokio::test]
async fn each_host_has_the_links_of_its_domain_and_only_the_names_that_it_inherits_in_sqlite() {
    let node = TestNode::start().await;
    check_hosts(&node.client(), &node.visitor()).await;
}

#[tokio::test]
async fn each_host_has_the_links_of_its_domain_and_only_the_names_that_it_inherits_in_postgres() {
    let fleet = Fleet::small(2).await;
    check_hosts(&fleet.client(0), &fleet.client(1)).await;
}

#[tokio::test]
async fn a_host_belongs_to_one_domain_and_stays_once_that_has_a_link() {
    let node = TestNode::start().await;
    let admin = node.client();
    register(&admin, GO, &json!({})).await;
    register(&admin, SHOP, &json!({ "home_url": "https://www.shop.example/" })).await;
    assert_eq!(add_host(&admin, GO, WWW, None).await.status, 201);
    let again = add_host(&admin, GO, "WWW.go.example.", None).await;
    assert_eq!(again.status, 200);
    assert_eq!(again.json()["other_hosts"], json!([{ "host": WWW, "inherits_names": true, "ready": true }]));
    assert_eq!(register(&admin, GO, &json!({ "name": "Go" })).await["other_hosts"], again.json()["other_hosts"]);
    for (domain, host, choice, cause) in [
        (GO, WWW, Some(false), "decided when it is added"),
        (SHOP, WWW, None, "already"),
        (SHOP, GO, None, "already"),
        (SHOP, "www.shop.example", None, "in a circle"),
        (SHOP, "192.0.2.1", None, "use a name"),
    ] {
        assert!(add_host(&admin, domain, host, choice).await.problem(422, "invalid-field").contains(cause), "{host}");
    }
    add_host(&admin, WWW, "a.example", None).await.problem(404, "domain-not-found");
    admin.put(&path_of(WWW), &json!({})).await.problem(422, "invalid-field");
    admin.delete(&path_of(WWW)).await.problem(404, "domain-not-found");
    admin.put(&path_of(GO), &json!({ "home_url": "https://www.go.example/" })).await.problem(422, "invalid-field");
    for number in 0..10 {
        assert_eq!(add_host(&admin, SHOP, &format!("h{number}.example"), Some(false)).await.status, 201);
    }
    add_host(&admin, SHOP, "more.example", None).await.problem(409, "domain-change-refused");

    admin.create(&link(None, Some("sale"), "first")).await;
    admin.create(&link(Some(GO), Some("sale"), "go")).await;
    admin.delete(&format!("{}/other-hosts/{WWW}", path_of(GO))).await.problem(409, "domain-change-refused");
    assert_eq!(visit(&admin, WWW, "sale").await, "go");
    assert_eq!(admin.delete(&format!("{}/other-hosts/h0.example", path_of(SHOP))).await.status, 204);
    assert_eq!(
        [visit(&admin, "h0.example", "sale").await, visit(&admin, "h1.example", "sale").await],
        ["first", "404"]
    );
    assert_eq!(admin.delete(&path_of(SHOP)).await.status, 204);
    assert_eq!(visit(&admin, "h1.example", "sale").await, "first");
    assert_eq!(add_host(&admin, GO, "h1.example", Some(false)).await.status, 201);
    assert!(admin.get("/api/v1/audit").await.text().contains("go.example: h1.example (inherits no names)"));
}

#[tokio::test]
async fn an_unknown_path_is_passed_on_as_text_and_never_changes_the_site() {
    let node = TestNode::start_with(&[("links.unknown_url", "https://example.com/first/{path}")]).await;
    let admin = node.client();
    register(&admin, GO, &json!({ "unknown_url": "https://example.com/{path}" })).await;
    register(&admin, SHOP, &json!({ "unknown_url": "https://example.com/search?q={path}&from=shop" })).await;
    for (host, path, expected) in [
        (GO, "sale", "sale"),
        (GO, "a/b%20c/?utm_source=x&y", "a/b%20c/?utm_source=x&y"),
        (GO, "a\\@b.example", "a%5C@b.example"),
        (GO, "a/%2e%2e/b", "404"),
        (GO, "favicon.ico", "404"),
        (SHOP, "a&from=x+1?from=y&z=1", "search?q=a%26from%3Dx%2B1&from=shop&z=1"),
        ("other.example", "sale", "first/sale"),
    ] {
        assert_eq!(visit(&admin, host, path).await, expected, "{host}/{path}");
    }
}

#[tokio::test]
async fn yourls_finds_a_link_on_the_called_domain_after_a_hand_over_to_a_team_that_cannot_use_it() {
    let node = TestNode::start().await;
    let (admin, team) = (node.client(), node.client_of("heirs", &LINKS).await);
    register(&admin, GO, &json!({ "teams": [1] })).await;
    admin.create(&link(Some(GO), Some("sale"), "go")).await;
    for name in ["sale", "own"] {
        team.create(&link(None, Some(name), "first")).await;
    }
    assert_eq!(admin.put("/api/v1/links/sale/owner?domain=go.example", &json!({ "owner": "heirs" })).await.status, 200);
    let token = team.get("/api/v1/token").await.json()["token"].as_str().unwrap().to_owned();
    for (name, expected) in [("sale", "https://example.com/go"), ("own", "https://example.com/first")] {
        let call = async |action: &str| {
            let path = format!("/yourls-api.php?signature={token}&format=json&action={action}&shorturl={name}");
            node.visitor().get_with(&path, &[("host", GO)]).await.json()
        };
        assert_eq!(call("expand").await["longurl"], expected);
        assert_eq!(call("url-stats").await["link"]["url"], expected);
    }
}

#[tokio::test]
async fn a_circle_of_links_and_a_hidden_name_need_a_choice() {
    let node = TestNode::start().await;
    let admin = node.client();
    for (alias, url) in [("ping", "https://go.example/pong"), ("pong", "https://go.example/ping")] {
        admin.create(&json!({ "url": url, "alias": alias })).await;
    }
    let refused = admin.put(&path_of(GO), &json!({})).await.problem(409, "domain-change-refused");
    assert!(refused.contains("would lead to the link"), "{refused}");

    register(&admin, GO, &json!({ "inherits_names": false })).await;
    admin.create(&link(None, Some("sale"), "first")).await;
    admin.create(&link(Some(GO), Some("sale"), "go")).await;
    let refused = add_host(&admin, GO, WWW, None).await.problem(409, "domain-change-refused");
    assert!(refused.contains("would hide the name `sale`"), "{refused}");
    assert_eq!(add_host(&admin, GO, WWW, Some(false)).await.status, 201);
    assert_eq!(visit(&admin, WWW, "sale").await, "go");
}

#[tokio::test]
async fn a_fallback_host_cannot_become_a_domain_and_only_unknown_codes_pass_their_path() {
    let node = TestNode::start().await;
    let admin = node.client();
    register(&admin, GO, &json!({ "unknown_url": "https://old.example/{path}" })).await;
    let refused = admin.put(&path_of("old.example"), &json!({})).await.problem(422, "invalid-field");
    assert!(refused.contains("in a circle"), "{refused}");
    for field in ["home_url", "expired_url"] {
        let refused = admin.put(&path_of(GO), &json!({ field: "https://old.example/{path}" })).await;
        refused.problem(422, "invalid-field");
        assert_eq!(refused.json()["field"], field);
    }
}
