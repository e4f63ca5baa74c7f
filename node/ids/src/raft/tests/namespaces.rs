//! Namespaces with strides and quotas.

use std::assert_matches;

use super::*;

fn quota(quota: Option<u64>) -> NamespaceSpec {
    NamespaceSpec { quota, ..NamespaceSpec::contiguous(0, 1_000_000, 1 << 20) }
}

async fn issue(node: &Node, count: u64) -> Result<Vec<(u64, u64)>, IdError> {
    let runs = node.ids.issue(&name("orders"), count).await?;
    Ok(runs.into_iter().map(|run| (run.first(), run.end())).collect())
}

/// A node whose namespace `orders` has a quota of 150, all of it issued.
async fn used_up(rig: &Rig) -> Node {
    rig.create_with(name("orders"), quota(Some(150)));
    let node = rig.node();
    assert_eq!(issue(&node, 150).await.unwrap(), [(0, 150)]);
    node
}

fn assert_reached<T: std::fmt::Debug>(answer: &Result<T, IdError>) {
    assert_matches!(answer, Err(IdError::Refused(Refusal::QuotaReached { quota: 150, .. })));
}

#[tokio::test(start_paused = true)]
async fn regions_with_the_same_stride_share_no_ids() {
    let rig = Rig::new();
    let node = rig.node();
    let mut all = HashSet::new();
    for offset in 0..3 {
        let region = name(&format!("region-{offset}"));
        rig.create_with(
            region.clone(),
            NamespaceSpec { stride: 3, offset, ..NamespaceSpec::contiguous(7, 9_000, 500) },
        );
        let runs = node.ids.issue(&region, 1_000).await.unwrap();
        assert_eq!(runs, [IdRun::new(7 + offset, 1_000, 3)]);
        all.extend(runs.into_iter().flat_map(IdRun::ids));
    }
    assert_eq!((all.len(), all.contains(&7), all.contains(&3_006)), (3_000, true, true), "together they leave no gap");
}

#[tokio::test(start_paused = true)]
async fn after_a_quota_was_reached_ids_are_requested_at_most_once_a_second() {
    let rig = Rig::new();
    let node = used_up(&rig).await;
    assert_reached(&issue(&node, 1).await);
    let asked = rig.allocator.requests().len();
    for _ in 0..100 {
        assert_reached(&issue(&node, 1).await);
    }
    assert_eq!(rig.allocator.requests().len(), asked, "the refusal is remembered");
    // Another node raises the quota, and this node must notice it by itself.
    rig.allocator.apply(Command::UpdateNamespace { name: name("orders"), quota: None, max_block: 1 << 20 });
    assert_reached(&issue(&node, 1).await);
    tokio::time::advance(Duration::from_millis(1_100)).await;
    tokio::task::yield_now().await;
    assert_eq!(issue(&node, 5).await.unwrap(), [(150, 155)]);
}

#[tokio::test(start_paused = true)]
async fn after_a_refusal_nothing_is_requested_until_a_client_needs_ids() {
    let rig = Rig::new();
    let node = used_up(&rig).await;
    assert_reached(&issue(&node, 1).await);
    let asked = rig.allocator.requests().len();
    for _ in 0..20 {
        node.clock.advance(Duration::from_secs(1));
        tokio::time::advance(Duration::from_secs(1)).await;
        tokio::task::yield_now().await;
    }
    assert_eq!(rig.allocator.requests().len(), asked, "each request would add an entry to the log");
    rig.allocator.apply(Command::UpdateNamespace { name: name("orders"), quota: None, max_block: 1 << 20 });
    for _ in 0..12 {
        node.clock.advance(Duration::from_secs(1));
        tokio::time::advance(Duration::from_secs(1)).await;
        tokio::task::yield_now().await;
    }
    assert!(node.ids.reserved(&name("orders")) > 0, "it notices a raised quota by itself");
}

#[tokio::test(start_paused = true)]
async fn a_quota_raised_through_this_node_applies_immediately() {
    let rig = Rig::new();
    let node = used_up(&rig).await;
    for raised in [Some(160), None] {
        let started = Instant::now();
        assert!(issue(&node, 10).await.is_err());
        rig.allocator.apply(Command::UpdateNamespace { name: name("orders"), quota: raised, max_block: 1 << 20 });
        node.ids.reopen(&name("orders"));
        assert_eq!(issue(&node, 10).await.unwrap().len(), 1);
        assert_eq!(started.elapsed(), Duration::ZERO);
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_for_more_than_is_left_uses_no_ids() {
    let rig = Rig::new();
    rig.create_with(name("orders"), quota(Some(150)));
    let node = rig.node();
    assert_eq!(issue(&node, 20).await.unwrap(), [(0, 20)]);
    assert_reached(&issue(&node, 140).await);
    assert_reached(&issue(&node, 131).await);
    assert_eq!(issue(&node, 30).await.unwrap(), [(20, 50)]);
    assert_eq!(issue(&node, 100).await.unwrap(), [(50, 150)], "the rest of the quota");
    assert_reached(&issue(&node, 1).await);
}

#[tokio::test(start_paused = true)]
async fn ids_of_failed_requests_are_returned_at_a_clean_stop() {
    let rig = Rig::new();
    rig.create_with(name("orders"), quota(Some(150)));
    let node = rig.node();
    assert_eq!(issue(&node, 20).await.unwrap(), [(0, 20)]);
    assert_reached(&issue(&node, 140).await);
    assert!(node.tasks.finish(PATIENCE).await);
    assert_eq!(rig.allocator.totals(&name("orders")), settled(20, 20), "a request for too many reserves none");

    let rig = Rig::new();
    rig.create_with(name("orders"), quota(None));
    let node = rig.node();
    assert_eq!(issue(&node, 20).await.unwrap(), [(0, 20)]);
    rig.allocator.is_down.store(true, Ordering::Relaxed);
    // The client disconnects before there are enough IDs.
    tokio::time::timeout(PATIENCE / 2, issue(&node, 500)).await.unwrap_err();
    assert!(node.ids.readiness().is_ok(), "the rest of the block can still be issued");
    rig.allocator.is_down.store(false, Ordering::Relaxed);
    assert_eq!(issue(&node, 30).await.unwrap(), [(20, 50)], "a client that disconnects uses up no IDs");
    assert!(node.tasks.finish(PATIENCE).await);
    let totals = rig.allocator.totals(&name("orders"));
    assert_eq!(totals, settled(totals.granted, 50), "after a client has disconnected");
}

#[tokio::test(start_paused = true)]
async fn a_clean_stop_reports_only_issued_ids_as_used() {
    for (asked, limit) in [([700, 3, 900, 40], 1_000), ([90, 250, 1, 250], 400), ([5, 5, 5, 1_000], 1_000)] {
        let rig = Rig::new();
        rig.create_with(name("orders"), quota(Some(limit)));
        let node = rig.node();
        let mut issued = 0;
        for count in asked {
            issued += if issue(&node, count).await.is_ok() { count } else { 0 };
        }
        assert!(node.tasks.finish(PATIENCE).await);
        let totals = rig.allocator.totals(&name("orders"));
        assert_eq!(totals, settled(totals.granted, issued), "after requests for {asked:?} of {limit}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_draw_waits_as_long_as_its_block_is_held_back_but_not_for_allocators_that_are_down() {
    let rig = Rig::new();
    rig.create_with(name("orders"), quota(None));
    let node = rig.node();
    node.draw().await.unwrap();
    let began = tokio::time::Instant::now();
    rig.allocator.fail_next(vec![Trouble::Throttled; 20]);
    assert_eq!(issue(&node, 500).await.unwrap(), [(0, 500)]);
    assert_eq!(began.elapsed(), 5 * PATIENCE);

    rig.allocator.fail_next([vec![Trouble::Throttled; 20], vec![Trouble::Unavailable; 100]].concat());
    let answer = issue(&node, 50_000).await;
    assert_matches!(answer, Err(IdError::Stalled { .. }));
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_is_gone_when_the_next_block_is_due_does_not_stop_the_node() {
    let orders = name("orders");
    for refusal in [Refusal::Retired(orders.clone()), Refusal::UnknownNamespace(orders.clone())] {
        let rig = Rig::new();
        rig.create_with(orders.clone(), quota(None));
        let node = rig.node();
        node.draw().await.unwrap();
        assert_eq!(issue(&node, 1).await.unwrap(), [(0, 1)]);
        rig.allocator.fail_next([Trouble::Refused(refusal)]);
        assert_eq!(issue(&node, 60).await.unwrap(), [(1, 61)], "these are reserved, and the next block is due");
        let failure = tokio::time::timeout(PATIENCE, node.tasks.failed()).await;
        assert!(failure.is_err(), "a task counts as failed");
        assert_eq!(issue(&node, 1).await.unwrap(), [(100, 101)], "the namespace is back, with a new block");
    }
}
