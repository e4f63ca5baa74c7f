//! What visitors see on a further domain, and the page on which operators manage them.

use serde_json::json;

use crate::support::TestNode;
use crate::support::short_domains::{GO, LOGO, SHOP, link, path_of, put_logo, register, visit};

#[tokio::test]
async fn visitors_see_the_name_and_logo_of_their_domain_and_are_sent_to_its_own_targets() {
    let first = [
        ("http.public_url", "https://sho.rt/s"),
        ("pages.name", "First Site"),
        ("links.unknown_url", "https://example.com/first-unknown"),
    ];
    let node = TestNode::start_with(&first).await;
    let admin = node.client();
    register(&admin, GO, &json!({ "name": "Go <Team>" })).await;
    let [home_url, unknown_url, expired_url] =
        ["home", "unknown", "expired"].map(|it| format!("https://example.com/{it}"));
    register(&admin, SHOP, &json!({ "home_url": home_url, "unknown_url": unknown_url, "expired_url": expired_url }))
        .await;
    assert_eq!(put_logo(&admin, GO, LOGO).await.status, 204);
    for (domain, alias, field, value) in [
        (GO, "locked", "password", json!("sesame")),
        (GO, "once", "max_visits", json!(1)),
        (SHOP, "once", "max_visits", json!(1)),
    ] {
        let mut body = link(Some(domain), Some(alias), alias);
        body[field] = value;
        admin.create(&body).await;
    }
    let open = async |host: &str, path: &str| {
        node.visitor().get_with(path, &[("host", host), ("accept", "text/html"), ("user-agent", "Slackbot")]).await
    };
    for (path, status, text) in [
        ("/", 200, "go.example</bdi> has short links"),
        ("/missing", 404, "<code>go.example/missing</code>"),
        ("/locked", 401, "needs a password"),
        ("/once+", 200, "/ui/report?link=https%3A%2F%2Fgo.example%2Fonce"),
        ("/once", 200, "continue"),
        ("/ui/report", 200, "action=\"/ui/report\""),
    ] {
        let page = open(GO, path).await;
        assert_eq!(page.status, status, "{path}");
        for part in [text, "Go &#60;Team&#62;", "src=\"/static/logo?v=", "/static/neutral.css"] {
            assert!(page.text().contains(part), "{path} lacks {part}: {}", page.text());
        }
        assert!(!["First Site", "\"/s/", "Make a short link"].iter().any(|it| page.text().contains(it)), "{path}");
    }
    let logo = open(GO, "/static/logo").await;
    assert_eq!((logo.text(), logo.header("content-type")), (LOGO, "image/svg+xml"));
    assert!(["default-src 'none'", "sandbox"].iter().all(|it| logo.header("content-security-policy").contains(it)));
    assert_eq!(open(SHOP, "/static/logo").await.status, 404);
    assert_eq!(admin.delete(&format!("{}/logo", path_of(GO))).await.status, 204);
    assert_eq!(open(GO, "/static/logo").await.status, 404);

    for (name, expected) in
        [("", "home"), ("missing", "unknown"), ("once?continue=1", "once"), ("once?continue=1", "expired")]
    {
        assert_eq!(visit(&admin, SHOP, name).await, expected, "{name}");
    }
    assert_eq!(visit(&admin, "other.example", "missing").await, "first-unknown");
    for path in ["/login?next=%2F", "/ui/links"] {
        assert_eq!(open(GO, path).await.header("location"), format!("https://sho.rt/s{path}"));
    }
    assert_eq!(open(GO, "/ui/links?q=ü").await.header("location"), "https://sho.rt/s/ui/links?q=%C3%BC");
    assert!(open("other.example", "/login").await.text().contains("First Site"));
}
