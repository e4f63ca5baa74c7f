//! Redis fails, recovers, loses its data, or returns with old data. Clients don't notice, and no link key is repeated.

use std::collections::HashSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use crate::support::fleet::{Fleet, FleetOptions, create, create_eventually, followed, ready};
use crate::support::{Program, Redis, eventually, in_parallel};

/// The 99th percentile, in ms.
fn p99(times: &mut [Duration]) -> u128 {
    times.sort_unstable();
    times[times.len() * 99 / 100].as_millis()
}

#[tokio::test]
async fn nobody_sees_an_error_when_redis_is_killed() {
    let fleet = Fleet::start(FleetOptions { replicas: 1, ..FleetOptions::default() }).await;
    let mut codes = Vec::new();
    for n in 0..100 {
        let url = format!("https://example.com/{n}");
        codes.push((create(&fleet.client(n % 3), &url).await, url));
    }
    for redis_is_there in [true, false] {
        if !redis_is_there {
            fleet.redis.kill();
        }
        let mut times = in_parallel(8, 0..600, async |n| {
            let ((code, url), client) = (&codes[n % 100], fleet.client(n % 3));
            let since = Instant::now();
            if n % 20 == 0 {
                create(&client, &format!("https://example.com/new/{redis_is_there}/{n}")).await;
            } else {
                assert_eq!(followed(&client, code).await, *url);
            }
            since.elapsed()
        })
        .await;
        println!("redis there: {redis_is_there}: p99 {} ms", p99(&mut times));
    }
}

/// Waits until a node trusts the values in Redis.
async fn trusts_redis(node: &Program) {
    let admin = node.admin_client();
    let trusts = || async { admin.sample::<u64>("stint_cache_trusted").await == Some(1) };
    eventually("the node trusts Redis", trusts).await;
}

#[tokio::test]
async fn changes_made_during_a_long_redis_outage_are_still_followed_after_it() {
    let fleet = Fleet::start(FleetOptions { replicas: 0, nodes: 1, ..FleetOptions::default() }).await;
    let client = fleet.client(0);
    trusts_redis(&fleet.nodes[0]).await;
    // One node reads each link from Redis once, and then remembers it.
    let mut codes = Vec::new();
    for n in 0..10 {
        codes.push(create(&client, &format!("https://example.com/old/{n}")).await);
    }
    let is_cached = || async { fleet.redis.ask(&["DBSIZE"]).parse::<usize>().is_ok_and(|size| size > codes.len()) };
    eventually("the links are in Redis", is_cached).await;
    let dump = fleet.redis.keep_dump();
    fleet.redis.kill();

    let (edited, deleted) = codes.split_at(5);
    for code in edited {
        let changed = json!({ "url": "https://example.com/new" });
        assert_eq!(client.patch(&format!("/api/v1/links/{code}"), &changed).await.status, 200);
    }
    for code in deleted {
        assert_eq!(client.delete(&format!("/api/v1/links/{code}")).await.status, 204);
    }
    // Simulates two hours without changes. Then a new node cleans up the table.
    fleet.primary.execute_on("stint", "UPDATE changes SET at = at - interval '2 hours'");
    let during = fleet.serve(2, &[]).await;
    let is_cleaned_up = || async { fleet.primary.execute_on("stint", "SELECT count(*) < 2 FROM changes") == "t" };
    eventually("old changes are deleted", is_cleaned_up).await;

    fleet.redis.restore(&dump);
    let after = fleet.serve(3, &[]).await;
    for (n, node) in [&after, &during].into_iter().enumerate() {
        ready(node).await;
        trusts_redis(node).await;
        for code in edited.iter().skip(n).step_by(2) {
            assert_eq!(followed(&node.client(), code).await, "https://example.com/new");
        }
        for code in deleted.iter().skip(n).step_by(2) {
            assert!(followed(&node.client(), code).await.starts_with("410"));
        }
    }
}

/// How often a node has corrected the count in Redis.
const REPAIRS: &str = "stint_id_source_repairs_total{source=\"redis\"}";

/// Creates links through all nodes while `harm` is repeatedly done to Redis. No key may be issued twice, and every
/// create must eventually succeed.
async fn no_key_is_repeated_while(harm: impl Fn(&Redis) + Send + Sync + 'static) {
    let fleet = Fleet::without_nodes(FleetOptions { source: "redis", replicas: 0, ..FleetOptions::default() }).await;
    let nodes = fleet.serve_small_blocks(&[("STINT_IDS__SOURCE", "redis")]).await;
    let clients: Vec<_> = nodes.iter().map(Program::client).collect();
    let (redis, harm) = (Arc::new(fleet.redis), Arc::new(harm));
    let mut seen = HashSet::new();
    for round in 0..5 {
        let body = |n| json!({ "url": format!("https://example.com/{round}/{n}"), "reuse": false });
        let (created, harmed) = (AtomicUsize::new(0), AtomicUsize::new(usize::MAX));
        // Continues until as many links were created after the harm as before it.
        let creating = in_parallel(12, 0..12, async |worker| {
            let mut codes = Vec::new();
            for n in (worker..).step_by(12) {
                if created.load(Ordering::Relaxed) > harmed.load(Ordering::Relaxed).saturating_add(60) {
                    break;
                }
                codes.push(create_eventually(&clients[n % 3], &body(n)).await);
                created.fetch_add(1, Ordering::Relaxed);
            }
            codes
        });
        let harming = async {
            eventually("some creates", || async { created.load(Ordering::Relaxed) > 60 }).await;
            let (redis, harm) = (Arc::clone(&redis), Arc::clone(&harm));
            tokio::task::spawn_blocking(move || harm(&redis)).await.expect("it doesn't panic");
            harmed.store(created.load(Ordering::Relaxed), Ordering::Relaxed);
        };
        let (codes, ()) = tokio::join!(creating, harming);
        for code in codes.into_iter().flatten() {
            assert!(seen.insert(code.clone()), "{code} was issued twice");
        }
    }
    let kept = fleet.primary.execute_on("stint", "SELECT count(*) FROM links");
    assert_eq!(kept, seen.len().to_string());
    let mut repairs = 0;
    for node in &nodes {
        repairs += node.admin_client().sample::<u64>(REPAIRS).await.expect("the metric exists from the start");
    }
    assert!(repairs > 0, "no node noticed the loss: only the table's primary key has prevented repeated link keys");
}

#[tokio::test]
async fn no_key_is_repeated_when_redis_forgets_everything() {
    no_key_is_repeated_while(Redis::flush).await;
}

#[tokio::test]
async fn no_key_is_repeated_when_an_old_dump_of_redis_is_put_back() {
    let dump = OnceLock::<Vec<u8>>::new();
    no_key_is_repeated_while(move |redis| match dump.get() {
        Some(old) => redis.restore(old),
        None => dump.set(redis.keep_dump()).expect("it is empty"),
    })
    .await;
}

#[tokio::test]
async fn no_key_is_repeated_when_redis_starts_again_without_its_data() {
    no_key_is_repeated_while(|redis| {
        redis.kill();
        redis.launch();
    })
    .await;
}
