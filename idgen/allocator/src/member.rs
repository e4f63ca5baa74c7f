//! One allocator, from its start with an empty directory until it stops: its identity, the calls it accepts, and when
//! it is ready.

mod founding;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::HeaderMap;
use openraft::storage::RaftLogStorage;
use parking_lot::Mutex;
use stint_idgen::allocator::ENTRY_VERSION;
use tokio::sync::{SetOnce, mpsc};

use self::founding::{Done, Request};
use super::disk::{Cluster, Identity};
use super::group::{Group, GroupOptions, OpenError, OtherHistory, Storage};
use super::network::Peers;
use super::recent_entries::Position;
use super::rpc::{CLUSTER, Caller, ClusterSecret, Hello, Incarnation, Refusal, RefusalKind, SENDER, TARGET};
use super::transport::{Connections, Dial};
use super::types::{NodeId, TypeConfig};
use crate::log_store::LogStore;
use crate::ports::coordination::Availability;

/// The options of an allocator.
#[derive(Clone, Debug)]
pub struct MemberOptions {
    /// The members that found the cluster, with their addresses. A node that isn't among them waits to be added.
    pub peers: BTreeMap<NodeId, String>,
    /// Whether an empty node founds the cluster with its peers, without `stint cluster init`.
    pub bootstrap: bool,
    /// The cluster's secret.
    pub secret: Option<ClusterSecret>,
    /// The ID that the cluster must have, if one is configured.
    pub cluster_id: Option<String>,
    /// The options of its group.
    pub group: GroupOptions,
}

/// Why an allocator must stop.
#[derive(Debug, thiserror::Error)]
pub enum MemberFailure {
    /// The allocator can't found or join a cluster. The text says why, and how to fix it.
    #[error("{0}")]
    Refused(String),
    /// The allocator's data can't be used.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The member has stopped by itself.
    #[error("the allocator has stopped: {0}")]
    Stopped(String),
}

/// An allocator, as its RPC server and the code that monitors it see it.
#[derive(Debug)]
pub struct AllocatorMember {
    identity: Identity,
    options: MemberOptions,
    group: SetOnce<Arc<Group>>,
    requests: mpsc::Sender<(Request, Done)>,
    waiting_for: Mutex<String>,
}

/// The task that runs an allocator: [`MemberTask::run`].
#[derive(Debug)]
pub struct MemberTask<L> {
    member: Arc<AllocatorMember>,
    storage: Storage<L>,
    dialer: Arc<dyn Dial>,
    connections: Connections,
    requests: mpsc::Receiver<(Request, Done)>,
}

impl AllocatorMember {
    /// Creates an allocator on `storage`, and the task that must run for it.
    pub fn new<L: RaftLogStorage<TypeConfig> + Debug>(
        storage: Storage<L>,
        dialer: Arc<dyn Dial>,
        connections: Connections,
        options: MemberOptions,
    ) -> (Arc<Self>, MemberTask<L>) {
        let (sender, requests) = mpsc::channel(1);
        let member = Arc::new(Self {
            identity: storage.identity.clone(),
            options,
            group: SetOnce::new(),
            requests: sender,
            waiting_for: Mutex::new("starting".to_owned()),
        });
        (Arc::clone(&member), MemberTask { member, storage, dialer, connections, requests })
    }

    /// The identity of the data at the time when the node was started.
    pub const fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The group, if this node belongs to one already.
    pub fn group(&self) -> Option<&Arc<Group>> {
        self.group.get()
    }

    /// Waits until this node belongs to a group.
    pub async fn joined(&self) -> &Arc<Group> {
        self.group.wait().await
    }

    /// Why the node belongs to no group yet.
    pub fn waiting_for(&self) -> String {
        self.waiting_for.lock().clone()
    }

    /// This node's answer to a hello call. `theirs` is the caller's last applied entry, to detect diverged logs.
    pub(super) fn hello(&self, theirs: Option<Position>) -> Hello {
        let cluster = self.group().map(|group| group.cluster()).or(self.identity.cluster.as_ref());
        let is_founding = cluster.is_none() && self.options.bootstrap;
        let bootstrapping = if is_founding { Some(self.options.peers.clone()) } else { None };
        Hello {
            node_id: self.identity.node_id,
            incarnation: self.identity.incarnation.clone(),
            cluster_id: cluster.map(|cluster| cluster.id.to_string()),
            founders: cluster.and_then(|cluster| cluster.founders.clone()),
            bootstrapping,
            awaiting_init: if cluster.is_none() && self.awaits_init() {
                Some(self.options.peers.clone())
            } else {
                None
            },
            may_found_again: self.may_found_again(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            label: self.group().and_then(|group| group.label()),
            leader_priority: self.group().map_or(0, |group| group.leader_priority()),
            uptime: self.group().map_or_default(|group| group.uptime()),
            needed_round_trip_ms: self.group().and_then(|group| group.needed_round_trip_ms()),
            lacks_cpu_time: self.group().is_some_and(|group| group.lacks_cpu_time()),
            free_bytes: self.group().and_then(|group| group.free_bytes()),
            write_time: self.group().map_or_default(|group| group.write_time()),
            cannot_call: self.group().and_then(|group| group.cannot_call()),
            is_one_way: self.group().is_some_and(|group| group.is_one_way()),
            healthy_peers: self.group().map_or_default(|group| group.healthy_peers()),
            entry_version: ENTRY_VERSION,
            clock_ms: self.options.group.clock.unix_ms(),
            recovery_state: self.group().map_or_default(|group| group.recovery_state()),
            position: self.group().and_then(|group| group.state().recent_entries().last()),
            has_other_history: self
                .group()
                .zip(theirs)
                .is_some_and(|(group, theirs)| group.state().recent_entries().contradicts(theirs)),
        }
    }

    const fn may_found_again(&self) -> bool {
        self.options.bootstrap && self.options.cluster_id.is_none()
    }

    /// Checks by its headers whether a call is allowed.
    pub(super) fn admit(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let refuse = |kind, message: String| Err(Refusal::new(kind, message));
        let node_id = self.identity.node_id;
        if self.options.secret.as_ref().is_some_and(|secret| !secret.is_in(headers)) {
            return refuse(RefusalKind::Secret, format!("the cluster secret doesn't match on node {node_id}"));
        }
        if headers.contains_key(TARGET) {
            match Incarnation::parse(text(TARGET)) {
                Some(target) if target.node_id != node_id => {
                    let message = format!("this is node {node_id}, not node {}", target.node_id);
                    return refuse(RefusalKind::Target, message);
                }
                Some(target) if target.incarnation == self.identity.incarnation => {}
                _ => {
                    let message = format!(
                        "node {node_id} doesn't have its original data directory: its volume was lost or replaced"
                    );
                    return refuse(RefusalKind::Target, message);
                }
            }
        }
        let Some(group) = self.group() else { return Ok(()) };
        let (ours, theirs) = (&*group.cluster().id, text(CLUSTER));
        if headers.contains_key(CLUSTER) && theirs != ours {
            let message = format!("node {node_id} belongs to cluster {ours}, and the call is from cluster {theirs}");
            return refuse(RefusalKind::Cluster, message);
        }
        if headers.contains_key(SENDER) {
            let known = Incarnation::parse(text(SENDER)).filter(|sender| group.may_be_member(sender));
            if known.is_none() {
                let message = format!(
                    "the cluster knows another data directory of node {}: two nodes were started with the same number, \
                     or its volume was lost",
                    text(SENDER).split('-').next().unwrap_or_default()
                );
                return refuse(RefusalKind::Sender, message);
            }
        }
        Ok(())
    }

    /// Lets this empty node join a cluster, at the request of the cluster's leader.
    pub(super) async fn join(&self, cluster_id: &str) -> Result<(), Refusal> {
        let refuse = |message: String| Err(Refusal::new(RefusalKind::Members, message));
        let node_id = self.identity.node_id;
        if let Some(group) = self.group() {
            if *group.cluster().id == *cluster_id {
                return Ok(());
            }
            return refuse(format!("node {node_id} belongs to cluster {}", group.cluster().id));
        }
        if self.options.bootstrap {
            return refuse(format!("node {node_id} is founding a cluster: start it without --bootstrap"));
        }
        if let Some(expected) = self.options.cluster_id.as_ref().filter(|expected| *expected != cluster_id) {
            return refuse(format!("node {node_id} is configured for cluster {expected} (cluster.id)"));
        }
        self.request(Request::Join(Cluster { id: cluster_id.into(), founders: None })).await
    }

    fn wait_for(&self, what: String) {
        *self.waiting_for.lock() = what;
    }
}

impl Availability for AllocatorMember {
    fn availability(&self) -> Result<(), String> {
        let outside = || {
            let why = self.waiting_for();
            format!("the allocator is not available: this allocator doesn't belong to a cluster yet: {why}")
        };
        self.group().ok_or_else(outside)?.availability()
    }
}

impl MemberTask<LogStore> {
    /// [`MemberTask::run`] for a log on disk.
    pub fn run_on_disk(self) -> BoxFuture<'static, Result<!, MemberFailure>> {
        Box::pin(self.run())
    }
}

impl<L: RaftLogStorage<TypeConfig> + Debug> MemberTask<L> {
    /// Brings the node into its cluster and monitors it. Returns only when the node can't continue.
    ///
    /// # Errors
    /// Always: [`MemberFailure`]
    ///
    /// # Panics
    /// Never: the conditions of its `expect` calls always hold.
    pub async fn run(mut self) -> Result<!, MemberFailure> {
        let mut joined = None;
        if self.storage.identity.cluster.is_none() {
            let (cluster, done) = self.find_cluster().await?;
            joined = done;
            self.storage.disk.join_cluster(cluster.clone()).await.map_err(OpenError::Write)?;
            self.storage.identity.cluster = Some(cluster);
        }
        // Requests that arrived in the meantime fail, and are repeated.
        self.requests.close();
        while self.requests.try_recv().is_ok() {}
        let cluster = self.storage.identity.cluster.clone().expect("it was joined above");
        let options = &self.member.options;
        if let Some(expected) = options.cluster_id.as_ref().filter(|expected| ***expected != *cluster.id) {
            return Err(MemberFailure::Refused(format!(
                "this node's data belongs to cluster {}, not to {expected} (cluster.id)",
                cluster.id
            )));
        }
        let peers = Peers::new(Arc::clone(&self.dialer), self.connections.clone(), self.caller(Some(&cluster)));
        let group = match Group::run(self.storage, peers, options.group.clone()).await {
            Err(OpenError::Consensus(why)) if why.is::<OtherHistory>() => {
                return Err(MemberFailure::Refused(why.to_string()));
            }
            group => Arc::new(group?),
        };
        tracing::info!(node_id = self.member.identity.node_id, cluster = %cluster.id, "started as a cluster member");
        group.note_bootstrap_flag(self.member.may_found_again());
        let _ = self.member.group.set(Arc::clone(&group));
        if let Some(done) = joined {
            // If the caller has given up, it will ask again.
            let _ = done.send(Ok(()));
        }
        let chores = async {
            tokio::join!(
                group.wait_for_first_commit(),
                group.keep_up(),
                group.hand_over_when_sick(),
                group.hand_over_by_priority(),
                group.time_late_members(),
            );
            std::future::pending().await
        };
        let why = tokio::select! {
            biased;
            why = group.failed() => why,
            why = group.watch_members() => why,
            never = chores => never,
        };
        Err(MemberFailure::Stopped(why))
    }

    fn caller(&self, cluster: Option<&Cluster>) -> Caller {
        let Identity { node_id, incarnation, .. } = &self.member.identity;
        Caller {
            secret: self.member.options.secret.clone(),
            cluster_id: cluster.map(|cluster| Arc::clone(&cluster.id)),
            member: Some(Incarnation { node_id: *node_id, incarnation: incarnation.clone() }),
        }
    }
}

#[cfg(test)]
mod tests;
