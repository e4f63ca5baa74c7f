//! The diagnosis: what works for users, and what operators should look at first.
//!
//! **Invariant: `stint doctor`, the page "Cluster", `/health` and the metrics `stint_works` and `stint_finding_rank`
//! draw their conclusions from an [`Overview`], by the same rules.** `node/tests/interop/outages.rs` compares them with
//! what really happens.

mod features;
mod findings;
#[cfg(test)]
mod tests;
mod watching;

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

pub use features::{Feature, FeatureStatus};
pub use findings::{Bound, Finding};
use parking_lot::Mutex;
use stint_idgen::allocator::{NamespaceName, PoolStatus};
use stint_model::access::permit::{Administer, Permit};
use stint_model::health::certificate::ServedCertificate;
use stint_model::health::database::Database;
use stint_model::health::warning::Warning;
use stint_model::ports::clock::Clock;
use stint_model::ports::coordination::{Allocator, ClusterStatus, Condition, Listed, MemberStatus};
use stint_model::ports::error_chain::Chain;
use stint_telemetry::failing::Failing;
use stint_telemetry::losses::DroppedWork;

use self::watching::Memory;
use super::health::{self, Check, Health};

/// How long the public report is cached.
const CACHED_FOR: Duration = Duration::from_secs(1);

/// What a node knows about itself and its servers without asking them.
pub trait KnownServers: Send + Sync + Debug + 'static {
    /// Everything except what [`Overview::with_status_of`] adds.
    fn overview(&self) -> Overview;

    /// How many IDs of a namespace the node has in reserve. `None` for link keys, which can have several sources.
    fn reserved(&self, namespace: &NamespaceName) -> Option<u64>;
}

/// Whether a node gets IDs from the allocators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Contact {
    /// The allocators have a leader.
    Works,
    /// The allocators don't answer or have no leader. Contains the error.
    Lost(String),
    /// The allocators and the node don't accept each other. Contains the error.
    Rejected(String),
}

/// Reserved IDs of one namespace from one source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReservedIds {
    pub namespace: NamespaceName,
    /// Whether new blocks come from the allocators. Link keys can have other sources.
    pub from_allocators: bool,
    /// How long the reserved IDs last at the current rate, at most a day.
    pub lasts: Duration,
    /// Whether the node has had no reserved IDs for longer than a request would wait.
    pub are_used_up: bool,
    /// Whether the source refuses the next block, or doesn't answer.
    pub is_starved: bool,
}

/// Shows the state of all servers, as one node sees them.
#[derive(Debug)]
pub struct InspectCluster {
    known: Arc<dyn KnownServers>,
    allocator: Arc<dyn Allocator>,
    health: Health,
    clock: Arc<dyn Clock>,
    /// The last public report, and when it was made.
    public: Mutex<Option<(Duration, Arc<[Check]>)>>,
    /// What the open pages and the metrics share.
    memory: Mutex<Memory>,
}

/// The state of all servers at one moment, as one node sees them.
#[derive(Clone, Debug, Default)]
pub struct Overview {
    /// The name of the node, as in the allocators' records. `None` for a node that would start now.
    pub node: Option<String>,
    /// The free space in the data directory, if the checked settings are an allocator's.
    pub free_bytes: Option<u64>,
    /// Whether the database and the allocator are part of the node's process.
    pub is_embedded: bool,
    /// Why a node that starts now would exit.
    pub refusals: Vec<String>,
    /// What else is wrong with settings, files or servers, each with its cure.
    pub warnings: Vec<Warning>,
    /// The certificates of this process.
    pub certificates: Vec<ServedCertificate>,
    /// The requests and background tasks that keep failing.
    pub failing: Vec<Failing>,
    /// The work that the node keeps dropping, and how much of it.
    pub losses: Vec<(DroppedWork, u64)>,
    /// How long the oldest clicks have waited to be counted.
    pub click_delay: Duration,
    /// `None` if the node serves only IDs.
    pub database: Option<Database>,
    /// Whether Redis answers, or why not. `None` if the node doesn't use it.
    pub redis: Option<Result<(), String>>,
    /// Whether the node's sources of link keys haven't started yet, because a server that they need is unavailable.
    pub awaits_link_keys: bool,
    /// The IDs that the node has reserved.
    pub reserved: Vec<ReservedIds>,
    /// Of how many namespaces that match a pattern the node has reserved IDs. They are too many for `reserved`.
    pub tenants_with_ids: usize,
    /// Whether the node has a Snowflake worker ID, or why not. `None` if it needs none.
    pub worker: Option<Result<(), String>>,
    /// `None` if the node uses no allocators.
    pub contact: Option<Contact>,
    /// Whether no allocator has answered since the node started.
    pub never_reached_allocators: bool,
    /// The allocators' status, if an allocator has answered. It may omit namespaces that have no problem.
    pub allocators: Option<ClusterStatus>,
    /// Why the status is missing although the allocators work. It needs a connection of its own, which can fail alone.
    pub status_error: Option<String>,
    /// The allocators as the node last knew them, for when none answers.
    pub last_known: Vec<Member>,
    /// The allocators' clocks and paused namespaces.
    pub condition: Condition,
    /// When the allocators were asked, in Unix milliseconds. It selects the current period of periodic namespaces.
    pub asked_at_ms: u64,
    /// The allocators' pools of worker IDs.
    pub pools: Vec<PoolStatus>,
}

/// An allocator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's number. `None` if only its address is known.
    pub number: Option<u64>,
    /// The allocator's address, `host:port`. Empty if the allocator is part of this process.
    pub name: String,
    /// The label of its own node in the records of grants, unless another member has the same.
    pub label: Option<String>,
    pub version: Option<String>,
    /// False for a learner: an allocator that was just added and doesn't vote yet.
    pub is_voter: bool,
    pub state: MemberState,
}

/// The state of an allocator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberState {
    /// The allocator is the leader.
    Leads,
    /// The allocator follows the leader, and lacks `behind` log entries.
    Follows { behind: u64 },
    /// The allocator doesn't answer the leader.
    Silent {
        /// The time since its last answer, if the current leader ever got one.
        silence: Option<Duration>,
    },
    /// The status didn't come from a leader, and the allocator doesn't answer the member or node that made it.
    Unreachable,
    /// The allocator has made the status, and knows no leader.
    Leaderless,
    /// Only the leader knows the state of other members, and the status didn't come from the leader.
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
        Self { known, allocator, health, clock, public: Mutex::default(), memory: Mutex::default() }
    }

    /// The current state. Only the allocators are asked, and they are tested with a commit.
    pub async fn inspect(&self, _: &Permit<Administer>) -> Overview {
        self.known().with_status_of(&*self.allocator, self.clock.unix_ms()).await
    }

    /// The current state, as far as it is in memory.
    pub fn known(&self) -> Overview {
        self.known.overview()
    }

    /// Like [`Self::known`], with the members as an allocator sees them. This lists no namespace and commits nothing.
    pub async fn with_members(&self) -> Overview {
        let (allocators, condition) = self.allocator.status_with(&Listed::Nothing).await.ok().unzip();
        Overview { allocators, condition: condition.unwrap_or_default(), ..self.known() }
    }

    /// See [`KnownServers::reserved`].
    pub fn reserved(&self, namespace: &NamespaceName) -> Option<u64> {
        self.known.reserved(namespace)
    }

    /// The checks for `/health`: the node's readiness checks, with one marked as failed if the service is down. Anybody
    /// can ask at any rate, so the report is cached for a second.
    pub fn public_report(&self) -> Arc<[Check]> {
        let (now, mut public) = (self.clock.monotonic(), self.public.lock());
        public.take_if(|(at, _)| now >= *at + CACHED_FOR);
        Arc::clone(&public.get_or_insert_with(|| (now, self.checks().into())).1)
    }

    fn checks(&self) -> Vec<Check> {
        let (mut checks, overview) = (self.health.report(), self.known());
        if overview.is_down() {
            let name = overview.findings().first().map_or("database", Finding::component);
            let failed = Check { name, condition: health::Condition::Failed(String::new()) };
            match checks.iter_mut().find(|check| check.name == name) {
                Some(check) => *check = failed,
                None => checks.push(failed),
            }
        }
        checks
    }
}

impl Contact {
    /// Converts the results of the allocator client's `Availability` methods.
    pub fn new(availability: Result<(), String>, is_rejected: bool) -> Self {
        availability.err().map_or(Self::Works, if is_rejected { Self::Rejected } else { Self::Lost })
    }
}

impl Overview {
    /// Adds what the allocators say about themselves.
    pub async fn with_status_of(mut self, allocator: &dyn Allocator, now_ms: u64) -> Self {
        self.asked_at_ms = now_ms;
        if self.contact.is_some() {
            let (status, pools) = tokio::join!(allocator.tested_status(&Listed::Refusing), allocator.worker_pools());
            match status {
                Ok((status, condition)) => {
                    self.contact = condition.commit_error.clone().map(Contact::Lost).or(self.contact);
                    self.allocators = Some(status);
                    self.condition = condition;
                }
                Err(error) if self.contact == Some(Contact::Works) => {
                    self.status_error = Some(Chain(&error).to_string());
                }
                // `contact` already says why no allocator answers.
                Err(_) => {}
            }
            self.pools = pools.map_or_default(|all| all.pools);
        }
        self
    }

    /// How many replicas can fail, whichever they are, before users notice.
    pub fn spare_replicas(&self) -> usize {
        let Some(database) = &self.database else { return 0 };
        let used = database.replicas.iter().filter(|replica| replica.exclusion.is_none()).count();
        database.standbys.map_or(used, |standbys| standbys.connected.saturating_sub(standbys.needed))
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

    /// Whether the status is a follower's, which it only is if the leader hasn't answered. A follower takes a second to
    /// give up on its leader.
    pub fn is_leader_silent(&self) -> bool {
        self.allocators.as_ref().is_some_and(|status| status.leader.is_some_and(|leader| leader != status.node_id))
    }

    /// Whether the allocators have no leader, although most voters seem to run. That is normal for about a second.
    pub fn awaits_election(&self) -> bool {
        self.allocators.as_ref().is_some_and(|status| {
            let running = status.voters.iter().filter(|voter| !self.condition.unreachable.contains(voter));
            status.leader.is_none() && status.voters.len() > 1 && running.count() > status.voters.len() / 2
        })
    }

    /// The allocators, if one of them has answered.
    pub fn members(&self) -> Vec<Member> {
        let Some(status) = &self.allocators else { return Vec::new() };
        let is_leaders_view = status.is_from_leader();
        let labels = &self.condition.labels;
        let is_unique = |label: &&String| labels.values().filter(|other| other == label).count() == 1;
        let state = |member: &MemberStatus| match (status.last_log_index, member.matched_index) {
            _ if status.leader == Some(member.node_id) => MemberState::Leads,
            _ if status.leader.is_none() && status.node_id == member.node_id => MemberState::Leaderless,
            (Some(last), Some(matched)) => MemberState::Follows { behind: last.saturating_sub(matched) },
            _ if is_leaders_view => {
                let silence = status.activity.silence_ms.get(&member.node_id).copied();
                MemberState::Silent { silence: silence.map(Duration::from_millis) }
            }
            _ if self.condition.unreachable.contains(&member.node_id) => MemberState::Unreachable,
            _ => MemberState::Unknown,
        };
        let member = |member: &MemberStatus| Member {
            number: Some(member.node_id),
            name: member.address.clone(),
            label: labels.get(&member.node_id).filter(is_unique).cloned(),
            version: self.condition.versions.get(&member.node_id).cloned(),
            is_voter: member.is_voter,
            state: state(member),
        };
        status.members.iter().map(member).collect()
    }
}
