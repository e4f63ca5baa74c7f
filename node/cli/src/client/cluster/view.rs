//! The group as the HTTP API describes it: parsed from a server's response, or built from an allocator's status.

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::NamespaceTotals;
use stint_model::ports::coordination::{ClusterStatus, Condition, MemberStatus, NamespaceReport, NamespaceStatus};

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
    #[serde(default)]
    pub(super) time_ahead_ms: u64,
    pub(super) commit_error: Option<String>,
    pub(super) ordered_window: Option<u64>,
    pub(super) needed_round_trip_ms: Option<u64>,
    pub(super) exported_at_ms: Option<u64>,
    pub(super) namespaces: Vec<Namespace>,
}

#[derive(Debug, Deserialize, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, which are fields of the API")]
pub(super) struct Member {
    pub(super) node_id: u64,
    pub(super) address: String,
    pub(super) incarnation: String,
    pub(super) role: MemberRole,
    pub(super) matched_index: Option<u64>,
    /// How many log entries the member lacks. Only the leader knows this.
    pub(super) lag: Option<u64>,
    pub(super) clock_offset_ms: Option<i64>,
    #[serde(default)]
    pub(super) recovering: bool,
    #[serde(default)]
    pub(super) stuck: bool,
    #[serde(default)]
    pub(super) cannot_call_leader: bool,
    #[serde(default)]
    pub(super) lacks_cpu_time: bool,
    pub(super) round_trip_ms: Option<f64>,
    #[serde(default)]
    pub(super) leader_priority: u32,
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
    #[serde(default)]
    pub(super) paused: bool,
    #[serde(default)]
    pub(super) retired: bool,
    /// The pattern that the namespace's name matches, such as `tickets.*`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) pattern: Option<String>,
    #[serde(flatten)]
    pub(super) totals: NamespaceTotals,
}

impl Cluster {
    /// Whether the leader responded. Only the leader knows how far the other members are.
    pub(super) fn is_leaders_view(&self) -> bool {
        self.leader == Some(self.node_id)
    }
}

impl From<(ClusterStatus, Condition)> for Cluster {
    fn from((status, condition): (ClusterStatus, Condition)) -> Self {
        let last = status.last_log_index;
        Self {
            members: status.members.into_iter().map(|member| Member::of(member, last, &condition)).collect(),
            id: status.cluster_id,
            node_id: status.node_id,
            leader: status.leader,
            term: status.term,
            last_log_index: last,
            last_applied_index: status.last_applied_index,
            voters: status.voters,
            worker_leases: status.worker_leases,
            audit_violations: status.audit_violations,
            time_ahead_ms: condition.time_ahead_ms,
            commit_error: condition.commit_error.clone(),
            ordered_window: condition.ordered_window,
            needed_round_trip_ms: condition.needed_round_trip_ms,
            exported_at_ms: condition.exported_at_ms,
            namespaces: status.namespaces.into_iter().map(|namespace| condition.report(namespace).into()).collect(),
        }
    }
}

impl Member {
    fn of(member: MemberStatus, last_log_index: Option<u64>, condition: &Condition) -> Self {
        let MemberStatus { node_id, address, incarnation, is_voter, matched_index } = member;
        let role = if is_voter { MemberRole::Voter } else { MemberRole::Learner };
        let lag = last_log_index.zip(matched_index).map(|(last, matched)| last.saturating_sub(matched));
        let clock_offset_ms = condition.clock_offsets_ms.get(&node_id).copied();
        let (recovering, stuck) = (condition.recovering.contains(&node_id), condition.stuck.contains(&node_id));
        let cannot_call_leader = condition.cannot_call_leader.contains(&node_id);
        Self {
            node_id,
            address,
            incarnation,
            role,
            matched_index,
            lag,
            clock_offset_ms,
            recovering,
            stuck,
            cannot_call_leader,
            lacks_cpu_time: condition.lacking_cpu_time.contains(&node_id),
            round_trip_ms: condition.round_trip_ms(node_id),
            leader_priority: condition.leader_priorities.get(&node_id).copied().unwrap_or(0),
        }
    }
}

impl From<NamespaceReport> for Namespace {
    fn from(NamespaceReport { status, paused, retired, pattern, .. }: NamespaceReport) -> Self {
        let NamespaceStatus { name, spec, floor, totals, .. } = status;
        Self {
            name: name.to_string(),
            start: spec.start,
            limit: spec.limit,
            floor: spec.id(floor).unwrap_or(spec.limit),
            paused,
            retired,
            pattern: pattern.map(|prefix| format!("{prefix}*")),
            totals,
        }
    }
}
