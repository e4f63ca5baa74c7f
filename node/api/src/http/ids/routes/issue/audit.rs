//! `GET /api/v1/ids/audit`: which process received which IDs, in the order in which the allocators committed it.
//!
//! The response is a stream: records are read as fast as the client receives them.

mod wire;

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt};
use http_body_util::BodyExt as _;
use serde::Deserialize;
use stint_idgen::allocator::{AuditEvent, AuditRecord, NamespaceName, NamespaceSpec};
use stint_model::ports::coordination::{Allocator, AuditStream, CoordinationError};
use stint_model::ports::error_chain::Chain;
use utoipa::IntoParams;

pub(crate) use self::wire::AuditLine;
use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::streams::stay_open;
use crate::http::extract::{Authenticated, Query};
use crate::http::state::IdApi;

const NDJSON: HeaderValue = HeaderValue::from_static("application/x-ndjson");

/// Which records to send.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AuditParams {
    /// Only records after this one. To continue, use the `index` of the last record that you received.
    after: Option<u64>,
    /// Whether the response stays open and delivers new records.
    #[serde(default)]
    #[param(default = false)]
    follow: bool,
}

/// The settings of each namespace. Audit records have counters (positions in a namespace), and converting them to IDs
/// needs the namespace's start, stride and offset.
struct Specs(HashMap<NamespaceName, NamespaceSpec>);

impl Specs {
    /// Converts an audit record to a line of JSON. If the record creates or changes a namespace, its settings are
    /// remembered for converting later records.
    fn line(&mut self, record: AuditRecord) -> String {
        if let AuditEvent::Namespace { name, spec } = &record.event {
            self.0.insert(name.clone(), *spec);
        }
        AuditLine::new(record, |name| self.0.get(name)).to_line()
    }
}

/// Read the audit
///
/// Every change in who owns which IDs, in the order of the allocators' log, with one JSON object per line. The oldest
/// records are deleted over time. If the response is cut off, continue with `after`.
#[utoipa::path(
    get,
    path = "/api/v1/ids/audit",
    tag = "Ids",
    params(AuditParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The records, one per line", body = AuditLine, content_type = "application/x-ndjson"),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn read_audit(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    Query(params): Query<AuditParams>,
    request: Parts,
) -> Result<Response, Problem> {
    let allocators = api.allocators.as_admin(&authenticated.permit()?);
    let end = stay_open(&api, request)?;
    let cut_off = api.failures.cut_off.clone();
    let count = move |error| {
        cut_off.increment(1);
        error
    };
    Ok(open(allocators, &params, end).await?.map(|body| Body::new(body.map_err(count))))
}

/// Starts the response, which is written while it is sent. With `follow`, it ends when `end` resolves. Otherwise, it is
/// sent completely.
async fn open(
    allocator: &dyn Allocator,
    params: &AuditParams,
    end: impl Future<Output = ()> + Send + 'static,
) -> Result<Response, CoordinationError> {
    // Read the specs before the records. A namespace that is created afterwards has its spec in the stream.
    let namespaces = allocator.status().await?.namespaces;
    let specs = Specs(namespaces.into_iter().map(|namespace| (namespace.name, namespace.spec)).collect());
    let records = allocator.audit(params.after, params.follow).await?;
    let lines = lines(records, specs);
    let body = if params.follow { Body::from_stream(lines.take_until(end)) } else { Body::from_stream(lines) };
    Ok(([(header::CONTENT_TYPE, NDJSON)], body).into_response())
}

/// The records as lines. If a record can't be read, the response is cut off, so that clients don't mistake it for
/// complete.
fn lines(records: AuditStream, mut specs: Specs) -> impl Stream<Item = Result<String, CoordinationError>> {
    records.map(move |record| match record {
        Ok(record) => Ok(specs.line(record)),
        Err(error) => {
            tracing::warn!(error = %Chain(&error), "the next audit record can't be read, so the response was cut off");
            Err(error)
        }
    })
}
