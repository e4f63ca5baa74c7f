//! `/docs/problems/{slug}`: the page that the `type` of a problem links to.

use std::sync::Arc;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::response::Response;

use crate::http::error::{Problem, ProblemKind};
use crate::http::html::message;
use crate::http::state::IdApi;

/// What a problem means.
pub(crate) async fn problem(
    State(api): State<Arc<IdApi>>,
    slug: Result<Path<String>, PathRejection>,
) -> Result<Response, Problem> {
    let slug = slug.map_or_else(|_| String::new(), |path| path.0);
    let kind = ProblemKind::ALL.iter().find(|kind| kind.slug() == slug).ok_or_else(|| {
        Problem::new(ProblemKind::NotFound, "there is no such error; see the `type` in the response you got")
    })?;
    Ok(message::explanation(&api, *kind))
}
