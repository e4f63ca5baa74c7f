//! The default log tells what has happened to the group: elections, silent members, slow disks and pauses.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;

use super::sickness::{serve_ordered, set_fault, start};
use crate::support::faults::DISK_IS_SLOW;
use crate::support::{Cluster, eventually, let_pass};

/// Waits until `member` has logged a leader after `previous`, and checks the line.
async fn has_logged_successor(cluster: &Cluster, member: u64, previous: u64) {
    let line = cluster.line(&member.to_string(), &["is the leader", &format!("\"previous\":{previous}")]).await;
    assert!(line["node_id"] == member && line["term"].as_u64() > Some(1) && line["leaderless_ms"].is_u64(), "{line}");
}

#[tokio::test]
async fn the_loss_of_a_leader_and_of_the_majority_are_logged_with_their_ends() {
    let mut cluster = Cluster::start_three().await;
    let first = cluster.wait_for_leader().await;
    let (stays, goes) = (first % 3 + 1, (first + 1) % 3 + 1);
    let (log, dead) = (stays.to_string(), format!("member {first} doesn't answer"));
    cluster.wait_for_log(&log, &[&format!("member {first} is the leader")]).await;

    cluster.take(first).kill().await;
    has_logged_successor(&cluster, stays, first).await;
    assert!(cluster.line(&log, &[&dead, "WARN"]).await["silent_ms"].as_u64() >= Some(2_000));
    cluster.take(goes).kill().await;
    assert!(cluster.line(&log, &["has no leader", "WARN"]).await["leaderless_ms"].as_u64() >= Some(1_000));

    cluster.start(first, &[]).await;
    cluster.wait_for_log(&log, &[&format!("member {first} answers again"), "INFO"]).await;
    let leader = cluster.wait_for_leader().await;
    let to = first + stays - leader;
    assert!(cluster.command(&["transfer", &to.to_string()]).await.status.success());
    assert_eq!(cluster.line(&leader.to_string(), &["handing over the leadership"]).await["to"], to);
}

#[tokio::test]
async fn a_slow_disk_and_a_frozen_process_are_logged() {
    let cluster = start().await;
    let client = serve_ordered(&cluster).await;
    let follower = cluster.wait_for_leader().await % 3 + 1;
    let log = follower.to_string();
    let write_until = async |text: &str| {
        eventually(text, || async {
            client.client().post("/api/v1/ids", &json!({ "namespace": "orders" })).await;
            !cluster.lines(&log, text).is_empty()
        })
        .await;
    };
    set_fault(&cluster, &[follower], DISK_IS_SLOW, true);
    // With its quotes, because the warning about repeated elections can end with the same words.
    let is_slow = "\"this member's disk is slow\"";
    write_until(is_slow).await;
    assert!(cluster.line(&log, &[is_slow, "WARN"]).await["write_ms"].as_u64() >= Some(140));
    set_fault(&cluster, &[follower], DISK_IS_SLOW, false);
    write_until("disk is fast again").await;

    for (process, log) in [(cluster.node(follower), log.as_str()), (&client, "serve-1")] {
        process.signal(Signal::STOP);
        let_pass(Duration::from_millis(1_600)).await;
        process.signal(Signal::CONT);
        assert!(cluster.line(log, &["stood still", "WARN"]).await["stalled_ms"].as_u64() > Some(1_000));
        assert!(process.admin_client().sample::<f64>("stint_process_stalled_seconds_total").await > Some(1.0));
    }
}

#[tokio::test]
async fn a_member_that_is_stopped_again_and_again_is_reported_as_short_of_cpu_time() {
    let cluster = Cluster::start_three().await;
    let node = cluster.serve(1, &[]).await;
    let follower = cluster.wait_for_leader().await % 3 + 1;
    let member = cluster.node(follower);
    // A CPU limit stops a process in the same way.
    let limiting = async {
        loop {
            for (signal, ms) in [(Signal::STOP, 300), (Signal::CONT, 20)] {
                member.signal(signal);
                let_pass(Duration::from_millis(ms)).await;
            }
        }
    };
    let diagnosed = async {
        eventually("the doctor's first finding", || async {
            node.client().get("/api/v1/diagnosis").await.json()["findings"][0]["kind"] == "allocator-lacks-cpu"
        })
        .await;
        cluster.wait_for_verdict(&format!("node {follower} is short of CPU time")).await;
    };
    tokio::select! {
        () = diagnosed => member.signal(Signal::CONT),
        never = limiting => never,
    }
    let line = cluster.line(&follower.to_string(), &["check its CPU limit", "WARN"]).await;
    assert!(line["stalled_ms"].as_u64() > Some(5_000), "{line}");
    assert!(member.admin_client().sample::<f64>("stint_process_stalled_seconds_total").await > Some(5.0));
}
