//! Reads the body of a request within the limits on size, time and memory.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, Method, header};
use http_body_util::BodyExt as _;
use serde::de::DeserializeOwned;
use stint_tasks::shares::Busy;

use super::json::{parse_object, parse_posted};
use crate::http::account::{charge_body, weight};
use crate::http::context::log_fields::set_waiting_since;
use crate::http::error::{Problem, ProblemKind};
use crate::http::state::IdApi;

/// How long a browser may take to send a file.
const UPLOAD_TIME: Duration = Duration::from_mins(2);

/// A JSON body.
pub struct JsonBody<T>(pub(crate) T);

impl<T, A> FromRequest<Arc<A>> for JsonBody<T>
where
    T: DeserializeOwned,
    A: AsRef<IdApi> + Send + Sync,
{
    type Rejection = Problem;

    async fn from_request(request: Request, api: &Arc<A>) -> Result<Self, Problem> {
        let (head, body) = request.into_parts();
        read_json(A::as_ref(api), &head.method, &head.headers, body).await.map(Self)
    }
}

/// Reads and parses the JSON body of a request with this method and these headers.
pub async fn read_json<T: DeserializeOwned>(
    api: &IdApi,
    method: &Method,
    headers: &HeaderMap,
    body: Body,
) -> Result<T, Problem> {
    check_content_type(headers)?;
    let bytes = read_body(api, body, api.settings.max_body_size).await?;
    // A client that sends `null` for all unset fields would erase passwords and quotas with `PATCH` or `PUT`.
    if method == Method::POST { parse_posted(&bytes) } else { parse_object(&bytes) }
}

/// Reads a whole body of at most `limit` bytes, within the time and memory limits.
pub async fn read_body(api: &IdApi, mut body: Body, limit: usize) -> Result<Vec<u8>, Problem> {
    // Half of the request's time limit. The rest is for processing it.
    within(api.settings.request_timeout / 2, collect(api, &mut body, limit)).await
}

/// Reads the body of a file upload, of at most `limit` bytes. The timeout is longer than for other bodies.
pub async fn read_upload(api: &IdApi, mut body: Body, limit: usize) -> Result<Vec<u8>, Problem> {
    let whole = within(UPLOAD_TIME, collect(api, &mut body, limit)).await;
    if whole.as_ref().is_err_and(|problem| problem.kind() == ProblemKind::BodyTooLarge) {
        // Drain the body: a browser that can't finish its upload shows a network error instead of the response.
        let dropping = async { while let Some(Ok(_)) = body.frame().await {} };
        let _ = tokio::time::timeout(api.settings.request_timeout / 2, dropping).await;
    }
    whole
}

async fn within(time: Duration, reading: impl Future<Output = Result<Vec<u8>, Problem>>) -> Result<Vec<u8>, Problem> {
    tokio::time::timeout(time, reading).await.unwrap_or_else(|_| {
        Err(Problem::new(
            ProblemKind::BodyTooSlow,
            "the body did not arrive in time; check your connection, or send a smaller body",
        ))
    })
}

async fn collect(api: &IdApi, body: &mut Body, limit: usize) -> Result<Vec<u8>, Problem> {
    let (mut whole, mut length, mut total_weight) = (Ok(Vec::new()), 0, 0);
    set_waiting_since(None);
    while let Some(frame) = body.frame().await {
        let cut_short = |_| Problem::new(ProblemKind::MalformedBody, "the body ended before it was complete");
        let Ok(piece) = frame.map_err(cut_short)?.into_data() else { continue };
        length += piece.len();
        if length > limit {
            return Err(Problem::new(ProblemKind::BodyTooLarge, format!("send at most {limit} bytes")));
        }
        // If the sender has no memory left, the rest is read and discarded: a client that can't finish sending may
        // never see the response.
        total_weight += weight(&piece);
        whole = whole.and_then(|mut whole: Vec<u8>| {
            charge_body(&api.capacity.memory, total_weight)?;
            whole.extend_from_slice(&piece);
            Ok::<_, Busy>(whole)
        });
    }
    set_waiting_since(Some(api.clock.monotonic()));
    Ok(whole?)
}

fn check_content_type(headers: &HeaderMap) -> Result<(), Problem> {
    match content_type(headers).as_deref() {
        Some("application/json" | "application/merge-patch+json") => Ok(()),
        other => Err(wrong_content_type(other, "JSON as application/json")),
    }
}

/// The media type of the body, without its parameters.
pub fn content_type(headers: &HeaderMap) -> Option<String> {
    let value = headers.get(header::CONTENT_TYPE)?.to_str().ok()?;
    Some(value.split(';').next().unwrap_or("").trim().to_ascii_lowercase())
}

/// The error for a body of the media type `found`, where `wanted` is expected.
pub fn wrong_content_type(found: Option<&str>, wanted: &str) -> Problem {
    let detail = match found {
        Some(found) => format!("the body has the Content-Type `{}`; send {wanted}", found.escape_default()),
        None => format!("the header Content-Type is missing; send {wanted}"),
    };
    Problem::new(ProblemKind::UnsupportedMediaType, detail)
}
