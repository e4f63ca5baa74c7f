//! Namespaces that begin at their first use.

use serde_json::json;

use super::{NAMESPACES, PATTERNS, TwoNodes, ask, assert_invalid, create, draw, next, with};
use crate::support::{TestNode, eventually, in_parallel};

const TICKETS: &str = "/api/v1/patterns/tickets.*";

#[tokio::test]
async fn two_nodes_begin_the_same_namespaces_at_once_and_repeat_no_id() {
    let two = TwoNodes::start().await;
    let clients = &two.clients();
    ask(&clients[1], "tickets.t0", 1).await.problem(404, "namespace-not-found");
    create(&clients[0], PATTERNS, &json!({ "pattern": "tickets.*", "start": 100, "ordered": true })).await;
    create(&clients[0], PATTERNS, &json!({ "pattern": "events-*" })).await;
    // A node may remember for a moment that a name doesn't exist.
    eventually("the pattern", || async { ask(&clients[1], "tickets.t0", 1).await.status == 200 }).await;
    for prefix in ["tickets.t", "events-t"] {
        let first_uses =
            in_parallel(8, 4..44, |n: usize| async move { next(&clients[n % 2], &format!("{prefix}{}", n / 4)).await });
        for ids in first_uses.await.chunks_mut(4) {
            ids.sort_unstable();
            assert!(ids.is_sorted_by(|one, other| one < other), "{ids:?}");
            assert!(prefix == "events-t" || *ids == [100, 101, 102, 103], "{ids:?}");
        }
    }

    ask(&clients[0], "tickets.", 1).await.problem(404, "namespace-not-found");
    let mut redis = two.redis().await;
    assert_eq!(redis.number("EXISTS tickets:acme").await, Some(1));
    clients[0].get("/api/v1/namespaces/tickets.acme").await.problem(404, "namespace-not-found");
    assert_eq!(redis.number("INCR tickets:acme").await, Some(100));
    let shown = clients[1].get("/api/v1/namespaces/tickets.acme").await.json();
    assert_eq!((&shown["pattern"], &shown["kind"]), (&json!("tickets.*"), &json!("counter")));
    assert_eq!(clients[1].get(PATTERNS).await.json()["patterns"][1]["namespaces"], 12);

    let metrics = two.nodes[0].admin_client().get("/metrics").await;
    assert!(metrics.text().contains("namespace=\"tickets.\""), "{}", metrics.text());
    let of_allocator = two.cluster.node(1).admin_client().get("/metrics").await;
    for text in [metrics.text(), of_allocator.text()] {
        assert!(!text.contains("tickets.t") && !text.contains("events-t"), "{text}");
    }
}

#[tokio::test]
async fn a_key_begins_only_its_own_names_and_only_up_to_the_limit() {
    let node = TestNode::start().await;
    let admin = node.client();
    let tickets = json!({ "pattern": "tickets.*", "max_namespaces": 2, "quota": 3, "ordered": true });
    create(&admin, PATTERNS, &tickets).await;
    let key = json!({ "name": "acme", "scopes": ["ids"], "namespaces": ["tickets.a*"] });
    let key = admin.post("/api/v1/keys", &key).await.json();
    let service = admin.with_key(key["key"].as_str());
    ask(&service, "tickets.globex", 1).await.problem(403, "forbidden");
    service.post(PATTERNS, &json!({ "pattern": "mine.*" })).await.problem(403, "forbidden");
    service.patch(TICKETS, &json!({ "max_namespaces": 9 })).await.problem(403, "forbidden");
    for name in ["tickets.a1", "tickets.a2"] {
        assert_eq!(draw(&service, name, 3).await, [1, 2, 3]);
        ask(&service, name, 1).await.problem(409, "quota-reached");
    }
    ask(&service, "tickets.a3", 1).await.problem(409, "pattern-full");
    assert_eq!(admin.patch(TICKETS, &json!({ "max_namespaces": 3, "floor": 50 })).await.json()["namespaces"], 2);
    eventually("more room", || async { ask(&service, "tickets.a3", 1).await.json()["ids"] == json!([50]) }).await;
    assert_eq!(admin.patch(TICKETS, &json!({ "max_namespaces": 0 })).await.status, 200);
    assert_eq!(next(&service, "tickets.a3").await, 51, "closing a pattern leaves its namespaces alone");
}

#[tokio::test]
async fn patterns_neither_overlap_nor_take_more_room_than_there_is() {
    let node = TestNode::start().await;
    let admin = node.client();
    for wrong in ["tickets", "tickets*", "*", "tickets.*.open", "Tickets.*", "a.*.*"] {
        assert_invalid(&admin.post(PATTERNS, &json!({ "pattern": wrong })).await, "pattern");
    }
    let tickets = json!({ "pattern": "shop.tickets.*", "max_namespaces": 9_998 });
    create(&admin, PATTERNS, &tickets).await;
    assert_eq!(admin.post(PATTERNS, &tickets).await.status, 200);
    admin.post(PATTERNS, &with(tickets, "start", json!(7))).await.problem(409, "pattern-differs");
    for overlapping in ["shop.*", "shop.tickets.eu.*"] {
        let pattern = json!({ "pattern": overlapping, "max_namespaces": 0 });
        admin.post(PATTERNS, &pattern).await.problem(409, "pattern-differs");
    }
    admin.patch(TICKETS, &json!({ "max_namespaces": 5 })).await.problem(404, "pattern-not-found");
    admin.post(PATTERNS, &json!({ "pattern": "events.*" })).await.problem(409, "too-many-namespaces");
    // The number of namespaces is limited, and the pattern has reserved all but two. `links` and `orders` take those.
    create(&admin, NAMESPACES, &json!({ "name": "orders" })).await;
    admin.post(NAMESPACES, &json!({ "name": "users" })).await.problem(409, "too-many-namespaces");
    assert_eq!(next(&admin, "shop.tickets.acme").await, 1);
}
