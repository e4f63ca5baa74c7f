//! No person can do more than their role says, on any route or page, and nothing with what belongs to another team.

use std::collections::BTreeSet;
use std::path::Path;

use axum::body::Body;
use serde_json::{Value, json};

use super::{OPERATIONS, uncached_status};
use crate::support::people::between;
use crate::support::{Browser, Client, TestNode};

/// Each route of the pages, the right that it needs, and the fields of its form. Those without a right are public.
/// `{code}`, `{binned}`, `{key}`, `{id}` and `{team}` belong to the team `shop`.
pub(super) const PAGES: &[(&str, &str, &str)] = &[
    ("GET /", "", ""),
    ("GET /ui/new", "person", ""),
    ("GET /ui/shorten", "", ""),
    ("POST /ui/shorten", "links:write", "url=https://example.com/"),
    ("GET /login", "", ""),
    ("POST /login", "", "address=viewer@example.com&password=three long words"),
    ("POST /logout", "", ""),
    ("GET /ui/sso", "", ""),
    ("GET /ui/sso/callback", "", ""),
    ("GET /ui/invitation", "", ""),
    ("POST /ui/invitation", "", ""),
    ("GET /ui/report", "", ""),
    ("POST /ui/report", "", ""),
    ("GET /ui/account", "person", ""),
    ("POST /ui/account", "person", "name=Somebody"),
    ("GET /ui/account/password", "person", ""),
    ("POST /ui/account/password", "person", "old=&new="),
    ("POST /ui/teams/switch", "person", "team={team}"),
    ("POST /ui/teams/return", "person", ""),
    ("GET /ui/links", "links:read", ""),
    ("GET /ui/links?owner=all", "admin", ""),
    ("POST /ui/links", "links:write", "do=delete&confirmed=yes&code={code}"),
    ("GET /ui/selection", "links:read", ""),
    ("POST /ui/selection", "links:write", "do=delete&confirmed=yes&code={code}"),
    ("GET /ui/links.csv", "links:read", ""),
    ("GET /ui/links.csv?owner=all", "admin", ""),
    ("GET /ui/links/{code}", "links:read", ""),
    ("GET /ui/links/{code}/settings", "links:read", ""),
    ("GET /ui/links/{code}/save", "links:read", ""),
    ("POST /ui/links/{code}/save", "links:write", "url=https://example.com/changed"),
    ("GET /ui/links/{code}/reset", "links:read", ""),
    ("POST /ui/links/{code}/reset", "links:write", ""),
    ("GET /ui/links/{code}/color", "links:read", ""),
    ("POST /ui/links/{code}/color", "team", "color=0b6e4f"),
    ("POST /ui/shared", "links:write", "do=share&link={code}"),
    ("GET /ui/shared/{secret}", "", ""),
    ("GET /ui/links/{code}/owner", "links:read", ""),
    ("POST /ui/links/{code}/owner", "admin", "owner=admin"),
    ("GET /ui/bin", "links:read", ""),
    ("GET /ui/bin?owner=all", "admin", ""),
    ("POST /ui/bin", "links:write", "do=restore&version=2&code={binned}"),
    ("POST /ui/bin", "links:write", "do=ask&version=2&code={binned}"),
    ("POST /ui/bin", "links:write", "do=erase&version=2&code={binned}"),
    ("GET /ui/statistics", "links:read", ""),
    ("GET /ui/statistics?owner=all", "admin", ""),
    ("GET /ui/import", "links:write", ""),
    ("POST /ui/import", "links:write", ""),
    ("GET /ui/people", "team", ""),
    ("POST /ui/people", "team", "address=new@example.com&role=viewer"),
    ("POST /ui/people/withdraw", "team", "address=new@example.com"),
    ("GET /ui/people/all", "admin", ""),
    ("GET /ui/people/{id}", "team", ""),
    ("POST /ui/people/{id}", "team", "do=role&role=viewer"),
    ("POST /ui/people/{id}", "team", "do=reset"),
    ("POST /ui/people/{id}", "team", "do=readmit"),
    ("POST /ui/people/{id}", "team", "do=end"),
    ("GET /ui/keys", "team", ""),
    ("POST /ui/keys", "team", "name=new&scope=links:read"),
    ("GET /ui/keys/{key}", "team", ""),
    ("POST /ui/keys/{key}", "team", "do=rotate"),
    ("POST /ui/keys/{key}", "team", "do=revoke"),
    ("GET /ui/teams", "admin", ""),
    ("POST /ui/teams", "admin", "name=new"),
    ("GET /ui/teams/{team}", "admin", ""),
    ("POST /ui/teams/{team}", "admin", "do=rename&name=shop"),
    ("POST /ui/teams/{team}", "admin", "do=remove"),
    ("GET /ui/domains", "admin", ""),
    ("POST /ui/domains", "admin", ""),
    ("GET /ui/domains/{host}", "admin", ""),
    ("POST /ui/domains/{host}", "admin", ""),
    ("GET /ui/ids", "ids", ""),
    ("POST /ui/ids", "ids", "namespace=orders&count=1&as=number"),
    ("GET /ui/ids/namespaces", "ids", ""),
    ("POST /ui/ids/namespaces", "admin", "name=orders"),
    ("GET /ui/ids/namespaces/{name}", "ids", ""),
    ("POST /ui/ids/namespaces/{name}", "ids", "namespace=orders&count=1&as=number"),
    ("GET /ui/ids/pools", "ids", ""),
    ("GET /ui/ids/maximum", "ids", ""),
    ("POST /ui/ids/maximum", "admin", "pattern=tickets.*&max_namespaces=5"),
    ("GET /ui/ids/quota", "ids", ""),
    ("POST /ui/ids/quota", "admin", "namespace=orders&quota=5"),
    ("GET /ui/ids/retirement", "ids", ""),
    ("POST /ui/ids/retirement", "admin", "namespace=orders&retired=false"),
    ("GET /ui/cluster", "admin", ""),
    ("GET /ui/abuse", "admin", ""),
    ("POST /ui/abuse", "admin", "do=block&subject=evil.example"),
];

/// The rights of each role. The last one is a team admin of another team.
const ROLES: [(&str, &str); 5] = [
    ("viewer", "person links:read"),
    ("editor", "person links:read links:write"),
    ("admin", "person links:read links:write team"),
    ("operator", "person links:read links:write team ids admin"),
    ("outsider", "person links:read links:write team"),
];
const OF_THE_TEAM: [&str; 5] = ["{code}", "{binned}", "{key}", "{id}", "{team}"];

/// The team `shop`.
struct Shop {
    admin: Client,
    /// An API key of the team.
    program: Client,
    /// The numbers of the team, and of somebody in it.
    team: String,
    person: String,
}

impl Shop {
    /// Puts a new link or key in place of each parameter. Also returns the path of the link in the API, if there is one.
    async fn fill(&self, text: &str) -> (String, Option<String>) {
        let mut text = text.replace("{team}", &self.team).replace("/ui/people/{id}", &self.person);
        if text.contains("{key}") {
            let key = json!({ "name": "old", "owner": "shop", "scopes": ["links:read"] });
            text = text.replace("{key}", &self.admin.post("/api/v1/keys", &key).await.json()["id"].to_string());
        }
        if !text.contains("{code}") && !text.contains("{binned}") {
            return (text, None);
        }
        let link = self.program.create(&json!({ "url": "https://example.com/", "reuse": false })).await;
        let code = link["code"].as_str().unwrap();
        if text.contains("{binned}") {
            assert!(self.program.post(&format!("/api/v1/links/{code}/bin"), &json!({})).await.status.is_success());
        }
        (text.replace("{code}", code).replace("{binned}", code), Some(format!("/api/v1/links/{code}/history")))
    }

    /// What has happened to a link.
    async fn history(&self, path: Option<&str>) -> Value {
        let Some(path) = path else { return Value::Null };
        let history = self.admin.get(path).await;
        assert_eq!(history.status, 200, "{history:?}");
        history.json()
    }
}

/// Whether this role may make a request that needs one of the rights in `needed`.
fn is_allowed((role, rights): (&str, &str), needed: &str, request: &str) -> bool {
    let is_foreign = role == "outsider" && OF_THE_TEAM.iter().any(|thing| request.contains(thing));
    needed.is_empty() || (!is_foreign && needed.split(' ').any(|one| rights.split(' ').any(|right| right == one)))
}

async fn check_pages(shop: &Shop, browser: &Browser, role: (&str, &str)) {
    // Signing out needs no right, and would end the session.
    for (route, needed, fields) in PAGES.iter().filter(|(route, ..)| *route != "POST /logout") {
        let request = format!("{route} {fields}");
        let (filled, link) = shop
            .fill(&request.replace("{host}", "other.example").replace("namespaces/{name}", "namespaces/orders"))
            .await;
        let [method, path, fields] = filled.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{filled}") };
        let fields: Vec<_> = fields.split('&').filter_map(|field| field.split_once('=')).collect();
        let before = shop.history(link.as_deref()).await;
        let send = async |mut browser: Browser| {
            if method == "GET" { browser.open(path).await } else { browser.submit(path, &fields).await }
        };
        if !needed.is_empty() {
            let answer = send(browser.another()).await;
            assert!(answer.header("location").starts_with("/login?"), "{request} without a session: {answer:?}");
        }
        let answer = send(browser.clone()).await;
        let (status, is_allowed) = (answer.status.as_u16(), is_allowed(role, needed, &request));
        assert_eq!(answer.header("cache-control"), "no-store", "{request}");
        // The people and keys of other teams aren't even known to exist.
        let is_hidden = status == 404 && (request.contains("{id}") || request.contains("{key}"));
        assert_eq!(status == 403 || is_hidden, !is_allowed, "{request} as {}: {answer:?}", role.0);
        assert!(status < 500 && status != 401 && !answer.header("location").starts_with("/login"), "{answer:?}");
        assert!(is_allowed || shop.history(link.as_deref()).await == before, "{request} as {}", role.0);
    }
}

async fn check_api(shop: &Shop, browser: &Browser, role: (&str, &str)) {
    let client = shop.admin.with_key(None);
    let headers =
        [("cookie", browser.cookie.as_str()), ("sec-fetch-site", "same-origin"), ("content-type", "application/json")];
    for (operation, needed, body) in OPERATIONS {
        let (method, path) = operation.split_once(' ').unwrap();
        let path = path.replace("{code}/restore", "{binned}/restore").replace("/shorten", "/shorten?url=example.com");
        let (filled, link) = shop.fill(&path).await;
        let parts: Vec<_> = filled.split('/').map(|part| if part.starts_with('{') { "9999" } else { part }).collect();
        // No member has this number, so the node contacts nobody.
        let body = Body::from(body.replace(r#""node_id": 9, "address""#, r#""node_id": 0, "address""#));
        let before = shop.history(link.as_deref()).await;
        let request = client.request(method.parse().unwrap(), &format!("/api/v1{}", parts.join("/")), &headers, body);
        let status = uncached_status(&client, request).await;
        let refusal = match operation {
            // These routes only accept API keys.
            "GET /shorten" => Some(401),
            "GET /token" => Some(403),
            _ => (!is_allowed(role, needed, &path)).then_some(403),
        };
        assert_eq!(Some(status).filter(|it| matches!(it, 401 | 403)), refusal, "{operation} as {}: {status}", role.0);
        assert!(refusal.is_none() || shop.history(link.as_deref()).await == before, "{operation} as {}", role.0);
    }
    for path in ["/rest/v3/short-urls/any", "/yourls-api.php?action=stats&format=json"] {
        let status = client.get_with(path, &headers).await.status;
        assert!(status == 401 || status == 403, "{path} takes no session: {status}");
    }
}

#[tokio::test]
async fn each_route_and_page_needs_exactly_its_role() {
    let node = TestNode::start().await;
    let mut in_shop = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut elsewhere = Browser::in_new_team(&node.client(), &node.key, "press").await;
    let mut browsers = Vec::new();
    for (role, _) in ROLES {
        let address = format!("{role}@example.com");
        let is_outside = role == "outsider";
        browsers.push(if is_outside {
            elsewhere.add(&address, "admin").await
        } else {
            in_shop.add(&address, role).await
        });
    }
    let teams = Browser::signed_in(&node.client(), &node.key).await.open("/ui/teams?q=shop").await;
    let shop = Shop {
        admin: node.client(),
        program: node.client_of("shop", &["links:read", "links:write"]).await,
        team: between(&teams, "name=\"team\" value=\"", '"').to_owned(),
        person: in_shop.page_of("viewer@example.com").await,
    };
    for (role, browser) in ROLES.into_iter().zip(&browsers) {
        check_api(&shop, browser, role).await;
        check_pages(&shop, browser, role).await;
    }
    for (browser, status) in [(0, 403), (1, 403), (4, 404), (2, 303)] {
        assert_eq!(browsers[browser].submit(&shop.person, &[("do", "remove")]).await.status, status);
    }
}

/// The text of all files below a directory.
pub(super) fn sources(dir: &Path) -> String {
    let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| if path.is_dir() { sources(&path) } else { std::fs::read_to_string(path).unwrap() }).collect()
}

/// A route without the names of its parameters, and without a query.
fn shape(route: &str) -> String {
    let parts = route.split('?').next().unwrap().split('/');
    parts.map(|part| if part.starts_with('{') { "{}" } else { part }).collect::<Vec<_>>().join("/")
}

#[test]
fn every_page_in_the_source_is_listed() {
    let node = Path::new(env!("CARGO_MANIFEST_DIR"));
    let pages = sources(&node.join("pages/src"));
    let (all, mut found) = (sources(&node.join("api/src")) + &pages, BTreeSet::new());
    for call in pages.split(".route(").skip(1) {
        let (path, handlers) = call.split("\n}").next().unwrap().split_once(',').unwrap();
        // The pages of the manual are public, and their path is computed.
        if path.contains("\"/docs/") {
            continue;
        }
        let constant = all.split_once(&format!("const {}: &str = ", path.trim())).map(|(_, value)| value);
        let path = constant.unwrap_or(path).split('"').nth(1).unwrap_or_else(|| panic!("what is {path}?"));
        let methods = ["get", "post", "put", "patch", "delete", "any"].into_iter();
        let methods = methods.filter(|method| handlers.contains(&format!("{method}(")));
        found.extend(methods.map(|method| shape(&format!("{} {path}", method.to_uppercase()))));
    }
    assert_eq!(found, PAGES.iter().map(|(route, ..)| shape(route)).collect::<BTreeSet<_>>(), "list every page here");
}
