//! Further short domains: registering them, their links, and what visitors of each host get.

mod filters;
mod fleet;
pub(crate) mod hosts;
mod moving_in;
mod own_words;
mod pages;

use serde_json::json;

use crate::support::short_domains::{GO, LINKS, LOGO, SHOP, link, path_of, put_logo, register, visit};
use crate::support::{Client, TestNode};

/// What visitors of the first domain, `GO`, `SHOP` and an unregistered host get.
async fn everywhere(client: &Client, name: &str) -> Vec<String> {
    let mut answers = Vec::new();
    for host in ["127.0.0.1", GO, SHOP, "other.example"] {
        answers.push(visit(client, host, name).await);
    }
    answers
}

#[tokio::test]
async fn older_names_keep_their_links_on_a_new_domain_and_newer_ones_answer_only_on_their_own() {
    let node = TestNode::start().await;
    let admin = node.client();
    // Each pair covers both ways to store an alias: `old` decodes to a link key, and `old-name` needs the table
    // `aliases`.
    let (old, between, new) = (["old", "old-name"], ["mid", "mid-name"], ["new", "new-name"]);
    for name in old {
        admin.create(&link(None, Some(name), "old")).await;
    }
    assert_eq!(admin.put(&path_of(GO), &json!({})).await.status, 201);
    for name in between {
        admin.create(&link(None, Some(name), "first")).await;
    }
    register(&admin, SHOP, &json!({})).await;
    for (old, (between, new)) in old.into_iter().zip(between.into_iter().zip(new)) {
        admin.try_create(&link(Some(GO), Some(old), "go")).await.problem(409, "alias-taken");
        admin.try_create(&link(Some(SHOP), Some(between), "shop")).await.problem(409, "alias-taken");
        admin.create(&link(Some(GO), Some(between), "go")).await;
        admin.create(&link(Some(SHOP), Some(new), "shop")).await;
        let mut backdated = link(None, Some(new), "first");
        backdated["restore"] = json!({ "created_at": "2001-01-01T00:00:00Z" });
        admin.create(&backdated).await;
    }
    admin.patch("/api/v1/links/old", &json!({ "alias": "renamed" })).await;
    let generated = admin.create(&link(Some(GO), None, "generated")).await;
    let code = generated["code"].as_str().unwrap();
    assert_eq!((&generated["short_url"], &generated["domain"]), (&json!(format!("https://{GO}/{code}")), &json!(GO)));
    let check = async |admin: &Client| {
        for (names, expected) in [
            (&old[..], ["old"; 4]),
            (&between[..], ["first", "go", "first", "first"]),
            (&new[..], ["first", "404", "shop", "first"]),
            (&["renamed"][..], ["old", "404", "404", "old"]),
            (&[code][..], ["404", "generated", "404", "404"]),
        ] {
            for name in names {
                assert_eq!(everywhere(admin, name).await, expected, "{name}");
            }
        }
    };
    check(&admin).await;
    let node = node.restart().await;
    check(&node.client()).await;
}

#[tokio::test]
async fn the_api_finds_renames_reuses_and_reclaims_links_by_domain() {
    let node = TestNode::start().await;
    let (admin, team) = (node.client(), node.client_of("team", &LINKS).await);
    register(&admin, GO, &json!({})).await;
    let first = team.create(&link(None, Some("sale"), "first")).await;
    assert!(first.get("domain").is_none(), "{first}");
    let made = team.try_create(&link(Some("GO.example."), Some("sale"), "go")).await;
    assert_eq!(made.header("location"), "https://go.example/sale");
    let (made, on_go) = (made.json(), "/api/v1/links/sale?domain=go.example");
    assert_eq!(team.get(on_go).await.json(), made);
    assert_eq!(team.get(&format!("/api/v1/links/{}", made["drawn_code"].as_str().unwrap())).await.json(), made);
    assert_eq!(team.get("/api/v1/links/sale?domain=127.0.0.1").await.json(), first);
    for missing in ["/api/v1/links/other?domain=go.example", "/api/v1/links/sale?domain=other.example"] {
        team.get(missing).await.problem(404, "link-not-found");
    }
    assert_eq!(team.try_create(&link(Some(GO), Some("sale"), "go")).await.status, 200);

    assert_eq!(team.patch(on_go, &json!({ "alias": "offer" })).await.json()["short_url"], "https://go.example/offer");
    assert_eq!(everywhere(&team, "offer").await, ["404", "go", "404", "404"]);
    assert_eq!(team.delete(on_go).await.status, 204);
    assert_eq!(everywhere(&team, "sale").await, ["first", "410", "first", "first"]);
    admin.try_create(&link(Some(GO), Some("offer"), "foreign")).await.problem(409, "alias-taken");
    team.create(&link(Some(GO), Some("offer"), "again")).await;
    assert_eq!(visit(&team, GO, "sale").await, "again");

    let plain = [team.create(&link(None, None, "plain")).await, team.create(&link(Some(GO), None, "plain")).await];
    assert_ne!(plain[0]["code"], plain[1]["code"]);
    assert_eq!(team.create(&link(None, None, "plain")).await, plain[0]);
    assert_eq!(team.create(&link(Some(GO), None, "plain")).await, plain[1]);
    assert_eq!(team.create(&json!({ "url": plain[1]["short_url"] })).await, plain[1]);
    let shortened = team.get("/api/v1/shorten?domain=go.example&url=https://example.com/plain").await;
    assert_eq!(shortened.text(), plain[1]["short_url"]);
    for target in ["https://go.example/x", "http://GO.example./", "https://go.example"] {
        team.try_create(&json!({ "url": target, "alias": "loop" })).await.problem(422, "link-loop");
    }
    let report =
        node.visitor().post("/api/v1/links/sale/reports?domain=go.example", &json!({ "reason": "spam" })).await;
    assert_eq!(report.status, 204);
    assert_eq!(admin.get("/api/v1/reports").await.json()["reports"][0]["link"]["domain"], GO);
}

#[tokio::test]
async fn longer_paths_and_other_cases_belong_to_the_names_of_the_visitors_domain() {
    let node = TestNode::start_with(&[("links.ignore_case", "true")]).await;
    let (admin, other) = (node.client(), node.client_of("other", &LINKS).await);
    let forwarding = |domain, alias, target| {
        let mut body = link(domain, Some(alias), target);
        body["forward_path"] = json!(true);
        body
    };
    admin.create(&forwarding(None, "wiki", "old")).await;
    register(&admin, GO, &json!({})).await;
    admin.create(&forwarding(None, "team", "first")).await;
    for taken in ["wiki/start", "WIKI", "w\u{456}ki"] {
        other.try_create(&link(Some(GO), Some(taken), "other")).await.problem(409, "alias-taken");
    }
    other.create(&forwarding(Some(GO), "Team", "go")).await;
    admin.try_create(&link(Some(GO), Some("Team/x"), "admin")).await.problem(409, "alias-taken");
    admin.create(&link(Some(GO), Some("wiki/start"), "start")).await;
    for (path, on_first, on_go) in
        [("WIKI/a", "old/a", "old/a"), ("wiki/start", "old/start", "start"), ("TEAM/a", "first/a", "go/a")]
    {
        assert_eq!(everywhere(&admin, path).await[..2], [on_first, on_go], "{path}");
    }
}

#[tokio::test]
async fn the_host_counts_in_any_spelling_and_a_forwarded_one_only_from_a_trusted_proxy() {
    let node = TestNode::start().await;
    let registered = register(&node.client(), "B%C3%BCcher.example", &json!({ "scheme": "http", "port": 8080 })).await;
    assert_eq!(registered["url"], "http://xn--bcher-kva.example:8080");
    let made = node.client().try_create(&link(Some("bücher.example"), Some("sale"), "books")).await;
    assert_eq!(made.json()["short_url"], "http://bücher.example:8080/sale");
    assert_eq!(made.header("location"), "http://xn--bcher-kva.example:8080/sale");
    node.client().create(&link(None, Some("sale"), "first")).await;
    for host in ["xn--bcher-kva.example", "XN--bcher-KVA.example.:443", "xn--bcher-kva.example:", "bücher.example"] {
        assert_eq!(visit(&node.visitor(), host, "sale").await, "books", "{host}");
    }
    for host in ["a.xn--bcher-kva.example", "[::1]:80", ":", &"A".repeat(300)] {
        assert_eq!(visit(&node.visitor(), host, "sale").await, "first", "{host}");
    }
    let forwarded = [("x-forwarded-host", "xn--bcher-kva.example, inner.example")];
    assert_eq!(node.visitor().get_with("/sale", &forwarded).await.header("location"), "https://example.com/first");
    let node = node.restart_with(&[("http.trusted_proxies", "127.0.0.1/32")]).await;
    for _from_store_and_memory in 0..2 {
        assert_eq!(node.visitor().get_with("/sale", &forwarded).await.header("location"), "https://example.com/books");
    }
    let TestNode { node, dir, .. } = node;
    assert!(node.stop().await);
    let refused =
        crate::support::open(dir.path(), &[("http.public_url", "https://xn--bcher-kva.example")], false).await;
    assert!(refused.err().unwrap().to_string().contains("is a further short domain"));
}

#[tokio::test]
async fn only_its_teams_use_a_domain_and_a_closed_one_keeps_answering() {
    let node = TestNode::start_open().await;
    let (admin, ours, theirs) = (node.client(), node.client_of("a", &LINKS).await, node.client_of("b", &LINKS).await);
    let team = ours.create(&link(None, None, "first")).await["owner_id"].clone();
    register(&admin, GO, &json!({ "teams": [team] })).await;
    register(&admin, SHOP, &json!({})).await;
    let hosts = async |client: &Client| {
        let listed = client.get("/api/v1/short-domains").await.json();
        let domains = listed["domains"].as_array().unwrap().iter();
        domains.map(|it| (it["host"].as_str().unwrap().to_owned(), it.get("settings").is_some())).collect::<Vec<_>>()
    };
    assert_eq!(hosts(&ours).await, [(GO.to_owned(), false), (SHOP.to_owned(), false)]);
    assert_eq!(hosts(&theirs).await, [(SHOP.to_owned(), false)]);
    theirs.try_create(&link(Some(GO), None, "b")).await.problem(403, "forbidden");
    node.visitor().try_create(&link(Some(SHOP), None, "b")).await.problem(403, "forbidden");
    ours.try_create(&link(Some("typo.example"), None, "a")).await.problem(422, "invalid-field");
    admin.create(&link(Some(GO), None, "admin")).await;
    let (again, body) = ([("idempotency-key", "once")], link(Some(GO), Some("sale"), "a"));
    assert_eq!(ours.post_with("/api/v1/links", &again, &body).await.status, 201);

    assert_eq!(admin.put(&path_of(GO), &json!({ "closed": true })).await.status, 200);
    assert_eq!(hosts(&ours).await, [(SHOP.to_owned(), false)]);
    assert_eq!(hosts(&admin).await, [(GO.to_owned(), true), (SHOP.to_owned(), true)]);
    assert!(admin.try_create(&link(Some(GO), None, "x")).await.problem(422, "invalid-field").contains("closed"));
    assert_eq!(ours.post_with("/api/v1/links", &again, &body).await.status, 201);
    let sale = "/api/v1/links/sale?domain=go.example";
    ours.patch(sale, &json!({ "alias": "other" })).await.problem(422, "invalid-field");
    assert_eq!(ours.patch(sale, &json!({ "alias": "sale", "url": "https://example.com/changed" })).await.status, 200);
    assert_eq!(visit(&ours, GO, "sale").await, "changed");

    ours.delete(sale).await;
    assert!(admin.delete(&path_of(GO)).await.problem(409, "domain-change-refused").contains("close the domain"));
    admin.create(&link(None, Some("later"), "later")).await;
    assert_eq!(visit(&admin, SHOP, "later").await, "404");
    assert_eq!(admin.delete(&path_of(SHOP)).await.status, 204);
    admin.delete(&path_of(SHOP)).await.problem(404, "domain-not-found");
    assert_eq!(visit(&admin, SHOP, "later").await, "later");
    register(&admin, SHOP, &json!({})).await;
    assert_eq!(visit(&admin, SHOP, "later").await, "later", "it has answered there before this registration");
    assert!(admin.get("/api/v1/audit").await.text().contains("short-domain.remove"));
}

#[tokio::test]
async fn a_bad_host_setting_or_logo_is_refused_with_its_field() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    let admin = node.client();
    register(&admin, SHOP, &json!({ "unknown_url": "https://sho.rt/" })).await;
    for (host, settings, field) in [
        ("SHO.rt", json!({}), "host"),
        ("192.0.2.1", json!({}), "host"),
        ("go.example:8080", json!({}), "host"),
        ("%ff", json!({}), "host"),
        (GO, json!({ "port": 0 }), "port"),
        (GO, json!({ "scheme": "ftp" }), "scheme"),
        (GO, json!({ "name": "n".repeat(61) }), "name"),
        (GO, json!({ "teams": [0] }), "teams"),
        (GO, json!({ "teams": [1, 99] }), "teams"),
        (GO, json!({ "home_url": "mailto:shop@example.com" }), "home_url"),
        (GO, json!({ "home_url": format!("https://example.com/{}", "x".repeat(2048)) }), "home_url"),
        (GO, json!({ "unknown_url": "https://go.example/missing" }), "unknown_url"),
        (GO, json!({ "unknown_url": "https://sho.rt/missing" }), "unknown_url"),
        (GO, json!({ "unknown_url": "https://old.example/{path}?again={path}" }), "unknown_url"),
        (GO, json!({ "unknown_url": "https://{path}.old.example/" }), "unknown_url"),
        (SHOP, json!({ "inherits_names": false }), "inherits_names"),
        (GO, json!({ "expired_url": "https://shop.example/" }), "expired_url"),
    ] {
        let refused = admin.put(&path_of(host), &settings).await;
        refused.problem(422, "invalid-field");
        assert_eq!(refused.json()["field"], field, "{host} {settings}");
    }
    assert_eq!(admin.get("/api/v1/short-domains").await.json()["domains"].as_array().unwrap().len(), 1);
    put_logo(&admin, GO, LOGO).await.problem(404, "domain-not-found");
    put_logo(&admin, SHOP, "<html><svg></svg></html>").await.problem(422, "invalid-field");
    put_logo(&admin, SHOP, &format!("{LOGO}{}", " ".repeat(64 << 10))).await.problem(413, "body-too-large");
}

#[tokio::test]
async fn restored_links_keep_their_codes_on_a_further_domain_and_take_none_from_each_other() {
    let start = async || {
        let node = TestNode::start_with(&[("codes.key", "000102030405060708090a0b0c0d0e0f")]).await;
        register(&node.client(), GO, &json!({})).await;
        node
    };
    let (old, new) = (start().await, start().await);
    let mut links = Vec::new();
    for (number, domain) in [Some(GO), None, Some(GO), None].into_iter().enumerate() {
        links.push((domain, old.client().create(&link(domain, None, &number.to_string())).await));
    }
    // Restore in reverse order. In the original order, the new node would draw the same link keys anyway.
    for (domain, made) in links.iter().rev() {
        let restore = json!({ "drawn_code": made["drawn_code"] });
        new.client()
            .create(&json!({ "url": made["url"], "alias": made["code"], "domain": domain, "restore": restore }))
            .await;
    }
    new.client().create(&link(Some(GO), None, "new")).await;
    for (_, made) in &links {
        let code = made["code"].as_str().unwrap();
        assert_eq!(everywhere(&new.client(), code).await, everywhere(&old.client(), code).await, "{made}");
    }
}
