//! Cases in which the Postgres timeline doesn't simply rise with each new primary: upgrades, host names that move, and
//! two promotions to the same number.

use serde_json::json;
use tokio::time::Instant;

use crate::support::connecting::migrate;
use crate::support::fleet::{
    Fleet, FleetOptions, create, create_eventually, database_through, database_url, followed, ready, reports,
};
use crate::support::{Postgres, Program, TcpProxy, commands, eventually, shell};

/// The timeline number that nodes give a server that replaces the database (`--adopt-database`).
const ADOPTED: u32 = 100_001;

async fn fleet(source: &'static str, replicas: usize) -> Fleet {
    Fleet::without_nodes(FleetOptions { source, replicas, ..FleetOptions::default() }).await
}

async fn node(fleet: &Fleet, number: u64, source: &str, database: &str, flags: &[&str]) -> Program {
    fleet.serve_with(flags, number, &[("STINT_IDS__SOURCE", source), ("DATABASE_URL", database)]).await
}

pub(crate) async fn reaches(node: &Program, timeline: u32) {
    let admin = node.admin_client();
    let is_reached = || async { admin.sample("stint_db_primary_timeline").await == Some(timeline) };
    eventually(&format!("timeline {timeline}"), is_reached).await;
}

async fn new_link(node: &Program) -> String {
    create_eventually(&node.client(), &json!({ "url": "https://example.com/new", "reuse": false })).await
}

fn links(server: &Postgres) -> u64 {
    server.execute_on("stint", "SELECT count(*) FROM links").parse().unwrap()
}

/// Waits until the replica has everything that the primary has now.
pub(crate) async fn caught_up(primary: &Postgres, replica: &Postgres) {
    let has_all = format!("SELECT pg_last_wal_replay_lsn() >= '{}'", primary.execute("SELECT pg_current_wal_lsn()"));
    eventually("the replica has caught up", || async { replica.execute(&has_all) == "t" }).await;
}

/// Restarts a server as a replica and promotes it, which raises its timeline.
fn promote_again(server: &Postgres) {
    server.crash();
    std::fs::write(server.data().join("standby.signal"), "").unwrap();
    server.launch();
    server.promote();
}

#[tokio::test]
async fn an_upgraded_server_is_adopted_on_request_and_the_replaced_one_is_refused() {
    for (source, flag) in [("raft", "--adopt-database"), ("postgres", "--repair-ids")] {
        let fleet = fleet(source, 0).await;
        let (old, name) = (&fleet.primary, TcpProxy::to(fleet.primary.port()).await);
        let running = node(&fleet, 1, source, &database_through(&name), &[]).await;
        let code = create(&running.client(), "https://example.com/before").await;
        promote_again(old);
        reaches(&running, 2).await;

        let new = old.upgraded();
        name.move_to(new.port());
        let restarted = node(&fleet, 2, source, &database_through(&name), &[]).await;
        reports(&restarted, "start one node once with --adopt-database, or with --repair-ids").await;
        reports(&running, "--repair-ids").await;
        let repairing = node(&fleet, 3, source, &database_through(&name), &[flag]).await;
        for node in [&repairing, &restarted, &running] {
            reaches(node, ADOPTED).await;
            new_link(node).await;
            assert_eq!(followed(&node.client(), &code).await, "https://example.com/before");
        }
        assert_eq!(links(&new), 4);

        old.launch();
        promote_again(old);
        let mistaken = node(&fleet, 4, source, &database_url([old.port()]), &[flag]).await;
        reports(&mistaken, "another server was adopted in its place").await;

        let mark = || new.execute_on("stint", "SELECT mark FROM lanes WHERE lane = 2").parse::<u64>().unwrap();
        let before = mark();
        promote_again(&new);
        reaches(&running, ADOPTED + 1).await;
        assert!(mark() >= before + (1 << 28), "a promotion skips keys, although the old server was on timeline 2 too");
    }
}

#[tokio::test]
async fn the_documented_steps_move_the_database_by_logical_replication_and_back() {
    let fleet = fleet("postgres", 0).await;
    let old = &fleet.primary;
    old.configure("wal_level = logical\n");
    promote_again(old);
    let first = node(&fleet, 1, "postgres", &fleet.database_url(), &[]).await;
    let path = format!("/api/v1/links/{}", new_link(&first).await);
    assert_eq!(first.client().patch(&path, &json!({ "title": "old" })).await.status, 200);
    first.kill().await;
    let new = old.subscriber("stint");
    let waiting = "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate NOT IN ('s', 'r')";
    eventually("all tables are copied", || async { new.execute_on("stint", waiting) == "0" }).await;
    new.execute_on("stint", "DROP SUBSCRIPTION moving");

    for (number, server, step) in [(1, &new, "set the sequences"), (2, old, "return to an older server")] {
        let url = server.url("stint");
        shell(&commands("running/database.md", step), &server.data(), &[("DATABASE_URL", &url)]).await;
        let repairing = node(&fleet, 2, "postgres", &url, &["--adopt-database"]).await;
        new_link(&repairing).await;
        assert!(repairing.admin_client().sample::<u32>("stint_db_primary_timeline").await > Some(number * 100_000));
        let changed = repairing.client().patch(&path, &json!({ "title": step })).await;
        assert_eq!(changed.status, 200, "{}", changed.text());
        repairing.kill().await;
    }
}

#[tokio::test]
async fn a_starting_node_refuses_a_restored_dump_and_an_empty_database_beside_production() {
    let fleet = fleet("postgres", 0).await;
    let first = node(&fleet, 1, "postgres", &fleet.database_url(), &[]).await;
    new_link(&first).await;
    let staging = Postgres::start();
    let (copy, empty) = (staging.url("copy"), staging.url("empty"));
    staging.execute("CREATE DATABASE copy");
    staging.execute("CREATE DATABASE empty");
    shell(&format!("pg_dump {} | psql -Xq {copy}", fleet.primary.url("stint")), &staging.data(), &[]).await;
    migrate(&empty, &[]).await;
    for (number, url) in [(2, copy), (3, empty)] {
        let mistaken = node(&fleet, number, "postgres", &url, &[]).await;
        reports(&mistaken, "it is a new server or a copy").await;
        assert_eq!(mistaken.client().try_create(&json!({ "url": "https://example.com/" })).await.status, 503);
    }
    new_link(&first).await;
}

#[tokio::test]
async fn a_node_that_is_pointed_at_a_copy_by_mistake_does_not_stop_the_others() {
    let fleet = fleet("postgres", 0).await;
    let first = node(&fleet, 1, "postgres", &fleet.database_url(), &[]).await;
    new_link(&first).await;
    let staging = fleet.primary.upgraded();
    fleet.primary.launch();
    promote_again(&staging);
    let mistaken = node(&fleet, 2, "postgres", &database_url([staging.port()]), &[]).await;
    reports(&mistaken, "it is a new server or a copy").await;
    assert_eq!(mistaken.client().try_create(&json!({ "url": "https://example.com/" })).await.status, 503);
    new_link(&node(&fleet, 3, "postgres", &fleet.database_url(), &[]).await).await;
    assert_eq!((links(&fleet.primary), links(&staging)), (2, 1));
}

#[tokio::test]
async fn a_running_node_learns_of_a_newer_timeline_and_follows_the_name() {
    for source in ["raft", "postgres"] {
        let fleet = fleet(source, 1).await;
        let (old, new) = (&fleet.primary, &fleet.replicas[0]);
        let name = TcpProxy::to(old.port()).await;
        let running = node(&fleet, 1, source, &database_through(&name), &[]).await;
        let other = node(&fleet, 2, source, &database_url([new.port()]), &[]).await;
        new_link(&running).await;
        caught_up(old, new).await;
        new.promote();
        reaches(&other, 2).await;
        let since = Instant::now();
        reports(&running, "there is no primary").await;
        println!("with {source}, the node stopped {:?} after the other one announced the timeline", since.elapsed());
        reports(&running, "timeline 1 is behind 2").await;
        name.move_to(new.port());
        let code = new_link(&running).await;
        assert_eq!(followed(&other.client(), &code).await, "https://example.com/new");
        assert_eq!((links(old), links(new)), (1, 2));
    }
}

#[tokio::test]
async fn a_second_promotion_to_the_same_timeline_counts_as_a_new_one() {
    let fleet = fleet("postgres", 2).await;
    let (first, second) = (&fleet.replicas[0], &fleet.replicas[1]);
    let nodes = [
        node(&fleet, 1, "postgres", &fleet.database_url(), &[]).await,
        node(&fleet, 2, "postgres", &fleet.database_url(), &[]).await,
    ];
    ready(&nodes[1]).await;
    let kept = new_link(&nodes[0]).await;
    caught_up(&fleet.primary, first).await;
    caught_up(&fleet.primary, second).await;
    second.crash();
    fleet.primary.crash();
    first.promote();
    let lost = new_link(&nodes[0]).await;
    let change = async |code: &str, url: &str| {
        let changed = nodes[0].client().patch(&format!("/api/v1/links/{code}"), &json!({ "url": url })).await;
        assert_eq!(changed.status, 200, "{}", changed.text());
        eventually("the other node sees it", || async { followed(&nodes[1].client(), code).await == url }).await;
    };
    // Make many edits, so that the nodes' position in the table `changes` gets ahead of what the second replica has.
    for n in 0..40 {
        nodes[0].client().patch(&format!("/api/v1/links/{lost}"), &json!({ "title": n.to_string() })).await;
    }
    change(&lost, "https://example.com/lost").await;

    // As if the first replica had issued many more keys.
    let mark = |server: &Postgres| server.execute_on("stint", "SELECT mark FROM lanes WHERE lane = 2").parse::<u64>();
    let issued_to = mark(first).unwrap() + (1 << 27);

    first.crash();
    second.launch();
    second.promote();
    for node in &nodes {
        eventually("the lost link is gone", || async { followed(&node.client(), &lost).await.starts_with("404") })
            .await;
        reaches(node, 3).await;
        assert_ne!(new_link(node).await, lost);
        assert_eq!(followed(&node.client(), &kept).await, "https://example.com/new");
    }
    assert!(mark(second).unwrap() > issued_to, "the keys of the lost timeline are skipped");
    change(&kept, "https://example.com/changed").await;
    first.launch();
    let late = node(&fleet, 3, "postgres", &fleet.database_url(), &[]).await;
    assert_eq!(followed(&nodes[0].client(), &new_link(&late).await).await, "https://example.com/new");
    assert_eq!((links(first), links(second)), (2, 4));
}
