//! A query for a single item, such as a namespace, is answered without the full status, whose size depends on the
//! number of namespaces.

use stint_idgen::allocator::NamespaceName;

use super::cluster::TestCluster;
use crate::ports::coordination::{Allocator, Listed};
use crate::testing::{create_links, grant, granted, links};

/// How many members have sent their full status.
async fn full_statuses(cluster: &TestCluster) -> usize {
    let mut count = 0;
    for node in cluster.nodes() {
        count += usize::from(node.group().has_sent_status().await);
    }
    count
}

#[tokio::test]
async fn only_a_request_for_the_status_lists_all_namespaces() {
    let cluster = TestCluster::found(3).await;
    cluster.holder().submit(create_links()).await.unwrap();
    let unknown: NamespaceName = "unknown".parse().unwrap();
    for node in cluster.nodes() {
        let holder = cluster.holder_through(node.node_id);
        assert_eq!(holder.namespace(&links()).await.unwrap().unwrap().status.name, links());
        assert!(holder.namespace(&unknown).await.unwrap().is_none());
        assert_eq!(holder.worker_pools().await.unwrap().pools.len(), 1);
        assert_eq!(holder.pool_leases(&NamespaceName::snowflake()).await.unwrap(), Some(Vec::new()));
        assert_eq!(holder.pool_leases(&unknown).await.unwrap(), None);
        assert!(holder.find_origin(&unknown, 0).await.unwrap().is_none());
        let page = |from: &str, count| Listed::Page { from: from.to_owned(), count };
        let cases =
            [(page("links", 9), 1), (page("", 0), 0), (page("m", 9), 0), (Listed::Refusing, 0), (Listed::Nothing, 0)];
        for (listed, count) in cases {
            let (status, _) = holder.status_with(&listed).await.unwrap();
            assert_eq!((status.namespaces.len(), status.members.len()), (count, 3), "{listed:?}");
        }
        granted(holder.submit(grant(u128::from(node.node_id), 1)).await.unwrap());
    }
    assert_eq!(full_statuses(&cluster).await, 0);
    cluster.holder().status().await.unwrap();
    assert!(full_statuses(&cluster).await > 0);
    cluster.stop().await;
}
