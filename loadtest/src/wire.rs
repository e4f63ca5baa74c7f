//! Requests to the API, and its answers as they arrive.

use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{CONTENT_TYPE, LOCATION};
use reqwest::{Client, RequestBuilder, Response};
use serde::Serialize;

use crate::verify::fault::{Fault, Kind};

/// How long a server may take to answer.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// The kinds of requests in a load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    Follow,
    Create,
    Alias,
    Bulk,
    Ids,
    /// A request for IDs on the Redis port.
    Increment,
}

impl Operation {
    /// The method and the path, as reports name them.
    pub(crate) const fn name(self) -> (&'static str, &'static str) {
        match self {
            Self::Follow => ("GET", "/{code}"),
            Self::Create => ("POST", "/api/v1/links"),
            Self::Alias => ("POST", "/api/v1/links (alias)"),
            Self::Bulk => ("POST", "/api/v1/links/bulk"),
            Self::Ids => ("POST", "/api/v1/ids"),
            Self::Increment => ("INCR", "on the Redis port"),
        }
    }
}

/// A request to create one link.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct CreateRequest<'a> {
    /// The URL to shorten.
    pub(crate) url: &'a str,
    /// The alias, if one is requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) alias: Option<&'a str>,
    /// `false` requests a separate link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reuse: Option<bool>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub(crate) tags: &'a [String],
}

/// The two formats of a bulk request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BulkForm {
    /// A JSON array.
    Json,
    /// One JSON object per line.
    Ndjson,
}

/// The formats of IDs in answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdForm {
    /// JSON numbers.
    Number,
    /// Decimal digits in strings.
    Text,
    Base62,
    /// Ranges with a start and an end.
    Ranges,
}

impl IdForm {
    /// All formats. Ranges come last, because some namespaces have none.
    pub(crate) const ALL: [Self; 4] = [Self::Number, Self::Text, Self::Base62, Self::Ranges];

    const fn as_str(self) -> &'static str {
        match self {
            Self::Number => "number",
            Self::Text => "string",
            Self::Base62 => "base62",
            Self::Ranges => "ranges",
        }
    }
}

/// Creates requests with a client and an API key.
#[derive(Clone, Debug)]
pub(crate) struct Api {
    /// The HTTP client, which doesn't follow redirects.
    pub(crate) client: Client,
    key: Option<String>,
}

impl Api {
    /// With `key` as `None`, requests are anonymous.
    pub(crate) const fn new(client: Client, key: Option<String>) -> Self {
        Self { client, key }
    }

    /// Whether requests carry an API key.
    pub(crate) const fn has_key(&self) -> bool {
        self.key.is_some()
    }

    /// `POST /api/v1/links`
    pub(crate) fn create(&self, base: &str, request: &CreateRequest<'_>) -> RequestBuilder {
        self.post(base, "links").json(request)
    }

    /// `POST /api/v1/links` with an invalid body, to check whether this client may create links.
    pub(crate) fn create_with_empty_body(&self, base: &str) -> RequestBuilder {
        self.post(base, "links").json(&serde_json::json!({}))
    }

    /// `POST /api/v1/links/bulk`
    pub(crate) fn bulk(&self, base: &str, rows: &[CreateRequest<'_>], form: BulkForm) -> RequestBuilder {
        let request = self.post(base, "links/bulk");
        match form {
            BulkForm::Json => request.json(rows),
            BulkForm::Ndjson => {
                let lines = rows.iter().map(|row| serde_json::json!(row).to_string() + "\n");
                request.header(CONTENT_TYPE, "application/x-ndjson").body(lines.collect::<String>())
            }
        }
    }

    /// `GET /{code}`, without the API key, because following links needs none.
    pub(crate) fn follow(&self, base: &str, code: &str) -> RequestBuilder {
        self.client.get(format!("{base}/{code}"))
    }

    /// `POST /api/v1/namespaces`
    pub(crate) fn namespace(&self, base: &str, name: &str, ordered: bool) -> RequestBuilder {
        self.post(base, "namespaces").json(&serde_json::json!({ "name": name, "ordered": ordered }))
    }

    /// `POST /api/v1/ids`
    pub(crate) fn draw(&self, base: &str, namespace: &str, count: u64, form: IdForm) -> RequestBuilder {
        let body = serde_json::json!({ "namespace": namespace, "count": count, "as": form.as_str() });
        self.post(base, "ids").json(&body)
    }

    /// `GET /api/v1/{path}`
    pub(crate) fn get(&self, base: &str, path: &str) -> RequestBuilder {
        self.with_key(self.client.get(format!("{base}/api/v1/{path}")))
    }

    /// `DELETE /api/v1/{path}`
    pub(crate) fn delete(&self, base: &str, path: &str) -> RequestBuilder {
        self.with_key(self.client.delete(format!("{base}/api/v1/{path}")))
    }

    /// `GET /health`
    pub(crate) fn health(&self, base: &str) -> RequestBuilder {
        self.client.get(format!("{base}/health"))
    }

    fn post(&self, base: &str, path: &str) -> RequestBuilder {
        self.with_key(self.client.post(format!("{base}/api/v1/{path}")))
    }

    fn with_key(&self, request: RequestBuilder) -> RequestBuilder {
        match &self.key {
            Some(key) => request.bearer_auth(key),
            None => request,
        }
    }
}

/// An answer, read completely.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    /// The value of `Location`, unchanged.
    pub(crate) location: Option<Bytes>,
    pub(crate) body: Bytes,
}

impl Reply {
    /// Sends a request and reads the answer.
    pub(crate) async fn to(request: RequestBuilder) -> Result<Self, Fault> {
        Self::read(request.send().await).await
    }

    /// Sends a request, and retries for two seconds while it is rate-limited (429). For requests before or after the
    /// load.
    pub(crate) async fn within_limits(request: impl Fn() -> RequestBuilder) -> Result<Self, Fault> {
        for _ in 0..10 {
            match Self::to(request()).await? {
                Self { status: 429, .. } => tokio::time::sleep(Duration::from_millis(200)).await,
                reply => return Ok(reply),
            }
        }
        Self::to(request()).await
    }

    /// Reads an answer completely.
    pub(crate) async fn read(response: reqwest::Result<Response>) -> Result<Self, Fault> {
        let response = response.map_err(no_answer)?;
        let status = response.status().as_u16();
        let location = response.headers().get(LOCATION).map(|value| Bytes::copy_from_slice(value.as_bytes()));
        let body = response.bytes().await.map_err(no_answer)?;
        Ok(Self { status, location, body })
    }

    /// The server's explanation for a failure: the `detail` of a problem, or the beginning of the body.
    pub(crate) fn problem(&self) -> String {
        let problem: Option<serde_json::Value> = serde_json::from_slice(&self.body).ok();
        let field = |name: &str| problem.as_ref().and_then(|problem| problem.get(name)?.as_str().map(str::to_owned));
        match (field("type"), field("detail")) {
            (Some(kind), Some(detail)) => format!("{}: {detail}", kind.rsplit('/').next().unwrap_or_default()),
            _ => String::from_utf8_lossy(&self.body).chars().filter(|c| !c.is_control()).take(120).collect(),
        }
    }

    /// The fault for an answer with a wrong status.
    pub(crate) fn wrong_status(&self, expected: &str) -> Fault {
        let problem = self.problem();
        let problem = if problem.is_empty() { String::new() } else { format!(" ({problem})") };
        Fault::new(Kind::Status(self.status), format!("expected {expected}{problem}"))
    }
}

/// Converts a transport error. The URL is left out, because the caller adds it to the message.
fn no_answer(error: reqwest::Error) -> Fault {
    Fault::new(Kind::NoAnswer, chain(&error.without_url()))
}

/// An error and its sources, without repeating text.
pub(crate) fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    text
}
