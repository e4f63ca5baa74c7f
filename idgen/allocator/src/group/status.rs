//! Reports the leader and the full status of the group. Reporting the leader is cheap, however large the group's state
//! is. The full status is created at most every 50 ms, so that frequent requests can't overload the leader.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use openraft::RaftMetrics;
use openraft::async_runtime::WatchReceiver;
use serde::Serialize;
use stint_idgen::allocator::WorkerPools;
use tokio::time::{Instant, sleep_until};

use super::super::codec::decode_record;
use super::super::rpc::{StatusOfPools, path};
use super::super::types::{Member, NodeId, TypeConfig};
use super::Group;
use super::leader::{CONTACT_TIMEOUT, silence};
use crate::ports::coordination::{Activity, Availability, ClusterStatus, MemberStatus, NamespaceStatus};

/// How long the leader may take to answer. Nodes wait for 500 ms before they ask another member.
const LEADER_TIMEOUT: Duration = Duration::from_millis(300);
/// The minimum time between two full statuses.
const STATUS_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum number of processes that the status lists.
const LISTED_HOLDERS: usize = 100;

/// The answer to a request for the status.
#[derive(Serialize)]
struct Answer {
    #[serde(flatten)]
    cluster: ClusterStatus,
    #[serde(flatten)]
    pools: StatusOfPools,
}

impl Group {
    /// The current leader. Another member that leads confirms this, because only the leader knows whether a majority
    /// follows it.
    pub(crate) async fn confirmed_leader(&self) -> Option<NodeId> {
        let answer = self.ask_leader(path::LEADER, Vec::new(), LEADER_TIMEOUT).await;
        let confirmed = answer.and_then(|answer| decode_record(&answer.ok()?).ok());
        confirmed.unwrap_or_else(|| self.leader())
    }

    /// The full status as the leader knows it, if it answers: only the leader knows how far the others are, and a
    /// member that was removed doesn't learn of later changes.
    pub(crate) async fn leaders_status_json(&self) -> Bytes {
        match self.ask_leader(path::STATUS, Vec::new(), LEADER_TIMEOUT).await {
            Some(Ok(status)) => status,
            _ => self.status_json().await,
        }
    }

    /// The full status as JSON. All waiting requests share the next status whose creation began after they arrived.
    pub(crate) async fn status_json(&self) -> Bytes {
        let asked = Instant::now();
        let mut last = self.last_status.lock().await;
        if let Some((began, status)) = &*last {
            if *began >= asked {
                return status.clone();
            }
            sleep_until(*began + STATUS_INTERVAL).await;
        }
        let began = Instant::now();
        let answer = Answer { cluster: self.full_status(), pools: StatusOfPools { worker_pools: Some(self.pools()) } };
        let status = serde_json::to_vec(&answer).expect("a value in memory always has a JSON form");
        let status = Bytes::from(status);
        *last = Some((began, status.clone()));
        status
    }

    /// The full status, as this member knows it.
    pub(super) fn full_status(&self) -> ClusterStatus {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let (last_applied_index, worker_leases, namespaces) = self.state.read(|replica| {
            let namespaces = replica.state.namespaces().map(|namespace| NamespaceStatus {
                ordered: replica.state.is_ordered(namespace.name),
                name: namespace.name.clone(),
                spec: namespace.spec,
                floor: namespace.floor,
                totals: namespace.totals,
            });
            let last_applied_index = replica.last_applied.as_ref().map(|id| id.index);
            (last_applied_index, replica.state.worker_totals().live, namespaces.collect())
        });
        ClusterStatus {
            cluster_id: self.cluster.id.to_string(),
            node_id: self.identity.node_id,
            leader: self.leader(),
            term: metrics.current_term,
            last_log_index: metrics.last_log_index,
            last_applied_index,
            voters: metrics.membership_config.voter_ids().collect(),
            members: members(&metrics),
            worker_leases,
            audit_violations: self.state.audit().violations(),
            namespaces,
            activity: self.activity(&metrics),
        }
    }

    /// The pools of worker IDs, as this member knows them.
    pub(super) fn pools(&self) -> WorkerPools {
        let now_ms = self.clock.unix_ms();
        self.state.read(|replica| replica.state.worker_pools(now_ms))
    }

    /// What happened lately, as this member knows it.
    fn activity(&self, metrics: &RaftMetrics<TypeConfig>) -> Activity {
        let silent = |(&node_id, _): (&NodeId, &Member)| {
            let silence = silence(metrics, node_id).filter(|silence| *silence >= CONTACT_TIMEOUT)?;
            (node_id != metrics.id).then(|| (node_id, u64::try_from(silence.as_millis()).unwrap_or(u64::MAX)))
        };
        let silence_ms = metrics.membership_config.nodes().filter_map(silent).collect();
        self.state.read(|replica| {
            let state = &replica.state;
            let names = state.namespaces().map(|namespace| namespace.name);
            let granted = names.filter_map(|name| Some((name.clone(), state.recent_grants(name)?))).collect();
            Activity { silence_ms, granted, holders: state.latest_holders(LISTED_HOLDERS) }
        })
    }
}

impl Availability for Group {
    fn availability(&self) -> Result<(), String> {
        match self.disk.failure() {
            Some(failure) => Err(format!("the allocator has stopped: {failure}; fix this, then restart Stint")),
            None => self.leader().map(drop).ok_or_else(|| "the allocator has no leader: no new IDs".to_owned()),
        }
    }
}

/// The members, and how far the leader believes each to be.
fn members(metrics: &RaftMetrics<TypeConfig>) -> Vec<MemberStatus> {
    let membership = &metrics.membership_config;
    let voters: BTreeSet<_> = membership.voter_ids().collect();
    let matched = |node_id| {
        if node_id == metrics.id {
            return metrics.last_log_index;
        }
        // Without new writes, a failed member would look up to date. So the index is unknown if the member doesn't
        // answer.
        silence(metrics, node_id).filter(|silence| *silence < CONTACT_TIMEOUT)?;
        metrics.replication.as_ref()?.get(&node_id)?.as_ref().map(|id| id.index)
    };
    let status = |(&node_id, member): (&NodeId, &Member)| MemberStatus {
        node_id,
        address: member.address.clone(),
        incarnation: member.incarnation.clone(),
        is_voter: voters.contains(&node_id),
        matched_index: matched(node_id),
    };
    membership.nodes().map(status).collect()
}
