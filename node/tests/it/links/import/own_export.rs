//! Moving links to another deployment: an import of an export creates the same links again.

use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::support::{Browser, TestNode, eventually, in_parallel, run};

const CODE_KEYS: [&str; 2] = ["000102030405060708090a0b0c0d0e0f", "0f0e0d0c0b0a09080706050403020100"];

async fn start(code_key: &str) -> TestNode {
    TestNode::start_with(&[("codes.key", code_key), ("auth.anonymous_create", "true")]).await
}

/// Runs a command against the node with the admin key, and returns its output.
async fn command(node: &TestNode, arguments: &[&str]) -> String {
    let server = format!("http://{}", node.node.address);
    let output = run(arguments, &[("STINT_SERVER", &server), ("STINT_KEY", &node.key)]).await;
    let said = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text)).concat();
    assert!(output.status.success(), "{said}");
    said
}

async fn move_links(old: &TestNode, new: &TestNode, file: &Path) -> String {
    let file = file.to_str().unwrap();
    command(old, &["links", "export", "--output", file]).await;
    command(new, &["links", "import", file]).await
}

/// What a visitor receives, and what the API shows, except for data that depends on the deployment.
async fn seen(node: &TestNode, code: &str) -> (u16, String, Value) {
    let visited = node.visitor().head(&format!("/{code}")).await;
    let mut shown = node.client().get(&format!("/api/v1/links/{code}")).await.json();
    for own in ["short_url", "version", "request_id"] {
        shown.as_object_mut().unwrap().remove(own);
    }
    (visited.status.as_u16(), visited.header("location").to_owned(), shown)
}

#[tokio::test]
async fn moved_links_keep_their_fields_visits_and_expiry() {
    let old = start(CODE_KEYS[0]).await;
    let soon = Timestamp::now() + SignedDuration::from_secs(4);
    let bodies = [
        json!({ "url": "https://example.com/once", "alias": "once", "max_visits": 1, "title": "Once", "tags": ["a"] }),
        json!({ "url": "https://example.com/some", "alias": "some-of-its-visits", "max_visits": 5 }),
        json!({ "url": "https://example.com/drawn", "max_visits": 2 }),
        json!({ "url": "https://example.com/brief", "alias": "brief", "expires_at": soon.to_string() }),
        json!({ "url": "https://example.com/brief-and-drawn", "expires_at": soon.to_string() }),
        json!({ "url": "https://example.com/gone", "alias": "gone" }),
        json!({ "url": "https://example.com/gone", "alias": "gone-with-its-long-name" }),
        json!({ "url": "https://example.com/gone" }),
        json!({ "url": "https://example.com/plain" }),
    ];
    let mut codes = Vec::new();
    for body in &bodies {
        codes.push(old.client().create(body).await["code"].as_str().unwrap().to_owned());
    }
    for code in [&codes[0], &codes[1], &codes[1], &codes[2], &codes[2]] {
        old.visitor().location(code).await;
    }
    for code in &codes[5..8] {
        assert_eq!(old.client().delete(&format!("/api/v1/links/{code}")).await.status, 204);
    }
    eventually("the expiry", || async { old.visitor().get("/brief").await.status == 410 }).await;
    let statuses = [410, 200, 410, 410, 410, 410, 410, 410, 302];
    for code_key in CODE_KEYS {
        let new = start(code_key).await;
        let said = move_links(&old, &new, &old.dir.path().join(format!("{code_key}.ndjson"))).await;
        assert!(said.contains("9 created, 0 reused, 0 refused"), "{said}");
        for (code, status) in codes.iter().zip(statuses) {
            let before = seen(&old, code).await;
            assert_eq!(before.0, status, "{before:?}");
            assert_eq!(seen(&new, code).await, before, "{code}");
            let again = json!({ "url": "https://example.com/again", "alias": code });
            new.client().post("/api/v1/links", &again).await.problem(409, "alias-taken");
        }
        for _ in 0..3 {
            new.visitor().location("some-of-its-visits").await;
        }
        new.visitor().get("/some-of-its-visits").await.problem(410, "link-used-up");
        new.visitor().get("/gone").await.problem(410, "link-deleted");
    }
}

#[tokio::test]
async fn after_an_import_all_old_codes_work_and_none_is_generated_again() {
    let old = start(CODE_KEYS[0]).await;
    let create = |number: u32| {
        let client = old.client();
        async move {
            let mut body = json!({ "url": format!("https://example.com/{number}"), "reuse": false });
            if number.is_multiple_of(3) {
                body["alias"] = format!("a-name-that-is-no-code-{number}").into();
            }
            client.create(&body).await["code"].as_str().unwrap().to_owned()
        }
    };
    let codes = in_parallel(32, 0..1500, create).await;
    let new = start(CODE_KEYS[0]).await;
    let said = move_links(&old, &new, &old.dir.path().join("links.ndjson")).await;
    assert!(said.contains("1500 created, 0 reused, 0 refused"), "{said}");
    in_parallel(32, 0..100, |number: u32| {
        let client = new.client();
        async move { client.create(&json!({ "url": format!("https://example.org/{number}") })).await }
    })
    .await;
    in_parallel(32, codes.iter().zip(0..), |(code, number)| {
        let visitor = new.visitor();
        async move { assert_eq!(visitor.location(code).await, format!("https://example.com/{number}")) }
    })
    .await;
}

#[tokio::test]
async fn links_imported_with_new_codes_keep_their_remaining_visits() {
    let (old, new) = (start(CODE_KEYS[0]).await, start(CODE_KEYS[1]).await);
    for (alias, max_visits) in [("once", 1), ("thrice", 3), ("gone", 7)] {
        old.client().create(&json!({ "url": "https://example.com/", "alias": alias, "max_visits": max_visits })).await;
        old.visitor().location(alias).await;
    }
    old.client().delete("/api/v1/links/gone").await;
    let (file, results) = (old.dir.path().join("links.ndjson"), old.dir.path().join("results.ndjson"));
    let [file, results] = [&file, &results].map(|path| path.to_str().unwrap());
    command(&old, &["links", "export", "--output", file]).await;
    let said = command(&new, &["links", "import", file, "--new-codes", "--results", results]).await;
    assert!(said.contains("2 created, 0 reused, 0 refused"), "{said}");
    let listed = new.client().get("/api/v1/links").await.json();
    let mut left: Vec<_> = listed["links"].as_array().unwrap().iter().collect();
    left.sort_by_key(|link| link["max_visits"].as_i64());
    new.visitor().get(&format!("/{}", left[0]["code"].as_str().unwrap())).await.problem(410, "link-used-up");
    assert_eq!((&left[1]["max_visits"], &left[1]["visits"]), (&json!(3), &json!(1)));
}

#[tokio::test]
async fn moved_links_keep_their_passwords_rules_and_former_names() {
    let (old, new) = (start(CODE_KEYS[0]).await, start(CODE_KEYS[1]).await);
    let rules = json!([{ "url": "https://example.com/de", "languages": ["de"] }]);
    let body = json!({ "url": "bit.ly/x", "password": "sesame", "rules": rules, "forward_path": true });
    old.client().put("/api/v1/domains/bit.ly", &json!({ "action": "allow" })).await;
    let link = old.client().create(&body).await;
    let names = [link["code"].as_str().unwrap(), "second-name", "third"];
    old.client().create(&json!({ "url": "example.com", "alias": "gone" })).await;
    for (from, to) in [(names[0], names[1]), (names[1], names[2]), ("gone", "gone-too")] {
        old.client().patch(&format!("/api/v1/links/{from}"), &json!({ "alias": to })).await;
    }
    old.client().delete("/api/v1/links/gone").await;
    let said = move_links(&old, &new, &old.dir.path().join("links.ndjson")).await;
    assert!(said.contains("2 created, 0 reused, 0 refused"), "{said}");
    for path in names.map(|name| format!("/{name}/x")) {
        new.visitor().get(&path).await.problem(401, "password-needed");
        let answer = new.visitor().get_with(&path, &[("x-link-password", "sesame"), ("accept-language", "de")]).await;
        assert_eq!(answer.header("location"), "https://example.com/de/x");
    }
    let planted = json!({ "url": "example.com", "alias": "thief", "restore": { "former_codes": ["third"] } });
    new.visitor().try_create(&planted).await.problem(403, "forbidden");
    for path in ["/gone", "/gone-too"] {
        new.visitor().get(path).await.problem(410, "link-deleted");
    }
}

#[tokio::test]
async fn a_table_keeps_slashes_in_names_and_never_opens_a_protected_link() {
    let (old, new) = (start(CODE_KEYS[0]).await, start(CODE_KEYS[1]).await);
    old.client().create(&json!({ "url": "example.com", "alias": "2023/review" })).await;
    old.client().create(&json!({ "url": "example.com", "alias": "locked", "password": "sesame" })).await;
    let file = old.dir.path().join("links.csv");
    std::fs::write(&file, Browser::signed_in(&old.client(), &old.key).await.open("/ui/links.csv").await.body).unwrap();
    let server = [("STINT_SERVER", new.node.public_url.as_str()), ("STINT_KEY", &new.key)];
    let output = run(&["links", "import", file.to_str().unwrap()], &server).await;
    assert!(format!("{output:?}").contains("would lose its password"), "{output:?}");
    new.visitor().location("2023/review").await;
    new.visitor().get("/locked").await.problem(404, "link-not-found");
}
