//! Scrambled namespaces, whose IDs have no visible order.

use std::collections::HashSet;

use serde_json::json;

use super::{NAMESPACES, TwoNodes, ask, assert_invalid, bookings, create, draw, next, with};
use crate::support::{TestNode, in_parallel};

const COUNTERS: &str = "/api/v1/namespaces/bookings/counters";

#[tokio::test]
async fn two_nodes_issue_different_ids_of_the_same_length_on_every_route() {
    let two = TwoNodes::start().await;
    let clients = &two.clients();
    let created = create(&clients[0], NAMESPACES, &bookings(6)).await;
    let shown = ["kind", "digits", "start", "limit"].map(|field| created[field].clone());
    assert_eq!(json!(shown), json!(["scrambled", 6, 100_000, 1_000_000]));

    let lists = in_parallel(4, 0..20, |n: usize| draw(&clients[n % 2], "bookings", 500)).await;
    assert!(lists.iter().all(|ids| !ids.is_sorted()));
    let (mut ids, mut redis) = (lists.concat(), two.redis().await);
    ids.push(next(&clients[1], "bookings").await);
    ids.push(redis.number("INCR bookings").await.unwrap());
    ids.push(redis.number("INCRBY bookings 1").await.unwrap());
    let ranges = json!({ "namespace": "bookings", "count": 97, "as": "ranges" });
    let ranges = clients[1].post("/api/v1/ids", &ranges).await.json();
    for range in ranges["ranges"].as_array().unwrap() {
        ids.extend(range["start"].as_u64().unwrap()..range["end"].as_u64().unwrap());
    }
    assert!(ids.iter().all(|id| (100_000..1_000_000).contains(id)));
    assert_eq!((ids.len(), ids.iter().collect::<HashSet<_>>().len()), (10_100, 10_100));

    let refusal = redis.ask("INCRBY bookings 2").await;
    assert!(refusal.starts_with("-ERR") && refusal.contains("because they are scrambled;"), "{refusal}");
    let refusal = redis.ask("INCRBY snowflake 2").await;
    assert!(refusal.starts_with("-ERR") && refusal.contains("because they are Snowflake IDs;"), "{refusal}");
    let too_many = json!({ "namespace": "bookings", "count": 100_001, "as": "ranges" });
    assert_invalid(&clients[0].post("/api/v1/ids", &too_many).await, "count");
}

#[tokio::test]
async fn settings_that_make_no_sense_are_refused_with_their_field() {
    let node = TestNode::start().await;
    let client = node.client();
    for (field, value) in [
        ("digits", json!(5)),
        ("digits", json!(19)),
        ("digits", json!(null)),
        ("period", json!("day")),
        ("time_zone", json!("UTC")),
        ("start", json!(5)),
        ("stride", json!(2)),
        ("offset", json!(1)),
        ("remainder", json!(1)),
        ("max", json!(999_999)),
        ("int53", json!(true)),
        ("ordered", json!(true)),
    ] {
        assert_invalid(&client.post(NAMESPACES, &with(bookings(6), field, value)).await, field);
    }
    let limited = with(bookings(6), "quota", json!(5));
    create(&client, NAMESPACES, &limited).await;
    let ids = draw(&client, "bookings", 5).await;
    ask(&client, "bookings", 1).await.problem(409, "quota-reached");
    assert_eq!(client.post(NAMESPACES, &limited).await.status, 200);
    let counters = client.post(COUNTERS, &json!({ "ids": ids })).await.json();
    assert_eq!(counters["counters"], json!([1, 2, 3, 4, 5]), "creating it again keeps its key");
    for other in [with(limited, "digits", json!(7)), bookings(6)] {
        let detail = client.post(NAMESPACES, &other).await.problem(409, "namespace-differs");
        assert!(detail.contains("with kind scrambled, digits 6, ") && detail.contains(", quota 5;"), "{detail}");
    }
    assert_invalid(&client.patch("/api/v1/namespaces/bookings", &json!({ "max": 9_999_999 })).await, "max");
}

#[tokio::test]
async fn only_an_admin_turns_ids_into_counters() {
    let node = TestNode::start().await;
    let (admin, service) = (node.client(), node.client_of("shop", &["ids"]).await);
    create(&admin, NAMESPACES, &bookings(18)).await;
    create(&admin, NAMESPACES, &with(bookings(18), "name", json!("other"))).await;
    create(&admin, NAMESPACES, &json!({ "name": "orders" })).await;
    let ids = draw(&service, "bookings", 7).await;
    assert_ne!(draw(&service, "other", 7).await, ids, "each namespace has its own key");

    let two = json!({ "ids": [ids[6], ids[1].to_string()] });
    assert_eq!(admin.post(COUNTERS, &two).await.json(), json!({ "counters": [7, 2], "floor": 8 }));
    service.post(COUNTERS, &two).await.problem(403, "forbidden");
    assert_eq!(admin.post("/api/v1/namespaces/orders/counters", &two).await.status, 422);
    for wrong in [Vec::new(), vec![ids[0]; 10_001]] {
        assert_invalid(&admin.post(COUNTERS, &json!({ "ids": wrong })).await, "ids");
    }
    let short = admin.post(COUNTERS, &json!({ "ids": [ids[0], 48_291] })).await;
    assert!(short.problem(422, "invalid-field").contains("48291"));

    let decode = format!("/api/v1/ids/{}?namespace=bookings", ids[2]);
    let decoded = admin.get(&decode).await.json();
    assert_eq!((&decoded["counter"], &decoded["status"]), (&json!(3), &json!("granted")), "{decoded}");
    service.get(&decode).await.problem(403, "forbidden");
}
