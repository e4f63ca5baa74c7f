//! What processes send each other: the paths, headers and bodies of the calls, and their refusals. `message.rs` has the
//! bodies of Raft's own calls. Each call is one HTTP/2 request with one answer.

pub(crate) mod batch;
mod caller;
pub(crate) mod export;
mod refusal;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{NamespaceName, Setting};

use super::recent_entries::{Position, Progress};
use super::types::{Member, NodeId};
use crate::ports::coordination::Condition;

pub use caller::ClusterSecret;
pub(crate) use caller::{
    CLUSTER, CONFIRMED, Caller, Incarnation, LEADER, LEADERLESS, SENDER, TARGET, TIMELINE, VOTERS, put,
};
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
    pub(crate) const INIT: &str = "/member/init";
    pub(crate) const SUBMIT: &str = "/allocator/submit";
    pub(crate) const TAKE: &str = "/allocator/take";
    pub(crate) const REPLACE: &str = "/allocator/replace";
    pub(crate) const LEADER: &str = "/allocator/leader";
    pub(crate) const STATUS: &str = "/allocator/status";
    pub(crate) const MEMBERS: &str = "/allocator/members";
    pub(crate) const POOLS: &str = "/allocator/pools";
    pub(crate) const LEASES: &str = "/allocator/leases";
    pub(crate) const ORIGIN: &str = "/allocator/origin";
    pub(crate) const GRANTS: &str = "/allocator/grants";
    pub(crate) const AUDIT: &str = "/allocator/audit";
    pub(crate) const NAMESPACE: &str = "/allocator/namespace";
    pub(crate) const PATTERN: &str = "/allocator/pattern";
    pub(crate) const EXPORT: &str = "/allocator/export?notes";
    pub(crate) const FLOORS: &str = "/allocator/floors";
    pub(crate) const WITNESS: &str = "/allocator/witness";
    pub(crate) const WITNESS_WITHOUT_KEY: &str = "/allocator/witness-without-key";
    pub(crate) const CURRENT_NAMESPACE: &str = "/allocator/namespace?current";

    /// Whether the call's request or answer can have megabytes, whatever its question is.
    pub(crate) fn may_be_large(path: &str) -> bool {
        matches!(path, SNAPSHOT | STATUS | LEASES | GRANTS | AUDIT | EXPORT)
    }

    /// Whether the call carries commands for the log.
    pub(crate) fn has_commands(path: &str) -> bool {
        matches!(path, SUBMIT | TAKE | REPLACE)
    }
}

/// The largest command or question, in bytes.
pub(crate) const MAX_REQUEST: usize = 16 << 10;
/// How long a change of members may take. A new member must catch up first.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);

/// How a node describes itself to any caller, whether the node is empty or not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(Default))]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Hello {
    pub(crate) node_id: NodeId,
    /// The identity of its data directory, 32 hex digits.
    pub(crate) incarnation: String,
    /// The node's cluster; `None` while the node is empty.
    pub(crate) cluster_id: Option<String>,
    /// The cluster's first members, if the node is one of them.
    pub(crate) founders: Option<BTreeMap<NodeId, Member>>,
    /// The peers with which the node was told to found a cluster, if it was.
    pub(crate) bootstrapping: Option<BTreeMap<NodeId, String>>,
    /// The peers with which the node will found a cluster at `stint cluster init`, if it waits for that.
    pub(crate) awaiting_init: Option<BTreeMap<NodeId, String>>,
    /// Whether it has a bootstrap flag and no `cluster.id`.
    pub(crate) may_found_again: bool,
    /// The newest version of log entries that the node can read.
    pub(crate) entry_version: u8,
    /// The node's wall clock, in Unix milliseconds.
    pub(crate) clock_ms: u64,
    /// The free space on the node's disk.
    pub(crate) free_bytes: Option<u64>,
    /// How long a write to the node's disk takes.
    pub(crate) write_time: Duration,
    /// The node's leader, if that leader doesn't answer the node's calls.
    pub(crate) cannot_call: Option<NodeId>,
    /// Whether the node keeps receiving its leader's heartbeats, while its own calls to the leader fail.
    pub(crate) is_one_way: bool,
    /// The other members that answer the node, and could vote for it.
    pub(crate) healthy_peers: BTreeSet<NodeId>,
    #[serde(rename = "standing")]
    pub(crate) recovery_state: RecoveryState,
    /// The node's last applied entry.
    pub(crate) position: Option<Position>,
    /// Whether the logs have diverged: the node has applied a different entry at the index of the caller's last entry.
    pub(crate) has_other_history: bool,
    /// Its version, for people.
    pub(crate) version: String,
    /// The label of the node in its process, if it serves IDs.
    pub(crate) label: Option<String>,
    /// Its `cluster.leader_priority`.
    pub(crate) leader_priority: u32,
    /// How long it has run as a member.
    pub(crate) uptime: Duration,
    /// What its `cluster.round_trip` should be, in milliseconds, if that is too short for the other members.
    pub(crate) needed_round_trip_ms: Option<u64>,
    /// Whether its process keeps waiting for CPU time.
    pub(crate) lacks_cpu_time: bool,
}

/// Whether a member's data can be trusted in Raft, or how far its recovery is. `group::recovery` has the rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RecoveryState {
    /// The data is trusted: no entry is known to be missing.
    #[default]
    Whole,
    /// The data may lack entries or votes that the member has acknowledged, so the member takes no part in Raft.
    Waiting { own: LogEnd },
    /// The other members have all committed entries, and this member replicates them up to `goal`.
    CatchingUp { goal: LogEnd },
    /// All members continue from the most complete log that they have, and skip the IDs that it may lack.
    Restoring { own: LogEnd, goal: LogEnd },
}

/// A member's current term and the end of its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogEnd {
    /// The term of the member's vote.
    pub(crate) term: u64,
    /// The term and the index of the member's last log entry.
    pub(crate) last: Option<(u64, u64)>,
}

impl Hello {
    /// Whether the node can read log entries of this version.
    pub(crate) const fn reads(&self, entry_version: u8) -> bool {
        self.entry_version >= entry_version
    }
}

/// What the answer to [`path::STATUS`] has besides the fields of `ClusterStatus`.
#[derive(Serialize, Deserialize)]
pub(crate) struct StatusExtras {
    pub(crate) condition: Condition,
}

/// Asks the leader to check the progress from a caller's token.
#[derive(Serialize, Deserialize)]
pub(crate) struct WitnessRequest {
    pub(crate) progress: Progress,
    /// The name of the caller's API key. `None` if the token was in a shortener's database.
    pub(crate) api_key: Option<String>,
}

/// Asks an empty node to join a cluster.
#[derive(Serialize, Deserialize)]
pub(crate) struct JoinRequest {
    pub(crate) cluster_id: String,
}

/// Asks which node was granted the block that contains an ID.
#[derive(Serialize, Deserialize)]
pub(crate) struct OriginRequest {
    pub(crate) namespace: NamespaceName,
    pub(crate) id: u64,
}

/// The most grants in the answer to a [`GrantsRequest`]. Commands wait while the records are read.
pub(crate) const MAX_LISTED_GRANTS: usize = 1_000;

/// Asks for the latest grants of a namespace.
#[derive(Serialize, Deserialize)]
pub(crate) struct GrantsRequest {
    pub(crate) namespace: NamespaceName,
    pub(crate) count: usize,
    pub(crate) only_live: bool,
}

/// Asks to write the `new` value of a setting, if it still has the `old` one.
#[derive(Serialize, Deserialize)]
pub(crate) struct Replacement {
    pub(crate) old: Setting,
    pub(crate) new: Setting,
}
