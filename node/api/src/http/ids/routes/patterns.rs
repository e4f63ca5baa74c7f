//! `/api/v1/patterns`: creates, lists and changes patterns, whose namespaces begin at their first use.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::PatternStatus;
use stint_model::access::permit::Administer;
use stint_service::ids::namespaces::NamespaceSettings;
use stint_service::ids::patterns::{PatternChange, PatternReport, prefix_of};
use utoipa::ToSchema;

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody, namespace_name};
use crate::http::ids::wire::int64::capped;
use crate::http::ids::wire::namespaces::CounterBody;
use crate::http::ids::wire::namespaces::settings::request_with_settings;
use crate::http::state::IdApi;

request_with_settings! {
    /// A request for a pattern. The other fields are the settings of each of its namespaces.
    struct CreatePatternRequest {
        /// The beginning of the namespaces' names, up to a `.`, `-` or `_`, followed by `*`.
        #[schema(pattern = r"^[a-z][a-z0-9._-]{0,62}[._-]\*$", example = "tickets.*")]
        pattern: String,
        /// How many namespaces it may have. This room is set aside from the limit of 10,000 namespaces.
        #[schema(default = 1000, maximum = 10_000)]
        max_namespaces: Option<u32>,
    }
}

/// A change to a pattern. Fields left out stay as they are.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpdatePatternRequest {
    /// How many namespaces the pattern may have. With 0, it creates no more, but existing namespaces stay.
    #[schema(maximum = 10_000)]
    max_namespaces: Option<u32>,
    /// The lowest ID at which new namespaces begin. It can only be raised: a lower number changes nothing.
    floor: Option<u64>,
    /// Ends the pause after a restore, for the pattern and its paused namespaces. Send it with a `floor` above all IDs
    /// that any of them has issued, or with `highest_ids`.
    #[serde(default)]
    resume: bool,
    /// Maps up to 100 namespaces to their highest ID in use. Each namespace resumes above that ID. Unlisted namespaces
    /// stay paused until a request has `floor` or `complete`.
    #[serde(default)]
    highest_ids: BTreeMap<String, u64>,
    /// Declares that `highest_ids`, in this and earlier requests, has listed all namespaces that issued IDs. Unlisted
    /// namespaces then begin at the pattern's floor, which doesn't rise.
    #[serde(default)]
    complete: bool,
}

/// A pattern, and the settings of the namespaces that it begins.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PatternResponse {
    /// The pattern, such as `tickets.*`.
    pattern: String,
    /// How many namespaces it may have.
    max_namespaces: u32,
    /// How many namespaces match it.
    namespaces: u32,
    #[serde(flatten)]
    settings: CounterBody,
    /// Whether new namespaces begin paused, because it is unknown after a restore which namespaces have issued IDs.
    paused: bool,
    /// The first ID of a new namespace, or `limit` if there is none.
    floor: u64,
}

/// All patterns.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListPatternsResponse {
    /// The patterns, by name. There are at most 100.
    patterns: Vec<PatternResponse>,
}

impl From<PatternReport> for PatternResponse {
    fn from(PatternReport { status, compact }: PatternReport) -> Self {
        let PatternStatus { prefix, spec, ordered, floor, paused, namespaces, max_namespaces, .. } = status;
        let (settings, floor) = (CounterBody::new(&spec, ordered, compact), spec.id(floor).unwrap_or(spec.limit));
        Self { pattern: format!("{prefix}*"), max_namespaces, namespaces, settings, paused, floor: capped(floor) }
    }
}

/// Create a pattern
///
/// A namespace whose name matches begins with its first request for IDs, by any API key that may use it. Patterns can't
/// overlap or be deleted. If the pattern already exists with the same settings, nothing changes.
#[utoipa::path(
    post,
    path = "/api/v1/patterns",
    tag = "Ids",
    request_body = CreatePatternRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The pattern was created", body = PatternResponse),
        (status = 200, description = "The pattern already exists with these settings", body = PatternResponse),
        (status = 409, description = "`pattern-differs`, `too-many-namespaces`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn create_pattern(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    JsonBody(request): JsonBody<CreatePatternRequest>,
) -> Result<(StatusCode, Json<PatternResponse>), Problem> {
    let admin = authenticated.permit::<Administer>()?;
    let settings = request.settings();
    let (status, created) = api.patterns.create(&admin, &request.pattern, &settings, request.max_namespaces).await?;
    let pattern = PatternReport { status, compact: request.compact };
    Ok((if created { StatusCode::CREATED } else { StatusCode::OK }, Json(pattern.into())))
}

/// List patterns
#[utoipa::path(
    get,
    path = "/api/v1/patterns",
    tag = "Ids",
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "All patterns", body = ListPatternsResponse),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_patterns(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
) -> Result<Json<ListPatternsResponse>, Problem> {
    let patterns = api.patterns.list(&authenticated.permit()?).await?;
    Ok(Json(ListPatternsResponse { patterns: patterns.into_iter().map(PatternResponse::from).collect() }))
}

/// Change a pattern, or end its pause
#[utoipa::path(
    patch,
    path = "/api/v1/patterns/{pattern}",
    tag = "Ids",
    params(("pattern" = String, Path, description = "The pattern", example = "tickets.*")),
    request_body = UpdatePatternRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The pattern after the change", body = PatternResponse),
        (status = 404, description = "`pattern-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 409, description = "`too-many-namespaces`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn update_pattern(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    pattern: Result<Path<String>, PathRejection>,
    JsonBody(request): JsonBody<UpdatePatternRequest>,
) -> Result<Json<PatternResponse>, Problem> {
    let admin = authenticated.permit::<Administer>()?;
    let prefix = pattern.ok().and_then(|Path(pattern)| prefix_of(&pattern)).ok_or_else(|| {
        Problem::field(ProblemKind::PatternNotFound, "pattern", "there is no such pattern; they look like `tickets.*`")
    })?;
    let UpdatePatternRequest { max_namespaces, floor, resume, complete, .. } = request;
    let mut change = PatternChange { max_namespaces, floor, resume, complete, ..PatternChange::default() };
    for (name, highest) in request.highest_ids {
        change.highest_ids.insert(namespace_name("highest_ids", name)?, highest);
    }
    Ok(Json(api.patterns.change(&admin, &prefix, change).await?.into()))
}
