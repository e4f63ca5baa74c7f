//! `/api/v1/pools`: pools of worker IDs, and the epoch of the cluster's Snowflake IDs.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{NamespaceName, PoolLease};
use stint_idgen::snowflake::Epoch;
use stint_model::access::permit::{Administer, UseIds};
use stint_model::values::timestamp::UnixMs;
use stint_service::ids::pools::{Pool, PoolChange};
use utoipa::ToSchema;

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody, parse_field};
use crate::http::state::IdApi;

/// A request for a pool.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CreatePoolRequest {
    /// Its name: 1 to 64 of `a-z0-9._-`, beginning with a letter.
    #[schema(pattern = "^[a-z][a-z0-9._-]{0,63}$", example = "billing")]
    name: String,
    /// How many worker IDs it has.
    #[schema(minimum = 1, maximum = 1024, example = 32)]
    size: u16,
    /// The lowest worker ID. If several clusters have the pool, give each one other worker IDs.
    #[serde(default)]
    #[schema(default = 0, maximum = 1023)]
    first: u16,
}

/// A change to a pool. Fields left out stay as they are.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpdatePoolRequest {
    /// The lowest worker ID.
    #[schema(maximum = 1023)]
    first: Option<u16>,
    /// How many worker IDs it has.
    #[schema(minimum = 1, maximum = 1024)]
    size: Option<u16>,
    /// Only for `snowflake`: the epoch of the IDs that nodes issue, in Unix milliseconds. It can only move earlier, back
    /// to the year 2000.
    epoch_ms: Option<u64>,
    /// After a loss of data, services get no leases for ten minutes. This ends the wait. First stop all services that may
    /// still have a lease of this pool.
    #[serde(default)]
    resume: bool,
}

/// A pool of worker IDs.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PoolResponse {
    /// Its name. Nodes use `snowflake`.
    name: String,
    /// The lowest worker ID.
    first: u16,
    /// How many worker IDs it has.
    size: u16,
    /// How many of the pool's worker IDs are leased.
    leased: u16,
    /// How many of the pool's worker IDs are leased, or were released before the end of their lease.
    blocked: u16,
    /// Until when worker IDs that the pool had before may still be in use, RFC 3339. Null if none is.
    former_workers_until: Option<String>,
    /// For `snowflake`, the epoch of the IDs that nodes issue, in Unix milliseconds. Null for other pools.
    epoch_ms: Option<u64>,
}

/// All pools.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListPoolsResponse {
    /// `snowflake`, and then the others by name.
    pools: Vec<PoolResponse>,
}

/// A lease that blocks a worker ID.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PoolLeaseResponse {
    /// The worker ID.
    worker: u16,
    /// Who holds it: the name of a node, or of the API key with which a service has leased it.
    holder: String,
    /// When the lease begins, RFC 3339.
    not_before: String,
    /// When it ends unless it is renewed, RFC 3339.
    lease_until: String,
    /// Whether it was released. The worker ID stays blocked until `lease_until`.
    released: bool,
}

/// The leases of a pool.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListPoolLeasesResponse {
    /// At most one lease for each worker ID, sorted by worker ID.
    leases: Vec<PoolLeaseResponse>,
}

impl From<PoolLease> for PoolLeaseResponse {
    fn from(lease: PoolLease) -> Self {
        Self {
            worker: lease.worker.get(),
            holder: lease.label,
            not_before: UnixMs::from_clock(lease.not_before_ms).to_string(),
            lease_until: UnixMs::from_clock(lease.lease_until_ms).to_string(),
            released: lease.is_released,
        }
    }
}

impl From<Pool> for PoolResponse {
    fn from(Pool { status, epoch }: Pool) -> Self {
        Self {
            name: status.name.into(),
            first: status.workers.first(),
            size: status.workers.size(),
            leased: status.leased,
            blocked: status.blocked,
            former_workers_until: status.former_until_ms.map(|until_ms| UnixMs::from_clock(until_ms).to_string()),
            epoch_ms: epoch.map(Epoch::unix_ms),
        }
    }
}

/// Create a pool of worker IDs
///
/// Pools can't be deleted. If the pool already exists with the same worker IDs, nothing changes.
#[utoipa::path(
    post,
    path = "/api/v1/pools",
    tag = "Ids",
    request_body = CreatePoolRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The pool was created", body = PoolResponse),
        (status = 200, description = "The pool already exists with these worker IDs", body = PoolResponse),
        (status = 409, description = "`pool-differs`, `too-many-pools`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn create_pool(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    JsonBody(request): JsonBody<CreatePoolRequest>,
) -> Result<(StatusCode, Json<PoolResponse>), Problem> {
    let (admin, name) = (authenticated.permit::<Administer>()?, parse_field("name", &request.name)?);
    let (pool, created) = api.pools.create(&admin, &name, (request.first, request.size)).await?;
    Ok((if created { StatusCode::CREATED } else { StatusCode::OK }, Json(pool.into())))
}

/// List the pools of worker IDs
///
/// The pools that the API key may use: those whose name it allows as a namespace.
#[utoipa::path(
    get,
    path = "/api/v1/pools",
    tag = "Ids",
    security(("bearer" = []), ("api_key" = [])),
    responses((status = 200, description = "The pools", body = ListPoolsResponse), AccessProblems, ServerProblems)
)]
pub(crate) async fn list_pools(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
) -> Result<Json<ListPoolsResponse>, Problem> {
    let sender = authenticated.permit::<UseIds>()?;
    Ok(Json(ListPoolsResponse { pools: api.pools.list(&sender).await?.into_iter().map(Into::into).collect() }))
}

/// List who holds a pool's worker IDs
///
/// The latest lease of each worker ID, until its end. That includes released leases, and worker IDs that have left the
/// pool.
#[utoipa::path(
    get,
    path = "/api/v1/pools/{name}/leases",
    tag = "Ids",
    params(("name" = String, Path, description = "The pool's name", example = "snowflake")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The leases", body = ListPoolLeasesResponse),
        (status = 404, description = "`pool-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_pool_leases(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    name: Result<Path<NamespaceName>, PathRejection>,
) -> Result<Json<ListPoolLeasesResponse>, Problem> {
    let sender = authenticated.permit::<UseIds>()?;
    let leases = api.pools.leases(&sender, &named(name)?).await?;
    Ok(Json(ListPoolLeasesResponse { leases: leases.into_iter().map(Into::into).collect() }))
}

/// Change a pool's worker IDs, or the epoch
///
/// Leases of worker IDs that leave the pool last until their end, but can't be renewed. Nodes follow both changes
/// within a minute. An earlier epoch can't be undone.
#[utoipa::path(
    patch,
    path = "/api/v1/pools/{name}",
    tag = "Ids",
    params(("name" = String, Path, description = "The pool's name", example = "snowflake")),
    request_body = UpdatePoolRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The pool after the change", body = PoolResponse),
        (status = 404, description = "`pool-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 409, description = "`pool-differs`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn update_pool(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    name: Result<Path<NamespaceName>, PathRejection>,
    JsonBody(UpdatePoolRequest { first, size, epoch_ms, resume }): JsonBody<UpdatePoolRequest>,
) -> Result<Json<PoolResponse>, Problem> {
    let admin = authenticated.permit::<Administer>()?;
    Ok(Json(api.pools.change(&admin, &named(name)?, PoolChange { first, size, epoch_ms, resume }).await?.into()))
}

/// The pool that the path names.
fn named(name: Result<Path<NamespaceName>, PathRejection>) -> Result<NamespaceName, Problem> {
    name.map(|Path(name)| name).map_err(|_| Problem::new(ProblemKind::PoolNotFound, "no pool can have this name"))
}
