//! Chat programs that preview links and browsers that prefetch pages don't count as visitors.

use axum::body::Body;
use axum::http::Method;
use serde_json::json;

use crate::support::{TestNode, eventually};

const SECRET: &str = "https://example.com/secret";
const PERSON: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
/// The user agents of programs that fetch a link for a preview.
const PREVIEWS: [&str; 18] = [
    "Slackbot-LinkExpanding 1.0 (+https://api.slack.com/robots)",
    "Slack-ImgProxy (+https://api.slack.com/robots)",
    "Twitterbot/1.0",
    "Mozilla/5.0 (compatible; Bluesky Cardyb/1.1; +mailto:support@bsky.app)",
    "facebookexternalhit/1.1 (+http://www.facebook.com/externalhit_uatext.php)",
    "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_11_1) AppleWebKit/601.2.4 (KHTML, like Gecko) Version/9.0.1 Safari/601.2.4 \
     facebookexternalhit/1.1 Facebot Twitterbot/1.0",
    "WhatsApp/2.23.20.0",
    "WhatsApp/2",
    "TelegramBot (like TwitterBot)",
    "Mozilla/5.0 (compatible; Discordbot/2.0; +https://discordapp.com)",
    "LinkedInBot/1.0 (compatible; Mozilla/5.0; Apache-HttpClient +http://www.linkedin.com)",
    "Mozilla/5.0 (Windows NT 6.1; WOW64) SkypeUriPreview Preview/0.5 skype-url-preview@microsoft.com",
    "Mattermost-Bot/1.1",
    "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko; Google-PageRenderer Google) Chrome/56.0 Safari/537.36",
    "Synapse (bot; +https://github.com/matrix-org/synapse)",
    "Mozilla/4.0 (compatible; ms-office; MSOffice 16)",
    "Iframely/1.3.1 (+https://iframely.com/docs/about)",
    "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)",
];
/// The headers with which browsers mark prefetched pages.
const PREFETCHES: [(&str, &str); 5] = [
    ("sec-purpose", "prefetch"),
    ("sec-purpose", "prefetch;prerender"),
    ("purpose", "prefetch"),
    ("x-moz", "prefetch"),
    ("x-purpose", "preview"),
];

#[tokio::test]
async fn a_one_time_link_is_still_there_for_the_person_after_previews_and_prefetches() {
    let node = TestNode::start().await;
    let visitor = node.visitor();
    node.client().create(&json!({ "url": SECRET, "alias": "once", "max_visits": 1 })).await;
    for agent in PREVIEWS {
        for method in [Method::GET, Method::HEAD] {
            let request = visitor.request(method, "/once", &[("user-agent", agent)], Body::empty());
            let shown = visitor.send(request).await;
            assert_eq!((shown.status.as_u16(), shown.header("cache-control")), (200, "no-store"), "{agent}: {shown:?}");
            assert!(!format!("{shown:?}").contains("secret"), "{agent}: {shown:?}");
        }
    }
    for header in PREFETCHES {
        let refused = visitor.get_with("/once", &[header, ("user-agent", PERSON)]).await;
        refused.problem(403, "prefetch-refused");
        assert_eq!(refused.header("cache-control"), "no-store", "the browser must not cache the refusal");
        assert!(!format!("{refused:?}").contains("secret"), "{header:?}: {refused:?}");
    }
    let scanner = visitor.get_with("/once", &[("user-agent", PERSON), ("accept", "*/*")]).await;
    assert!(scanner.text().contains("Continue") && !format!("{scanner:?}").contains("secret"), "{scanner:?}");
    let person = visitor.get_with("/once?continue=1", &[("user-agent", PERSON)]).await;
    assert_eq!((person.status.as_u16(), person.header("location")), (302, SECRET));
    visitor.get("/once").await.problem(410, "link-used-up");
    visitor.get_with("/once", &[("user-agent", PREVIEWS[0])]).await.problem(410, "link-used-up");
}

#[tokio::test]
async fn programs_follow_a_one_time_link_at_once_and_browsers_one_with_more_visits() {
    let node = TestNode::start().await;
    for (agent, max_visits) in [("curl/8.17.0", 1), ("python-requests/2.33.0", 1), ("", 1), (PERSON, 2)] {
        let link = node.client().create(&json!({ "url": SECRET, "max_visits": max_visits })).await;
        let path = format!("/{}", link["code"].as_str().unwrap());
        let answer = node.visitor().get_with(&path, &[("user-agent", agent), ("accept", "text/html")]).await;
        assert_eq!(answer.header("location"), SECRET, "{agent}");
    }
}

#[tokio::test]
async fn a_visitor_who_is_mistaken_for_a_preview_can_continue() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": SECRET, "alias": "once", "max_visits": 1 })).await;
    let phone = [("user-agent", "Mozilla/5.0 (Linux; Android 9) AppleWebKit/537.36 Chrome/99 Mobile ExampleBot")];
    let page = node.visitor().get_with("/once?utm_source=mail&x=1", &phone).await;
    assert!(page.text().contains("<form") && page.text().contains("name=\"continue\" value=\"1\""), "{page:?}");
    assert!(page.text().contains("value=\"utm_source=mail&"), "the campaign still counts: {page:?}");
    assert_eq!(page.header("referrer-policy"), "no-referrer", "this page isn't where the visitor came from");
    assert!(
        !page.header("content-security-policy").contains("form-action"),
        "a form-action in the policy would block the redirect"
    );
    assert_eq!(node.visitor().get_with("/once?continue=1", &phone).await.header("location"), SECRET);
}

#[tokio::test]
async fn previews_and_prefetches_are_no_clicks() {
    let node = TestNode::start().await;
    let (client, visitor) = (node.client(), node.visitor());
    client.create(&json!({ "url": "https://example.com/", "alias": "open" })).await;
    for agent in PREVIEWS {
        let preview = visitor.get_with("/open", &[("user-agent", agent)]).await;
        assert_eq!(preview.header("location"), "https://example.com/", "the chat shows the target's title");
    }
    for header in PREFETCHES {
        visitor.get_with("/open", &[header]).await.problem(403, "prefetch-refused");
    }
    let cubot = "Mozilla/5.0 (Linux; Android 9; CUBOT X19) AppleWebKit/537.36 Chrome/99.0 Mobile Safari/537.36";
    for agent in [PERSON, cubot] {
        assert_eq!(visitor.get_with("/open", &[("user-agent", agent)]).await.status, 302);
    }
    let clicks = async || client.get("/api/v1/links/open/stats").await.json()["clicks"].as_u64();
    eventually("the clicks are counted", || async { clicks().await >= Some(2) }).await;
    assert_eq!(clicks().await, Some(2));
}

#[tokio::test]
async fn with_confirm_limited_every_limited_link_asks_for_confirmation() {
    let node = TestNode::start_with(&[("http.confirm_limited", "true")]).await;
    let (client, visitor) = (node.client(), node.visitor());
    client.create(&json!({ "url": SECRET, "alias": "once", "max_visits": 1 })).await;
    client.create(&json!({ "url": "https://example.com/", "alias": "open" })).await;
    for _ in 0..3 {
        let asked = visitor.get_with("/once", &[("user-agent", PERSON)]).await;
        assert_eq!((asked.status.as_u16(), asked.header("location")), (200, ""), "{asked:?}");
        assert_eq!(visitor.head("/once").await.status, 200);
    }
    assert_eq!(visitor.location("once?continue=1").await, SECRET);
    visitor.get("/once").await.problem(410, "link-used-up");
    assert_eq!(visitor.location("open").await, "https://example.com/");
}
