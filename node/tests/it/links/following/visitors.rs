//! What the real program makes of a visitor: who uses up a visit, which rules match, and where a click came from.

use axum::body::Body;
use axum::http::Method;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{Browser, Client, Program, eventually, run_client};

const URL: &str = "https://example.com/secret";
const PAGE: (&str, &str) = ("accept", "text/html");

async fn start() -> (Program, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    (Program::start(&dir.path().join("data")).await, dir)
}

/// The statistics of all links, when they have this many requests.
async fn stats(client: &Client, requests: u64) -> Value {
    let read = async || client.get("/api/v1/stats").await.json();
    eventually("the visits are counted", || async {
        let stats = read().await;
        stats["people"].as_u64().unwrap() + stats["bots"].as_u64().unwrap() >= requests
    })
    .await;
    read().await
}

/// The value of a hidden field of a form.
fn field<'a>(page: &'a str, name: &str) -> &'a str {
    page.split(&format!("name=\"{name}\" value=\"")).nth(1).and_then(|rest| rest.split('"').next()).expect(name)
}

#[tokio::test]
async fn bots_use_up_no_visit_and_libraries_use_one_but_only_people_count_as_clicks() {
    let bots = [
        "Mozilla/5.0 (compatible; GoogleOther)",
        "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/142.0.0.0",
        "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/142.0.0.0 Safari/537.36 PingdomPageSpeed/1.0",
        "Mozilla/5.0 Probe (+https://a.example)",
        "http.rb/5.1.1 (Mastodon/4.2.0; +https://social.example/)",
        "Uptime-Kuma/2.0",
        "Blackbox Exporter/0.25.0",
        "check_http/v2.3.3 (monitoring-plugins 2.3.3)",
        "Mozilla/5.0 (X11; Linux x86_64) Research/1.0 (contact: team@163.example.)",
        "Mozilla/5.0 (X11; Linux x86_64) Research/1.0 (team@example dot com)",
        "Viber",
        "Viber/22.1.0.3 CFNetwork/1490.0.4 Darwin/23.2.0",
        "Mozilla/5.0 (Windows NT 10.0) AppleWebKit/537.36 QtWebEngine/6.5.3 Chrome/108.0.0.0 Safari/537.36 Viber",
    ];
    let libraries = [
        "python-requests/2.32.3",
        "go-resty/2.17.2 (https://github.com/go-resty/resty)",
        "Go-http-client/2.0",
        "okhttp/5.1.0 (Android)",
        "node",
        "got (https://github.com/sindresorhus/got)",
        "node-fetch/1.0 (+https://github.com/bitinn/node-fetch)",
        "PostmanRuntime/7.43.0",
    ];
    let people = [
        "",
        "curl/8.14.1",
        "Wget/1.25.0",
        "stint-loadtest/0.1.0",
        "Mozilla/5.0 (iPhone) Mobile/15E148 Instagram 312.0.1 (iPhone14,5; iOS 17_2; en_IR@calendar=gregorian; en)",
        "Mozilla/5.0 (iPhone) Mobile/15E148 [FBAN/FBIOS;FBLC/ar_EG@numbers=latn;rg=egzzzz]",
        "Health/7 CFNetwork/3826 Darwin/24.0",
        "Mozilla/5.0 (Linux; Android 13) Chrome/111.0.0.0 Mobile Safari/537.36 (Ecosia android@111.0.5563.116)",
        "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) Mobile/15E148 Safari/604.1 (Ecosia ios@10.2.1.2140)",
        "Mozilla/5.0 (Linux; Android 14; K; wv) Version/4.0 Chrome/130.0.0.0 Mobile Safari/537.36 Viber/23.9.0.1",
    ];
    let (program, _dir) = start().await;
    let client = program.client();
    client.create(&json!({ "url": URL, "alias": "limited", "max_visits": 99 })).await;
    client.create(&json!({ "url": URL, "alias": "open" })).await;
    for (agents, status) in [(&bots[..], 200), (&libraries, 302), (&people, 302)] {
        for agent in agents {
            assert_eq!(client.get_with("/limited", &[("user-agent", agent)]).await.status, status, "{agent}");
            assert_eq!(client.get_with("/open", &[("user-agent", agent), ("dnt", "1")]).await.status, 302, "{agent}");
        }
    }
    assert_eq!(client.get("/api/v1/links/limited/stats").await.json()["visits"], 8 + 10);
    let stats = stats(&client, 13 + 2 * 8 + 2 * 10).await;
    assert_eq!((&stats["people"], &stats["bots"]), (&json!(2 * 10), &json!(13 + 2 * 8)));
}

#[tokio::test]
async fn a_rule_with_a_code_that_does_not_exist_is_refused_unless_it_comes_from_an_export() {
    let ((old, dir), (new, _dir)) = (start().await, start().await);
    old.client().create(&json!({ "url": URL, "alias": "plain" })).await;
    for (name, value, advice) in [
        ("countries", "UK", "`GB`"),
        ("countries", "xx", "ISO 3166"),
        ("languages", "jp", "`ja`"),
        ("languages", "en-UK", "`GB`"),
    ] {
        let body = json!({ "url": URL, "rules": [{ "url": URL, name: [value] }] });
        for refused in [old.client().try_create(&body).await, old.client().patch("/api/v1/links/plain", &body).await] {
            assert!(refused.problem(422, "invalid-field").contains(advice), "{refused:?}");
            assert_eq!(refused.json()["field"], format!("rules[0].{name}"));
        }
    }
    let rules = json!([{ "url": URL, "languages": ["jp"], "countries": ["UK"] }]);
    old.client().create(&json!({ "url": URL, "rules": rules, "restore": {} })).await;
    let file = dir.path().join("links.ndjson");
    let file = file.to_str().unwrap();
    for (program, arguments) in [(&old, &["links", "export", "--output", file][..]), (&new, &["links", "import", file])]
    {
        let output = run_client(program, arguments).await;
        assert!(output.status.success(), "{output:?}");
    }
    let links = new.client().get("/api/v1/links").await.json();
    assert!(links["links"].as_array().unwrap().iter().any(|link| link["rules"] == rules), "{links}");
}

#[tokio::test]
async fn rules_match_a_language_with_a_script_and_chrome_on_an_ipad() {
    let (program, _dir) = start().await;
    let rules = json!([
        { "url": "https://a.example/taiwan", "languages": ["zh-TW"] },
        { "url": "https://a.example/mac", "devices": ["macos"] },
        { "url": "https://a.example/ios", "devices": ["ios"] },
    ]);
    program.client().create(&json!({ "url": "https://a.example/all", "alias": "app", "rules": rules })).await;
    let mac = "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 Version/26.0 Safari/605.1.15";
    for (header, target) in [
        (("accept-language", "zh-Hant-TW,zh;q=0.9"), "taiwan"),
        (("accept-language", "zh-Hant-HK"), "all"),
        (("user-agent", mac), "mac"),
        (("user-agent", &format!("{mac} CriOS/142")), "ios"),
    ] {
        let answer = program.client().get_with("/app", &[header]).await;
        assert_eq!(answer.header("location"), format!("https://a.example/{target}"), "{header:?}");
    }
}

#[tokio::test]
async fn a_click_keeps_its_referrer_behind_the_password_form_and_the_continue_button() {
    let (program, _dir) = start().await;
    let (client, browser) = (program.client(), Browser::new(&program.client()));
    client.create(&json!({ "url": URL, "alias": "locked", "password": "sesame" })).await;
    client.create(&json!({ "url": URL, "alias": "once", "max_visits": 1, "forward_query": true })).await;
    let news = ("referer", "https://news.example/private?q=1");
    let form = client.get_with("/locked", &[PAGE, news]).await;
    let again = browser.send("/locked", &[], &[("password", "x"), ("referrer", field(form.text(), "referrer"))]).await;
    let referrer = field(again.text(), "referrer");
    assert_eq!(referrer, "https://news.example", "the form has no path");
    assert_eq!(browser.send("/locked", &[], &[("password", "sesame"), ("referrer", referrer)]).await.status, 303);

    let form = client.get_with("/once", &[PAGE, news, ("user-agent", "ExampleBot")]).await;
    let path = format!("once?continue=1&continue_from={}&a=1", field(form.text(), "continue_from"));
    assert_eq!(client.location(&path).await, format!("{URL}?a=1"));
    assert_eq!(stats(&client, 2).await["groups"]["referrer"], json!([{ "value": "news.example", "people": 2 }]));
    let markup = client.get_with("/locked", &[PAGE, ("referer", "https://\"><xss>")]).await;
    assert!(!markup.text().contains("<xss"), "{markup:?}");
}

#[tokio::test]
async fn the_continue_button_forwards_the_query_byte_for_byte() {
    let (program, _dir) = start().await;
    let client = program.client();
    client.create(&json!({ "url": URL, "alias": "once", "max_visits": 1, "forward_query": true })).await;
    let query = "flag&q=a%20b&l=%E9&sig=a:b/c,d";
    let form = client.get_with(&format!("/once?{query}"), &[PAGE, ("user-agent", "ExampleBot")]).await;
    let value = html_escape::decode_html_entities(field(form.text(), "continue_query"));
    let sent: String = url::form_urlencoded::byte_serialize(value.as_bytes()).collect();
    assert_eq!(client.location(&format!("once?continue=1&continue_query={sent}")).await, format!("{URL}?{query}"));
}

#[tokio::test]
async fn a_post_without_a_password_gets_the_answer_that_fits_the_link() {
    let (program, _dir) = start().await;
    let client = program.client();
    client.create(&json!({ "url": URL, "alias": "once", "max_visits": 1 })).await;
    client.create(&json!({ "url": URL, "alias": "locked", "password": "sesame" })).await;
    for headers in [&[][..], &[("content-type", "application/x-www-form-urlencoded")]] {
        let post = async |path| client.send(client.request(Method::POST, path, headers, Body::from("a=1"))).await;
        let refused = post("/once").await;
        assert!(refused.problem(405, "method-not-allowed").contains("no password"));
        assert_eq!(refused.header("allow"), "GET,HEAD");
        post("/locked").await.problem(401, "password-needed");
        post("/nothing").await.problem(404, "link-not-found");
    }
    let old_form = Browser::new(&client).send("/once", &[], &[("password", "removed")]).await;
    assert_eq!((old_form.status.as_u16(), old_form.header("location")), (303, URL));
}

#[tokio::test]
async fn huge_targets_are_passed_on_byte_for_byte_and_stop_when_their_domain_is_blocked() {
    let (program, _dir) = start().await;
    let client = program.client();
    let block = async |pattern| client.put(&format!("/api/v1/domains/{pattern}"), &json!({ "action": "block" })).await;
    block("other.example").await;
    let own: Vec<String> = (0..6000).map(|number| format!("p{number}=%7e")).collect();
    let targets =
        [format!("https://good.example/?{}", own.join("&")), format!("https://ev{}il.example/", "%C2%AD".repeat(9000))];
    for (alias, url) in ["query", "host"].iter().zip(&targets) {
        client.create(&json!({ "url": url, "alias": alias, "forward_query": true })).await;
    }
    for _ in 0..2 {
        assert_eq!(client.location("query?P5999=1&p6000=2").await, format!("{}&p6000=2", targets[0]));
        assert_eq!(client.location("host").await, targets[1]);
    }
    block("evil.example").await;
    for _ in 0..2 {
        client.get("/host").await.problem(410, "target-blocked");
        assert_eq!(client.location("query").await, targets[0]);
    }
}
