//! Problems in Shlink's error format. Errors that Shlink doesn't have, such as a rate limit, keep Stint's format.

use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

use super::wire::shlink_name;
use crate::http::error::{PROBLEM_JSON, Problem, ProblemKind};
use crate::http::links::routes::compat::{finish, is_not_found};

/// The parts of a request that Shlink's errors name.
#[derive(Default)]
pub(super) struct Asked {
    /// The short code or the custom slug.
    pub(super) name: String,
    pub(super) domain: Option<String>,
    pub(super) has_key_in_query: bool,
}

pub(super) fn no_key() -> Problem {
    Problem::new(ProblemKind::Unauthorized, "send an API key or its token")
}

impl Asked {
    pub(super) fn finish(self, outcome: Result<Response, Problem>) -> Response {
        finish(outcome, move |problem| self.word(problem))
    }

    fn word(&self, problem: &Problem) -> Option<Response> {
        let detail = problem.detail();
        let (status, code, title, mut body) = match problem.kind() {
            ProblemKind::Unauthorized if problem.is_guess() => {
                let body = json!({ "detail": "Provided API key does not exist or is invalid." });
                (StatusCode::UNAUTHORIZED, "invalid-api-key", "Invalid API key", body)
            }
            ProblemKind::Unauthorized => {
                (StatusCode::UNAUTHORIZED, "missing-authentication", "Invalid authorization", self.missing_key())
            }
            _ if is_not_found(problem) => {
                (StatusCode::NOT_FOUND, "short-url-not-found", "Short URL not found", self.missing_link())
            }
            ProblemKind::NotFound => (StatusCode::NOT_FOUND, "not-found", "Not Found", json!({ "detail": detail })),
            ProblemKind::AliasTaken => {
                let body = self.taken_slug();
                (StatusCode::BAD_REQUEST, "non-unique-slug", "Invalid custom slug", body)
            }
            ProblemKind::MalformedBody => {
                let body = json!({ "detail": "Provided request does not contain a valid JSON body." });
                (StatusCode::BAD_REQUEST, "malformed-request-body", "Malformed request body", body)
            }
            kind if kind.status() == StatusCode::UNPROCESSABLE_ENTITY => {
                let fields: Vec<_> = problem.invalid_field().map(shlink_name).into_iter().collect();
                let body =
                    json!({ "detail": format!("Provided data is not valid: {detail}"), "invalidElements": fields });
                (StatusCode::BAD_REQUEST, "invalid-data", "Invalid data", body)
            }
            kind if kind.status() == StatusCode::INTERNAL_SERVER_ERROR => {
                (kind.status(), "internal-server-error", "Internal Server Error", json!({ "detail": detail }))
            }
            _ => return None,
        };
        body["type"] = format!("https://shlink.io/api/error/{code}").into();
        body["title"] = title.into();
        body["status"] = status.as_u16().into();
        Some((status, [(header::CONTENT_TYPE, PROBLEM_JSON)], Json(body)).into_response())
    }

    fn missing_key(&self) -> Value {
        if self.has_key_in_query {
            json!({ "detail": "Expected authentication to be provided in \"apiKey\" query param", "param": "apiKey" })
        } else {
            let detail =
                "Expected one of the following authentication headers, [\"X-Api-Key\"], but none were provided";
            json!({ "detail": detail, "expectedHeaders": ["X-Api-Key"] })
        }
    }

    fn taken_slug(&self) -> Value {
        let (name, detail) = (&self.name, format!("Provided slug \"{}\" is already in use", self.name));
        match &self.domain {
            Some(domain) => {
                json!({ "detail": format!("{detail} for domain \"{domain}\"."), "customSlug": name, "domain": domain })
            }
            None => json!({ "detail": format!("{detail}."), "customSlug": name }),
        }
    }

    fn missing_link(&self) -> Value {
        let (name, detail) = (&self.name, format!("No URL found with short code \"{}\"", self.name));
        match &self.domain {
            Some(domain) => {
                json!({ "detail": format!("{detail} for domain \"{domain}\""), "shortCode": name, "domain": domain })
            }
            None => json!({ "detail": detail, "shortCode": name }),
        }
    }
}
