//! Shows operators whether the servers behind this node work, and what they should look at first.

mod findings;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

pub use findings::Finding;
use stint_idgen::allocator::{NamespaceName, PoolStatus};
use stint_model::domain::permit::{Administer, Permit};
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::{Allocator, ClusterStatus, Condition, MemberStatus};

use super::health::{Check, Health};

/// What a node knows about itself and its servers without asking them.
pub trait KnownServers: Send + Sync + Debug + 'static {
    /// The name of the node, as in the allocators' records.
    fn node(&self) -> &str;

    /// Whether the node uses allocators.
    fn has_allocators(&self) -> bool;

    /// The database.
    fn database(&self) -> Database;

    /// Whether Redis answers. `None` if the node doesn't use it.
    fn redis(&self) -> Option<bool>;

    /// The IDs that this node has reserved.
    fn reserved(&self) -> Vec<ReservedIds>;
}

/// The database, as this node sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Database {
    /// Whether links can be created and changed.
    pub is_writable: bool,
    /// The address of the primary in use. An embedded database has none.
    pub primary: Option<String>,
    /// All other servers.
    pub replicas: Vec<Replica>,
}

/// A database server that isn't the primary in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// Its address, `host:port`.
    pub server: String,
    /// Whether it answers.
    pub is_reachable: bool,
    /// Whether the node reads from it.
    pub is_used: bool,
    /// How far it is behind the primary, if this is known.
    pub lag: Option<Duration>,
}

/// Reserved IDs of one namespace from one source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReservedIds {
    /// The namespace.
    pub namespace: NamespaceName,
    /// Whether new ones come from the allocators. Link keys can have other sources.
    pub from_allocators: bool,
    /// How long they last at the current rate, at most a day.
    pub lasts: Duration,
}

/// Shows the state of all servers, as one node sees them.
#[derive(Debug)]
pub struct InspectCluster {
    known: Arc<dyn KnownServers>,
    allocator: Arc<dyn Allocator>,
    health: Health,
    clock: Arc<dyn Clock>,
}

/// The state of all servers at one moment, as one node sees them.
#[derive(Clone, Debug)]
pub struct Overview {
    /// The name of the node, as in the allocators' records.
    pub node: String,
    /// The moment.
    pub at: UnixMs,
    /// Whether links can be looked up.
    pub can_follow: bool,
    /// The database.
    pub database: Database,
    /// Whether Redis answers. `None` if the node doesn't use it.
    pub redis: Option<bool>,
    /// The IDs that the node has reserved.
    pub reserved: Vec<ReservedIds>,
    /// Whether the node uses allocators.
    pub has_allocators: bool,
    /// The allocators, if one of them has answered.
    pub allocators: Option<ClusterStatus>,
    /// Their clocks and paused namespaces.
    pub condition: Condition,
    /// Their pools of worker IDs.
    pub pools: Vec<PoolStatus>,
}

/// An allocator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its address, `host:port`. It is empty if the allocator is part of this process.
    pub name: String,
    /// Whether it votes. An allocator that was just added doesn't yet.
    pub is_voter: bool,
    /// Its state.
    pub state: MemberState,
}

/// The state of an allocator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberState {
    /// It is the leader.
    Leads,
    /// It follows the leader, and lacks this many log entries.
    Follows {
        /// The number of entries.
        behind: u64,
    },
    /// It doesn't answer the leader.
    Silent {
        /// The time since its last answer, if the current leader ever got one.
        silence: Option<Duration>,
    },
    /// Only the leader knows, and it hasn't answered.
    Unknown,
}

impl InspectCluster {
    /// Shows the cluster as the node with these servers and this health sees it.
    pub fn new(
        known: Arc<dyn KnownServers>,
        allocator: Arc<dyn Allocator>,
        health: Health,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { known, allocator, health, clock }
    }

    /// The current state. Only the allocators are asked, for 1.5 s at most.
    pub async fn inspect(&self, _: &Permit<Administer>) -> Overview {
        let has_allocators = self.known.has_allocators();
        let (allocators, pools) = if has_allocators {
            let (status, pools) = tokio::join!(self.allocator.status_and_condition(), self.allocator.worker_pools());
            (status.ok(), pools.map(|all| all.pools).unwrap_or_default())
        } else {
            (None, Vec::new())
        };
        let (allocators, condition) = allocators.unzip();
        Overview {
            node: self.known.node().to_owned(),
            at: UnixMs::from_clock(self.clock.unix_ms()),
            // A node with links is ready as soon as it can look them up.
            can_follow: !self.health.report().iter().any(Check::has_failed),
            database: self.known.database(),
            redis: self.known.redis(),
            reserved: self.known.reserved(),
            has_allocators,
            allocators,
            condition: condition.unwrap_or_default(),
            pools,
        }
    }
}

impl Overview {
    /// Whether links can be created: the database accepts them, and there are link keys.
    pub fn can_create(&self) -> bool {
        self.database.is_writable && self.link_keys_last() != Some(Duration::ZERO)
    }

    /// Whether clients can draw IDs. `None` if the node has no allocators, so there are no IDs to draw.
    pub fn can_draw(&self) -> Option<bool> {
        let has_some = |reserved: &ReservedIds| !reserved.namespace.is_links() && !reserved.lasts.is_zero();
        self.has_allocators.then(|| self.has_leader() || self.reserved.iter().any(has_some))
    }

    /// Whether the allocators grant IDs.
    fn has_leader(&self) -> bool {
        self.allocators.as_ref().is_some_and(|status| status.leader.is_some())
    }

    /// How long the reserved link keys last. If there are several sources, the best one counts. `None` if nothing is
    /// reserved in advance, as with Snowflake IDs.
    fn link_keys_last(&self) -> Option<Duration> {
        self.reserved.iter().filter(|reserved| reserved.namespace.is_links()).map(|reserved| reserved.lasts).max()
    }

    /// How many allocators can fail before nodes get no more IDs.
    pub fn spare_allocators(&self) -> usize {
        let members = self.members();
        let voters = members.iter().filter(|member| member.is_voter);
        let is_up = |member: &&Member| !matches!(member.state, MemberState::Silent { .. });
        let (all, up) = (voters.clone().count(), voters.filter(is_up).count());
        up.saturating_sub(all / 2 + 1)
    }

    /// The allocators, if one of them has answered.
    pub fn members(&self) -> Vec<Member> {
        let Some(status) = &self.allocators else { return Vec::new() };
        let is_leaders_view = status.leader == Some(status.node_id);
        let state = |member: &MemberStatus| match (status.last_log_index, member.matched_index) {
            _ if status.leader == Some(member.node_id) => MemberState::Leads,
            (Some(last), Some(matched)) => MemberState::Follows { behind: last.saturating_sub(matched) },
            _ if is_leaders_view => {
                let silence = status.activity.silence_ms.get(&member.node_id).copied();
                MemberState::Silent { silence: silence.map(Duration::from_millis) }
            }
            _ => MemberState::Unknown,
        };
        let member = |member: &MemberStatus| Member {
            name: member.address.clone(),
            is_voter: member.is_voter,
            state: state(member),
        };
        status.members.iter().map(member).collect()
    }
}
