//! Members whose data lacks entries that they have confirmed: after a flipped bit, as a copy, or after a rollback.

use std::assert_matches;
use std::fs;
use std::path::Path;

use rustix::process::Signal;
use serde_json::json;

use crate::support::faults::{self, DISK_HANGS};
use crate::support::{Client, Cluster, Program, draw, eventually, last_line, run};

const HEALTHY: &str = "healthy: the group survives the loss of 1";
/// A restore skips at least this many IDs.
pub(super) const RESTORED: u64 = 1 << 28;

async fn create_ordered(client: &Client, name: &str) {
    let created = client.post("/api/v1/namespaces", &json!({ "name": name, "ordered": true })).await;
    assert_matches!(created.status.as_u16(), 200 | 201, "{created:?}");
}

/// Three allocators, and a node with the ordered namespace `orders`.
async fn start() -> (Cluster, Program) {
    let cluster = Cluster::start_three().await;
    let node = cluster.serve(1, &[]).await;
    create_ordered(&node.client(), "orders").await;
    cluster.wait_for_verdict(HEALTHY).await;
    (cluster, node)
}

/// The leader, and then its followers.
async fn roles(cluster: &Cluster) -> [u64; 3] {
    let leader = cluster.wait_for_leader().await;
    [leader, leader % 3 + 1, (leader + 1) % 3 + 1]
}

async fn next_id(node: &Program) -> u64 {
    let id = std::sync::OnceLock::new();
    eventually("an ID", || async {
        let answer = node.client().post("/api/v1/ids", &json!({ "namespace": "orders" })).await;
        answer.json()["ids"][0].as_u64().is_some_and(|found| id.set(found).is_ok())
    })
    .await;
    id.into_inner().unwrap()
}

pub(super) async fn back_up(cluster: &Cluster, member: u64) {
    cluster.node(member).signal(Signal::STOP);
    in_directory(cluster, &format!("cp -a {member} backup-{member}")).await;
    cluster.node(member).signal(Signal::CONT);
}

pub(super) async fn restore(cluster: &Cluster, member: u64) {
    in_directory(cluster, &format!("rm -r {member} && cp -a backup-{member} {member}")).await;
}

/// Like the rollback of a volume, this leaves a directory that looks like the original.
pub(super) async fn roll_back(cluster: &Cluster, member: u64) {
    in_directory(cluster, &format!("cp backup-{member}/raft/raft.* {member}/raft")).await;
}

async fn in_directory(cluster: &Cluster, commands: &str) {
    crate::support::shell(commands, cluster.dir.path(), &[]).await;
}

/// Flips a bit in redb's current commit slot, which the tenth byte of the file selects.
fn damage_last_commit(data: &Path) {
    let file = data.join("raft/raft.redb");
    let mut bytes = fs::read(&file).unwrap();
    let commit = 64 + 128 * usize::from(bytes[9] & 1);
    bytes[commit + 20] ^= 1;
    fs::write(file, bytes).unwrap();
}

#[tokio::test]
async fn a_member_with_a_flipped_bit_in_its_last_commit_refuses_to_start() {
    let (mut cluster, node) = start().await;
    let [leader, behind, damaged] = roles(&cluster).await;
    cluster.take(behind).terminate().await;
    let issued = draw(&node.client(), 100).await[99];
    for member in [damaged, leader] {
        cluster.take(member).kill().await;
    }
    damage_last_commit(&cluster.data(damaged));
    let line = cluster.refused(damaged, &[]).await;
    assert!(line.contains("is damaged: replace this member") && line.contains("writes that were confirmed"), "{line}");
    for member in [behind, leader] {
        cluster.start(member, &[]).await;
    }
    assert!(next_id(&node).await > issued);
}

#[tokio::test]
async fn one_process_with_such_a_bit_continues_only_with_repair_ids() {
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("data");
    let dev = Program::start(&data).await;
    create_ordered(&dev.client(), "orders").await;
    draw(&dev.client(), 100_000).await;
    dev.kill().await;
    damage_last_commit(&data);
    let ports = [("STINT_HTTP__LISTEN", "127.0.0.1:0"), ("STINT_ADMIN__LISTEN", "127.0.0.1:0")];
    let line = last_line(&run(&["dev", "--data-dir", data.to_str().unwrap()], &ports).await, 1);
    assert!(line.contains("is damaged") && line.contains("--repair-ids"), "{line}");
    assert!(next_id(&Program::start_with_flags(&data, &["--repair-ids"], &[]).await).await > RESTORED);
}

#[tokio::test]
async fn a_copy_forms_no_majority_with_a_member_that_is_behind_and_catches_up_later() {
    let (mut cluster, node) = start().await;
    let [leader, behind, copied] = roles(&cluster).await;
    back_up(&cluster, copied).await;
    cluster.take(behind).terminate().await;
    next_id(&node).await;
    let issued = draw(&node.client(), 100_000).await[99_999];
    for program in [node, cluster.take(leader), cluster.take(copied)] {
        program.kill().await;
    }
    restore(&cluster, copied).await;
    for member in [behind, copied] {
        cluster.start(member, &[]).await;
    }
    let node = cluster.serve(2, &[]).await;
    node.client().post("/api/v1/ids", &json!({ "namespace": "orders" })).await.problem(503, "unavailable");
    cluster.wait_for_verdict(&format!("node {copied} may have lost entries")).await;
    cluster.wait_for_log(&copied.to_string(), &["is a copy", "Replacing a member"]).await;

    cluster.start(leader, &[]).await;
    cluster.wait_for_verdict(HEALTHY).await;
    cluster.take(leader).kill().await;
    assert!((issued + 1..RESTORED).contains(&next_id(&node).await));
}

#[tokio::test]
async fn a_follower_whose_log_went_back_says_so_and_is_healthy_only_when_it_has_caught_up() {
    let (mut cluster, node) = start().await;
    let [_, other, follower] = roles(&cluster).await;
    back_up(&cluster, follower).await;
    // With the other follower stopped, this follower must acknowledge the next grant.
    cluster.take(other).terminate().await;
    let issued = next_id(&node).await;
    let term = cluster.status().await.unwrap()["term"].clone();
    cluster.start(other, &[]).await;
    cluster.wait_for_verdict(HEALTHY).await;
    cluster.take(follower).kill().await;
    roll_back(&cluster, follower).await;
    cluster.start(follower, &[]).await;
    // On a busy machine, there may be a new leader, which doesn't know what the follower had.
    eventually("the follower notices the loss, and catches up", || async {
        let log = cluster.log(&follower.to_string());
        let has_noticed = log.contains("the log of this member went back") && log.contains("counts again");
        has_noticed || cluster.status().await.is_some_and(|status| status["term"].as_u64() > term.as_u64())
    })
    .await;
    cluster.wait_for_verdict(HEALTHY).await;
    cluster.take(other).kill().await;
    assert!((issued + 1..RESTORED).contains(&next_id(&node).await));
}

#[tokio::test]
async fn a_follower_whose_disk_hangs_is_not_healthy() {
    let (mut cluster, node) = start().await;
    let [.., follower] = roles(&cluster).await;
    cluster.take(follower).terminate().await;
    cluster.start_with(follower, &faults::environment(cluster.dir.path()).await).await;
    cluster.wait_for_verdict(HEALTHY).await;
    fs::write(cluster.dir.path().join(DISK_HANGS), "").unwrap();
    next_id(&node).await;
    cluster.wait_for_verdict(&format!("no further failure: voter {follower} runs but takes no entries")).await;
    fs::remove_file(cluster.dir.path().join(DISK_HANGS)).unwrap();
    cluster.wait_for_verdict(HEALTHY).await;
}

#[tokio::test]
async fn if_most_members_are_copies_all_skip_as_after_a_restore() {
    let (mut cluster, node) = start().await;
    let [leader, behind, follower] = roles(&cluster).await;
    for member in [leader, follower] {
        back_up(&cluster, member).await;
    }
    next_id(&node).await;
    cluster.take(behind).terminate().await;
    next_id(&node).await;
    for program in [node, cluster.take(leader), cluster.take(follower)] {
        program.kill().await;
    }
    for member in [leader, follower] {
        restore(&cluster, member).await;
    }
    let cluster = cluster.start_all().await;
    assert!(next_id(&cluster.serve(2, &[]).await).await > RESTORED);
    cluster.wait_for_verdict(HEALTHY).await;
}

#[tokio::test]
async fn running_nodes_make_a_group_that_was_rolled_back_skip_once() {
    let (mut cluster, node) = start().await;
    let nodes = [node, cluster.serve(2, &[]).await];
    for member in 1..=3 {
        back_up(&cluster, member).await;
    }
    let mut last = 0;
    for is_rolled_back in [false, true, false] {
        for node in &nodes {
            next_id(node).await;
            last = draw(&node.client(), 100_000).await[99_999];
        }
        for member in 1..=3 {
            cluster.take(member).kill().await;
            if is_rolled_back {
                roll_back(&cluster, member).await;
            }
        }
        cluster = cluster.start_all().await;
        let next = [next_id(&nodes[0]).await, next_id(&nodes[1]).await];
        assert!(last < next[0] && (next[1] - last > RESTORED / 2) == is_rolled_back, "{next:?} after {last}");
    }
    let logs = || ["1", "2", "3"].map(|member| cluster.log(member)).concat();
    let alarms = || logs().matches("the allocators were rolled back").count();
    eventually("an alarm", || async { alarms() > 0 }).await;
    assert_eq!(alarms(), 1, "{}", logs());
    assert!(last > RESTORED);
}

#[tokio::test]
async fn a_member_that_missed_the_rollback_of_the_others_does_not_join_their_history() {
    let (mut cluster, node) = start().await;
    let [intact, others @ ..] = roles(&cluster).await;
    for member in others {
        back_up(&cluster, member).await;
    }
    for _ in 0..20 {
        next_id(&node).await;
    }
    for member in 1..=3 {
        cluster.take(member).kill().await;
    }
    for member in others {
        roll_back(&cluster, member).await;
        cluster.start(member, &[]).await;
    }
    // The new log is first shorter than the old one, and then longer.
    for entries in [1, 40] {
        for _ in 0..entries {
            assert!(next_id(&node).await > RESTORED);
        }
        let said = cluster.refused(intact, &[]).await;
        assert!(said.contains("different histories") && said.contains("replace this member"), "{said}");
    }
}

#[tokio::test]
async fn a_member_with_a_later_snapshot_makes_the_others_recover_before_it_exits() {
    let (mut cluster, node) = start().await;
    let [latest, older @ ..] = roles(&cluster).await;
    for member in older {
        back_up(&cluster, member).await;
    }
    let mut issued = 0;
    for _ in 0..3 {
        issued = draw(&node.client(), 100_000).await[99_999];
    }
    node.kill().await;
    for member in older {
        cluster.take(member).kill().await;
        roll_back(&cluster, member).await;
    }
    cluster.take(latest).kill().await;
    for member in older {
        cluster.start(member, &[]).await;
    }
    let node = cluster.serve(2, &[]).await;
    assert!(next_id(&node).await < issued, "nobody knows of the rollback yet");

    let said = cluster.refused(latest, &[]).await;
    assert!(next_id(&node).await > RESTORED, "{said}");
    assert!(said.contains("different histories") && said.contains("replace this member"), "{said}");
}

#[tokio::test]
async fn a_running_member_keeps_its_entries_until_it_has_made_a_leader_without_them_recover() {
    let (mut cluster, node) = start().await;
    let [leader, other, witness] = roles(&cluster).await;
    for member in [leader, other] {
        back_up(&cluster, member).await;
    }
    for _ in 0..20 {
        next_id(&node).await;
    }
    cluster.wait_for_verdict(HEALTHY).await;
    node.kill().await;
    // The new leader's entries wait in this member's socket, and arrive before its next poll.
    cluster.node(witness).signal(Signal::STOP);
    for member in [leader, other] {
        cluster.take(member).kill().await;
        roll_back(&cluster, member).await;
    }
    for member in [leader, other] {
        cluster.start(member, &[]).await;
    }
    let node = cluster.serve(2, &[]).await;
    assert!(next_id(&node).await < RESTORED, "nobody knows of the rollback yet");

    cluster.node(witness).signal(Signal::CONT);
    assert_eq!(cluster.take(witness).ended().await, Some(1));
    let log = cluster.log(&witness.to_string());
    assert!(log.contains("different histories"), "{log}");
    assert!(next_id(&node).await > RESTORED);
}
