//! `/health`: whether the service works, for its users. Operators use the admin port.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use stint_service::health::{Check, Condition};
use utoipa::ToSchema;

use crate::http::state::IdApi;

/// Health in the format of the IETF's health+json draft.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HealthBody {
    /// `pass` if the service works, otherwise `fail`.
    #[schema(example = "pass")]
    status: &'static str,
    /// The version of Stint.
    version: &'static str,
    /// The components that were checked.
    checks: Vec<HealthCheck>,
}

/// The status of one component.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HealthCheck {
    /// The component's name.
    #[schema(example = "database")]
    name: &'static str,
    /// `pass`, `fail`, or `warn` if the service works, but without some functions of this component.
    #[schema(example = "pass")]
    status: &'static str,
}

/// Check whether the service works
///
/// The result is up to a second old. Operators find the details at `/readyz` on the admin port, which isn't public.
#[utoipa::path(
    get,
    path = "/health",
    tag = "Operation",
    responses(
        (status = 200, description = "The service works", body = HealthBody, content_type = "application/health+json"),
        (status = 503, description = "The service doesn't work", body = HealthBody,
         content_type = "application/health+json"),
    )
)]
pub(crate) async fn health(State(api): State<Arc<IdApi>>) -> Response {
    let report = api.health.public_report();
    let (status, word) = if report.iter().any(Check::has_failed) {
        (StatusCode::SERVICE_UNAVAILABLE, "fail")
    } else {
        (StatusCode::OK, "pass")
    };
    let check = |check: &Check| {
        let status = match check.condition {
            Condition::Healthy => "pass",
            Condition::Degraded(_) => "warn",
            Condition::Failed(_) => "fail",
        };
        HealthCheck { name: check.name, status }
    };
    let checks = report.iter().map(check).collect();
    let body = HealthBody { status: word, version: env!("CARGO_PKG_VERSION"), checks };
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("application/health+json")),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
    ];
    (status, headers, Json(body).into_response().into_body()).into_response()
}
