//! The allocator cluster in responses. `stint cluster status` reads it, also from nodes that lack the newest fields.

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use stint_model::ports::coordination::{ClusterStatus, Condition, MemberStatus};
use utoipa::ToSchema;

use super::namespaces::NamespaceResponse;

/// The allocator cluster.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct ClusterResponse {
    /// The identity of the cluster: 32 hex digits.
    pub cluster_id: String,
    /// The allocator that reports this status.
    pub node_id: u64,
    /// The leader, if one is known.
    pub leader: Option<u64>,
    /// Raft term.
    pub term: u64,
    /// Index of the last entry in the log.
    pub last_log_index: Option<u64>,
    /// Index of the last applied entry.
    pub last_applied_index: Option<u64>,
    /// The numbers of the voting members.
    pub voters: Vec<u64>,
    /// Every member, by number.
    pub members: Vec<MemberResponse>,
    /// How many Snowflake worker IDs are leased.
    pub worker_leases: u64,
    /// How many contradictions the audit has found. Any number except 0 indicates a bug.
    pub audit_violations: u64,
    /// How far the group's time is ahead of its members' clocks, in milliseconds. Worker leases begin this much too late.
    pub time_ahead_ms: u64,
    /// The error of the test commit that this request made, if it failed despite a leader. Nodes then get no new IDs.
    pub commit_error: Option<String>,
    /// The most IDs of an ordered namespace that the allocator `node_id` commits in advance while it leads. 0 means that
    /// windows are off.
    pub ordered_window: Option<u64>,
    /// What `cluster.round_trip` should be, in milliseconds, if the members are too far apart for its value. A failover
    /// may then fail.
    pub needed_round_trip_ms: Option<u64>,
    /// When `stint cluster export` last saved an export, in Unix milliseconds. Null if it never has.
    pub exported_at_ms: Option<u64>,
    /// The namespaces, by name.
    pub namespaces: Vec<NamespaceResponse>,
}

/// One member of the cluster.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, which are fields of the API")]
pub struct MemberResponse {
    /// Its number.
    pub node_id: u64,
    /// The address at which the other members reach it, `host:port`. Empty in a cluster of one.
    pub address: String,
    /// A hash of the identity of its data directory: 32 hex digits.
    pub incarnation: String,
    /// Whether it votes.
    pub role: Role,
    /// The index of the last log entry that is known to be on its disk. For other members, only the leader knows it,
    /// and only while they respond.
    pub matched_index: Option<u64>,
    /// How many log entries it is behind the allocator that reports this status.
    pub lag: Option<u64>,
    /// How far its clock is ahead of the majority's, in milliseconds. Null if it doesn't respond.
    pub clock_offset_ms: Option<i64>,
    /// Whether the member may have lost log entries. Its data doesn't count until it has caught up.
    pub recovering: bool,
    /// Whether the member responds, but accepts no new log entries.
    pub stuck: bool,
    /// Whether the member receives log entries, but can't connect to the leader to pass on requests.
    pub cannot_call_leader: bool,
    /// Whether the member's process keeps waiting for CPU time, usually because of a CPU limit.
    #[serde(default)]
    #[schema(required = true)]
    pub lacks_cpu_time: bool,
    /// The round trip to it from the allocator that reports this status, in milliseconds: the fastest of the last ten
    /// polls. Null for that allocator itself, and if the member doesn't respond.
    pub round_trip_ms: Option<f64>,
    /// Its `cluster.leader_priority`. The leader hands over to a healthy voter with a higher one.
    #[serde(default)]
    #[schema(required = true)]
    pub leader_priority: u32,
}

/// A member's role: a `voter`, or a `learner`, which receives the log but doesn't vote yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// It votes. An entry is committed once a majority of the voters has stored it.
    Voter,
    /// It receives the log, but doesn't vote yet.
    Learner,
}

impl MemberResponse {
    fn new(member: MemberStatus, last_log_index: Option<u64>, condition: &Condition) -> Self {
        let MemberStatus { node_id, address, incarnation, is_voter, matched_index } = member;
        let lag = last_log_index.zip(matched_index).map(|(last, matched)| last.saturating_sub(matched));
        let role = if is_voter { Role::Voter } else { Role::Learner };
        let clock_offset_ms = condition.clock_offsets_ms.get(&node_id).copied();
        Self {
            node_id,
            address,
            // The first member's incarnation is the key of the witness tokens, and outlives the reader's access.
            incarnation: hex::encode(&Sha256::digest(incarnation)[..16]),
            role,
            matched_index,
            lag,
            clock_offset_ms,
            recovering: condition.recovering.contains(&node_id),
            stuck: condition.stuck.contains(&node_id),
            cannot_call_leader: condition.cannot_call_leader.contains(&node_id),
            lacks_cpu_time: condition.lacking_cpu_time.contains(&node_id),
            round_trip_ms: condition.round_trip_ms(node_id),
            leader_priority: condition.leader_priorities.get(&node_id).copied().unwrap_or(0),
        }
    }
}

impl ClusterResponse {
    /// Whether the leader responded. Only the leader knows how far the other members are.
    pub fn is_leaders_view(&self) -> bool {
        self.leader == Some(self.node_id)
    }

    /// The cluster at `now_ms`, in Unix milliseconds.
    pub fn new((status, condition): (ClusterStatus, Condition), now_ms: u64) -> Self {
        let members = status.members.into_iter();
        Self {
            cluster_id: status.cluster_id,
            node_id: status.node_id,
            leader: status.leader,
            term: status.term,
            last_log_index: status.last_log_index,
            last_applied_index: status.last_applied_index,
            voters: status.voters,
            members: members.map(|member| MemberResponse::new(member, status.last_log_index, &condition)).collect(),
            worker_leases: status.worker_leases,
            audit_violations: status.audit_violations,
            time_ahead_ms: condition.time_ahead_ms,
            commit_error: condition.commit_error.clone(),
            ordered_window: condition.ordered_window,
            needed_round_trip_ms: condition.needed_round_trip_ms,
            exported_at_ms: condition.exported_at_ms,
            namespaces: status
                .namespaces
                .into_iter()
                .map(|it| NamespaceResponse::new(condition.report(it), now_ms))
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_members_lag_is_null_if_its_log_index_is_unknown() {
        let member = |matched_index| MemberStatus {
            node_id: 2,
            address: "b:1".to_owned(),
            incarnation: "ab".to_owned(),
            is_voter: false,
            matched_index,
        };
        let shown =
            serde_json::to_value(MemberResponse::new(member(Some(7)), Some(10), &Condition::default())).unwrap();
        assert_eq!((&shown["role"], &shown["lag"]), (&"learner".into(), &3.into()));
        assert!(
            serde_json::to_value(MemberResponse::new(member(None), Some(10), &Condition::default())).unwrap()["lag"]
                .is_null()
        );
    }
}
