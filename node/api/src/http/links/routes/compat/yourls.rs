//! `/yourls-api.php`: the API of YOURLS 1.10, as on a server that allows several short URLs for one long URL.
//!
//! A link can have this path as its alias, so requests that aren't [API calls](is_call) follow that link.

mod output;
mod params;
mod stats;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::{ConnectInfo, Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use percent_encoding::percent_decode_str;
use serde_json::json;
use stint_model::links::link::Link;
use stint_model::links::short_domain::{NameSet, ShortDomain};
use stint_model::links::target_url::TargetUrl;
use stint_service::access::keys::tokens::{Bearer, TimedSignature};

use self::output::{Fields, Format, Output};
use self::params::Params;
use super::{accept, admit, clicks, find, finish, fit_title, is_not_found, take_one, with_allowance};
use crate::http::context::log_fields;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{hosts, parse_object, read_body};
use crate::http::links::new_links;
use crate::http::links::routes::redirect;
use crate::http::state::Api;

/// The path of the API.
pub(crate) const PATH: &str = "/yourls-api.php";
/// The versions of YOURLS and of its database schema that this API emulates.
const VERSION: &str = "1.10.5";
const DB_VERSION: &str = "507";
const NOT_FOUND: &str = "Error: short URL not found";

/// Whether the URL alone makes a request a call of the API.
pub(crate) fn is_call(uri: &Uri) -> bool {
    uri.path() == PATH && Params::of_query(uri).is_call()
}

pub(super) async fn answer(State(api): State<Arc<Api>>, request: Request) -> Response {
    let (request, body) = request.into_parts();
    let mut params = Params::of_query(&request.uri);
    let reading = async {
        if request.method != Method::POST {
            return Ok(Bytes::new());
        }
        let body = Bytes::from(read_body(&api, body, api.settings.max_body_size).await?);
        params.add_form(&request.headers, body.clone()).await?;
        Ok::<_, Problem>(body)
    };
    let body = reading.await;
    if !params.is_call() {
        return visit(api, request, body).await.into_response();
    }
    let Some(format) = Format::of(&params) else { return finish(Ok(Format::refuse_callback()), |_| None) };
    let outcome = match body {
        Ok(_) => call(&api, &request, &params, &format).await,
        Err(problem) => Err(problem),
    };
    let (_, name) = name_in(&api, &params, NameSet::FIRST);
    finish(outcome, move |problem| Some(format.write(refusal(problem, &params, &name))))
}

async fn visit(api: Arc<Api>, request: Parts, body: Result<Bytes, Problem>) -> Result<Response, Problem> {
    let request = Request::from_parts(request, Body::from(body?));
    if request.method() == Method::POST {
        redirect::unlock(State(api), request).await
    } else {
        redirect::follow(State(api), request).await
    }
}

async fn call(api: &Api, request: &Parts, params: &Params, format: &Format) -> Result<Response, Problem> {
    if params.get("action") == "shorturl" {
        log_fields::note_new_link();
    }
    let bearer = authenticate(api, request, params).await?;
    let (called, called_names) = called_domain(api, request);
    let own = called.as_deref().filter(|domain| domain.takes_links() && domain.is_for(bearer.caller().owner));
    let named = async {
        let (names, name) = name_in(api, params, called_names);
        let found = find(api, request, &bearer, names, &name).await;
        // If the team can't create links on the request's host, its new links go to the first domain (the public URL's
        // host). Look there too.
        let (of_new_links, _) = name_in(api, params, own.map_or(NameSet::FIRST, |_| called_names));
        if found.as_ref().is_err_and(is_not_found) && of_new_links != names {
            return find(api, request, &bearer, of_new_links, &name).await;
        }
        found
    };
    let output = match params.get("action") {
        "shorturl" => return shorten(api, &bearer, own, params, format).await,
        "expand" => expand(api, &named.await?),
        "url-stats" => {
            let link = named.await?;
            stats::of_link(api, &link, clicks(api, &bearer, &link).await?)
        }
        "stats" => stats::of_links(api, &bearer.reader()?, params).await?,
        "db-stats" => stats::of_all(api, &bearer.reader()?).await?,
        "version" => {
            let fields = Fields::default().with("version", VERSION);
            Output::ok(if params.get("db") == "1" { fields.with("db_version", DB_VERSION) } else { fields }, VERSION)
        }
        _ => return Err(Problem::new(ProblemKind::InvalidQuery, "Unknown or missing \"action\" parameter")),
    };
    Ok(format.write(output))
}

/// Accepts a token in three ways: as `signature`, hashed with `timestamp` as `signature`, or as `password`.
async fn authenticate(api: &Api, request: &Parts, params: &Params) -> Result<Bearer, Problem> {
    match (params.get("signature"), params.get("timestamp"), params.get("password")) {
        ("", _, "") => Err(Problem::new(ProblemKind::Unauthorized, "send the token of an API key as `signature`")),
        ("", _, token) | (token, "", _) => accept(api, token, api.tokens.in_url(token)).await,
        (hash, timestamp, _) => {
            admit(api, request)?;
            // This hash doesn't name its key, so the sender is a stranger until the database has confirmed it.
            accept(api, hash, api.tokens.signed(TimedSignature { timestamp, hash })).await
        }
    }
}

async fn shorten(
    api: &Api,
    bearer: &Bearer,
    domain: Option<&ShortDomain>,
    params: &Params,
    format: &Format,
) -> Result<Response, Problem> {
    let (url, alias) = (params.get("url"), Some(params.get("keyword")).filter(|keyword| !keyword.is_empty()));
    let author = if alias.is_some() { bearer.author() } else { bearer.shortener() }?;
    let allowance = take_one(api, bearer, author).await?;
    // YOURLS refuses to shorten its own short URLs. With `reuse`, Stint would return the existing link instead of
    // refusing, so turn `reuse` off for these URLs.
    let is_own = url.parse::<TargetUrl>().is_ok_and(|url| api.targets.own_host.matching_host(&url).is_some());
    let (host, label) = (domain.map(|it| &it.host), fit_title(params.get("title")));
    let body = json!({ "url": url, "alias": alias, "domain": host, "title": label, "reuse": !is_own });
    let link = new_links::create_or_reuse(api, author, parse_object(body.to_string().as_bytes())?).await?.link;
    let (code, url) = (api.code(&link), link.content_or_blank().url.as_str());
    let described = Fields::default()
        .with("keyword", &*code)
        .with("url", url)
        .with("title", title(&link))
        .with("date", date(&link))
        .with("ip", "");
    let fields = Fields::default()
        .with("status", "success")
        .with("code", "")
        .with("message", format!("{} added to database", abbreviate(url)))
        .with("errorCode", "")
        .with("statusCode", "200")
        .with("url", described)
        .with("title", title(&link))
        .with("shorturl", api.short_url(link.domain(), &code));
    Ok(with_allowance(format.write(Output::ok(fields, api.short_url(link.domain(), &code))), allowance.as_ref()))
}

fn expand(api: &Api, link: &Link) -> Output {
    let (code, url) = (api.code(link), link.content_or_blank().url.as_str());
    let fields = Fields::default()
        .with("keyword", &*code)
        .with("shorturl", api.short_url(link.domain(), &code))
        .with("longurl", url)
        .with("title", title(link))
        .with("message", "success")
        .with("statusCode", "200");
    Output::ok(fields, url)
}

/// The domain and link name in the parameter `shorturl`, which is a full short URL or a name on the `called` domain.
fn name_in(api: &Api, params: &Params, called: NameSet) -> (NameSet, String) {
    let given = params.get("shorturl");
    let in_url = given.parse().ok().and_then(|url| api.targets.own_host.name_in(&url));
    let (names, name) = in_url.as_ref().map_or((called, given), |(names, name)| (*names, name.as_str()));
    (names, percent_decode_str(name).decode_utf8_lossy().into_owned())
}

/// The further short domain in the request's `Host`, and the set of link names that this host serves. YOURLS has no
/// parameter for the domain.
fn called_domain(api: &Api, request: &Parts) -> (Option<Arc<ShortDomain>>, NameSet) {
    let peer = request.extensions.get().map(|ConnectInfo::<SocketAddr>(peer)| peer.ip());
    let host = hosts::requested(api, &request.uri, &request.headers, peer);
    (api.short_domains.of_request(host), api.short_domains.names_of_request(host))
}

/// YOURLS shows the target if a link has no title.
fn title(link: &Link) -> &str {
    let content = link.content_or_blank();
    content.title.as_ref().map_or(content.url.as_str(), |title| title.as_str())
}

/// When the link was created, in UTC, such as `2030-01-31 12:00:00`.
fn date(link: &Link) -> String {
    link.created_at.to_string()[..19].replace('T', " ")
}

fn abbreviate(text: &str) -> String {
    if text.chars().count() > 60 { text.chars().take(55).chain("[...]".chars()).collect() } else { text.to_owned() }
}

/// Formats a problem as a YOURLS error. `name` is the requested link's name.
fn refusal(problem: &Problem, params: &Params, name: &str) -> Output {
    let (action, fields) = (params.get("action"), Fields::default());
    let (status, fields, simple) = if problem.kind() == ProblemKind::Unauthorized {
        let has_user = !params.get("username").is_empty() || !params.get("password").is_empty();
        let message = if has_user { "Invalid username or password" } else { "Please log in" };
        let fields = fields.with("message", message).with("errorCode", "403").with("callback", "");
        (StatusCode::FORBIDDEN, fields, message)
    } else if action == "shorturl" {
        return refusal_to_shorten(problem, params.get("keyword"));
    } else if !is_not_found(problem) {
        let (status, message) = (status_of(problem), problem.detail());
        (status, fields.with("errorCode", status.as_str()).with("message", message), message)
    } else if action == "expand" {
        let fields = fields.with("keyword", abbreviate(name)).with("message", NOT_FOUND).with("errorCode", "404");
        (StatusCode::NOT_FOUND, fields, "not found")
    } else {
        (StatusCode::NOT_FOUND, fields.with("statusCode", "404").with("message", NOT_FOUND), stats::NOT_SIMPLE)
    };
    Output { status, fields, simple: simple.to_owned() }
}

fn refusal_to_shorten(problem: &Problem, keyword: &str) -> Output {
    let (status, detail) = (status_of(problem), problem.detail().to_owned());
    let (code, message) = match problem.kind() {
        ProblemKind::AliasTaken | ProblemKind::AliasReserved => {
            ("error:keyword", format!("Short URL {keyword} already exists in database or is reserved"))
        }
        ProblemKind::InvalidAlias => ("error:keyword", detail),
        ProblemKind::InvalidUrl => ("error:nourl", format!("Missing or malformed URL: {detail}")),
        ProblemKind::TargetRefused => ("error:nourl", detail),
        ProblemKind::LinkLoop => ("error:noloop", "URL is a short URL".to_owned()),
        _ if status.is_server_error() => ("error:db", detail),
        _ => ("error:refused", detail),
    };
    let fields = Fields::default()
        .with("status", "fail")
        .with("code", code)
        .with("message", message)
        .with("errorCode", status.as_str())
        .with("statusCode", status.as_str());
    // The plain-text body stays empty: plugins ignore the status, and would take any text for the short URL.
    Output { status, fields, simple: String::new() }
}

fn status_of(problem: &Problem) -> StatusCode {
    match problem.kind().status() {
        StatusCode::CONFLICT | StatusCode::UNPROCESSABLE_ENTITY => StatusCode::BAD_REQUEST,
        status => status,
    }
}
