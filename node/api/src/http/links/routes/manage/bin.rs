//! The bin: moves links there, lists them, and restores them.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use stint_model::links::bin::Binned;
use stint_model::links::link::Link;
use stint_service::links::manage::may_restore;
use utoipa::{IntoParams, ToSchema};

use super::versions::{IfMatch, etag, expected};
use crate::http::error::documented::{AccessProblems, LinkProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, Name, OnDomain, Query, page_size};
use crate::http::links::wire::links::LinkResponse;
use crate::http::links::wire::parameters::{position, whose};
use crate::http::state::Api;
use crate::problem::links::refused;

/// A page of the bin.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BinResponse {
    /// The links. The one that was deleted last comes first.
    entries: Vec<BinEntry>,
    /// Pass this as `cursor` to get the next page. It is null on the last page.
    next_cursor: Option<String>,
}

/// A link in the bin.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct BinEntry {
    /// The link as it would be restored.
    link: LinkResponse,
    /// When it was deleted, RFC 3339.
    #[schema(format = DateTime)]
    deleted_at: String,
    /// The name of the person or API key that deleted it.
    deleted_by: Option<String>,
    /// Until when it can be restored, RFC 3339.
    #[schema(format = DateTime)]
    kept_until: String,
    /// Whether you may restore it.
    can_restore: bool,
}

/// Which links to list.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct BinParams {
    /// The number of an owner, or `all`. This needs the scope `admin`. By default, you get your own links.
    #[param(pattern = "^(all|[+-]?[0-9]+)$")]
    owner: Option<String>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The maximum number of links, 1 to 1,000. The default is 100. A page also ends when its links have 2 MiB.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// Move a link to the bin
///
/// Visitors get 410, as for any deleted link, but it can be restored for 30 days. If an admin moves another owner's
/// link there, or the link is disabled for legal reasons, only an admin can restore it.
#[utoipa::path(
    post,
    path = "/api/v1/links/{code}/bin",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain, IfMatch),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The link is in the bin"),
        (status = 412, description = "`link-changed`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn move_to_bin(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
    headers: HeaderMap,
) -> Result<StatusCode, Problem> {
    let sender = authenticated.permit()?;
    api.links.move_to_bin(&code, expected(&headers), &sender).await.map_err(|error| refused(error, sender.caller))?;
    Ok(StatusCode::NO_CONTENT)
}

/// Restore a link from the bin
///
/// It gets back its target, title, notes, tags, options, password and visits. Without the scope `links:read`, the
/// response shows none of them.
#[utoipa::path(
    post,
    path = "/api/v1/links/{code}/restore",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The restored link", body = LinkResponse,
         headers(("ETag" = String, description = "The link's version, for `If-Match`"))),
        (status = 409, description = "`not-in-bin`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`target-refused`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn restore_link(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
) -> Result<Response, Problem> {
    let sender = authenticated.permit()?;
    let link = api.links.restore(&code, &sender).await.map_err(|error| refused(error, sender.caller))?;
    Ok((etag(&link), Json(LinkResponse::new(&api, &link))).into_response())
}

/// List the links in the bin
#[utoipa::path(
    get,
    path = "/api/v1/bin",
    tag = "Links",
    params(BinParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "A page of the bin", body = BinResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_bin(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<BinParams>,
) -> Result<Json<BinResponse>, Problem> {
    let reader = authenticated.permit()?;
    let (whose, limit) = (whose(params.owner.as_deref())?, page_size(params.limit)?);
    let page = api.links.list_bin(&reader, whose, position(&api, params.cursor.as_deref())?, limit).await?;
    let show = |(link, binned): (Link, Binned)| BinEntry {
        can_restore: may_restore(&link, reader.caller),
        kept_until: binned.kept_until().to_string(),
        deleted_at: binned.deleted_at.to_string(),
        deleted_by: binned.deleted_by,
        link: LinkResponse::new(&api, &Link { content: Some(binned.content), ..link }),
    };
    let next_cursor = page.next.map(|position| api.cursors.seal(position));
    Ok(Json(BinResponse { entries: page.links.into_iter().map(show).collect(), next_cursor }))
}
