//! Entries that a member has stored, without knowing whether they were committed. They confirm nothing, and an export
//! that lacks them repeats no ID.

use serde_json::json;

use super::sickness::{set_fault, start_on};
use crate::support::faults::DISK_HANGS;
use crate::support::{Cluster, Program, RespClient, eventually, free_address, last_line, run_client};

/// A group with the pattern `invoice.*`, a node, and the address of the node's Redis port.
async fn start(size: u64) -> (Cluster, Program, String) {
    let (cluster, address) = (start_on(size, "127.0.0.1").await, free_address());
    let node = cluster.serve(1, &[("STINT_RESP__LISTEN", &address)]).await;
    let pattern = json!({ "pattern": "invoice.*", "compact": true, "max": 9999 });
    assert!(node.client().post("/api/v1/patterns", &pattern).await.status.is_success());
    (cluster, node, address)
}

/// Runs `change` while only the leader can store entries. Then kills all members, and starts only that one again.
/// Returns the other members.
async fn store_without_commit(cluster: &mut Cluster, change: impl Future<Output = ()>) -> Vec<u64> {
    let leader = cluster.wait_for_leader().await;
    let others: Vec<_> = cluster.addresses.keys().copied().filter(|member| *member != leader).collect();
    set_fault(cluster, &others, DISK_HANGS, true);
    change.await;
    for member in others.iter().chain([&leader]) {
        cluster.take(*member).kill().await;
    }
    start_alone(cluster, leader).await;
    others
}

async fn start_alone(cluster: &mut Cluster, member: u64) {
    cluster.start(member, &[]).await;
    eventually("the member answers", || async { cluster.status().await.is_some() }).await;
}

/// Exports from the last member, stops it, and imports into a new group. Returns that group, and what both commands said.
async fn replace(mut cluster: Cluster, survivor: u64) -> (Cluster, String) {
    let new = Cluster::of(1).start_all().await;
    let file = new.dir.path().join("allocators.json").display().to_string();
    let exported = cluster.command(&["export", &file]).await;
    last_line(&exported, 0);
    cluster.take(survivor).kill().await;
    let imported = new.command(&["import", &file]).await;
    last_line(&imported, 0);
    (new, String::from_utf8([exported.stderr, imported.stderr].concat()).unwrap())
}

fn survivor(others: &[u64]) -> u64 {
    (1..=5).find(|member| !others.contains(member)).unwrap()
}

#[tokio::test]
async fn a_seed_or_a_max_that_only_one_member_has_stored_is_neither_confirmed_nor_shown() {
    for (size, is_seed) in [(3, true), (5, true), (3, false)] {
        let (mut cluster, node, address) = start(size).await;
        let client = node.client();
        let path = "/api/v1/namespaces/invoice.7";
        assert_eq!(client.patch(path, &json!({ "floor": 1 })).await.status, 200);
        let is_confirmed = async || {
            if is_seed {
                RespClient::signed_in(&address, &node.key).await.unwrap().ask("SET invoice:7 500 NX").await == "$-1"
            } else {
                client.patch(path, &json!({ "max": 99_999 })).await.status == 200
            }
        };
        let others = store_without_commit(&mut cluster, async { assert!(!is_confirmed().await) }).await;
        eventually("the node reaches the member", || async { client.get(path).await.status == 200 }).await;
        let shown = client.get(path).await.json();
        assert_eq!([&shown["floor"], &shown["limit"]], [1, 10_000], "{shown}");
        for _ in 0..2 {
            assert!(!is_confirmed().await, "the repeated change was confirmed without a majority");
        }

        cluster.take(survivor(&others)).kill().await;
        for member in others {
            cluster.start(member, &[]).await;
        }
        eventually("the others confirm the change", is_confirmed).await;
        let shown = client.get(path).await.json();
        assert_eq!([&shown["floor"], &shown["limit"]], if is_seed { [501, 10_000] } else { [1, 100_000] }, "{shown}");
    }
}

#[tokio::test]
async fn the_export_of_a_restarted_follower_never_lets_a_confirmed_tenant_begin_below_its_start() {
    for size in [3, 5] {
        let mut cluster = Cluster::of(size).start_all().await;
        let node = cluster.serve(1, &[]).await;
        for command in ["patterns create tickets.*", "namespaces create tickets.large --start 5000000000000"] {
            assert!(run_client(&node, &command.split(' ').collect::<Vec<_>>()).await.status.success());
        }
        // Reading the status would commit an entry, which tells the followers of the earlier ones.
        let metric = async |member, name| cluster.node(member).admin_client().sample::<u64>(name).await;
        let follower = if metric(1, "stint_raft_is_leader").await == Some(1) { 2 } else { 1 };
        let has_all = async || {
            let mut indexes = Vec::new();
            for member in 1..=size {
                indexes.push(metric(member, "stint_raft_last_log_index").await);
            }
            indexes.iter().all(|index| *index == indexes[0] && *index >= Some(3))
        };
        eventually("all members have stored the tenant", has_all).await;
        for member in 1..=size {
            cluster.take(member).kill().await;
        }
        start_alone(&mut cluster, follower).await;

        let (new, said) = replace(cluster, follower).await;
        let node = new.serve(1, &[]).await;
        let answer = node.client().post("/api/v1/ids", &json!({ "namespace": "tickets.large", "count": 1 })).await;
        if answer.status == 200 {
            assert!(answer.json()["ids"][0].as_u64() >= Some(5_000_000_000_000), "{answer:?}");
        } else {
            answer.problem(409, "namespace-paused");
            assert!(said.contains("confirmed: tickets.*\n") && said.contains("PAUSED: tickets.*;"), "{said}");
        }
    }
}

#[tokio::test]
async fn an_export_names_a_pool_that_may_not_be_committed_and_leaves_it_out() {
    let (mut cluster, node, _) = start(3).await;
    let first = json!({ "name": "first", "first": 0, "size": 8 });
    assert!(node.client().post("/api/v1/pools", &first).await.status.is_success());
    let create = async {
        let pool = json!({ "name": "java", "first": 64, "size": 32 });
        assert!(node.client().post("/api/v1/pools", &pool).await.status.is_server_error());
    };
    let others = store_without_commit(&mut cluster, create).await;
    let (new, said) = replace(cluster, survivor(&others)).await;
    assert!(said.contains("may have been confirmed: a change of the pool java;"), "{said}");
    assert!(said.contains("PAUSED: invoice.*;"), "{said}");
    let pools = run_client(&new.serve(1, &[]).await, &["pools", "list"]).await;
    let pools = String::from_utf8(pools.stdout).unwrap();
    assert!(pools.contains("first") && !pools.contains("java"), "{pools}");
}
