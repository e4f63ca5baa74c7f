//! The pages for visitors of links: where a link leads, why it doesn't work, and what went wrong.

use std::sync::Arc;

use askama::Template;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use percent_encoding::percent_decode_str;
use stint_model::domain::link::Link;
use stint_model::domain::short_domain::ShortDomain;
use stint_model::domain::target_url::TargetUrl;
use stint_model::domain::timestamp::UnixMs;
use url::form_urlencoded;

use super::format::{day, sentence, time, without_scheme};
use super::layout::{Layout, Section, page};
use super::session::KnownSession;
use crate::http::error::{Problem, ProblemKind};
use crate::http::state::{Api, IdApi};
use crate::http::visitors::SCAN_MARKER;

/// The longest address that a page repeats, in characters.
const LONGEST_ADDRESS: usize = 100;

#[derive(Template)]
#[template(path = "preview.html")]
struct Preview<'a> {
    layout: Layout,
    host: String,
    /// The target: the text before its host, the host, and the text after it.
    url: (&'a str, &'a str, &'a str),
    created: String,
    expires: Option<String>,
    /// Whether other visitors may get another target.
    has_rules: bool,
    short_url: String,
}

#[derive(Template)]
#[template(path = "password.html")]
struct PasswordPage<'a> {
    layout: Layout,
    is_wrong: bool,
    /// The site from which the visitor came.
    origin: Option<&'a str>,
}

#[derive(Template)]
#[template(path = "confirm.html")]
struct Confirm<'a> {
    layout: Layout,
    /// The site from which the visitor came.
    origin: Option<&'a str>,
    /// The query parameters that the form must repeat, because submitting it replaces the query: UTM parameters, the
    /// marker of QR scans, and anything that the link forwards.
    parameters: Vec<(String, String)>,
}

#[derive(Template)]
#[template(path = "message.html")]
struct Message<'a> {
    layout: Layout,
    title: &'a str,
    text: String,
    /// The address that the visitor opened, if there is no such link.
    address: Option<String>,
    /// Whether this domain's front page has the form for creating links. Only the first domain's does.
    has_form: bool,
    request_id: &'a str,
}

#[derive(Template)]
#[template(path = "domain_front.html")]
struct FrontPage {
    layout: Layout,
    host: String,
}

#[derive(Template)]
#[template(path = "problem.html")]
struct Explanation {
    layout: Layout,
    kind: ProblemKind,
}

/// Shows that a link leads this visitor to `target`. `name` is the one that the visitor has requested.
pub(crate) fn preview(
    api: &Api,
    domain: Option<&ShortDomain>,
    link: &Link,
    name: &str,
    target: &TargetUrl,
) -> Response {
    let url = target.around_host();
    let host =
        if target.is_web() { target.readable_host().unwrap_or_else(|| url.1.to_owned()) } else { "an app".to_owned() };
    let (created, expires) = (day(link.created_at), link.content.as_ref().and_then(|it| it.expires_at).map(day));
    let (has_rules, short_url) = (!link.options().rules.is_empty(), api.short_url(link.domain(), name));
    page(StatusCode::OK, &Preview { layout: layout(api, domain), host, url, created, expires, has_rules, short_url })
}

/// Asks whether to follow a link with a visit limit, without revealing where it leads. `query` is from the short URL.
pub(crate) fn confirm(
    api: &IdApi,
    domain: Option<&ShortDomain>,
    query: Option<&str>,
    forwards_query: bool,
    origin: Option<&str>,
) -> Response {
    let query = form_urlencoded::parse(query.unwrap_or_default().as_bytes()).into_owned();
    let parameters =
        query.filter(|(name, _)| forwards_query || name.starts_with("utm_") || name == SCAN_MARKER).collect();
    before_redirect(page(StatusCode::OK, &Confirm { layout: layout(api, domain), origin, parameters }))
}

/// Redirects to a page that the operator has configured. The status is always 302, because a new link may take the
/// requested path later.
pub fn send_to(url: &TargetUrl) -> Response {
    (StatusCode::FOUND, [(header::LOCATION, url.as_str())]).into_response()
}

/// Sets the headers of the password page or confirmation page, whose form redirects to a link's target.
fn before_redirect(mut response: Response) -> Response {
    // No `form-action`: browsers would apply it to the redirect behind the form as well.
    const POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; script-src 'self'; \
                          frame-ancestors 'none'; base-uri 'none'";
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    // Otherwise, the statistics would say that visitors came from this page.
    response.headers_mut().insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    response
}

/// Explains a problem to a person who opened `address`. If they have signed in, the page has their menu.
pub(crate) fn problem(
    api: &IdApi,
    domain: Option<&ShortDomain>,
    problem: &Problem,
    request_id: &str,
    address: &Uri,
    session: Option<&KnownSession>,
) -> Response {
    let kind = problem.kind();
    if let ProblemKind::PasswordNeeded | ProblemKind::PasswordWrong = kind {
        let is_wrong = kind == ProblemKind::PasswordWrong;
        let form = PasswordPage { layout: layout(api, domain), is_wrong, origin: problem.origin() };
        return before_redirect(page(kind.status(), &form));
    }
    // Pages such as `/ui/links/{code}` can fail with this error too, but they aren't mistyped short URLs.
    let is_short_url = kind == ProblemKind::LinkNotFound && !address.path().starts_with("/ui/");
    let address = is_short_url.then(|| {
        let path = percent_decode_str(address.path()).decode_utf8_lossy();
        let start = domain.map_or(&api.settings.public_url, |domain| &domain.readable_url);
        let address = format!("{}{path}", without_scheme(start));
        address.chars().take(LONGEST_ADDRESS).collect()
    });
    let session = session.and_then(KnownSession::get);
    let (title, text) = match words(problem) {
        // The visitors' advice "Ask the sender" makes no sense for signed-in users, so they get the problem's detail.
        (title, _) if kind == ProblemKind::LinkDeleted && session.is_some() => (title, sentence(problem.detail())),
        // The default title of `forbidden` mentions an API key, but this user has signed in as a person.
        (_, text) if kind == ProblemKind::Forbidden && session.is_some_and(|session| session.person.is_some()) => {
            ("You can’t do this", text)
        }
        words => words,
    };
    let layout = session.map_or_else(|| layout(api, domain), |session| Layout::new(api, Some(session), Section::Home));
    let message = Message { layout, title, text, address, has_form: domain.is_none(), request_id };
    page(kind.status(), &message)
}

/// Says when a link expired.
pub(crate) fn expired(at: UnixMs) -> String {
    format!("the link worked until {}", day(at))
}

/// Says when a link begins to work.
pub(crate) fn scheduled(at: UnixMs) -> String {
    format!("the link works from {}", time(at))
}

/// What a kind of problem means, for programmers.
pub(crate) fn explanation(api: &IdApi, kind: ProblemKind) -> Response {
    page(StatusCode::OK, &Explanation { layout: layout(api, None), kind })
}

/// Answers `/` on a further domain (an added short domain): redirects to its `home_url`, or shows its name and logo.
pub fn front_page(api: &IdApi, domain: &ShortDomain) -> Response {
    let plain = || page(StatusCode::OK, &FrontPage { layout: layout(api, Some(domain)), host: domain.readable_host() });
    domain.settings.home_url.as_ref().map_or_else(plain, send_to)
}

/// The layout of pages for visitors. A further short domain has its own name and logo, and no path prefix.
fn layout(api: &IdApi, domain: Option<&ShortDomain>) -> Layout {
    let mut layout = Layout::new(api, None, Section::None);
    if let Some(domain) = domain {
        layout.brand = Arc::new(layout.brand.on(domain));
        layout.base.clear();
    }
    layout
}

/// The title and text of a problem, in words for visitors.
fn words(problem: &Problem) -> (&'static str, String) {
    const ASK: &str = "Ask the sender for a new one.";
    match problem.kind() {
        ProblemKind::LinkExpired => ("This link has expired", format!("{} {ASK}", sentence(problem.detail()))),
        ProblemKind::LinkUsedUp => {
            ("This link is used up", format!("It could be opened a limited number of times. {ASK}"))
        }
        ProblemKind::LinkNotActive => ("This link doesn’t work yet", sentence(problem.detail())),
        ProblemKind::TargetBlocked => ("This link is blocked", "It leads to a site that may be harmful.".to_owned()),
        ProblemKind::LinkDeleted => ("This link was deleted", ASK.to_owned()),
        // The detail is shown verbatim, because the link's owner may have written it.
        ProblemKind::LinkDisabled => ("This link is switched off", problem.detail().to_owned()),
        ProblemKind::LinkBlocked => ("This link is blocked for legal reasons", problem.detail().to_owned()),
        kind => (kind.title(), sentence(problem.detail())),
    }
}
