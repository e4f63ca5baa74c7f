//! Namespaces of IDs: their options, who may see and change them, and what happens at their end.

mod small;

use std::collections::HashSet;

use serde_json::{Value, json};

use crate::support::{Browser, Client, Cluster, TestNode, eventually, in_parallel};

async fn create(client: &Client, body: &Value) -> Value {
    let answer = client.post("/api/v1/namespaces", body).await;
    assert_eq!(answer.status, 201, "{body}: {answer:?}");
    answer.json()
}

async fn draw(client: &Client, namespace: &str, count: u64) -> Vec<u64> {
    let answer = client.post("/api/v1/ids", &json!({ "namespace": namespace, "count": count })).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()["ids"].as_array().unwrap().iter().map(|id| id.as_u64().unwrap()).collect()
}

#[tokio::test]
async fn separate_nodes_with_different_offsets_never_issue_the_same_id() {
    let regions = [TestNode::start().await, TestNode::start().await];
    let mut all = Vec::new();
    for (offset, region) in regions.iter().enumerate() {
        let client = region.client();
        create(&client, &json!({ "name": "orders", "start": 1000, "stride": 2, "offset": offset })).await;
        let ids = in_parallel(8, 0..20, |n| draw(&client, "orders", 100 + n)).await.concat();
        assert!(ids.iter().all(|id| *id >= 1000 && id % 2 == offset as u64), "offset {offset}");
        all.extend(ids);
    }
    assert!(all.len() > 4_000);
    assert_eq!(all.iter().collect::<HashSet<_>>().len(), all.len());
}

#[tokio::test]
async fn a_namespace_is_created_once_and_keeps_its_settings() {
    let node = TestNode::start().await;
    let client = node.client();
    let body = json!({ "name": "tickets", "int53": true, "stride": 4, "offset": 1, "quota": 70 });
    let made = create(&client, &body).await;
    assert_eq!((&made["int53"], &made["stride"], &made["quota"]), (&json!(true), &json!(4), &json!(70)));
    let again = client.post("/api/v1/namespaces", &body).await;
    assert_eq!((again.status.as_u16(), again.json()), (200, made));
    let other = client.post("/api/v1/namespaces", &json!({ "name": "tickets", "start": 5 })).await;
    let detail = other.problem(409, "namespace-differs");
    assert!(detail.contains("start 1, stride 4, offset 1, quota 70, int53 true"), "{detail}");
    for name in ["", "Upper", "1st", "a b", &"x".repeat(65)] {
        client.post("/api/v1/namespaces", &json!({ "name": name })).await.problem(422, "invalid-field");
    }
    for name in ["links", "snowflake"] {
        client.post("/api/v1/namespaces", &json!({ "name": name })).await.problem(403, "forbidden");
        let path = format!("/api/v1/namespaces/{name}");
        client.patch(&path, &json!({ "quota": 5 })).await.problem(403, "forbidden");
    }
}

#[tokio::test]
async fn the_error_for_an_invalid_setting_names_it() {
    let node = TestNode::start().await;
    let client = node.client();
    for (settings, field, hint) in [
        (json!({ "start": 1_u64 << 63 }), "start", "below 9223372036854775808"),
        (json!({ "start": 1_u64 << 53, "int53": true }), "start", "int53"),
        (json!({ "start": -1 }), "start", "integer"),
        (json!({ "stride": 0 }), "stride", "from 1"),
        (json!({ "stride": u64::MAX }), "stride", "9223372036854775808"),
        (json!({ "offset": 1 }), "offset", "from 0 to 0"),
        (json!({ "stride": 3, "offset": 3 }), "offset", "from 0 to 2"),
        (json!({ "start": (1_u64 << 53) - 1, "stride": 3, "offset": 1, "int53": true }), "offset", "sum"),
        (json!({ "quota": 0 }), "quota", "1 or more"),
        (json!({ "quota": 1.5 }), "quota", "1.5"),
        (json!({ "int53": "yes" }), "int53", "boolean"),
        (json!({ "start": 5, "max": 4 }), "max", "at least 5"),
        (json!({ "max": u64::MAX }), "max", "below 9223372036854775808"),
        (json!({ "limit": 5 }), "limit", "unknown"),
    ] {
        let mut body = settings;
        body["name"] = "refused".into();
        let refused = client.post("/api/v1/namespaces", &body).await;
        let detail = refused.problem(422, "invalid-field");
        assert_eq!(refused.json()["field"], field, "{body}: {detail}");
        assert!(detail.contains(hint), "{body}: {detail}");
    }
    client.get("/api/v1/namespaces/refused").await.problem(404, "namespace-not-found");
}

#[tokio::test]
async fn a_quota_that_is_reached_stops_ids_until_it_is_raised() {
    let node = TestNode::start().await;
    let client = node.client();
    create(&client, &json!({ "name": "trial", "quota": 30 })).await;
    let asking = json!({ "namespace": "trial", "count": 31 });
    let detail = client.post("/api/v1/ids", &asking).await.problem(409, "quota-reached");
    assert!(detail.contains("PATCH /api/v1/namespaces/trial"), "{detail}");
    assert_eq!(draw(&client, "trial", 30).await, (1..=30).collect::<Vec<_>>(), "the refused request used no IDs");
    for (quota, more) in [(json!(35), 5), (json!(null), 100)] {
        client.post("/api/v1/ids", &json!({ "namespace": "trial" })).await.problem(409, "quota-reached");
        let changed = client.patch("/api/v1/namespaces/trial", &json!({ "quota": quota })).await;
        assert_eq!((changed.status.as_u16(), &changed.json()["quota"]), (200, &quota));
        draw(&client, "trial", more).await;
    }
    let unchanged = client.patch("/api/v1/namespaces/trial", &json!({})).await;
    assert_eq!((unchanged.status.as_u16(), &unchanged.json()["quota"]), (200, &json!(null)));
    for (body, field) in [(json!({ "quota": 0 }), "quota"), (json!({ "start": 7 }), "start")] {
        let refused = client.patch("/api/v1/namespaces/trial", &body).await;
        refused.problem(422, "invalid-field");
        assert_eq!(refused.json()["field"], field);
    }
    let missing = client.patch("/api/v1/namespaces/none", &json!({ "quota": 5 })).await;
    missing.problem(404, "namespace-not-found");
}

#[tokio::test]
async fn a_namespace_shows_its_next_id_and_what_is_left() {
    let node = TestNode::start().await;
    let client = node.client();
    let settings = json!({ "name": "shown", "start": 100, "stride": 10, "offset": 3, "quota": 5000, "int53": true });
    create(&client, &settings).await;
    let fresh = client.get("/api/v1/namespaces/shown").await.json();
    assert_eq!((&fresh["floor"], &fresh["left"], &fresh["granted"]), (&json!(103), &json!(5000), &json!(0)));
    let last = *draw(&client, "shown", 500).await.last().unwrap();
    assert_eq!(last, 103 + 4_990);
    let node = node.restart().await;
    let shown = node.client().get("/api/v1/namespaces/shown").await.json();
    let number = |field: &str| shown[field].as_u64().unwrap();
    assert!(number("floor") > last && number("floor") % 10 == 3, "the floor is an ID, not a counter: {shown}");
    // The next free ID (`floor`) may be higher, because a restart skips an ID for each millisecond since the last Raft
    // log entry.
    assert!(number("floor") >= 103 + 10 * number("granted"), "{shown}");
    assert_eq!(number("left") + number("granted"), 5000);
    assert_eq!((number("used"), number("live")), (500, 0), "{shown}");
}

/// The namespace names after `after`, read in pages of two.
async fn listed(client: &Client, after: &str) -> String {
    let (mut names, mut after) = (Vec::new(), after.to_owned());
    loop {
        let page = client.get(&format!("/api/v1/namespaces?limit=2&after={after}")).await.json();
        let spaces = page["namespaces"].as_array().unwrap();
        assert!(!spaces.is_empty() || names.is_empty(), "only the first page can be empty: {page}");
        names.extend(spaces.iter().map(|space| space["name"].as_str().unwrap().to_owned()));
        let Some(next) = page["next_after"].as_str() else { return names.join(" ") };
        assert_eq!(spaces.len(), 2, "{page}");
        next.clone_into(&mut after);
    }
}

#[tokio::test]
async fn namespaces_are_listed_by_name_page_by_page() {
    let node = TestNode::start().await;
    let admin = node.client();
    for name in ["b", "a.1", "c", "a", "a.2", "a.3", "b.1", "ba", "c.1"] {
        create(&admin, &json!({ "name": name })).await;
    }
    let reader = node.client_of("reader", &["ids"]).await;
    assert_eq!(listed(&reader, "").await, "a a.1 a.2 a.3 b b.1 ba c c.1 links");
    assert_eq!(listed(&reader, "b%20%C3%BC").await, "b.1 ba c c.1 links");
    assert_eq!(listed(&reader, &"b".repeat(5_000)).await, "c c.1 links");
    let limits = [
        (json!(["c", "a"]), "a c"),
        (json!(["a.*", "missing", "ba"]), "a.1 a.2 a.3 ba"),
        (json!(["*.1", "b*"]), "a.1 b b.1 ba c.1"),
        (json!(["d*"]), ""),
    ];
    for (namespaces, expected) in limits {
        let key = json!({ "name": format!("key {expected}."), "scopes": ["ids"], "namespaces": namespaces });
        let service = admin.with_key(admin.post("/api/v1/keys", &key).await.json()["key"].as_str());
        assert_eq!(listed(&service, "").await, expected);
    }
    for query in ["limit=0", "limit=1001", "limit=x", "cursor=a"] {
        reader.get(&format!("/api/v1/namespaces?{query}")).await.problem(400, "invalid-query");
    }
}

#[tokio::test]
async fn namespaces_are_visible_with_the_scope_ids_and_changed_only_by_admins() {
    let node = TestNode::start().await;
    create(&node.client(), &json!({ "name": "mine" })).await;
    let reader = node.client_of("reader", &["ids"]).await;
    assert_eq!(reader.get("/api/v1/namespaces/links").await.json()["name"], "links");
    reader.post("/api/v1/namespaces", &json!({ "name": "more" })).await.problem(403, "forbidden");
    reader.patch("/api/v1/namespaces/mine", &json!({ "quota": 5 })).await.problem(403, "forbidden");
    let other = node.client_of("other", &["links:read"]).await;
    for path in ["/api/v1/namespaces", "/api/v1/namespaces/mine", "/api/v1/ids/1?namespace=mine"] {
        other.get(path).await.problem(403, "forbidden");
        node.visitor().get(path).await.problem(401, "unauthorized");
    }
    for name in ["none", "%FF", "A", "a%20b"] {
        reader.get(&format!("/api/v1/namespaces/{name}")).await.problem(404, "namespace-not-found");
    }
}

#[tokio::test]
async fn a_floor_only_rises_and_ids_end_at_the_maximum_after_a_warning() {
    let node = TestNode::start().await;
    let (client, path) = (node.client(), "/api/v1/namespaces/orders");
    create(&client, &json!({ "name": "orders", "max": i32::MAX, "stride": 2 })).await;
    client.patch(path, &json!({ "floor": 1_u64 << 31 })).await.problem(422, "invalid-field");
    client.patch(path, &json!({ "floor": i32::MAX, "quota": 0 })).await.problem(422, "invalid-field");
    client.patch("/api/v1/namespaces/links", &json!({ "floor": 5 })).await.problem(403, "forbidden");
    let browser = Browser::signed_in(&client, &node.key).await;
    for (floor, expected, is_warned) in [(100, 101, false), (5, 101, false), (i32::MAX - 3, i32::MAX - 2, true)] {
        let changed = client.patch(path, &json!({ "floor": floor })).await.json();
        assert_eq!((&changed["floor"], &changed["live"]), (&json!(expected), &json!(0)));
        assert_eq!(browser.open("/ui/ids").await.text().contains(" % used"), is_warned);
    }
    let used = "stint_id_namespace_used_ratio{namespace=\"orders\"}";
    eventually("the metric warns", || async { node.admin().sample::<f64>(used).await > Some(0.99) }).await;
    assert_eq!(draw(&client, "orders", 2).await, [2_147_483_645, 2_147_483_647]);
    client.post("/api/v1/ids", &json!({ "namespace": "orders" })).await.problem(409, "ids-exhausted");
}

#[tokio::test]
async fn an_ordered_namespace_has_an_exact_quota_and_stays_ordered() {
    let node = TestNode::start().await;
    let client = node.client();
    create(&client, &json!({ "name": "events", "ordered": true, "quota": 20 })).await;
    client
        .post("/api/v1/namespaces", &json!({ "name": "events", "quota": 20 }))
        .await
        .problem(409, "namespace-differs");
    // A request that is too large doesn't fail the other requests in its batch.
    let ask = async |count| client.post("/api/v1/ids", &json!({ "namespace": "events", "count": count })).await.json();
    let answers = in_parallel(40, [1, 21].repeat(20), ask).await;
    let ids: HashSet<_> = answers.iter().filter_map(|answer| answer["ids"][0].as_u64()).collect();
    assert_eq!(ids, (1..=20).collect());
    let node = node.restart().await;
    let shown = node.client().get("/api/v1/namespaces/events").await.json();
    assert_eq!((&shown["ordered"], &shown["used"], &shown["left"]), (&json!(true), &json!(20), &json!(0)));
}

#[tokio::test]
async fn a_warm_node_has_ids_for_its_first_request_although_the_allocators_are_down() {
    let mut cluster = Cluster::of(1).start_all().await;
    let (cold, warm) = (cluster.serve(1, &[]).await, cluster.serve(2, &[("STINT_IDS__WARM", "orders")]).await);
    let admin = warm.admin_client();
    let reports = async |text: &str| admin.get("/readyz").await.text() == text;
    eventually("the namespace is missed", || {
        reports("ok\nwarm-up: there is no namespace `orders`; create it, or correct ids.warm\n")
    })
    .await;
    create(&cold.client(), &json!({ "name": "orders" })).await;
    eventually("the node is warm", || reports("ok\n")).await;
    cluster.take(1).kill().await;
    assert_eq!(draw(&warm.client(), "orders", 2).await, [1, 2]);
    cold.client().post("/api/v1/ids", &json!({ "namespace": "orders" })).await.problem(503, "unavailable");
}
