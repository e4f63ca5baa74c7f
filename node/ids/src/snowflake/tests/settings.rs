//! Running nodes follow their cluster's range of worker IDs and its epoch.

use stint_idgen::allocator::{Command, PoolAction};
use stint_idgen::snowflake::{Epoch, WorkerRange};

use super::*;

#[tokio::test(start_paused = true)]
async fn a_node_moves_into_a_new_range_with_its_next_renewal() {
    let rig = Rig::new();
    let node = rig.node();
    assert_eq!(worker_of(node.ids.draw(1).await.unwrap()[0]), 0);
    let range = WorkerRange::new(512, 512).unwrap();
    rig.allocator.apply(Command::for_pool(NamespaceName::snowflake(), PoolAction::Resize(range)));
    pass(LEASE / 2 + secs(1)).await;
    assert_eq!(worker_of(node.ids.draw(1).await.unwrap()[0]), 512);
}

#[tokio::test(start_paused = true)]
async fn ids_for_services_get_the_new_epoch_and_link_keys_keep_theirs() {
    let (rig, epoch) = (Rig::new(), Epoch::new(1_288_834_974_657).unwrap());
    let running = rig.node();
    running.ids.draw(1).await.unwrap();
    rig.allocator.apply(Command::MoveEpoch { epoch });
    pass(LEASE / 2 + secs(1)).await;
    let now_ms = running.clock.unix_ms();
    let started = rig.node();
    started.clock.set_ahead((now_ms - START_MS).cast_signed());
    for node in [running, started] {
        assert_eq!(node.ids.draw(1).await.unwrap()[0] >> 22, now_ms - 1_288_834_974_657);
        let key = node.ids.next_key().await.unwrap();
        assert_eq!(decode(key.get().unsigned_abs()).unwrap().timestamp_ms, now_ms);
    }
}
