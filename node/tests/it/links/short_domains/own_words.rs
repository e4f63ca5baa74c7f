//! `docs`, `admin`, `health` and `login` as names on a further domain.

use axum::body::Body;
use axum::http::Method;
use serde_json::json;

use crate::support::TestNode;
use crate::support::short_domains::{GO, LINKS, SHOP, link, register, visit};

const WORDS: [&str; 4] = ["docs", "admin", "health", "login"];

#[tokio::test]
async fn an_operator_gives_out_the_words_on_one_domain_and_elsewhere_they_answer_as_before() {
    let node = TestNode::start().await;
    let (admin, team) = (node.client(), node.client_of("team", &LINKS).await);
    for host in [GO, SHOP] {
        register(&admin, host, &json!({ "expired_url": "https://example.com/expired" })).await;
    }
    team.create(&link(Some(GO), Some("ours"), "ours")).await;
    let ours = "/api/v1/links/ours?domain=go.example";
    for word in WORDS {
        let before = visit(&admin, GO, word).await;
        team.try_create(&link(Some(GO), Some(word), word)).await.problem(422, "alias-reserved");
        team.patch(ours, &json!({ "alias": word })).await.problem(422, "alias-reserved");
        admin.try_create(&link(None, Some(word), word)).await.problem(422, "alias-reserved");
        assert_eq!(visit(&admin, GO, word).await, before);
        admin.create(&link(Some(GO), Some(word), word)).await;
        for path in [word.to_owned(), format!("{word}/"), format!("{word}.")] {
            assert_eq!(visit(&admin, GO, &path).await, word, "{path}");
        }
        assert_eq!(visit(&admin, SHOP, word).await, before, "{word}");
    }
    for name in ["api", "ui/x", "static", "metrics", "l\u{43e}gin", "docs/", "_docs"] {
        assert_eq!(admin.try_create(&link(Some(GO), Some(name), "x")).await.status, 422, "{name}");
    }
    for restore in [json!({ "former_codes": ["docs/old"] }), json!({ "drawn_code": "Docs" })] {
        let body = json!({ "url": "https://example.com/", "alias": "new", "domain": GO, "restore": restore });
        assert_eq!(team.try_create(&body).await.status, 422, "{restore}");
    }
    assert_eq!(visit(&admin, GO, "docs/problems/link-not-found").await, "200");
    assert_eq!(admin.get("/health").await.status, 200);

    assert_eq!(
        admin.patch(ours, &json!({ "alias": "docs/team" })).await.status,
        409,
        "it is below another team's link"
    );
    admin.patch("/api/v1/links/docs?domain=go.example", &json!({ "forward_path": true })).await;
    admin.patch("/api/v1/links/health?domain=go.example", &json!({ "max_visits": 1 })).await;
    admin.patch("/api/v1/links/login?domain=go.example", &json!({ "password": "sesame" })).await;
    admin.delete("/api/v1/links/admin?domain=go.example").await;
    let node = node.restart().await;
    let visitor = node.visitor();
    for (path, expected) in [
        ("docs/problems/x", "docs/problems/x"),
        ("health?continue=1", "health"),
        ("health?continue=1", "expired"),
        ("admin", "410"),
        ("login", "401"),
    ] {
        assert_eq!(visit(&visitor, GO, path).await, expected, "{path}");
    }
    let form = [("host", GO), ("origin", "https://go.example"), ("content-type", "application/x-www-form-urlencoded")];
    let unlocked = visitor.send(visitor.request(Method::POST, "/login", &form, Body::from("password=sesame"))).await;
    assert_eq!(unlocked.header("location"), "https://example.com/login");
}

#[tokio::test]
async fn an_operator_restores_and_renames_links_of_other_teams_to_these_words() {
    let node = TestNode::start().await;
    let (admin, team) = (node.client(), node.client_of("team", &LINKS).await);
    register(&admin, GO, &json!({})).await;
    let mut restored = link(Some(GO), Some("docs"), "manual");
    restored["restore"] = json!({ "former_codes": ["health"], "team": "team" });
    assert_eq!(admin.post("/api/v1/links/bulk", &json!([restored])).await.status, 200);
    team.create(&link(Some(GO), Some("ours"), "ours")).await;
    assert_eq!(admin.patch("/api/v1/links/ours?domain=go.example", &json!({ "alias": "login" })).await.status, 200);
    let change = json!({ "alias": "login", "url": "https://example.com/changed" });
    assert_eq!(team.patch("/api/v1/links/login?domain=go.example", &change).await.status, 200);
    for (name, expected) in [("docs", "manual"), ("health", "manual"), ("login", "changed")] {
        assert_eq!(visit(&admin, GO, name).await, expected, "{name}");
    }
}
