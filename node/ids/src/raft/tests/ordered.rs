//! The requests of ordered namespaces share calls.

use futures_util::future::join_all;

use super::*;

/// The ordered namespaces `a`, `b` and `few`, and the compact one `c`.
fn rig() -> Rig {
    let (rig, spec) = (Rig::new(), NamespaceSpec::contiguous(1, 1_000_000, 100));
    for (text, quota) in [("a", None), ("b", None), ("few", Some(2))] {
        rig.allocator
            .apply(Command::CreateOrderedNamespace { name: name(text), spec: NamespaceSpec { quota, ..spec } });
    }
    rig.allocator.apply(Creation::CompactCounter { name: name("c"), spec }.into());
    rig
}

async fn next(node: &Node, namespace: &str) -> Option<u64> {
    Some(node.ids.issue(&name(namespace), 1).await.ok()?[0].first())
}

#[tokio::test(start_paused = true)]
async fn all_namespaces_but_compact_ones_share_a_call_and_each_request_gets_its_own_answer() {
    let rig = rig();
    let node = rig.node();
    let ids = join_all(["a", "few", "b", "c", "a", "few", "few"].map(|namespace| next(&node, namespace))).await;
    assert_eq!(ids, [Some(1), Some(1), Some(1), Some(1), Some(2), Some(2), None]);
    assert_eq!(*rig.allocator.batches.lock(), [3, 1, 3], "the last call has each request of `few` by itself");
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_must_wait_delays_no_other() {
    let rig = rig();
    let node = rig.node();
    node.draw().await.unwrap();
    rig.allocator.fail_next([Trouble::Throttled]);
    let began = Instant::now();
    let others = async { (next(&node, "b").await, next(&node, "b").await, began.elapsed().as_secs()) };
    assert_eq!(futures_util::future::join(next(&node, "a"), others).await, (Some(1), (Some(1), Some(2), 0)));
    assert_eq!(began.elapsed().as_secs(), 60);
}

#[tokio::test(start_paused = true)]
async fn more_requests_than_the_queue_holds_all_get_ids() {
    let node = rig().node();
    let requests = join_all(["a", "b"].repeat(5_000).into_iter().map(|namespace| next(&node, namespace)));
    assert!(tokio::task::unconstrained(requests).await.iter().all(Option::is_some));
}
