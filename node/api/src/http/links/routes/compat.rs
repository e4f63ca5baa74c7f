//! The APIs of YOURLS and Shlink, for programs that were written for them. They only translate: the rules and limits
//! are those of Stint's own routes, and errors are [`Problem`]s until the outermost layer has counted and logged them.
//!
//! They aren't in the OpenAPI document, because other projects define them. Neither a session nor
//! `auth.anonymous_create` is enough for them, because any site can make a browser send a GET.

mod shlink;
pub(crate) mod yourls;

use std::sync::Arc;

use axum::Router;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use stint_model::access::Scope;
use stint_model::access::identity::Credential;
use stint_model::links::link::Link;
use stint_model::links::short_domain::NameSet;
use stint_model::values::label::MAX_TITLE_LENGTH;
use stint_service::access::author::Author;
use stint_service::access::keys::tokens::{Bearer, TokenError};
use stint_service::access::limits::Allowance;
use stint_service::links::create::creator::Creator;
use stint_service::links::manage::LinkError;

use crate::http::context::{self, log_fields};
use crate::http::error::{Problem, ProblemKind, Wording};
use crate::http::limits::{Sender, add_allowance_headers};
use crate::http::links::find_link;
use crate::http::state::Api;
use crate::problem::links::refused;

/// The routes of both APIs.
pub(crate) fn routes() -> Router<Arc<Api>> {
    shlink::routes().route(yourls::PATH, get(yourls::answer).post(yourls::answer))
}

/// Awaits the `lookup` of the token or key `text`, and charges the request's memory to its owner.
async fn accept(
    api: &Api,
    text: &str,
    lookup: impl Future<Output = Result<Bearer, TokenError>>,
) -> Result<Bearer, Problem> {
    let found = log_fields::look_up(api.tokens.has_seen(text), lookup).await;
    if matches!(found, Err(TokenError::Unknown)) {
        log_fields::reject_key(None);
    }
    let bearer = found?;
    context::identify(bearer.sender());
    Ok(bearer)
}

/// Refuses an IP address that has sent too many unknown codes or API keys.
fn admit(api: &Api, request: &Parts) -> Result<(), Problem> {
    request.extensions.get::<Sender>().map_or(Ok(()), |Sender(sender)| Ok(api.clients.limits.admit(*sender)?))
}

/// Refuses a client that has tried too many unknown codes or API keys. Call it before revealing whether a link exists.
/// Admins are exempt.
fn admit_guess(api: &Api, request: &Parts, bearer: &Bearer) -> Result<(), Problem> {
    if bearer.caller().scopes.allow(Scope::Admin) { Ok(()) } else { admit(api, request) }
}

/// The link with this name on a domain, if the token's `bearer` may read it.
async fn find(api: &Api, request: &Parts, bearer: &Bearer, names: NameSet, name: &str) -> Result<Link, Problem> {
    admit_guess(api, request, bearer)?;
    let reader = bearer.reader()?;
    find_link::find(api, &unique_name(api, bearer, names, name).await?, &reader).await
}

/// Resolves a name on a further short domain to the link's generated code, which is unique across domains.
async fn unique_name(api: &Api, bearer: &Bearer, names: NameSet, name: &str) -> Result<String, Problem> {
    if names == NameSet::FIRST {
        return Ok(name.to_owned());
    }
    let key = api.resolve.key_in(names, name).await?;
    key.map(|key| api.code_of(key, None)).ok_or_else(|| refused(LinkError::Missing, bearer.caller()))
}

/// Both APIs have only one error for a link that is unknown, deleted, or another owner's.
fn is_not_found(problem: &Problem) -> bool {
    match problem.kind() {
        ProblemKind::LinkNotFound | ProblemKind::LinkDeleted => true,
        kind => kind == ProblemKind::Forbidden && problem.is_guess(),
    }
}

/// How often people have followed the link. 0 if the request's token doesn't allow reading links.
async fn clicks(api: &Api, bearer: &Bearer, link: &Link) -> Result<u64, Problem> {
    let Ok(reader) = bearer.reader() else { return Ok(0) };
    Ok(api.stats.totals(&reader, std::slice::from_ref(link)).await?.into_values().sum())
}

/// Counts one new link against the rate limit of the bearer's API key.
async fn take_one(api: &Api, bearer: &Bearer, author: Author) -> Result<Option<Allowance>, Problem> {
    let limits = &api.clients.limits;
    Ok(Creator::new(limits, author, Credential::key(bearer.key())).take_one(limits).await?)
}

fn with_allowance(mut response: Response, allowance: Option<&Allowance>) -> Response {
    if let Some(allowance) = allowance {
        add_allowance_headers(response.headers_mut(), allowance);
    }
    response
}

/// Truncates a title and replaces its control characters. Clients send the target page's title, which their user can't
/// edit, so an invalid title must not fail the request.
fn fit_title(text: &str) -> Option<String> {
    let spaced = text.trim().chars().map(|c| if c.is_control() { ' ' } else { c });
    let title: String = spaced.take(MAX_TITLE_LENGTH).collect();
    Some(title).filter(|title| !title.trim().is_empty())
}

/// Adds the security headers, and attaches `wording`, which formats any error of the handler or the middleware.
fn finish(
    outcome: Result<Response, Problem>,
    wording: impl Fn(&Problem) -> Option<Response> + Send + Sync + 'static,
) -> Response {
    let mut response = protect(outcome.into_response());
    response.extensions_mut().insert(Wording(Arc::new(move |problem| wording(problem).map(protect))));
    response
}

/// Disables referrers and MIME sniffing: the URL can contain a token, and the body can contain users' text.
fn protect(mut response: Response) -> Response {
    for (name, value) in [(header::REFERRER_POLICY, "no-referrer"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
