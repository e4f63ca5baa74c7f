//! Lookups on replicas that are near, distant or slow.

use serde_json::json;

use crate::links::databases::site::{Node, Site, alias};
use crate::support::fleet::{followed, ready, reports};
use crate::support::{eventually, in_parallel};

const FIND_LINKS: &str = "FROM links WHERE key = ANY($1)";
const FIND_ALIASES: &str = "FROM aliases WHERE alias = ANY($1)";

/// Follows the links 0 to 9 until replicas answer.
pub(super) async fn until_replicas_answer(node: &Node) {
    eventually("redirects from a replica", || async {
        let before = node.found_in("primary").await;
        node.follow(0..10).await;
        node.found_in("primary").await == before
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lookups_on_a_replica_share_statements_and_a_failed_batch_goes_to_the_primary() {
    let site = Site::start(1, 400).await;
    let standby = &site.standbys[0];
    site.primary.set_round_trip(20);
    standby.set_round_trip(20);
    let node = site.node(&[]).await;
    until_replicas_answer(&node).await;
    let before = [FIND_LINKS, FIND_ALIASES].map(|lookup| standby.statements(lookup));
    node.follow(10..330).await;
    let links = standby.statements(FIND_LINKS) - before[0];
    let aliases = standby.statements(FIND_ALIASES) - before[1];
    assert!(links > 0 && aliases > 0 && links + aliases < 640 / 3, "{links} + {aliases} statements for 640 lookups");
    assert!(node.found_in("replica").await > 200);

    // Only the standby lacks the table.
    site.primary.postgres.execute("ALTER TABLE links RENAME TO hidden");
    standby.comes_to("SELECT count(*) FROM pg_class WHERE relname = 'hidden'", 1).await;
    standby.postgres.execute("SELECT pg_wal_replay_pause()");
    site.primary.postgres.execute("ALTER TABLE hidden RENAME TO links");
    let before = node.found_in("primary").await;
    node.follow(330..400).await;
    assert_eq!(node.found_in("primary").await - before, 70);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_whose_lookups_hang_holds_up_no_other_and_the_doctor_names_it() {
    let site = Site::start(2, 100).await;
    let node = site.node(&[]).await;
    until_replicas_answer(&node).await;
    let [hung, healthy] = &site.standbys[..] else { unreachable!() };
    // One standby replays a lock, but not its release. It still passes its health checks.
    let lock = site.primary.hold("LOCK TABLE links; SELECT pg_switch_wal()").await;
    let locks = "SELECT count(*) FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND relation = 'links'::regclass";
    hung.comes_to(locks, 1).await;
    hung.postgres.execute("SELECT pg_wal_replay_pause()");
    drop(lock);
    healthy.comes_to(locks, 0).await;

    let diagnosis = async || node.client.get("/api/v1/diagnosis").await.text().to_owned();
    let before = node.found_in("replica").await;
    eventually("the doctor names the replica", || async {
        node.follow(10..60).await;
        diagnosis().await.contains(&format!("on the replica {} keep failing", hung.address()))
    })
    .await;
    node.follow(10..60).await;
    assert!(node.found_in("replica").await - before >= 25, "the other replica answers its share");
    assert!(!diagnosis().await.contains(&format!("{} keep failing", healthy.address())));
    hung.postgres.execute("SELECT pg_wal_replay_resume()");
    eventually("the warning ends", || async {
        node.follow(60..70).await;
        !diagnosis().await.contains("keep failing")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connecting_to_a_replica_outlives_the_lookup_that_began_it() {
    let site = Site::start(1, 10).await;
    let standby = &site.standbys[0];
    site.primary.set_round_trip(90);
    standby.set_round_trip(90);
    let node = site.node(&[]).await;
    // At this distance, the checks at the start take several seconds.
    node.client.create(&json!({ "url": "https://example.com/as-soon-as-ready" })).await;
    let before = standby.network.connections();
    until_replicas_answer(&node).await;
    let opened = standby.network.connections() - before;
    assert!(opened < 10, "{opened} connections");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_distant_replica_is_asked_for_reports_and_for_lookups_that_the_primary_does_not_answer() {
    let site = Site::start(1, 60).await;
    let standby = &site.standbys[0];
    standby.set_round_trip(90);
    let node = site.node(&[]).await;
    node.logs.wait_for_log("serve-1", &["a replica is distant"]).await;
    standby.postgres.crash();
    reports(&node.program, "is not in use").await;
    standby.postgres.launch();
    ready(&node.program).await;
    in_parallel(1, 0..20, |n| node.follow([n])).await;
    assert_eq!(node.found_in("primary").await, 20);
    // On a busy machine, the primary can be slow once.
    assert!(standby.statements(FIND_LINKS) + standby.statements(FIND_ALIASES) <= 2);

    eventually("a report from the replica", || async {
        assert_eq!(node.client.get(&format!("/api/v1/links/{}/stats", alias(0))).await.status, 200);
        standby.statements("FROM click_totals") > 0
    })
    .await;

    standby.postgres.execute("SELECT pg_wal_replay_pause()");
    let changed = json!({ "url": "https://example.com/changed" });
    assert_eq!(node.client.patch(&format!("/api/v1/links/{}", alias(59)), &changed).await.status, 200);
    node.follow((0..20).cycle().take(200)).await;
    site.primary.postgres.pause();
    node.follow(20..40).await;
    assert_eq!(node.found_in("replica").await, 20);
    site.primary.network.cut();
    reports(&node.program, "there is no primary").await;
    node.follow(40..59).await;
    assert!(followed(&node.client, "no-such-link").await.starts_with("503"), "only the primary confirms a 404");
    let answer = followed(&node.client, &alias(59)).await;
    assert!(answer.starts_with("503") || answer == changed["url"], "the replica's copy is outdated: {answer}");
}
