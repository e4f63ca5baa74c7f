//! How a link answers: its own preview for the crawlers of chats, and its own redirect status.

use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::people::between;
use crate::support::{Browser, TestNode};

const URL: &str = "https://example.com/secret";
const PATH: &str = "/api/v1/links/sale";
const SLACK: [(&str, &str); 1] = [("user-agent", CRAWLERS[0])];
const CRAWLERS: [&str; 8] = [
    "Slackbot-LinkExpanding 1.0 (+https://api.slack.com/robots)",
    "WhatsApp/2.23.20.0 A",
    "LinkedInBot/1.0 (compatible; Mozilla/5.0; Apache-HttpClient +http://www.linkedin.com)",
    "Twitterbot/1.0",
    "facebookexternalhit/1.1 (+http://www.facebook.com/externalhit_uatext.php)",
    "TelegramBot (like TwitterBot)",
    "Mozilla/5.0 (compatible; Discordbot/2.0; +https://discordapp.com)",
    "Mastodon/4.3.0 (http.rb/5.2.0; +https://social.example/)",
];
const OTHERS: [&str; 7] = [
    "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
    "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) Mobile/15E148 [LinkedInApp]/9.30",
    "Mozilla/5.0 (Linux; Android 15; wv) Chrome/131.0 Mobile Safari/537.36 WhatsApp/2.25",
    "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)",
    "Mozilla/5.0 (compatible; bingbot/2.0; +http://www.bing.com/bingbot.htm)",
    "Slack-ImgProxy (+https://api.slack.com/robots)",
    "curl/8.5.0",
];

#[tokio::test]
async fn preview_crawlers_get_the_tags_as_text_and_everybody_else_gets_the_redirect() {
    on_both_databases(async |admin| {
        let social = json!({ "title": "\"><script>", "description": "A & B", "image": "https://example.com/a.png" });
        let link = admin.create(&json!({ "url": URL, "alias": "sale", "social": social })).await;
        assert_eq!(link["social"], social);
        for agent in CRAWLERS {
            let page = admin.get_with("/sale?utm_source=x", &[("user-agent", agent)]).await;
            assert_eq!((page.header("cache-control"), page.header("vary")), ("no-store", "User-Agent"), "{agent}");
            let tags = ["title", "description", "image", "url"]
                .map(|tag| between(&page, &format!("og:{tag}\" content=\""), '"'));
            let url = format!("{}?utm_source=x", link["short_url"].as_str().unwrap());
            assert_eq!(tags, ["&#34;&#62;&#60;script&#62;", "A &#38; B", "https://example.com/a.png", &url]);
            assert!(!page.text().contains("<script") && !page.text().contains("secret"), "{page:?}");
        }
        for agent in OTHERS {
            let answer = admin.get_with("/sale", &[("user-agent", agent)]).await;
            let headers = ["location", "cache-control", "vary"].map(|name| answer.header(name));
            assert_eq!(headers, [URL, "private, no-cache", "User-Agent"], "{agent}");
        }
        assert!(admin.get_with("/sale+", &SLACK).await.text().contains("/secret"));
        let changed = admin.patch(PATH, &json!({ "social": { "title": "New", "image": null } })).await.json();
        assert_eq!(changed["social"], json!({ "title": "New", "description": "A & B" }));
        admin.put("/api/v1/domains/bad.example", &json!({ "action": "block" })).await;
        admin.patch(PATH, &json!({ "social": { "image": "https://bad.example/a.png" } })).await;
        assert!(!admin.get_with("/sale", &SLACK).await.text().contains("og:image"));
        admin.patch(PATH, &json!({ "social": null })).await;
        assert_eq!(admin.get_with("/sale", &SLACK).await.header("location"), URL);
    })
    .await;
}

#[tokio::test]
async fn a_preview_reveals_no_target_uses_no_visit_and_ends_with_the_link() {
    let node = TestNode::start().await;
    let (admin, social) = (node.client(), json!({ "title": "Headline" }));
    admin.create(&json!({ "url": URL, "alias": "sale", "social": social, "max_visits": 1, "password": "p" })).await;
    for path in ["/sale", "/sale?continue=1"] {
        let page = admin.get_with(path, &SLACK).await;
        assert!(page.text().contains("Headline") && !format!("{page:?}").contains("secret"), "{page:?}");
    }
    admin.get_with("/sale+", &SLACK).await.problem(401, "password-needed");
    assert_eq!(admin.get_with("/sale", &[("x-link-password", "p")]).await.header("location"), URL);
    admin.get_with("/sale", &SLACK).await.problem(410, "link-used-up");
    admin.patch(PATH, &json!({ "max_visits": null, "disabled": { "status": 451 } })).await;
    admin.get_with("/sale", &SLACK).await.problem(451, "link-blocked");
    admin.delete(PATH).await;
    admin.get_with("/sale", &SLACK).await.problem(410, "link-deleted");
    let past = "2020-01-01T00:00:00Z";
    admin.create(&json!({ "url": URL, "alias": "old", "social": social, "expires_at": past, "restore": {} })).await;
    admin.get_with("/old", &SLACK).await.problem(410, "link-expired");
}

#[tokio::test]
async fn anonymous_links_get_no_preview_and_bad_values_name_their_field() {
    let node = TestNode::start_open().await;
    let request = json!({ "url": URL, "social": { "title": "Your bank" } });
    node.visitor().try_create(&request).await.problem(403, "forbidden");
    node.visitor().create(&json!({ "url": URL, "alias": "sale" })).await;
    node.client().patch(PATH, &request).await.problem(403, "forbidden");
    let long = format!("https://example.com/{}", "a".repeat(2029));
    for (field, text) in [
        ("title", "a\nb"),
        ("description", &long),
        ("image", &long),
        ("image", "logo.png"),
        ("image", "https://u:p@example.com/a"),
        ("image", "ftp://example.com/a"),
    ] {
        let refused = node.client().try_create(&json!({ "url": URL, "social": { field: text } })).await;
        assert_eq!(refused.json()["field"], format!("social.{field}"), "{text}");
    }
}

#[tokio::test]
async fn a_link_has_its_own_status_with_the_usual_rules_for_caches_and_passwords() {
    let node = TestNode::start_with(&[("http.redirect_status", "307")]).await;
    let admin = node.client();
    admin.create(&json!({ "url": URL, "alias": "sale" })).await;
    for status in [Some(301), Some(302), None, Some(308)] {
        assert_eq!(
            admin.patch(PATH, &json!({ "redirect_status": status })).await.json()["redirect_status"],
            json!(status)
        );
        let answer = admin.get("/sale").await;
        assert_eq!(
            (answer.status.as_u16(), answer.header("cache-control")),
            (status.unwrap_or(307), "private, no-cache")
        );
    }
    admin.patch(PATH, &json!({ "redirect_status": 303 })).await.problem(422, "invalid-field");
    admin.patch(PATH, &json!({ "password": "p" })).await;
    let unlocked = Browser::new(&node.visitor()).send("/sale", &[], &[("password", "p")]).await;
    assert_eq!((unlocked.status.as_u16(), unlocked.header("cache-control")), (303, "no-store"));
}

#[tokio::test]
async fn a_preview_has_the_requested_name_and_no_other() {
    let node = TestNode::start().await;
    let link = json!({ "url": URL, "alias": "internal", "other_names": ["früh"], "forward_path": true,
        "social": { "description": "A" } });
    node.client().create(&link).await;
    for (end, kept) in [("", ""), (").", ""), ("/a%20b?c=d", "/a%20b?c=d")] {
        let page = node.visitor().get_with(&format!("/fr%C3%BCh{end}"), &SLACK).await;
        assert!(between(&page, "og:title\" content=\"", '"').ends_with("/früh"), "{page:?}");
        assert!(between(&page, "og:url\" content=\"", '"').ends_with(&format!("/fr%C3%BCh{kept}")), "{page:?}");
        assert!(!page.text().contains("internal"), "{page:?}");
    }
    let page = Browser::new(&node.visitor()).open("/fr%C3%BCh+").await;
    assert!(between(&page, "report?link=", '"').ends_with("fr%C3%BCh"), "{page:?}");
}
