//! `POST /api/v1/namespaces/{name}/next`: issues one ID as plain text.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, Uri};
use axum::response::Response;
use stint_idgen::allocator::NamespaceName;
use stint_model::access::permit::{Permit, UseIds};

use super::respond;
use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::read_body;
use crate::http::ids::routes::namespaces::named;
use crate::http::ids::witnesses::{Witness, witnessed};
use crate::http::state::IdApi;

const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
/// The advice for requests with a body or query. They are refused, because the client probably wants several IDs, and
/// must not assume that it got them.
const USE_THE_OTHER_ROUTE: &str = "for several IDs or another format, use POST /api/v1/ids";

/// Get one ID as text
///
/// The fastest way to get a single ID over HTTP. The request has no body. The answer is the ID in decimal, without a
/// line break. It comes from the same sequence as those of `POST /api/v1/ids`.
#[utoipa::path(
    post,
    path = "/api/v1/namespaces/{name}/next",
    tag = "Ids",
    params(("name" = String, Path, description = "The namespace's name, or `snowflake`", example = "orders")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The ID, such as `4711`", body = String, content_type = "text/plain",
         headers(("Cache-Control" = String, description = "`no-store`"),
                 ("Stint-Witness" = String, description = "See `POST /api/v1/ids`"))),
        (status = 400, description = "`invalid-query`: the request has a query", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 404, description = "`namespace-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 409, description = "`quota-reached`, `ids-exhausted`, `namespace-paused`, `namespace-retired`, `period-full`, `period-is-past`, `pattern-full`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 413, description = "`body-too-large`: the request has a body", body = ProblemBody,
         content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn next_id(
    State(api): State<Arc<IdApi>>,
    Witness { sender, presented, .. }: Witness,
    name: Result<Path<String>, PathRejection>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Problem> {
    let name = named(name)?;
    if uri.query().is_some_and(|query| !query.is_empty()) {
        return Err(Problem::new(ProblemKind::InvalidQuery, format!("send no query; {USE_THE_OTHER_ROUTE}")));
    }
    read_body(&api, body, 0).await.map_err(|problem| match problem.kind() {
        kind @ ProblemKind::BodyTooLarge => Problem::new(kind, format!("send no body; {USE_THE_OTHER_ROUTE}")),
        _ => problem,
    })?;
    witnessed(&api, &sender, presented, answer(&api, &sender, &name, headers)).await
}

/// Issues the ID. The response reuses the memory of `spare`.
pub(crate) async fn answer(
    api: &IdApi,
    sender: &Permit<UseIds>,
    namespace: &NamespaceName,
    spare: HeaderMap,
) -> Result<Response, Problem> {
    let issued = api.ids.increment(sender, namespace, 1).await;
    Ok(with_id(issued.map_err(|error| Problem::from(error).in_namespace(namespace))?, spare))
}

/// The response with this ID.
pub(crate) fn with_id(id: u64, spare: HeaderMap) -> Response {
    respond(TEXT, id.to_string().into_bytes(), spare)
}
