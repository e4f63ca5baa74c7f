//! Reads the body of a request within the limits on size, time and memory, and parses it as JSON.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, header};
use http_body_util::BodyExt as _;
use serde::de::DeserializeOwned;
use serde::de::value::MapDeserializer;
use serde_json::Value;
use stint_tasks::shares::Busy;

use crate::http::account::{charge_body, set_waiting_since, weight};
use crate::http::error::{Problem, ProblemKind};
use crate::http::state::IdApi;

/// How many characters of a parser's message are returned. The message may quote the request.
const LONGEST_DETAIL: usize = 300;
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
        read_json(A::as_ref(api), &head.headers, body).await.map(Self)
    }
}

/// Reads and parses the JSON body of a request with these headers.
pub async fn read_json<T: DeserializeOwned>(api: &IdApi, headers: &HeaderMap, body: Body) -> Result<T, Problem> {
    check_content_type(headers)?;
    parse_object(&read_body(api, body, api.settings.max_body_size).await?)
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

/// Parses a JSON object.
pub fn parse_object<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Problem> {
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        Problem::new(ProblemKind::MalformedBody, format!("the body is not valid UTF-8 at byte {at}"))
    })?;
    check_object(text)?;
    parse_json(text).or_else(|problem| {
        // JSON Schema counts `60.0` as an integer, and many languages write the result of a calculation like this.
        if problem.detail().starts_with("invalid type: floating point") {
            return parse_json(&with_integers(text));
        }
        Err(problem)
    })
}

/// Rewrites whole floats in JSON as integers (`60.0` becomes `60`), unless they are so large that they may have been
/// rounded. All other text stays, so that the parser still sees repeated fields.
fn with_integers(mut json: &str) -> String {
    let mut result = String::with_capacity(json.len());
    while let Some(start) = json.find(|first: char| matches!(first, '"' | '-' | '0'..='9')) {
        let (before, rest) = json.split_at(start);
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<Value>();
        let Some(Ok(value)) = values.next() else { break };
        let (written, after) = rest.split_at(values.byte_offset());
        result.push_str(before);
        match whole_number(&value) {
            Some(whole) => result.push_str(&whole.to_string()),
            None => result.push_str(written),
        }
        json = after;
    }
    result + json
}

fn whole_number(value: &Value) -> Option<i64> {
    value.as_f64()?.to_string().parse().ok().filter(|whole: &i64| whole.unsigned_abs() < 10_u64.pow(14))
}

/// Reads fields that are parsed already, with the same rules and errors as [`parse_object`].
pub fn parse_fields<'a, T: DeserializeOwned>(fields: impl Iterator<Item = (&'a str, &'a Value)>) -> Result<T, Problem> {
    fn normal(value: &Value) -> Value {
        match value {
            Value::Object(fields) => fields.iter().map(|(name, value)| (name, normal(value))).collect(),
            value => whole_number(value).map_or_else(|| value.clone(), Value::from),
        }
    }
    let fields = MapDeserializer::new(fields.map(|(name, value)| (name, normal(value))));
    serde_path_to_error::deserialize(fields).map_err(refuse_json)
}

fn parse_json<T: DeserializeOwned>(text: &str) -> Result<T, Problem> {
    let mut reader = serde_json::Deserializer::from_str(text);
    let value = serde_path_to_error::deserialize(&mut reader).map_err(refuse_json)?;
    reader.end().map_err(|error| Problem::new(ProblemKind::MalformedBody, error.to_string()))?;
    Ok(value)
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

/// Rejects everything except an object. (A derived deserializer would also accept a list of the object's values.)
fn check_object(text: &str) -> Result<(), Problem> {
    if text.trim_start().starts_with('{') {
        return Ok(());
    }
    match serde_json::from_str::<serde::de::IgnoredAny>(text) {
        Ok(_) => Err(Problem::new(ProblemKind::InvalidField, "the body must be a JSON object: {\"name\": value, …}")),
        Err(error) => Err(Problem::new(ProblemKind::MalformedBody, error.to_string())),
    }
}

fn refuse_json(error: serde_path_to_error::Error<serde_json::Error>) -> Problem {
    let path = error.path().to_string();
    let inner = error.into_inner();
    let message = inner.to_string();
    if !inner.is_data() {
        return Problem::new(ProblemKind::MalformedBody, message);
    }
    // Cut off serde's "at line 1 column 9", because the problem names the field.
    let detail: String = message.split(" at line ").next().unwrap_or(&message).chars().take(LONGEST_DETAIL).collect();
    // If a field is missing or repeated, only the message names it, in backquotes.
    let named = if path == "." { message.split('`').nth(1).map(str::to_owned) } else { Some(path) };
    match named {
        Some(field) => Problem::field(ProblemKind::InvalidField, field, detail),
        None => Problem::new(ProblemKind::InvalidField, detail),
    }
}
