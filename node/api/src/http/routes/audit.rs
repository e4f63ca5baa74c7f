//! `/api/v1/audit`: the log of administrative changes.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use stint_model::access::ports::audit_store::{AuditEntry, AuditEvent};
use utoipa::{IntoParams, ToSchema};

use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, Query, page_size};
use crate::http::state::Api;

/// An administrative change.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AuditLogEntry {
    /// Its number.
    id: i64,
    /// When it was requested, RFC 3339.
    #[schema(format = DateTime)]
    at: String,
    /// The name of the API key that requested it, or the email address of the person.
    key_name: String,
    /// The number of that key. Null for people, for the admin key and for keys in a file.
    key_id: Option<i64>,
    /// The kind of change.
    #[schema(example = "domain.block")]
    action: String,
    /// What was changed, for people to read.
    #[schema(example = ".evil.example")]
    details: String,
    /// Whether the request succeeded. Null while it is in progress, or if it was interrupted.
    succeeded: Option<bool>,
}

/// A page of the audit log.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AuditLogResponse {
    /// The entries, newest first.
    entries: Vec<AuditLogEntry>,
    /// Pass this as `before` to get the next page. It is null on the last page.
    next_before: Option<i64>,
}

/// Which entries to list.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AuditLogParams {
    /// Only entries with a lower number than this.
    before: Option<i64>,
    /// The maximum number of entries, 1 to 1,000. The default is 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// Read the audit log
///
/// Who has changed API keys, people, domains, reports, namespaces, the cluster, or the links of other owners. Entries
/// can't be changed or deleted.
#[utoipa::path(
    get,
    path = "/api/v1/audit",
    tag = "Abuse",
    params(AuditLogParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "A page of entries", body = AuditLogResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn read_audit_log(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<AuditLogParams>,
) -> Result<Json<AuditLogResponse>, Problem> {
    let admin = authenticated.permit()?;
    let limit = page_size(params.limit)?;
    let entries = api.audit.list(&admin, params.before.unwrap_or(i64::MAX), limit).await?;
    let next_before = entries.get(limit - 1).map(|last| last.id);
    let show = |AuditEntry { id, event, succeeded }| {
        let AuditEvent { at, key_name, key_id, action, details } = event;
        AuditLogEntry { id, at: at.to_string(), key_name, key_id, action, details, succeeded }
    };
    Ok(Json(AuditLogResponse { entries: entries.into_iter().map(show).collect(), next_before }))
}
