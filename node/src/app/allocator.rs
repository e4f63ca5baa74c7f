//! `stint allocator`: one member of the group that gives blocks of IDs to nodes. With `cluster.serve_ids`, the
//! process is also a node that serves only IDs.

mod own_node;

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context;
use stint_allocator::group::{GroupOptions, LEADER_PRIORITY_WAIT, Storage};
use stint_allocator::log_store::LogStore;
use stint_allocator::member::{AllocatorMember, MemberFailure, MemberOptions, MemberTask};
use stint_allocator::metrics::MemberMetrics;
use stint_allocator::server::RpcServer;
use stint_allocator::transport::{Connections, Tls};
use stint_api::http::server::{self, bind};
use stint_config::Config;
use stint_model::ids::periods::period_at;
use stint_model::ports::error_chain::Chain;
use stint_service::health::{Allocators, Health};
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::{Registry, condition_metrics, member_metrics, pool_metrics, round_trip_metrics};
use stint_telemetry::stalls;
use tokio::sync::oneshot;

use self::own_node::start_own_node;
use super::api::configured_keys;
use super::certificates::WatchedCertificate;
use super::coordination::{certificates, configured_address, dialer, secret};
use super::frontend::{Frontend, Ports, bind_admin};
use super::{CLOSED_WITHIN, Runtime, ServeNode};
use crate::data_dir::DataDir;

/// How long a leader that stops waits until another member leads.
const TRANSFERRED_WITHIN: Duration = Duration::from_secs(2);
/// How long a member that stops waits for the commands that it has accepted.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

/// A running allocator.
#[derive(Debug)]
pub struct AllocatorNode {
    /// The member's number in its Raft group (`cluster.node_id`).
    pub node_id: u64,
    /// The address of its RPC port.
    pub address: SocketAddr,
    pub admin_address: SocketAddr,
    front: Front,
    background: Tasks,
    member: Arc<AllocatorMember>,
    connections: Connections,
    /// Why the member had to stop.
    failure: Arc<OnceLock<String>>,
    /// Keeps other processes from opening the directory until everything above is closed.
    _dir: DataDir,
}

/// The ports besides the RPC port, bound but not open yet.
enum Bound {
    Admin(TcpListener),
    Node(Box<Ports>),
}

/// What serves an allocator's ports other than the RPC port.
#[derive(Debug)]
enum Front {
    /// Only the admin port.
    Admin(Box<Frontend>),
    /// A node that serves IDs. Its admin port also reports on the member.
    Node(Box<ServeNode>),
}

/// Starts an allocator. It finds its cluster by itself. With `bootstrap`, an allocator without data may found a new
/// cluster together with its peers. The configuration must already be checked: see `Loaded::check_allocator`.
///
/// # Errors
/// One line that says what is wrong and what to do.
pub fn start_allocator(config: &Config, bootstrap: bool, runtime: &Runtime) -> anyhow::Result<AllocatorNode> {
    // Ports are bound first: a port in use is the most common mistake, and nothing has been changed yet.
    let listener = bind(config.cluster.listen.get()).context("the allocator's port (cluster.listen)")?;
    let address = listener.local_addr()?;
    let bound = if config.cluster.serve_ids {
        // An invalid file of API keys must fail the start before the member joins a group.
        configured_keys(config)?;
        Bound::Node(Box::new(Ports::bind(config)?))
    } else {
        Bound::Admin(bind_admin(config)?)
    };
    let tls = certificates(&config.cluster)?;
    let dir = DataDir::open(&config.cluster.data_dir)?;
    let registry = Registry::new()?;
    let connections = Connections::with_round_trip(config.cluster.round_trip.get());
    let mut group = GroupOptions::new(Arc::clone(&runtime.clock), Arc::clone(&runtime.entropy));
    let raft_metrics = member_metrics(&registry);
    group.metrics = Some(raft_metrics.clone());
    group.admin_log = Some(dir.audit_log());
    let storage = Storage::open(&dir.raft(), config.cluster.node_id, &group).context("the allocator can't start")?;
    let options = member_options(config, bootstrap, group);
    let (member, task) = AllocatorMember::new(storage, dialer(tls.clone()), connections.clone(), options);

    let background = Tasks::default();
    if let Some(tls) = tls.clone() {
        own_certificate(config, tls, Arc::clone(&member)).watch(&background, &registry, Arc::clone(&runtime.clock));
    }
    let server = RpcServer::new(Arc::clone(&member), tls.clone(), connections.clone());
    listen(&background, server, listener)?;
    let failure = Arc::new(OnceLock::new());
    run(&background, task, Arc::clone(&failure), config.cluster.data_dir.clone());
    let configured = configure_group(&background, Arc::clone(&member), config);
    report_metrics(&background, &member, &registry, raft_metrics, configured);
    let (admin_address, front) = match bound {
        Bound::Admin(admin_listener) => {
            let mut frontend = Frontend::new(config);
            let component = Arc::new(Allocators::new(Arc::clone(&member) as _));
            let health = Health::new(vec![component]);
            let admin_address = frontend.serve_admin(admin_listener, &registry, health, None, runtime)?;
            super::start_telemetry(&background, registry);
            (admin_address, Front::Admin(Box::new(frontend)))
        }
        Bound::Node(ports) => {
            let node = start_own_node(config, *ports, Arc::clone(&member), tls, registry, &background, runtime)?;
            (node.admin_address, Front::Node(Box::new(node)))
        }
    };
    let node_id = config.cluster.node_id;
    Ok(AllocatorNode { node_id, address, admin_address, front, background, member, connections, failure, _dir: dir })
}

fn member_options(config: &Config, bootstrap: bool, group: GroupOptions) -> MemberOptions {
    let peers = config.cluster.peers.iter().map(|peer| (peer.node_id, peer.address.to_string())).collect();
    MemberOptions { peers, bootstrap, secret: secret(&config.cluster), cluster_id: config.cluster.id.clone(), group }
}

/// Applies the settings of the group, which exists only once the member has founded or joined it. The result
/// resolves when they are applied.
fn configure_group(background: &Tasks, member: Arc<AllocatorMember>, config: &Config) -> oneshot::Receiver<()> {
    let ordered_window = config.cluster.ordered_window;
    let leader_priority = config.cluster.leader_priority;
    let (done, configured) = oneshot::channel();
    background.start_endless("group settings", async move {
        let group = member.joined().await;
        group.use_calendar(period_at);
        group.use_cpu_check(stalls::lacks_cpu_time);
        group.use_ordered_window(ordered_window);
        group.use_leader_priority(leader_priority, LEADER_PRIORITY_WAIT);
        let _ = done.send(());
        // A background task that ends would stop the process.
        std::future::pending::<()>().await;
    });
    configured
}

/// Keeps the member's metrics up to date, from the time when it belongs to a group.
fn report_metrics(
    background: &Tasks,
    member: &Arc<AllocatorMember>,
    registry: &Registry,
    raft: MemberMetrics,
    configured: oneshot::Receiver<()>,
) {
    let measured = Arc::clone(member);
    background.start_endless("raft metrics", async move { measured.joined().await.report(&raft).await });

    let measured = Arc::clone(member);
    let pools = pool_metrics(registry);
    background.start_endless("pool metrics", async move { measured.joined().await.report_pools(&pools).await });

    let measured = Arc::clone(member);
    let gauges = condition_metrics(registry);
    let round_trips = round_trip_metrics(registry);
    background.start_endless("clock metrics", async move {
        // Without the calendar, the first report could warn of a periodic namespace whose pause has already ended.
        let _ = configured.await;
        let group = measured.joined().await;
        tokio::join!(group.report_condition(&gauges), group.report_round_trips(&round_trips));
    });
}

/// The member's certificate, which must name the address that the group has for the member, or else the configured one.
fn own_certificate(config: &Config, tls: Tls, member: Arc<AllocatorMember>) -> WatchedCertificate {
    let configured = configured_address(&config.cluster);
    let own_address = move || member.group().and_then(|group| group.own_address()).or_else(|| configured.clone());
    WatchedCertificate::of_cluster(&config.cluster.tls, tls, own_address)
}

fn listen(background: &Tasks, server: RpcServer, listener: TcpListener) -> anyhow::Result<()> {
    let listener = server::listen(listener).context("the allocator's port (cluster.listen)")?;
    background.start_endless("allocator's port", server.run(listener));
    Ok(())
}

/// Runs the member. If it can't continue, the process ends, so that an operator or supervisor notices.
fn run(background: &Tasks, task: MemberTask<LogStore>, failure: Arc<OnceLock<String>>, data_dir: PathBuf) {
    background.start_endless("allocator", async move {
        let Err(error) = task.run_on_disk().await;
        let cause = Chain(&error);
        let _ = failure.set(match &error {
            MemberFailure::Open(_) => format!(
                "the allocator's data in {} can't be used; start the version of stint that wrote it, or replace this \
                 member by a new one: {cause}",
                data_dir.display()
            ),
            MemberFailure::Refused(_) | MemberFailure::Stopped(_) => cause.to_string(),
        });
    });
}

/// If the member leads, lets another one take over. If this takes too long, the remaining members elect a leader.
async fn hand_over(member: &AllocatorMember) {
    if let Some(group) = member.group() {
        let _ = tokio::time::timeout(TRANSFERRED_WITHIN, group.step_down()).await;
    }
}

impl AllocatorNode {
    /// The node in this process, if this allocator serves IDs.
    pub fn own_node(&self) -> Option<&ServeNode> {
        match &self.front {
            Front::Admin(_) => None,
            Front::Node(node) => Some(node),
        }
    }

    /// Resolves when the member can't continue: its disk failed, the others reject it, or a task ended.
    pub async fn failed(&self) {
        match &self.front {
            Front::Admin(frontend) => frontend.failed(&self.background).await,
            Front::Node(node) => tokio::select! {
                () = node.failed() => {}
                () = self.background.failed() => {}
            },
        }
    }

    /// Why the member can't continue, in one line, if it is known.
    pub fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Shuts down gracefully. A leader first lets another member take over, so that clients needn't wait for an
    /// election. Returns false if something had to be cut off.
    pub async fn stop(self) -> bool {
        let (drained, deadline) = match self.front {
            Front::Admin(frontend) => {
                frontend.begin_stopping();
                hand_over(&self.member).await;
                (frontend.stop().await, frontend.deadline())
            }
            Front::Node(node) => {
                // The member outlives the node: to return its blocks, that needs a majority, which may depend on it.
                let (drained, ()) = tokio::join!(node.stop(), hand_over(&self.member));
                // It may have been elected since.
                hand_over(&self.member).await;
                (drained, CLOSED_WITHIN)
            }
        };
        if let Some(group) = self.member.group() {
            let _ = tokio::time::timeout(ANSWERED_WITHIN, group.finish_commands()).await;
        }
        let finished = self.background.finish(deadline).await;
        let closed = tokio::time::timeout(CLOSED_WITHIN, async {
            // Connections are closed first. Otherwise the Raft core would report an error for each call that still
            // arrives.
            self.connections.close().await;
            if let Some(group) = self.member.group() {
                group.stop().await;
            }
        });
        drained & finished & closed.await.is_ok()
    }
}
