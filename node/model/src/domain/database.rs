//! The state of the database, as one node sees it: what works, and what is in the way.

use super::warning::Warning;
use std::fmt;
use std::time::Duration;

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
    /// `None` if the primary doesn't show them.
    pub connections: Option<ConnectionBudget>,
    /// Why the primary refuses new connections, although those that are open still work.
    pub new_connections: Option<String>,
    /// How far the node's clock is ahead of the primary's.
    pub clock_offset_ms: Option<i64>,
    /// Who holds the oldest snapshot on the primary, and for how long, if that is too long.
    pub old_snapshot: Option<String>,
    /// Which settings the role lacks behind a pooler, with the cure.
    pub pooler_warning: Option<Warning>,
}

/// A server that isn't the primary in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// `host:port`.
    pub server: String,
    /// Whether it answered the last check.
    pub is_reachable: bool,
    /// Whether it said that it accepts writes, as a primary does that comes back after a failover.
    pub takes_writes: bool,
    /// Whether this node has used it as the primary, and hasn't seen it as a replica since.
    pub was_primary: bool,
    /// Its lag, if it is a replica and the lag is known.
    pub lag: Option<Duration>,
    /// Why it isn't read, or `None` if it is.
    pub exclusion: Option<String>,
}

/// Why a node can't write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteBlocker {
    pub cause: Cause,
    /// What the servers said. It names hosts, so only operators may see it.
    pub detail: String,
}

/// The kinds of write_blockers, which each have another cure. If servers give several, the one listed first counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Commits wait for a synchronous replica.
    NoStandby,
    /// The primary's disk is full.
    DiskFull,
    /// The primary answers, but has stopped the last new links because they took too long.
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
    /// How many must confirm each commit.
    pub needed: usize,
    /// How many that may do so are connected to the primary.
    pub connected: usize,
}

/// How many connections the nodes may open to the primary, and how many it allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionBudget {
    /// The limit of the server without what other roles use, or that of the role or database if it is lower.
    pub available: u32,
    pub nodes: u32,
    pub per_node: u32,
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

    /// The name in metrics and findings.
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
    /// Whether it is further behind the primary than a healthy one. The alert has the same limit.
    pub fn is_behind(&self) -> bool {
        self.lag.is_some_and(|lag| lag > Duration::from_secs(10))
    }
}

impl ConnectionBudget {
    /// Whether busy nodes would be refused.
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
