//! Allocators whose wall clocks are 10 minutes ahead.

use std::fs;

use serde_json::{Value, json};

use crate::support::faults::{self, CLOCK_JUMPS};
use crate::support::{Client, Cluster, Program, create_orders, draw, eventually, last_line, run_client};

async fn snowflake_status(client: &Client) -> u16 {
    client.post("/api/v1/ids", &json!({ "namespace": "snowflake" })).await.status.as_u16()
}

async fn wait_for_ten_minutes_in(program: &Program, metric: &str) {
    eventually(metric, || async {
        let metrics = program.admin_client().get("/metrics").await.text().to_owned();
        let value = metrics.lines().find_map(|line| line.strip_prefix(metric)?.trim().parse::<f64>().ok());
        value.is_some_and(|seconds| (500.0..601.0).contains(&seconds))
    })
    .await;
}

#[tokio::test]
async fn a_leader_whose_clock_is_ahead_is_reported_and_stops_no_snowflake_ids() {
    let mut cluster = Cluster::of(3);
    fs::write(cluster.dir.path().join(CLOCK_JUMPS), "").unwrap();
    cluster.start_with(3, &faults::environment(cluster.dir.path()).await).await;
    let cluster = cluster.start_all().await;
    eventually("the transfer", || async { cluster.command(&["transfer", "3"]).await.status.success() }).await;
    let node = cluster.serve(1, &[("STINT_IDS__SOURCE", "snowflake")]).await;
    eventually("a Snowflake ID", || async { snowflake_status(&node.client()).await == 200 }).await;
    let shown = cluster.wait_for_verdict("UNHEALTHY: the clock of node 3 is 10m ahead of the others").await;
    assert!(!shown.contains("reset-time"), "{shown}");
    wait_for_ten_minutes_in(cluster.node(3), "stint_raft_clock_offset_seconds").await;
}

#[tokio::test]
async fn a_group_whose_time_is_ahead_still_counts_and_can_be_reset() {
    let mut cluster = Cluster::of(3);
    let (jump, faults) = (cluster.dir.path().join(CLOCK_JUMPS), faults::environment(cluster.dir.path()).await);
    fs::write(&jump, "").unwrap();
    for node_id in 1..=3 {
        cluster.start_with(node_id, &faults).await;
    }
    cluster.wait_for_leader().await;
    let settings = [("STINT_IDS__SOURCE", "snowflake")];
    let node = cluster.serve(1, &settings).await;
    create_orders(&node.client()).await;
    fs::remove_file(jump).unwrap();
    cluster.wait_for_verdict("`stint cluster reset-time`").await;
    assert_eq!((snowflake_status(&node.client()).await, draw(&node.client(), 2).await), (503, vec![1, 2]));

    let said = last_line(&cluster.command(&["reset-time"]).await, 0);
    assert!(said.contains("make a new export or backup"), "{said}");
    cluster.wait_for_verdict("healthy: ").await;
    let node = cluster.serve(2, &settings).await;
    eventually("a Snowflake ID", || async { snowflake_status(&node.client()).await == 200 }).await;
}

#[tokio::test]
async fn the_time_of_one_process_is_reset_and_its_future_worker_id_stays_blocked() {
    let home = tempfile::tempdir().unwrap();
    let (data, faults) = (home.path().join("data"), faults::environment(home.path()).await);
    let faults: Vec<_> = faults.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let lease = async |dev: &Program| -> Value { dev.client().post("/api/v1/workers", &json!({})).await.json() };
    fs::write(home.path().join(CLOCK_JUMPS), "").unwrap();
    let dev = Program::start_with_flags(&data, &[], &faults).await;
    assert!(run_client(&dev, &["pools", "set", "snowflake", "--first", "0", "--size", "2"]).await.status.success());
    let future = lease(&dev).await;
    dev.kill().await;

    let dev = Program::start(&data).await;
    wait_for_ten_minutes_in(&dev, "stint_raft_time_ahead_seconds").await;
    last_line(&run_client(&dev, &["cluster", "reset-time"]).await, 0);
    dev.kill().await;
    let dev = Program::start(&data).await;
    let present = lease(&dev).await;
    assert!(present["not_before_ms"].as_u64().unwrap() + 500_000 < future["not_before_ms"].as_u64().unwrap());
    assert_eq!(lease(&dev).await["status"], 503);
    assert!(last_line(&run_client(&dev, &["cluster", "reset-time"]).await, 0).contains("is not ahead"));
}
