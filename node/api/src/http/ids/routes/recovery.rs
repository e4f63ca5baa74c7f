//! `POST /api/v1/cluster/recover`: declares that the allocators have lost data.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use stint_model::ids::ports::recovery;
use stint_model::ids::ports::recovery::Outcome;
use stint_model::values::timestamp::UnixMs;
use utoipa::ToSchema;

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody};
use crate::http::state::IdApi;

/// A loss of data.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecoverRequest {
    /// When the snapshot was made on which the allocators are running, in Unix milliseconds. Without it, they skip as
    /// far as the oldest possible snapshot needs.
    since_ms: Option<u64>,
}

/// What a recovery has done.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RecoverResponse {
    /// All namespaces, and then all patterns.
    namespaces: Vec<RecoveredNamespace>,
}

/// What a recovery has done to a namespace, or to a pattern.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RecoveredNamespace {
    /// The name of a namespace, or a pattern such as `tickets.*`.
    name: String,
    /// The lowest ID that could be granted before. For a scrambled namespace, it is a counter.
    old_floor: u64,
    /// The same afterwards.
    floor: u64,
    /// If it is paused: the command that resumes it, with placeholders in capitals.
    resume_with: Option<String>,
    /// Whether it is retired, so that nobody waits for the end of its pause.
    retired: bool,
}

/// Recover from a loss of data
///
/// Tells running allocators that their data is an older state, for example after a snapshot was restored. Each namespace
/// skips the IDs that it can have issued since, or is paused, and all nodes drop their reserved IDs. This can't be
/// undone, and each call skips again.
#[utoipa::path(
    post,
    path = "/api/v1/cluster/recover",
    tag = "Operation",
    request_body = RecoverRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The allocators have recovered", body = RecoverResponse),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn recover_cluster(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    JsonBody(RecoverRequest { since_ms }): JsonBody<RecoverRequest>,
) -> Result<Json<RecoverResponse>, Problem> {
    let admin = authenticated.permit()?;
    let loss = recovery::loss_since(since_ms, api.clock.unix_ms())
        .map_err(|error| Problem::field(ProblemKind::InvalidField, "since_ms", error.to_string()))?;
    let details = since_ms.map_or_else(|| "for any age".to_owned(), |ms| format!("since {}", UnixMs::from_clock(ms)));
    let recovering = recovery::recover(api.allocators.as_admin(&admin), loss);
    let outcomes = api.audit.record_for_allocators(&admin, "cluster.recover", details, recovering).await?;
    let shown = |Outcome { name, old_floor, floor, resume_with, retired }| RecoveredNamespace {
        name,
        old_floor,
        floor,
        resume_with,
        retired,
    };
    Ok(Json(RecoverResponse { namespaces: outcomes.into_iter().map(shown).collect() }))
}
