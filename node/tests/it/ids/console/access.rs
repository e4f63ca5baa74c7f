//! Who may see what in the console, and when a session ends.

use std::collections::BTreeSet;

use serde_json::json;

use super::{ONE_ID, ORDERS, assert_shows};
use crate::support::{Browser, Cluster, SECRET, TestNode, addresses, create_orders, eventually, run};

/// Each request, and its status for the admin key, a key with the scope `ids`, and a key only for `orders`.
const REQUESTS: [(&str, &str, [u16; 3]); 20] = [
    ("/ui/ids", "", [200, 200, 200]),
    ("/ui/ids", "namespace=users&count=1&as=number", [200, 200, 403]),
    ("/ui/ids/pools", "", [200, 200, 200]),
    ("/ui/ids/namespaces", "name=invoices", [303, 403, 403]),
    ("/ui/ids/quota", "namespace=orders&quota=", [303, 403, 403]),
    (ORDERS, "", [200, 200, 200]),
    (ORDERS, "namespace=orders&count=1&as=number", [200, 200, 200]),
    ("/ui/ids/namespaces/orders?id=1", "", [200, 200, 200]),
    ("/ui/ids/namespaces/users", "", [200, 200, 403]),
    ("/ui/ids/namespaces/users", "namespace=orders&count=1&as=number", [200, 200, 403]),
    ("/ui/ids/namespaces/bookings", "namespace=bookings&count=1&as=number", [200, 200, 403]),
    ("/ui/ids/namespaces/bookings?id=123456789012", "", [200, 403, 403]),
    ("/ui/ids/namespaces/missing", "", [404, 404, 403]),
    ("/ui/ids/namespaces/%3Cb%3E", "", [404, 404, 404]),
    ("/ui/ids/namespaces/snowflake", "", [303, 303, 303]),
    ("/ui/cluster", "", [200, 403, 403]),
    ("/api/v1/namespaces/orders/grants", "", [200, 200, 200]),
    ("/api/v1/namespaces/users/grants", "", [200, 200, 403]),
    ("/api/v1/namespaces/bookings/grants", "", [200, 403, 403]),
    ("/api/v1/namespaces/missing/grants", "", [404, 404, 403]),
];

#[tokio::test]
async fn a_session_may_do_what_its_key_may_until_the_key_is_removed() {
    let cluster = Cluster::of(1).start_all().await;
    let file = cluster.dir.path().join("keys.jsonl").display().to_string();
    let add = async |flags: &[&str]| {
        let output = run(&[&["keys", "create", "--file", &file, "--scopes", "ids"], flags].concat(), &[]).await;
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let (all, one) = (add(&["--name=all"]).await, add(&["--name=one", "--namespaces=orders"]).await);
    let node = cluster.serve(1, &[("STINT_AUTH__KEYS_PATH", &file)]).await;
    let admin = node.client();
    create_orders(&admin).await;
    admin.post("/api/v1/namespaces", &json!({ "name": "users" })).await;
    admin.post("/api/v1/namespaces", &json!({ "name": "bookings", "kind": "scrambled", "digits": 12 })).await;
    let signed_in = [&node.key, &all, &one].map(|key| Browser::signed_in(&admin, key));
    let browsers = futures_util::future::join_all(signed_in).await;

    for (path, form, statuses) in REQUESTS {
        let fields: Vec<_> = form.split('&').filter_map(|field| field.split_once('=')).collect();
        let send = async |mut browser: Browser| {
            if form.is_empty() { browser.open(path).await } else { browser.submit(path, &fields).await }
        };
        let stranger = send(Browser::new(&admin)).await;
        assert!(stranger.status == 401 || stranger.header("location").starts_with("/login?"), "{path}: {stranger:?}");
        for (browser, status) in browsers.iter().zip(statuses) {
            assert_eq!(send(browser.clone()).await.status, status, "{path} {form}");
        }
    }
    assert_shows(&browsers[0].open("/ui/ids/namespaces/bookings").await, &["received which counters", "Look up"]);
    let hidden = browsers[1].open("/ui/ids/namespaces/bookings").await;
    assert!(!hidden.text().contains("<rect") && !hidden.text().contains("Look up"), "{}", hidden.text());
    assert!(!browsers[2].open("/ui/ids").await.text().contains("users"));
    for browser in &browsers {
        assert_all_links_work(browser).await;
    }

    let first_line = std::fs::read_to_string(&file).unwrap().lines().next().unwrap().to_owned();
    std::fs::write(&file, first_line).unwrap();
    eventually("the end of the session", || async { browsers[2].open(ORDERS).await.status == 303 }).await;
    assert_eq!(browsers[1].open(ORDERS).await.status, 200);
}

/// Follows the links from page to page.
async fn assert_all_links_work(browser: &Browser) {
    assert_eq!(browser.open("/").await.header("location"), "/ui/ids");
    let (mut next, mut seen) = (vec!["/ui/ids".to_owned()], BTreeSet::from(["/".to_owned(), "/logout".to_owned()]));
    while let Some(path) = next.pop() {
        let page = browser.open(&path).await;
        assert_eq!(page.status, 200, "{path}");
        let links = if path.starts_with("/ui/") { addresses(&page) } else { Vec::new() };
        let paths = links.iter().map(|link| link.split('#').next().unwrap().to_owned());
        next.extend(paths.filter(|path| path.starts_with('/') && seen.insert(path.clone())));
    }
    assert!(seen.contains(ORDERS));
}

#[tokio::test]
async fn sessions_follow_the_secret_and_other_ports_cannot_use_them() {
    let cluster = Cluster::of(1).start_all().await;
    let rotating = [("STINT_CLUSTER_SECRET", "the-new-cluster-secret"), ("STINT_CLUSTER__PREVIOUS_SECRET", SECRET)];
    let (node, both, rotated) =
        tokio::join!(cluster.serve(1, &[]), cluster.serve(2, &rotating), cluster.serve(3, &rotating[..1]));
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    assert!(browser.cookie.starts_with("stint_ids_session="));
    assert_eq!(browser.on(&both.client()).open("/ui/ids").await.status, 200);
    assert_eq!(browser.on(&rotated.client()).open("/ui/ids").await.status, 303);

    create_orders(&node.client()).await;
    let next = "/api/v1/namespaces/orders/next";
    assert_eq!(browser.send(next, &[("origin", &node.base)], &[]).await.status, 200);
    for other_port in [("origin", both.base.as_str()), ("sec-fetch-site", "same-site")] {
        assert_eq!(browser.send(next, &[other_port], &[]).await.status, 401);
        assert_eq!(browser.send(ORDERS, &[other_port], &ONE_ID).await.status, 403);
    }
    browser.submit("/logout", &[]).await;
    assert_eq!(browser.open(ORDERS).await.status, 303);
    assert_eq!(browser.submit("/login", &[("address", "a@example.com"), ("password", "any")]).await.status, 401);

    assert_shows(&browser.open("/docs/swagger-initializer.js").await, &["/docs/ids.json"]);
    let (served, whole) = (browser.open("/docs/ids.json").await.json(), browser.open("/openapi.json").await.json());
    assert!(served["paths"]["/api/v1/ids"].is_object() && served["paths"]["/api/v1/links"].is_null());
    assert!(served["tags"].as_array().unwrap().len() == 2 && whole["paths"]["/api/v1/links"].is_object());
}

#[tokio::test]
async fn only_admins_see_the_blocks_of_links() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/" })).await;
    for (scope, status, text) in [("admin", 200, "received which counters"), ("ids", 403, "Only admins")] {
        let key = node.client().post("/api/v1/keys", &json!({ "name": "reader", "scopes": [scope] })).await.json();
        let browser = Browser::signed_in(&node.client(), key["key"].as_str().unwrap()).await;
        assert_eq!(browser.open("/api/v1/namespaces/links/grants").await.status, status);
        let page = browser.open("/ui/ids/namespaces/links").await;
        assert!(page.text().contains(text) && !page.text().contains("Get IDs"), "{}", page.text());
    }
}
