//! A browser that runs no scripts. It keeps the cookie of its session, and submits forms as people do.

use std::collections::HashSet;

use axum::body::Body;
use axum::http::Method;
use html_escape::decode_html_entities;
use serde_json::json;
use url::form_urlencoded::Serializer;

use super::people::between;
use super::{Client, Response};

/// What a browser accepts when it opens a page.
const PAGES: (&str, &str) = ("accept", "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8");

/// A browser for one server.
#[derive(Clone, Debug)]
pub(crate) struct Browser {
    client: Client,
    /// The session, as browsers send it. Empty before the first sign-in.
    pub(crate) cookie: String,
    /// Its address, as a proxy reports it with each form.
    pub(crate) forwarded_for: Option<&'static str>,
}

impl Browser {
    /// A browser in which nobody has signed in.
    pub(crate) fn new(client: &Client) -> Self {
        Self { client: client.with_key(None), cookie: String::new(), forwarded_for: None }
    }

    /// A browser in which somebody has signed in with this key.
    pub(crate) async fn signed_in(client: &Client, key: &str) -> Self {
        let mut browser = Self::new(client);
        let answer = browser.submit("/login", &[("key", key)]).await;
        assert_eq!(answer.status, 303, "{answer:?}");
        browser
    }

    /// A browser of the team `shop`, and a client with the same key.
    pub(crate) async fn of_shop(admin: &Client) -> (Self, Client) {
        let key = json!({ "name": "shop", "owner": "shop", "scopes": ["links:read", "links:write"] });
        let key = admin.post("/api/v1/keys", &key).await.json()["key"].as_str().expect("a key").to_owned();
        (Self::signed_in(admin, &key).await, admin.with_key(Some(&key)))
    }

    /// Another browser for the same server, in which nobody has signed in.
    pub(crate) fn another(&self) -> Self {
        Self { forwarded_for: self.forwarded_for, ..Self::new(&self.client) }
    }

    /// A browser with the same session that talks to another node, as behind a load balancer.
    pub(crate) fn on(&self, client: &Client) -> Self {
        Self { cookie: self.cookie.clone(), ..Self::new(client) }
    }

    /// This browser, after a page's script has told the server its time zone.
    pub(crate) fn in_zone(&self, zone: &str) -> Self {
        Self { cookie: format!("{}; stint_zone={zone}", self.cookie), ..self.clone() }
    }

    pub(crate) async fn open(&self, path: &str) -> Response {
        checked(self.client.get_with(path, &[PAGES, ("cookie", self.cookie.as_str())]).await)
    }

    /// The status of a response that may never end, such as a stream.
    pub(crate) async fn status_of(&self, path: &str) -> u16 {
        let request = self.client.request(Method::HEAD, path, &[("cookie", self.cookie.as_str())], Body::empty());
        self.client.send(request).await.status.as_u16()
    }

    /// Submits a form of one of the server's pages.
    pub(crate) async fn submit(&mut self, path: &str, fields: &[(&str, &str)]) -> Response {
        let page = self.open(if self.cookie.starts_with("stint_ids_") { "/ui/ids" } else { "/" }).await;
        let token = page.text().split("name=\"csrf\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
        let fields = [fields, &[("csrf", token.unwrap_or_default())]].concat();
        let answer = self.send(path, &[("sec-fetch-site", "same-origin")], &fields).await;
        if let Some((cookie, _)) = answer.header("set-cookie").split_once(';')
            && cookie.contains("_session=")
        {
            cookie.clone_into(&mut self.cookie);
        }
        answer
    }

    /// The token in the forms of a page that is opened now.
    pub(crate) async fn csrf(&self) -> String {
        between(&self.open("/").await, "name=\"csrf\" value=\"", '"').to_owned()
    }

    /// Asks for an action on all links of a list. Returns the codes that the confirmation page has counted.
    pub(crate) async fn count_all(&mut self, action: &str, list: &str) -> String {
        let question = self.submit("/ui/selection", &[("do", action), ("all", "yes"), ("list", list)]).await;
        between(&question, "name=\"counted\" value=\"", '"').to_owned()
    }

    /// Submits a form and follows the redirect, with the cookie that carries the flash message.
    pub(crate) async fn submit_and_follow(&mut self, path: &str, fields: &[(&str, &str)]) -> Response {
        let answer = self.submit(path, fields).await;
        assert_eq!(answer.status, 303, "{answer:?}");
        let cookies = format!("{}; {}", self.cookie, answer.header("set-cookie").split(';').next().unwrap_or_default());
        let page = answer.header("location").split('#').next().unwrap_or_default();
        self.client.get_with(page, &[PAGES, ("cookie", cookies.as_str())]).await
    }

    /// Submits a form with exactly these fields, and with headers that say where it comes from.
    pub(crate) async fn send(&self, path: &str, headers: &[(&str, &str)], fields: &[(&str, &str)]) -> Response {
        let form = Serializer::new(String::new()).extend_pairs(fields).finish();
        let common = [PAGES, ("content-type", "application/x-www-form-urlencoded"), ("cookie", self.cookie.as_str())];
        let forwarded = self.forwarded_for.map(|address| ("x-forwarded-for", address));
        let headers = [&common[..], forwarded.as_slice(), headers].concat();
        checked(self.client.send(self.client.request(Method::POST, path, &headers, Body::from(form))).await)
    }
}

/// Checks each page that any test sees: it has no `id` twice, and each of its icons and anchors finds its target.
fn checked(page: Response) -> Response {
    if page.header("content-type").starts_with("text/html") {
        let values = |start| page.text().split(start).skip(1).filter_map(|rest| rest.split('"').next());
        let mut ids = HashSet::new();
        for id in values(" id=\"") {
            assert!(ids.insert(id), "the page has the id `{id}` twice: {}", page.text());
        }
        let icons: HashSet<_> = values("<symbol id=\"").collect();
        for target in values(" href=\"#") {
            assert!(ids.contains(target), "the page lacks the id `{target}`: {}", page.text());
        }
        for icon in values("<use href=\"#") {
            assert!(icons.contains(icon), "`{icon}` is no icon: {}", page.text());
        }
    }
    page
}

/// The values of all attributes in a page that contain a URL.
pub(crate) fn addresses(page: &Response) -> Vec<String> {
    let values = |attribute| page.text().split(attribute).skip(1).filter_map(|rest| rest.split('"').next());
    let values = [" href=\"", " src=\"", " action=\""].into_iter().flat_map(values);
    values.map(|value| decode_html_entities(value).into_owned()).collect()
}

/// Checks that a page has each of these texts.
#[track_caller]
pub(crate) fn assert_says(page: &Response, texts: &[&str]) {
    let html = decode_html_entities(page.text());
    for text in texts {
        assert!(html.contains(text), "`{text}` is missing ({}): {html}", page.status);
    }
}
