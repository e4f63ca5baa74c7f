//! `/api/v1/cluster`: the state of the allocators as this node sees it, and changes to their members.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use stint_model::domain::permit::{Administer, Permit};
use stint_model::ports::coordination::{ClusterStatus, Condition, Listed, MemberChange, MemberStatus};
use stint_model::ports::id_source;
use utoipa::ToSchema;

use super::namespaces::NamespaceResponse;
use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody};
use crate::http::state::IdApi;

/// The longest `host:port`: a DNS name has at most 253 characters.
const LONGEST_ADDRESS: usize = 260;

/// The allocator cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ClusterResponse {
    /// The identity of the cluster: 32 hex digits.
    cluster_id: String,
    /// The allocator that reports this status.
    node_id: u64,
    /// The leader, if one is known.
    leader: Option<u64>,
    /// Raft term.
    term: u64,
    /// Index of the last entry in the log.
    last_log_index: Option<u64>,
    /// Index of the last applied entry.
    last_applied_index: Option<u64>,
    /// The numbers of the voting members.
    voters: Vec<u64>,
    /// Every member, by number.
    members: Vec<MemberResponse>,
    /// How many Snowflake worker IDs are leased.
    worker_leases: u64,
    /// How many contradictions the audit has found. Any number except 0 indicates a bug.
    audit_violations: u64,
    /// How far the group's time is ahead of its members' clocks, in milliseconds. Worker leases begin this much too late.
    time_ahead_ms: u64,
    /// The error of the test commit that this request made, if it failed despite a leader. Nodes then get no new IDs.
    commit_error: Option<String>,
    /// The most IDs of an ordered namespace that the allocator `node_id` commits in advance while it leads. 0 means that
    /// windows are off. Null if that allocator is too old to say.
    ordered_window: Option<u64>,
    /// What `cluster.round_trip` should be, in milliseconds, if the members are too far apart for its value. A failover
    /// may then fail.
    needed_round_trip_ms: Option<u64>,
    /// When `stint cluster export` last saved an export, in Unix milliseconds. Null if it never has.
    exported_at_ms: Option<u64>,
    /// The namespaces, by name.
    namespaces: Vec<NamespaceResponse>,
}

/// One member of the cluster.
#[derive(Debug, Serialize, ToSchema)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, which are fields of the API")]
pub(crate) struct MemberResponse {
    /// Its number.
    node_id: u64,
    /// The address at which the other members reach it, `host:port`. Empty in a cluster of one.
    address: String,
    /// The identity of its data directory: 32 hex digits.
    incarnation: String,
    /// Whether it votes.
    role: Role,
    /// The index of the last log entry that is known to be on its disk. For other members, only the leader knows it,
    /// and only while they respond.
    matched_index: Option<u64>,
    /// How many log entries it is behind the allocator that reports this status.
    lag: Option<u64>,
    /// How far its clock is ahead of the majority's, in milliseconds. Null if it doesn't respond.
    clock_offset_ms: Option<i64>,
    /// Whether the member may have lost log entries. Its data doesn't count until it has caught up.
    recovering: bool,
    /// Whether the member responds, but accepts no new log entries.
    stuck: bool,
    /// Whether the member receives log entries, but can't connect to the leader to pass on requests.
    cannot_call_leader: bool,
    /// Whether the member's process keeps waiting for CPU time, usually because of a CPU limit.
    lacks_cpu_time: bool,
    /// The round trip to it from the allocator that reports this status, in milliseconds: the fastest of the last ten
    /// polls. Null for that allocator itself, and if the member doesn't respond.
    round_trip_ms: Option<f64>,
    /// Its `cluster.leader_priority`. The leader hands over to a healthy voter with a higher one.
    leader_priority: u32,
}

/// The result of a reset of the time.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ResetTimeResponse {
    /// How far the time was set back, in milliseconds. 0 means that it wasn't ahead.
    set_back_ms: u64,
}

/// A member's role: a `voter`, or a `learner`, which receives the log but doesn't vote yet.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Role {
    /// It votes. An entry is committed once a majority of the voters has stored it.
    Voter,
    /// It receives the log, but doesn't vote yet.
    Learner,
}

/// The allocator to add.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AddMemberRequest {
    /// Its number. It must be higher than all numbers that were ever used.
    #[schema(example = 4, minimum = 1)]
    node_id: u64,
    /// The address at which the other members reach it, `host:port`.
    #[schema(pattern = "^.+:[0-9]+$", example = "allocator-4:7101")]
    address: String,
}

/// The new leader.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TransferLeaderRequest {
    /// The number of the voter that becomes the leader. By default, a healthy voter with the highest priority.
    node_id: Option<u64>,
}

impl MemberResponse {
    fn new(member: MemberStatus, last_log_index: Option<u64>, condition: &Condition) -> Self {
        let MemberStatus { node_id, address, incarnation, is_voter, matched_index } = member;
        let lag = last_log_index.zip(matched_index).map(|(last, matched)| last.saturating_sub(matched));
        let role = if is_voter { Role::Voter } else { Role::Learner };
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

impl ClusterResponse {
    fn new((status, condition): (ClusterStatus, Condition), now_ms: u64) -> Self {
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

/// Show the allocator cluster
#[utoipa::path(
    get,
    path = "/api/v1/cluster",
    tag = "Operation",
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The cluster, as this node sees it", body = ClusterResponse),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn show_cluster(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
) -> Result<Json<ClusterResponse>, Problem> {
    let known = api.allocators.as_admin(&authenticated.permit()?).tested_status(&Listed::All).await?;
    Ok(Json(ClusterResponse::new(known, api.clock.unix_ms())))
}

/// Add a member to the cluster
///
/// The new allocator must be running, with an empty data directory. The response is sent once it has caught up and is a
/// voter.
#[utoipa::path(
    post,
    path = "/api/v1/cluster/members",
    tag = "Operation",
    request_body = AddMemberRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The allocator is a voter now"),
        (status = 409, description = "`member-change-refused`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn add_member(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    JsonBody(AddMemberRequest { node_id, address }): JsonBody<AddMemberRequest>,
) -> Result<StatusCode, Problem> {
    let admin = authenticated.permit()?;
    if node_id == 0 {
        return Err(Problem::field(ProblemKind::InvalidField, "node_id", "use a number from 1"));
    }
    if !is_address(&address) {
        let detail = "use the host and port of the allocator's `cluster.listen`, such as allocator-4:7101";
        return Err(Problem::field(ProblemKind::InvalidField, "address", detail));
    }
    change(&api, &admin, MemberChange::Add { node_id, address }).await
}

/// Remove a member from the cluster
///
/// This is permanent: the member's number can't be used again.
#[utoipa::path(
    delete,
    path = "/api/v1/cluster/members/{node_id}",
    tag = "Operation",
    params(("node_id" = u64, Path, description = "The member's number")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The allocator is no longer a member"),
        (status = 404, description = "`not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 409, description = "`member-change-refused`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn remove_member(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    node_id: Result<Path<u64>, PathRejection>,
) -> Result<StatusCode, Problem> {
    let admin = authenticated.permit()?;
    let Path(node_id) =
        node_id.map_err(|_| Problem::new(ProblemKind::NotFound, "there is no such member; see GET /api/v1/cluster"))?;
    change(&api, &admin, MemberChange::Remove { node_id }).await
}

/// Transfer leadership
///
/// Makes another allocator the leader. The response is sent once it leads. No request to the cluster is lost.
/// If another voter has a higher `leader_priority`, it takes the lead back after 30 seconds or more.
#[utoipa::path(
    post,
    path = "/api/v1/cluster/leader",
    tag = "Operation",
    request_body = TransferLeaderRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The allocator is the leader now"),
        (status = 409, description = "`member-change-refused`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn transfer_leader(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    JsonBody(TransferLeaderRequest { node_id: to }): JsonBody<TransferLeaderRequest>,
) -> Result<StatusCode, Problem> {
    let admin = authenticated.permit()?;
    change(&api, &admin, MemberChange::Transfer { to }).await
}

/// Reset the cluster's time
///
/// Sets the time back to the allocators' clocks, if wrong clocks have moved it ahead. All worker leases then end, and
/// each worker ID stays blocked until the end of its last lease.
#[utoipa::path(
    post,
    path = "/api/v1/cluster/reset-time",
    tag = "Operation",
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The time is that of the clocks now", body = ResetTimeResponse),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn reset_time(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
) -> Result<Json<ResetTimeResponse>, Problem> {
    let admin = authenticated.permit()?;
    let (resetting, details) = (id_source::reset_time(api.allocators.as_admin(&admin)), "to the allocators' clocks");
    let set_back_ms =
        api.audit.record_for_allocators(&admin, "cluster.reset_time", details.to_owned(), resetting).await?;
    Ok(Json(ResetTimeResponse { set_back_ms }))
}

async fn change(api: &IdApi, admin: &Permit<Administer>, change: MemberChange) -> Result<StatusCode, Problem> {
    let (action, details) = match &change {
        MemberChange::Add { node_id, address } => ("cluster.add", format!("allocator {node_id} at {address}")),
        MemberChange::Remove { node_id } => ("cluster.remove", format!("allocator {node_id}")),
        MemberChange::Transfer { to: Some(to) } => ("cluster.transfer", format!("to allocator {to}")),
        MemberChange::Transfer { to: None } => ("cluster.transfer", "to any allocator".to_owned()),
    };
    let changing = api.allocators.as_admin(admin).change_members(change);
    api.audit.record_for_allocators(admin, action, details, changing).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Whether the text has the form `host:port`. The allocator finds out whether it can be reached.
fn is_address(text: &str) -> bool {
    let is_host = |host: &str| {
        let is_bare = !host.is_empty() && !host.contains([':', '/', '@', '[', ']']);
        is_bare || host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).is_some_and(|ip| ip.contains(':'))
    };
    let fits = text.len() <= LONGEST_ADDRESS && text.bytes().all(|byte| byte.is_ascii_graphic());
    let parts = text.rsplit_once(':').filter(|_| fits);
    parts.is_some_and(|(host, port)| is_host(host) && port.parse::<u16>().is_ok_and(|port| port > 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_host_and_a_port() {
        for address in ["allocator-4:7101", "10.0.0.4:1", "[::1]:65535"] {
            assert!(is_address(address), "{address}");
        }
        let long = format!("{}:1", "x".repeat(LONGEST_ADDRESS));
        for address in
            ["", "host", ":7101", "host:", "host:0", "host:65536", "::1:80", "http://h:1", "h h:1", "é:1", &long]
        {
            assert!(!is_address(address), "{address}");
        }
    }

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
