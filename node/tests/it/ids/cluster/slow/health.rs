//! Health checks while allocators fail: they answer immediately, put no load on the allocators, and keep nodes in
//! service that still have reserved IDs.

use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, interval, timeout};

use crate::support::{Cluster, DEADLINE, Program, Response, create_orders, draw, eventually, in_parallel};

/// An answer from memory takes a millisecond. A node that asked the allocators would try for 1.5 s.
const AT_ONCE: Duration = Duration::from_millis(1400);

/// Kills every allocator and waits until a node has noticed it. Returns the node's answer about its readiness.
async fn without_allocators(cluster: &mut Cluster, node: &Program) -> Response {
    for node_id in 1..=3 {
        cluster.take(node_id).kill().await;
    }
    let admin = node.admin_client();
    eventually("the node reports that the allocators are down", || async {
        admin.get("/readyz").await.text().contains("allocator: ")
    })
    .await;
    admin.get("/readyz").await
}

#[tokio::test]
async fn health_is_answered_at_once_while_the_allocators_are_down() {
    let mut cluster = Cluster::start_three().await;
    let (used, unused) = (cluster.serve(1, &[]).await, cluster.serve(2, &[]).await);
    create_orders(&used.client()).await;
    draw(&used.client(), 10).await;
    for node_id in 1..=3 {
        cluster.take(node_id).kill().await;
    }
    // If any of these paths asked the allocators, the rounds would take at least a minute.
    let rounds = async {
        let mut ticks = interval(Duration::from_millis(100));
        for _ in 0..40 {
            for node in [&used, &unused] {
                node.admin_client().get("/readyz").await;
                node.admin_client().get("/metrics").await;
                node.client().with_key(None).get("/health").await;
            }
            ticks.tick().await;
        }
    };
    timeout(DEADLINE, rounds).await.expect("the answers come from memory");
    let ready = used.admin_client().get("/readyz").await;
    assert!(ready.status == 200 && ready.text().contains("continuing with reserved IDs"), "{ready:?}");
    let ready = unused.admin_client().get("/readyz").await;
    assert!(ready.status == 503 && ready.text().contains("no IDs are reserved yet"), "{ready:?}");
    // A node that starts now must first reach an allocator.
    let late = cluster.serve(3, &[]).await;
    assert_eq!(late.admin_client().get("/readyz").await.status, 503);
}

#[tokio::test]
async fn a_namespace_at_its_quota_does_not_take_a_node_out_of_service() {
    let mut cluster = Cluster::start_three().await;
    let blocks = [("STINT_IDS__MIN_BLOCK", "10"), ("STINT_IDS__MAX_BLOCK", "10")];
    let (both, exhausted) = (cluster.serve(1, &blocks).await, cluster.serve(2, &blocks).await);
    create_orders(&both.client()).await;
    draw(&both.client(), 1).await;
    for (node, name) in [(&both, "one"), (&exhausted, "a"), (&exhausted, "b")] {
        node.client().post("/api/v1/namespaces", &json!({ "name": name, "quota": 1 })).await;
        let drawn = node.client().post("/api/v1/ids", &json!({ "namespace": name, "count": 1 })).await;
        assert_eq!(drawn.status, 200, "{drawn:?}");
    }
    let ready = without_allocators(&mut cluster, &both).await;
    assert_eq!(ready.status, 200, "the node has reserved IDs of `orders`: {ready:?}");
    let admin = exhausted.admin_client();
    eventually("the other node reports it too", || async { admin.get("/readyz").await.text().contains("allocator: ") })
        .await;
    let ready = admin.get("/readyz").await;
    assert_eq!(ready.status, 200, "its namespaces are at their quotas, so it needs no allocator: {ready:?}");
    // But a node isn't ready if it runs out of IDs in a namespace that the allocators could refill.
    let one = json!({ "namespace": "orders", "count": 1 });
    eventually("the reserved IDs are used up", || async {
        both.client().post("/api/v1/ids", &one).await.status == 503
    })
    .await;
    let ready = both.admin_client().get("/readyz").await;
    assert!(ready.status == 503 && ready.text().contains("no reserved IDs of `orders` are left"), "{ready:?}");
}

#[tokio::test]
async fn only_one_caller_at_a_time_waits_for_unavailable_ids() {
    const CALLERS: usize = 20;
    let mut cluster = Cluster::start_three().await;
    let blocks = [("STINT_IDS__MIN_BLOCK", "10"), ("STINT_IDS__MAX_BLOCK", "10")];
    let node = cluster.serve(1, &blocks).await;
    let client = node.client();
    create_orders(&client).await;
    client.post("/api/v1/namespaces", &json!({ "name": "unused" })).await;
    draw(&client, 1).await;
    for node_id in 1..=3 {
        cluster.take(node_id).kill().await;
    }
    for namespace in ["orders", "unused"] {
        let one = json!({ "namespace": namespace, "count": 1 });
        while client.post("/api/v1/ids", &one).await.status == 200 {}
        let (began, mut ticks, mut held) = (Instant::now(), interval(Duration::from_millis(20)), 0);
        for _ in 0..CALLERS {
            let asked = Instant::now();
            client.post("/api/v1/ids", &one).await.problem(503, "unavailable");
            held += usize::from(asked.elapsed() > AT_ONCE);
            ticks.tick().await;
        }
        assert!(
            held <= CALLERS / 5,
            "{held} of {CALLERS} callers for `{namespace}` had to wait, in {:?}",
            began.elapsed()
        );
    }
    for node_id in 1..=3 {
        cluster.start(node_id, &[]).await;
    }
    eventually("IDs are issued again", || async {
        client.post("/api/v1/ids", &json!({ "namespace": "orders", "count": 1 })).await.status == 200
    })
    .await;
    draw(&client, 100).await;
}

#[tokio::test]
async fn health_checks_put_no_load_on_the_allocators() {
    const CHECKS: usize = 2_000;
    let cluster = Cluster::start_three().await;
    let node = cluster.serve(1, &[]).await;
    in_parallel(16, 0..300, |n| {
        let client = node.client();
        async move { client.post("/api/v1/namespaces", &json!({ "name": format!("namespace-{n}") })).await }
    })
    .await;
    let cpu = || async {
        let mut seconds = 0.0;
        for node_id in 1..=3 {
            let admin = cluster.node(node_id).admin_client();
            seconds += admin.sample::<f64>("process_cpu_seconds_total").await.expect("the allocator has this metric");
        }
        seconds
    };
    let (visitor, before, began) = (node.client().with_key(None), cpu().await, Instant::now());
    in_parallel(16, 0..CHECKS, |_| visitor.get("/health")).await;
    let (cost, lasted) = (cpu().await - before, began.elapsed());
    // The limit allows for the CPU time of Raft's heartbeats. If each check asked the allocators for their full status,
    // 2,000 checks would take many seconds.
    assert!(cost < 1.0 + 0.2 * lasted.as_secs_f64(), "{CHECKS} checks in {lasted:?} cost the allocators {cost} s");
}
