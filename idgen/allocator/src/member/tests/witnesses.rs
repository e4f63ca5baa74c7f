//! A node that has just started, and whose first answer from the leader already includes a recovery.

use std::sync::Arc;

use http::HeaderMap;

use super::*;
use crate::ports::coordination::{Presented, WITNESS};
use crate::testing::{create_orders, orders, take};

#[tokio::test]
async fn a_witness_gets_no_ids_that_a_new_node_has_taken_just_before_a_recovery() {
    let cluster = TestCluster::found(1).await;
    let other = Arc::new(cluster.holder());
    other.submit(create_orders()).await.unwrap();
    let token = Arc::clone(&other).witnesses().answer(&Presented::default()).unwrap();

    let node = Arc::new(cluster.holder());
    let witnesses = Arc::clone(&node).witnesses();
    let presented = witnesses.examine(&HeaderMap::from_iter([(WITNESS, token)]));
    // If both commands share a log entry, the answer with the IDs names the recovery.
    let issuing = async {
        let reply = other.submit(take(1)).await?;
        other.submit(Command::Repair).await?;
        node.ask_for_leader().await.unwrap();
        Ok(reply)
    };
    let answer = witnesses.around(presented, "caller", issuing).await;
    assert_matches!(answer, Err(CoordinationError::Unavailable { .. }));
    cluster.stop().await;
}

#[tokio::test]
async fn a_new_node_learns_of_earlier_recoveries_before_it_takes_ids() {
    let cluster = TestCluster::found(1).await;
    for command in [create_orders(), Command::Repair] {
        cluster.holder().submit(command).await.unwrap();
    }
    let node = cluster.holder();
    node.namespace(&orders()).await.unwrap();
    let recoveries = node.recoveries();
    node.submit(take(1)).await.unwrap();
    assert_eq!(node.recoveries(), recoveries, "the node would discard these IDs");
    cluster.stop().await;
}
