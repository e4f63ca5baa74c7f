//! `/api/v1/links/{code}/owner`: hands a link to another team.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use utoipa::ToSchema;

use super::versions::etag;
use crate::http::error::documented::{AccessProblems, BodyProblems, LinkProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, JsonBody, Name, OnDomain};
use crate::http::links::wire::links::LinkResponse;
use crate::http::state::Api;

/// A request to hand a link to another team.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct HandOverRequest {
    /// The name of the team, which is the `owner` of its API keys. It must exist.
    #[schema(example = "marketing")]
    owner: String,
}

/// Hand a link to another team
///
/// The team gets the link with all its names, statistics and history. Past clicks stay in the totals of the old team.
/// This needs the scope `admin`.
#[utoipa::path(
    put,
    path = "/api/v1/links/{code}/owner",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    request_body = HandOverRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The link with its new owner", body = LinkResponse,
         headers(("ETag" = String, description = "The link's version, for `If-Match`"))),
        (status = 409, description = "`hand-over-refused`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn hand_over_link(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
    JsonBody(body): JsonBody<HandOverRequest>,
) -> Result<Response, Problem> {
    let link = api.links.hand_over(&code, &body.owner, &authenticated.permit()?).await?;
    Ok((etag(&link), Json(LinkResponse::new(&api, &link))).into_response())
}
