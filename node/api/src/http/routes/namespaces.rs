//! `/api/v1/namespaces`: creates, lists, shows and changes namespaces for IDs.

mod kinds;

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use kinds::{KindBody, NamespaceKind, PeriodLength};
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{NamespaceName, NamespaceSpec, Shape};
use stint_idgen::scramble;
use stint_model::domain::permit::{Administer, UseIds};
use stint_model::ports::coordination::{NamespaceReport, NamespaceStatus};
use stint_service::namespaces::{Created, INT53_LIMIT, NamespaceChange, NamespaceSettings, Rest};
use utoipa::{IntoParams, ToSchema};

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody, Query, double_option, namespace_name, page_size};
use crate::http::state::IdApi;
use crate::http::wire::int64::capped;

/// A request for a namespace.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "each is a setting of its own")]
pub(crate) struct CreateNamespaceRequest {
    /// Its name: 1 to 64 of `a-z0-9._-`, beginning with a letter.
    #[schema(pattern = "^[a-z][a-z0-9._-]{0,63}$", example = "orders")]
    name: String,
    /// What its IDs look like. The default is `counter`. Of the settings below, a periodic namespace takes `digits`,
    /// `period`, `time_zone` and `quota`, and a scrambled one `digits`, `quota` and `max_block`.
    #[serde(default)]
    kind: NamespaceKind,
    /// The digits of a scrambled ID, 6 to 18. Or those of the counter in a periodic ID: at most 10 for a day, 12 for a
    /// month, and 14 for a year.
    #[schema(minimum = 1, maximum = 18, example = json!(null))]
    digits: Option<u64>,
    /// When the counter of a periodic namespace starts again.
    period: Option<PeriodLength>,
    /// The IANA name of the time zone in which periods begin, such as `Europe/Berlin`. The default is `UTC`.
    #[schema(example = json!(null))]
    time_zone: Option<String>,
    /// The first ID, before `offset` is added. The default is 1.
    #[schema(example = json!(null))]
    start: Option<u64>,
    /// The distance between neighbouring IDs. Separate clusters can share a namespace if all use the same stride.
    /// The default is 1.
    #[schema(minimum = 1, example = json!(null))]
    stride: Option<u64>,
    /// What remains of each ID when it is divided by `stride`. Clusters with different remainders share no ID, whatever
    /// their `start`.
    #[schema(example = json!(null))]
    remainder: Option<u64>,
    /// Instead of `remainder`: what is added to `start`, from 0 to `stride` - 1. Different offsets keep clusters apart
    /// only if all have the same `start`.
    #[schema(example = json!(null))]
    offset: Option<u64>,
    /// How many IDs nodes can receive in total. Null means no limit.
    #[schema(minimum = 1)]
    quota: Option<u64>,
    /// Whether all IDs stay below 2^53, so that JavaScript can represent them exactly.
    #[serde(default)]
    int53: bool,
    /// The highest ID, such as 2147483647 for an `INT` column.
    #[schema(example = json!(null))]
    max: Option<u64>,
    /// The most IDs that a node reserves at once. A node that stops loses up to two such blocks.
    #[schema(minimum = 1, maximum = 1_073_741_824, example = json!(null))]
    max_block: Option<u64>,
    /// Whether IDs rise in the order of the requests, on all nodes. Each request then waits for the allocators, and
    /// fails while they are down.
    #[serde(default)]
    ordered: bool,
    /// For numbers that people read: IDs are ordered, and only a lost answer or a failover leaves a gap. A restore pauses
    /// the namespace, and a rollback of the allocators' disks that nobody reports repeats IDs.
    #[serde(default)]
    compact: bool,
    /// After a restore, a new namespace without room to skip IDs begins paused, because it may have issued some before.
    /// Set this if you know that it never existed. Don't set it in a script that runs again after a restore.
    #[serde(default)]
    never_existed: bool,
}

/// A change to a namespace. Fields left out stay as they are.
#[expect(clippy::option_option, reason = "a field can be missing, null or a value")]
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpdateNamespaceRequest {
    /// The new quota, including the IDs that nodes have already received. Null removes the quota.
    #[serde(default, deserialize_with = "double_option")]
    #[schema(minimum = 1)]
    quota: Option<Option<u64>>,
    /// The lowest ID that nodes can receive from now on. It can only be raised: a lower number changes nothing.
    /// For a scrambled namespace it is a counter, and for a periodic one a whole number of the current period.
    floor: Option<u64>,
    /// The new highest ID. It can't be below `floor`, and stays below 2^53 if the namespace has `int53`.
    max: Option<u64>,
    /// The most IDs that a node reserves at once.
    #[schema(minimum = 1, maximum = 1_073_741_824)]
    max_block: Option<u64>,
    /// Ends the pause after a restore. First restart the clients that have reserved IDs. Then send this with a
    /// `floor` above all IDs that were issued.
    #[serde(default)]
    resume: bool,
    /// True retires the namespace, so that it issues no IDs and raises no alerts. False reinstates it.
    retired: Option<bool>,
}

/// The settings of a namespace.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct NamespaceSettingsBody {
    /// Its name.
    name: String,
    #[serde(flatten)]
    counter: CounterBody,
    #[serde(flatten)]
    kind: KindBody,
}

/// Which IDs a namespace has, and how nodes get them.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct CounterBody {
    /// The first ID, before `offset` is added.
    start: u64,
    /// All IDs are below this number. The highest limit, 2^63, is reported as 2^63 - 1.
    limit: u64,
    /// The distance between neighbouring IDs.
    stride: u64,
    /// What is added to `start`.
    offset: u64,
    /// What remains of each ID when it is divided by `stride`. Clusters that share the namespace need different ones.
    remainder: u64,
    /// The most IDs that a node reserves at once.
    max_block: u64,
    /// How many IDs nodes can receive in total. Null means no limit.
    quota: Option<u64>,
    /// Whether all IDs stay below 2^53, so that JavaScript can represent them exactly.
    int53: bool,
    /// Whether IDs rise in the order of the requests.
    ordered: bool,
    /// Present and true if only a lost answer or a failover leaves a gap.
    #[serde(skip_serializing_if = "Option::is_none")]
    compact: Option<bool>,
}

/// A namespace and the use of its IDs: `granted = live + used + returned + lost`.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct NamespaceResponse {
    #[serde(flatten)]
    settings: NamespaceSettingsBody,
    /// The pattern that its name matches, such as `tickets.*`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pattern: Option<String>,
    /// Whether the namespace issues no IDs, because it is unknown after a restore which IDs were already issued.
    paused: bool,
    /// Whether an admin has retired the namespace, so that it issues no IDs.
    retired: bool,
    /// The lowest ID that a node can still receive, or `limit` if there is none. For a scrambled namespace, it is
    /// a counter.
    floor: u64,
    /// How many IDs nodes can still receive within the quota. For a periodic namespace, only the current period counts.
    left: u64,
    /// How many IDs nodes have received.
    granted: u64,
    /// How many of the granted IDs belong to running nodes.
    live: u64,
    /// How many of the granted IDs were issued.
    used: u64,
    /// How many of the granted IDs will never be issued, because their node has stopped.
    returned: u64,
    /// How many of the granted IDs belonged to nodes that were lost. They were issued, or never will be.
    lost: u64,
}

/// A page of namespaces.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListNamespacesResponse {
    /// The namespaces, by name.
    namespaces: Vec<NamespaceResponse>,
    /// Pass this as `after` to get the next page. It is null on the last page.
    next_after: Option<String>,
}

/// Which namespaces to list.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListNamespacesParams {
    /// Only namespaces whose names come after this one.
    after: Option<String>,
    /// The maximum number of namespaces, 1 to 1,000. The default is 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

impl CounterBody {
    pub(super) fn new(spec: &NamespaceSpec, ordered: bool, compact: bool) -> Self {
        let &NamespaceSpec { start, limit, stride, offset, quota, max_block } = spec;
        let (remainder, int53) = (spec.remainder(), limit <= INT53_LIMIT);
        Self {
            start,
            limit: capped(limit),
            stride: capped(stride),
            offset,
            remainder,
            max_block,
            quota: quota.map(capped),
            int53,
            ordered,
            compact: compact.then_some(true),
        }
    }
}

impl NamespaceSettingsBody {
    fn new(name: NamespaceName, mut spec: NamespaceSpec, ordered: bool, compact: bool, shape: Option<Shape>) -> Self {
        // Scrambled IDs are encrypted counters, and `spec` has the range of the counters. Show the range of the IDs.
        if let Some(Shape::Scrambled { digits }) = shape
            && let Some(ids) = scramble::ids(digits)
        {
            (spec.start, spec.limit) = (ids.start, ids.end);
        }
        let kind = shape.map(KindBody::from).unwrap_or_default();
        Self { name: name.into(), counter: CounterBody::new(&spec, ordered, compact), kind }
    }
}

impl NamespaceResponse {
    /// The namespace at `now_ms`, in Unix milliseconds.
    pub(super) fn new(report: NamespaceReport, now_ms: u64) -> Self {
        let Rest { floor, left, .. } = Rest::of(&report, now_ms);
        let NamespaceReport {
            status: NamespaceStatus { name, spec, totals, ordered, .. },
            paused,
            retired,
            shape,
            pattern,
            compact,
            ..
        } = report;
        Self {
            settings: NamespaceSettingsBody::new(name, spec, ordered, compact, shape),
            pattern: pattern.map(|prefix| format!("{prefix}*")),
            paused,
            retired,
            floor: capped(floor),
            left: capped(left),
            granted: totals.granted,
            live: totals.live,
            used: totals.used,
            returned: totals.returned,
            lost: totals.lost,
        }
    }
}

/// Create a namespace
///
/// Namespaces can be retired, but not deleted. If the namespace already exists with the same settings, nothing changes.
#[utoipa::path(
    post,
    path = "/api/v1/namespaces",
    tag = "Ids",
    request_body = CreateNamespaceRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The namespace was created", body = NamespaceSettingsBody),
        (status = 200, description = "The namespace already exists with these settings", body = NamespaceSettingsBody),
        (status = 409, description = "`namespace-differs`, `too-many-namespaces`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn create_namespace(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    JsonBody(request): JsonBody<CreateNamespaceRequest>,
) -> Result<(StatusCode, Json<NamespaceSettingsBody>), Problem> {
    let admin = authenticated.permit::<Administer>()?;
    let name = namespace_name("name", request.name)?;
    let settings = NamespaceSettings {
        kind: request.kind.into(),
        digits: request.digits,
        period: request.period.map(Into::into),
        time_zone: request.time_zone,
        start: request.start,
        stride: request.stride,
        offset: request.offset,
        remainder: request.remainder,
        max_block: request.max_block,
        quota: request.quota,
        int53: request.int53,
        max: request.max,
        ordered: request.ordered,
        compact: request.compact,
        never_existed: request.never_existed,
    };
    let Created { spec, shape, ordered, is_new } = api.create_namespace(&admin, &name, settings).await?;
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, Json(NamespaceSettingsBody::new(name, spec, ordered, request.compact, shape))))
}

/// List namespaces
///
/// The namespaces that the API key may use, by name. `links` belongs to Stint.
#[utoipa::path(
    get,
    path = "/api/v1/namespaces",
    tag = "Ids",
    params(ListNamespacesParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "A page of namespaces", body = ListNamespacesResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_namespaces(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    Query(params): Query<ListNamespacesParams>,
) -> Result<Json<ListNamespacesResponse>, Problem> {
    let sender = authenticated.permit::<UseIds>()?;
    let limit = page_size(params.limit)?;
    let page = api.namespaces.list(&sender, params.after.as_deref().unwrap_or_default(), limit).await?;
    let last = page.namespaces.last().filter(|_| page.more);
    let next_after = last.map(|namespace| namespace.status.name.as_str().to_owned());
    let namespaces =
        page.namespaces.into_iter().map(|report| NamespaceResponse::new(report, api.clock.unix_ms())).collect();
    Ok(Json(ListNamespacesResponse { namespaces, next_after }))
}

/// Show a namespace
#[utoipa::path(
    get,
    path = "/api/v1/namespaces/{name}",
    tag = "Ids",
    params(("name" = String, Path, description = "The namespace's name", example = "orders")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The namespace", body = NamespaceResponse),
        (status = 404, description = "`namespace-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn get_namespace(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    name: Result<Path<String>, PathRejection>,
) -> Result<Json<NamespaceResponse>, Problem> {
    let (sender, name) = (authenticated.permit::<UseIds>()?, named(name)?);
    respond(&api, &name, api.namespaces.get(&sender, &name).await).await
}

/// Change a namespace, retire it, or end its pause
///
/// Within two seconds, nodes drop their IDs of a retired namespace, and those below a new floor. They keep those that
/// exceed a new quota. Clients keep all their IDs. If a namespace of a pattern doesn't exist yet, a `floor` creates it
/// with the pattern's settings.
#[utoipa::path(
    patch,
    path = "/api/v1/namespaces/{name}",
    tag = "Ids",
    params(("name" = String, Path, description = "The namespace's name", example = "orders")),
    request_body = UpdateNamespaceRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The namespace after the change", body = NamespaceResponse),
        (status = 404, description = "`namespace-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn update_namespace(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    name: Result<Path<String>, PathRejection>,
    JsonBody(request): JsonBody<UpdateNamespaceRequest>,
) -> Result<Json<NamespaceResponse>, Problem> {
    let admin = authenticated.permit::<Administer>()?;
    let UpdateNamespaceRequest { quota, floor, max, max_block, resume, retired } = request;
    let change = NamespaceChange { quota, max_block, max, floor, resume, retired };
    let name = named(name)?;
    respond(&api, &name, api.namespaces.change(&admin, &name, change).await).await
}

/// If the namespace is missing, the error doesn't advise to create one that a pattern would create with its settings.
async fn respond(
    api: &IdApi,
    name: &NamespaceName,
    found: Result<NamespaceReport, impl Into<Problem>>,
) -> Result<Json<NamespaceResponse>, Problem> {
    let problem: Problem = match found {
        Ok(report) => return Ok(Json(NamespaceResponse::new(report, api.clock.unix_ms()))),
        Err(error) => error.into(),
    };
    if problem.kind() == ProblemKind::NamespaceNotFound
        && let Some(pattern) = api.namespaces.pattern_of(name).await.filter(|it| it.check_may_begin(name).is_ok())
    {
        let how = "at its first use, or when an admin sets its floor";
        return Err(
            problem.saying(format!("there is no namespace `{name}` yet; `{}*` creates it {how}", pattern.prefix))
        );
    }
    Err(problem)
}

/// The namespace in a path. If the text can't be a name, there is no such namespace.
pub(super) fn named(name: Result<Path<String>, PathRejection>) -> Result<NamespaceName, Problem> {
    name.ok().and_then(|Path(name)| name.parse().ok()).ok_or_else(|| {
        let detail =
            "no namespace has this name; names have 1 to 64 of a-z, 0-9, `.`, `_` and `-`, and begin with a letter";
        Problem::field(ProblemKind::NamespaceNotFound, "name", detail)
    })
}
