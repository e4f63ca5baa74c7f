//! Brings an empty node into a cluster. It founds one by itself with a bootstrap flag, or at `stint cluster init`.
//! Otherwise it waits until a leader adds it. `bootstrap` has the conditions for founding.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::storage::RaftLogStorage;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::{AllocatorMember, MemberFailure, MemberTask};
use crate::bootstrap::{Decision, decide, decide_at_init};
use crate::channel::CallError;
use crate::disk::Cluster;
use crate::network::Peers;
use crate::rpc::{Hello, Refusal, RefusalKind};
use crate::types::{NodeId, TypeConfig};

/// How often the peers are asked while the cluster is being founded.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How often a waiting node logs what it is waiting for.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Where an operator learns how to found a new group that repeats no ID.
const AFTER_A_LOSS: &str =
    "follow \"When a majority is lost\" in docs/running/allocator.md, or IDs will be issued twice";

/// What an empty node is asked to do.
#[derive(Debug)]
pub(super) enum Request {
    Join(Cluster),
    Init,
}

/// Answers a [`Request`].
pub(super) type Done = oneshot::Sender<Result<(), Refusal>>;

impl AllocatorMember {
    /// Whether this node founds a cluster at `stint cluster init`, as long as it is empty.
    pub(crate) fn awaits_init(&self) -> bool {
        let options = &self.options;
        !options.bootstrap && options.cluster_id.is_none() && options.peers.contains_key(&self.identity.node_id)
    }

    /// Founds the cluster with the peers, unless this node has one. Returns once this node runs as a member.
    pub(crate) async fn init(&self) -> Result<(), Refusal> {
        if self.group().is_some() {
            return Ok(());
        }
        if !self.awaits_init() {
            return Err(Refusal::new(RefusalKind::Members, self.waiting_for()));
        }
        self.request(Request::Init).await
    }

    pub(super) async fn request(&self, request: Request) -> Result<(), Refusal> {
        let (done, outcome) = oneshot::channel();
        let busy = || {
            Refusal::new(RefusalKind::Unavailable, format!("node {} is starting or stopping", self.identity.node_id))
        };
        self.requests.send((request, done)).await.map_err(|_| busy())?;
        outcome.await.unwrap_or_else(|_| Err(busy()))
    }
}

impl<L: RaftLogStorage<TypeConfig> + Debug> MemberTask<L> {
    /// Waits until this empty node has a cluster. Also returns the request that must be answered once it runs.
    pub(super) async fn find_cluster(&mut self) -> Result<(Cluster, Option<Done>), MemberFailure> {
        if self.member.options.bootstrap {
            return Ok((self.found().await?, None));
        }
        let member = Arc::clone(&self.member);
        let peers = Peers::new(Arc::clone(&self.dialer), self.connections.clone(), self.caller(None));
        self.announce(&if member.awaits_init() {
            format!(
                "this node is empty: for a new group, run `stint cluster init`; if the group was founded before, check \
                 that the volumes are mounted, and if most are lost, {AFTER_A_LOSS}"
            )
        } else {
            self.why_it_waits_to_be_added()
        });
        loop {
            let request = tokio::select! {
                biased;
                request = self.requests.recv() => request,
                () = sleep(POLL_INTERVAL), if member.awaits_init() => None,
            };
            if let Some((Request::Join(cluster), done)) = request {
                return Ok((cluster, Some(done)));
            }
            let answers = self.ask_peers(&peers).await;
            let is_founded = answers.values().flatten().any(|hello| hello.cluster_id.is_some());
            match (decide_at_init(&member.identity, &member.options.peers, answers), request) {
                (Decision::Found(cluster), Some((_, done))) => return Ok((cluster, Some(done))),
                // `init` reaches one member. The others learn here that they are among its founders.
                (Decision::Found(cluster), None) if is_founded => return Ok((cluster, None)),
                (Decision::Refuse(why), Some((_, done))) => {
                    drop(done.send(Err(Refusal::new(RefusalKind::Members, why))));
                }
                (Decision::Wait(why), Some((_, done))) => {
                    drop(done.send(Err(Refusal::new(RefusalKind::Unavailable, why))));
                }
                (Decision::Refuse(why), None) if is_founded => self.announce(&why),
                (_, None) => {}
            }
        }
    }

    /// Logs why this node waits, unless it has just done so.
    fn announce(&self, why: &str) {
        if self.member.waiting_for() != why {
            // Whoever has read the line must get the same reason from `/readyz`.
            self.member.wait_for(why.to_owned());
            tracing::warn!("{why}");
        }
    }

    async fn ask_peers(&self, peers: &Peers) -> BTreeMap<NodeId, Result<Hello, CallError>> {
        let others = self.member.options.peers.iter().filter(|(node_id, _)| **node_id != self.member.identity.node_id);
        let asked: Vec<_> =
            others.map(|(&node_id, address)| async move { (node_id, peers.hello(address).await) }).collect();
        join_all(asked).await.into_iter().collect()
    }

    /// Asks the peers until the cluster can be founded.
    async fn found(&self) -> Result<Cluster, MemberFailure> {
        let (me, options) = (&self.member.identity, &self.member.options);
        let peers = Peers::new(Arc::clone(&self.dialer), self.connections.clone(), self.caller(None));
        let mut logged: Option<Instant> = None;
        loop {
            let answers = self.ask_peers(&peers).await;
            match decide(me, &options.peers, &answers) {
                Decision::Found(cluster) => {
                    let other = options.cluster_id.as_ref().filter(|expected| ***expected != *cluster.id);
                    return other.map_or(Ok(cluster), |expected| {
                        Err(MemberFailure::Refused(format!(
                            "this node and its peers are empty, but cluster {expected} (cluster.id) was founded before: \
                             check that their volumes are mounted; if they are lost, {AFTER_A_LOSS}"
                        )))
                    });
                }
                Decision::Refuse(why) => return Err(MemberFailure::Refused(why)),
                Decision::Wait(why) => {
                    self.member.wait_for(why.clone());
                    if logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
                        tracing::info!(waiting_for = %why, "founding the cluster");
                        logged = Some(Instant::now());
                    }
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn why_it_waits_to_be_added(&self) -> String {
        let node_id = self.member.identity.node_id;
        let empty = format!("this node is empty: run `stint cluster add {node_id}=HOST:PORT` to add it to a cluster");
        match &self.member.options.cluster_id {
            None => empty,
            Some(id) => format!(
                "{empty}; cluster {id} (cluster.id) was founded before: if this node has lost its volume, give it a new \
                 number first; if most members have lost theirs, {AFTER_A_LOSS}"
            ),
        }
    }
}
