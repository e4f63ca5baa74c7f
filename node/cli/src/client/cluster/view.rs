//! The group as the HTTP API describes it: parsed from a server's response, or built from an allocator's status.

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::NamespaceTotals;

use crate::ports::coordination::{ClusterStatus, MemberStatus, NamespaceStatus};

/// The response of `GET /api/v1/cluster`.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Cluster {
    #[serde(rename = "cluster_id")]
    pub(super) id: String,
    pub(super) node_id: u64,
    pub(super) leader: Option<u64>,
    pub(super) term: u64,
    pub(super) last_log_index: Option<u64>,
    pub(super) last_applied_index: Option<u64>,
    pub(super) voters: Vec<u64>,
    pub(super) members: Vec<Member>,
    pub(super) worker_leases: u64,
    pub(super) audit_violations: u64,
    pub(super) namespaces: Vec<Namespace>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Member {
    pub(super) node_id: u64,
    pub(super) address: String,
    pub(super) incarnation: String,
    pub(super) role: MemberRole,
    pub(super) matched_index: Option<u64>,
    /// How many log entries the member lacks. Only the leader knows this.
    pub(super) lag: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum MemberRole {
    Voter,
    Learner,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Namespace {
    pub(super) name: String,
    pub(super) start: u64,
    pub(super) limit: u64,
    pub(super) floor: u64,
    #[serde(flatten)]
    pub(super) totals: NamespaceTotals,
}

impl Cluster {
    /// Whether the leader responded. Only the leader knows how far the other members are.
    pub(super) fn is_leaders_view(&self) -> bool {
        self.leader == Some(self.node_id)
    }
}

impl From<ClusterStatus> for Cluster {
    fn from(status: ClusterStatus) -> Self {
        let last = status.last_log_index;
        Self {
            members: status.members.into_iter().map(|member| Member::of(member, last)).collect(),
            id: status.cluster_id,
            node_id: status.node_id,
            leader: status.leader,
            term: status.term,
            last_log_index: last,
            last_applied_index: status.last_applied_index,
            voters: status.voters,
            worker_leases: status.worker_leases,
            audit_violations: status.audit_violations,
            namespaces: status.namespaces.into_iter().map(Namespace::from).collect(),
        }
    }
}

impl Member {
    fn of(member: MemberStatus, last_log_index: Option<u64>) -> Self {
        let MemberStatus { node_id, address, incarnation, is_voter, matched_index } = member;
        let role = if is_voter { MemberRole::Voter } else { MemberRole::Learner };
        let lag = last_log_index.zip(matched_index).map(|(last, matched)| last.saturating_sub(matched));
        Self { node_id, address, incarnation, role, matched_index, lag }
    }
}

impl From<NamespaceStatus> for Namespace {
    fn from(NamespaceStatus { name, spec, floor, totals, .. }: NamespaceStatus) -> Self {
        Self {
            name: name.to_string(),
            start: spec.start,
            limit: spec.limit,
            floor: spec.id(floor).unwrap_or(spec.limit),
            totals,
        }
    }
}
