//! The parameters of a call, read as PHP does: from the query and from a form, and the last value of a name counts.

use std::collections::HashMap;

use axum::body::{Body, Bytes};
use axum::extract::{FromRequest as _, Multipart, Request};
use axum::http::{HeaderMap, Uri};
use url::form_urlencoded;

use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::content_type;

/// The parameters that are read. All others are ignored, as in YOURLS.
const NAMES: [&str; 16] = [
    "action",
    "signature",
    "username",
    "password",
    "timestamp",
    "format",
    "callback",
    "jsonp",
    "url",
    "keyword",
    "title",
    "shorturl",
    "filter",
    "limit",
    "start",
    "db",
];

/// The values by name. They contain a token, so this has no `Debug`.
#[derive(Default)]
pub(super) struct Params(HashMap<&'static str, String>);

impl Params {
    pub(super) fn of_query(uri: &Uri) -> Self {
        let mut params = Self::default();
        params.add_encoded(uri.query().unwrap_or_default().as_bytes());
        params
    }

    /// Adds the fields of a body, if it is a form. ShareX sends `multipart/form-data`.
    pub(super) async fn add_form(&mut self, headers: &HeaderMap, body: Bytes) -> Result<(), Problem> {
        match content_type(headers).as_deref() {
            Some("application/x-www-form-urlencoded") => self.add_encoded(&body),
            Some("multipart/form-data") => self
                .add_parts(headers, body)
                .await
                .ok_or_else(|| Problem::new(ProblemKind::MalformedBody, "the body is not valid multipart/form-data"))?,
            _ => {}
        }
        Ok(())
    }

    /// The value of a parameter. It is empty if the parameter is missing.
    pub(super) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// Whether the request is an API call. A `password` alone isn't: it comes from the form of a protected link.
    pub(super) fn is_call(&self) -> bool {
        ["action", "signature", "username"].iter().any(|name| self.0.contains_key(name))
    }

    fn add_encoded(&mut self, encoded: &[u8]) {
        for (name, value) in form_urlencoded::parse(encoded) {
            self.add(&name, &value);
        }
    }

    async fn add_parts(&mut self, headers: &HeaderMap, body: Bytes) -> Option<()> {
        let mut request = Request::new(Body::from(body));
        request.headers_mut().clone_from(headers);
        let mut parts = Multipart::from_request(request, &()).await.ok()?;
        while let Some(part) = parts.next_field().await.ok()? {
            let name = part.name().unwrap_or_default().to_owned();
            self.add(&name, &part.text().await.ok()?);
        }
        Some(())
    }

    fn add(&mut self, name: &str, value: &str) {
        if let Some(name) = NAMES.into_iter().find(|known| *known == name) {
            self.0.insert(name, value.trim().to_owned());
        }
    }
}
