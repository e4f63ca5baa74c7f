//! The health of the database as one node sees it: whether the node can read and write, and if not, why.

use std::fmt;
use std::time::Duration;

use super::warning::Warning;
use crate::values::timestamp::UnixMs;

/// All servers of the database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Database {
    /// Whether any server can be asked for links.
    pub can_read: bool,
    /// Why links can't be created or changed. `None` if they can.
    pub write_blocker: Option<WriteBlocker>,
    /// The address of the primary in use. An embedded database has none.
    pub primary: Option<String>,
    /// All other servers.
    pub replicas: Vec<Replica>,
    /// `None` if commits wait for no replica.
    pub standbys: Option<Standbys>,
    /// Whether commits waited for a replica when the primary last answered. If it never has, the replicas' settings say.
    pub is_synchronous: bool,
    /// A failover of the last day that may have lost changes.
    pub lossy_failover: Option<LossyFailover>,
    /// The primary's connection limit, and what the nodes need. `None` if the primary doesn't reveal these numbers.
    pub connections: Option<ConnectionBudget>,
    /// Why the primary refuses new connections, although those that are open still work.
    pub new_connections: Option<String>,
    /// How far the node's clock is ahead of the primary's.
    pub clock_offset_ms: Option<i64>,
    /// Who holds the oldest snapshot on the primary, and for how long, if that is too long.
    pub old_snapshot: Option<String>,
    /// What else is wrong, with its cure, such as missing triggers or sequences that are behind.
    pub warnings: Vec<Warning>,
}

/// A server that isn't the primary in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// `host:port`.
    pub server: String,
    /// Whether the server answered the last health check.
    pub is_reachable: bool,
    /// Whether the server reports that it accepts writes, as an old primary does when it returns after a failover.
    pub takes_writes: bool,
    /// Whether this node has used the server as the primary, and hasn't seen it as a replica since.
    pub was_primary: bool,
    /// The replication lag, if the server is a replica and the lag is known.
    pub lag: Option<Duration>,
    /// How many bytes of the write-ahead log the server hasn't received, if it is a replica that answers. They are counted
    /// up to the furthest position that this node has seen on the primary or on any replica.
    pub missing_bytes: Option<u64>,
    /// Why the node doesn't read from this server. `None` if it does.
    pub exclusion: Option<String>,
}

/// A failover while commits waited for no replica, so that the new primary may lack confirmed changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LossyFailover {
    pub at: UnixMs,
    /// The time of the last commit that the promoted server has received. `None` if the server doesn't know it.
    pub last_commit: Option<UnixMs>,
}

/// Why a node can't write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteBlocker {
    pub cause: Cause,
    /// What the servers said. It names hosts, so only operators may see it.
    pub detail: String,
}

/// Why writes are blocked. Each cause has a different fix. If servers report several, the earliest variant wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Commits wait for a synchronous replica.
    NoStandby,
    DiskFull,
    /// The primary answers, but it cancelled the latest inserts of links because they timed out.
    WritesTimeOut,
    /// The primary works, but the allocators or Redis haven't confirmed that it is the newest one.
    Unconfirmed,
    /// The primary is set to refuse writes.
    ReadOnly,
    /// A server has no connection left for the node.
    NoConnection,
    /// A server and the node don't accept each other, for example because of a password, a privilege or the schema.
    Rejected,
    /// The node is still checking the servers.
    Starting,
    /// The last primary doesn't answer in time. It may only be overloaded.
    TooSlow,
    /// The only primary that answers was replaced by another one.
    Replaced,
    /// No server that answers is a primary.
    NoPrimary,
    /// The embedded database fails.
    Embedded,
}

/// The synchronous replicas of the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standbys {
    /// How many replicas must confirm each commit.
    pub needed: usize,
    /// How many replicas that are eligible to confirm commits are connected to the primary.
    pub connected: usize,
}

/// How many connections the nodes may open to the primary, and how many it allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionBudget {
    /// The server's connection limit minus what other roles use, or the role's or database's limit if that is lower.
    pub available: u32,
    pub nodes: u32,
    pub per_node: u32,
}

impl LossyFailover {
    const REPORTED_FOR: Duration = Duration::from_hours(24);

    pub fn is_reported_at(self, now: UnixMs) -> bool {
        now.since(self.at) < Self::REPORTED_FOR
    }

    pub fn warning(self) -> Warning {
        let changes = match self.last_commit {
            Some(time) => format!("the changes after {time}"),
            None => "the last changes".to_owned(),
        };
        Warning::urgent(
            format!("{changes} may be missing, because replication was asynchronous at the failover of {}", self.at),
            "dump the old primary before you rewind or rebuild it, because it may have the only copy. Then repeat what \
             is missing: first revocations of API keys, removals of people, blocks and deletions, then new links and \
             edits",
        )
    }
}

impl Cause {
    pub const ALL: [Self; 12] = [
        Self::WritesTimeOut,
        Self::TooSlow,
        Self::Replaced,
        Self::NoStandby,
        Self::DiskFull,
        Self::Unconfirmed,
        Self::ReadOnly,
        Self::NoConnection,
        Self::Rejected,
        Self::Starting,
        Self::NoPrimary,
        Self::Embedded,
    ];

    /// The cause's name in metrics and in the diagnosis.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoStandby => "no-synchronous-replica",
            Self::DiskFull => "disk-full",
            Self::Unconfirmed => "primary-unconfirmed",
            Self::ReadOnly => "read-only",
            Self::NoConnection => "no-connection",
            Self::Rejected => "database-rejects",
            Self::Starting => "starting",
            Self::WritesTimeOut => "writes-time-out",
            Self::TooSlow => "primary-too-slow",
            Self::Replaced => "primary-replaced",
            Self::NoPrimary => "no-primary",
            Self::Embedded => "embedded-database",
        }
    }
}

impl Replica {
    /// Whether the replication lag is too high for a healthy replica. The alert uses the same threshold.
    pub fn is_behind(&self) -> bool {
        self.lag.is_some_and(|lag| lag > Duration::from_secs(10))
    }
}

impl ConnectionBudget {
    /// Whether the nodes' pools together can exceed the available connections.
    pub const fn is_short(self) -> bool {
        self.nodes.saturating_mul(self.per_node) > self.available
    }
}

impl fmt::Display for ConnectionBudget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { available, nodes, per_node } = self;
        write!(f, "the nodes may open {nodes} × {per_node} connections, but the primary has {available} for them")
    }
}
