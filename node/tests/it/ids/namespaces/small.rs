//! Namespaces with a quota or a small `max`: what restarts and restores cost them. And namespaces of several regions.

use serde_json::{Value, json};

use crate::support::{Client, Cluster, Program, TestNode, commands, draw, eventually, in_parallel, shell};

const ORDERS: &str = "/api/v1/namespaces/orders";

async fn create(client: &Client, mut settings: Value) -> Value {
    settings["name"] = "orders".into();
    let created = client.post("/api/v1/namespaces", &settings).await;
    assert_eq!(created.status, 201, "{created:?}");
    created.json()
}

#[tokio::test]
async fn restarts_of_a_busy_node_lose_little_of_a_quota_or_a_range() {
    for (settings, restarts, ids, most_lost) in [
        (json!({ "quota": 1_000_000 }), 1, 10_000, 50_000),
        (json!({ "max": 999_999 }), 1, 10_000, 50_000),
        (json!({ "max": i32::MAX }), 12, 20_000, 2_147_483),
    ] {
        let cluster = Cluster::of(1).start_all().await;
        let mut node = cluster.serve(1, &[]).await;
        create(&node.client(), settings.clone()).await;
        for _ in 0..restarts {
            let client = node.client();
            in_parallel(4, 0..ids / 50, |_| draw(&client, 50)).await;
            assert_eq!(node.terminate().await, Some(0));
            node = cluster.serve(1, &[]).await;
        }
        let lost = node.client().get(ORDERS).await.json()["granted"].as_u64().unwrap() - restarts * ids;
        println!("{settings}: {lost} IDs were lost");
        assert!(lost < most_lost, "{settings}: {lost} IDs were lost");
    }
}

#[tokio::test]
async fn large_requests_reserve_no_more_than_they_get_and_can_use_the_whole_quota() {
    let node = TestNode::start().await;
    let client = node.client();
    create(&client, json!({ "quota": 1_000_000 })).await;
    let too_many = json!({ "namespace": "orders", "count": 2_000_000, "as": "ranges" });
    client.post("/api/v1/ids", &too_many).await.problem(409, "quota-reached");
    in_parallel(5, 0..5, |_| draw(&client, 100_000)).await;
    let shown = client.get(ORDERS).await.json();
    assert!(shown["left"].as_u64().unwrap() >= 497_000, "{shown}");
    let rest = in_parallel(5, 0..5, |_| draw(&client, 100_000)).await;
    assert_eq!(rest.concat().iter().max(), Some(&1_000_000));
}

#[tokio::test]
async fn every_node_follows_a_higher_max_and_a_smaller_block() {
    let cluster = Cluster::of(1).start_all().await;
    let nodes = [cluster.serve(1, &[]).await, cluster.serve(2, &[]).await];
    let [admin, client] = nodes.each_ref().map(Program::client);
    create(&admin, json!({ "max": 100 })).await;
    assert_eq!(draw(&client, 100).await[99], 100);
    for (field, value) in [("max", 99), ("max", 1_u64 << 53), ("max_block", 0)] {
        admin.patch(ORDERS, &json!({ field: value })).await.problem(422, "invalid-field");
    }
    let changed = admin.patch(ORDERS, &json!({ "max": 999_999, "max_block": 5 })).await.json();
    assert_eq!((&changed["limit"], &changed["max_block"]), (&json!(1_000_000), &json!(5)));
    eventually("an ID above the first max", || async {
        client.post("/api/v1/ids", &json!({ "namespace": "orders" })).await.json()["ids"] == json!([101])
    })
    .await;
    assert_eq!(draw(&client, 100_000).await.len(), 100_000);
    let shown = admin.get(ORDERS).await.json();
    assert!(shown["granted"].as_u64().unwrap() <= 100_110, "{shown}");
}

#[tokio::test]
async fn the_first_large_request_after_max_block_was_lowered_gets_its_ids() {
    let cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    let other = cluster.serve(2, &[]).await;
    create(&node.client(), json!({})).await;
    draw(&node.client(), 1).await;
    assert_eq!(other.client().patch(ORDERS, &json!({ "max_block": 1 })).await.status, 200);
    let answer = node.client().post("/api/v1/ids", &json!({ "namespace": "orders", "count": 100_000 })).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    assert_eq!(answer.json()["ids"].as_array().unwrap().len(), 100_000);
}

#[tokio::test]
async fn a_restore_or_a_repair_pauses_a_small_namespace_until_an_operator_names_its_floor() {
    for (max, between, flags) in
        [(999_999, "mv data old && cp -a old data", &[][..]), (i32::MAX, ":", &["--repair-ids"])]
    {
        let home = tempfile::tempdir().unwrap();
        let data = home.path().join("data");
        let dev = Program::start(&data).await;
        create(&dev.client(), json!({ "max": max })).await;
        draw(&dev.client(), 100).await;
        assert_eq!(dev.terminate().await, Some(0));
        shell(between, home.path(), &[]).await;
        Program::start_with_flags(&data, flags, &[]).await.kill().await;

        let dev = Program::start(&data).await;
        let client = dev.client();
        for unsafe_end in [json!({ "resume": true }), json!({ "resume": true, "floor": 50 })] {
            client.patch(ORDERS, &unsafe_end).await.problem(422, "invalid-field");
        }
        assert_eq!(client.patch(ORDERS, &json!({ "max": u32::MAX, "floor": 2_000 })).await.json()["paused"], true);
        client.post("/api/v1/ids", &json!({ "namespace": "orders" })).await.problem(409, "namespace-paused");
        eventually("the metric", || async {
            let metrics = dev.admin_client().get("/metrics").await.text().to_owned();
            metrics.contains("\nstint_id_namespaces_paused 1\n") && metrics.contains("stint_works{use=\"ids\"} 0.5\n")
        })
        .await;
        let environment = [("STINT_SERVER", dev.base.as_str()), ("STINT_KEY", &dev.key)];
        shell(&commands("running/backup.md", "resume a namespace"), home.path(), &environment).await;
        assert_eq!(draw(&client, 2).await, [250_001, 250_002]);
    }
}

#[tokio::test]
async fn regions_with_different_remainders_share_no_id_whatever_their_starts() {
    for (settings, remainder, first) in [
        (json!({ "stride": 8, "remainder": 0 }), 0, 8),
        (json!({ "stride": 8, "remainder": 1, "start": 123 }), 1, 129),
        // Different offsets, but the same remainder: these two namespaces would issue the same IDs.
        (json!({ "stride": 8, "offset": 0 }), 1, 1),
        (json!({ "stride": 8, "offset": 1, "start": 120 }), 1, 121),
    ] {
        let node = TestNode::start().await;
        assert_eq!(create(&node.client(), settings).await["remainder"], remainder);
        assert_eq!(draw(&node.client(), 2).await, [first, first + 8]);
        let both = json!({ "name": "both", "stride": 8, "offset": 1, "remainder": 1 });
        node.client().post("/api/v1/namespaces", &both).await.problem(422, "invalid-field");
    }
}
