//! What nodes do and say when the operator has several replicas to choose from.

use rustix::process::Signal;
use serde_json::json;

use super::slow::timelines::{caught_up, reaches};
use crate::support::fleet::{Fleet, FleetOptions, create, create_eventually, database_through, ready};
use crate::support::{Program, TcpProxy, eventually, in_parallel};

/// Waits until the diagnosis contains `text`, and returns it.
async fn diagnoses(node: &Program, text: &str) -> String {
    let diagnosis = async || node.client().get("/api/v1/diagnosis").await.text().to_owned();
    eventually(format!("the doctor says {text:?}"), || async { diagnosis().await.contains(text) }).await;
    diagnosis().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_doctor_advises_to_wait_only_while_a_synchronous_replica_is_down() {
    let fleet = Fleet::start(FleetOptions { nodes: 1, source: "postgres", ..FleetOptions::default() }).await;
    let (primary, [complete, behind], node) = (&fleet.primary, &fleet.replicas[..], &fleet.nodes[0]) else {
        unreachable!()
    };
    diagnoses(node, "Replication is asynchronous").await;
    let log = node.whole_log().await;
    assert!(!log.contains("forked"), "a first start warns of healthy replicas: {log}");
    primary.wait_for(&[complete, behind]);
    diagnoses(node, "New links wait for a synchronous replica").await;

    behind.execute("ALTER SYSTEM SET primary_conninfo = ''");
    behind.execute("SELECT pg_reload_conf()");
    let receivers = "SELECT count(*) FROM pg_stat_wal_receiver";
    eventually("the replica is detached", || async { behind.execute(receivers) == "0" }).await;
    create(&node.client(), "https://example.com/confirmed").await;
    complete.crash();
    primary.crash();
    diagnoses(node, "Don’t promote a replica yet").await;
    let newcomer = fleet.doctor(&["--ids", "postgres"], &[]).await.to_string();
    assert!(
        newcomer.contains("Don’t promote") && newcomer.contains("how far the primary got is unknown"),
        "{newcomer}"
    );
    complete.launch();
    let advice = diagnoses(node, &format!("{} has received the most", complete.port())).await;
    assert!(advice.contains(&format!("{} is ", behind.port())) && advice.contains("bytes behind"), "{advice}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_that_moves_between_two_promoted_replicas_never_leads_writes_to_both() {
    let fleet = Fleet::start(FleetOptions { nodes: 1, ..FleetOptions::default() }).await;
    fleet.nodes[0].signal(Signal::KILL);
    let [first, second] = &fleet.replicas[..] else { unreachable!() };
    for replica in [first, second] {
        caught_up(&fleet.primary, replica).await;
    }
    fleet.primary.crash();
    first.promote();
    second.promote();
    let address = TcpProxy::to(first.port()).await;
    let node = fleet.serve(2, &[("DATABASE_URL", &database_through(&address))]).await;
    ready(&node).await;
    reaches(&node, 2).await;
    // The second server has been used too, by a node that shares nothing with this one.
    second.execute_on("stint", "UPDATE settings SET value = '2 0 1' WHERE name = 'timeline'");
    let client = node.client();
    let link = |n| json!({ "url": "https://example.com/", "alias": format!("link-{n}") });
    create_eventually(&client, &link(0)).await;

    // The health check keeps its connection, and the pool's new ones lead to the second server.
    address.move_to(second.port());
    first.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'stint' AND query NOT LIKE '%stint check%'");
    in_parallel(10, 1..=10, async |n| client.try_create(&link(n)).await).await;
    let written_unnoticed = "SELECT count(*) FROM links, settings WHERE name = 'timeline' AND value = '2 0 1'";
    assert_eq!(second.execute_on("stint", written_unnoticed), "0");
    // Once the check finds the second server too, that gets a timeline of its own, which shuts the first one out.
    reaches(&node, 3).await;
    create_eventually(&client, &link(11)).await;
}
