//! The type parameters with which this cluster uses openraft.

use std::fmt;
use std::sync::Arc;

use openraft::impls::TokioRuntime;
use openraft_rt::deterministic_rng::DeterministicRng;
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{Reply, Stamped};

/// The runtime of openraft: tokio, with random election timeouts from a seed that is set at each start.
pub type SeededRuntime = DeterministicRng<TokioRuntime>;

/// The most commands in a log entry.
pub(crate) const MAX_COMMANDS: usize = 1_024;

/// The number of a member. It is never given to another data directory.
pub type NodeId = u64;

/// What every member knows about another one.
///
/// Stored in the membership entries of the log, so that a member is recognized by its data and not by its address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The address of its RPC server, `host:port`; empty for a group of one.
    pub address: String,
    /// The random identity of its data directory, 32 hex digits.
    pub incarnation: String,
}

/// The timestamped commands of one log entry, applied one after the other.
///
/// This wrapper exists because openraft must be able to print entries. It prints only what is short and never secret.
/// The commands are shared, because an entry is cloned for the log, for each follower and for applying it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal(pub Arc<Vec<Stamped>>);

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at_ms = self.0.first().map_or(0, |stamped| stamped.at_ms);
        write!(f, "{} commands stamped {at_ms}", self.0.len())
    }
}

/// The result of applying an entry: a reply to each of its commands.
pub type Applied = Vec<Reply>;

openraft::declare_raft_types!(
    /// The cluster's type parameters.
    ///
    /// Leader IDs follow the Raft paper, with at most one leader per term. openraft's default allows several.
    /// Timestamps and the cluster's status rely on this, because they identify a leadership by its term alone.
    pub TypeConfig:
        D = Proposal,
        R = Applied,
        NodeId = NodeId,
        Node = Member,
        Term = u64,
        AsyncRuntime = SeededRuntime,
        LeaderId = openraft::impls::leader_id_std::LeaderId<u64, NodeId>,
);

/// Term and index of a log entry.
pub type LogId = openraft::alias::LogIdOf<TypeConfig>;
/// The identity of a leadership that a quorum has confirmed: its term.
pub type CommittedLeaderId = openraft::alias::CommittedLeaderIdOf<TypeConfig>;
/// A vote: the term, the candidate, and whether a quorum has confirmed it.
pub type Vote = openraft::alias::VoteOf<TypeConfig>;
/// A log entry.
pub type Entry = openraft::alias::EntryOf<TypeConfig>;
/// Voters and learners.
pub type Membership = openraft::Membership<NodeId, Member>;
/// The membership, and the log entry that set it.
pub type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
/// The metadata of a snapshot, such as the last entry that it covers.
pub type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
/// A snapshot: its metadata, and the encoded state.
pub type Snapshot = openraft::alias::SnapshotOf<TypeConfig, Vec<u8>>;
/// openraft's callback for writes that are on disk.
pub type IoFlushed = openraft::storage::IOFlushed<TypeConfig>;

/// The log ID of `index` in `term`.
pub fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term), index)
}
