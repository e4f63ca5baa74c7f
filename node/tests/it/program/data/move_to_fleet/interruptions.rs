//! A move that is killed continues, and nobody uses the fleet before it has finished.

use std::process::Stdio;

use serde_json::json;
use sqlx::{Connection as _, PgConnection};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Child;

use crate::support::fleet::{ready, reports};
use crate::support::growing::Site;
use crate::support::{DEADLINE, draw, last_line, run};

impl Site {
    /// Starts a move, and returns when it has printed this text.
    pub(super) async fn move_until(&self, text: &str) -> Child {
        let mut child = self.mover(&[]).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
        let read = async { while !lines.next_line().await.unwrap().expect("it gets that far").contains(text) {} };
        tokio::time::timeout(DEADLINE, read).await.unwrap();
        child
    }

    /// Makes every move wait before its last table, until the connection is closed.
    pub(super) async fn hold_back(&self) -> PgConnection {
        assert!(run(&["migrate"], &[("DATABASE_URL", &self.database)]).await.status.success());
        let mut connection = PgConnection::connect(&self.database).await.unwrap();
        sqlx::raw_sql("BEGIN; LOCK audit_outcomes IN SHARE MODE").execute(&mut connection).await.unwrap();
        connection
    }
}

#[tokio::test]
async fn a_move_that_is_killed_again_and_again_finishes_and_early_nodes_wait_for_it() {
    let site = Site::with_allocators(1).await;
    let issued = site.fill().await;
    let obstacle = site.hold_back().await;
    for step in ["reading", "marked", "moved the namespaces", "compared links"] {
        site.move_until(step).await.kill().await.unwrap();
    }
    let mut waiting = site.move_until("compared audit_events").await;
    assert!(last_line(&site.mover(&[]).output().await.unwrap(), 1).contains("in use by another process"));
    waiting.kill().await.unwrap();

    let node = site.serve(&[]).await;
    reports(&node, "`stint move` has not finished").await;
    assert_eq!(node.client().get("/kept").await.status, 503);
    assert_eq!(node.client().try_create(&json!({ "url": "https://example.com/early" })).await.status, 503);
    obstacle.close().await.unwrap();

    let before = site.in_postgres("UPDATE links SET created_at = created_at + 1 RETURNING 1");
    assert_eq!(before, "1", "the link was copied by an earlier run");
    assert!(last_line(&site.mover(&[]).output().await.unwrap(), 1).contains("the table links in Postgres differs"));
    site.in_postgres("UPDATE links SET created_at = created_at - 1");
    site.moved(&[]).await;

    ready(&node).await;
    assert_eq!(node.client().location("kept").await, "https://example.com/kept");
    let orders = node.client().get("/api/v1/namespaces/orders").await.json();
    assert_eq!((&orders["quota"], &orders["granted"]), (&json!(5_000), &json!(5_000 / 128)), "{orders}");
    assert!(draw(&node.client(), 1).await[0] > issued);
    let names = std::fs::read_dir(site.home()).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(names.filter(|name| name.to_string_lossy().starts_with("stint-move-")).count(), 0, "copies are left");
}

#[tokio::test]
async fn a_paused_namespace_is_still_paused_after_a_move() {
    let site = Site::with_allocators(1).await;
    let dev = crate::support::Program::start(&site.data).await;
    dev.client().post("/api/v1/namespaces", &json!({ "name": "pins", "max": 9_999 })).await;
    dev.terminate().await;
    crate::support::Program::start_with_flags(&site.data, &["--repair-ids"], &[]).await.terminate().await;
    site.moved(&[]).await;
    let node = site.serve(&[]).await;
    ready(&node).await;
    node.client().post("/api/v1/ids", &json!({ "namespace": "pins" })).await.problem(409, "namespace-paused");
}
