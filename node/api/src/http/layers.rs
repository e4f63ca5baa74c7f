//! The layers around every request: its ID, its time limit, its metrics, its trace, and the body of an error.

mod outcome;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use stint_model::access::rate::Client;
use stint_model::links::alias::is_reserved;
use stint_model::links::short_domain::{ShortDomain, with_request};
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::trace::TraceContext;
use stint_tasks::shares::Party;
use stint_telemetry::failing::{Purpose, Work};
use stint_telemetry::metrics;
use stint_telemetry::traces::RequestSpan;

use self::outcome::Running;
use super::error::{PROBLEM_JSON, Problem, ProblemKind, ShownProblem, Wording};
use super::extract::hosts;
use super::extract::time_limits::time_limit;
use super::extract::visitors::{wants_html, wants_json};
use super::html::message;
use super::html::session::KnownSession;
use super::html::visitor::Visitor;
use super::limits::Sender;
use super::links::new_links::BULK;
use super::links::routes::compat::yourls;
use super::routes::docs;
use super::state::{IdApi, RequestId};
use super::{account, context};

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The longest request ID that is accepted from a client or proxy.
const MAX_REQUEST_ID: usize = 64;
/// The route for following a link.
pub(super) const FOLLOW: &str = "/{code}";
/// The route for following a link, with a trailing slash.
pub(super) const FOLLOW_SLASH: &str = "/{code}/";
/// The route for following a link whose alias has slashes, or which forwards the rest of the path.
pub(super) const FOLLOW_LONGER: &str = "/{code}/{*path}";
/// Errors under this path are never HTML: many HTTP libraries accept HTML by default, but programs can't use it.
const API: &str = "/api/";
/// The path prefix of the Shlink-compatible API. Errors under it are never HTML.
const SHLINK: &str = "/rest/";
/// The route for creating a link.
pub(super) const LINKS: &str = "/api/v1/links";
/// The route for issuing IDs.
pub(super) const IDS: &str = "/api/v1/ids";
/// The route for issuing one ID as text.
pub(super) const NEXT_ID: &str = "/api/v1/namespaces/{name}/next";
/// The form with which visitors report a link.
const REPORT: &str = "/ui/report";
/// The route to which the forms for a new link are sent.
const SHORTEN: &str = "/ui/shorten";

/// The page that creates many links from a file or a pasted list.
const IMPORT: &str = "/ui/import";

/// Only one in this many redirects is timed, sampled by the clock's nanoseconds. Each sample takes memory until it is
/// added to the histogram.
const REDIRECTS_PER_SAMPLE: u32 = 64;

/// What is recorded about each request: its ID, its metrics and its span.
pub(super) struct Exchange<'a> {
    api: &'a IdApi,
    route: &'a str,
    method: metrics::Method,
    started: Duration,
    id: HeaderValue,
    span: RequestSpan,
    /// See [`context::log_fields::note_new_link`].
    creates_link: bool,
}

impl<'a> Exchange<'a> {
    /// Assigns the request's ID and opens its span. `started` is the monotonic time of its arrival.
    pub(super) fn begin<B>(api: &'a IdApi, route: &'a str, request: &Request<B>, started: Duration) -> Self {
        let method = method_label(request.method());
        // Most requests have neither `X-Request-Id` nor `traceparent`, and one scan costs less than two hash lookups.
        let given = Some(request.headers())
            .filter(|headers| headers.keys().any(|name| matches!(name.as_str(), "x-request-id" | "traceparent")));
        let id = given.and_then(given_id).unwrap_or_else(|| api.request_ids.next());
        let span = api.traces.begin(method.0, route, &id, given.and_then(TraceContext::of_headers));
        Self { api, route, method, started, id, span, creates_link: false }
    }

    fn id(&self) -> &str {
        self.id.to_str().expect("request IDs are ASCII")
    }

    fn work(&self) -> Work<'a> {
        let purpose = match (self.route, self.method.0) {
            (FOLLOW, _) => Purpose::Redirects,
            (LINKS | SHORTEN | BULK, "POST") => Purpose::NewLinks,
            (IDS | NEXT_ID, _) => Purpose::Ids,
            _ if self.creates_link => Purpose::NewLinks,
            _ => Purpose::OtherRequests,
        };
        Work { purpose, method: self.method.0, name: self.route }
    }

    /// Counts the response, and adds the request's ID to it.
    pub(super) fn end(self, response: &mut Response) {
        self.end_at(None, response);
    }

    /// Like [`Self::end`]. `now` is the monotonic time, if the caller has just read the clock.
    #[inline]
    fn end_at(self, now: Option<Duration>, response: &mut Response) {
        if response.status().as_u16() < 400 {
            self.api.failures.tracker.succeeded(self.work());
        }
        let Self { api, route, method, started, id, span, .. } = self;
        response.headers_mut().insert(REQUEST_ID, id);
        api.http_metrics.count(route, method, response.status().as_u16());
        if route != FOLLOW || started.subsec_nanos().is_multiple_of(REDIRECTS_PER_SAMPLE) {
            api.http_metrics.time(route, now.unwrap_or_else(|| api.clock.monotonic()).saturating_sub(started));
        }
        span.end(response.status().as_u16());
    }
}

/// Wraps all routes of the router.
pub(super) async fn handle_request(State(api): State<Arc<IdApi>>, request: Request, next: Next) -> Response {
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let route = match matched.as_ref().map_or("", MatchedPath::as_str) {
        FOLLOW_LONGER if is_own_path(request.uri()) => "",
        FOLLOW_SLASH | FOLLOW_LONGER => FOLLOW,
        yourls::PATH if request.method().is_safe() && !yourls::is_call(request.uri()) => FOLLOW,
        route => route,
    };
    handle_route(&api, route, request, |request| next.run(request)).await
}

/// Whether the path is reserved for Stint's own pages.
pub(super) fn is_own_path(uri: &Uri) -> bool {
    is_reserved(uri.path().trim_start_matches('/'))
}

/// Wraps the handler of one route.
pub(super) fn handle_route<'a, F: Future<Output = Response>>(
    api: &'a IdApi,
    route: &'a str,
    mut request: Request,
    handler: impl FnOnce(Request) -> F,
) -> impl Future<Output = Response> {
    let client = api.clients.client(&request);
    let layers = Layers::begin(api, route, &mut request, client);
    if route == BULK || route == IMPORT {
        request.extensions_mut().insert(RequestId(layers.exchange.id().to_owned()));
    }
    if let Some(sender) = layers.sender {
        request.extensions_mut().insert(sender);
    }
    layers.around(handler(request))
}

/// The middleware's state for one request: the data that is still needed after the handler has consumed the request.
pub(super) struct Layers<'a> {
    exchange: Exchange<'a>,
    /// The request's URI and `Accept-Language`, if errors should be rendered as HTML.
    page: Option<(Uri, Option<HeaderValue>)>,
    /// The request's URI, if it follows a link, and an error may redirect to `unknown_url` or `expired_url`.
    visit: Option<Uri>,
    /// The further short domain that the request was sent to. Only set along with `page` or `visit`.
    domain: Option<Arc<ShortDomain>>,
    may_refuse: bool,
    session: Option<KnownSession>,
    stranger: Party,
    sender: Option<Sender>,
}

impl<'a> Layers<'a> {
    /// Copies what the middleware needs from a request, before the handler runs.
    pub(super) fn begin<B>(api: &'a IdApi, route: &'a str, request: &mut Request<B>, client: Option<Client>) -> Self {
        let is_page = !request.uri().path().starts_with(API) && wants_html(request.headers());
        let is_visit = route == FOLLOW && !wants_json(request.headers());
        Self {
            exchange: Exchange::begin(api, route, request, api.clock.monotonic()),
            page: is_page.then(|| (request.uri().clone(), request.headers().get(header::ACCEPT_LANGUAGE).cloned())),
            visit: is_visit.then(|| request.uri().clone()),
            domain: if is_page || is_visit { hosts::domain_of(api, request) } else { None },
            may_refuse: may_refuse_answer(route, request.method()),
            session: KnownSession::attach(request),
            stranger: Party::Stranger(client),
            sender: client.filter(|_| api.clients.limits.depend_on_address()).map(Sender),
        }
    }

    /// Runs the handler, and completes its response.
    pub(super) async fn around(mut self, handler: impl Future<Output = Response>) -> Response {
        let (api, route) = (self.exchange.api, self.exchange.route);
        let limit = time_limit(api, route);
        // Pinned here, because each wrapping future would otherwise reserve space for the handler's future.
        let handler = pin!(handler);
        let handler = pin!(context::open(self.stranger, self.exchange.started, tokio::time::timeout(limit, handler)));
        let (answered, closed) = Running::new(&mut self.exchange, handler).finish().await;
        let has_timed_out = answered.is_err();
        let mut response = answered.unwrap_or_else(|_| timed_out(limit).into_response());
        if response.status().is_server_error() {
            self.exchange.count_failure(closed.unconfirmed, has_timed_out);
        }
        let wording = response.extensions_mut().remove::<Wording>();
        let mut share = None;
        if !is_file(route) {
            match account::charge_answer(&api.capacity.memory, closed.party, &response) {
                Err(busy) if self.may_refuse => response = Problem::from(busy).into_response(),
                charged => share = charged.unwrap_or_default(),
            }
        }
        // Before the limit on guesses can replace the problem.
        if let Some(problem) = response.extensions().get::<Problem>() {
            self.exchange.note_refusal(&closed.key, problem);
        }
        if let Some(Sender(sender)) = self.sender
            && response.extensions().get::<Problem>().is_some_and(Problem::is_guess)
            && let Err(excess) = api.clients.limits.note_guess(sender).await
        {
            response = Problem::from(excess).into_response();
        }
        let mut kind = None;
        if let Some(problem) = response.extensions_mut().remove::<Problem>() {
            kind = Some(problem.kind());
            self.report(&problem, wording.as_ref(), &mut response);
        } else if let Some(ShownProblem(problem)) = response.extensions().get() {
            kind = Some(problem.kind());
            api.failures.note(self.exchange.work(), problem, Some(self.exchange.id()), self.exchange.span.context());
        } else if response.status().is_server_error() && !is_health_check(route) {
            api.failures.tracker.failed(self.exchange.work(), format!("the answer was {}", response.status()));
        }
        account::send_in_frames(&mut response, share);
        let now = api.clock.monotonic();
        self.exchange.note_answer(response.status(), kind, closed.waiting_since, now);
        self.exchange.end_at(Some(now), &mut response);
        response
    }

    /// Counts and logs a problem, and writes it into the response.
    fn report(&self, problem: &Problem, wording: Option<&Wording>, response: &mut Response) {
        let Exchange { api, route, span, .. } = &self.exchange;
        if let Some(excess) = problem.excess() {
            api.clients.count(excess);
        }
        api.failures.note(self.exchange.work(), problem, Some(self.exchange.id()), span.context());
        if another_node_may_help(route, problem.kind()) {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        // No HTML for the APIs of YOURLS and Shlink: an error page can show the request's URL, which may have a token.
        let page = self
            .page
            .as_ref()
            .filter(|(uri, _)| wording.is_none() && !route.starts_with(SHLINK) && !yourls::is_call(uri));
        if let Some(url) =
            self.visit.as_ref().and_then(|uri| elsewhere(api, self.domain.as_deref(), problem.kind(), uri))
        {
            *response = message::send_to(&url);
        } else if let Some(written) = wording.and_then(|Wording(write)| write(problem)) {
            *response.status_mut() = written.status();
            replace_body(response, written);
        } else if let Some((address, languages)) = page {
            // A form may show the problem itself, and so keep what was typed.
            if !response.headers().contains_key(header::CONTENT_TYPE) {
                replace_body(response, self.error_page(problem, address, languages.as_ref()));
            }
        } else {
            let body = problem.body(api.settings.base_path(), self.exchange.id());
            replace_body(response, ([(header::CONTENT_TYPE, PROBLEM_JSON)], Json(body)).into_response());
        }
    }

    fn error_page(&self, problem: &Problem, address: &Uri, languages: Option<&HeaderValue>) -> Response {
        let visitor = Visitor::accepting(self.exchange.api, self.domain.clone(), languages);
        if matches!(self.exchange.route, FOLLOW | REPORT | yourls::PATH) || self.domain.is_some() {
            message::for_visitor(&visitor, problem, self.exchange.id(), address)
        } else {
            message::for_user(&visitor, problem, self.exchange.id(), self.session.as_ref().and_then(KnownSession::get))
        }
    }
}

/// Whether to close the connection after this problem. Behind a load balancer, a client stays with this node while its
/// connection is open, although only this node may have lost the allocators or the database.
///
/// A failed redirect never closes the connection, because a proxy also uses it for redirects that the cache can answer.
/// Nor does overload, because reconnecting would add to the load. The exception is a request for IDs: it is only
/// refused for overload if its list is long, which costs far more than a connection.
fn another_node_may_help(route: &str, kind: ProblemKind) -> bool {
    kind.status() == StatusCode::SERVICE_UNAVAILABLE
        && (route.starts_with(API) || route.starts_with(SHLINK) || route == yourls::PATH)
        && (kind != ProblemKind::Overloaded || route == IDS)
}

/// Whether a large response may be replaced by an error if the sender is over its memory limit. The result of a write
/// must be delivered. New IDs may be dropped, because that only leaves a gap in their sequence.
fn may_refuse_answer(route: &str, method: &Method) -> bool {
    method.is_safe() || route == IDS
}

/// Whether the route is `/health`, or its counterpart in Shlink's API. Their 503 only reports an outage.
fn is_health_check(route: &str) -> bool {
    route.ends_with("/health")
}

/// Whether the route answers with files that are always in memory.
fn is_file(route: &str) -> bool {
    ["/static/{file}", "/openapi.json", docs::IDS_ONLY, "/docs/{*path}"].contains(&route)
}

/// Where the operator sends visitors of `uri` instead of showing this error.
fn elsewhere(api: &IdApi, domain: Option<&ShortDomain>, kind: ProblemKind, uri: &Uri) -> Option<TargetUrl> {
    let first = (&api.settings.unknown_url, &api.settings.expired_url);
    let (unknown, expired) = domain.map_or(first, |it| (&it.settings.unknown_url, &it.settings.expired_url));
    match kind {
        ProblemKind::LinkNotFound if !is_own_path(uri) => {
            with_request(unknown.as_ref()?, uri.path(), uri.query().unwrap_or_default())
        }
        ProblemKind::LinkExpired | ProblemKind::LinkUsedUp => expired.clone(),
        _ => None,
    }
}

fn timed_out(after: Duration) -> Problem {
    Problem::new(ProblemKind::TimedOut, format!("the request took longer than {after:?}; try again"))
}

fn method_label(method: &Method) -> metrics::Method {
    metrics::Method(match *method {
        Method::GET => "GET",
        Method::HEAD => "HEAD",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::PATCH => "PATCH",
        Method::DELETE => "DELETE",
        _ => "other",
    })
}

/// The ID that a client or proxy gave the request, if it can be logged.
fn given_id(headers: &HeaderMap) -> Option<HeaderValue> {
    let id = headers.get(&REQUEST_ID)?;
    let fit = (1..=MAX_REQUEST_ID).contains(&id.len())
        && id.as_bytes().iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(byte));
    fit.then(|| id.clone())
}

fn replace_body(response: &mut Response, written: Response) {
    let (parts, body) = written.into_parts();
    response.headers_mut().remove(header::CONTENT_LENGTH);
    response.headers_mut().extend(parts.headers);
    *response.body_mut() = body;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_503_closes_the_connection_of_a_program_unless_that_adds_to_an_overload() {
        use ProblemKind::{Overloaded, QuotaReached, TimedOut, Unavailable};
        let closes =
            |route| [Unavailable, TimedOut, Overloaded, QuotaReached].map(|it| another_node_may_help(route, it));
        assert_eq!(closes(IDS), [true, true, true, false]);
        assert_eq!(closes(LINKS), [true, true, false, false]);
        assert_eq!(closes(yourls::PATH), closes(LINKS));
        assert_eq!(closes(FOLLOW), [false; 4]);
    }
}
