//! Working together through the API: stale saves, the history and the bin.

mod hand_over;
mod pages;

use axum::body::Body;
use axum::http::Method;
use serde_json::{Value, json};

use crate::support::fleet::{Fleet, followed};
use crate::support::{Client, Response, TestNode, eventually};

const LINKS: [&str; 2] = ["links:read", "links:write"];

/// A new API key with this name, which can read and write the links of this team.
async fn key_of(admin: &Client, team: &str, name: &str) -> String {
    let created = admin.post("/api/v1/keys", &json!({ "name": name, "owner": team, "scopes": LINKS })).await;
    created.json()["key"].as_str().unwrap().to_owned()
}

fn path(name: &str, rest: &str) -> String {
    format!("/api/v1/links/{}{rest}", name.replace('/', "%2F"))
}

async fn if_match(client: &Client, method: Method, path: &str, tag: &str, body: &Value) -> Response {
    let headers = [("content-type", "application/json"), ("if-match", tag)];
    client.send(client.request(method, path, &headers, Body::from(body.to_string()))).await
}

async fn post(client: &Client, name: &str, action: &str) -> Response {
    client.send(client.request(Method::POST, &path(name, action), &[], Body::empty())).await
}

/// The version and action of each entry of a link's history.
async fn outline(client: &Client, name: &str) -> Value {
    let history = client.get(&path(name, "/history")).await.json();
    history["entries"].as_array().unwrap().iter().map(|entry| json!([entry["version"], entry["action"]])).collect()
}

#[tokio::test]
async fn a_stale_request_is_refused_and_the_history_says_who_changed_what() {
    let node = TestNode::start().await;
    let admin = node.client();
    let first = admin.with_key(Some(&key_of(&admin, "shop", "first editor").await));
    let second = admin.with_key(Some(&key_of(&admin, "shop", "second editor").await));
    let (sale, title) = (path("sale", ""), json!({ "title": "Sale" }));
    let created = first.try_create(&json!({ "url": "https://example.com/1", "alias": "sale", "max_visits": 9 })).await;
    first.location("sale").await;
    assert_eq!([created.header("etag"), first.get(&sale).await.header("etag")], ["\"1\""; 2]);

    let change = json!({ "url": "https://example.com/2", "tags": ["b", "a"], "password": "sesame", "alias": "offer" });
    assert_eq!(if_match(&first, Method::PATCH, &sale, "\"1\"", &change).await.header("etag"), "\"2\"");
    for (method, path, body) in [
        (Method::PATCH, &sale, &title),
        (Method::PATCH, &sale, &json!({ "alias": "never-given" })),
        (Method::DELETE, &sale, &title),
        (Method::POST, &path("sale", "/bin"), &title),
    ] {
        let detail = if_match(&second, method, path, "\"1\"", body).await.problem(412, "link-changed");
        assert!(detail.contains("version 2: first editor changed `alias`, `url`, `tags`, `password`"), "{detail}");
    }
    second.get("/never-given").await.problem(404, "link-not-found");
    let writer = admin.of_owner("shop", &["links:write"]).await;
    let detail = if_match(&writer, Method::PATCH, &sale, "\"1\"", &title).await.problem(412, "link-changed");
    assert!(!detail.contains("editor"), "{detail}");
    assert_eq!(if_match(&second, Method::PATCH, &sale, "\"7\", W/\"2\"", &title).await.status, 200);
    assert_eq!(if_match(&second, Method::PATCH, &sale, "*", &title).await.header("etag"), "\"4\"");

    assert_eq!(outline(&second, "offer").await, json!([[3, "changed"], [2, "changed"], [1, "created"]]));
    let history = second.get(&path("sale", "/history")).await;
    assert!(!history.text().contains("sesame") && !history.text().contains("argon2"), "{}", history.text());
    let entries = history.json()["entries"].clone();
    assert_eq!((&entries[1]["by"]["name"], &entries[2]["at"]), (&json!("first editor"), &created.json()["created_at"]));
    let expected = json!([
        { "field": "alias", "old": "sale", "new": "offer" },
        { "field": "url", "old": "https://example.com/1", "new": "https://example.com/2" },
        { "field": "tags", "old": [], "new": ["a", "b"] },
        { "field": "password", "old": null, "new": "set" },
    ]);
    assert_eq!(entries[1]["changes"], expected);
    admin.of_owner("other", &LINKS).await.get(&path("sale", "/history")).await.problem(403, "forbidden");
    assert_eq!(if_match(&second, Method::DELETE, &sale, "\"4\"", &title).await.status, 204);
    second.get(&path("sale", "/history")).await.problem(410, "link-deleted");
}

#[tokio::test]
async fn a_link_in_the_bin_is_restored_with_everything_unless_it_was_erased() {
    let node = TestNode::start().await;
    let (admin, shop) = (node.client(), node.client_of("shop", &LINKS).await);
    shop.create(&json!({ "url": "https://example.com/", "alias": "old", "title": "Menu", "max_visits": 3 })).await;
    shop.location("old").await;
    let before = shop.patch(&path("old", ""), &json!({ "alias": "menu", "password": "sesame" })).await.json();
    post(&shop, "menu", "/restore").await.problem(409, "not-in-bin");
    assert_eq!(post(&shop, "menu", "/bin").await.status, 204);
    shop.get("/old").await.problem(410, "link-deleted");
    post(&shop, "menu", "/bin").await.problem(410, "link-deleted");

    shop.create(&json!({ "url": "https://example.com/x", "alias": "other" })).await;
    post(&shop, "other", "/bin").await;
    let page = shop.get("/api/v1/bin?limit=1").await.json();
    let rest = shop.get(&format!("/api/v1/bin?cursor={}", page["next_cursor"].as_str().unwrap())).await.json();
    let entry = &rest["entries"][0];
    assert_eq!(
        [&page["entries"][0]["link"]["code"], &entry["link"]["title"], &entry["deleted_by"]],
        ["other", "Menu", "test"]
    );
    assert!(entry["can_restore"] == true && rest["next_cursor"].is_null(), "{rest}");
    shop.get("/api/v1/bin?cursor=x").await.problem(400, "invalid-query");
    shop.get("/api/v1/bin?owner=all").await.problem(403, "forbidden");
    let stranger = admin.of_owner("other", &LINKS).await;
    assert_eq!(stranger.get("/api/v1/bin").await.json()["entries"], json!([]));
    post(&stranger, "menu", "/restore").await.problem(403, "forbidden");

    let blind = post(&admin.of_owner("shop", &["links:write"]).await, "old", "/restore").await.json();
    assert_eq!((&blind["url"], &blind["title"]), (&json!(""), &Value::Null));
    let mut after = shop.get(&path("menu", "")).await.json();
    after["version"] = before["version"].clone();
    assert_eq!(after, before);
    assert_eq!(shop.get_with("/old", &[("x-link-password", "sesame")]).await.status, 302);

    assert_eq!(shop.delete(&path("other", "")).await.status, 204);
    post(&shop, "other", "/restore").await.problem(410, "link-deleted");
    post(&shop, "menu", "/bin").await;
    let again = json!({ "url": "https://example.com/new", "alias": "menu" });
    let refused = shop.try_create(&again).await;
    assert!(refused.status == 409 && refused.text().contains("in your team's bin"), "{refused:?}");
    assert_eq!(shop.delete(&path("menu", "")).await.status, 204);
    assert_eq!(shop.create(&again).await["title"], Value::Null);
    assert_eq!(outline(&shop, "menu").await, json!([[7, "reclaimed"], [1, "created"]]));
    assert_eq!(admin.get("/api/v1/bin?owner=all").await.json()["entries"], json!([]));
}

#[tokio::test]
async fn the_bin_undoes_nothing_that_an_operator_did_against_abuse() {
    let node = TestNode::start().await;
    let (admin, shop) = (node.client(), node.client_of("shop", &LINKS).await);
    for name in ["removed", "illegal", "hidden", "harmful"] {
        shop.create(&json!({ "url": format!("https://{name}.example/"), "alias": name })).await;
    }
    admin.patch(&path("illegal", ""), &json!({ "disabled": { "status": 451 } })).await;
    for (client, name) in [(&admin, "removed"), (&shop, "illegal"), (&shop, "hidden"), (&admin, "hidden")] {
        assert_eq!(post(client, name, "/bin").await.status, 204, "{name}");
    }
    for name in ["removed", "illegal", "hidden"] {
        assert!(post(&shop, name, "/restore").await.problem(403, "forbidden").contains("only an operator"));
        shop.try_create(&json!({ "url": "https://example.com/", "alias": name })).await.problem(409, "alias-taken");
    }
    shop.delete(&path("hidden", "")).await;
    shop.try_create(&json!({ "url": "https://example.com/", "alias": "hidden" })).await.problem(409, "alias-taken");
    assert_eq!(post(&admin, "illegal", "/restore").await.json()["disabled"]["status"], 451);
    assert_eq!(admin.get("/api/v1/audit").await.json()["entries"][0]["action"], "link.restore");

    post(&shop, "harmful", "/bin").await;
    admin.put("/api/v1/domains/harmful.example", &json!({ "action": "block" })).await;
    post(&shop, "harmful", "/restore").await.problem(422, "target-refused");
}

#[tokio::test]
async fn on_two_nodes_only_one_of_two_saves_wins_and_the_other_node_follows_every_edit() {
    let fleet = Fleet::small(2).await;
    let key = key_of(&fleet.client(0), "shop", "editor").await;
    let [one, two] = [0, 1].map(|node| fleet.client(node).with_key(Some(&key)));
    one.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let sale = path("sale", "");
    for version in 1..=10 {
        let tag = format!("\"{version}\"");
        let [first, second] = [1, 2].map(|node| json!({ "url": format!("https://example.com/{version}/{node}") }));
        let answers = tokio::join!(
            if_match(&one, Method::PATCH, &sale, &tag, &first),
            if_match(&two, Method::PATCH, &sale, &tag, &second)
        );
        let (won, lost) = if answers.0.status == 200 { answers } else { (answers.1, answers.0) };
        assert!(lost.problem(412, "link-changed").contains("editor changed `url`"));
        assert_eq!(two.get(&sale).await.json()["url"], won.json()["url"]);
    }
    let target = two.get(&sale).await.json()["url"].clone();
    post(&one, "sale", "/bin").await;
    eventually("the link is gone", || async { followed(&two, "sale").await.starts_with("410") }).await;
    post(&one, "sale", "/restore").await;
    eventually("the link is back", || async { target == followed(&two, "sale").await }).await;

    // The statements of a node that knows neither the history nor the bin.
    let sql = |statement: &str| fleet.primary.execute_on("stint", statement);
    let kept = || sql("SELECT (SELECT count(*) FROM link_history) + (SELECT count(*) FROM link_bin)").trim().to_owned();
    sql("UPDATE links SET version = version + 2, url = 'https://example.com/older'");
    assert_eq!(outline(&one, "sale").await[0], json!([15, "unrecorded"]));
    sql("UPDATE links SET version = version + 1, url = NULL");
    assert_eq!(kept(), "0");
    one.create(&json!({ "url": "https://example.com/", "alias": "menu" })).await;
    post(&one, "menu", "/bin").await;
    assert_eq!(kept(), "2");
    sql("UPDATE links SET version = version + 1, url = NULL, naming = NULL");
    assert_eq!(kept(), "0");

    // A node empties the bin when it starts, and then every hour.
    one.create(&json!({ "url": "https://example.com/", "alias": "past" })).await;
    post(&one, "past", "/bin").await;
    sql("UPDATE link_bin SET deleted_at = deleted_at - 30 * 86400000::bigint");
    post(&one, "past", "/restore").await.problem(410, "link-deleted");
    let _third = fleet.serve(3, &[("STINT_IDS__SOURCE", "postgres")]).await;
    eventually("the bin is emptied", || async { kept() == "0" }).await;
}
