//! `/docs`: Swagger UI for the OpenAPI document.

use std::sync::Arc;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Redirect};
use html_escape::encode_quoted_attribute;
use utoipa_swagger_ui::{Config, serve};

use crate::http::error::{Problem, ProblemKind};
use crate::http::state::IdApi;

/// The OpenAPI document with only the routes that work without a database.
pub(crate) const IDS_ONLY: &str = "/docs/ids.json";
/// Swagger UI stores API keys, so no other site may frame it.
const PROTECTION: [(HeaderName, &str); 2] =
    [(header::CONTENT_SECURITY_POLICY, "frame-ancestors 'none'"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];

/// Redirects `/docs` to `/docs/`, because the page loads its files by relative paths.
pub(crate) async fn moved(State(api): State<Arc<IdApi>>) -> Redirect {
    Redirect::to(&format!("{}/docs/", api.settings.base_path()))
}

/// Serves a file of Swagger UI; without a path, its main page.
pub(crate) async fn file(
    State(api): State<Arc<IdApi>>,
    path: Result<Path<String>, PathRejection>,
) -> Result<impl IntoResponse, Problem> {
    let path = path.map_or_else(|_| String::new(), |path| path.0);
    let document = format!("{}{}", api.settings.base_path(), if api.has_links() { "/openapi.json" } else { IDS_ONLY });
    let config = Config::new([document]).persist_authorization(true).try_it_out_enabled(true);
    let file = serve(&path, Arc::new(config)).map_err(|error| {
        let source = std::io::Error::other(error.to_string());
        Problem::new(ProblemKind::Internal, "the documentation can't be shown").caused_by(source)
    })?;
    let file = file.ok_or_else(|| Problem::new(ProblemKind::NotFound, "the documentation has no such page"))?;
    let is_page = file.content_type.starts_with("text/html");
    let content = if is_page { with_way_back(&api, &file.bytes).into_bytes().into() } else { file.bytes };
    Ok((PROTECTION, [(header::CONTENT_TYPE, file.content_type)], content))
}

fn with_way_back(api: &IdApi, page: &[u8]) -> String {
    let (base, name) =
        (encode_quoted_attribute(api.settings.base_path()), encode_quoted_attribute(&api.settings.brand.name));
    let style = "display:block;padding:.75rem 1.25rem;font:600 1rem system-ui,sans-serif;color:#fff;background:#1b1b1b";
    let link = format!("<body><nav><a href=\"{base}/\" style=\"{style}\">← Back to {name}</a></nav>");
    String::from_utf8_lossy(page).replacen("<body>", &link, 1)
}
