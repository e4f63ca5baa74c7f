//! Validates requests for new links, passes them to the use case, and counts the outcomes in the metrics.

pub mod drafts;
mod refusals;

use axum::http::HeaderMap;
use stint_service::access::author::Author;
use stint_service::links::create::{CreateRequest, CreatedLink};
use stint_telemetry::metrics::LinkMetrics;

use super::wire::links::CreateLinkRequest;
use crate::http::error::Problem;
use crate::http::extract::idempotency_key;
use crate::http::state::Api;

/// The route for creating many links.
pub(crate) const BULK: &str = "/api/v1/links/bulk";

/// Creates a link and counts the outcome.
pub async fn create(
    api: &Api,
    author: Author,
    headers: &HeaderMap,
    body: CreateLinkRequest,
) -> Result<CreatedLink, Problem> {
    let creating = async {
        let request = body.validate(api, author, idempotency_key(headers)?.map(str::to_owned)).await?;
        Ok(api.create.create(author, request).await?)
    };
    let outcome = creating.await;
    count(&api.link_metrics, outcome.as_ref().map(|link| link.created));
    outcome
}

/// Like [`create`], but may reuse an existing link whose title differs from the request's title.
pub(crate) async fn create_or_reuse(
    api: &Api,
    author: Author,
    body: CreateLinkRequest,
) -> Result<CreatedLink, Problem> {
    let outcome = match body.validate(api, author, None).await {
        Ok(request) => {
            api.create.create(author, CreateRequest { any_title: true, ..request }).await.map_err(Problem::from)
        }
        Err(problem) => Err(problem),
    };
    count(&api.link_metrics, outcome.as_ref().map(|link| link.created));
    outcome
}

fn count(metrics: &LinkMetrics, is_new: Result<bool, &Problem>) {
    match is_new {
        Ok(true) => &metrics.created,
        Ok(false) => &metrics.reused,
        Err(problem) if problem.kind().status().is_server_error() => &metrics.create_failed,
        Err(_) => &metrics.refused,
    }
    .increment(1);
}
