//! The fake server's namespaces, patterns and IDs, over HTTP and on the Redis port.

use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::answers::problem;
use super::{Defect, HandlerState, Memory, take};

pub(super) async fn namespace(State(state): State<HandlerState>, Path(name): Path<String>) -> Response {
    match state.memory().namespaces.get(&name) {
        _ if state.defect == Defect::KnowsNoKey => problem(StatusCode::UNAUTHORIZED, "unauthorized"),
        Some(settings) => Json(settings).into_response(),
        None => problem(StatusCode::NOT_FOUND, "namespace-not-found"),
    }
}

pub(super) async fn patterns(State(state): State<HandlerState>) -> Json<Value> {
    let patterns: Vec<_> = state.memory().patterns.keys().map(|it| json!({ "pattern": format!("{it}*") })).collect();
    Json(json!({ "patterns": patterns }))
}

/// Like Stint, this ignores patterns, and refuses a namespace that exists with other settings.
pub(super) async fn create_namespace(State(state): State<HandlerState>, Json(request): Json<Value>) -> Response {
    if request["name"] == "snowflake" {
        return problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-field");
    }
    let wanted = json!({ "ordered": request["ordered"] == true });
    let mut memory = state.memory();
    let settings = memory.namespaces.entry(request["name"].as_str().unwrap().to_owned()).or_insert(wanted.clone());
    if *settings == wanted { StatusCode::CREATED.into_response() } else { problem(StatusCode::CONFLICT, "exists") }
}

/// The settings of a namespace, which a pattern creates if it is missing.
fn settings(memory: &mut Memory, name: &str) -> Option<Value> {
    if let Some((prefix, settings)) = memory.patterns.iter().find(|(prefix, _)| name.starts_with(*prefix)) {
        let mut settings = settings.clone();
        settings["pattern"] = format!("{prefix}*").into();
        memory.namespaces.entry(name.to_owned()).or_insert(settings);
    }
    if name == "snowflake" { Some(json!({})) } else { memory.namespaces.get(name).cloned() }
}

/// The first of `count` new counters, or `None` if the request is refused.
fn counters(defect: Defect, memory: &mut Memory, count: u64) -> Option<u64> {
    memory.requests += 1;
    // In pairs, so that two ports that take turns both get refusals.
    if defect == Defect::RefusesHalf && memory.requests % 4 >= 2 {
        return None;
    }
    if defect == Defect::IdTwice && memory.requests.is_multiple_of(10) {
        memory.next_id -= 1;
    }
    memory.next_id += count;
    memory.ids += count;
    Some(if defect == Defect::FallingIds { (1 << 40) - memory.next_id } else { (1 << 30) + memory.next_id - count })
}

pub(super) async fn draw(State(state): State<HandlerState>, Json(request): Json<Value>) -> Response {
    let (count, form) = (request["count"].as_u64().unwrap(), request["as"].as_str().unwrap());
    let mut memory = state.memory();
    let Some(settings) = settings(&mut memory, request["namespace"].as_str().unwrap()) else {
        return problem(StatusCode::NOT_FOUND, "namespace-not-found");
    };
    if form == "ranges" && settings["ordered"] == true {
        return problem(StatusCode::CONFLICT, "ids-not-reservable");
    }
    let Some(first) = counters(state.defect, &mut memory, count) else {
        return problem(StatusCode::SERVICE_UNAVAILABLE, "overloaded");
    };
    let (step, remainder) = (settings["stride"].as_u64().unwrap_or(1), settings["remainder"].as_u64().unwrap_or(0));
    let mut ids: Vec<u64> = (first..first + count).map(|counter| counter * step + remainder).collect();
    if settings["kind"] == "scrambled" {
        ids.reverse();
    }
    if state.defect == Defect::IdTwiceInAnswer && count > 1 {
        ids[1] = ids[0];
    }
    let range = |id: &u64| json!({ "start": id, "end": id + step, "step": step });
    let answer = match form {
        "number" => json!({ "ids": ids }),
        "string" => json!({ "ids": ids.iter().map(u64::to_string).collect::<Vec<_>>() }),
        "base62" => json!({ "ids": ids.into_iter().map(stint_idgen::base62::shortest).collect::<Vec<_>>() }),
        _ => json!({ "ranges": ids.iter().map(range).collect::<Vec<_>>() }),
    };
    if state.defect == Defect::SlowBody {
        let late = async move {
            take(Duration::from_millis(500)).await;
            Ok::<_, !>(answer.to_string())
        };
        return Body::from_stream(stream::once(late)).into_response();
    }
    Json(answer).into_response()
}

/// Serves until this future is dropped.
pub(super) async fn serve_redis(listener: TcpListener, state: HandlerState) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        connections.spawn(answer_commands(stream, state.clone()));
    }
}

async fn answer_commands(stream: TcpStream, state: HandlerState) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let (reader, mut writer) = stream.into_split();
    let mut lines = BufReader::new(reader).lines();
    let mut is_signed_in = false;
    loop {
        let length: usize = lines.next_line().await.ok()??[1..].parse().ok()?;
        let mut words = Vec::new();
        for _ in 0..length {
            lines.next_line().await.ok()?;
            words.push(lines.next_line().await.ok()??);
        }
        is_signed_in |= words == ["AUTH", "key"];
        let answer = match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["AUTH", "key"] | ["CLIENT", ..] => "+OK".to_owned(),
            ["AUTH", ..] => "-WRONGPASS unknown key".to_owned(),
            _ if !is_signed_in => "-NOAUTH send a key".to_owned(),
            ["EXISTS", name] => format!(":{}", u8::from(settings(&mut state.memory(), name).is_some())),
            ["INCR", _] => increment(&state, 1),
            ["INCRBY", _, count] => increment(&state, count.parse().ok()?),
            _ => "-ERR unknown command".to_owned(),
        };
        writer.write_all(format!("{answer}\r\n").as_bytes()).await.ok()?;
    }
}

fn increment(state: &HandlerState, count: u64) -> String {
    if state.defect == Defect::GarbledIncrement {
        return ":12x4".to_owned();
    }
    let behind = if state.defect == Defect::RedisPortIsBehind { 1 << 30 } else { 0 };
    let first = counters(state.defect, &mut state.memory(), count);
    first.map_or("-LOADING overloaded: no".to_owned(), |first| format!(":{}", first + count - 1 - behind))
}
