//! `POST /api/v1/namespaces/{name}/counters`: turns scrambled IDs back into their counters.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use serde::{Deserialize, Serialize};
use stint_model::access::permit::Administer;
use utoipa::ToSchema;

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody};
use crate::http::ids::routes::namespaces::named;
use crate::http::state::IdApi;

/// The maximum number of IDs in a request.
const MAX_IDS: usize = 10_000;

/// IDs of a scrambled namespace.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CountersRequest {
    /// 1 to 10,000 IDs.
    #[schema(min_items = 1, max_items = 10_000, example = json!([482_913, "730114"]))]
    ids: Vec<DecimalId>,
}

/// An ID as a number, or as a decimal string.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(untagged, expecting = "a whole number, or a string of digits")]
pub(crate) enum DecimalId {
    /// A JSON number.
    Number(u64),
    /// A decimal string.
    Text(String),
}

/// The counters of scrambled IDs.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct CountersResponse {
    /// The counter of each ID, in the order of the request. The first ID of a namespace has the counter 1.
    counters: Vec<u64>,
    /// The highest counter plus 1. After a restore, resume the namespace with the highest `floor` of all its IDs.
    floor: u64,
}

/// Turn scrambled IDs into counters
///
/// Each number with the namespace's digits has a counter, whether it was issued or not.
#[utoipa::path(
    post,
    path = "/api/v1/namespaces/{name}/counters",
    tag = "Ids",
    params(("name" = String, Path, description = "The name of a scrambled namespace", example = "orders")),
    request_body = CountersRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The counters", body = CountersResponse),
        (status = 404, description = "`namespace-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn find_counters(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    name: Result<Path<String>, PathRejection>,
    JsonBody(CountersRequest { ids }): JsonBody<CountersRequest>,
) -> Result<Json<CountersResponse>, Problem> {
    let (admin, name) = (authenticated.permit::<Administer>()?, named(name)?);
    let invalid = |detail: String| Problem::field(ProblemKind::InvalidField, "ids", detail);
    if !(1..=MAX_IDS).contains(&ids.len()) {
        return Err(invalid(format!("send 1 to {MAX_IDS} IDs at a time")));
    }
    let number = |(id, place): (DecimalId, usize)| match id {
        DecimalId::Number(id) => Ok(id),
        DecimalId::Text(text) => text.parse().map_err(|_| invalid(format!("item {place} isn't a decimal number"))),
    };
    let ids = ids.into_iter().zip(1..).map(number).collect::<Result<Vec<u64>, _>>()?;
    let counters = api.decode.counters(&admin, &name, &ids).await?;
    let floor = counters.iter().max().map_or(1, |highest| highest + 1);
    Ok(Json(CountersResponse { counters, floor }))
}
