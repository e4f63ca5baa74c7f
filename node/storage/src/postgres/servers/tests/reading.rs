//! Replicas that hang, stop replaying or are cut off are no longer read, until they recover.

use stint_testbed::eventually;
use stint_testbed::tcp_proxy::TcpProxy;

use super::rig::{Node, options, primary};
use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_can_not_keep_up_is_not_read_until_it_has_caught_up() {
    let leader = primary();
    let (steady, other) = (leader.replica(), leader.replica());
    let node = Node::start(&options(&[&leader], &[&steady, &other]), None);
    node.has_primary(&leader, 1).await;
    node.reads(&steady).await;
    node.reads(&other).await;
    let mut both = [steady.port(), other.port()];
    both.sort_unstable();
    assert_eq!(node.read_ports().await, both);

    other.pause();
    node.leaves_out(&other, "is unreachable").await;
    assert_eq!(node.read_ports().await, [steady.port()]);
    other.resume();
    node.reads(&other).await;

    other.execute("SELECT pg_wal_replay_pause()");
    leader.execute("CREATE TABLE missed (number integer)");
    node.leaves_out(&other, "replay is paused").await;
    assert_eq!(node.read_ports().await, [steady.port()]);
    let lag =
        node.servers.status().replicas.into_iter().find(|replica| replica.exclusion.is_some()).unwrap().lag.unwrap();
    assert!(lag > rig::MAX_LAG, "{lag:?}");
    let fresh = Node::start(&options(&[&leader], &[&other]), None);
    fresh.has_primary(&leader, 1).await;
    fresh.leaves_out(&other, "behind").await;
    fresh.stop().await;
    other.execute("SELECT pg_wal_replay_resume()");
    node.reads(&other).await;

    let conninfo = other.execute("SHOW primary_conninfo");
    other.execute("ALTER SYSTEM SET primary_conninfo = ''");
    other.execute("SELECT pg_reload_conf()");
    let cut_off = async || other.execute("SELECT pid FROM pg_stat_wal_receiver").is_empty();
    eventually("the replica is cut off", cut_off).await;
    leader.execute("INSERT INTO missed VALUES (1)");
    node.leaves_out(&other, "behind").await;
    other.execute(&format!("ALTER SYSTEM SET primary_conninfo = '{}'", conninfo.replace('\'', "''")));
    other.execute("SELECT pg_reload_conf()");
    node.reads(&other).await;
    assert_eq!(node.read_ports().await, both);
    node.stop().await;
}

/// The proxies stand for two names in DNS, or two Services in Kubernetes. Moving one closes no connection.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_name_of_a_promoted_replica_is_read_again_when_it_leads_to_a_replica() {
    let old = primary();
    let new = old.replica();
    let writer = TcpProxy::to(old.port()).await;
    let reader = TcpProxy::to(new.port()).await;
    let urls = |name: &TcpProxy| vec![format!("postgres://app@127.0.0.1:{}/postgres", name.port())];
    let names = ServerOptions { primary_urls: urls(&writer), replica_urls: urls(&reader), ..options(&[], &[]) };
    let node = Node::start(&names, None);
    let has_timeline = async |timeline| node.servers.status().timeline == Some(timeline);
    eventually("both names are in use", async || has_timeline(1).await && node.servers.replica().is_some()).await;

    old.crash();
    new.promote();
    writer.move_to(new.port());
    eventually("the new primary is in use", || has_timeline(2)).await;
    let replica = new.replica();
    reader.move_to(replica.port());
    eventually("a replica is read", async || node.servers.replica().is_some()).await;
    assert_eq!(node.read_ports().await, [replica.port()]);
    node.stop().await;
}
