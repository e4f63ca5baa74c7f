//! Commits that wait for a standby that is down, and connections that go silent.

use serde_json::json;

use crate::support::fleet::{
    Fleet, FleetOptions, create, create_eventually, database_through, followed, ready, reports,
};
use crate::support::{Postgres, Program, TcpProxy, eventually};

const WAITING: &str = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

async fn fleet(replicas: usize) -> Fleet {
    Fleet::without_nodes(FleetOptions { source: "postgres", replicas, nodes: 0, synchronous: replicas > 0 }).await
}

/// A node without Redis.
async fn node(fleet: &Fleet, database: &str, pool_size: &str) -> Program {
    let settings =
        [("STINT_IDS__SOURCE", "postgres"), ("DATABASE_URL", database), ("STINT_DATABASE__POOL_SIZE", pool_size)];
    let node = fleet.allocators.serve_links(1, &settings).await;
    ready(&node).await;
    node
}

fn count(server: &Postgres, rows: &str) -> u64 {
    server.execute_on("stint", &format!("SELECT count(*) {rows}")).parse().unwrap()
}

#[tokio::test]
async fn a_link_that_no_standby_has_is_not_confirmed() {
    let test = async |interrupt: &str| {
        let fleet = fleet(1).await;
        let (primary, standby) = (&fleet.primary, &fleet.replicas[0]);
        let node = node(&fleet, &primary.url("stint"), "16").await;
        let (client, body) = (node.client(), json!({ "url": "https://example.com/unreplicated" }));
        create(&client, "https://example.com/replicated").await;
        eventually("background work is done", || async { count(primary, "FROM search_queue") == 0 }).await;
        standby.crash();
        let waiting = format!("{WAITING} AND query LIKE '%WITH input%' AND query_start < now() - interval '0.2 s'");
        let (created, ()) = tokio::join!(client.try_create(&body), async {
            eventually("the commit waits", || async { count(primary, &waiting) == 1 }).await;
            primary.execute(&format!("SELECT {interrupt}(pid) {waiting}"));
        });
        assert_eq!(count(primary, "FROM links"), 2, "Postgres has committed the link locally");
        assert_eq!(created.status, 503, "{interrupt}: {}", created.text());
        // End the waiting commits, by which the node could tell that the standby is down.
        primary.execute(&format!("SELECT pg_terminate_backend(pid) {WAITING}"));
        ready(&node).await;
        assert_eq!(client.try_create(&body).await.status, 503, "{interrupt}");

        standby.launch();
        create_eventually(&client, &body).await;
        eventually("the standby has it", || async { count(standby, "FROM links") == 2 }).await;
    };
    tokio::join!(test("pg_terminate_backend"), test("pg_cancel_backend"));
}

#[tokio::test]
async fn while_the_only_synchronous_standby_is_down_reads_work_and_changes_occupy_nothing() {
    let fleet = fleet(1).await;
    let (primary, standby) = (&fleet.primary, &fleet.replicas[0]);
    let node = node(&fleet, &primary.url("stint"), "2").await;
    let (client, body) = (node.client(), |n: u32| json!({ "url": format!("https://example.com/{n}") }));
    let code = create(&client, "https://example.com/").await;
    standby.crash();
    let (one, two, path) = (body(1), json!({ "title": "changed" }), format!("/api/v1/links/{code}"));
    let (created, changed) = tokio::join!(client.try_create(&one), client.patch(&path, &two));
    assert_eq!((created.status.as_u16(), changed.status.as_u16()), (503, 503));
    reports(&node, "commits wait for a synchronous standby").await;
    eventually("the primary is read", || async { followed(&client, "aaaaaaa").await.starts_with("404") }).await;
    let waiting = count(primary, WAITING);
    for n in 2..40 {
        assert_eq!(client.try_create(&body(n)).await.status, 503);
        assert!(followed(&client, &format!("aaaaa{n:02}")).await.starts_with("404"));
    }
    assert_eq!(count(primary, WAITING), waiting);
    let late = fleet.serve(2, &[("STINT_IDS__SOURCE", "postgres"), ("DATABASE_URL", &primary.url("stint"))]).await;
    eventually("a redirect", || async { followed(&late.client(), &code).await == "https://example.com/" }).await;

    standby.launch();
    create_eventually(&client, &body(40)).await;
    create_eventually(&late.client(), &body(41)).await;
}

#[tokio::test]
async fn a_node_replaces_connections_that_have_gone_silent() {
    let test = async |which: &str| {
        let fleet = fleet(0).await;
        let line = TcpProxy::to(fleet.primary.port()).await;
        let node = node(&fleet, &database_through(&line), "2").await;
        let client = node.client();
        create(&client, "https://example.com/before").await;
        let ports =
            format!("SELECT client_port FROM pg_stat_activity WHERE application_name = 'stint node' AND {which}");
        line.silence(fleet.primary.execute(&ports).lines().map(|port| port.parse().unwrap()));
        let since = tokio::time::Instant::now();
        create_eventually(&client, &json!({ "url": "https://example.com/after" })).await;
        eventually("the primary is read", || async { followed(&client, "aaaaaaa").await.starts_with("404") }).await;
        println!("recovered after {:?} ({which})", since.elapsed());
    };
    // In the first case, all connections go silent. In the second, the health checks still get answers.
    tokio::join!(test("true"), test("query NOT LIKE '%pg_is_in_recovery%'"));
}
