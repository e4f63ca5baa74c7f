//! `GET /api/v1/namespaces/{name}/grants`: which node got which block of IDs.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use serde::{Deserialize, Serialize};
use stint_model::access::permit::UseIds;
use utoipa::{IntoParams, ToSchema};

use super::decode::GrantBody;
use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, Query, page_size};
use crate::http::ids::routes::namespaces::named;
use crate::http::state::IdApi;

/// Which grants to list.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListGrantsParams {
    /// The maximum number of grants, 1 to 1,000. The default is 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
    /// Set this to list only the live blocks. Those of a killed node count as live for a week.
    only_live: Option<bool>,
}

/// The latest grants of a namespace.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListGrantsResponse {
    /// The grants, the latest first.
    grants: Vec<GrantBody>,
}

/// List the latest blocks of a namespace
///
/// Shows which process received which IDs. Ordered namespaces have no blocks. The blocks of `links` and of scrambled
/// namespaces are counters, and need the scope `admin`.
#[utoipa::path(
    get,
    path = "/api/v1/namespaces/{name}/grants",
    tag = "Ids",
    params(("name" = String, Path, description = "The namespace's name", example = "orders"), ListGrantsParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The grants", body = ListGrantsResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 404, description = "`namespace-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_grants(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    name: Result<Path<String>, PathRejection>,
    Query(params): Query<ListGrantsParams>,
) -> Result<Json<ListGrantsResponse>, Problem> {
    let (sender, name, limit) = (authenticated.permit::<UseIds>()?, named(name)?, page_size(params.limit)?);
    let namespace = api.namespaces.get(&sender, &name).await?;
    let blocks = api.decode.latest_blocks(&sender, &namespace, limit, params.only_live == Some(true)).await?;
    Ok(Json(ListGrantsResponse { grants: blocks.into_iter().map(GrantBody::new).collect() }))
}
