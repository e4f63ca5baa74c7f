//! Edits that overlap on one node.

use serde_json::json;

use crate::links::databases::site::{Node, Site, alias, target};
use crate::support::fleet::{create, ready, reports};
use crate::support::{eventually, in_parallel};

const BLOCKED_EDITS: &str =
    "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE '%key = $1 FOR UPDATE%'";
const CHANGED: &str = "https://example.com/changed";

async fn edit(node: &Node, link: usize) -> u16 {
    node.client.patch(&format!("/api/v1/links/{}", alias(link)), &json!({ "url": CHANGED })).await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn edits_of_different_links_overlap_on_a_quarter_of_the_pool() {
    let site = Site::start(0, 20).await;
    let node = site.node(&[]).await;
    let lock = site.primary.hold("SELECT FROM links FOR UPDATE").await;
    let (statuses, ()) = tokio::join!(in_parallel(8, 0..8, |link| edit(&node, link)), async {
        site.primary.comes_to(BLOCKED_EDITS, 4).await;
        node.follow(10..20).await;
        create(&node.client, "https://example.com/meanwhile").await;
        assert_eq!(site.primary.number(BLOCKED_EDITS), 4);
        drop(lock);
    });
    assert_eq!(statuses, [200; 8]);

    // Edits of one link take only one connection, and those of other links pass them.
    let lock = site.primary.hold(&format!("SELECT FROM links WHERE url = '{}' FOR UPDATE", target(10))).await;
    let (statuses, ()) = tokio::join!(in_parallel(6, [10; 6], |link| edit(&node, link)), async {
        site.primary.comes_to(BLOCKED_EDITS, 1).await;
        assert_eq!(edit(&node, 11).await, 200);
        assert_eq!(site.primary.number(BLOCKED_EDITS), 1);
        drop(lock);
    });
    assert_eq!(statuses, [200; 6]);

    let small = site.node(&[("STINT_DATABASE__POOL_SIZE", "1")]).await;
    let (statuses, ()) = tokio::join!(in_parallel(8, 0..8, |link| edit(&small, link)), small.follow(12..20));
    assert_eq!(statuses, [200; 8]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overlapping_edits_are_all_recorded_while_the_sequence_is_behind_its_rows() {
    let site = Site::start(0, 16).await;
    let rows = "INSERT INTO changes (seq, key, version) OVERRIDING SYSTEM VALUE SELECT generate_series(9, 500), 1, 0";
    site.primary.postgres.execute(rows);
    let node = site.node(&[]).await;
    site.primary.set_round_trip(40);
    assert_eq!(in_parallel(8, 0..16, |link| edit(&node, link)).await, [200; 16]);
    assert_eq!(site.primary.number("SELECT count(DISTINCT key) FROM changes WHERE seq > 500"), 16);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn edits_that_take_the_same_names_in_different_orders_do_not_deadlock() {
    let site = Site::start(0, 4).await;
    let node = site.node(&[]).await;
    site.primary.set_round_trip(10);
    let add_names = async |link: usize| {
        let mut names = ["name-one", "name-two", "name-three", "name-four"];
        names.rotate_left(link);
        let path = format!("/api/v1/links/{}", alias(link));
        node.client.patch(&path, &json!({ "other_names": names })).await.status.as_u16()
    };
    let mut statuses = in_parallel(4, 0..4, add_names).await;
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 409, 409, 409]);
    assert!(!site.primary.postgres.log().contains("deadlock detected"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn edits_that_wait_for_a_synchronous_standby_fail_and_leave_connections_for_redirects() {
    let site = Site::start(1, 20).await;
    let standby = &site.standbys[0].postgres;
    site.primary.postgres.wait_for(&[standby]);
    let node = site.node(&[]).await;
    standby.pause();
    let waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query = 'COMMIT'";
    let (statuses, ()) = tokio::join!(in_parallel(8, 0..8, |link| edit(&node, link)), async {
        site.primary.comes_to(waiting, 4).await;
        node.follow(10..20).await;
    });
    assert_eq!(statuses, [503; 8]);
    reports(&node.program, "commits wait for a synchronous standby").await;
    standby.resume();
    ready(&node.program).await;
    assert_eq!(in_parallel(8, 0..8, |link| edit(&node, link)).await, [200; 8]);
    eventually("the new target", || async { node.client.location(&alias(0)).await == CHANGED }).await;
}
