//! What the pages say about scans, the sources of a campaign and imported clicks, and that their tables and lists are whole.

use serde_json::json;

use crate::support::fleet::{Fleet, on_both_databases};
use crate::support::people::between;
use crate::support::statistics::wait_for_visits;
use crate::support::{Browser, TestNode, assert_says, away_from_midnight, in_parallel};

/// The row of a panel, as the page has it.
fn row(name: &str, clicks: u32) -> impl Fn(&str) -> bool {
    move |line| line.contains(&format!("<bdi>{name}</bdi>")) && line.contains(&format!("\"number\">{clicks}<"))
}

#[tokio::test]
async fn scans_are_counted_apart_and_their_marker_reaches_no_target() {
    let node = TestNode::start().await;
    let client = node.client();
    client.create(&json!({ "url": "https://example.com/", "alias": "plain" })).await;
    client.create(&json!({ "url": "https://example.com/", "alias": "passes", "forward_query": true })).await;
    for (path, target) in [
        ("plain", "https://example.com/"),
        ("plain?_qr", "https://example.com/"),
        ("passes?_qr", "https://example.com/"),
        ("passes?a=1&_qr=&b=2", "https://example.com/?a=1&b=2"),
        ("passes?qr&_qr=7", "https://example.com/?qr&_qr=7"),
    ] {
        assert_eq!(client.get(&format!("/{path}")).await.header("location"), target);
    }
    client.get_with("/plain?_qr", &[("sec-gpc", "1")]).await;
    client.get_with("/plain?_qr", &[("user-agent", "Googlebot")]).await;
    let stats = wait_for_visits(&client, "/api/v1/stats?group=via", 6, 1).await;
    assert_eq!(stats["groups"], json!({ "via": [{ "value": "qr", "people": 4 }] }));
    let page = Browser::signed_in(&client, &node.key).await.open("/ui/statistics").await;
    assert!(page.text().lines().any(row("Scans", 4)) && page.text().lines().any(row("Other clicks", 2)), "{page:?}");

    let image = async |query: &str| client.get(&format!("/api/v1/links/plain/qr{query}")).await.body;
    assert_eq!(image("").await, image("?count_scans=false").await);
    assert_ne!(image("").await, image("?count_scans=true").await);
    client.create(&json!({ "url": "https://example.com/", "alias": "once", "max_visits": 1 })).await;
    let question = client.get_with("/once?_qr", &[("user-agent", "Googlebot")]).await;
    assert!(
        question.text().contains("name=\"continue_query\" value=\"_qr\""),
        "the button keeps the marker: {question:?}"
    );
}

#[tokio::test]
async fn the_page_of_a_campaign_has_only_its_own_sources() {
    away_from_midnight(9).await;
    on_both_databases(async |admin| {
        let (browser, shop) = Browser::of_shop(&admin).await;
        shop.create(&json!({ "url": "https://example.com/?utm_campaign=xmas", "alias": "sale" })).await;
        for query in [
            "utm_source=mail",
            "utm_source=Mail&utm_campaign=Xmas",
            "utm_source=poster",
            "",
            "utm_source=mail&utm_campaign=easter",
        ] {
            shop.get(&format!("/sale?{query}")).await;
        }
        wait_for_visits(&shop, "/api/v1/stats", 5, 0).await;
        for address in ["statistics?tz=UTC", "statistics?tz=Asia/Tokyo&period=today", "links/sale?tz=America/Lima"] {
            let page = browser.open(&format!("/ui/{address}&campaign=XMAS")).await;
            let text = page.text().to_lowercase();
            for (source, clicks) in [("mail", 2), ("poster", 1), ("no known source", 1)] {
                assert!(text.lines().any(row(source, clicks)), "{address}, {source}: {text}");
            }
        }
    })
    .await;
}

#[tokio::test]
async fn a_saved_table_adds_up_as_its_page_does_and_has_every_link() {
    let node = TestNode::start().await;
    let (client, browser) = (node.client(), Browser::signed_in(&node.client(), &node.key).await);
    let link = |n: usize| json!({ "url": format!("https://example.com/?utm_campaign={}", ["xmas", "xmas", "Xmas"][n % 3]), "alias": format!("link-{n}") });
    assert_eq!(client.post("/api/v1/links/bulk", &(0..120).map(link).collect()).await.status, 200);
    in_parallel(4, 0..120_usize, async |n| {
        let site = ["https://facebook.com/", "https://l.facebook.com/"][n % 2];
        client.get_with(&format!("/link-{n}"), &[("referer", site)]).await
    })
    .await;
    wait_for_visits(&client, "/api/v1/stats", 120, 0).await;
    let table = browser.open("/ui/statistics?format=csv").await;
    for row in [r#""utm_campaign","xmas","120""#, r#""referrer","Facebook","120""#] {
        assert!(table.text().contains(row), "{row}: {}", table.text());
    }
    assert_eq!(table.text().matches("\n\"code\",").count(), 120);
    assert!(browser.open("/ui/statistics?all=links").await.text().contains("These are the first 100."));
}

#[tokio::test]
async fn every_share_of_a_team_is_listed() {
    on_both_databases(async |admin| {
        let (mut browser, _) = Browser::of_shop(&admin).await;
        for n in 0..101 {
            browser.submit("/ui/shared", &[("do", "share"), ("tag", &format!("tag-{n}"))]).await;
        }
        let [first, second] =
            [browser.open("/ui/statistics").await, browser.open("/ui/statistics?newer_shares=100").await];
        assert!(first.text().contains("?newer_shares=100#shared") && !second.text().contains("Show older ones"));
        let both = [first.text(), second.text()].concat();
        assert!((0..101).all(|n| both.matches(&format!("“tag-{n}”")).count() == 1), "{both}");
    })
    .await;
}

#[tokio::test]
async fn imported_clicks_are_explained_instead_of_denied() {
    const NEVER_CLICKED: &str = "No click was counted yet";
    let node = TestNode::start().await;
    let imported = json!([{ "url": "https://example.com/", "alias": "old", "restore": { "clicks": 1559 } }]);
    assert_eq!(node.client().post("/api/v1/links/bulk", &imported).await.status, 200);
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    let page = browser.open("/ui/links/old").await;
    assert!(page.text().contains("includes 1,559 clicks without a date"), "{}", page.text());
    assert!(!page.text().contains(NEVER_CLICKED));
    node.client().create(&json!({ "url": "https://example.com/new", "alias": "new" })).await;
    assert!(browser.open("/ui/links/new").await.text().contains(NEVER_CLICKED));
}

#[tokio::test]
async fn a_table_has_the_rows_of_its_page_and_all_includes_bots() {
    away_from_midnight(0).await;
    let node = TestNode::start().await;
    let (client, browser) = (node.client(), Browser::signed_in(&node.client(), &node.key).await);
    client.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    client.get_with("/sale", &[("user-agent", "Googlebot")]).await;
    wait_for_visits(&client, "/api/v1/stats", 0, 1).await;
    assert!(!browser.open("/ui/links/sale?period=all").await.text().contains("No click was counted"));
    client.get("/sale").await;
    client.get_with("/sale", &[("dnt", "1")]).await;
    wait_for_visits(&client, "/api/v1/stats", 2, 1).await;
    let table = browser.open("/ui/statistics?format=csv").await;
    for row in [r#""referrer","(not tracked)","1""#, r#","2","1","1""#, "\n\"total_before\",", "\n\"code_before\","] {
        assert!(table.text().contains(row), "{row}: {}", table.text());
    }
    // At any time, these zones have different dates.
    let since = async |zone: &str| {
        between(&browser.open(&format!("/ui/links/sale?tz={zone}")).await, "id=\"since\">", '<').to_owned()
    };
    assert_ne!(since("Pacific/Kiritimati").await, since("Pacific/Pago_Pago").await);
}

#[tokio::test]
async fn days_without_their_quarter_hours_are_said_to_be_those_of_utc_and_have_no_hours() {
    away_from_midnight(0).await;
    let fleet = Fleet::small(1).await;
    let key = fleet.client(0).post("/api/v1/keys", &json!({ "name": "k", "scopes": ["admin"] })).await.json();
    let browser = Browser::signed_in(&fleet.client(0), key["key"].as_str().unwrap()).await;
    let ago = |days: i64| {
        jiff::Timestamp::now().to_zoned_datetime(jiff::tz::TimeZone::UTC).date() - jiff::Span::new().days(days)
    };
    let old_day =
        format!("INSERT INTO click_days (key, clicks, day) VALUES (7, 1, '{}'::date - '1970-01-01')", ago(150));
    fleet.primary.execute_on("stint", &old_day);

    let limit = format!("Before {}, days begin at midnight in UTC", ago(100).strftime("%-d %B %Y"));
    for (zone, day, length) in [("Pacific/Auckland", ago(100), "shorter"), ("America/Lima", ago(101), "longer")] {
        let uneven = format!("So {} is {length}", day.strftime("%-d %B"));
        for format in ["", "csv"] {
            let page = browser.open(&format!("/ui/statistics?period=year&tz={zone}&format={format}")).await;
            assert_says(&page, &[&limit, &uneven]);
        }
    }
    for query in ["period=year&tz=UTC", "period=30d&tz=Pacific/Auckland"] {
        assert!(!browser.open(&format!("/ui/statistics?{query}")).await.text().contains(&limit), "{query}");
    }
    for (day, interval) in [(ago(150), "\"day\""), (ago(50), "\"hour\"")] {
        let table = browser.open(&format!("/ui/statistics?from={day}&until={day}&by=hour&tz=UTC&format=csv")).await;
        assert!(table.text().lines().nth(1).unwrap().starts_with(interval), "{table:?}");
    }
}

#[tokio::test]
async fn campaigns_that_count_together_are_marked_and_a_campaigns_table_claims_no_bots() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    let (latin, japanese) = ("x".repeat(64), "春".repeat(21));
    for (number, campaign) in
        [format!("{latin}-A"), format!("{latin}-B"), format!("{japanese}一"), "short".to_owned()].iter().enumerate()
    {
        let alias = format!("link-{number}");
        shop.create(&json!({ "url": format!("https://example.com/?utm_campaign={campaign}"), "alias": alias })).await;
        shop.location(&alias).await;
    }
    wait_for_visits(&shop, "/api/v1/stats", 4, 0).await;
    let [latin_cut, japanese_cut] = [&latin, &japanese].map(|name| format!("{name}…"));
    for format in ["", "csv"] {
        let page = browser.open(&format!("/ui/statistics?format={format}")).await;
        assert_says(&page, &[&latin_cut, &japanese_cut, "count together"]);
        assert!(!page.text().contains("short…"));
    }
    let one = browser.open(&format!("/ui/statistics?campaign={latin}-A")).await;
    assert_says(&one, &[&format!("<bdi>{latin_cut}</bdi>"), "count together"]);
    let table = browser.open("/ui/statistics?campaign=short&format=csv").await;
    let total = table.text().lines().find(|line| line.starts_with("\"total\"")).unwrap();
    assert!(total.ends_with(r#""1","","""#), "{total}");

    for (link, is_hidden) in [("link-0", false), ("link-3", true)] {
        let form = browser.open(&format!("/ui/links/{link}/settings")).await;
        assert_eq!(between(&form, "data-if-longer=", '>').ends_with(" hidden"), is_hidden);
    }
}

#[tokio::test]
async fn the_form_for_sharing_names_what_a_stranger_sees() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    assert_says(&browser.open("/ui/links/sale").await, &["the sites that visitors came from", "terms and contents"]);
}

#[tokio::test]
async fn the_preview_of_rocket_chat_is_a_bot() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "once" })).await;
    let agent = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/41.0.2227.0 Safari/537.36 Rocket.Chat/7.0";
    node.visitor().get_with("/once", &[("user-agent", agent)]).await;
    wait_for_visits(&node.client(), "/api/v1/stats", 0, 1).await;
}
