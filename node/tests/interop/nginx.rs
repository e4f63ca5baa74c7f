//! The pages behind nginx.

use serde_json::json;
use stint_testbed::nginx::Nginx;
use url::Url;

use crate::support::people::PASSWORD;
use crate::support::{Browser, Client, TestNode, addresses, free_address};

#[tokio::test]
async fn behind_a_proxy_that_strips_a_prefix_every_address_leads_to_the_node() {
    let address = free_address();
    let public_url = format!("http://{address}/s");
    let node = TestNode::start_with(&[("http.public_url", &public_url), ("auth.anonymous_create", "true")]).await;
    let _nginx = Nginx::strip(&address, "/s", &node.node.address.to_string()).await;
    let proxy = Client::new(format!("http://{address}"), Some(&node.key));
    let (visitor, mut signed_in) = (Browser::new(&proxy), Browser::new(&proxy.below("/s")));
    let open = async |url: &Url| visitor.open(&url[url::Position::BeforePath..]).await;
    let at = |path: &str| Url::parse(&public_url).unwrap().join(path).unwrap();

    let link = proxy.post("/s/api/v1/links", &json!({ "url": "https://example.com/", "alias": "shown" })).await;
    assert_eq!(link.header("location"), format!("{public_url}/shown"));
    assert_eq!(proxy.location("s/shown").await, "https://example.com/");
    for path in ["/s/", "/s/login", "/s/shown+", "/s/missing1", "/s/a/b/c", "/s/docs/", "/s/docs/problems/alias-taken"]
    {
        let page = open(&at(path)).await;
        for found in addresses(&page).iter().filter(|found| !found.starts_with('#')) {
            let found = at(path).join(found).unwrap();
            if found.as_str().starts_with(&format!("http://{address}")) {
                assert!(found.path().starts_with("/s/"), "{path} leads to {found}");
                let mut reached = open(&found).await;
                if found.path() == "/s/ui/shorten" {
                    assert_eq!(reached.header("location"), "/s/", "the form's target leads back to the form");
                    reached = open(&at("/s/")).await;
                } else if found.path().starts_with("/s/ui/") && found.path() != "/s/ui/report" {
                    assert!(reached.header("location").starts_with("/s/login"), "{found}: {reached:?}");
                    reached = open(&at(reached.header("location"))).await;
                }
                assert_eq!(reached.status, 200, "{path} leads to {found}");
            }
        }
    }
    let front = addresses(&open(&at("/s/")).await);
    assert!(["/s/", "/s/login", "/s/docs/"].iter().all(|known| front.iter().any(|found| found == known)));
    let origin = format!("http://{address}");
    let made = signed_in.send("/ui/shorten", &[("origin", &origin)], &[("url", "https://a.example/")]).await;
    assert!(made.text().contains(&public_url), "the form works: {made:?}");
    let script = open(&at("/s/static/stint.js")).await;
    assert!(!script.text().contains("\"/") && !script.text().contains("`/"), "{}", script.text());
    let entered = signed_in.submit("/login", &[("key", &node.key), ("next", "/ui/links")]).await;
    assert_eq!(entered.header("location"), "/s/ui/links");
    assert!(entered.header("set-cookie").contains("; Path=/s/; "), "{entered:?}");
    assert_eq!(signed_in.open("/ui/links").await.status, 200);

    let moved = open(&at("/s/docs")).await;
    assert_eq!(at("/s/docs").join(moved.header("location")).unwrap(), at("/s/docs/"), "{moved:?}");
    assert!(open(&at("/s/docs/swagger-initializer.js")).await.text().contains("\"/s/openapi.json\""));
    let document = open(&at("/s/openapi.json")).await.json();
    let server = at("/s/openapi.json").join(document["servers"][0]["url"].as_str().unwrap()).unwrap();
    assert_eq!(server, at("/s"));
    let problem = proxy.get("/s/missing1").await.json();
    let about = at("/s/missing1").join(problem["type"].as_str().unwrap()).unwrap();
    assert!(open(&about).await.text().contains("There is no such link"), "{about}");
    let rows = proxy.post("/s/api/v1/links/bulk", &json!([{ "url": "no URL" }])).await.json();
    assert_eq!(rows[0]["problem"]["type"], "/s/docs/problems/invalid-url");
}

/// Starts nginx in front of `next`, with more directives. Also returns its address.
async fn proxy_to(next: &str, directives: &str) -> (Nginx, String) {
    let address = free_address();
    let nginx = Nginx::start(&address, &format!("location / {{ proxy_pass http://{next}; {directives} }}")).await;
    (nginx, address)
}

#[tokio::test]
async fn nobody_creates_links_without_a_key_behind_a_bare_proxy() {
    let node = TestNode::start().await;
    let (_nginx, address) = proxy_to(&node.node.address.to_string(), "").await;
    let visitor = Client::new(format!("http://{address}"), None);
    let link = json!({ "url": "https://example.com/" });
    visitor.try_create(&link).await.problem(401, "unauthorized");
    let sent = Browser::new(&visitor).send("/ui/shorten", &[], &[("url", "https://example.com/")]).await;
    assert!(sent.header("location").starts_with("/login"), "{sent:?}");
    visitor.with_key(Some(&node.key)).create(&link).await;
}

#[tokio::test]
async fn wrong_passwords_are_limited_behind_one_proxy_and_keep_nobody_out_behind_two() {
    let node = TestNode::start().await;
    Browser::signed_in(&node.client(), &node.key).await.add("known@example.com", "editor").await;
    // All connections come from loopback, so each nginx takes its peer's public address from a header.
    let forwarding = |peer: &str| {
        format!(
            "set_real_ip_from 127.0.0.1; real_ip_header {peer};
             proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;"
        )
    };
    let (_inner, inner) = proxy_to(&node.node.address.to_string(), &forwarding("x-inner-peer")).await;
    let (_outer, outer) = proxy_to(&inner, &forwarding("x-outer-peer")).await;
    let sign_in = async |proxy: &str, peers: &[(&str, &str)], password: &str| {
        let browser = Browser::new(&Client::new(format!("http://{proxy}"), None));
        browser.send("/login", peers, &[("address", "known@example.com"), ("password", password)]).await.status
    };

    let mut is_refused = false;
    for _ in 0..20 {
        is_refused |= sign_in(&inner, &[("x-inner-peer", "203.0.113.1")], "wrong").await == 429;
    }
    assert!(is_refused);
    assert_eq!(sign_in(&inner, &[("x-inner-peer", "203.0.113.2")], PASSWORD).await, 303);

    let through_cdn = |visitor| [("x-outer-peer", visitor), ("x-inner-peer", "198.51.100.1")];
    for _ in 0..20 {
        assert_eq!(sign_in(&outer, &through_cdn("203.0.113.3"), "wrong").await, 401);
    }
    assert_eq!(sign_in(&outer, &through_cdn("203.0.113.4"), PASSWORD).await, 303);
}
