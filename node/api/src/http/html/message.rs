//! The pages for visitors of links: where a link leads, why it doesn't work, and what went wrong.

use askama::Template;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use percent_encoding::percent_decode_str;
use stint_model::access::person::Team;
use stint_model::links::link::Link;
use stint_model::links::short_domain::ShortDomain;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::timestamp::UnixMs;

use super::layout::{Layout, Section, page};
use super::session::Session;
use super::visitor::Visitor;
use crate::format::{day, sentence, time, without_scheme};
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::visitors::{previews_scan, without_plus};
use crate::http::site::texts::{Sentence, Texts};
use crate::http::state::IdApi;
use crate::problem::PageData;

/// The longest address that a page repeats, in characters.
const LONGEST_ADDRESS: usize = 100;
/// For up to this many seconds, a page only asks the visitor to wait a little.
const SHORT_WAIT: u64 = 10;

#[derive(Template)]
#[template(path = "preview.html")]
struct Preview<'a> {
    layout: Layout,
    /// `None` for an app.
    host: Option<String>,
    /// The target: the text before its host, the host, and the text after it.
    url: (&'a str, &'a str, &'a str),
    created: UnixMs,
    expires: Option<UnixMs>,
    /// Whether other visitors may get another target.
    has_rules: bool,
    short_url: String,
    /// For a link with a visit limit. It replaces `url`, which is secret.
    button: Option<Button<'a>>,
}

#[derive(Template)]
#[template(path = "password.html")]
struct PasswordPage<'a> {
    layout: Layout,
    /// That the password was wrong, or how long to wait after too many wrong ones.
    error: Option<String>,
    /// The site from which the visitor came.
    origin: Option<&'a str>,
}

#[derive(Template)]
#[template(path = "confirm.html")]
struct Confirm<'a> {
    layout: Layout,
    button: Button<'a>,
}

/// The form that uses a visit of a link with a limit.
pub(crate) struct Button<'a> {
    /// The short URL, unless that is the page's own address.
    action: Option<String>,
    /// The site from which the visitor came.
    origin: Option<&'a str>,
    /// The short URL's query, which submitting the form replaces. It is one field, because a browser would encode
    /// separate ones in its own way, and the link may forward a signed query.
    query: Option<&'a str>,
}

#[derive(Template)]
#[template(path = "message.html")]
struct Message<'a> {
    layout: Layout,
    title: String,
    text: Text,
    /// Whether this domain's front page has the form for creating links. Only the first domain's does.
    has_form: bool,
    request_id: &'a str,
}

/// What a page says below its title.
enum Text {
    Plain(String),
    /// A sentence with a time, and perhaps a second sentence.
    Dated(&'static Sentence, UnixMs, Option<&'static Sentence>),
    /// The address that the visitor opened, for which there is no link.
    Mistyped(String),
    /// A button that switches to this team, and then opens this path.
    Switch(Team, String),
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

impl<'a> Button<'a> {
    /// `uri` is the short URL.
    pub(crate) fn new(uri: &'a Uri, origin: Option<&'a str>) -> Self {
        let query = if previews_scan(uri) { uri.query().and_then(without_plus) } else { uri.query() };
        Self { action: None, origin, query }
    }

    pub(crate) fn leading_to(self, short_url: String) -> Self {
        Self { action: Some(short_url), ..self }
    }
}

/// Shows that a link leads this visitor to `target`, or with a `button` only to its host. `short_url` has the name that
/// the visitor has requested.
pub(crate) fn preview(
    visitor: &Visitor<'_>,
    link: &Link,
    short_url: String,
    target: &TargetUrl,
    button: Option<Button<'_>>,
) -> Response {
    let url = target.around_host();
    let preview = Preview {
        layout: visitor.layout(),
        host: target.is_web().then(|| target.readable_host().unwrap_or_else(|| url.1.to_owned())),
        url,
        created: link.created_at,
        expires: link.content.as_ref().and_then(|it| it.expires_at),
        has_rules: !link.options().rules.is_empty(),
        short_url,
        button,
    };
    let page = visitor.page(StatusCode::OK, &preview);
    if preview.button.is_some() { before_redirect(page) } else { page }
}

/// Asks whether to follow a link with a visit limit, without revealing where it leads.
pub(crate) fn confirm(visitor: &Visitor<'_>, button: Button<'_>) -> Response {
    before_redirect(visitor.page(StatusCode::OK, &Confirm { layout: visitor.layout(), button }))
}

/// Redirects to a page that the operator has configured. The status is always 302, because a new link may take the
/// requested path later.
pub fn send_to(url: &TargetUrl) -> Response {
    (StatusCode::FOUND, [(header::LOCATION, url.as_str())]).into_response()
}

/// Sets the headers of a page whose form redirects to a link's target.
fn before_redirect(mut response: Response) -> Response {
    // No `form-action`: browsers would apply it to the redirect behind the form as well.
    const POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; script-src 'self'; \
                          frame-ancestors 'none'; base-uri 'none'";
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    // Otherwise, the statistics would say that visitors came from this page.
    response.headers_mut().insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    response
}

/// Explains a problem to a visitor who has opened the short link `address`, or has reported a link.
pub(crate) fn for_visitor(visitor: &Visitor<'_>, problem: &Problem, request_id: &str, address: &Uri) -> Response {
    let (kind, layout, texts) = (problem.kind(), visitor.layout(), visitor.texts);
    let try_in = |seconds: u64| format!("{}{}{}", texts.try_in.before(), seconds.div_ceil(60), texts.try_in.after());
    if let Some(PageData::Password(origin)) = problem.page_data() {
        let error = match problem.retry_after() {
            Some(seconds) => Some(try_in(seconds)),
            None if kind == ProblemKind::PasswordWrong => Some(texts.password_wrong.to_string()),
            None => None,
        };
        return before_redirect(
            visitor.page(kind.status(), &PasswordPage { layout, error, origin: origin.as_deref() }),
        );
    }
    let try_later = || {
        let long_wait = problem.retry_after().filter(|seconds| *seconds > SHORT_WAIT);
        Text::Plain(long_wait.map_or_else(|| texts.try_later.to_string(), try_in))
    };
    let words = match kind {
        ProblemKind::LinkNotFound | ProblemKind::NotFound => Some((&texts.missing_title, mistyped(visitor, address))),
        _ if kind.status() == StatusCode::TOO_MANY_REQUESTS => Some((&texts.limited_title, try_later())),
        _ if kind.status().is_server_error() && visitor.api.has_links() => {
            Some((&texts.unavailable_title, try_later()))
        }
        _ => closed_link(problem, texts),
    };
    let Some((title, text)) = words else { return for_user(visitor, problem, request_id, None) };
    let has_form = visitor.domain.is_none();
    visitor.page(kind.status(), &Message { layout, title: title.to_string(), text, has_form, request_id })
}

/// Explains a problem on any other page, in English and with its detail. With a session, the page has the menu.
pub(crate) fn for_user(
    visitor: &Visitor<'_>,
    problem: &Problem,
    request_id: &str,
    session: Option<&Session>,
) -> Response {
    let (kind, visitor) = (problem.kind(), visitor.in_english());
    // The default title of `forbidden` mentions an API key.
    let title = if kind == ProblemKind::Forbidden && session.is_some_and(|session| session.person.is_some()) {
        "You can’t do this".to_owned()
    } else {
        closed_link(problem, visitor.texts).map_or_else(|| kind.title().to_owned(), |(title, _)| title.to_string())
    };
    let layout = session.map_or_else(|| visitor.layout(), |it| Layout::new(visitor.api, Some(it), Section::Home));
    let (title, text) = match problem.page_data() {
        Some(PageData::OtherTeam { team, next }) => {
            ("This link is in another team".to_owned(), Text::Switch(team.clone(), next.clone()))
        }
        _ => (title, Text::Plain(sentence(problem.detail()))),
    };
    page(kind.status(), &Message { layout, title, text, has_form: false, request_id })
}

fn mistyped(visitor: &Visitor<'_>, address: &Uri) -> Text {
    let path = percent_decode_str(address.path()).decode_utf8_lossy();
    let start = visitor.domain.as_ref().map_or(&visitor.api.settings.public_url, |domain| &domain.readable_url);
    Text::Mistyped(without_scheme(start).chars().chain(path.chars()).take(LONGEST_ADDRESS).collect())
}

/// The title and text for a link that exists, but can't be followed.
fn closed_link(problem: &Problem, texts: &'static Texts) -> Option<(&'static Sentence, Text)> {
    let (title, text, advice) = match problem.kind() {
        ProblemKind::LinkExpired => (&texts.expired_title, &texts.expired_text, Some(&texts.ask_sender)),
        ProblemKind::LinkUsedUp => (&texts.used_up_title, &texts.used_up_text, Some(&texts.ask_sender)),
        ProblemKind::LinkNotActive => (&texts.not_yet_title, &texts.not_yet_text, None),
        ProblemKind::TargetBlocked => (&texts.blocked_title, &texts.blocked_text, None),
        ProblemKind::LinkDeleted => (&texts.deleted_title, &texts.ask_sender, None),
        ProblemKind::LinkDisabled => (&texts.disabled_title, &texts.disabled_text, None),
        ProblemKind::LinkBlocked => (&texts.legal_title, &texts.legal_text, None),
        _ => return None,
    };
    let text = match problem.page_data() {
        Some(PageData::Time(at)) => Text::Dated(text, *at, advice),
        Some(PageData::Reason(reason)) => Text::Plain(reason.clone()),
        _ => Text::Plain(advice.map_or_else(|| text.to_string(), |advice| format!("{text} {advice}"))),
    };
    Some((title, text))
}

/// Says when a link expired.
pub(crate) fn expired(at: UnixMs) -> Problem {
    Problem::new(ProblemKind::LinkExpired, format!("the link worked until {}", day(at)))
        .with_page_data(Some(PageData::Time(at)))
}

/// Says when a link begins to work.
pub(crate) fn scheduled(at: UnixMs) -> Problem {
    Problem::new(ProblemKind::LinkNotActive, format!("the link works from {}", time(at)))
        .with_page_data(Some(PageData::Time(at)))
}

/// What a kind of problem means, for programmers.
pub(crate) fn explanation(api: &IdApi, kind: ProblemKind) -> Response {
    page(StatusCode::OK, &Explanation { layout: Layout::new(api, None, Section::None), kind })
}

/// Answers `/` on a further domain (an added short domain): redirects to its `home_url`, or shows its name and logo.
pub fn front_page(visitor: &Visitor<'_>, domain: &ShortDomain) -> Response {
    let plain = || visitor.page(StatusCode::OK, &FrontPage { layout: visitor.layout(), host: domain.readable_host() });
    domain.settings.home_url.as_ref().map_or_else(plain, send_to)
}
