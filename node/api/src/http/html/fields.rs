//! Reads the fields of a form, without checking who sent it.

use axum::body::Body;
use axum::http::HeaderMap;
use serde::de::DeserializeOwned;

use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{content_type, read_body, wrong_content_type};
use crate::http::state::IdApi;

const FORM: &str = "application/x-www-form-urlencoded";
/// Enough for a link with the longest URL, title and tags, with every byte encoded.
pub const LARGEST_FORM: usize = 256 << 10;
/// Enough for a password, an API key or a report, and the address of a page, with every byte encoded.
pub const SMALL_FORM: usize = 16 << 10;

/// Whether the request has a form that can carry files.
pub fn is_multipart(headers: &HeaderMap) -> bool {
    content_type(headers).as_deref() == Some("multipart/form-data")
}

/// Reads the body of a form, which has at most `limit` bytes.
pub async fn read_fields(api: &IdApi, headers: &HeaderMap, body: Body, limit: usize) -> Result<Vec<u8>, Problem> {
    let media_type = content_type(headers);
    if media_type.as_deref() != Some(FORM) {
        return Err(wrong_content_type(media_type.as_deref(), "the form as application/x-www-form-urlencoded"));
    }
    read_body(api, body, limit).await
}

/// Parses the fields of a form.
pub fn parse_fields<T: DeserializeOwned>(fields: &[u8]) -> Result<T, Problem> {
    serde_html_form::from_bytes(fields).map_err(|error| Problem::new(ProblemKind::InvalidField, error.to_string()))
}
