//! Lists, search, statistics, QR codes, pages and the APIs of other shorteners know the short domain of a link.

mod commands;

use serde_json::{Value, json};

use crate::support::fleet::on_both_databases;
use crate::support::{Browser, Client, TestNode, eventually};

const LINKS: [&str; 2] = ["links:read", "links:write"];
const GO: &str = "go.test";

async fn register(admin: &Client, host: &str, settings: Value) {
    let answer = admin.put(&format!("/api/v1/short-domains/{host}"), &settings).await;
    assert!(answer.status.is_success(), "{answer:?}");
}

/// Where a visitor of this host is sent. Empty if nowhere.
async fn location(client: &Client, host: &str, name: &str) -> String {
    client.with_key(None).get_with(&format!("/{name}"), &[("host", host)]).await.header("location").to_owned()
}

async fn targets(client: &Client, query: &str) -> Value {
    let page = client.get(&format!("/api/v1/links?{query}")).await.json();
    page["links"].as_array().unwrap_or_else(|| panic!("{page}")).iter().map(|link| link["url"].clone()).collect()
}

async fn new_key(admin: &Client, owner: &str) -> String {
    let created = admin.post("/api/v1/keys", &json!({ "name": "k", "owner": owner, "scopes": LINKS })).await;
    created.json()["key"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn each_team_has_lists_and_sums_for_each_domain() {
    on_both_databases(async |admin: Client| {
        let (ours, theirs) = (admin.of_owner("ours", &LINKS).await, admin.of_owner("theirs", &LINKS).await);
        let people = async |client: &Client, query: &str| {
            client.get(&format!("/api/v1/stats?{query}")).await.json()["people"].clone()
        };
        ours.create(&json!({ "url": "https://example.com/old", "alias": "old" })).await;
        location(&admin, "other.test", "old").await;
        eventually("the click is counted", || async { people(&ours, "").await == 1 }).await;
        register(&admin, GO, json!({})).await;
        let first = admin.get("/api/v1/short-domains").await.json()["first_host"].as_str().unwrap().to_owned();
        ours.create(&json!({ "url": "https://example.com/first", "alias": "sale", "tags": ["t"] })).await;
        ours.create(&json!({ "url": "https://example.com/go", "alias": "sale", "tags": ["t"], "domain": GO })).await;
        theirs.create(&json!({ "url": "https://example.com/theirs", "alias": "x", "domain": GO })).await;
        for (host, name, clicks) in [(GO, "typo", 1), (&*first, "sale", 1), (GO, "sale", 3), (GO, "x", 5)] {
            for _ in 0..clicks {
                location(&admin, host, name).await;
            }
        }
        eventually("all clicks are counted", || async { people(&admin, "owner=all").await == 10 }).await;
        for (client, whose, on_go, on_first) in [(&ours, "", 3, 2), (&theirs, "", 5, 0), (&admin, "&owner=all", 8, 2)] {
            assert_eq!(people(client, &format!("domain={GO}{whose}")).await, on_go);
            assert_eq!(people(client, &format!("domain={first}{whose}")).await, on_first, "with those from before");
        }
        ours.get("/api/v1/stats?domain=go.test&owner=all").await.problem(403, "forbidden");
        for wrong in [
            "stats?domain=go.test&tag=t",
            "stats?domain=no.test",
            "stats/missing?domain=go.test",
            "links?domain=no.test",
        ] {
            admin.get(&format!("/api/v1/{wrong}")).await.problem(400, "invalid-query");
        }
        let missing = async || admin.get("/api/v1/stats/missing").await.json()["groups"]["code"][0]["value"].clone();
        eventually("the unknown code has its host", || async { missing().await == "go.test/typo" }).await;
        assert_eq!(ours.get("/api/v1/links/sale/stats?domain=go.test").await.json()["clicks"], 3);

        for query in [
            "domain=GO.test",
            "domain=go.test&tag=t",
            "domain=go.test&q=sale",
            "domain=go.test&sort=clicks",
            "q=https://go.test/sale",
            "q=go.test/sale",
        ] {
            assert_eq!(targets(&ours, query).await, json!(["https://example.com/go"]), "{query}");
        }
        assert_eq!(targets(&ours, &format!("domain={first}&q=sale")).await, json!(["https://example.com/first"]));
        assert_eq!(targets(&ours, &format!("domain={first}&q=https://go.test/sale")).await, json!([]));
        assert_eq!(targets(&theirs, "q=https://go.test/sale").await, json!([]));
    })
    .await;
}

#[tokio::test]
async fn pages_offer_a_domain_only_if_the_team_has_one_and_act_on_the_link_that_they_show() {
    let node = TestNode::start().await;
    let admin = node.client();
    register(&admin, "theirs.test", json!({ "teams": [1] })).await;
    let mut browser = Browser::signed_in(&admin, &new_key(&admin, "ours").await).await;
    assert_eq!(browser.submit("/ui/shorten", &[("url", "https://example.com/")]).await.status, 303);
    for page in ["/ui/new", "/ui/links", "/ui/statistics"] {
        assert!(!browser.open(page).await.text().contains("name=\"domain\""), "{page}");
    }
    let refused =
        browser.submit("/ui/shorten", &[("url", "https://example.com/kept"), ("domain", "theirs.test")]).await;
    assert!(refused.status == 403 && refused.text().contains("other teams") && refused.text().contains("/kept"));

    register(&admin, GO, json!({})).await;
    for page in ["/ui/new", "/ui/links", "/ui/statistics"] {
        let page = browser.open(page).await;
        assert!(page.text().contains("<option value=\"go.test\"") && !page.text().contains("theirs.test"), "{page:?}");
    }
    browser.submit("/ui/shorten", &[("url", "https://example.com/first"), ("alias", "sale")]).await;
    let made = browser
        .submit_and_follow("/ui/shorten", &[("url", "https://example.com/go"), ("alias", "sale"), ("domain", GO)])
        .await;
    assert!(made.text().contains("href=\"https://go.test/sale\""));
    let qr = async |query: &str| admin.get(&format!("/api/v1/links/sale/qr{query}")).await;
    assert!(qr("?domain=go.test").await.status == 200 && qr("?domain=go.test").await.body != qr("").await.body);

    let list = browser.open("/ui/links?domain=go.test").await;
    assert!(list.text().contains(">go.test/</span><bdi>sale<") && !list.text().contains("example.com/first"));
    let code = list.text().split("name=\"code\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    let asked = browser.submit("/ui/links", &[("do", "disable"), ("code", code)]).await;
    assert!(asked.text().contains("go.test/sale"), "{asked:?}");
    browser.submit("/ui/links", &[("do", "disable"), ("code", code), ("confirmed", "yes")]).await;
    assert_eq!([location(&admin, GO, "sale").await, admin.location("sale").await], ["", "https://example.com/first"]);
}

#[tokio::test]
async fn shlinks_field_and_the_host_of_a_call_of_yourls_choose_the_domain() {
    let node = TestNode::start().await;
    register(&node.client(), GO, json!({})).await;
    register(&node.client(), "theirs.test", json!({ "teams": [1] })).await;
    let client = node.client_of("ours", &LINKS).await;
    let shlink = |domain: Option<&str>| json!({ "longUrl": "https://example.com/", "customSlug": "a", "domain": domain, "findIfExists": true });
    for domain in [None, Some(GO), Some(GO), None] {
        assert_eq!(client.post("/rest/v3/short-urls", &shlink(domain)).await.json()["domain"], json!(domain));
    }
    assert_eq!(
        client.post("/rest/v3/short-urls", &shlink(Some("no.test"))).await.json()["invalidElements"],
        json!(["domain"])
    );
    let changed = client.patch("/rest/v3/short-urls/a?domain=go.test", &json!({ "title": "T" })).await.json();
    assert_eq!((&changed["shortUrl"], &changed["title"]), (&json!("https://go.test/a"), &json!("T")));
    assert_eq!(client.delete("/rest/v3/short-urls/a?domain=go.test").await.status, 204);
    assert_eq!(client.get("/rest/v3/short-urls/a?domain=go.test").await.json()["shortCode"], "a");
    assert_eq!(client.location("a").await, "https://example.com/");

    let token = client.get("/api/v1/token").await.json()["token"].as_str().unwrap().to_owned();
    let yourls = async |host: &str, query: &str| {
        let path = format!("/yourls-api.php?signature={token}&format=simple&{query}");
        node.visitor().get_with(&path, &[("host", host)]).await.text().to_owned()
    };
    assert_eq!(yourls(GO, "action=shorturl&keyword=b&url=https://example.com/go").await, "https://go.test/b");
    let on_first = yourls("theirs.test", "action=shorturl&keyword=b&url=https://example.com/first").await;
    assert_eq!(on_first, format!("http://{}/b", node.node.address));
    assert_eq!(yourls(GO, "action=expand&shorturl=b").await, "https://example.com/go");
    assert_eq!(yourls("other.test", "action=expand&shorturl=https://go.test/b").await, "https://example.com/go");
    assert_eq!(yourls("other.test", "action=expand&shorturl=b").await, "https://example.com/first");
}
