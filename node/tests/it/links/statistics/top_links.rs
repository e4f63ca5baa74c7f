//! The top links and tags, campaigns in targets, countries from a proxy, and resetting statistics.

use serde_json::{Value, json};

use crate::support::fleet::on_both_databases;
use crate::support::statistics::wait_for_visits;
use crate::support::{Browser, Client, TestNode, in_parallel};

async fn click(client: &Client, path: &str, times: usize) {
    for _ in 0..times {
        assert_eq!(client.get(path).await.status, 302, "{path}");
    }
}

/// Formats one breakdown of the statistics, such as by country, as `value=clicks …`.
fn group(stats: &Value, name: &str) -> String {
    let rows = stats["groups"][name].as_array().into_iter().flatten();
    rows.map(|row| format!("{}={}", row["value"].as_str().unwrap_or("others"), row["people"]))
        .collect::<Vec<_>>()
        .join(" ")
}

#[tokio::test]
async fn a_tag_that_is_added_later_has_the_earlier_clicks_of_its_links() {
    on_both_databases(async |admin| {
        let (browser, shop) = Browser::of_shop(&admin).await;
        for (alias, tags, clicks) in [("hat", json!(["Xmas"]), 2), ("scarf", json!([]), 5), ("sock", json!(["x"]), 0)] {
            shop.create(&json!({ "url": "https://example.com/", "alias": alias, "tags": tags })).await;
            click(&shop, &format!("/{alias}"), clicks).await;
        }
        wait_for_visits(&shop, "/api/v1/stats", 7, 0).await;
        assert_eq!(shop.patch("/api/v1/links/scarf", &json!({ "tags": ["xmas"] })).await.status, 200);
        let stats = shop.get("/api/v1/stats?group=code,tag&interval=month&days=800&tz=Asia/Kolkata").await.json();
        assert_eq!([group(&stats, "code"), group(&stats, "tag")], ["scarf=5 hat=2", "xmas=5 Xmas=2"]);
        assert!(stats["from"].as_str().unwrap().contains("-01T00:00:00") && stats["partial"].is_null(), "{stats}");
        assert_eq!(shop.get("/api/v1/stats?tag=xmas").await.json()["people"], 0);
        assert_eq!(shop.get("/api/v1/stats?tag=xmas&tagged=now").await.json()["people"], 5);
        assert!(browser.open("/ui/statistics?tag=XMAS&period=all").await.text().contains("<dd>7</dd>"));
        assert_eq!(group(&admin.get("/api/v1/stats?group=code").await.json(), "code"), "", "another team's links");
    })
    .await;
}

#[tokio::test]
async fn among_over_a_thousand_links_the_best_of_the_period_are_found_and_counted_exactly() {
    on_both_databases(async |admin| {
        let (browser, shop) = Browser::of_shop(&admin).await;
        // The old links have more all-time clicks than the new links will get.
        let old = |n| json!({ "url": "https://example.com/", "alias": format!("old-{n}"), "tags": ["old"], "restore": { "clicks": 9 } });
        assert_eq!(shop.post("/api/v1/links/bulk", &(0..1100).map(old).collect()).await.status, 200);
        in_parallel(8, 0..150, async |n| click(&shop, &format!("/old-{n}"), 1).await).await;
        wait_for_visits(&shop, "/api/v1/stats", 150, 0).await;
        for (alias, clicks) in [("late", 4), ("later", 3)] {
            shop.create(&json!({ "url": "https://example.com/", "alias": alias, "tags": ["new"] })).await;
            click(&shop, &format!("/{alias}"), clicks).await;
        }
        for (client, owner) in [(&shop, ""), (&admin, "&owner=all")] {
            let stats = wait_for_visits(client, &format!("/api/v1/stats?group=code&limit=2{owner}"), 157, 0).await;
            assert_eq!((&*group(&stats, "code"), &stats["partial"]), ("late=4 later=3", &json!(true)));
        }
        assert_eq!(group(&shop.get("/api/v1/stats?group=tag").await.json(), "tag"), "old=150 new=7");
        let decade = shop.get("/api/v1/stats?group=code,tag&limit=2&days=3650").await.json();
        assert_eq!([group(&decade, "code"), group(&decade, "tag")], ["late=4 later=3", "old=150 new=7"]);
        let tagged = shop.get("/api/v1/stats?tag=old&tagged=now").await.json();
        assert_eq!((&tagged["people"], &tagged["partial"]), (&json!(150), &json!(true)));
        for path in ["/ui/statistics?tag=old", "/ui/statistics?tag=old&format=csv"] {
            assert!(browser.open(path).await.text().contains("Over 1,000 links have this tag"), "{path}");
        }
        assert_eq!(shop.patch("/api/v1/links/late", &json!({ "tags": ["added"] })).await.status, 200);
        let tags = group(&shop.get("/api/v1/stats?group=tag").await.json(), "tag");
        assert_eq!(tags, "old=150 new=7", "all tags follow the same rule");
        let unclicked = |n| json!({ "url": format!("https://example.com/{n}"), "tags": ["added"] });
        assert_eq!(shop.post("/api/v1/links/bulk", &(0..1000).map(unclicked).collect()).await.status, 200);
        let page = browser.open("/ui/statistics?tag=added&period=all").await;
        for words in ["No link was clicked in this time while it had the tag.", "The top links have all", ">late</a>"] {
            assert!(page.text().contains(words), "{words}: {}", page.text());
        }
    })
    .await;
}

#[tokio::test]
async fn a_tag_of_many_links_with_one_click_each_leads_the_top_tags() {
    on_both_databases(async |admin| {
        let (browser, shop) = Browser::of_shop(&admin).await;
        // The links of the mailing lead neither the day nor all time, and over a hundred other tags do.
        let link = |n: usize| {
            let (tag, clicks) = if n < 110 { (format!("tag-{n}"), 9) } else { ("mailing".to_owned(), 1) };
            json!({ "url": "https://example.com/", "alias": format!("link-{n}"), "tags": [tag], "restore": { "clicks": clicks } })
        };
        assert_eq!(shop.post("/api/v1/links/bulk", &(0..1100).map(link).collect()).await.status, 200);
        in_parallel(8, 0..110, async |n| click(&shop, &format!("/link-{n}"), 2).await).await;
        wait_for_visits(&shop, "/api/v1/stats", 220, 0).await;
        in_parallel(8, 110..140, async |n| click(&shop, &format!("/link-{n}"), 1).await).await;
        for days in [30, 365] {
            let stats = wait_for_visits(&shop, &format!("/api/v1/stats?group=tag&limit=1&days={days}"), 250, 0).await;
            assert_eq!(group(&stats, "tag"), "mailing=30");
        }
        assert!(browser.open("/ui/statistics").await.text().contains(">mailing</a>"));
        assert!(browser.open("/ui/statistics?format=csv").await.text().contains(r#""tag","mailing","30""#));
    })
    .await;
}

#[tokio::test]
async fn days_that_can_not_be_shown_are_explained() {
    let node = TestNode::start().await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    for (days, advice) in [
        ("until=2026-12-01", "Choose the first and the last day."),
        ("from=1900-01-01&until=1900-02-01", "Choose days in the years 1971 to 9998."),
        ("from=2026-01-01&until=9999-12-31", "Choose days in the years 1971 to 9998."),
        ("from=2026-12-02&until=2026-12-01", "The first day must not be after the last one."),
    ] {
        assert!(browser.open(&format!("/ui/statistics?{days}")).await.text().contains(advice), "{days}");
        let table = browser.open(&format!("/ui/statistics?{days}&format=csv")).await;
        assert!(table.status == 400 && table.text().contains(advice), "{days}: {}", table.text());
    }
}

#[tokio::test]
async fn the_campaign_of_the_target_counts_unless_the_short_url_has_its_own() {
    let node = TestNode::start().await;
    let (client, rule) =
        (node.client(), json!({ "url": "https://example.com/?utm_campaign=german", "languages": ["de"] }));
    let url = format!("https://example.com/?x={}&utm_campaign=xmas&utm_source=mail#?utm_term=no", "x".repeat(2000));
    client.create(&json!({ "url": url, "alias": "plain" })).await;
    client.create(&json!({ "url": url, "alias": "ruled", "rules": [rule], "forward_query": true })).await;
    click(&client, "/plain", 2).await;
    click(&client, "/plain?utm_source=poster", 1).await;
    click(&client, "/ruled?utm_campaign=Xmas", 1).await;
    client.get_with("/ruled", &[("accept-language", "de")]).await;
    for path in ["/plain", "/plain?utm_campaign=private"] {
        client.get_with(path, &[("dnt", "1")]).await;
    }
    let stats = wait_for_visits(&client, "/api/v1/stats", 7, 0).await;
    let groups = ["utm_campaign", "utm_source", "utm_term"].map(|name| group(&stats, name));
    assert_eq!(groups, ["xmas=4 Xmas=1 german=1", "mail=4 poster=1", ""]);
}

#[tokio::test]
async fn only_a_trusted_proxy_names_the_country_for_statistics_and_rules() {
    for (proxies, countries, target) in
        [("127.0.0.0/8", "AT=2", "https://example.at/"), ("192.0.2.0/24", "", "https://example.com/")]
    {
        let node =
            TestNode::start_with(&[("http.trusted_proxies", proxies), ("clicks.country_header", "CF-IPCountry")]).await;
        let (client, rules) = (node.client(), json!([{ "url": "https://example.at/", "countries": ["AT"] }]));
        client.create(&json!({ "url": "https://example.com/", "alias": "sale", "rules": rules })).await;
        assert_eq!(client.get_with("/sale", &[("cf-ipcountry", "AT")]).await.header("location"), target);
        for value in ["at", "XX", "T1", "<b>"] {
            client.get_with("/sale", &[("cf-ipcountry", value)]).await;
        }
        assert_eq!(group(&wait_for_visits(&client, "/api/v1/stats", 5, 0).await, "country"), countries);
    }
}

#[tokio::test]
async fn a_reset_takes_a_links_clicks_out_of_all_sums_and_leaves_the_others() {
    on_both_databases(async |admin| {
        let (mut browser, shop) = Browser::of_shop(&admin).await;
        for (alias, clicks) in [("test", 3), ("real", 2)] {
            let url = format!("https://example.com/?utm_campaign={alias}");
            shop.create(&json!({ "url": url, "alias": alias, "max_visits": 9 })).await;
            click(&shop, &format!("/{alias}"), clicks).await;
        }
        wait_for_visits(&shop, "/api/v1/stats", 5, 0).await;
        let page = browser.submit_and_follow("/ui/links/test/reset", &[]).await;
        assert!(page.text().contains("No click was counted yet"), "{}", page.text());
        let link = shop.get("/api/v1/links/test/stats").await.json();
        assert_eq!((&link["clicks"], &link["days"], &link["visits"]), (&json!(0), &json!([]), &json!(3)));
        for (client, query) in [(&shop, "interval=day"), (&shop, "interval=hour&days=2"), (&admin, "owner=all")] {
            let stats = wait_for_visits(client, &format!("/api/v1/stats?group=code,utm_campaign&{query}"), 2, 0).await;
            assert_eq!([group(&stats, "code"), group(&stats, "utm_campaign")], ["real=2"; 2], "{query}");
        }
        click(&shop, "/test", 1).await;
        wait_for_visits(&shop, "/api/v1/stats", 3, 0).await;
        assert_eq!(shop.delete("/api/v1/links/real/stats").await.status, 204);
        assert_eq!(group(&wait_for_visits(&shop, "/api/v1/stats?group=code", 1, 0).await, "code"), "test=1");
    })
    .await;
}
