//! A slow database: queues stay bounded, excess requests are refused early, redirects stay fast, and the node recovers
//! fully.

use std::time::Duration;

use serde_json::json;
use sqlx::{Connection as _, PgConnection, PgPool};
use tokio::time::Instant;

use crate::support::fleet::{Fleet, FleetOptions, create, create_eventually, database_through, followed, ready};
use crate::support::{Client, TcpProxy, eventually, in_parallel};

/// The additional time of each statement.
const SLOW: Duration = Duration::from_millis(200);

/// The error type (problem+json) for a request that doesn't fit into the queue.
const OVERLOADED: &str = "/docs/problems/overloaded";

/// The result of a create.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answered {
    Created,
    RefusedAtOnce,
    GivenUp,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_database_delays_no_cached_redirect_and_its_queue_is_limited() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let line = TcpProxy::to(fleet.primary.port()).await;
    let settings = [
        ("DATABASE_URL", &*database_through(&line)),
        ("STINT_DATABASE__POOL_SIZE", "2"),
        ("STINT_AUTH__ANONYMOUS_CREATE", "true"),
        ("STINT_HTTP__REQUEST_TIMEOUT", "30s"),
        ("STINT_CACHE__L1_TTL", "60s"),
    ];
    let node = fleet.serve(1, &settings).await;
    ready(&node).await;
    let admin = node.admin_client();
    eventually("the node has read the change record", || async {
        admin.get("/metrics").await.text().contains("stint_cache_trusted 1")
    })
    .await;
    let client = node.client();
    let cached = create(&client, "https://example.com/cached").await;
    let client = &client;
    let load = async |client: &Client, creates: usize| {
        let creating = in_parallel(creates, 0..creates, async |n| {
            let body = json!({ "url": format!("https://example.com/{n}"), "reuse": false });
            let answer = client.post("/api/v1/links", &body).await;
            match answer.status.as_u16() {
                201 => Answered::Created,
                503 if answer.header("retry-after").is_empty() => panic!("no Retry-After: {}", answer.text()),
                503 if answer.json()["type"] == OVERLOADED => Answered::RefusedAtOnce,
                503 => Answered::GivenUp,
                _ => panic!("{}", answer.text()),
            }
        });
        let following = async {
            let mut times = Vec::new();
            for _ in 0..200 {
                let since = Instant::now();
                assert_eq!(followed(client, &cached).await, "https://example.com/cached");
                times.push(since.elapsed());
            }
            times.sort_unstable();
            times[times.len() / 2]
        };
        let (answers, median) = tokio::join!(creating, following);
        // A redirect that needed the database would take at least this long.
        assert!(median < SLOW, "redirects were delayed by the slow database: {median:?}");
        [Answered::Created, Answered::RefusedAtOnce].map(|it| answers.iter().filter(|answer| **answer == it).count())
    };
    line.slow_down(SLOW);
    let [created, _] = load(client, 2_000).await;
    assert!(created > 100, "a slow database must still create links: {created}");
    // The database no longer stores anything. The visitors' part of the queue fills up, and requests that don't fit are
    // refused before their deadline.
    line.slow_down(Duration::ZERO);
    let mut lock = PgConnection::connect(&fleet.database_url()).await.unwrap();
    sqlx::raw_sql("BEGIN; LOCK TABLE links IN EXCLUSIVE MODE").execute(&mut lock).await.unwrap();
    let [_, refused] = load(&client.with_key(None), 2_000).await;
    assert!(refused > 100, "requests that don't fit into the queue must be refused immediately: {refused}");
    lock.close().await.unwrap();
    create_eventually(client, &json!({ "url": "https://example.com/after", "reuse": false })).await;
    let all = in_parallel(50, 0..200, async |n| {
        let body = json!({ "url": format!("https://example.com/after/{n}"), "reuse": false });
        client.post("/api/v1/links", &body).await.status.as_u16()
    });
    assert!(all.await.into_iter().all(|status| status == 201), "the node has recovered");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_link_survives_a_failed_read_of_the_domains() {
    /// Finds the reads that have waited for `$1` seconds, and cancels them if `$2` is set.
    const WAITING: &str = "SELECT CASE WHEN $2 THEN pg_cancel_backend(pid) END
        FROM pg_locks JOIN pg_stat_activity USING (pid)
        WHERE relation = 'short_domains'::regclass AND NOT granted AND query_start < now() - $1 * interval '1s'";
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let node = fleet.serve(1, &[("STINT_HTTP__REQUEST_TIMEOUT", "30s")]).await;
    ready(&node).await;
    let mut lock = PgConnection::connect(&fleet.database_url()).await.unwrap();
    sqlx::raw_sql("BEGIN; LOCK TABLE short_domains").execute(&mut lock).await.unwrap();
    let watcher = PgPool::connect(&fleet.database_url()).await.unwrap();
    let find_read = async |seconds: f64, cancels: bool| {
        let find = || sqlx::query(WAITING).bind(seconds).bind(cancels).fetch_all(&watcher);
        eventually("the node reads the domains", || async { !find().await.unwrap().is_empty() }).await;
    };
    // The node's cached list of domains is valid for a second.
    find_read(1.0, false).await;
    let fail_twice = async {
        // Cancel the node's periodic read of the domains, and then the read that the request triggers.
        find_read(1.5, true).await;
        find_read(0.1, true).await;
        find_read(0.1, false).await;
        lock.close().await.unwrap();
    };
    let (client, body) = (node.client(), json!({ "url": "https://example.com/patient" }));
    let (answer, ()) = tokio::join!(client.post("/api/v1/links", &body), fail_twice);
    assert_eq!(answer.status, 201, "{}", answer.text());
}
