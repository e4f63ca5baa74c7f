//! `/static/…`: the files that pages load.

use std::sync::Arc;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};

use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::hosts;
use crate::http::state::IdApi;

/// Serves a static file. Browsers may cache it for a year if `?v=` has the current version.
pub(crate) async fn file(
    State(api): State<Arc<IdApi>>,
    name: Result<Path<String>, PathRejection>,
    request: Request,
) -> Result<Response, Problem> {
    let of_domain = hosts::domain_of(&api, &request).map(|domain| api.settings.brand.on(&domain));
    let brand = of_domain.as_ref().unwrap_or(&api.settings.brand);
    let name = name.map_or_else(|_| String::new(), |name| name.0);
    let file = brand.file(&name).ok_or_else(|| Problem::new(ProblemKind::NotFound, "there is no such file"))?;
    // During a rolling upgrade, the page may come from a node with another version of this file.
    let is_current = request.uri().query().and_then(|query| query.strip_prefix("v=")) == Some(brand.version.as_str());
    let headers = [
        (header::CONTENT_TYPE, file.media_type),
        (header::CACHE_CONTROL, if is_current { "public, max-age=31536000, immutable" } else { "no-cache" }),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // An SVG image can contain scripts, which would run if somebody opened it as a page.
        (header::CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'; sandbox"),
    ];
    Ok((headers, file.content.clone()).into_response())
}
