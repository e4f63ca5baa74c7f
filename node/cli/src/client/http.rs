//! The HTTP client of the commands: JSON, deadlines and retries. It waits for a server that is restarting, but never
//! repeats a request that could be carried out twice.
//!
//! With `reqwest`, only `connector` would become shorter, and users would wait longer for their first build. The export
//! of traces already uses the client of hyper-util.

#[cfg(test)]
mod tests;

use std::error::Error;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{self, HeaderName, HeaderValue};
use hyper::{Method, Request, StatusCode};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde::Serialize;
use serde::de::DeserializeOwned;
use stint_config::Secret;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::rustls::RootCertStore;

use super::error::ClientError;
use super::table::printable;

/// How long to retry a request while the server restarts.
pub(super) const PATIENT: Duration = Duration::from_mins(1);
/// How long to retry a request while a user waits at the terminal.
pub(super) const BRIEF: Duration = Duration::from_secs(3);
/// The time limit for opening a connection.
const CONNECT_DEADLINE: Duration = Duration::from_secs(5);
/// The time limit for one attempt.
const REQUEST_DEADLINE: Duration = Duration::from_secs(30);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// The maximum size of a response. A page of 1,000 links of maximum length fits.
const MAX_ANSWER: usize = 64 << 20;
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// A client of one server.
#[derive(Debug)]
pub(super) struct ApiClient {
    http: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    server: String,
    authorization: Option<HeaderValue>,
    patience: Duration,
    /// Whether the server has ever responded. If not, the address is probably wrong, so retries stop sooner.
    answered: AtomicBool,
}

/// A request.
#[derive(Debug, Clone)]
pub(super) struct Call {
    method: Method,
    path: String,
    body: Bytes,
    content_type: &'static str,
    idempotency_key: Option<String>,
    /// The `X-Api-Key` header, which Shlink expects instead of `Authorization`.
    api_key: Option<HeaderValue>,
    /// Whether it does no harm if the server carries the request out twice.
    is_repeatable: bool,
}

/// A complete response.
#[derive(Debug)]
pub(super) struct Answer {
    /// The requested URL.
    pub(super) url: String,
    pub(super) status: StatusCode,
    /// The target of a redirect.
    pub(super) location: Option<String>,
    pub(super) retry_after: Option<Duration>,
    pub(super) body: Bytes,
    /// Whether the request was sent without an API key.
    pub(super) anonymous: bool,
}

impl ApiClient {
    /// Creates a client that retries each request for at most `patience`.
    pub(super) fn new(url: &str, key: Option<&Secret>, patience: Duration) -> Result<Self, ClientError> {
        let authorization = key.map(|key| {
            let mut value =
                HeaderValue::from_str(&format!("Bearer {}", key.expose().trim())).map_err(|_| ClientError::BadKey)?;
            value.set_sensitive(true);
            Ok::<_, ClientError>(value)
        });
        let connector = connector(url.starts_with("https:")).map_err(ClientError::NoTrustedCertificates)?;
        Ok(Self {
            http: Client::builder(TokioExecutor::new()).build(connector),
            server: url.to_owned(),
            authorization: authorization.transpose()?,
            patience,
            answered: AtomicBool::new(false),
        })
    }

    /// Sends a request and parses the JSON of the response.
    pub(super) async fn json<T: DeserializeOwned>(&self, call: &Call) -> Result<T, ClientError> {
        self.send(call, |answer| answer.success()?.json()).await
    }

    /// Sends a request and reads the response with `read`. If that fails, repeats the request as long as this can help
    /// and can't carry it out twice.
    pub(super) async fn send<T>(
        &self,
        call: &Call,
        read: impl Fn(Answer) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let started = Instant::now();
        let mut tried = 0;
        loop {
            let answer = self.attempt(call).await;
            self.answered.fetch_or(answer.is_ok(), Ordering::Relaxed);
            let retry_after = answer.as_ref().ok().and_then(|answer| answer.retry_after);
            let result = answer.and_then(&read);
            let answered = self.answered.load(Ordering::Relaxed);
            let patience = if answered { self.patience } else { self.patience.min(BRIEF) };
            match &result {
                Err(error) if call.may_repeat_after(error) => {
                    let Some(pause) = pause(tried, started.elapsed(), retry_after, patience) else { return result };
                    sleep(pause).await;
                }
                _ => return result,
            }
            tried += 1;
        }
    }

    async fn attempt(&self, call: &Call) -> Result<Answer, ClientError> {
        let url = format!("{}{}", self.server, call.path);
        let request = self.request(call, &url)?;
        let exchange = async {
            let response = self.http.request(request).await.map_err(|error| self.failed(&error))?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, MAX_ANSWER).collect().await.map_err(|error| self.broken(&*error))?;
            let text = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
            Ok(Answer {
                url,
                status: head.status,
                location: text(header::LOCATION).map(str::to_owned),
                // A date in `Retry-After` is ignored, because it would need a clock that agrees with the server's.
                retry_after: text(header::RETRY_AFTER).and_then(|value| value.parse().ok()).map(Duration::from_secs),
                body: body.to_bytes(),
                anonymous: self.authorization.is_none(),
            })
        };
        let timed_out = |_| ClientError::TimedOut { server: self.server.clone(), deadline: REQUEST_DEADLINE };
        timeout(REQUEST_DEADLINE, exchange).await.map_err(timed_out)?
    }

    fn request(&self, call: &Call, url: &str) -> Result<Request<Full<Bytes>>, ClientError> {
        let mut request = Request::builder()
            .method(&call.method)
            .uri(url)
            .header(header::USER_AGENT, concat!("stint/", env!("CARGO_PKG_VERSION")))
            .header(header::ACCEPT, "application/json");
        if let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if let Some(key) = &call.idempotency_key {
            request = request.header(IDEMPOTENCY_KEY, key);
        }
        if let Some(key) = &call.api_key {
            request = request.header("x-api-key", key);
        }
        if !call.body.is_empty() {
            request = request.header(header::CONTENT_TYPE, call.content_type);
        }
        request.body(Full::new(call.body.clone())).map_err(|_| ClientError::BadUrl(url.to_owned()))
    }

    fn failed(&self, error: &hyper_util::client::legacy::Error) -> ClientError {
        if !error.is_connect() {
            return self.broken(error);
        }
        let (reason, kind) = reason_of(error);
        let refused = kind == Some(io::ErrorKind::ConnectionRefused);
        ClientError::Unreachable { server: self.server.clone(), reason, refused }
    }

    fn broken(&self, error: &(dyn Error + 'static)) -> ClientError {
        ClientError::Broken { server: self.server.clone(), reason: reason_of(error).0 }
    }
}

impl Call {
    pub(super) fn get(path: impl Into<String>) -> Self {
        let content_type = "application/json";
        Self {
            method: Method::GET,
            path: path.into(),
            body: Bytes::new(),
            content_type,
            idempotency_key: None,
            api_key: None,
            is_repeatable: true,
        }
    }

    pub(super) fn delete(path: impl Into<String>) -> Self {
        Self { method: Method::DELETE, ..Self::get(path) }
    }

    /// A POST request with JSON. Without an idempotency key, it is only repeated if the server can't have processed it.
    pub(super) fn post(path: &str, json: &(impl Serialize + ?Sized), idempotency_key: Option<String>) -> Self {
        let body = serde_json::to_vec(json).expect("texts, numbers and lists are JSON");
        let is_repeatable = idempotency_key.is_some();
        Self { method: Method::POST, body: body.into(), idempotency_key, is_repeatable, ..Self::get(path) }
    }

    /// A POST request with JSON that the server may carry out twice.
    pub(super) fn repeatable_post(path: &str, json: &serde_json::Value) -> Self {
        Self { is_repeatable: true, ..Self::post(path, json, None) }
    }

    /// A form-encoded POST request that only reads, so it is safe to retry.
    pub(super) fn asking_form(path: &str, fields: &[(&str, &str)]) -> Self {
        let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let content_type = "application/x-www-form-urlencoded";
        Self { method: Method::POST, body: body.into(), content_type, ..Self::get(path) }
    }

    /// The same request with the header `X-Api-Key`.
    pub(super) fn with_api_key(self, key: &Secret) -> Result<Self, ClientError> {
        let mut value = HeaderValue::from_str(key.expose()).map_err(|_| ClientError::BadKey)?;
        value.set_sensitive(true);
        Ok(Self { api_key: Some(value), ..self })
    }

    /// A PATCH request with JSON.
    pub(super) fn patch(path: String, json: &serde_json::Value) -> Self {
        Self { method: Method::PATCH, body: json.to_string().into(), ..Self::get(path) }
    }

    pub(super) fn put(path: String, content_type: &'static str, body: impl Into<Bytes>) -> Self {
        Self { method: Method::PUT, body: body.into(), content_type, ..Self::get(path) }
    }

    /// A server-side apply of Kubernetes, which creates the object or changes it to this one.
    pub(super) fn apply(path: String, object: &serde_json::Value) -> Self {
        Self { content_type: "application/apply-patch+yaml", ..Self::patch(path, object) }
    }

    /// Whether to repeat the request: another attempt can succeed, and can't carry the request out twice.
    fn may_repeat_after(&self, error: &ClientError) -> bool {
        match error {
            ClientError::Unreachable { .. } => true,
            ClientError::Broken { .. } | ClientError::TimedOut { .. } => self.is_repeatable,
            error => match error.status() {
                Some(429) => true,
                // 502 and 504 come from a proxy whose server is restarting.
                Some(408 | 502 | 503 | 504) => self.is_repeatable,
                _ => false,
            },
        }
    }
}

impl Answer {
    /// Returns the response if its status is 2xx, otherwise an error.
    pub(super) fn success(self) -> Result<Self, ClientError> {
        if self.status.is_success() { Ok(self) } else { Err(self.into_error()) }
    }

    /// Converts a response whose status isn't 2xx to an error.
    fn into_error(self) -> ClientError {
        if let Ok(problem) = serde_json::from_slice::<stint_model::values::rejection::Rejection>(&self.body) {
            let key_needed = self.anonymous && self.status == StatusCode::UNAUTHORIZED;
            let problem = Box::new(problem);
            return if key_needed { ClientError::KeyNeeded(problem) } else { ClientError::Refused(problem) };
        }
        let hint = match &self.location {
            Some(location) => format!(" and redirects to {}", printable(location)),
            None if self.status.is_client_error() => "; is it a Stint server?".to_owned(),
            None => String::new(),
        };
        ClientError::Unexpected { url: self.url, status: self.status, hint }
    }

    /// Parses the body as JSON.
    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        serde_json::from_slice(&self.body)
            .map_err(|error| ClientError::Unreadable { url: self.url.clone(), reason: error.to_string() })
    }
}

fn connector(is_encrypted: bool) -> io::Result<HttpsConnector<HttpConnector>> {
    let mut http = HttpConnector::new();
    http.enforce_http(false);
    http.set_connect_timeout(Some(CONNECT_DEADLINE));
    http.set_nodelay(true);
    let tls = HttpsConnectorBuilder::new();
    let tls = if is_encrypted {
        tls.with_provider_and_native_roots(stint_config::tls::provider())?
    } else {
        // Don't load the system's root certificates for plain HTTP, because a container may have none.
        tls.with_tls_config(stint_config::tls::client(RootCertStore::empty()))
    };
    Ok(tls.https_or_http().enable_http1().wrap_connector(http))
}

/// The exponential backoff after `tried` retries, at least `retry_after`. `None` if waiting would exceed `patience`.
fn pause(tried: u32, elapsed: Duration, retry_after: Option<Duration>, patience: Duration) -> Option<Duration> {
    let doubled = FIRST_PAUSE.saturating_mul(1 << tried.min(16)).min(LONGEST_PAUSE);
    let pause = doubled.max(retry_after.unwrap_or_default());
    (elapsed.saturating_add(pause) <= patience).then_some(pause)
}

/// The text of the innermost cause, as part of a sentence, and its kind if it is a system error.
fn reason_of(error: &(dyn Error + 'static)) -> (String, Option<io::ErrorKind>) {
    let cause = std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error);
    let kind = cause.downcast_ref::<io::Error>().map(io::Error::kind);
    if kind == Some(io::ErrorKind::TimedOut) {
        return (format!("no connection within {} s", CONNECT_DEADLINE.as_secs()), kind);
    }
    let mut text = cause.to_string();
    // The standard library appends the error number, which doesn't help users.
    text.truncate(text.find(" (os error ").unwrap_or(text.len()));
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_lowercase();
    }
    (text, kind)
}
