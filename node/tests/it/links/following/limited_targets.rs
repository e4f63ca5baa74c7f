//! Only a request that uses a visit learns the target of a link with a limit.

use axum::body::Body;
use serde_json::json;

use crate::support::people::between;
use crate::support::{Browser, TestNode};

#[tokio::test]
async fn no_request_that_leaves_the_visit_has_the_target() {
    let node = TestNode::start().await;
    let (admin, visitor, url) = (node.client(), node.visitor(), "https://example.com/secret");
    let kinds = [
        json!({}),
        json!({ "password": "sesame" }),
        json!({ "forward_path": true, "forward_query": true }),
        json!({ "social": { "title": "Gift" }, "redirect_status": 308 }),
        json!({ "url": "https://example.com/", "rules": [{ "url": url, "from": "2020-01-01T00:00:00Z" }] }),
        json!({ "url": "tg://secret", "expired_url": "https://example.com/over" }),
    ];
    let agents = ["Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0", "Slackbot-LinkExpanding 1.0"];
    let ends = ["", "/", "+", "%2B", "+.", "/more", "?continue=1", "+?continue=1", "?_qr+", "?a=1&_qr%2b"];
    for (number, kind) in kinds.into_iter().enumerate() {
        let mut link = json!({ "url": url, "alias": format!("gift-{number}"), "max_visits": 1000 });
        link.as_object_mut().unwrap().extend(kind.as_object().unwrap().clone());
        admin.create(&link).await;
        let mut revealed = 0;
        for (method, end) in ["GET", "HEAD", "POST"].into_iter().flat_map(|method| ends.map(|end| (method, end))) {
            for (agent, accept) in [(agents[0], "text/html"), (agents[0], "application/json"), (agents[1], "*/*")] {
                let form = ("content-type", "application/x-www-form-urlencoded");
                let headers = [("user-agent", agent), ("accept", accept), ("x-link-password", "sesame"), form];
                let body = if method == "POST" { Body::from("password=sesame") } else { Body::empty() };
                let path = format!("/gift-{number}{end}");
                let answer = visitor.send(visitor.request(method.parse().unwrap(), &path, &headers, body)).await;
                revealed += u64::from(format!("{answer:?}").contains("secret"));
                let visits = admin.get(&format!("/api/v1/links/gift-{number}")).await.json()["visits"].take();
                assert_eq!(visits, revealed, "{method} {path} of {link}: {answer:?}");
            }
        }
        assert!(revealed > 0, "{link}");
    }
}

#[tokio::test]
async fn the_preview_names_the_host_and_its_button_uses_the_visit() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://bücher.example/secret", "alias": "gift", "max_visits": 1 })).await;
    let (visitor, short_url) = (node.visitor(), format!("{}/gift", node.node.public_url));
    let head = visitor.head("/gift").await;
    assert_eq!((head.status.as_u16(), head.header("location")), (200, ""));
    let preview = visitor.get_with("/gift+", &[("accept", "application/json")]).await.json();
    assert_eq!([&preview["url"], &preview["host"]], [&short_url, "bücher.example"]);
    let page = Browser::new(&visitor).open("/gift?_qr+").await;
    assert!(
        page.text().contains("<bdi>bücher.example</bdi>")
            && page.text().contains("name=\"continue_query\" value=\"_qr\""),
        "{page:?}"
    );
    assert_eq!(between(&page, " action=\"", '"'), short_url);
    assert_eq!(visitor.location("gift?continue=1&_qr=").await, "https://xn--bcher-kva.example/secret");
    visitor.get("/gift+").await.problem(410, "link-used-up");
}

#[tokio::test]
async fn a_plus_after_the_address_of_a_qr_code_shows_the_preview() {
    let node = TestNode::start().await;
    for (alias, forwards, target) in
        [("plain", false, "https://example.com/"), ("search", true, "https://example.com/?q=C++")]
    {
        node.client()
            .create(&json!({ "url": "https://example.com/", "alias": alias, "forward_query": forwards }))
            .await;
        // The link is in memory from then on.
        assert_eq!(node.visitor().location(&format!("{alias}?_qr&q=C++")).await, target);
        for query in ["_qr+", "_qr%2B", "_qr=+"] {
            let preview =
                node.visitor().get_with(&format!("/{alias}?{query}"), &[("accept", "application/json")]).await;
            assert_eq!(preview.json()["url"], "https://example.com/", "{query}");
        }
    }
}
