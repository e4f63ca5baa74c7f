//! Statistics over HTTP: which requests count as what, who may see them, and their formats.

use axum::body::Body;
use axum::http::Method;
use http_body_util::BodyExt as _;
use serde_json::json;

use crate::support::fleet::{Fleet, FleetOptions, create_eventually};
use crate::support::statistics::wait_for_visits;
use crate::support::{Browser, DEADLINE, TestNode, away_from_midnight, eventually, faketime};

const FIREFOX: (&str, &str) = ("user-agent", "Mozilla/5.0 (X11; Linux x86_64; rv:145.0) Gecko/20100101 Firefox/145.0");
const PHONE: (&str, &str) = (
    "user-agent",
    "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 Mobile Safari/537.36",
);
const FIRST: (&str, &str) = ("x-forwarded-for", "192.0.2.1");
const SECOND: (&str, &str) = ("x-forwarded-for", "192.0.2.2");

async fn start() -> TestNode {
    TestNode::start_with(&[("http.trusted_proxies", "127.0.0.0/8")]).await
}

#[tokio::test]
async fn people_and_programs_are_counted_apart_and_only_people_who_agree_are_described() {
    away_from_midnight(0).await;
    let node = start().await;
    let (client, visitor) = (node.client(), node.visitor());
    client.create(&json!({ "url": "https://example.com/", "alias": "sale", "tags": ["shop"] })).await;
    let news = ("referer", "https://www.news.example/today?secret=1");
    let german = ("accept-language", "de-AT,de;q=0.9");
    for headers in [&[FIREFOX, FIRST, news, german][..], &[FIREFOX, FIRST], &[PHONE, SECOND, german]] {
        assert_eq!(visitor.get_with("/sale?utm_source=mail", headers).await.status, 302);
    }
    for wish in [("sec-gpc", "1"), ("dnt", "1")] {
        visitor.get_with("/sale?utm_source=secret", &[PHONE, wish, ("x-forwarded-for", "192.0.2.3"), news]).await;
    }
    for program in ["Slackbot-LinkExpanding 1.0", "Googlebot/2.1", "python-requests/2.32.3"] {
        visitor.get_with("/sale", &[("user-agent", program)]).await;
    }
    visitor.send(visitor.request(Method::HEAD, "/sale", &[FIREFOX], Body::empty())).await;
    visitor.get_with("/sale", &[FIREFOX, ("sec-purpose", "prefetch")]).await.problem(403, "prefetch-refused");
    for path in
        ["/api/v1/stats", "/api/v1/stats?tag=shop&tz=Asia/Kolkata&interval=hour&days=2", "/api/v1/stats?owner=all"]
    {
        let stats = wait_for_visits(&client, path, 5, 4).await;
        assert_eq!(stats["visitors"], 2, "{stats}");
        let expected = json!({
            "referrer": [{ "value": "", "people": 2 }, { "value": "news.example", "people": 1 }],
            "language": [{ "value": "de", "people": 2 }],
            "browser": [{ "value": "Firefox", "people": 2 }, { "value": "Chrome", "people": 1 }],
            "system": [{ "value": "Linux", "people": 2 }, { "value": "Android", "people": 1 }],
            "device": [{ "value": "computer", "people": 2 }, { "value": "phone", "people": 1 }],
            "utm_source": [{ "value": "mail", "people": 3 }],
        });
        assert_eq!(stats["groups"], expected, "{path}");
    }
    let link = client.get("/api/v1/links/sale/stats?interval=week&group=device&limit=1").await.json();
    assert_eq!((&link["clicks"], &link["period"]["people"]), (&json!(5), &json!(5)));
    assert_eq!(
        link["period"]["groups"]["device"],
        json!([{ "value": "computer", "people": 2 }, { "value": null, "people": 1 }])
    );
    assert_eq!(client.get("/api/v1/stats?tag=other").await.json()["people"], 0);
}

#[tokio::test]
async fn codes_that_do_not_exist_have_a_list_of_their_own() {
    let node = start().await;
    let (client, visitor) = (node.client(), node.visitor());
    for path in ["/lost", "/lost", "/typo", "/favicon.ico"] {
        assert_eq!(visitor.get_with(path, &[FIREFOX]).await.status, 404);
    }
    let stats = wait_for_visits(&client, "/api/v1/stats/missing", 3, 0).await;
    assert_eq!(stats["groups"]["code"], json!([{ "value": "lost", "people": 2 }, { "value": "typo", "people": 1 }]));
    assert_eq!(client.get("/api/v1/stats?owner=all").await.json()["people"], 0);
}

#[tokio::test]
async fn a_table_has_no_formulas() {
    away_from_midnight(0).await;
    let node = start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    node.visitor().get_with("/sale?utm_source=%3DHYPERLINK(1)&utm_term=a%2Cb", &[FIREFOX]).await;
    wait_for_visits(&node.client(), "/api/v1/stats", 1, 0).await;
    for path in ["/api/v1/stats?format=csv&days=1", "/api/v1/links/sale/stats?format=csv&days=1"] {
        let table = node.client().get(path).await;
        assert_eq!(table.header("content-type"), "text/csv; charset=utf-8");
        let text = table.text();
        assert!(text.starts_with("\u{feff}group,value,people,bots,visitors\n\"day\",\"20"), "{text}");
        assert!(text.contains("\"utm_source\",\"'=HYPERLINK(1)\",\"1\"") && text.contains("\"a,b\""), "{text}");
    }
}

#[tokio::test]
async fn a_click_arrives_while_somebody_watches() {
    let node = start().await;
    let client = node.client();
    client.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let mut stream = client.open("/api/v1/links/sale/stats/live").await;
    assert_eq!(stream.headers()["content-type"], "text/event-stream");
    for expected in ["data: {\"clicks\":0}", "data: {\"clicks\":1}"] {
        let event = tokio::time::timeout(DEADLINE, stream.frame()).await.unwrap().unwrap().unwrap();
        assert_eq!(event.into_data().unwrap(), format!("{expected}\n\n"));
        node.visitor().get_with("/sale", &[FIREFOX]).await;
    }
}

#[tokio::test]
async fn an_owner_can_open_32_streams_and_they_end_when_the_key_is_revoked() {
    const PATH: &str = "/api/v1/stats/live";
    let node = start().await;
    let body = json!({ "name": "dashboard", "owner": "shop", "scopes": ["links:read"] });
    let created = node.client().post("/api/v1/keys", &body).await.json();
    let client = node.client().with_key(created["key"].as_str());
    let mut streams = Vec::new();
    for _ in 0..32 {
        let stream = client.open(PATH).await;
        assert_eq!(stream.status(), 200);
        streams.push(stream);
    }
    client.get(PATH).await.problem(503, "overloaded");
    assert_eq!(node.client().open(PATH).await.status(), 200, "other owners have their own");
    drop(streams.pop());
    eventually("a closed stream makes room", || async { client.open(PATH).await.status() == 200 }).await;

    assert_eq!(node.client().delete(&format!("/api/v1/keys/{}", created["id"])).await.status, 204);
    for stream in streams {
        tokio::time::timeout(DEADLINE, stream.into_body().collect()).await.expect("it ends").unwrap();
    }
}

#[tokio::test]
async fn others_see_no_statistics_and_wrong_queries_are_refused() {
    let node = start().await;
    let (admin, other) = (node.client(), node.client_of("other", &["links:read"]).await);
    admin.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    node.visitor().get("/sale").await;
    wait_for_visits(&admin, "/api/v1/stats", 1, 0).await;
    assert_eq!(other.get("/api/v1/stats").await.json()["people"], 0, "these are its own links");
    for path in ["/api/v1/stats?owner=all", "/api/v1/stats?owner=1", "/api/v1/stats/missing"] {
        other.get(path).await.problem(403, "forbidden");
    }
    for path in ["/api/v1/stats", "/api/v1/stats/missing", "/api/v1/stats/live"] {
        node.visitor().get(path).await.problem(401, "unauthorized");
    }
    for query in [
        "tz=Mars/Olympus",
        "tz=../../etc/passwd",
        "interval=minute",
        "interval=hour&days=32",
        "until=tomorrow",
        "until=1970-01-02",
        "days=3661",
        "from=2026-01-01&days=3",
        "from=2026-01-02&until=2026-01-01",
        "from=2016-01-01&until=2026-12-01",
        "tagged=soon",
        "group=name",
        "limit=0",
        "limit=1001",
        "format=xml",
        "owner=all&tag=x",
        "x=1",
    ] {
        admin.get(&format!("/api/v1/stats?{query}")).await.problem(400, "invalid-query");
    }
    admin.get("/api/v1/links/sale/stats?tag=x").await.problem(400, "invalid-query");
}

#[tokio::test]
async fn markup_in_referrers_user_agents_and_campaigns_does_not_reach_a_page() {
    let node = start().await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let headers = [("referer", "https://<xss>.example/<xss>"), ("user-agent", "Mozilla/5.0 (<xss>) <xss>/1.0")];
    node.visitor().get_with("/sale?utm_source=%3Cxss%3E&utm_campaign=%3Cxss%3E", &headers).await;
    wait_for_visits(&node.client(), "/api/v1/stats", 1, 0).await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    for path in ["/ui/statistics", "/ui/links/sale"] {
        let page = browser.open(path).await;
        assert!(page.text().contains("xss") && !page.text().contains("<xss"), "{}", page.text());
    }
}

/// Real requests to real nodes, whose clocks show the day on which summer time ends in Europe. `clicks/replay.rs` has
/// many more clicks and faults, but no HTTP.
#[tokio::test]
async fn a_day_of_requests_is_counted_exactly_in_each_time_zone_although_nodes_and_redis_are_killed() {
    const TIMES: [&str; 6] = ["24 18:20", "24 22:10", "25 00:40", "25 01:40", "25 18:40", "25 23:10"];
    let fleet = Fleet::without_nodes(FleetOptions { source: "postgres", replicas: 0, ..FleetOptions::default() }).await;
    let mut counted = 0;
    for (visits, time) in (1..).zip(TIMES) {
        let now = format!("@2026-10-{time}:00");
        let clock = faketime::fixed(&now);
        let node = fleet.serve(visits, &[&clock[..], &[("STINT_IDS__SOURCE", "postgres")]].concat()).await;
        let (client, alias) = (node.client(), format!("sale-{visits}"));
        create_eventually(&client, &json!({ "url": "https://example.com/", "alias": alias })).await;
        if visits == 5 {
            fleet.redis.kill();
        }
        for _ in 0..visits {
            let (bot, preview) = (("user-agent", "Googlebot/2.1"), ("user-agent", "WhatsApp/2.25"));
            for headers in
                [&[FIREFOX][..], &[PHONE, ("dnt", "1")], &[bot], &[preview], &[PHONE, ("sec-purpose", "prefetch")]]
            {
                client.get_with(&format!("/{alias}"), headers).await;
            }
            client.head(&format!("/{alias}")).await;
        }
        counted += visits;
        wait_for_visits(&client, "/api/v1/stats", 2 * counted, 3 * counted).await;
        node.kill().await;
        if visits == 5 {
            fleet.redis.launch();
        }
    }
    let now = faketime::fixed("@2026-10-27 12:00:00");
    let node = fleet.serve(9, &[&now[..], &[("STINT_IDS__SOURCE", "postgres")]].concat()).await;
    // The hours of Sunday that have visits, and how many. In Berlin, there are two hours that begin at 2 o'clock.
    for (zone, hours) in [
        ("Europe/Berlin", &[(0, 2), (2, 3), (3, 4), (20, 5)][..]),
        ("America/New_York", &[(14, 5), (19, 6)]),
        ("Asia/Kolkata", &[(3, 2), (6, 3), (7, 4)]),
    ] {
        let path = format!("/api/v1/stats?until=2026-10-25&days=1&interval=hour&tz={zone}");
        let visits: u64 = hours.iter().map(|(_, visits)| visits).sum();
        let stats = wait_for_visits(&node.client(), &path, 2 * visits, 3 * visits).await;
        for &(hour, visits) in hours {
            assert_eq!(stats["intervals"][hour]["people"], 2 * visits, "{zone}: {stats}");
        }
    }
    // These clicks were on Sunday at 00:40 in UTC.
    for (query, days) in [
        ("days=3", json!([{ "day": "2026-10-25", "clicks": 6 }])),
        ("days=3&tz=America/Los_Angeles", json!([])),
        ("days=4&tz=America/Los_Angeles", json!([{ "day": "2026-10-24", "clicks": 6 }])),
        ("days=1&until=2026-10-25", json!([{ "day": "2026-10-25", "clicks": 6 }])),
        ("days=9&until=2026-10-24", json!([])),
    ] {
        let stats = node.client().get(&format!("/api/v1/links/sale-3/stats?{query}")).await.json();
        assert_eq!((&stats["clicks"], &stats["days"]), (&json!(6), &days), "{query}");
    }
}
