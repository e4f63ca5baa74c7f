//! Pipelines of increments.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use futures_util::future::{join, join_all};
use serde_json::json;

use crate::support::resp::{create, start};
use crate::support::{Cluster, RespClient, eventually, free_address};

async fn pipeline(client: &mut RespClient, commands: &[&str]) -> Vec<String> {
    client.send(&commands.iter().flat_map(|command| RespClient::encode(command.split(' '))).collect::<Vec<_>>()).await;
    let mut answers = Vec::new();
    for _ in commands {
        answers.push(client.answer().await);
    }
    answers
}

#[tokio::test]
async fn a_pipeline_shares_commits_and_gets_the_answers_of_single_commands() {
    let (node, address) = start(&[]).await;
    create(&node, json!({ "name": "a", "ordered": true })).await;
    create(&node, json!({ "name": "b", "ordered": true, "stride": 10 })).await;
    create(&node, json!({ "name": "few", "ordered": true, "quota": 3 })).await;
    let mut redis = RespClient::signed_in(&address, &node.key).await.unwrap();
    assert_eq!(pipeline(&mut redis, &["INCR a", "INCR b", "INCR few"]).await, [":1"; 3]);

    let commands = "INCR a,INCR b,PING,INCRBY a 5,INCR orders,INCRBY b 2,INCR b,INCR few,INCRBY few 2,INCR few,\
                    INCR missing,MULTI,INCR a,DISCARD,INCR a";
    let answers = pipeline(&mut redis, &commands.split(',').collect::<Vec<_>>()).await;
    let answers: Vec<_> = answers.iter().filter_map(|answer| answer.split(' ').next()).collect();
    assert_eq!(answers.join(" "), ":2 :11 +PONG :7 :1 -ERR :21 :2 -ERR :3 -ERR +OK +QUEUED +OK :8");

    let commits = async || node.client().get("/api/v1/cluster").await.json()["last_log_index"].as_u64().unwrap();
    let before = commits().await;
    assert_eq!(pipeline(&mut redis, &["INCR a", "INCR b"].repeat(500)).await[998..], [":508", ":5021"]);
    let runs = [["INCR a"; 70], ["PING"; 70], ["INCR a"; 70]].concat();
    let ids: Vec<_> = pipeline(&mut redis, &runs).await.iter().filter_map(|it| it[1..].parse::<u64>().ok()).collect();
    assert_eq!(ids, (509..649).collect::<Vec<_>>());
    assert!(commits().await - before < 50);
}

#[tokio::test]
async fn a_run_of_equal_commands_is_answered_and_counted_like_single_ones() {
    let (node, address) = start(&[]).await;
    create(&node, json!({ "name": "wide", "stride": 10 })).await;
    create(&node, json!({ "name": "few", "quota": 3 })).await;
    let mut redis = RespClient::signed_in(&address, &node.key).await.unwrap();
    assert_eq!(pipeline(&mut redis, &["INCR wide", "INCR few"]).await, [":1"; 2]);
    let expected: Vec<_> = (1..=3_000).map(|n| format!(":{}", 1 + 10 * n)).collect();
    assert_eq!(pipeline(&mut redis, &["INCR wide"].repeat(3_000)).await, expected);
    let metrics = node.admin().get("/metrics").await;
    let counts: Vec<_> = metrics.text().lines().filter(|it| it.contains("issued") && it.contains("\"wide\"")).collect();
    assert!(counts.len() == 2 && counts.iter().all(|count| count.ends_with(" 3001")), "{counts:?}");

    let commands = ["INCR few", "INCR few", "INCR few", "MULTI", "INCR wide", "INCR wide", "DISCARD", "INCR wide"];
    let answers = pipeline(&mut redis, &commands).await;
    let answers: Vec<_> = answers.iter().filter_map(|answer| answer.split(' ').next()).collect();
    assert_eq!(answers.join(" "), ":2 :3 -ERR +OK +QUEUED +QUEUED +OK :30011");
    let mut stranger = RespClient::connect(&address).await.unwrap();
    assert!(pipeline(&mut stranger, &["INCR wide"; 2]).await.iter().all(|answer| answer.starts_with("-NOAUTH")));
}

/// Sends pipelines until `stop`. Each ID must be above the `highest` that any client had before it was requested.
async fn keep_drawing(address: &str, key: &str, highest: &AtomicU64, stop: &AtomicBool) -> Vec<u64> {
    let (mut redis, mut all) = (RespClient::signed_in(address, key).await.unwrap(), Vec::new());
    while !stop.load(SeqCst) {
        let mut last = highest.load(SeqCst);
        for answer in pipeline(&mut redis, &["INCR tickets"; 16]).await {
            if answer.starts_with("-LOADING") {
                continue;
            }
            let id: u64 = answer[1..].parse().unwrap();
            assert!(id > last, "{id} came after {last}");
            last = id;
            all.push(id);
        }
        highest.fetch_max(last, SeqCst);
    }
    all
}

#[tokio::test]
async fn pipelines_stay_in_order_and_unique_through_the_death_of_the_leader() {
    let (mut cluster, addresses) = (Cluster::start_three().await, [free_address(), free_address()]);
    let first = cluster.serve(1, &[("STINT_RESP__LISTEN", &addresses[0])]).await;
    let _second = cluster.serve(2, &[("STINT_RESP__LISTEN", &addresses[1])]).await;
    let tickets = json!({ "name": "tickets", "compact": true });
    eventually("the namespace", || async {
        first.client().post("/api/v1/namespaces", &tickets).await.status.is_success()
    })
    .await;

    let (highest, stop) = (AtomicU64::new(0), AtomicBool::new(false));
    let clients = addresses.iter().cycle().take(4).map(|address| keep_drawing(address, &first.key, &highest, &stop));
    let fault = async {
        eventually("IDs", || async { highest.load(SeqCst) > 1_000 }).await;
        let leader = cluster.wait_for_leader().await;
        cluster.take(leader).kill().await;
        let goal = highest.load(SeqCst) + 1_000;
        eventually("IDs from the next leader", || async { highest.load(SeqCst) > goal }).await;
        stop.store(true, SeqCst);
    };
    let ids = join(join_all(clients), fault).await.0.concat();
    assert_eq!(ids.iter().collect::<HashSet<_>>().len(), ids.len());
}
