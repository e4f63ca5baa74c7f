//! A leader issues IDs from its memory only while a majority confirms that it leads.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use stint_idgen::allocator::MAX_IDS_AT_ONCE;
use stint_testbed::wait_for;

use super::cluster::TestCluster;
use crate::group::Group;
use crate::ports::coordination::{Allocator, MemberChange};
use crate::recent_entries::Progress;
use crate::rpc::batch;
use crate::testing::{create_orders, first, orders, take};

/// A group whose leader has a window of 1,000 IDs, and that leader.
async fn with_window(size: u64) -> (TestCluster, Arc<Group>) {
    let cluster = TestCluster::found_with(size, |options| options.submit_timeout = Duration::from_secs(1)).await;
    cluster.nodes().for_each(|node| node.group().use_ordered_window(1_000));
    cluster.holder().submit(create_orders()).await.unwrap();
    let leader = wait_for("a window", async || {
        let leader = cluster.node(cluster.leader().await).group();
        let taken = first(&leader.submit(take(1_000)).await.ok()?);
        (leader.floor(&orders()) == Some(taken + 2_000)).then(|| Arc::clone(leader))
    })
    .await;
    (cluster, leader)
}

#[tokio::test]
async fn a_leader_that_was_just_cut_off_issues_nothing_from_its_window() {
    let (cluster, leader) = with_window(3).await;
    cluster.holder().submit(take(1)).await.unwrap();
    cluster.silence_node(leader.identity().node_id);
    leader.submit(take(1)).await.unwrap_err();
    assert!(Some(first(&cluster.holder().submit(take(1)).await.unwrap())) >= leader.floor(&orders()));
    cluster.stop().await;
}

#[tokio::test]
async fn a_batch_whose_other_commands_are_held_back_needs_a_confirmation_too() {
    let (cluster, leader) = with_window(3).await;
    cluster.silence_node(leader.identity().node_id);
    let body = batch::encode(&[take(MAX_IDS_AT_ONCE + 1), take(1)], stint_idgen::allocator::Command::encode);
    leader.answer_batch(None, &body, false).await.unwrap_err();
    cluster.stop().await;
}

#[tokio::test]
async fn after_growth_to_five_voters_two_of_the_first_three_confirm_nothing() {
    let (mut cluster, leader) = with_window(3).await;
    for node_id in [4, 5] {
        let change = MemberChange::Add { node_id, address: cluster.start_node(node_id, false) };
        wait_for("a new voter", async || cluster.holder().change_members(change.clone()).await.ok()).await;
    }
    for node_id in [leader.identity().node_id % 3 + 1, 4, 5] {
        cluster.silence_node(node_id);
    }
    leader.submit(take(1)).await.unwrap_err();
    cluster.stop().await;
}

#[tokio::test]
async fn no_request_fails_while_the_leader_becomes_the_only_voter() {
    // In most runs, a confirmation is in progress at that moment.
    for _ in 0..3 {
        let (cluster, leader) = with_window(2).await;
        let is_removed = Cell::new(false);
        let removing = async {
            leader.change_members(MemberChange::Remove { node_id: 3 - leader.identity().node_id }).await.unwrap();
            is_removed.set(true);
        };
        let taking = async {
            while !is_removed.get() {
                leader.submit(take(1)).await.unwrap();
            }
        };
        tokio::join!(removing, taking);
        cluster.stop().await;
    }
}

#[tokio::test]
async fn a_member_that_may_have_forgotten_its_votes_confirms_nothing() {
    let (cluster, leader) = with_window(3).await;
    let follower = leader.identity().node_id % 3 + 1;
    cluster.silence_node(follower % 3 + 1);
    cluster.node(follower).group().distrust_data("its data is a copy").await;
    leader.submit(take(1)).await.unwrap_err();
    cluster.stop().await;
}

#[tokio::test]
async fn a_node_that_has_seen_more_answers_than_the_leader_closes_the_windows_once() {
    let (cluster, leader) = with_window(1).await;
    let end = leader.floor(&orders()).unwrap();
    let (_, seen) = leader.propose_after(None, take(1)).await.unwrap();
    let (reply, seen) = leader.propose_after(seen, take(1)).await.unwrap();
    assert_eq!((first(&reply), seen.unwrap().from_memory), (end - 999, 2));

    let mut headers = http::HeaderMap::new();
    Progress::put_into(seen.map(|seen| Progress { from_memory: 50, ..seen }), &mut headers);
    let before_rollback = Progress::of_headers(&headers);
    assert_eq!(leader.own_leader(before_rollback).await.1.unwrap().from_memory, 50);
    for expected in end..end + 5 {
        assert_eq!(first(&leader.propose_after(before_rollback, take(1)).await.unwrap().0), expected);
    }
    cluster.stop().await;
}
