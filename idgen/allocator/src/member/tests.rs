//! Members that communicate over TCP on this machine, each with a log on a real disk.

mod batches;
mod cluster;
mod freshness;
mod questions;
mod settings;
mod silence;
mod windows;
mod witnesses;

use std::assert_matches;
use std::collections::BTreeSet;
use std::time::Duration;

use openraft::ChangeMembers;
use stint_idgen::allocator::{Command, Reply};
use stint_idgen::snowflake::Epoch;
use stint_testbed::{DEADLINE, wait_for};

use self::cluster::TestCluster;
use super::super::testing::{create_links, grant, granted};
use crate::ports::coordination::{Allocator, CoordinationError, MemberChange, MemberError};

#[tokio::test]
async fn three_empty_nodes_found_one_cluster_and_grant_through_any_of_them() {
    let cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    let mut ends = Vec::new();
    for request in 1..=20 {
        let grant = granted(holder.submit(grant(1, request)).await.unwrap());
        assert!(ends.last().is_none_or(|end| grant.range.start() >= *end));
        ends.push(grant.range.end());
    }
    // Each member accepts commands; followers pass them on to the leader.
    for node in cluster.nodes() {
        let holder = cluster.holder_through(node.node_id);
        let reply = holder.submit(grant(u128::from(node.node_id) + 10, 1)).await.unwrap();
        assert!(granted(reply).range.start() >= *ends.last().unwrap());
    }
    let status = holder.status().await.unwrap();
    assert_eq!((status.voters, status.members.len()), (vec![1, 2, 3], 3));
    assert_eq!(holder.cluster_id().unwrap().len(), 32);
    cluster.stop().await;
}

#[tokio::test]
async fn a_retry_through_another_member_is_answered_with_the_same_grant() {
    let cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let mut grants = Vec::new();
    for node in cluster.nodes() {
        let holder = cluster.holder_through(node.node_id);
        grants.push(granted(holder.submit(grant(7, 1)).await.unwrap()));
    }
    assert!(grants.iter().all(|grant| *grant == grants[0]), "{grants:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn a_leader_that_stops_transfers_leadership_and_can_return() {
    let mut cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    let leader = cluster.leader().await;
    // Without elections, only a transfer can give the others a leader.
    for node in cluster.nodes() {
        node.group().raft().runtime_config().elect(false);
    }
    cluster.stop_node(leader).await;
    granted(holder.submit(grant(1, 1)).await.unwrap());
    cluster.start_node(leader, false);
    cluster.wait_for_leader().await;
    assert_ne!(cluster.leader().await, leader);
    cluster.stop().await;
}

#[tokio::test]
async fn a_command_that_waits_for_a_silent_leader_is_committed_by_the_next_one() {
    let cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let leader = cluster.leader().await;
    let follower = cluster.nodes().find(|node| node.node_id != leader).unwrap();
    let holder = cluster.holder_through(follower.node_id);
    cluster.silence_node(leader);
    granted(holder.submit(grant(1, 1)).await.unwrap());
    cluster.stop().await;
}

#[tokio::test]
async fn a_client_doesnt_keep_trying_a_leader_that_only_the_others_can_reach() {
    let cluster = TestCluster::found(3).await;
    let holder = cluster.holder_cut_off_from(cluster.leader().await);
    holder.submit(create_links()).await.unwrap();
    // A call to the unreachable leader takes 500 ms to fail, so an answer within 450 ms shows that none was tried.
    let submit = async || tokio::time::timeout(Duration::from_millis(450), holder.submit(create_links())).await.ok();
    holder.submit(create_links()).await.unwrap();
    wait_for("a command that doesn't wait for the leader", submit).await.unwrap();
    cluster.stop().await;
}

#[tokio::test]
async fn a_leader_that_nobody_can_call_is_replaced_although_one_member_has_never_heard_of_it() {
    let mut cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let follower = cluster.leader().await;
    let leader = follower % 3 + 1;
    let uninformed = leader % 3 + 1;
    cluster.stop_node(uninformed).await;
    cluster.holder().change_members(MemberChange::Transfer { to: Some(leader) }).await.unwrap();
    for (from, to) in [(follower, leader), (uninformed, leader), (leader, uninformed)] {
        cluster.silence_calls(from, to);
    }
    cluster.start_node(uninformed, false);
    let holder = cluster.holder_cut_off_from(leader);
    granted(wait_for("a grant", async || holder.submit(grant(1, 1)).await.ok()).await);
    cluster.stop().await;
}

/// The follower passes the change on before it can notice that the leader is silent.
#[tokio::test]
async fn a_silent_leader_holds_up_no_change_of_members() {
    let cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let leader = cluster.leader().await;
    let holder = cluster.holder_through(1 + leader % 3);
    cluster.silence_node(leader);
    // A follower that waited for the leader's answer would take a minute.
    let removal = holder.change_members(MemberChange::Remove { node_id: leader });
    tokio::time::timeout(DEADLINE, removal).await.expect("it doesn't wait for the leader").unwrap();
    let expected: Vec<_> = (1..=3).filter(|node_id| *node_id != leader).collect();
    assert_eq!(holder.status().await.unwrap().voters, expected);
    // The removal can be repeated, for example after its answer was lost. Other numbers are refused.
    holder.change_members(MemberChange::Remove { node_id: leader }).await.unwrap();
    let refused = holder.change_members(MemberChange::Remove { node_id: 9 }).await.unwrap_err();
    assert_eq!(refused.to_string(), "there is no member 9");
    cluster.stop().await;
}

/// The follower that passes the transfer on becomes the leader before the former one has answered.
#[tokio::test]
async fn a_transfer_through_the_next_leader_happens_only_once() {
    let cluster = TestCluster::found(2).await;
    let next = 3 - cluster.leader().await;
    cluster.holder_through(next).change_members(MemberChange::Transfer { to: None }).await.unwrap();
    assert_eq!(cluster.leader().await, next);
    cluster.stop().await;
}

#[tokio::test]
async fn without_a_quorum_commands_fail_and_after_its_return_they_succeed() {
    let mut cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    cluster.stop_node(1).await;
    cluster.stop_node(2).await;
    let refused = holder.submit(grant(1, 1)).await.unwrap_err();
    assert_matches!(refused, CoordinationError::Unavailable { .. } | CoordinationError::OutcomeUnknown { .. });
    cluster.start_node(1, false);
    let first = wait_for("a grant", async || holder.submit(grant(1, 1)).await.ok()).await;
    assert_eq!(granted(first).range.start(), 1);
    cluster.stop().await;
}

#[tokio::test]
async fn a_new_group_takes_its_first_command_of_each_kind_while_a_member_is_down() {
    let mut cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    let answer = async |command: Command| wait_for("a reply", async || holder.submit(command.clone()).await.ok()).await;
    cluster.stop_node(3).await;
    cluster.wait_for_leader().await;
    let noted = answer(Command::NoteExport).await;
    assert!(!matches!(noted, Reply::Refused(_)), "{noted:?}");
    assert_eq!(answer(Command::MoveEpoch { epoch: Epoch::new(1_420_070_400_000).unwrap() }).await, Reply::EpochMoved);
    cluster.stop().await;
}

#[tokio::test]
async fn members_can_be_added_and_removed_while_ids_are_granted() {
    let mut cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    let address = cluster.start_node(4, false);
    // The new node may not listen on its port yet.
    wait_for("node 4 joins", async || {
        holder.change_members(MemberChange::Add { node_id: 4, address: address.clone() }).await.ok()
    })
    .await;
    granted(holder.submit(grant(1, 1)).await.unwrap());
    let leader = cluster.leader().await;
    holder.change_members(MemberChange::Remove { node_id: leader }).await.unwrap();
    granted(holder.submit(grant(1, 2)).await.unwrap());
    let status = holder.status().await.unwrap();
    let expected: Vec<_> = (1..=4).filter(|id| *id != leader).collect();
    assert_eq!(status.voters, expected);
    // A removed member's node ID can't be used again, whether the directory is empty or not.
    cluster.wipe_node(leader).await;
    let address = cluster.start_node(leader, false);
    let refused = wait_for("a refusal", async || {
        let change = MemberChange::Add { node_id: leader, address: address.clone() };
        match holder.change_members(change).await {
            Err(MemberError::Refused(why)) if !why.contains("connect") => Some(why),
            _ => None,
        }
    })
    .await;
    assert!(refused.contains("number"), "{refused}");
    cluster.stop().await;
}

/// The check before a change can't foresee that a member fails right after it.
#[tokio::test]
async fn a_removal_that_lost_its_majority_can_be_completed_or_undone() {
    for is_undone in [false, true] {
        let mut cluster = TestCluster::found(3).await;
        let dead = 1 + cluster.leader().await % 3;
        cluster.stop_node(dead).await;
        let leader = cluster.leader().await;
        let removed = 6 - leader - dead;
        // Record the identity of the member's data directory first, as a real removal does.
        let incarnation = u128::from_str_radix(&cluster.node(removed).group().identity().incarnation, 16).unwrap();
        cluster.holder().submit(Command::AdmitMember { node_id: removed, incarnation }).await.unwrap();
        let change = ChangeMembers::RemoveVoters(BTreeSet::from([removed]));
        let changing = cluster.node(leader).group().raft().change_membership(change, false);
        tokio::time::timeout(Duration::from_millis(500), changing).await.unwrap_err();
        let holder = cluster.holder();
        assert!(holder.submit(create_links()).await.is_err(), "a majority without the removed member is missing");

        cluster.start_node(dead, false);
        wait_for("the group goes on", async || holder.submit(create_links()).await.ok()).await;
        let address = cluster.address(removed);
        let change = if is_undone {
            MemberChange::Add { node_id: removed, address }
        } else {
            MemberChange::Remove { node_id: removed }
        };
        // A leader that has kept its term completes the removal by itself, and refuses other changes meanwhile.
        wait_for("the change", async || holder.change_members(change.clone()).await.ok()).await;
        let status = holder.status().await.unwrap();
        assert_eq!(status.voters, (1..=3).filter(|id| is_undone || *id != removed).collect::<Vec<_>>());
        cluster.stop().await;
    }
}

/// Each of the two removals would leave a majority, but both together would not.
#[tokio::test]
async fn a_removal_is_refused_when_the_members_change_after_its_check() {
    let mut cluster = TestCluster::found(4).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    let leader = cluster.leader().await;
    let [dead, first, second] = [0, 1, 2].map(|place| 1 + (leader + place) % 4);
    cluster.stop_node(dead).await;
    let group = cluster.node(leader).group();
    let unchecked = group.raft().change_membership(ChangeMembers::RemoveVoters(BTreeSet::from([first])), false);
    let checked = group.change_members(MemberChange::Remove { node_id: second });
    let (removed, refused) = tokio::join!(unchecked, checked);
    removed.unwrap();
    assert_matches!(refused, Err(MemberError::Refused(_)));
    granted(holder.submit(grant(1, 1)).await.unwrap());
    cluster.stop().await;
}

#[tokio::test]
async fn a_member_whose_data_was_deleted_is_refused_with_instructions() {
    let mut cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    granted(holder.submit(grant(1, 1)).await.unwrap());
    cluster.wipe_node(2).await;
    let failure = cluster.start_node_that_fails(2, true).await;
    assert!(failure.contains("doesn't know this empty data directory"), "{failure}");
    assert!(failure.contains("stint cluster remove 2"), "{failure}");
    // With node 3 stopped, commands must fail: the wiped node 2 must not form a quorum with node 1.
    cluster.stop_node(3).await;
    cluster.start_node(2, false);
    assert!(holder.submit(grant(1, 2)).await.is_err());
    cluster.start_node(3, false);
    wait_for("a grant", async || holder.submit(grant(1, 2)).await.ok()).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_follower_that_is_far_behind_is_brought_up_by_a_snapshot() {
    let mut cluster =
        TestCluster::found_with(3, |options| (options.snapshot_every, options.entries_kept) = (50, 10)).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    let follower = (1..=3).find(|id| *id != 3).unwrap();
    cluster.stop_node(follower).await;
    for request in 1..=300 {
        granted(holder.submit(grant(1, request)).await.unwrap());
    }
    cluster.start_node(follower, false);
    let last = holder.status().await.unwrap().last_applied_index;
    wait_for("the follower catches up", async || {
        let status = cluster.node(follower).try_group()?.status().await.unwrap();
        (status.last_applied_index >= last).then_some(())
    })
    .await;
    let floor = cluster.node(follower).group().floor(&super::super::testing::links());
    assert_eq!(floor, Some(1 + 300 * 10));
    cluster.stop().await;
}

#[tokio::test]
async fn a_wrong_secret_or_cluster_is_refused_with_a_reason() {
    let cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let other_secret = cluster.holder_with(Some("another secret, long enough"), None);
    let refused = other_secret.submit(Command::RaiseTimeline { timeline: 1 }).await.unwrap_err();
    assert!(chain(&refused).contains("the cluster secret doesn't match on node"), "{}", chain(&refused));
    let other_cluster = cluster.holder_with(Some(cluster::SECRET), Some("00".repeat(16)));
    let refused = other_cluster.submit(Command::RaiseTimeline { timeline: 1 }).await.unwrap_err();
    assert!(chain(&refused).contains("and the call is from cluster 0000"), "{}", chain(&refused));
    cluster.stop().await;
}

#[tokio::test]
async fn the_audit_shows_every_grant_once_on_every_member() {
    use futures_util::TryStreamExt;
    use stint_idgen::allocator::AuditEvent;

    let cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    holder.submit(create_links()).await.unwrap();
    for request in 1..=10 {
        granted(holder.submit(grant(1, request)).await.unwrap());
        granted(holder.submit(grant(1, request)).await.unwrap());
    }
    let records: Vec<_> = holder.audit(None, false).await.unwrap().try_collect().await.unwrap();
    let starts: Vec<_> = records
        .iter()
        .filter_map(|record| match &record.event {
            AuditEvent::Granted { grant, .. } => Some(grant.range.start()),
            _ => None,
        })
        .collect();
    assert_eq!(starts, (0..10).map(|n| 1 + n * 10).collect::<Vec<_>>());
    assert!(records.iter().all(|record| record.violation.is_none()));
    cluster.stop().await;
}

fn chain(error: &dyn std::error::Error) -> String {
    crate::ports::error_chain::Chain(error).to_string()
}
