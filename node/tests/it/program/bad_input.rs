//! Bad input is refused with a problem that says what to change. It never causes a server error or a panic.

use axum::body::Body;
use axum::http::Method;
use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::{Browser, Client, Response, TestNode};

async fn post_raw(client: &Client, content_type: Option<&str>, body: impl Into<Body>) -> Response {
    let headers: Vec<_> = content_type.map(|value| ("content-type", value)).into_iter().collect();
    client.send(client.request(Method::POST, "/api/v1/links", &headers, body.into())).await
}

#[tokio::test]
async fn urls_that_can_not_be_targets_are_refused() {
    let node = TestNode::start().await;
    let long = format!("https://example.com/{}", "x".repeat(70_000));
    for (url, hint) in [
        ("", "give the URL"),
        (&*long, "65536"),
        ("javascript:alert(1)", "unsafe"),
        ("data:text/html,hello", "unsafe"),
        ("file:///etc/passwd", "unsafe"),
        ("example", "https://"),
        ("https://", "no host"),
        ("https:///path", "no host"),
        ("http://?x", "no host"),
        ("https://example.com/a\u{1}b", "control character"),
        ("https://example.com/\r\nSet-Cookie:%20a=b", "control character"),
        ("https://exa mple.com/", "` `"),
        ("https://example.com:99999/", "port"),
        ("https://[::1/", "IPv6"),
        ("https://a<b/", "`<`"),
        ("https://\u{e000}.example/", "host"),
    ] {
        let refused = node.client().post("/api/v1/links", &json!({ "url": url })).await;
        let detail = refused.problem(422, "invalid-url");
        assert!(detail.contains(hint), "{:?} says {detail:?}", &url[..url.len().min(60)]);
        assert_eq!(refused.json()["field"], "url");
    }
    node.client().create(&json!({ "url": "ftp://example.com/file" })).await;
}

#[tokio::test]
async fn a_link_to_stint_itself_is_refused() {
    let node = TestNode::start_with(&[("links.allow_private", "true")]).await;
    let port = node.node.address.port();
    for host in [
        "127.0.0.1",
        "localhost",
        "LOCALHOST",
        "[::1]",
        "user@127.0.0.1",
        "localhost.",
        "0.0.0.0",
        "0",
        "[::]",
        "127.9.9.9",
        "2130706433",
        "0x7f.1",
        "[::ffff:127.0.0.1]",
        "[::ffff:0:0]",
        "links.localhost",
    ] {
        let refused = node.client().post("/api/v1/links", &json!({ "url": format!("http://{host}:{port}/abc") })).await;
        refused.problem(422, "link-loop");
    }
    node.client().create(&json!({ "url": "http://127.0.0.1:1/another-port" })).await;
    let named = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    for url in ["https://sho.rt/x", "https://SHO.rt:443", "https://sho.rt./", "http://sho.rt/x"] {
        named.client().post("/api/v1/links", &json!({ "url": url })).await.problem(422, "link-loop");
    }
    let link = named.client().create(&json!({ "url": "https://example.com/", "alias": "named" })).await;
    assert_eq!(link["short_url"], "https://sho.rt/named");
    named.client().patch("/api/v1/links/named", &json!({ "url": "https://sho.rt/" })).await.problem(422, "link-loop");
}

#[tokio::test]
async fn invalid_aliases_are_refused() {
    let node = TestNode::start().await;
    for (alias, slug) in [
        ("api", "alias-reserved"),
        ("API", "alias-reserved"),
        ("Metrics", "alias-reserved"),
        ("_hidden", "alias-reserved"),
        ("", "invalid-alias"),
        (&*"x".repeat(65), "invalid-alias"),
        ("a b", "invalid-alias"),
        ("a//b", "invalid-alias"),
        ("🎁", "invalid-alias"),
        ("a+", "invalid-alias"),
        ("a\0", "invalid-alias"),
    ] {
        let body = json!({ "url": "https://example.com/", "alias": alias });
        node.client().post("/api/v1/links", &body).await.problem(422, slug);
    }
}

#[tokio::test]
async fn the_error_for_an_invalid_field_names_it() {
    let node = TestNode::start().await;
    for (body, field) in [
        (r#"{"url":"https://a.example","title":"a\u0000b"}"#, "title"),
        (r#"{"url":"https://a.example","title":""}"#, "title"),
        (r#"{"url":"https://a.example","tags":["a,b"]}"#, "tags"),
        (r#"{"url":"https://a.example","tags":"a"}"#, "tags"),
        (r#"{"url":"https://a.example","tags":[1]}"#, "tags[0]"),
        (r#"{"url":"https://a.example","expires_at":"2001-01-01T00:00:00Z"}"#, "expires_at"),
        (r#"{"url":"https://a.example","expires_at":"tomorrow"}"#, "expires_at"),
        (r#"{"url":"https://a.example","expires_at":"99999-01-01T00:00:00Z"}"#, "expires_at"),
        (r#"{"url":"https://a.example","expires_at":4102444800}"#, "expires_at"),
        (r#"{"url":"https://a.example","max_visits":0}"#, "max_visits"),
        (r#"{"url":"https://a.example","max_visits":-1}"#, "max_visits"),
        (r#"{"url":"https://a.example","max_visits":1.5}"#, "max_visits"),
        (r#"{"url":"https://a.example","max_visits":18446744073709551615}"#, "max_visits"),
        (r#"{"url":"https://a.example","max_visits":99999999999999999999999}"#, "max_visits"),
        (r#"{"url":"https://a.example","title":"x","reuse":true}"#, "reuse"),
        (r#"{"url":"https://a.example","ulr":"https://b.example"}"#, "ulr"),
        (r#"{"url":"https://a.example","url":"https://b.example"}"#, "url"),
        (r#"{"url":"https://a.example","restore":{"deleted":true}}"#, "restore.deleted"),
        (r#"{"url":"","restore":{"deleted":true}}"#, "restore.deleted"),
        (r#"{"url":"","alias":"x","tags":["a"],"restore":{"deleted":true}}"#, "restore.deleted"),
        (r#"{"url":"https://a.example","restore":{"visits":1}}"#, "restore.visits"),
        (r#"{"url":"https://a.example","restore":{"drawn_code":"4nBv2Kq"}}"#, "restore.drawn_code"),
        (r#"{"url":"https://a.example","restore":{"created_at":"yesterday"}}"#, "restore.created_at"),
        (r#"{"url":"https://a.example","restore":{"clicks":-1}}"#, "restore.clicks"),
        (r#"{"url":"https://a.example","restore":{"clicks":1000000000001}}"#, "restore.clicks"),
        (r#"{"url":"https://a.example","max_visits":1e999}"#, "max_visits"),
        (r#"{"url":7}"#, "url"),
        ("{}", "url"),
    ] {
        let refused = post_raw(&node.client(), Some("application/json"), body).await;
        refused.problem(422, "invalid-field");
        assert_eq!(refused.json()["field"], field, "{body}: {}", refused.text());
    }
    for body in ["[]", "null", "7", "[\"https://a.example\",null,null,null,null,null,null,null]"] {
        post_raw(&node.client(), Some("application/json"), body).await.problem(422, "invalid-field");
    }
}

#[tokio::test]
async fn bodies_that_are_no_json_are_refused() {
    let node = TestNode::start().await;
    let json = Some("application/json");
    for body in [
        &b"{\"url\":\"https://a.exa"[..],
        b"",
        b"url=https://a.example",
        b"{\"tags\":null \"url\":\"https://a.example\"}",
        b"{\"url\":\"https://a.example\",\"tags\":nullx}",
        b"{\"url\":\"https://a.example\"} trailing",
        b"{\"url\":\"\\ud800\"}",
        b"{\"url\":\"https://a.example/\xff\xfe\"}",
        b"\xef\xbb\xbf{\"url\":\"https://a.example\"}",
    ] {
        post_raw(&node.client(), json, Body::from(body.to_vec())).await.problem(400, "malformed-body");
    }
    let deep = "[".repeat(100_000);
    post_raw(&node.client(), json, deep).await.problem(400, "malformed-body");
    let large = format!("{{\"url\":\"{}\"}}", "x".repeat(300_000));
    post_raw(&node.client(), json, large).await.problem(413, "body-too-large");
    for content_type in [None, Some("text/plain"), Some("application/x-www-form-urlencoded"), Some("json")] {
        let refused = post_raw(&node.client(), content_type, r#"{"url":"https://a.example"}"#).await;
        refused.problem(415, "unsupported-media-type");
    }
    let json = Some("Application/JSON; charset=utf-8");
    assert_eq!(post_raw(&node.client(), json, r#"{"url":"https://a.example"}"#).await.status, 201);
}

#[tokio::test]
async fn codes_with_bytes_outside_the_alphabet_are_not_found() {
    let node = TestNode::start().await;
    for path in ["/%ff%fe", "/%00", "/a%20b", "/%2e%2e", "/a.b", "/%F0%9F%92%A9", "/a%0d%0aSet-Cookie:x", "/+", "/%"] {
        node.visitor().get(path).await.problem(404, "link-not-found");
    }
    for path in ["/api/v1/links/%ff", "/api/v1/links/a%00b", "/api/v1/links/a%20b"] {
        let answer = node.client().get(path).await;
        answer.problem(404, "link-not-found");
    }
    node.visitor().get("/docs/problems/%FF").await.problem(404, "not-found");
    node.client().delete("/api/v1/keys/%FF").await.problem(404, "key-not-found");
    node.visitor().get("/favicon.ico").await.problem(404, "link-not-found");
}

#[tokio::test]
async fn a_filter_with_nul_finds_nothing_although_postgres_refuses_such_text() {
    on_both_databases(async |admin| {
        let (browser, shop) = Browser::of_shop(&admin).await;
        shop.create(&json!({ "url": "https://example.com/", "alias": "sale", "tags": ["a"] })).await;
        for query in ["tag=%00", "tag=a%00&q=sale", "q=a%00b"] {
            assert_eq!(shop.get(&format!("/api/v1/links?{query}")).await.json()["links"], json!([]), "{query}");
            assert_eq!(browser.open(&format!("/ui/links?{query}")).await.status, 200, "{query}");
        }
        assert_eq!(shop.get("/api/v1/stats?tag=%00&tagged=now&group=code").await.json()["people"], 0);
        assert!(browser.open("/ui/statistics?tag=%00&campaign=%00").await.text().contains("No click was counted"));
    })
    .await;
}

#[tokio::test]
async fn headers_that_make_no_sense_are_refused() {
    let node = TestNode::start().await;
    for value in ["Basic dXNlcjpwYXNz", "Bearer", "stint_x", "Bearer  "] {
        let answer = node.visitor().get_with("/api/v1/links", &[("authorization", value)]).await;
        answer.problem(401, "unauthorized");
        assert!(answer.header("www-authenticate").starts_with("Bearer"));
    }
    let empty = node.visitor().get_with("/api/v1/links", &[("x-api-key", "")]).await;
    empty.problem(401, "unauthorized");
    let huge = node.visitor().get_with("/x", &[("x-padding", &"p".repeat(100_000))]).await;
    assert_eq!(huge.status, 431);
    let given = node.visitor().get_with("/x", &[("x-request-id", "trace-1.a:b")]).await;
    assert_eq!(given.header("x-request-id"), "trace-1.a:b");
    let unfit = node.visitor().get_with("/x", &[("x-request-id", "a b\"c")]).await;
    assert_ne!(unfit.header("x-request-id"), "a b\"c");
}

#[tokio::test]
async fn an_international_host_is_stored_as_punycode_and_shown_readable() {
    let node = TestNode::start().await;
    let link = node.client().create(&json!({ "url": "https://Bücher.example/Größe", "alias": "idn" })).await;
    assert_eq!(link["url"], "https://xn--bcher-kva.example/Gr%C3%B6%C3%9Fe");
    assert_eq!(node.visitor().location("idn").await, link["url"]);
    assert!(node.visitor().get("/idn+").await.text().contains("bücher.example"));
}

#[tokio::test]
async fn a_repeated_field_is_refused_after_a_whole_number_with_a_fraction_too() {
    let node = TestNode::start().await;
    let client = node.client();
    let post = |body: &'static str| post_raw(&client, Some("application/json"), body);
    let repeated = post(r#"{"max_visits": 1.0, "url": "https://a.example/", "url": "https://b.example/"}"#).await;
    assert!(repeated.problem(422, "invalid-field").contains("duplicate field `url`"));
    let link = post(r#"{"title": "v\" 2.0", "max_visits":1e2, "url": "https://a.example/1.0"}"#).await.json();
    assert_eq!([&link["title"], &link["url"]], ["v\" 2.0", "https://a.example/1.0"]);
    assert_eq!(link["max_visits"], 100);
}

#[tokio::test]
async fn an_optional_null_is_absent_in_a_post_and_valid_json_is_never_called_invalid() {
    let node = TestNode::start().await;
    let admin = node.client();
    let document = admin.get("/openapi.json").await.json();
    let mut tried = 0;
    for (path, operations) in document["paths"].as_object().unwrap() {
        let schema = operations["post"]["requestBody"]["content"]["application/json"]["schema"]["$ref"].as_str();
        let Some(schema) = schema.and_then(|name| document.pointer(&name[1..])).filter(|_| !path.contains('{')) else {
            continue;
        };
        // It has no required field, and would make the new namespace below skip IDs.
        if path == "/api/v1/cluster/recover" {
            continue;
        }
        for field in schema["properties"].as_object().into_iter().flat_map(serde_json::Map::keys) {
            let is_required = schema["required"].as_array().is_some_and(|all| all.contains(&json!(field)));
            let null = admin.post(path, &json!({ field: null })).await;
            if !is_required {
                assert_eq!(null.json()["field"], admin.post(path, &json!({})).await.json()["field"], "{path} {field}");
            }
            let wrong = admin.post(path, &json!({ field: [[7]] })).await;
            assert!(
                wrong.status == 422 && wrong.json()["field"].as_str().unwrap().starts_with(field),
                "{path}: {wrong:?}"
            );
            tried += 1;
        }
    }
    assert!(tried > 30);
    assert_eq!(
        admin.post("/api/v1/namespaces", &json!({ "name": "n", "compact": null, "ordered": null })).await.status,
        201
    );
    assert_eq!(
        admin.post("/api/v1/ids", &json!({ "as": null, "count": null, "namespace": "n" })).await.json()["ids"],
        json!([1])
    );
    for (body, field) in
        [(json!({ "namespace": null }), "namespace"), (json!({ "namespace": "n", "cuont": null }), "cuont")]
    {
        assert_eq!(admin.post("/api/v1/ids", &body).await.json()["field"], field);
    }
    let rules = json!([{ "url": "https://b.example/", "devices": ["ios"], "languages": null }]);
    admin.create(&json!({ "url": "https://a.example/", "alias": "kept", "tags": null, "rules": rules })).await;
    admin.patch("/api/v1/links/kept", &json!({ "rules": rules })).await.problem(422, "invalid-field");
}
