//! The pages for browsers: they work without scripts and behind a proxy that adds a path prefix, and reveal and change
//! nothing for those who haven't signed in.

use axum::body::Body;
use axum::http::Method;
use html_escape::decode_html_entities;
use serde_json::json;

use crate::support::fleet::{Fleet, FleetOptions};
use crate::support::{Browser, TestNode, addresses, eventually, open};

const HTML: &str = "text/html; charset=utf-8";

#[tokio::test]
async fn the_pages_work_without_scripts_and_put_no_key_into_an_address() {
    let node = TestNode::start().await;
    let mut browser = Browser::new(&node.client());
    let (front, sign_in) = (browser.open("/").await, browser.open("/login").await);
    assert!(!front.text().contains("name=\"url\"") && addresses(&front).contains(&"/login".to_owned()), "{front:?}");
    for key in ["", "stint_wrong", "a\nb"] {
        let refused = browser.submit("/login", &[("key", key)]).await;
        assert_eq!((refused.status.as_u16(), refused.header("content-type")), (401, HTML));
        assert_eq!(refused.header("set-cookie"), "");
    }
    let unsaved = browser.submit("/ui/shorten", &[("url", "https://example.com/")]).await;
    assert_eq!(unsaved.header("location"), "/login?next=%2Fui%2Fshorten&unsaved=yes");

    let entered = browser.submit("/login", &[("key", &node.key)]).await;
    assert_eq!((entered.status.as_u16(), entered.header("location")), (303, "/"));
    let target = "https://example.com/?a=1&b=ü+%20";
    let made = browser.submit_and_follow("/ui/shorten", &[("url", target)]).await;
    assert_eq!((made.status.as_u16(), made.header("content-type")), (200, HTML), "{made:?}");
    for page in [&sign_in, &entered, &made] {
        assert!(!format!("{page:?}").contains(&node.key), "the key isn't sent back");
        let forms: Vec<_> = page.text().split("<form").skip(1).map(|form| form.split('>').next().unwrap()).collect();
        assert!(forms.iter().all(|form| form.contains("method=\"post\"") || form.contains("search")), "{forms:?}");
    }
    let own = format!("http://{}", node.node.address);
    let short = addresses(&made).into_iter().find(|address| address.starts_with(&own)).expect("the short URL is shown");
    assert_eq!(node.visitor().location(&short[own.len() + 1..]).await, "https://example.com/?a=1&b=%C3%BC+%20");
    let refused = browser.submit("/ui/shorten", &[("url", "example")]).await;
    assert!(refused.status == 422 && refused.text().contains("write it as https://"), "{refused:?}");
}

#[tokio::test]
async fn a_custom_link_has_the_name_last_day_and_tags_from_the_form() {
    let node = TestNode::start().await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    let fields = [("url", "https://a.example/"), ("alias", "spring"), ("expires_at", "2099-05-31"), ("tags", "b, a")];
    assert_eq!(browser.submit("/ui/shorten", &fields).await.status, 303);
    let link = node.client().get("/api/v1/links/spring").await.json();
    assert_eq!((&link["expires_at"], &link["tags"]), (&json!("2099-05-31T23:59:59.999Z"), &json!(["a", "b"])));
    let taken = browser.submit("/ui/shorten", &[("url", "https://b.example/"), fields[1], fields[2]]).await;
    assert_eq!(taken.status, 409);
    assert!(taken.text().contains("value=\"2099-05-31\""), "the form keeps what was entered: {taken:?}");
}

#[tokio::test]
async fn a_form_on_another_site_changes_nothing() {
    let node = TestNode::start_open().await;
    let (visitor, own) = (Browser::new(&node.client()), format!("http://{}", node.node.address));
    let signed_in = Browser::signed_in(&node.client(), &node.key).await;
    let foreign = [
        ("origin", "https://evil.example"),
        ("origin", "null"),
        ("sec-fetch-site", "cross-site"),
        ("sec-fetch-site", "same-site"),
    ];
    let fields = [("url", "https://example.com/")];
    for header in foreign {
        for (browser, path) in
            [(&visitor, "/ui/shorten"), (&signed_in, "/ui/shorten"), (&visitor, "/login"), (&signed_in, "/logout")]
        {
            let refused = browser.send(path, &[header], &fields).await;
            assert_eq!(refused.status, 403, "{path}, {header:?}: {refused:?}");
        }
    }
    let from_here = ("sec-fetch-site", "same-origin");
    for (path, token) in [("/ui/shorten", ""), ("/ui/shorten", "0123456789abcdef0123456789abcdef"), ("/logout", "")] {
        let refused = signed_in.send(path, &[from_here], &[fields[0], ("csrf", token)]).await;
        assert_eq!(refused.status, 403, "the token of the session is missing: {refused:?}");
    }
    assert_eq!(node.client().get("/api/v1/links?owner=all").await.json()["links"], json!([]));

    // The API accepts a session cookie only in requests from Stint's own pages.
    let (cookie, body) = (("cookie", signed_in.cookie.as_str()), json!({ "name": "new", "scopes": ["ids"] }));
    for header in foreign.into_iter().chain([("user-agent", "curl/8")]) {
        let refused = node.visitor().post_with("/api/v1/keys", &[cookie, header], &body).await;
        refused.problem(401, "unauthorized");
    }
    assert_eq!(node.visitor().post_with("/api/v1/keys", &[cookie, from_here], &body).await.status, 201);
    for header in [("origin", own.as_str()), from_here, ("user-agent", "curl/8")] {
        assert_eq!(visitor.send("/ui/shorten", &[header], &fields).await.status, 200, "{header:?}");
    }
}

#[tokio::test]
async fn a_session_can_not_be_forged_and_ends_when_the_visitor_signs_out() {
    let (node, other) = (TestNode::start().await, TestNode::start().await);
    let mut browser = Browser::new(&node.client());
    let entered = browser.submit("/login", &[("key", &node.key)]).await;
    assert!(entered.header("set-cookie").ends_with("; Path=/; Max-Age=1209600; HttpOnly; SameSite=Lax"), "{entered:?}");
    let visitor = node.visitor();
    let works = async |cookie: &str| visitor.get_with("/api/v1/links", &[("cookie", cookie)]).await.status == 200;
    let cookie = browser.cookie.clone();
    assert!(works(&cookie).await && works(&format!("a=b; {cookie}; c=d")).await);
    let start = cookie.find('=').unwrap() + 1;
    for at in [start, start + 24, usize::midpoint(start, cookie.len()), cookie.len() - 1] {
        let digit = if &cookie[at..=at] == "0" { "1" } else { "0" };
        let changed = format!("{}{digit}{}", &cookie[..at], &cookie[at + 1..]);
        assert!(!works(&changed).await && !works(&cookie[..at]).await, "{changed}");
    }
    let foreign = Browser::signed_in(&other.client(), &other.key).await;
    assert!(!works(&foreign.cookie).await, "it is the session of another deployment");

    assert_eq!(browser.submit("/logout", &[]).await.header("location"), "/");
    assert_eq!(browser.cookie, "stint_session=");
    assert!(browser.open("/").await.text().contains("Sign in"));
}

#[tokio::test]
async fn signing_in_leads_back_to_the_page_but_never_to_another_site() {
    let node = TestNode::start().await;
    let mut browser = Browser::new(&node.client());
    let asked = browser.open("/ui/links?q=a").await;
    assert_eq!((asked.status.as_u16(), asked.header("location")), (303, "/login?next=%2Fui%2Flinks%3Fq%3Da"));
    let page = browser.open(asked.header("location")).await;
    assert!(decode_html_entities(page.text()).contains("name=\"next\" value=\"/ui/links?q=a\""), "{page:?}");
    for (next, location) in [
        ("/ui/links?q=a", "/ui/links?q=a"),
        ("https://evil.example/", "/"),
        ("//evil.example/", "/"),
        ("/\\evil.example/", "/"),
        ("/.//evil.example/", "/"),
    ] {
        let entered = browser.submit("/login", &[("key", &node.key), ("next", next)]).await;
        assert_eq!(entered.header("location"), location, "{next}");
    }
}

#[tokio::test]
async fn a_session_works_on_every_node_until_its_key_is_revoked_on_one() {
    let options = FleetOptions { source: "postgres", replicas: 0, nodes: 2, ..FleetOptions::default() };
    let fleet = Fleet::start(options).await;
    let body = json!({ "name": "laptop", "scopes": ["links:read"] });
    let created = fleet.client(0).post("/api/v1/keys", &body).await.json();
    let browser = Browser::signed_in(&fleet.client(0), created["key"].as_str().unwrap()).await;
    let other = fleet.client(1).with_key(None);
    let status = async || other.get_with("/api/v1/links", &[("cookie", browser.cookie.as_str())]).await.status;
    assert_eq!(status().await, 200);
    assert_eq!(fleet.client(0).delete(&format!("/api/v1/keys/{}", created["id"])).await.status, 204);
    eventually("the end of the session", || async { status().await == 401 }).await;
}

#[tokio::test]
async fn nothing_that_people_enter_becomes_code_in_a_page() {
    const HOSTILE: &str = "\"'><script>alert(1)</script>";
    let node = TestNode::start().await;
    let key = node.client().post("/api/v1/keys", &json!({ "name": HOSTILE, "scopes": ["links:write"] })).await.json();
    node.client().create(&json!({ "url": format!("https://a.example/?{HOSTILE}"), "alias": "shown" })).await;
    let mut browser = Browser::signed_in(&node.client(), key["key"].as_str().unwrap()).await;
    let encoded = "%22%27%3E%3Cscript%3Ealert(1)%3C%2Fscript%3E";
    let fields = ["url", "alias", "expires_at", "tags"].map(|field| (field, HOSTILE));
    let valid = [&[("url", "https://a.example/")][..], &fields[1..]].concat();
    for page in [
        browser.open("/").await,
        browser.open("/shown+").await,
        browser.open(&format!("/{encoded}")).await,
        browser.open(&format!("/static/{encoded}")).await,
        browser.open(&format!("/login?next={encoded}")).await,
        browser.submit("/ui/shorten", &fields).await,
        browser.submit("/ui/shorten", &valid).await,
    ] {
        let (text, policy) = (page.text(), page.header("content-security-policy"));
        assert!(policy.starts_with("default-src 'none'; ") && !policy.contains("unsafe"), "{page:?}");
        assert!(decode_html_entities(text).contains("alert(1)") || page.status == 404, "{page:?}");
        assert!(!text.contains("<script>") && !text.contains("\"'>"), "{page:?}");
        assert!(!text.contains("<style") && !text.contains(" style=") && !text.contains(" onclick="), "{page:?}");
    }
}

#[tokio::test]
async fn a_browser_gets_a_page_for_every_error() {
    let node = TestNode::start().await;
    let (visitor, browser) = (node.visitor(), Browser::new(&node.client()));
    node.client().create(&json!({ "url": "https://example.com/", "alias": "gone" })).await;
    node.client().delete("/api/v1/links/gone").await;
    for path in [
        "/missing1",
        "/missing1/",
        "/gone/",
        "/gone+",
        "/a/b/c",
        "//",
        "/%ff/",
        "/docs/none",
        "/docs/problems/none",
        "/docs/problems/none/",
        "/static/none.js",
        "/robots.txt",
        "/api",
    ] {
        let page = browser.open(path).await;
        assert!(page.status.is_client_error(), "{path}: {page:?}");
        assert_eq!(page.header("content-type"), HTML, "{path}: {page:?}");
        assert!(page.text().contains("<h1>"), "{path}: {page:?}");
        let problem = visitor.get(path).await;
        assert_eq!(problem.header("content-type"), "application/problem+json", "other clients get JSON: {path}");
    }
    let request = visitor.request(Method::DELETE, "/", &[("accept", "text/html")], Body::empty());
    assert_eq!(visitor.send(request).await.header("content-type"), HTML);
    // Some HTTP libraries accept HTML by default, although they expect JSON.
    browser.open("/api/v1/links").await.problem(401, "unauthorized");
}

#[tokio::test]
async fn the_site_has_the_configured_name_colour_and_logo() {
    let dir = tempfile::tempdir().unwrap();
    let logo = dir.path().join("logo.svg");
    let settings =
        [("pages.name", "Short & Sweet"), ("pages.color", "#0b6e4f"), ("pages.logo", logo.to_str().unwrap())];
    let refused = open(dir.path(), &settings, false).await.unwrap_err();
    assert!(format!("{refused:#}").starts_with("the logo (pages.logo): cannot read "), "{refused:#}");
    std::fs::write(&logo, "<svg/>").unwrap();
    let node = TestNode::start_with(&settings).await;
    let browser = Browser::new(&node.client());
    let page = browser.open("/").await;
    assert!(page.text().contains("Short &#38; Sweet</bdi></a>"), "{page:?}");
    let mut texts = Vec::new();
    for file in addresses(&page).iter().filter(|address| address.starts_with("/static/")) {
        let served = browser.open(file).await;
        assert_eq!(served.header("cache-control"), "public, max-age=31536000, immutable", "{file}");
        let other_version = browser.open(&format!("{file}0")).await;
        assert_eq!(other_version.header("cache-control"), "no-cache", "{file}");
        texts.push(format!("{}: {}", served.header("content-type"), served.text()));
    }
    assert!(texts.contains(&"image/svg+xml: <svg/>".to_owned()), "{page:?}");
    assert!(texts.contains(&"text/css; charset=utf-8: :root { --brand: #0b6e4f; }\n".to_owned()), "{page:?}");
}

/// See `tests/interop/browser/back.rs` for what happens otherwise.
#[test]
fn browsers_restore_no_form_except_for_password_managers_and_a_pasted_import() {
    let mut restored = Vec::new();
    for file in ["api/templates", "pages/templates"].into_iter().flat_map(|dir| std::fs::read_dir(dir).unwrap()) {
        let template = std::fs::read_to_string(file.unwrap().path()).unwrap();
        let forms = template.split("<form").skip(1).filter_map(|rest| rest.split('>').next());
        let actions = forms
            .filter(|form| !form.contains("autocomplete=\"off\""))
            .map(|form| form.split("{{ layout.base }}").last().unwrap().split('"').next().unwrap().to_owned());
        restored.extend(actions);
    }
    restored.sort_unstable();
    assert_eq!(restored, ["/login", "/login", "/ui/account/password", "/ui/import", "/ui/invitation"]);
}
