//! `/api/v1/links`: creates, shows, lists, changes and deletes links.

pub(crate) mod bin;
pub(crate) mod bulk;
pub(crate) mod history;
pub(crate) mod list;
pub(crate) mod owner;
pub(crate) mod qr;

pub(crate) mod shorten;
pub(crate) mod stats;
mod versions;

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use stint_model::access::Scope;
use stint_service::links::create::CreatedLink;
use stint_service::links::manage::ChangeRequest;

use self::versions::{IfMatch, etag, expected};
use crate::http::error::documented::{AccessProblems, BodyProblems, LinkProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, JsonBody, Name, OnDomain, SingleLinkCreator};
use crate::http::limits::add_allowance_headers;
use crate::http::links::find_link::find;
use crate::http::links::new_links::create;
use crate::http::links::wire::links::{CreateLinkRequest, LinkResponse, UpdateLinkRequest};
use crate::http::state::Api;
use crate::problem::links::refused;

/// Create a link
///
/// The response is sent after the link is stored on disk. If the request contains only a `url` that the same owner has
/// already shortened, the existing link is returned (200), unless `reuse` is false. The same applies to a request that
/// is repeated with its `alias`, and to a `url` that is one of this service's short URLs.
///
/// With an `Idempotency-Key`, you can safely repeat a request within 24 hours: it returns the same link.
#[utoipa::path(
    post,
    path = "/api/v1/links",
    tag = "Links",
    params(("Idempotency-Key" = Option<String>, Header, nullable = false, max_length = 255,
            pattern = r"^[!-~][\t -~]*$",
            description = "1 to 255 printable ASCII characters, new for each new request, such as a UUID")),
    request_body = CreateLinkRequest,
    security((), ("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The link was created", body = LinkResponse,
         headers(("ETag" = String, description = "The link's version, for `If-Match`"),
         ("Location" = String, description = "The short URL"), ("RateLimit" = String, description = "How much \
         is left of the rate limit, if any"), ("RateLimit-Policy" = String, description = "The rate limit, if any"))),
        (status = 200, description = "An existing link was reused", body = LinkResponse,
         headers(("ETag" = String, description = "The link's version, for `If-Match`"),
         ("Location" = String, description = "The short URL"), ("RateLimit" = String, description = "How much \
         is left of the rate limit, if any"), ("RateLimit-Policy" = String, description = "The rate limit, if any"))),
        (status = 409, description = "`alias-taken`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 410, description = "`link-deleted`: an earlier request with the same `Idempotency-Key` created the \
         link, and it was deleted since", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 422, description = "`invalid-url`, `target-refused`, `link-loop`, `invalid-alias`, `alias-reserved`, \
         `invalid-field`, `idempotency-key-reused`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn create_link(
    State(api): State<Arc<Api>>,
    SingleLinkCreator { author, allowance }: SingleLinkCreator,
    headers: HeaderMap,
    JsonBody(body): JsonBody<CreateLinkRequest>,
) -> Result<Response, Problem> {
    let CreatedLink { link, created } = create(&api, author, &headers, body).await?;
    let status = if created { StatusCode::CREATED } else { StatusCode::OK };
    let version = etag(&link);
    let (domain, link) = (link.domain(), LinkResponse::new(&api, &link));
    let location = HeaderValue::try_from(api.encoded_short_url(domain, &link.code)).ok();
    let mut response = (status, version, Json(link)).into_response();
    if let Some(location) = location {
        response.headers_mut().insert(header::LOCATION, location);
    }
    if let Some(allowance) = &allowance {
        add_allowance_headers(response.headers_mut(), allowance);
    }
    Ok(response)
}

/// Show a link
#[utoipa::path(
    get,
    path = "/api/v1/links/{code}",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The link", body = LinkResponse,
         headers(("ETag" = String, description = "The link's version, for `If-Match`"))),
        AccessProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn get_link(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
) -> Result<Response, Problem> {
    let link = find(&api, &code, &authenticated.permit()?).await?;
    Ok((etag(&link), Json(LinkResponse::new(&api, &link))).into_response())
}

/// Change a link
///
/// Only the fields that you send are changed. Null removes a value. All nodes use the new values within a second.
///
/// With `If-Match`, the change is refused if somebody else has changed the link since you read it.
///
/// Without the scope `links:read`, the response shows only the values that you have sent. Its `url` may be empty.
#[utoipa::path(
    patch,
    path = "/api/v1/links/{code}",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain, IfMatch),
    request_body = UpdateLinkRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The changed link", body = LinkResponse,
         headers(("ETag" = String, description = "The link's version, for `If-Match`"))),
        (status = 412, description = "`link-changed`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 409, description = "`alias-taken`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-url`, `target-refused`, `link-loop`, `invalid-alias`, `alias-reserved`, \
         `invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn update_link(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
    headers: HeaderMap,
    JsonBody(body): JsonBody<UpdateLinkRequest>,
) -> Result<Response, Problem> {
    let sender = authenticated.permit()?;
    let request = ChangeRequest { expected: expected(&headers), ..body.validate()? };
    let moves_expiry = request.change.expires_at.is_some();
    let updated = api.links.update(&code, request, &sender).await.map_err(|error| refused(error, sender.caller))?;
    let mut link = LinkResponse::new(&api, &updated);
    link.visits = link.visits.filter(|_| sender.caller.scopes.allow(Scope::LinksRead));
    if moves_expiry {
        link.warning = updated.content_or_blank().warning_on_expiry();
    }
    Ok((etag(&updated), Json(link)).into_response())
}

/// Delete a link
///
/// The URL, title, notes, tags and history are erased at once, also of a link in the bin. After that, requests for the
/// code get 410. No other link ever gets the code. For 30 days, an owner who deleted its own link can give it a new
/// target by creating a link with the code as `alias`.
#[utoipa::path(
    delete,
    path = "/api/v1/links/{code}",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain, IfMatch),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The link is deleted"),
        (status = 412, description = "`link-changed`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn delete_link(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
    headers: HeaderMap,
) -> Result<StatusCode, Problem> {
    let sender = authenticated.permit()?;
    api.links.delete(&code, expected(&headers), &sender).await.map_err(|error| refused(error, sender.caller))?;
    Ok(StatusCode::NO_CONTENT)
}
