//! Links that treat visitors differently: passing on requests, rules, passwords, a start time, and the operator's
//! pages.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::support::fleet::{Fleet, FleetOptions};
use crate::support::{Browser, TestNode, countries, eventually};

const URL: &str = "https://example.com/secret";
const IPHONE: (&str, &str) = ("user-agent", "Mozilla/5.0 (iPhone; CPU iPhone OS 18_6 like Mac OS X) Mobile/15E148");

#[tokio::test]
async fn the_query_and_a_longer_path_are_passed_on_if_the_link_says_so() {
    let node = TestNode::start_open().await;
    let client = node.client();
    let url = "https://example.com/wiki/?ref=us#top";
    client.create(&json!({ "url": url, "alias": "w" })).await;
    assert_eq!(client.location("w?a=1").await, url);
    let hijack = node.visitor().try_create(&json!({ "url": URL, "alias": "w/login" })).await;
    assert!(hijack.problem(409, "alias-taken").contains("below another link"));
    client.get("/w/page").await.problem(404, "link-not-found");
    client.patch("/api/v1/links/w", &json!({ "forward_query": true, "forward_path": true })).await;
    client.create(&json!({ "url": "https://example.com/exact", "alias": "w/exact" })).await;
    for (path, target) in [
        ("w", "wiki/?ref=us#top"),
        ("w?a=%20&ref=them&a=2", "wiki/?ref=us&a=%20&a=2#top"),
        ("w/a%2Fb/c/d/e/f/?x", "wiki/a%2Fb/c/d/e/f/?ref=us&x#top"),
        ("w/C++", "wiki/C++?ref=us#top"),
        ("w/Rust_(language)", "wiki/Rust_(language)?ref=us#top"),
        ("w/exact", "exact"),
    ] {
        assert_eq!(client.location(path).await, format!("https://example.com/{target}"));
    }
    client.get("/w/%2e%2e/admin").await.problem(404, "link-not-found");
}

#[tokio::test]
async fn the_first_rule_that_matches_decides() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, countries::file(&[(81, "FR")])).unwrap();
    let database = ("clicks.country_database", file.path().to_str().unwrap());
    let node = TestNode::start_with(&[database, ("http.trusted_proxies", "127.0.0.1/32")]).await;
    let rules = json!([
        { "url": "https://a.example/over", "until": "2020-01-01T00:00:00.000Z" },
        { "url": "https://a.example/later", "from": "2999-01-01T00:00:00.000Z" },
        { "url": "https://a.example/ios-de", "devices": ["tv", "ios"], "languages": ["de"] },
        { "url": "https://a.example/phone", "devices": ["phone"], "from": "2020-01-01T00:00:00.000Z" },
        { "url": "https://a.example/brazil", "languages": ["pt-BR"] },
        { "url": "https://a.example/traditional", "languages": ["zh-Hant"] },
        { "url": "https://a.example/france", "countries": ["fr"] },
    ]);
    let link = node.client().create(&json!({ "url": "https://a.example/all", "alias": "app", "rules": rules })).await;
    assert_eq!(link["rules"], rules);
    for (headers, target) in [
        (vec![], "all"),
        (vec![IPHONE, ("accept-language", "de-AT,en;q=0.5")], "ios-de"),
        (vec![IPHONE, ("accept-language", "en,de;q=0.5")], "phone"),
        (vec![("accept-language", "pt-br")], "brazil"),
        (vec![("accept-language", "pt-PT")], "all"),
        (vec![("accept-language", "zh-Hant-TW")], "traditional"),
        (vec![("accept-language", "zh-Hans-CN")], "all"),
        (vec![("x-forwarded-for", "81.0.0.1")], "france"),
        (vec![("x-forwarded-for", "82.0.0.1")], "all"),
    ] {
        let answer = node.visitor().get_with("/app", &headers).await;
        assert_eq!(answer.header("location"), format!("https://a.example/{target}"), "{headers:?}");
    }
    node.client().patch("/api/v1/links/app", &json!({ "rules": null })).await;
    assert_eq!(node.visitor().get_with("/app", &[IPHONE]).await.header("location"), "https://a.example/all");
}

#[tokio::test]
async fn a_rule_that_can_not_work_is_refused() {
    let node = TestNode::start().await;
    for (rule, field) in [
        (json!({ "url": URL }), "rules[0]"),
        (json!({ "url": "javascript:1", "devices": ["ios"] }), "rules[0].url"),
        (json!({ "url": URL, "devices": ["toaster"] }), "rules[0].devices"),
        (json!({ "url": URL, "languages": ["German"] }), "rules[0].languages"),
        (json!({ "url": URL, "countries": ["DE"] }), "rules[0].countries"),
    ] {
        let refused = node.client().try_create(&json!({ "url": URL, "rules": [rule] })).await;
        refused.problem(422, "invalid-field");
        assert_eq!(refused.json()["field"], field);
    }
}

#[tokio::test]
async fn without_its_password_a_link_reveals_nothing_and_uses_no_visit() {
    let node = TestNode::start_with(&[("http.redirect_status", "307")]).await;
    let body = json!({ "url": URL, "alias": "s", "password": "sésame", "max_visits": 2, "forward_path": true });
    let link = node.client().create(&body).await;
    assert_eq!((&link["has_password"], &link["password_hash"]), (&json!(true), &Value::Null));
    let visitor = node.visitor();
    let browser = Browser::new(&visitor);
    for path in ["/s", "/s+", "/s.", "/s/x", "/s?continue=1"] {
        visitor.get(path).await.problem(401, "password-needed");
        visitor.get_with(path, &[("x-link-password", "wrong")]).await.problem(401, "password-wrong");
        for answer in
            [visitor.head(path).await, browser.open(path).await, browser.send(path, &[], &[("password", "")]).await]
        {
            assert!(answer.status == 401 && !format!("{answer:?}").contains("secret"), "{answer:?}");
        }
    }
    let by_header = visitor.get_with("/s", &[("x-link-password", "sésame")]).await;
    assert_eq!((by_header.header("location"), by_header.header("cache-control")), (URL, "no-store"));
    let by_form = browser.send("/s", &[], &[("password", "sésame")]).await;
    assert_eq!((by_form.status.as_u16(), by_form.header("location")), (303, URL));
    visitor.get_with("/s", &[("x-link-password", "sésame")]).await.problem(410, "link-used-up");
}

#[tokio::test]
async fn a_new_password_applies_on_all_nodes_and_only_its_hash_is_stored() {
    let fleet = Fleet::small(2).await;
    let (one, other) = (fleet.client(0), fleet.client(1));
    one.create(&json!({ "url": URL, "alias": "s" })).await;
    other.location("s").await;
    for (password, status) in [(Some("sesame"), 401), (None, 302)] {
        one.patch("/api/v1/links/s", &json!({ "password": password })).await;
        eventually("the other node follows", || async { other.get("/s").await.status == status }).await;
        let stored = fleet.primary.execute_on("stint", "SELECT options FROM links");
        assert!(stored.contains("$argon2id$") == password.is_some() && !stored.contains("sesame"), "{stored}");
    }
}

#[tokio::test]
async fn guessing_passwords_is_limited_and_expensive_hashes_are_refused() {
    let node = TestNode::start_with(&[("auth.anonymous_create", "true"), ("http.limits.guess", "2/1h")]).await;
    node.client().create(&json!({ "url": URL, "alias": "s", "password": "right" })).await;
    for (password, status) in [("a", 401), ("right", 302), ("b", 401), ("c", 429), ("right", 429)] {
        assert_eq!(node.visitor().get_with("/s", &[("x-link-password", password)]).await.status, status);
    }
    let path = "/api/v1/links?password_hashes=true";
    assert!(!node.client_of("admin", &["links:read"]).await.get(path).await.text().contains("argon"));
    let hash =
        node.client().get(path).await.json()["links"][0]["password_hash"].as_str().unwrap().replace("t=2", "t=999");
    let restore = json!({ "url": URL, "restore": { "password_hash": hash } });
    node.visitor().try_create(&restore).await.problem(422, "invalid-field");
}

#[tokio::test]
async fn a_link_works_from_its_start_and_has_a_qr_code_before() {
    let node = TestNode::start().await;
    let client = node.client();
    client.create(&json!({ "url": URL, "alias": "s", "valid_from": "2999-01-31T00:00:00Z" })).await;
    for path in ["/s", "/s+"] {
        assert!(client.get(path).await.problem(404, "link-not-active").contains("31 January 2999"));
    }
    assert_eq!(client.get("/api/v1/links/s/qr").await.status, 200);
    client
        .patch("/api/v1/links/s", &json!({ "expires_at": "2998-01-01T00:00:00Z" }))
        .await
        .problem(422, "invalid-field");
    let start = Timestamp::now() + SignedDuration::from_secs(1);
    client.patch("/api/v1/links/s", &json!({ "valid_from": start.to_string() })).await;
    eventually("the link starts", || async { client.get("/s").await.status == 302 }).await;
    assert!(Timestamp::now().as_millisecond() >= start.as_millisecond());
}

#[tokio::test]
async fn the_operator_sets_where_the_front_page_and_dead_links_lead() {
    let node = TestNode::start_with(&[
        ("links.home_url", "https://a.example/home"),
        ("links.unknown_url", "https://a.example/unknown"),
        ("links.expired_url", "https://a.example/expired"),
        ("http.limits.guess", "3/1h"),
    ])
    .await;
    let expired = json!({ "url": URL, "alias": "old", "expires_at": "2020-01-01T00:00:00Z", "restore": {} });
    node.client().create(&expired).await;
    for (path, target) in [("", "home"), ("nothing", "unknown"), ("no/thing", "unknown"), ("old", "expired")] {
        assert_eq!(node.visitor().location(path).await, format!("https://a.example/{target}"));
    }
    assert_eq!(Browser::signed_in(&node.client(), &node.key).await.open("/").await.status, 200);
    node.client().get("/api/v1/links/nothing").await.problem(404, "link-not-found");
    node.visitor().get_with("/nothing", &[("accept", "application/json")]).await.problem(404, "link-not-found");
    node.visitor().get("/nothing").await.problem(429, "rate-limited");
}

#[tokio::test]
async fn inexact_names_redirect_without_the_primary_but_never_by_guessing() {
    let mut fleet =
        Fleet::without_nodes(FleetOptions { source: "postgres", replicas: 1, nodes: 0, synchronous: true }).await;
    fleet.nodes.push(fleet.serve(1, &[("STINT_IDS__SOURCE", "postgres"), ("STINT_LINKS__IGNORE_CASE", "true")]).await);
    fleet.all_ready().await;
    let client = fleet.client(0);
    client.create(&json!({ "url": URL, "alias": "shop", "forward_path": true })).await;
    fleet.primary.crash();
    eventually("the replica answers", || async {
        client.get("/SHOP/a/b").await.header("location") == format!("{URL}/a/b")
    })
    .await;
    client.get("/other/a").await.problem(503, "unavailable");
    fleet.replicas[0].crash();
    client.get("/shop/may-be-an-alias").await.problem(503, "unavailable");
}
