//! When one node has acknowledged a change, all nodes follow it: new links immediately, changed ones within a second.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{Instant, interval};

use crate::support::fleet::{Fleet, FleetOptions, create, database_through, followed, ready};
use crate::support::{Client, TcpProxy, eventually, in_parallel};

/// How soon a change must be visible on all nodes.
const SEEN_WITHIN: Duration = Duration::from_secs(1);
/// Additional time for a busy machine, because the test checks that changes arrive, and not the machine's speed.
const BUSY: Duration = Duration::from_secs(4);

/// Follows `code` until it leads to `expected`. Returns how long that took.
async fn wait_until_seen(client: &Client, code: &str, expected: &str) -> Duration {
    let since = Instant::now();
    let mut ticks = interval(Duration::from_millis(10));
    loop {
        ticks.tick().await;
        let leads_to = followed(client, code).await;
        if leads_to.starts_with(expected) {
            return since.elapsed();
        }
        assert!(since.elapsed() < SEEN_WITHIN + BUSY, "`{code}` leads to {leads_to}, not to {expected}");
    }
}

/// Follows `code` on all nodes at once until it leads to `expected`. Returns how long that took.
async fn wait_until_seen_everywhere(fleet: &Fleet, code: &str, expected: &str) -> Duration {
    let clients: Vec<_> = (0..fleet.nodes.len()).map(|node| fleet.client(node)).collect();
    let times = join_all(clients.iter().map(|client| wait_until_seen(client, code, expected))).await;
    times.into_iter().max().unwrap_or_default()
}

/// Checks that changes are visible in time. One or two may be late, because the machine may pause now and then.
fn assert_in_time(mut times: Vec<Duration>) {
    assert!(times.len() >= 10, "too few measurements: {times:?}");
    times.sort_unstable();
    assert!(times[times.len() - 3] < SEEN_WITHIN, "{times:?}");
}

#[tokio::test]
async fn a_link_just_created_is_followed_everywhere_although_the_replicas_are_frozen() {
    let fleet = Fleet::start(FleetOptions::default()).await;
    create(&fleet.client(0), "https://example.com/before").await;
    fleet.replicas[0].execute("SELECT pg_wal_replay_pause()");
    fleet.replicas[1].pause();
    for redis_is_there in [true, false] {
        if !redis_is_there {
            fleet.redis.kill();
        }
        for n in 0..30 {
            let url = format!("https://example.com/{redis_is_there}/{n}");
            let code = create(&fleet.client(n % 3), &url).await;
            for node in 0..3 {
                assert_eq!(followed(&fleet.client(node), &code).await, url, "on node {node}, redis: {redis_is_there}");
            }
        }
    }
    fleet.replicas[1].resume();
}

#[tokio::test]
async fn redirects_stay_fast_while_a_replica_hangs() {
    let fleet = Fleet::start(FleetOptions { nodes: 2, ..FleetOptions::default() }).await;
    // Neither the node's memory nor Redis has the links that another node has created.
    fleet.redis.kill();
    let mut codes = Vec::new();
    for n in 0..24 {
        codes.push(create(&fleet.client(0), &format!("https://example.com/{n}")).await);
    }
    for replica in &fleet.replicas {
        let has_all = || async { replica.execute_on("stint", "SELECT count(*) FROM links") == "24" };
        eventually("the replicas have the links", has_all).await;
    }
    let (client, admin) = (fleet.client(1), fleet.nodes[1].admin_client());
    eventually("the node uses both replicas", || async {
        let metrics = admin.get("/metrics").await;
        let is_read = |line: &&str| line.starts_with("stint_db_replica_in_rotation") && line.ends_with(" 1");
        metrics.text().lines().filter(is_read).count() == 2
    })
    .await;
    let (first, rest) = codes.split_at(4);
    for code in first {
        followed(&client, code).await;
    }
    let by_replicas = admin.sample::<u64>("stint_redirects_total{tier=\"replica\",outcome=\"found\"}").await;
    assert_eq!(by_replicas, Some(4), "the replicas have answered these requests");
    fleet.replicas[1].pause();
    let times = in_parallel(rest.len(), rest, async |code| {
        let since = Instant::now();
        assert!(followed(&client, code).await.starts_with("https://example.com/"));
        since.elapsed()
    })
    .await;
    assert_in_time(times);
    fleet.replicas[1].resume();
}

#[tokio::test]
async fn a_change_is_followed_everywhere_although_the_replicas_still_hold_the_old_target() {
    let fleet = Fleet::start(FleetOptions::default()).await;
    let mut codes = Vec::new();
    for n in 0..10 {
        codes.push(create(&fleet.client(0), &format!("https://example.com/old/{n}")).await);
    }
    for replica in &fleet.replicas {
        let has_all = || async { replica.execute_on("stint", "SELECT count(*) FROM links") == "10" };
        eventually("the replicas have the links", has_all).await;
        replica.execute("SELECT pg_wal_replay_pause()");
    }
    // With Redis, the nodes would not read from the replicas.
    fleet.redis.kill();
    let mut times = Vec::new();
    for code in &codes {
        let changed = json!({ "url": format!("https://example.com/new/{code}") });
        assert_eq!(fleet.client(0).patch(&format!("/api/v1/links/{code}"), &changed).await.status, 200);
        times.push(wait_until_seen_everywhere(&fleet, code, &format!("https://example.com/new/{code}")).await);
    }
    assert_in_time(times);
}

#[tokio::test]
async fn an_alias_that_was_asked_for_before_it_existed_is_followed_everywhere_at_once() {
    let fleet = Fleet::start(FleetOptions::default()).await;
    for redis_is_there in [true, false] {
        if !redis_is_there {
            fleet.redis.kill();
        }
        for alias in
            (0..5).flat_map(|n| [format!("soon{n}{redis_is_there}"), format!("a-longer-name-{n}-{redis_is_there}")])
        {
            for node in 0..3 {
                assert!(followed(&fleet.client(node), &alias).await.starts_with("404"));
            }
            let url = format!("https://example.com/{alias}");
            let body = json!({ "url": url, "alias": alias });
            assert_eq!(fleet.client(1).post("/api/v1/links", &body).await.status, 201);
            for node in 0..3 {
                assert_eq!(followed(&fleet.client(node), &alias).await, url, "on node {node}, redis: {redis_is_there}");
            }
        }
    }
}

#[tokio::test]
async fn changes_and_deletes_are_seen_by_every_node_with_redis_and_without() {
    let fleet = Fleet::start(FleetOptions::default()).await;
    for redis_is_there in [true, false] {
        if !redis_is_there {
            fleet.redis.kill();
        }
        let mut times = Vec::new();
        let code = create(&fleet.client(0), &format!("https://example.com/{redis_is_there}")).await;
        for round in 0..9 {
            wait_until_seen_everywhere(&fleet, &code, "https://example.com/").await;
            let url = format!("https://example.com/{redis_is_there}/{round}");
            let changed = fleet.client(round % 3).patch(&format!("/api/v1/links/{code}"), &json!({ "url": url })).await;
            assert_eq!(changed.status, 200, "{}", changed.text());
            times.push(wait_until_seen_everywhere(&fleet, &code, &url).await);
        }
        assert_eq!(fleet.client(2).delete(&format!("/api/v1/links/{code}")).await.status, 204);
        times.push(wait_until_seen_everywhere(&fleet, &code, "410").await);
        assert_in_time(times);
    }
}

#[tokio::test]
async fn a_link_that_has_just_lost_its_limit_does_not_reveal_its_old_target() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    for (alias, suffix) in [("to-follow", ""), ("to-preview", "+")] {
        client.create(&json!({ "url": "https://example.com/secret", "alias": alias, "max_visits": 1 })).await;
        assert_eq!(followed(&client, alias).await, "https://example.com/secret");
        // Like a change on another node, of which this one hasn't learned yet.
        let change = "SET url = 'https://example.com/public', max_visits = NULL, visits = NULL, version = 2";
        fleet.primary.execute_on("stint", &format!("UPDATE links {change} WHERE alias = '{alias}'"));
        let answer = client.get_with(&format!("/{alias}{suffix}"), &[("accept", "application/json")]).await;
        let target = if suffix.is_empty() { json!(answer.header("location")) } else { answer.json()["url"].clone() };
        assert_eq!(target, "https://example.com/public");
    }
}

#[tokio::test]
async fn a_link_that_another_node_has_just_deleted_is_not_reused() {
    let fleet = Fleet::start(FleetOptions { nodes: 2, replicas: 0, ..FleetOptions::default() }).await;
    for n in 0..20 {
        let url = format!("https://example.com/{n}");
        let code = create(&fleet.client(0), &url).await;
        assert_eq!(create(&fleet.client(0), &url).await, code, "the link is reused");
        assert_eq!(fleet.client(1).delete(&format!("/api/v1/links/{code}")).await.status, 204);
        assert_ne!(create(&fleet.client(0), &url).await, code, "the deleted link is not");
    }
}

#[tokio::test]
async fn after_two_concurrent_changes_every_node_has_the_later_one() {
    let fleet = Fleet::start(FleetOptions { replicas: 1, ..FleetOptions::default() }).await;
    let code = create(&fleet.client(0), "https://example.com/").await;
    let path = format!("/api/v1/links/{code}");
    let mut times = Vec::new();
    for round in 0..10 {
        let change = async |node: usize| {
            let body = json!({ "url": format!("https://example.com/{round}/{node}") });
            fleet.client(node).patch(&path, &body).await.json()
        };
        let (one, two) = tokio::join!(change(0), change(1));
        let later = if one["version"].as_i64() > two["version"].as_i64() { &one } else { &two };
        assert_ne!(one["version"], two["version"]);
        let url = later["url"].as_str().expect("a URL");
        times.push(wait_until_seen_everywhere(&fleet, &code, url).await);
        // No node returns to an earlier state.
        let since = Instant::now();
        while since.elapsed() < SEEN_WITHIN / 5 {
            for node in 0..3 {
                assert_eq!(followed(&fleet.client(node), &code).await, url, "node {node}");
            }
        }
    }
    assert_in_time(times);
}

#[tokio::test]
async fn a_node_that_was_cut_off_from_redis_during_a_change_does_not_bring_the_old_target_back() {
    let mut fleet = Fleet::without_nodes(FleetOptions { nodes: 2, ..FleetOptions::default() }).await;
    let line = TcpProxy::to(fleet.redis.port()).await;
    let through = format!("redis://127.0.0.1:{}", line.port());
    for (number, settings) in [(1, vec![("REDIS_URL", through.as_str())]), (2, Vec::new())] {
        let node = fleet.serve(number, &settings).await;
        ready(&node).await;
        fleet.nodes.push(node);
    }
    let code = create(&fleet.client(0), "https://example.com/old").await;
    wait_until_seen_everywhere(&fleet, &code, "https://example.com/old").await;
    for node in [0, 1] {
        line.cut();
        let url = format!("https://example.com/changed-on-{node}");
        let changed = fleet.client(node).patch(&format!("/api/v1/links/{code}"), &json!({ "url": url })).await;
        assert_eq!(changed.status, 200, "{}", changed.text());
        wait_until_seen_everywhere(&fleet, &code, &url).await;
        line.restore();
        let since = Instant::now();
        while since.elapsed() < 3 * SEEN_WITHIN {
            for node in 0..2 {
                assert_eq!(followed(&fleet.client(node), &code).await, url, "node {node}");
            }
            // A node that starts now has only the data of Redis and the database.
        }
        let fresh = fleet.serve(3, &[]).await;
        ready(&fresh).await;
        assert_eq!(followed(&fresh.client(), &code).await, url);
    }
}

#[tokio::test]
async fn without_the_primary_an_unknown_code_gets_503_instead_of_404() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let line = TcpProxy::to(fleet.primary.port()).await;
    let (cut_off, other) =
        (fleet.serve(1, &[("DATABASE_URL", &database_through(&line))]).await, fleet.serve(2, &[]).await);
    ready(&cut_off).await;
    ready(&other).await;
    let client = cut_off.client();
    let cached = create(&client, "https://example.com/cached").await;
    line.cut();
    fleet.redis.kill();
    let unknown = create(&other.client(), "https://example.com/unknown").await;
    let failed = client.get(&format!("/{unknown}")).await;
    failed.problem(503, "unavailable");
    // A browser's prefetch is refused before the link is looked up. Otherwise, prefetches could probe for codes without
    // counting against the rate limit for guesses.
    client.get_with(&format!("/{unknown}"), &[("sec-purpose", "prefetch")]).await.problem(403, "prefetch-refused");
    assert_eq!(followed(&client, &cached).await, "https://example.com/cached");
    let refused = client.post("/api/v1/links", &json!({ "url": "https://example.com/new" })).await;
    refused.problem(503, "unavailable");
    assert_eq!(refused.header("retry-after"), "1");
    let rows = client
        .post("/api/v1/links/bulk", &json!([{ "url": "https://example.com/a" }, { "url": "https://example.com/b" }]))
        .await;
    assert_eq!((rows.status.as_u16(), &rows.json()[0]["status"]), (200, &json!(503)), "{}", rows.text());
    fleet.allocators.wait_for_log("serve-1", &[failed.header("x-request-id"), "unavailable"]).await;
    line.restore();
    wait_until_seen(&client, &unknown, "https://example.com/unknown").await;
}
