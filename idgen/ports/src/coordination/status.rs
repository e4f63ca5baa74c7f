//! The status of the group, its members and its namespaces.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{HolderStatus, NamespaceName, NamespaceSpec, NamespaceTotals, RecentGrants, State};

/// The state of the cluster, as one member knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// The identity of the group, 32 hexadecimal digits.
    pub cluster_id: String,
    /// The number of the member that responded.
    pub node_id: u64,
    /// The leader, if known.
    pub leader: Option<u64>,
    /// The current Raft term.
    pub term: u64,
    /// The index of the last entry in the log.
    pub last_log_index: Option<u64>,
    /// The index of the last applied entry.
    pub last_applied_index: Option<u64>,
    /// The numbers of the voters.
    pub voters: Vec<u64>,
    /// All members, sorted by number.
    pub members: Vec<MemberStatus>,
    /// The number of leases of the pool `snowflake` that have neither been released nor expired.
    pub worker_leases: u64,
    /// The number of violations, such as overlapping grants, found by the audit of the member that responded. Anything
    /// but 0 is a defect.
    pub audit_violations: u64,
    /// The namespaces, sorted by name.
    pub namespaces: Vec<NamespaceStatus>,
    /// Recent grants, holders and unresponsive members.
    #[serde(default)]
    pub activity: Activity,
}

/// What happened lately in the cluster, as one member knows it. It is only shown to people.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// For each member that doesn't answer the leader, the time since its last answer in milliseconds. Only the leader
    /// knows this.
    pub silence_ms: BTreeMap<u64, u64>,
    /// For each namespace, the IDs that were issued from its grants of the last day.
    pub granted: BTreeMap<NamespaceName, RecentGrants>,
    /// The processes that hold IDs, at most 100. The one that was seen last comes first.
    pub holders: Vec<HolderStatus>,
}

/// A member, as known to the member that responded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// The member's number.
    pub node_id: u64,
    /// The address of its RPC listener, `host:port`. It is empty in a group with a single member.
    pub address: String,
    /// The identity of its data directory, 32 hexadecimal digits.
    pub incarnation: String,
    /// Whether the member is a voter. A learner only receives the data.
    pub is_voter: bool,
    /// The last log index known to be on the member's disk. Only the leader knows this for other members, and only
    /// while they answer and store new entries.
    pub matched_index: Option<u64>,
}

/// A namespace, as known to the member that responded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamespaceStatus {
    /// The namespace's name.
    pub name: NamespaceName,
    /// The namespace's settings.
    pub spec: NamespaceSpec,
    /// The lowest counter that can still be granted.
    pub floor: u64,
    /// How the namespace's IDs were used.
    pub totals: NamespaceTotals,
    /// Whether the namespace's IDs rise in the order of the requests.
    #[serde(default)]
    pub ordered: bool,
}

/// The IDs of an ordered namespace that the leader has committed in advance. They end at the namespace's floor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WindowStatus {
    /// How many IDs the window may have. 0 if the namespace gets no window.
    pub largest: u64,
    /// The first counter of the window that the leader hasn't issued. `None` if the window is empty.
    pub next: Option<u64>,
}

impl NamespaceStatus {
    #[doc(hidden)]
    pub fn of(state: &State, namespace: &stint_idgen::allocator::NamespaceStatus<'_>) -> Self {
        let stint_idgen::allocator::NamespaceStatus { name, spec, floor, totals } = *namespace;
        Self { name: name.clone(), spec, floor, totals, ordered: state.is_ordered(name) }
    }

    /// How many IDs nodes can still receive, within the quota.
    pub fn left(&self) -> u64 {
        left(&self.spec, self.floor, self.totals.granted)
    }
}

pub(super) fn left(spec: &NamespaceSpec, floor: u64, granted: u64) -> u64 {
    let in_quota = spec.quota.map_or(u64::MAX, |quota| quota.saturating_sub(granted));
    spec.counter_limit().saturating_sub(floor).min(in_quota)
}

impl ClusterStatus {
    /// Whether the leader has made this status. Any other member may lack the latest grants.
    pub fn is_from_leader(&self) -> bool {
        self.leader == Some(self.node_id)
    }
}
