//! A small HTTP client that follows no redirects and shows every header.

use std::fmt::Debug;
use std::str::FromStr;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::{self, HeaderMap, Method, Request, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper_util::client::legacy::Client as Legacy;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};

use crate::unless_hung;

/// How long an idle connection is reused. Stint closes it after `http.header_timeout`, 30 s by default, and a request
/// that is sent at that moment fails.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// A client of one server.
#[derive(Clone, Debug)]
pub struct Client {
    http: Legacy<HttpConnector, Body>,
    base: String,
    key: Option<String>,
}

/// An answer with its complete body.
#[derive(Clone, Debug)]
pub struct Response {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Client {
    /// A client for the server at `base` (such as `http://127.0.0.1:8080`), with or without an API key.
    pub fn new(base: impl Into<String>, key: Option<&str>) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        let http = Legacy::builder(TokioExecutor::new()).pool_idle_timeout(MAX_IDLE).build(connector);
        Self { http, base: base.into(), key: key.map(str::to_owned) }
    }

    /// A client for the same server with another key, or none.
    #[must_use]
    pub fn with_key(&self, key: Option<&str>) -> Self {
        Self { key: key.map(str::to_owned), ..self.clone() }
    }

    /// A client for the same server, with `path` before all paths.
    #[must_use]
    pub fn below(&self, path: &str) -> Self {
        Self { base: format!("{}{path}", self.base), ..self.clone() }
    }

    /// Sends a request without changes.
    pub async fn send(&self, request: Request<Body>) -> Response {
        self.try_send(request).await.expect("the server answers")
    }

    /// Sends a request. Returns `None` if the connection breaks.
    pub async fn try_send(&self, request: Request<Body>) -> Option<Response> {
        let uri = request.uri().clone();
        let (parts, body) = unless_hung(&uri, self.http.request(request)).await.ok()?.into_parts();
        let body = unless_hung(&uri, body.collect()).await.ok()?.to_bytes();
        Some(Response { status: parts.status, headers: parts.headers, body })
    }

    /// Whether the server answers with 200.
    pub async fn try_get(&self, path: &str) -> bool {
        let answer = self.try_send(self.request(Method::GET, path, &[], Body::empty())).await;
        answer.is_some_and(|answer| answer.status == 200)
    }

    /// The value of a metric, given its name with its labels. The client must point to the admin port.
    pub async fn sample<T: FromStr<Err: Debug>>(&self, name: &str) -> Option<T> {
        let metrics = self.get("/metrics").await;
        let value = metrics.text().lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.map(|value| value.parse().expect("a sample is a number"))
    }

    /// Sends a GET request. The caller reads the body of the answer.
    pub async fn open(&self, path: &str) -> http::Response<Incoming> {
        self.begin(self.request(Method::GET, path, &[], Body::empty())).await
    }

    /// Sends a request, and returns once the headers have arrived. The caller reads the body.
    pub async fn begin(&self, request: Request<Body>) -> http::Response<Incoming> {
        unless_hung(request.uri().clone(), self.http.request(request)).await.expect("the server answers")
    }

    /// A request to this server, with the key if there is one.
    pub fn request(&self, method: Method, path: &str, headers: &[(&str, &str)], body: Body) -> Request<Body> {
        let mut request = Request::builder().method(method).uri(format!("{}{path}", self.base));
        if let Some(key) = &self.key {
            request = request.header("authorization", format!("Bearer {key}"));
        }
        for (name, value) in headers {
            request = request.header(*name, value.as_bytes());
        }
        request.body(body).expect("the test's request is well-formed")
    }

    pub async fn get(&self, path: &str) -> Response {
        self.get_with(path, &[]).await
    }

    pub async fn get_with(&self, path: &str, headers: &[(&str, &str)]) -> Response {
        self.send(self.request(Method::GET, path, headers, Body::empty())).await
    }

    pub async fn head(&self, path: &str) -> Response {
        self.send(self.request(Method::HEAD, path, &[], Body::empty())).await
    }

    pub async fn delete(&self, path: &str) -> Response {
        self.send(self.request(Method::DELETE, path, &[], Body::empty())).await
    }

    pub async fn post(&self, path: &str, body: &Value) -> Response {
        self.post_with(path, &[], body).await
    }

    pub async fn post_with(&self, path: &str, headers: &[(&str, &str)], body: &Value) -> Response {
        let headers: Vec<_> = headers.iter().copied().chain([("content-type", "application/json")]).collect();
        self.send(self.request(Method::POST, path, &headers, Body::from(body.to_string()))).await
    }

    pub async fn patch(&self, path: &str, body: &Value) -> Response {
        self.send_json(Method::PATCH, path, body).await
    }

    pub async fn put(&self, path: &str, body: &Value) -> Response {
        self.send_json(Method::PUT, path, body).await
    }

    async fn send_json(&self, method: Method, path: &str, body: &Value) -> Response {
        let headers = [("content-type", "application/json")];
        self.send(self.request(method, path, &headers, Body::from(body.to_string()))).await
    }

    /// A client with a new API key for this owner, with these scopes. This client must have an admin's key.
    pub async fn of_owner(&self, owner: &str, scopes: &[&str]) -> Self {
        let created =
            self.post("/api/v1/keys", &json!({ "name": "test", "owner": owner, "scopes": scopes })).await.json();
        self.with_key(created["key"].as_str())
    }

    /// Requests a new link.
    pub async fn try_create(&self, body: &Value) -> Response {
        self.post("/api/v1/links", body).await
    }

    /// Creates a link and returns its JSON.
    pub async fn create(&self, body: &Value) -> Value {
        let response = self.try_create(body).await;
        assert!(response.status.is_success(), "{body} was answered with {response:?}");
        response.json()
    }

    /// The `Location` that a code redirects to.
    pub async fn location(&self, code: &str) -> String {
        let response = self.get(&format!("/{code}")).await;
        assert_eq!(response.status, StatusCode::FOUND, "{code}: {response:?}");
        response.header("location").to_owned()
    }
}

impl Response {
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).expect("the body is text")
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().expect("the header is text"))
    }

    /// Checks that the answer is a complete problem+json document with this status and type, and returns its detail.
    #[track_caller]
    pub fn problem(&self, status: u16, slug: &str) -> String {
        assert_eq!(self.status.as_u16(), status, "{slug} was expected: {self:?}");
        assert_eq!(self.header("content-type"), "application/problem+json", "{self:?}");
        let body = self.json();
        assert_eq!(body["type"], format!("/docs/problems/{slug}"), "{body}");
        assert_eq!(body["status"], status, "{body}");
        assert_eq!(body["request_id"], self.header("x-request-id"), "{body}");
        let detail = body["detail"].as_str().unwrap_or_default();
        assert!(detail.len() > 10, "the detail says too little: {body}");
        detail.to_owned()
    }
}
