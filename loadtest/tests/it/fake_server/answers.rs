//! The fake server's handlers for links and metrics, including its defects.

use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::header::{CONTENT_TYPE, LOCATION};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

use super::{Defect, HandlerState, Memory, take};

pub(super) async fn metrics(State(state): State<HandlerState>) -> String {
    let memory = state.memory();
    let more = |defect| u64::from(state.defect == defect && memory.created + memory.ids > 0);
    let created = memory.created + more(Defect::CountOfLinks);
    let followed = if state.defect == Defect::CountOfRedirects { memory.followed / 2 } else { memory.followed };
    let ids = memory.ids + more(Defect::CountOfIds);
    format!(
        "stint_build_info{{version=\"0\"}} 1\n\
         stint_links_created_total{{outcome=\"created\"}} {created}\n\
         stint_links_created_total{{outcome=\"reused\"}} {}\n\
         stint_redirects_total{{tier=\"l1\",outcome=\"found\"}} {followed}\n\
         stint_ids_issued_total{{namespace=\"loadtest\",source=\"raft\"}} {ids}\n\
         stint_id_headroom_seconds{{namespace=\"links\"}} 600\n",
        memory.reused
    )
}

pub(super) async fn create(State(state): State<HandlerState>, body: Bytes) -> Response {
    if state.defect == Defect::KnowsNoKey {
        return problem(StatusCode::UNAUTHORIZED, "unauthorized");
    }
    if state.defect == Defect::Slow {
        take(Duration::from_millis(60)).await;
    }
    let request: Value = serde_json::from_slice(&body).unwrap();
    let Some(url) = request["url"].as_str() else { return problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-field") };
    let mut memory = state.memory();
    let url = stored(state.defect, url);
    let (status, code) = match request["alias"].as_str() {
        Some(alias) => {
            if is_refused(state.defect, alias, &memory) {
                if state.defect == Defect::AliasLeadsElsewhere {
                    memory.links.insert(alias.to_owned(), url);
                }
                return problem(StatusCode::CONFLICT, "alias-taken");
            }
            memory.links.insert(alias.to_owned(), url.clone());
            memory.created += 1;
            (StatusCode::CREATED, alias.to_owned())
        }
        None => link(&state, &mut memory, &url, request["reuse"] != false),
    };
    let short_url = format!("http://short/{code}");
    let body = json!({ "code": code, "short_url": short_url, "url": url }).to_string();
    (status, [(LOCATION, short_url)], body).into_response()
}

fn is_refused(defect: Defect, alias: &str, memory: &Memory) -> bool {
    match defect {
        Defect::AliasForAll => false,
        Defect::AliasForNone => true,
        _ => memory.links.contains_key(alias),
    }
}

/// The URL as it is stored. Non-ASCII characters are replaced by their numbers. This isn't the real encoding, but
/// different URLs stay different.
fn stored(defect: Defect, url: &str) -> String {
    let mut stored: String =
        url.chars().map(|c| if c.is_ascii() { c.to_string() } else { format!("%{:X}", u32::from(c)) }).collect();
    if defect == Defect::StoredUrl {
        stored.push('/');
    }
    stored
}

/// Returns the existing link to this URL, or creates one.
fn link(state: &HandlerState, memory: &mut Memory, url: &str, reuse: bool) -> (StatusCode, String) {
    if reuse
        && state.defect != Defect::NoReuse
        && let Some(code) = memory.codes.get(url).cloned()
    {
        memory.reused += 1;
        return (StatusCode::OK, code);
    }
    memory.created += 1;
    if state.defect != Defect::CodeTwice || !memory.created.is_multiple_of(10) {
        memory.next_code += 1;
    }
    let code = format!("c{:06}", memory.next_code);
    memory.links.insert(code.clone(), url.to_owned());
    memory.makers.insert(code.clone(), state.number);
    if reuse {
        memory.codes.insert(url.to_owned(), code.clone());
    }
    (StatusCode::CREATED, code)
}

pub(super) async fn bulk(State(state): State<HandlerState>, headers: HeaderMap, body: Bytes) -> String {
    let is_lines = headers[CONTENT_TYPE] == "application/x-ndjson";
    let requests: Vec<Value> = if is_lines {
        body.split(|&byte| byte == b'\n')
            .filter(|line| !line.is_empty())
            .map(|line| serde_json::from_slice(line).unwrap())
            .collect()
    } else {
        serde_json::from_slice(&body).unwrap()
    };
    let mut memory = state.memory();
    let rows = requests.iter().enumerate().map(|(index, request)| {
        let (status, code) = link(&state, &mut memory, request["url"].as_str().unwrap(), true);
        json!({ "index": index, "status": status.as_u16(), "code": code })
    });
    let mut rows: Vec<Value> = rows.collect();
    if state.defect == Defect::BulkRowMissing {
        rows.pop();
    }
    if state.defect == Defect::BulkRefusalAndDuplicate {
        rows[1] = json!({ "index": 1, "status": 503, "problem": {} });
        rows[2]["code"] = rows[0]["code"].clone();
    }
    if is_lines { rows.iter().map(|row| row.to_string() + "\n").collect() } else { json!(rows).to_string() }
}

pub(super) async fn stats(State(state): State<HandlerState>, Path(code): Path<String>) -> String {
    let error = if let Defect::CountOfClicks(error) = state.defect { error } else { 0 };
    json!({ "clicks": state.memory().clicks.get(&code).map_or(0, |clicks| clicks + error) }).to_string()
}

pub(super) async fn reset(State(state): State<HandlerState>, Path(code): Path<String>) -> StatusCode {
    let mut memory = state.memory();
    memory.clicks.remove(&code);
    if memory.links.contains_key(&code) { StatusCode::NO_CONTENT } else { StatusCode::GONE }
}

pub(super) async fn delete(State(state): State<HandlerState>, Path(code): Path<String>) -> StatusCode {
    let mut memory = state.memory();
    memory.clicks_left += memory.clicks.remove(&code).unwrap_or_default();
    memory.links.remove(&code).map_or(StatusCode::NOT_FOUND, |_| StatusCode::NO_CONTENT)
}

pub(super) async fn follow(
    State(state): State<HandlerState>,
    Path(code): Path<String>,
    headers: HeaderMap,
) -> Response {
    match state.defect {
        Defect::SlowRedirects => take(Duration::from_millis(200)).await,
        Defect::MostlySlowRedirects if state.memory().requests % 10 != 9 => take(Duration::from_millis(200)).await,
        Defect::HoldsAHundred => {
            let _alone = state.running.write().await;
            take(Duration::from_millis(10)).await;
        }
        _ => {}
    }
    let mut memory = state.memory();
    memory.requests += 1;
    if memory.down.contains(&state.number) || (state.defect == Defect::RefusesHalf && memory.requests.is_multiple_of(2))
    {
        return problem(StatusCode::SERVICE_UNAVAILABLE, "overloaded");
    }
    let url = memory.links.get(&code).filter(|_| state.defect != Defect::LosesLinks);
    let Some(url) = url.cloned() else { return problem(StatusCode::NOT_FOUND, "link-not-found") };
    if state.defect == Defect::NotFoundAtFirst && memory.codes.remove(&url).is_some() {
        return problem(StatusCode::NOT_FOUND, "link-not-found");
    }
    if state.defect == Defect::KnowsOnlyOthers && memory.makers.get(&code) == Some(&state.number) {
        return problem(StatusCode::NOT_FOUND, "link-not-found");
    }
    memory.followed += 1;
    *memory.clicks.entry(code).or_default() += i64::from(headers["user-agent"].as_bytes().starts_with(b"Mozilla/"));
    let is_wrong = state.defect == Defect::Location && memory.followed.is_multiple_of(10);
    let location = if is_wrong { "https://elsewhere.example/".to_owned() } else { url };
    (StatusCode::FOUND, [(LOCATION, location)]).into_response()
}

pub(super) fn problem(status: StatusCode, kind: &str) -> Response {
    let body = json!({ "type": format!("/docs/problems/{kind}"), "detail": "no", "status": status.as_u16() });
    (status, body.to_string()).into_response()
}
