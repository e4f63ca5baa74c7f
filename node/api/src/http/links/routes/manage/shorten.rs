//! `GET /api/v1/shorten`: creates a link for clients that can only open a URL, such as bookmarklets.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use stint_model::access::identity::Credential;
use stint_model::access::{ApiKeyHash, Scope, Scopes};
use stint_service::access::author::Author;
use stint_service::links::create::creator::Creator;
use utoipa::IntoParams;

use crate::http::context::{self, log_fields};
use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Query, presented_key, unknown_key};
use crate::http::links::wire::links::CreateLinkRequest;
use crate::http::state::Api;

/// What to shorten. Unknown parameters are refused, because they are probably a part of a `url` that wasn't encoded.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ShortenParams {
    /// The target, percent-encoded.
    #[param(example = "https://example.com/a/long/address")]
    url: String,
    /// The host of a further short domain.
    domain: Option<String>,
    #[param(ignore)]
    key: Option<String>,
}

/// Shorten a URL with GET
///
/// For bookmarklets and shortcuts on phones. The response is the short URL as plain text.
///
/// The API key needs the scope `links:shorten` or `links:write`. It can be in the parameter `key` only if
/// `links:shorten` is its only scope, because URLs end up in histories and logs.
#[utoipa::path(
    get,
    path = "/api/v1/shorten",
    tag = "Links",
    params(ShortenParams),
    security(("bearer" = []), ("api_key" = []), ("query_key" = [])),
    responses(
        (status = 200, description = "The short URL", body = String, content_type = "text/plain"),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-url`, `target-refused`, `link-loop`, `invalid-field`", body = ProblemBody,
         content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn shorten(
    State(api): State<Arc<Api>>,
    headers: HeaderMap,
    Query(params): Query<ShortenParams>,
) -> Result<Response, Problem> {
    log_fields::note_new_link();
    // Neither a session nor `auth.anonymous_create` is enough, because any site can make a browser send a GET.
    let missing = || Problem::new(ProblemKind::Unauthorized, "add &key=KEY, with a key for the scope `links:shorten`");
    let key = ApiKeyHash::of(params.key.as_deref().or(presented_key(&headers)?).ok_or_else(missing)?);
    let credential = Credential::key(key);
    let found = log_fields::look_up(api.callers.has_seen(&credential), api.callers.identify(key)).await?;
    let sender = found.ok_or_else(unknown_key)?;
    context::identify(Arc::clone(&sender));
    if params.key.is_some() && sender.caller.scopes != Scopes::only(Scope::LinksShorten) {
        let detail = "a key in a URL may have only the scope `links:shorten`; create such a key, and rotate this one";
        return Err(Problem::new(ProblemKind::Forbidden, detail));
    }
    let creator = Creator::new(&api.clients.limits, Author::shortening(&sender)?, credential);
    creator.take_one(&api.clients.limits).await?;
    let mut request = CreateLinkRequest::of(params.url);
    request.domain = params.domain;
    let created = crate::http::links::new_links::create(&api, creator.author, &HeaderMap::new(), request).await?;
    let headers = [(header::REFERRER_POLICY, "no-referrer")];
    Ok((headers, api.short_url(created.link.domain(), &api.code(&created.link))).into_response())
}
