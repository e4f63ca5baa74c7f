//! Limits on how much memory the bulk requests of slow or greedy clients may occupy, and for how long.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::Method;
use futures_util::future::join;
use futures_util::{StreamExt as _, stream};
use serde_json::json;
use sqlx::Connection as _;
use tokio::time::interval;

use super::{BULK, NDJSON, lines, send};
use crate::support::{TestNode, eventually, in_parallel};

/// How many bulk requests one client may have at a time.
const REQUESTS_PER_CLIENT: usize = 4;
/// How many bytes of rows from one owner's bulk requests may be in memory. With copies, they take four times as much.
const MEMORY: usize = 2 << 20;

/// An endless body with five bytes a second.
fn trickle() -> Body {
    let ticks = interval(Duration::from_millis(200));
    Body::from_stream(stream::unfold(ticks, async |mut ticks| {
        ticks.tick().await;
        Some((Ok::<_, std::io::Error>(" "), ticks))
    }))
}

#[tokio::test]
async fn slow_bulk_requests_do_not_block_other_clients() {
    let node = TestNode::start_with(&[("http.request_timeout", "2s")]).await;
    let (slow, other) = (node.client(), node.client_of("other", &["links:write"]).await);
    let trickling = in_parallel(REQUESTS_PER_CLIENT, 0..REQUESTS_PER_CLIENT, |_| async {
        loop {
            let answer = send(&slow, NDJSON, trickle()).await;
            // Retry on 503: the probing requests below may have taken this request's concurrency slot.
            if answer.status != 503 {
                break answer;
            }
        }
    });
    let meanwhile = async {
        eventually("the slow client has reached its limit", || async { send(&slow, NDJSON, "").await.status == 503 })
            .await;
        assert_eq!(send(&other, NDJSON, "").await.status, 200, "the limit applies to each client separately");
    };
    let (answers, ()) = join(trickling, meanwhile).await;
    for answer in answers {
        answer.problem(408, "body-too-slow");
    }
    assert_eq!(send(&slow, NDJSON, "").await.status, 200, "the client is below its limit again");
}

#[tokio::test]
async fn rows_that_wait_for_the_database_share_their_owners_memory() {
    const ROW: usize = 128 << 10;
    const ROWS: usize = 200;
    let node = TestNode::start().await;
    let client = node.client();
    // After this, the node has enough reserved IDs for all links of the test, so creating them needs no new block.
    client.create(&json!({ "url": "https://example.com/" })).await;
    let database = sqlx::sqlite::SqliteConnectOptions::new().filename(node.dir.path().join("data/stint.db"));
    let mut lock = sqlx::SqliteConnection::connect_with(&database).await.unwrap();
    sqlx::query("BEGIN IMMEDIATE").execute(&mut lock).await.unwrap();

    let row = format!("{{\"url\":\"https://example.com/\",\"reuse\":false{}}}\n", " ".repeat(ROW));
    let (row, sent) = (Bytes::from(row), Arc::new(AtomicUsize::new(0)));
    let body = || {
        let (row, sent) = (row.clone(), Arc::clone(&sent));
        Body::from_stream(stream::iter(0..ROWS).map(move |_| {
            sent.fetch_add(row.len(), Ordering::Relaxed);
            Ok::<_, std::io::Error>(row.clone())
        }))
    };
    let creating = in_parallel(REQUESTS_PER_CLIENT, 0..REQUESTS_PER_CLIENT, |_| send(&client, NDJSON, body()));
    let watching = async {
        let (mut ticks, mut before) = (interval(Duration::from_millis(500)), 0);
        // Writes wait up to five seconds for the database.
        for _ in 0..8 {
            ticks.tick().await;
            let now = sent.load(Ordering::Relaxed);
            // In addition to the rows, there is the data in sockets and buffers.
            assert!(now < MEMORY + (40 << 20), "{now} bytes were received");
            if now > MEMORY / 2 && now == before {
                break;
            }
            before = now;
        }
        assert!(before > MEMORY / 2, "only {before} bytes were received");
        sqlx::query("ROLLBACK").execute(&mut lock).await.unwrap();
    };
    let (answers, ()) = join(creating, watching).await;
    for answer in answers {
        let results = lines(&answer);
        assert_eq!(results.iter().filter(|result| result["status"] == 201).count(), ROWS, "{:?}", results[0]);
    }
}

#[tokio::test]
async fn an_unread_response_counts_as_a_running_bulk_request() {
    const ROWS: usize = 40_000;
    let node = TestNode::start().await;
    let client = node.client();
    // Failed rows have long answers, which don't fit into the buffers between client and server.
    let body = Bytes::from("{}\n".repeat(ROWS));
    let request = || client.request(Method::POST, BULK, &[("content-type", NDJSON)], Body::from(body.clone()));
    let unread = in_parallel(REQUESTS_PER_CLIENT, 0..REQUESTS_PER_CLIENT, |_| client.begin(request())).await;
    assert!(unread.iter().all(|answer| answer.status() == 200));
    send(&client, NDJSON, "").await.problem(503, "overloaded");
    drop(unread);
    eventually("the client is below its limit again", || async { send(&client, NDJSON, "").await.status == 200 }).await;
}
