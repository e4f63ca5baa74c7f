//! `/api/v1/namespaces`: creates, lists, shows and changes namespaces for IDs.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::NamespaceName;
use stint_model::access::permit::{Administer, UseIds};
use stint_model::ports::coordination::NamespaceReport;
use stint_service::ids::namespaces::{Created, NamespaceChange, NamespaceSettings};
use utoipa::{IntoParams, ToSchema};

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody, Query, double_option, namespace_name, page_size};
use crate::http::ids::wire::namespaces::kinds::{NamespaceKind, PeriodLength};
use crate::http::ids::wire::namespaces::settings::request_with_settings;
use crate::http::ids::wire::namespaces::{NamespaceResponse, NamespaceSettingsBody};
use crate::http::state::IdApi;

request_with_settings! {
    /// A request for a namespace.
    struct CreateNamespaceRequest {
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
    }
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
    let counter = request.settings();
    let CreateNamespaceRequest { name, kind, digits, period, time_zone, .. } = request;
    let name = namespace_name("name", name)?;
    let settings =
        NamespaceSettings { kind: kind.into(), digits, period: period.map(Into::into), time_zone, ..counter };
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
