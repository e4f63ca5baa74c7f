//! What processes send each other: the paths, headers and bodies of the calls, and their refusals. `message.rs` has the
//! bodies of Raft's own calls. Each call is one HTTP/2 request with one answer.

mod caller;
mod refusal;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{NamespaceName, WorkerPools};

use super::types::{Member, NodeId};

pub use caller::ClusterSecret;
pub(crate) use caller::{CLUSTER, Caller, Incarnation, LEADER, SECRET, SENDER, TARGET, TIMELINE, put};
pub(crate) use refusal::{REFUSED, Refusal, RefusalKind};

/// The paths of all calls.
pub(crate) mod path {
    pub(crate) const APPEND: &str = "/raft/append";
    pub(crate) const VOTE: &str = "/raft/vote";
    pub(crate) const PRE_VOTE: &str = "/raft/pre-vote";
    pub(crate) const SNAPSHOT: &str = "/raft/snapshot";
    pub(crate) const TRANSFER: &str = "/raft/transfer";
    pub(crate) const HELLO: &str = "/member/hello";
    pub(crate) const JOIN: &str = "/member/join";
    pub(crate) const SUBMIT: &str = "/allocator/submit";
    pub(crate) const LEADER: &str = "/allocator/leader";
    pub(crate) const STATUS: &str = "/allocator/status";
    pub(crate) const MEMBERS: &str = "/allocator/members";
    pub(crate) const ORIGIN: &str = "/allocator/origin";
    pub(crate) const AUDIT: &str = "/allocator/audit";
}

/// The largest command or question, in bytes.
pub(crate) const MAX_REQUEST: usize = 16 << 10;
/// How long a change of members may take. A new member must catch up first.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);

/// How a node describes itself to any caller, whether the node is empty or not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The node's number.
    pub(crate) node_id: NodeId,
    /// The identity of its data directory, 32 hex digits.
    pub(crate) incarnation: String,
    /// The node's cluster; `None` while the node is empty.
    pub(crate) cluster_id: Option<String>,
    /// The cluster's first members, if the node is one of them.
    pub(crate) founders: Option<BTreeMap<NodeId, Member>>,
    /// The peers with which the node was told to found a cluster, if it was.
    pub(crate) bootstrapping: Option<BTreeMap<NodeId, String>>,
    /// Whether its version can read the commands for pools of worker IDs.
    #[serde(default)]
    pub(crate) has_pools: bool,
}

/// What the answer to [`path::STATUS`] has besides the fields of `ClusterStatus`.
#[derive(Serialize, Deserialize)]
pub(crate) struct StatusOfPools {
    /// Members of older versions have none.
    pub(crate) worker_pools: Option<WorkerPools>,
}

/// Asks an empty node to join a cluster.
#[derive(Serialize, Deserialize)]
pub(crate) struct JoinRequest {
    pub(crate) cluster_id: String,
}

/// Asks which holder received an ID.
#[derive(Serialize, Deserialize)]
pub(crate) struct OriginRequest {
    pub(crate) namespace: NamespaceName,
    pub(crate) id: u64,
}
