//! A cluster in one process, with real sockets and logs. Tests can stop and start each node.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};
use std::thread::available_parallelism;
use std::time::Duration;

use parking_lot::Mutex;
use stint_testbed::{free_address, wait_for};
use tempfile::TempDir;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::JoinSet;

use super::super::super::group::{Group, GroupOptions, Storage};
use super::super::super::remote::{RemoteAllocator, RemoteOptions};
use super::super::super::rpc::ClusterSecret;
use super::super::super::server::RpcServer;
use super::super::super::transport::{Connections, Dial, TcpDialer};
use super::super::{AllocatorMember, MemberOptions};
use super::silence::{ConfinedDialer, Silence, SilenceableDialer};
use crate::ports::clock::SystemClock;
use crate::ports::coordination::Allocator;
use crate::ports::entropy::OsEntropy;
use crate::ports::file_lock::FileLock;

pub(super) const SECRET: &str = "a secret for tests";

pub(super) struct TestCluster {
    dir: TempDir,
    addresses: BTreeMap<u64, String>,
    founders: BTreeMap<u64, String>,
    nodes: BTreeMap<u64, TestNode>,
    change: fn(&mut GroupOptions),
    holders: Connections,
    silence: Silence,
}

pub(super) struct TestNode {
    pub(super) node_id: u64,
    member: Arc<AllocatorMember>,
    connections: Connections,
    tasks: JoinSet<()>,
    failure: Arc<Mutex<Option<String>>>,
}

/// Waits until a core is free for this test's clusters, and keeps it until the test's thread ends.
///
/// Members hold elections in real time. If more clusters run than there are cores, members miss heartbeats, and the
/// leader changes in the middle of a test.
async fn reserve_core() {
    static CORES: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(available_parallelism().unwrap().get()));
    thread_local! {
        static RESERVED: RefCell<Option<SemaphorePermit<'static>>> = const { RefCell::new(None) };
    }
    if RESERVED.with_borrow(Option::is_none) {
        RESERVED.set(Some(CORES.acquire().await.unwrap()));
    }
}

impl TestCluster {
    pub(super) async fn found(size: u64) -> Self {
        Self::found_with(size, |_| {}).await
    }

    pub(super) async fn found_with(size: u64, change: fn(&mut GroupOptions)) -> Self {
        reserve_core().await;
        let founders: BTreeMap<_, _> = (1..=size).map(|node_id| (node_id, free_address())).collect();
        let (dir, nodes) = (tempfile::tempdir().unwrap(), BTreeMap::new());
        let (holders, silence) = (Connections::default(), Silence::default());
        let mut cluster = Self { dir, addresses: founders.clone(), founders, nodes, change, holders, silence };
        for node_id in 1..=size {
            cluster.start_node(node_id, true);
        }
        cluster.wait_for_leader().await;
        cluster
    }

    /// Waits until all running nodes know the same leader.
    pub(super) async fn wait_for_leader(&self) {
        wait_for("one leader", async || {
            let mut leaders = Vec::new();
            for node in self.nodes.values() {
                leaders.push(node.try_group()?.status().await.ok()?.leader?);
            }
            leaders.dedup();
            (leaders.len() == 1).then_some(())
        })
        .await;
    }

    pub(super) async fn leader(&self) -> u64 {
        self.wait_for_leader().await;
        let node = self.nodes.values().next().unwrap();
        node.group().status().await.unwrap().leader.unwrap()
    }

    /// Starts a node and returns its address.
    pub(super) fn start_node(&mut self, node_id: u64, bootstrap: bool) -> String {
        let address = self.addresses.entry(node_id).or_insert_with(free_address).clone();
        let mut group = GroupOptions::new(Arc::new(SystemClock), Arc::new(OsEntropy));
        (self.change)(&mut group);
        let storage = Storage::open(&self.path(node_id), node_id, &group).unwrap();
        let connections = Connections::default();
        let options = MemberOptions {
            peers: self.founders.clone(),
            bootstrap,
            secret: Some(ClusterSecret::of(SECRET)),
            cluster_id: None,
            group,
        };
        let dialer = Arc::new(SilenceableDialer { own: address.clone(), silence: self.silence.clone() });
        let (member, task) = AllocatorMember::new(storage, dialer, connections.clone(), options);
        let server = RpcServer::new(Arc::clone(&member), None, connections.clone());
        let failure = Arc::new(Mutex::new(None));
        let (noted, listens_at) = (Arc::clone(&failure), address.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            // It may take a moment until a port that was just closed is free.
            let mut ticks = tokio::time::interval(Duration::from_millis(20));
            let listener = loop {
                ticks.tick().await;
                if let Ok(listener) = tokio::net::TcpListener::bind(&listens_at).await {
                    break listener;
                }
            };
            server.run(listener).await;
        });
        tasks.spawn(async move {
            let Err(error) = task.run().await;
            *noted.lock() = Some(error.to_string());
        });
        self.nodes.insert(node_id, TestNode { node_id, member, connections, tasks, failure });
        address
    }

    /// Starts a node that must fail, and returns the reason.
    pub(super) async fn start_node_that_fails(&mut self, node_id: u64, bootstrap: bool) -> String {
        self.start_node(node_id, bootstrap);
        let failure = Arc::clone(&self.nodes[&node_id].failure);
        let why = wait_for("the node gives up", async || failure.lock().clone()).await;
        self.stop_node(node_id).await;
        why
    }

    pub(super) async fn stop_node(&mut self, node_id: u64) {
        let node = self.nodes.remove(&node_id).unwrap();
        let has_group = node.try_group().is_some();
        if let Some(group) = node.try_group() {
            group.step_down().await;
            group.stop().await;
        }
        node.connections.close().await;
        let mut tasks = node.tasks;
        tasks.shutdown().await;
        drop(node.member);
        // A node that never joined has no group to stop, so its log is closed in the background.
        let lock = self.path(node_id).join("raft.lock");
        if !has_group {
            wait_for("the log is closed", async || FileLock::try_acquire(&lock).unwrap().map(drop)).await;
        }
    }

    /// Permanently cuts a running node off from the other members.
    pub(super) fn silence_node(&self, node_id: u64) {
        self.silence.add(&self.addresses[&node_id]);
    }

    /// Permanently silences the calls of one node to another. Calls in the other direction still get their answers.
    pub(super) fn silence_calls(&self, from: u64, to: u64) {
        self.silence.add_one_way(&self.addresses[&from], &self.addresses[&to]);
    }

    /// Stops a node and deletes its data.
    pub(super) async fn wipe_node(&mut self, node_id: u64) {
        self.stop_node(node_id).await;
        std::fs::remove_dir_all(self.path(node_id)).unwrap();
    }

    pub(super) async fn stop(mut self) {
        for node_id in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.stop_node(node_id).await;
        }
        self.holders.close().await;
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &TestNode> {
        self.nodes.values()
    }

    pub(super) fn node(&self, node_id: u64) -> &TestNode {
        &self.nodes[&node_id]
    }

    pub(super) fn address(&self, node_id: u64) -> String {
        self.addresses[&node_id].clone()
    }

    pub(super) fn holder(&self) -> RemoteAllocator {
        self.holder_with(Some(SECRET), None)
    }

    /// A client that knows the address of only one node.
    pub(super) fn holder_through(&self, node_id: u64) -> RemoteAllocator {
        self.holder_of(vec![self.address(node_id)], Some(SECRET), None, TcpDialer)
    }

    /// A client that reaches only one node, even after that node has named the others.
    pub(super) fn holder_confined_to(&self, node_id: u64) -> RemoteAllocator {
        let address = self.address(node_id);
        self.holder_of(vec![address.clone()], Some(SECRET), None, ConfinedDialer(address))
    }

    /// A client whose connections to one node stay silent.
    pub(super) fn holder_cut_off_from(&self, node_id: u64) -> RemoteAllocator {
        let dialer = SilenceableDialer { own: String::new(), silence: Silence::default() };
        dialer.silence.add(&self.address(node_id));
        self.holder_of(self.addresses.values().cloned().collect(), Some(SECRET), None, dialer)
    }

    pub(super) fn holder_with(&self, secret: Option<&str>, cluster_id: Option<String>) -> RemoteAllocator {
        self.holder_of(self.addresses.values().cloned().collect(), secret, cluster_id, TcpDialer)
    }

    fn holder_of(
        &self,
        addresses: Vec<String>,
        secret: Option<&str>,
        cluster_id: Option<String>,
        dialer: impl Dial + 'static,
    ) -> RemoteAllocator {
        let secret = secret.map(ClusterSecret::of);
        let options = RemoteOptions { addresses, secret, cluster_id, patience: Duration::from_secs(5) };
        RemoteAllocator::new(options, &(Arc::new(dialer) as _), &self.holders)
    }

    fn path(&self, node_id: u64) -> PathBuf {
        self.dir.path().join(node_id.to_string())
    }
}

impl TestNode {
    pub(super) fn group(&self) -> &Arc<Group> {
        self.try_group().expect("the node is in its cluster")
    }

    pub(super) fn try_group(&self) -> Option<&Arc<Group>> {
        self.member.group()
    }
}
