//! Periodic and scrambled namespaces, and patterns: over HTTP, the Redis protocol and the commands.

mod commands;
mod compact;
mod page;
mod patterns;
mod periodic;
mod restores;
mod retirement;
mod scrambled;
mod seeds;

use std::fs;
use std::process::Output;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{Client, Cluster, Program, RespClient, Response, faketime, free_address, run_client, shell};

const NAMESPACES: &str = "/api/v1/namespaces";
const PATTERNS: &str = "/api/v1/patterns";

/// One allocator and two nodes. The first node has a port for the Redis protocol.
struct TwoNodes {
    cluster: Cluster,
    nodes: [Program; 2],
    resp: String,
}

/// `stint dev` with a frozen wall clock that the test sets.
struct Dev {
    home: TempDir,
    program: Program,
}

impl TwoNodes {
    async fn start() -> Self {
        let (cluster, resp) = (Cluster::of(1).start_all().await, free_address());
        let first = cluster.serve(1, &[("STINT_RESP__LISTEN", resp.as_str())]).await;
        let second = cluster.serve(2, &[]).await;
        Self { cluster, nodes: [first, second], resp }
    }

    fn clients(&self) -> [Client; 2] {
        self.nodes.each_ref().map(Program::client)
    }

    async fn redis(&self) -> RespClient {
        RespClient::signed_in(&self.resp, &self.nodes[0].key).await.unwrap()
    }
}

impl Dev {
    /// Starts at a time in UTC, such as `2026-12-29 12:00:00`.
    async fn start_at(time: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("clock"), time).unwrap();
        Self::start_in(home, &[]).await
    }

    async fn start_in(home: TempDir, flags: &[&str]) -> Self {
        let clock = home.path().join("clock");
        let environment = faketime::from_file(&clock);
        let program = Program::start_with_flags(&home.path().join("data"), flags, &environment).await;
        Self { home, program }
    }

    fn set_clock(&self, time: &str) {
        let new = self.home.path().join("clock.new");
        fs::write(&new, time).unwrap();
        fs::rename(new, self.home.path().join("clock")).unwrap();
    }

    /// Restarts with the clock at `time`, because a running program doesn't follow a clock that jumps ahead.
    async fn restart_at(self, time: &str) -> Self {
        self.set_clock(time);
        self.restart(":", &[]).await
    }

    /// Stops the program, runs the commands in its home, and starts it again.
    async fn restart(self, commands: &str, flags: &[&str]) -> Self {
        assert_eq!(self.program.terminate().await, Some(0));
        shell(commands, self.home.path(), &[]).await;
        Self::start_in(self.home, flags).await
    }

    /// Runs commands of the documentation against this node, and returns their output.
    async fn shell(&self, commands: &str) -> String {
        let environment = [("STINT_SERVER", self.program.base.as_str()), ("STINT_KEY", self.program.key.as_str())];
        String::from_utf8(shell(commands, self.home.path(), &environment).await.stdout).unwrap()
    }
}

fn parcels(period: &str, digits: u8) -> Value {
    json!({ "name": "parcels", "kind": "periodic", "period": period, "digits": digits })
}

fn bookings(digits: u8) -> Value {
    json!({ "name": "bookings", "kind": "scrambled", "digits": digits })
}

/// The same object with another value in one field.
fn with(mut object: Value, field: &str, value: Value) -> Value {
    object[field] = value;
    object
}

async fn create(client: &Client, path: &str, settings: &Value) -> Value {
    let created = client.post(path, settings).await;
    assert_eq!(created.status, 201, "{settings}: {created:?}");
    created.json()
}

async fn ask(client: &Client, namespace: &str, count: u64) -> Response {
    client.post("/api/v1/ids", &json!({ "namespace": namespace, "count": count })).await
}

async fn draw(client: &Client, namespace: &str, count: u64) -> Vec<u64> {
    let answer = ask(client, namespace, count).await;
    assert_eq!(answer.status, 200, "{namespace}: {answer:?}");
    serde_json::from_value(answer.json()["ids"].take()).unwrap()
}

/// One ID from the route `/next`.
async fn next(client: &Client, namespace: &str) -> u64 {
    let path = format!("{NAMESPACES}/{namespace}/next");
    let answer = client.send(client.request(axum::http::Method::POST, &path, &[], axum::body::Body::empty())).await;
    answer.text().parse().unwrap_or_else(|_| panic!("{answer:?}"))
}

#[track_caller]
fn assert_invalid(answer: &Response, field: &str) {
    let detail = answer.problem(422, "invalid-field");
    assert_eq!(answer.json()["field"], field, "{detail}");
}

async fn stint(node: &Program, line: &str) -> Output {
    run_client(node, &line.split(' ').collect::<Vec<_>>()).await
}

async fn printed(node: &Program, line: &str) -> String {
    let output = stint(node, line).await;
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}
