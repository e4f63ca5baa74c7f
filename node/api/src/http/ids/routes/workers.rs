//! `/api/v1/workers`: leases of worker IDs, for services that create Snowflake IDs themselves.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::NamespaceName;
use stint_idgen::snowflake::{SEQUENCE_BITS, TIMESTAMP_BITS, WORKER_BITS};
use stint_model::access::permit::UseIds;
use stint_service::ids::workers::Leased;
use utoipa::ToSchema;

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, JsonBody, parse_optional};
use crate::http::ids::witnesses::{Witness, witnessed};
use crate::http::state::IdApi;

/// A request for a lease.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CreateWorkerLeaseRequest {
    /// The pool from which to lease a worker ID. IDs are unique only within a pool.
    #[schema(default = "snowflake", pattern = "^[a-z][a-z0-9._-]{0,63}$", example = "snowflake")]
    pool: Option<String>,
    /// How long the lease should last from now, in seconds.
    #[schema(default = 600, minimum = 10, maximum = 3600)]
    duration_s: Option<u64>,
}

/// A request for the renewal of a lease.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct WorkerLeaseRequest {
    /// How long the lease should last from now, in seconds.
    #[schema(default = 600, minimum = 10, maximum = 3600)]
    duration_s: Option<u64>,
}

/// A worker ID, and the timestamps for which it is yours.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct WorkerLeaseResponse {
    /// The worker ID, 0 to 1023.
    worker: u16,
    /// Its pool.
    pool: String,
    /// The name of the lease, with which you renew and release it.
    lease: String,
    /// The first timestamp that an ID may have, in Unix milliseconds.
    not_before_ms: u64,
    /// The timestamp of each ID must be below this one, in Unix milliseconds.
    lease_until_ms: u64,
    /// The epoch of Stint's own Snowflake IDs, in Unix milliseconds.
    epoch_ms: u64,
    /// How many bits Stint's Snowflake IDs have for the timestamp, the worker ID and the sequence number.
    bits: [u32; 3],
}

fn duration_ms(seconds: Option<u64>) -> u64 {
    seconds.unwrap_or(600).saturating_mul(1000)
}

impl From<Leased> for WorkerLeaseResponse {
    fn from(leased: Leased) -> Self {
        Self {
            worker: leased.lease.worker.get(),
            lease: leased.name().to_string(),
            not_before_ms: leased.lease.not_before_ms,
            lease_until_ms: leased.lease.lease_until_ms,
            epoch_ms: leased.epoch.unix_ms(),
            bits: [TIMESTAMP_BITS, WORKER_BITS, SEQUENCE_BITS],
            pool: leased.pool.into(),
        }
    }
}

/// Lease a worker ID
///
/// Nobody else gets this worker ID from this pool for the timestamps from `not_before_ms` up to `lease_until_ms`.
/// Discard every ID with another timestamp. The API key must allow a namespace with the pool's name.
#[utoipa::path(
    post,
    path = "/api/v1/workers",
    tag = "Ids",
    request_body = CreateWorkerLeaseRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The lease", body = WorkerLeaseResponse,
         headers(("Stint-Witness" = String, description = "See `POST /api/v1/ids`"))),
        (status = 404, description = "`pool-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn lease_worker(
    State(api): State<Arc<IdApi>>,
    Witness { sender, presented, .. }: Witness<Authenticated>,
    JsonBody(request): JsonBody<CreateWorkerLeaseRequest>,
) -> Result<Response, Problem> {
    let pool = parse_optional("pool", request.pool)?.unwrap_or_else(NamespaceName::snowflake);
    let leasing = async {
        let lease = api.workers.lease(&sender, pool, duration_ms(request.duration_s)).await?;
        Ok((StatusCode::CREATED, Json(WorkerLeaseResponse::from(lease))).into_response())
    };
    witnessed(&api, &sender, presented, leasing).await
}

/// Renew a worker lease
///
/// The end of a lease never moves back. A lease can't be renewed after its end, or if its worker ID has left the pool.
#[utoipa::path(
    patch,
    path = "/api/v1/workers/{lease}",
    tag = "Ids",
    params(("lease" = String, Path, description = "The name of the lease")),
    request_body = WorkerLeaseRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The lease with its new end", body = WorkerLeaseResponse,
         headers(("Stint-Witness" = String, description = "See `POST /api/v1/ids`"))),
        (status = 404, description = "`lease-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn renew_worker(
    State(api): State<Arc<IdApi>>,
    Witness { sender, presented, .. }: Witness,
    lease: Result<Path<String>, PathRejection>,
    JsonBody(request): JsonBody<WorkerLeaseRequest>,
) -> Result<Response, Problem> {
    let renewing = async {
        let lease = api.workers.renew(&sender, &named(lease), duration_ms(request.duration_s)).await?;
        Ok(Json(WorkerLeaseResponse::from(lease)).into_response())
    };
    witnessed(&api, &sender, presented, renewing).await
}

/// Release a worker ID
///
/// The next lease of this worker ID still begins after `lease_until_ms`.
#[utoipa::path(
    delete,
    path = "/api/v1/workers/{lease}",
    tag = "Ids",
    params(("lease" = String, Path, description = "The name of the lease")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The lease has ended"),
        (status = 404, description = "`lease-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn release_worker(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    lease: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, Problem> {
    let sender = authenticated.permit::<UseIds>()?;
    api.workers.release(&sender, &named(lease)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The name of a lease in a path. It is empty if it isn't UTF-8.
fn named(lease: Result<Path<String>, PathRejection>) -> String {
    lease.map_or_default(|Path(name)| name)
}
