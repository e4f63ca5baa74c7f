//! Which targets are accepted, corrected, reused or refused.

use serde_json::{Value, json};

use crate::support::TestNode;
use crate::support::fleet::{create, on_both_databases};

#[tokio::test]
async fn a_pasted_url_is_corrected_and_a_valid_one_is_kept() {
    on_both_databases(async |client| {
        let longest = format!("https://example.com/{}", "x".repeat(65_536 - 20));
        let kept = [
            longest.as_str(),
            "mailto:ann@example.com?subject=Hi",
            "tel:110",
            "sms:+15550100?body=STOP",
            "market://details?id=org.example",
            "tg://resolve?domain=example",
            "intent://scan/#Intent;scheme=zxing;end",
        ];
        let corrected = [
            (" https://example.com/a\r\n", "https://example.com/a"),
            ("https://example.com/my file?q=a b", "https://example.com/my%20file?q=a%20b"),
            ("example.com/page?next=http://a", "https://example.com/page?next=http://a"),
            ("example.com:8443", "https://example.com:8443"),
            ("bücher.example", "https://xn--bcher-kva.example"),
        ];
        for (given, target) in kept.map(|url| (url, url)).into_iter().chain(corrected) {
            let code = create(&client, given).await;
            assert_eq!(client.location(&code).await, target);
            assert_eq!(client.get(&format!("/{code}+")).await.status, 200);
        }
    })
    .await;
}

#[tokio::test]
async fn the_operator_chooses_the_schemes_but_not_unsafe_ones() {
    let node = TestNode::start_with(&[("links.schemes", "https,myapp")]).await;
    create(&node.client(), "MyApp://open").await;
    let refused = node.client().try_create(&json!({ "url": "http://example.com" })).await;
    assert!(refused.problem(422, "invalid-url").contains("https:, myapp:"));
    for scheme in ["JavaScript", "data", "file"] {
        let error = crate::support::open(node.dir.path(), &[("links.schemes", scheme)], false).await.unwrap_err();
        assert!(error.to_string().contains("is unsafe"), "{error}");
    }
}

#[tokio::test]
async fn private_addresses_and_shorteners_are_refused_everywhere_unless_allowed() {
    let node = TestNode::start().await;
    let client = node.client();
    let path = format!("/api/v1/links/{}", create(&client, "http://172.32.0.1/").await);
    let hosts = "10.1.2.3 192.168.0.1 172.16.0.1 169.254.169.254 0xa9.0xfe.1 2130706433 0 localhost a.LOCALHOST. \
                 [::1] [fe80::1] [fd00::1] [::ffff:10.0.0.1] [fec0::1] [64:ff9b::a00:1] \
                 [64:ff9b:1::808:808] bit.ly www.TinyURL.com a.example@t.co";
    for url in hosts.split(' ').map(|host| format!("http://{host}/x")) {
        let in_rule = json!({ "url": "https://example.com/", "rules": [{ "url": url, "devices": ["ios"] }] });
        for body in [json!({ "url": url }), in_rule] {
            client.try_create(&body).await.problem(422, "target-refused");
            client.patch(&path, &body).await.problem(422, "target-refused");
        }
    }
    for host in ["bit.ly", "10.1.2.3"] {
        client.put(&format!("/api/v1/domains/{host}"), &json!({ "action": "allow" })).await;
        create(&client, &format!("http://{host}/x")).await;
    }
    let intranet = TestNode::start_with(&[("links.allow_private", "true")]).await;
    create(&intranet.client(), "http://192.168.0.1/").await;
}

#[tokio::test]
async fn an_app_url_can_not_lead_back_to_stint() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    for pattern in [
        "intent://open#Intent;scheme=shop;S.browser_fallback_url=https://HOST/sale;end",
        "intent://open#Intent;scheme=shop;S.browser_fallback_url=https://HOST/sa%09le;end",
        "intent://HOST/sale#Intent;scheme=https;end",
    ] {
        create(&node.client(), &pattern.replace("HOST", "example.com")).await;
        let refused = node.client().try_create(&json!({ "url": pattern.replace("HOST", "sho.rt") })).await;
        assert!(refused.status == 422 && refused.text().contains("is this service itself"), "{refused:?}");
    }
}

#[tokio::test]
async fn a_link_with_equal_tags_is_reused_on_request() {
    on_both_databases(async |client| {
        let code = async |tags: &[&str], reuse: Option<bool>| {
            let link = client.create(&json!({ "url": "https://example.com/", "tags": tags, "reuse": reuse })).await;
            assert_eq!(link["tags"].as_array().unwrap().len(), tags.len());
            link["code"].as_str().unwrap().to_owned()
        };
        let first = code(&["a", "b"], None).await;
        assert_eq!(code(&["b", "a"], Some(true)).await, first);
        for other in [code(&["a", "b"], None).await, code(&["a"], Some(true)).await, code(&[], None).await] {
            assert_ne!(other, first);
        }
        for change in [json!({ "tags": ["c"] }), json!({ "password": "x" })] {
            let before = code(&["a", "b"], Some(true)).await;
            client.patch(&format!("/api/v1/links/{before}"), &change).await;
            let after = code(&["a", "b"], Some(true)).await;
            assert!(after != before && after == code(&["a", "b"], Some(true)).await, "{change}");
        }
    })
    .await;
}

#[tokio::test]
async fn shortening_a_short_url_returns_its_link_and_reveals_no_more_than_a_visit() {
    let node = TestNode::start_open().await;
    let link = node.client().create(&json!({ "url": "https://example.com/", "alias": "é/1", "title": "Mine" })).await;
    let request = json!({ "url": link["short_url"] });
    let own = node.client().try_create(&request).await;
    assert_eq!((own.status.as_u16(), &own.json()), (200, &link));
    let foreign = node.visitor().create(&request).await;
    assert_eq!((&foreign["code"], &foreign["title"]), (&link["code"], &Value::Null));
    let secrets = json!({ "password": "x", "max_visits": 1, "valid_from": "2999-01-01T00:00:00Z", "disabled": {} });
    for (field, value) in secrets.as_object().unwrap() {
        let link = node.visitor().create(&json!({ "url": "https://example.com/", field: value })).await;
        node.visitor().try_create(&json!({ "url": link["short_url"] })).await.problem(422, "link-loop");
    }
}
