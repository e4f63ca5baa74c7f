//! A service that calls the HTTP API itself, on both routes for IDs and in each format. It also creates links.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use anyhow::Context as _;
use async_trait::async_trait;
use axum::body::Body;
use fastrand::Rng;
use http::Method;
use serde_json::{Value, json};
use stint_testbed::http::Response;
use tokio::time::timeout;

use super::{ADMIN_KEY, ANSWER_TIMEOUT, Caller, Outcome, Request, Server, Target};
use crate::schedule::catalog::LINKS;
use crate::schedule::history::{Answer, Proof};

const WITNESS: &str = "stint-witness";

#[derive(Clone, Copy, Debug)]
pub(super) enum Key {
    Admin,
    Service,
}

#[derive(Debug)]
pub(super) struct HttpCaller {
    key: Key,
    /// The header of the last answer that had one. `None` if the caller ignores tokens.
    tokens: Option<String>,
}

impl HttpCaller {
    pub(super) const fn without_tokens() -> Self {
        Self { key: Key::Admin, tokens: None }
    }

    pub(super) const fn with_tokens(key: Key) -> Self {
        Self { key, tokens: Some(String::new()) }
    }

    /// Keeps the tokens of an answer with IDs, and returns what became of those that were sent.
    fn keep_tokens(&mut self, response: &Response) -> Proof {
        let Some(sent) = &mut self.tokens else { return Proof::None };
        let returned = response.header(WITNESS);
        if returned.is_empty() {
            return Proof::Sent;
        }
        returned.clone_into(sent);
        // The node's own token is the only one in the answer, unless it returns others unchecked.
        if returned.contains(',') { Proof::Sent } else { Proof::Checked }
    }
}

#[async_trait]
impl Caller for HttpCaller {
    fn uses(&self, target: &Target) -> bool {
        target.name != LINKS || self.tokens.is_none()
    }

    async fn call(&mut self, request: Request<'_>, random: &mut Rng) -> anyhow::Result<Outcome> {
        let Request { server, target, count, instructions } = request;
        let name = &target.name;
        let (path, body) = if name == LINKS {
            ("/api/v1/links".to_owned(), Some(json!({ "url": format!("https://example.com/{}", random.u64(..)) })))
        } else if count == 1 && random.bool() {
            (format!("/api/v1/namespaces/{name}/next"), None)
        } else {
            let format = if !target.is_ordered && random.bool() { "ranges" } else { "number" };
            ("/api/v1/ids".to_owned(), Some(json!({ "namespace": name, "count": count, "as": format })))
        };
        let key = match self.key {
            Key::Admin => ADMIN_KEY,
            Key::Service => &instructions.service_key,
        };
        let sent = if self.tokens.is_some() { Proof::Sent } else { Proof::None };
        let headers = [("x-api-key", key), (WITNESS, self.tokens.as_deref().unwrap_or_default())];
        Ok(match send(server, Method::POST, &path, &headers, body).await {
            Ok(response) => {
                let ids = ids_in(&response.json()).with_context(|| format!("no IDs in {response:?}"))?;
                request.outcome(self.keep_tokens(&response), Answer::Ids(ids))
            }
            Err(answer) => request.outcome(sent, answer),
        })
    }
}

/// Sends a request. Returns its answer if that is a success.
pub(super) async fn send(
    server: &Server,
    method: Method,
    path: &str,
    headers: &[(&str, &str)],
    body: Option<Value>,
) -> Result<Response, Answer> {
    let headers = [headers, &[("content-type", "application/json")]].concat();
    let body = body.map_or_else(Body::empty, |body| Body::from(body.to_string()));
    let sending = server.http.try_send(server.http.request(method, path, &headers, body));
    let Ok(Some(response)) = timeout(ANSWER_TIMEOUT, sending).await else {
        return Err(Answer::Failed("no answer".to_owned()));
    };
    if response.status.is_success() {
        return Ok(response);
    }
    let problem = response.json();
    if response.status.is_client_error() {
        Err(Answer::Refused(problem["type"].to_string()))
    } else {
        Err(Answer::Failed(problem["detail"].to_string()))
    }
}

fn ids_in(body: &Value) -> Option<Vec<u64>> {
    if let Some(id) = body.as_u64() {
        return Some(vec![id]);
    }
    if let Some(code) = body["code"].as_str() {
        let mut hasher = DefaultHasher::new();
        code.hash(&mut hasher);
        return Some(vec![hasher.finish()]);
    }
    if let Some(ids) = body["ids"].as_array() {
        return ids.iter().map(Value::as_u64).collect();
    }
    let mut ids = Vec::new();
    for range in body["ranges"].as_array()? {
        let step = usize::try_from(range["step"].as_u64().unwrap_or(1)).ok()?;
        ids.extend((range["start"].as_u64()?..range["end"].as_u64()?).step_by(step));
    }
    Some(ids)
}
