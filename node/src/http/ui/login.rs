//! `/login` and `/logout`: signing in with an API key, and out again.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use serde::Deserialize;
use url::{Position, Url};

use crate::domain::access::ApiKeyHash;
use crate::domain::timestamp::UnixMs;
use crate::http::error::Problem;
use crate::http::extract::Query;
use crate::http::html::layout::{Layout, Section, page};
use crate::http::html::session::{SMALL_FORM, Session, check_token, parse_fields, read_fields, refuse_other_sites};
use crate::http::limits::Sender;
use crate::http::sessions::{COOKIE, LIFETIME};
use crate::http::state::Api;

/// The routes of this page.
pub(super) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/login", get(show).post(sign_in)).route("/logout", post(sign_out))
}

/// The template of the page.
#[derive(Template)]
#[template(path = "login.html")]
struct Login {
    layout: Layout,
    next: String,
    /// Whether the visitor submitted a form after the end of their session.
    is_unsaved: bool,
    is_wrong: bool,
}

/// Where to go after signing in.
#[derive(Deserialize)]
struct Next {
    #[serde(default)]
    next: String,
    unsaved: Option<String>,
}

/// The form of the page.
#[derive(Deserialize)]
struct Credentials {
    key: String,
    #[serde(default)]
    next: String,
}

async fn show(State(api): State<Arc<Api>>, Query(Next { next, unsaved }): Query<Next>) -> Response {
    let layout = Layout::new(&api, None, Section::None);
    page(StatusCode::OK, &Login { layout, next, is_unsaved: unsaved.is_some(), is_wrong: false })
}

async fn sign_in(
    State(api): State<Arc<Api>>,
    sender: Option<Extension<Sender>>,
    request: Request,
) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    refuse_other_sites(&api, &parts.headers)?;
    let (limits, sender) = (&api.clients.limits, sender.map(|Extension(Sender(sender))| sender));
    if let Some(sender) = sender {
        limits.admit(sender)?;
    }
    let fields = read_fields(&api, &parts.headers, body, SMALL_FORM).await?;
    let Credentials { key, next } = parse_fields(&fields)?;
    let key = ApiKeyHash::of(key.trim());
    let (Some(identity), Some(sessions)) = (api.callers.identify(key).await?, &api.sessions) else {
        if let Some(sender) = sender {
            limits.note_guess(sender).await?;
        }
        let layout = Layout::new(&api, None, Section::None);
        return Ok(page(StatusCode::UNAUTHORIZED, &Login { layout, next, is_unsaved: false, is_wrong: true }));
    };
    let session = sessions.begin(key, identity.name.as_str(), UnixMs::from_clock(api.clock.unix_ms()));
    Ok(go(&api, &local(&next), &session, LIFETIME.as_secs()))
}

async fn sign_out(
    State(api): State<Arc<Api>>,
    session: Option<Session>,
    request: Request,
) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    refuse_other_sites(&api, &parts.headers)?;
    if let Some(session) = session {
        check_token(&read_fields(&api, &parts.headers, body, SMALL_FORM).await?, &session)?;
    }
    Ok(go(&api, "/", "", 0))
}

/// Sets the cookie of the session, and leads to a path of this site.
fn go(api: &Api, path: &str, session: &str, seconds: u64) -> Response {
    let base = api.settings.base_path();
    let secure = if api.settings.public_url.starts_with("https:") { "; Secure" } else { "" };
    let cookie = format!("{COOKIE}={session}; Path={base}/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    ([(header::SET_COOKIE, cookie)], Redirect::to(&format!("{base}{path}"))).into_response()
}

/// The path and query of a page for people who have signed in. For any other address, the front page. Short links lead
/// to other sites, and one of those could pretend that the key was wrong, and ask for it again.
fn local(address: &str) -> String {
    let here = Url::parse("http://here.invalid").expect("it is a URL");
    let joined = here.join(address).ok().filter(|joined| joined.origin() == here.origin());
    // No page has a `%` in its path, but a proxy may decode `/ui/..%2F`, which leads to a short link.
    let page = joined.filter(|joined| joined.path().starts_with("/ui/") && !joined.path().contains('%'));
    page.map_or_else(|| "/".to_owned(), |page| page[Position::BeforePath..].to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_in_never_leads_to_another_site_or_a_short_link() {
        for address in [
            "https://evil.example/",
            "//evil.example/",
            "/\\evil.example/",
            "\\\\evil.example",
            "/\t/evil.example/",
            "/.//evil.example/",
            "/x/..//evil.example/",
            "///evil.example",
            "http:\\\\evil.example",
            "javascript:alert(1)",
            "data:text/html,x",
            "http://here.invalid:81/x",
            "/4nBv2Kq",
            "/ui/../4nBv2Kq",
            "/ui/%2e%2e/4nBv2Kq",
            "/ui/..%2F4nBv2Kq",
            "",
        ] {
            assert_eq!(local(address), "/", "{address:?}");
        }
        assert_eq!(local("/ui/links?q=a%20b&tag=ü"), "/ui/links?q=a%20b&tag=%C3%BC");
        assert_eq!(local("/ui/ids?x\r\nSet-Cookie: a=b"), "/ui/ids?xSet-Cookie:%20a=b");
    }
}
