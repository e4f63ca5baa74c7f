//! Answers visitors: `GET /{code}` follows a link, `GET /{code}+` shows where it leads, and `POST /{code}` submits its
//! password.
//!
//! There are two ways to a redirect, and both ask [`decide`]. `http::shortcut` first tries [`from_memory`], which never
//! waits, and answers only if the link is in memory and has neither options nor a visit limit. Every other request gets
//! to [`try_answer`], which finds the link wherever it is, checks the password, applies the options, and counts the
//! visit against the limit. Both ways end by handing the click to the collector.

mod decision;
mod ended;
mod options;
mod outcome;
mod preview;
mod social;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Extension;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt as _;
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use stint_clicks::{AgentKind, Target, Visit};
use stint_model::access::rate::Client;
use stint_model::links::alias::{Alias, trim_punctuation};
use stint_model::links::link::Link;
use stint_model::links::short_domain::NameSet;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::timestamp::UnixMs;
use stint_service::links::caches::Tier;
use stint_service::links::resolve::{Follow, Located, retry_if_changed};
use url::form_urlencoded;
use utoipa::ToSchema;

use self::decision::{Decision, Screened, Wish, decide};
use self::options::{check_password, counted_query, destination};
use self::outcome::{blocked, count, explained, found_in, refuse};
pub(crate) use self::preview::LinkPreview;
use crate::http::error::documented::{BodyProblems, LinkProblems, ServerProblems, VisitorProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::visitors::{
    agent, is_scan_marker, named_country, origin, previews_scan, profile, restore_origin, without_plus,
};
use crate::http::extract::{content_type, hosts};
use crate::http::html::fields::{SMALL_FORM, parse_fields, read_fields};
use crate::http::html::message::{self, Button};
use crate::http::html::visitor::Visitor;
use crate::http::limits::Sender;
use crate::http::links::visitor_limits::admit;
use crate::http::state::Api;

/// Only the visitor's browser may store the redirect, and it must ask each time whether it is still valid. So a changed
/// target takes effect immediately.
const REVALIDATE: HeaderValue = HeaderValue::from_static("private, no-cache");
/// For responses that must never be cached, such as redirects of links with a visit limit or a password.
const NO_STORE: HeaderValue = HeaderValue::from_static("no-store");
/// The value 1 means that the proxy in front may send this request more than once (RFC 8470).
const EARLY_DATA: HeaderName = HeaderName::from_static("early-data");
/// The query parameter with which a visitor confirms following a link that has a visit limit.
const CONTINUE: &str = "continue=1";
/// The query parameter in which the confirmation page passes on the visitor's original referrer.
const CONTINUE_FROM: &str = "continue_from=";
/// The query parameter in which that page passes on the original query.
const CONTINUE_QUERY: &str = "continue_query=";
/// The header in which programs send the password of a link.
const PASSWORD: HeaderName = HeaderName::from_static("x-link-password");

/// A redirect to the target of a link.
pub(crate) struct Redirect {
    status: StatusCode,
    location: HeaderValue,
    may_store: bool,
}

/// The form for a link with a password.
#[derive(Default, Deserialize, ToSchema)]
pub(crate) struct PasswordForm {
    /// The password.
    #[schema(format = Password)]
    password: Option<String>,
    /// The site from which the visitor came, for the statistics.
    #[schema(example = "https://news.example")]
    referrer: Option<String>,
}

/// Follow a link
///
/// Redirects to the target exactly as it was given. The query and a longer path are passed on only if the link says so.
/// Punctuation after the code is ignored.
///
/// With a `+` after the code, the response shows where the link leads (HTML, or JSON with `Accept: application/json`).
/// HEAD gets the same response as GET, and counts as a bot's click. For a link with `max_visits`, neither HEAD nor the
/// preview uses up a visit, so neither reveals the target.
#[utoipa::path(
    get,
    path = "/{code}",
    tag = "Following",
    params(("code" = String, Path, description = "A code or alias; add `+` for a preview", example = "4nBv2Kq"),
           ("X-Link-Password" = Option<String>, Header, description = "The link's password, if it has one")),
    responses(
        (status = 302, description = "Redirects to the target (the link or a setting can choose 301, 307 or 308)",
         headers(("Location" = String, description = "The target"), ("Cache-Control" = String))),
        (status = 200, description = "The preview, for a code with `+`. For a link with `max_visits`, HEAD and programs \
         that preview links get a page with a button instead of the redirect, and so do browsers if it is 1. For a link with `social`, the crawlers of \
            chats get a page with Open Graph tags", content((LinkPreview = "application/json"),
         (String = "text/html"))),
        (status = 401, description = "`password-needed`, `password-wrong`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 403, description = "`prefetch-refused`: the browser requested the link before a click",
         body = ProblemBody, content_type = "application/problem+json"),
        LinkProblems,
        (status = 425, description = "`too-early`: the request has `Early-Data: 1`, but this link's visits are limited. \
         Send the request again without that header", body = ProblemBody, content_type = "application/problem+json"),
        VisitorProblems,
        ServerProblems,
    )
)]
pub(crate) async fn follow(State(api): State<Arc<Api>>, request: Request) -> Result<Response, Problem> {
    let (mut request, _) = request.into_parts();
    admit(&api, request.extensions.get().copied().map(Extension)).await?;
    restore_origin(&mut request.headers, passed_on(&request.uri, CONTINUE_FROM).as_deref());
    if let Some(original) = with_original_query(&request.uri) {
        request.uri = original;
    }
    let password = request.headers.get(PASSWORD).map(|value| String::from_utf8_lossy(value.as_bytes()));
    answer(&api, &request, password.as_deref()).await
}

/// Follow a link with a password
///
/// The page that asks for a link's password sends it here. Programs can also use GET with `X-Link-Password`.
#[utoipa::path(
    post,
    path = "/{code}",
    tag = "Following",
    params(("code" = String, Path, description = "A code or alias; add `+` for a preview", example = "4nBv2Kq")),
    request_body(content = PasswordForm, content_type = "application/x-www-form-urlencoded"),
    responses(
        (status = 303, description = "Redirects to the target", headers(("Location" = String, description = "The target"))),
        (status = 200, description = "The preview", content((LinkPreview = "application/json"), (String = "text/html"))),
        (status = 401, description = "`password-needed`, `password-wrong`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 405, description = "`method-not-allowed`: neither the link nor the request has a password",
         body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        BodyProblems,
        LinkProblems,
        VisitorProblems,
        ServerProblems,
    )
)]
pub(crate) async fn unlock(State(api): State<Arc<Api>>, request: Request) -> Result<Response, Problem> {
    let (mut request, body) = request.into_parts();
    admit(&api, request.extensions.get().copied().map(Extension)).await?;
    let PasswordForm { password, referrer } = match content_type(&request.headers).as_deref() {
        Some("application/x-www-form-urlencoded") => {
            parse_fields(&read_fields(&api, &request.headers, body, SMALL_FORM).await?)?
        }
        _ => PasswordForm::default(),
    };
    restore_origin(&mut request.headers, referrer.as_deref());
    let mut response = match answer(&api, &request, password.as_deref()).await {
        Err(problem) if problem.kind() == ProblemKind::MethodNotAllowed => {
            ([(header::ALLOW, "GET,HEAD")], problem).into_response()
        }
        answered => answered?,
    };
    // With 307 or 308, the browser would send the password on to the target.
    if response.status().is_redirection() {
        *response.status_mut() = StatusCode::SEE_OTHER;
    }
    Ok(response)
}

/// Answers a GET if its link is in memory and the decision is [`Decision::Redirect`]. `None` in all other cases, which
/// [`follow`] handles.
///
/// [`follow`] then starts from the beginning. So everything that can still return `None` comes before the metrics and
/// the click, which would otherwise count twice. The rate limit is the last check, so that a request that is passed on
/// for another reason doesn't use up two of the visitor's requests.
pub(crate) fn from_memory(api: &Api, uri: &Uri, headers: &HeaderMap, peer: IpAddr) -> Option<Redirect> {
    let newest = api.short_domains.newest();
    let names = if newest.is_some() {
        api.short_domains.names_of_request(hosts::requested(api, uri, headers, Some(peer)))
    } else {
        NameSet::default()
    };
    let link = api.resolve.in_memory(names, newest, uri.path().strip_prefix('/')?)?;
    if previews_scan(uri) {
        return None;
    }
    let screened = Screened::new(headers, None).ok()?;
    let now = UnixMs::from_clock(api.clock.unix_ms());
    let Decision::Redirect(to) = decide(screened, Wish::Redirect, &link, now, |link| api.targets.blocks(link)) else {
        return None;
    };
    let redirect = Redirect::new(api, to, true).ok()?;
    if api.clients.limits.depend_on_address() {
        // The rate limits for visitors are kept in the node's memory, so `admit` completes without waiting.
        let sender = Sender(Client::at(api.clients.address(peer, headers)));
        admit(api, Some(Extension(sender))).now_or_never()?.ok()?;
    }
    api.link_metrics.found_in_l1.increment(1);
    let target = Target::Link(Arc::clone(&link));
    let visit = Visit { at: now, target, target_query: to.query(), is_person: true, is_scan: false, profile: None };
    record(api, visit, headers, uri, Some(peer));
    Some(redirect)
}

/// Finds a link that a visitor could follow now, or once it has started, if only to its address for afterwards.
/// Counts nothing.
pub(super) async fn look_up(api: &Api, code: &str) -> Result<Arc<Link>, Problem> {
    retry_if_changed(|| async {
        let (link, tier) = api.resolve.find(code).await?.ok_or_else(|| refuse(&Follow::Missing, code))?;
        let Some(follow) = api.resolve.follow(Arc::clone(&link), tier, false).await? else { return Ok(None) };
        match follow {
            Follow::To { .. } | Follow::Scheduled(_) => {}
            Follow::Expired(_) | Follow::UsedUp if link.options().expired_url.is_some() => {}
            missed => return Err(refuse(&missed, code)),
        }
        if api.targets.blocks(&link) { Err(explained(ProblemKind::TargetBlocked)) } else { Ok(Some(link)) }
    })
    .await
}

async fn answer(api: &Api, request: &Parts, password: Option<&str>) -> Result<Response, Problem> {
    retry_if_changed(|| try_answer(api, request, password)).await
}

/// One attempt to follow or preview a link. `None` if the link has changed meanwhile, and the caller must retry.
///
/// The password and the target are taken from a cached copy, before the primary counts the visit. If the primary then
/// finds that the link no longer has a limit, the copy was outdated, and the same edit may have added a password or
/// changed the target. So all checks are repeated, not only the count.
async fn try_answer(api: &Api, request: &Parts, password: Option<&str>) -> Result<Option<Response>, Problem> {
    let path = request.uri.path().trim_start_matches('/');
    let bare = trim_punctuation(path);
    let previewed = without_plus(bare).or_else(|| previews_scan(&request.uri).then_some(path));
    let name = previewed.unwrap_or(path);
    let screened = Screened::new(&request.headers, previewed).map_err(explained)?;
    let host = hosts::requested(api, &request.uri, &request.headers, peer(request));
    let located = api.resolve.locate_at(&api.short_domains, host, name).await.inspect_err(|_| count(api, None))?;
    let rest = located.as_ref().and_then(|located| located.rest_at).map_or("", |at| &path[at..]);
    // In a forwarded path, such as `/wiki/C++`, a final plus doesn't ask for a preview.
    let is_preview = previewed.is_some() && rest.is_empty();
    let now = UnixMs::from_clock(api.clock.unix_ms());
    let name = percent_decode_str(name).decode_utf8_lossy();
    let visit = Attempt { api, request, host, name: trim_punctuation(&name), rest, is_preview, now };
    let Some(Located { link, tier, .. }) = located else { return Err(visit.miss(&Follow::Missing)) };
    let is_plain_visit = !is_preview && rest.is_empty() && request.method != Method::POST;
    let wish = if is_plain_visit { Wish::Redirect } else { Wish::More };
    match decide(screened, wish, &link, now, |link| api.targets.blocks(link)) {
        Decision::Redirect(url) => {
            found_in(api, tier).increment(1);
            let redirect = Redirect::new(api, url, true)?;
            visit.record(Target::Link(Arc::clone(&link)), url.query());
            Ok(Some(redirect.into_response(HeaderMap::new())))
        }
        Decision::Depends(_) if !is_preview && social::is_wanted(request, &link) => {
            visit.social_preview(link, tier).await
        }
        Decision::Depends(url) => {
            if visit.skips_password(&link, tier).await? {
                return visit.after_end(link, tier, &Follow::UsedUp);
            }
            check_password(api, request, &link, password).await?;
            let url = destination(api, request, url, link.options(), rest, now);
            let url = url.ok_or_else(|| visit.miss(&Follow::Missing))?;
            if is_preview { visit.preview(link, tier, &url).await } else { visit.redirect(link, tier, &url).await }
        }
        Decision::Blocked => Err(blocked(api)),
        Decision::Closed => match api.resolve.follow(Arc::clone(&link), tier, false).await? {
            // The link's start time has just passed, so try again.
            None | Some(Follow::To { .. }) => Ok(None),
            Some(missed) => visit.after_end(link, tier, &missed),
        },
    }
}

/// A request to follow or preview a link.
struct Attempt<'a> {
    api: &'a Api,
    request: &'a Parts,
    host: &'a [u8],
    /// The requested name, decoded.
    name: &'a str,
    /// The path after the link's name.
    rest: &'a str,
    is_preview: bool,
    now: UnixMs,
}

impl Attempt<'_> {
    /// Counts the visit, and redirects to `url`. `None` if the link has changed.
    ///
    /// A link may allow only one visit, and three kinds of request must not use it up. They only check that a visit is
    /// left:
    ///
    /// - A bot, such as a chat that previews the link before its recipient clicks, gets a page with a button. If the link
    ///   has only one visit, so does a browser, because mail scanners pose as one. With `confirm_limited`, everybody
    ///   does. Pressing the button or sending the link's password shows that the visit is meant.
    /// - `HEAD` gets that page too, because only a request that uses a visit may learn the target.
    /// - A request in TLS early data may be a replay, so it gets 425, and the client sends it again.
    async fn redirect(&self, link: Arc<Link>, tier: Tier, url: &TargetUrl) -> Result<Option<Response>, Problem> {
        let Self { api, request: Parts { method, uri, headers, .. }, .. } = self;
        let is_unlimited = link.content.as_ref().is_some_and(|content| content.limit.is_none());
        let is_deliberate = || is_confirmed(uri) || link.options().password_hash.is_some();
        let is_trusted = || !api.settings.confirm_limited && !may_open_unasked(&link, headers);
        let uses_up = *method != Method::HEAD && (is_unlimited || is_deliberate() || is_trusted());
        let may_be_replay = headers.get(EARLY_DATA).is_some_and(|value| value == "1");
        let follow = api.resolve.follow(Arc::clone(&link), tier, uses_up && !may_be_replay).await;
        let Some(follow) = follow.inspect_err(|_| count(api, None))? else { return Ok(None) };
        let Follow::To { limited, .. } = follow else { return self.after_end(link, tier, &follow) };
        if limited && uses_up && may_be_replay {
            let detail = "each visit of this link counts; send the request again without `Early-Data`";
            return Err(Problem::new(ProblemKind::TooEarly, detail));
        }
        count(api, Some(&follow));
        if limited && !uses_up {
            return Ok(Some(message::confirm(&self.visitor(), self.button())));
        }
        let options = link.options();
        let may_store = !limited && options.password_hash.is_none();
        let mut response = Redirect::new(api, url, may_store)?.into_response(HeaderMap::new());
        if let Some(status) = options.redirect_status {
            *response.status_mut() = StatusCode::from_u16(status.get()).expect("it is 301 to 308");
        }
        if !options.social.is_empty() {
            social::vary_by_agent(&mut response);
        }
        self.record(Target::Link(Arc::clone(&link)), &counted_query(&link, url));
        Ok(Some(response))
    }

    /// The button that confirms a visit of a link with a limit.
    fn button(&self) -> Button<'_> {
        Button::new(&self.request.uri, origin(&self.request.headers))
    }

    fn visitor(&self) -> Visitor<'_> {
        Visitor::new(self.api, self.api.short_domains.of_request(self.host), &self.request.headers)
    }

    /// Counts a link that can't be followed, and says why.
    fn miss(&self, missed: &Follow) -> Problem {
        if !self.is_preview {
            count(self.api, Some(missed));
            // Skip names like `wp-login.php`: scanners would push people's typos out of the missing-code statistics.
            let may_be_typo = || !self.name.contains(['.', '/']) && self.name.parse::<Alias>().is_ok();
            if *missed == Follow::Missing && may_be_typo() {
                let host = self.api.short_domains.of_request(self.host).map(|domain| format!("{}/", domain.host));
                self.record(Target::Missing((host.unwrap_or_default() + self.name).into()), "");
            }
        }
        refuse(missed, self.name)
    }

    fn record(&self, target: Target, target_query: &str) {
        let Parts { method, uri, headers, .. } = self.request;
        let visit = Visit {
            at: self.now,
            target,
            target_query,
            is_person: *method != Method::HEAD,
            is_scan: false,
            profile: None,
        };
        record(self.api, visit, headers, uri, peer(self.request));
    }
}

/// Whether a request for a link with a limit may come from software that opens links before their recipients do.
fn may_open_unasked(link: &Link, headers: &HeaderMap) -> bool {
    let agent = agent(headers);
    let is_one_time = link.content_or_blank().limit.is_some_and(|limit| limit.max == 1);
    agent.kind == AgentKind::Bot || (is_one_time && agent.is_browser())
}

fn peer(request: &Parts) -> Option<IpAddr> {
    request.extensions.get().map(|ConnectInfo::<SocketAddr>(peer)| peer.ip())
}

/// Whether the visitor has pressed the button on the confirmation page of a link with a visit limit.
fn is_confirmed(uri: &Uri) -> bool {
    uri.query().is_some_and(|query| query.split('&').any(|pair| pair == CONTINUE))
}

/// The value that the confirmation page has passed on in this parameter.
fn passed_on(uri: &Uri, parameter: &str) -> Option<String> {
    if !is_confirmed(uri) {
        return None;
    }
    let pair = uri.query()?.split('&').find(|pair| pair.starts_with(parameter))?;
    form_urlencoded::parse(pair.as_bytes()).next().map(|(_, value)| value.into_owned())
}

/// The address that the visitor had opened before the confirmation page, marked as confirmed.
fn with_original_query(uri: &Uri) -> Option<Uri> {
    let query = passed_on(uri, CONTINUE_QUERY)?;
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(format!("{}?{query}&{CONTINUE}", uri.path()).parse().ok()?);
    Uri::from_parts(parts).ok()
}

/// Records a visit, together with what the client says about itself.
fn record(api: &Api, visit: Visit<'_>, headers: &HeaderMap, uri: &Uri, peer: Option<IpAddr>) {
    let sender = || peer.map(|peer| api.clients.address(peer, headers));
    let country = named_country(api, headers, peer);
    let profile = if visit.is_person { profile(headers, uri.query(), sender(), country) } else { None };
    // UTM parameters in the short URL override the target's. They aren't recorded for a visitor who opts out of
    // tracking (`profile` is `None`), so that click has no campaign at all.
    let is_replaced = profile.is_none() && uri.query().is_some_and(|query| query.contains("utm_"));
    let target_query = if is_replaced { "" } else { visit.target_query };
    // `profile` includes the `User-Agent`, in which a background task detects bots. Parse it here only
    // without `profile`.
    let is_person = visit.is_person && (profile.is_some() || agent(headers).kind == AgentKind::Person);
    let is_scan = uri.query().is_some_and(|query| query.split('&').any(is_scan_marker));
    api.clicks.record(Visit { target_query, is_person, is_scan, profile, ..visit });
}

impl Redirect {
    fn new(api: &Api, url: &TargetUrl, may_store: bool) -> Result<Self, Problem> {
        let location = HeaderValue::from_str(url.as_str())
            .map_err(|error| Problem::new(ProblemKind::Internal, "the stored target can't be sent").caused_by(error))?;
        Ok(Self { status: api.settings.redirect_status, location, may_store })
    }

    /// The response. It reuses the memory of `headers`, but none of their content.
    pub(crate) fn into_response(self, mut headers: HeaderMap) -> Response {
        headers.clear();
        headers.insert(header::LOCATION, self.location);
        headers.insert(header::CACHE_CONTROL, if self.may_store { REVALIDATE } else { NO_STORE });
        let mut response = self.status.into_response();
        *response.headers_mut() = headers;
        response
    }
}
