//! Finds what is wrong with the servers. The limits are those of the alerts in `dashboards/rules/alerts.yml`, but
//! without their waiting times: the page shows the current moment.

use std::time::Duration;

use stint_idgen::allocator::{NamespaceName, PoolStatus};
use stint_model::ports::coordination::Condition;

use super::{Member, MemberState, Overview, Replica, ReservedIds};

/// The reserved IDs normally last longer than this.
const MIN_HEADROOM: Duration = Duration::from_secs(150);
/// A healthy allocator lacks fewer log entries than this.
const MAX_BEHIND: u64 = 1_000;
/// A healthy replica is less far behind.
const MAX_LAG: Duration = Duration::from_secs(10);

/// Something that an operator should look at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// According to the allocators' audit, IDs may have been granted twice.
    GrantedTwice,
    /// Links can't be looked up.
    NoDatabase,
    /// Links can't be created or changed.
    ReadOnly {
        /// Whether the database is embedded in the node.
        is_embedded: bool,
    },
    /// The allocators grant no IDs, because a majority of them is missing.
    NoNewIds {
        /// How long this node can still create links. `None` if its link keys have another source.
        links_last: Option<Duration>,
    },
    /// This node has few IDs of a namespace, although the allocators work.
    FewIds {
        /// The namespace.
        namespace: NamespaceName,
        /// How long the IDs last.
        lasts: Duration,
    },
    /// Some allocators don't answer.
    AllocatorsDown {
        /// Their names.
        names: Vec<String>,
        /// How many more can fail before nodes get no more IDs.
        spare: usize,
        /// How long this node can create links without new IDs.
        links_last: Option<Duration>,
    },
    /// Some allocators are far behind the leader.
    AllocatorsBehind(Vec<String>),
    /// Namespaces grant no IDs until an operator names their floor.
    Paused {
        /// The first of them, by name.
        first: NamespaceName,
        /// How many others there are.
        more: usize,
    },
    /// The allocators' time is this far ahead of their clocks.
    TimeAhead(Duration),
    /// The clock of this allocator differs from those of the majority.
    WrongClock(String),
    /// Some replicas don't answer, or can't be read for another reason.
    ReplicasUnused(Vec<String>),
    /// Some replicas are behind the primary, but are still read.
    ReplicasBehind(Vec<String>),
    /// Redis doesn't answer.
    RedisDown,
    /// Most worker IDs of a pool are blocked.
    FewWorkerIds(PoolStatus),
}

impl Finding {
    /// Whether users notice it.
    pub fn is_outage(&self) -> bool {
        match self {
            Self::GrantedTwice
            | Self::NoDatabase
            | Self::ReadOnly { .. }
            | Self::Paused { .. }
            | Self::TimeAhead(_) => true,
            Self::NoNewIds { links_last } => *links_last == Some(Duration::ZERO),
            Self::FewIds { namespace, lasts } => namespace.is_links() && lasts.is_zero(),
            _ => false,
        }
    }
}

impl ReservedIds {
    /// Whether they last for so short a time that the node probably gets no new ones.
    pub fn are_few(&self) -> bool {
        self.lasts < MIN_HEADROOM
    }
}

impl Replica {
    /// Whether it is further behind the primary than a healthy one.
    pub fn is_behind(&self) -> bool {
        self.lag.is_some_and(|lag| lag > MAX_LAG)
    }
}

impl Overview {
    /// Everything that is wrong, the most important first.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if self.allocators.as_ref().is_some_and(|status| status.audit_violations > 0) {
            findings.push(Finding::GrantedTwice);
        }
        if !self.can_follow {
            findings.push(Finding::NoDatabase);
        } else if !self.database.is_writable {
            findings.push(Finding::ReadOnly { is_embedded: self.is_embedded() });
        }
        let paused = &self.condition.paused;
        findings.extend(paused.first().map(|first| Finding::Paused { first: first.clone(), more: paused.len() - 1 }));
        findings.extend(self.missing_ids());
        findings.extend(self.failed_allocators());
        findings.extend(self.wrong_clocks());
        findings.extend(self.failed_replicas());
        if self.redis == Some(false) {
            findings.push(Finding::RedisDown);
        }
        findings.extend(self.pools.iter().filter(|pool| pool.is_nearly_blocked()).cloned().map(Finding::FewWorkerIds));
        findings.sort_by_key(|finding| !finding.is_outage());
        findings
    }

    /// Whether the database is part of this process.
    fn is_embedded(&self) -> bool {
        self.database.primary.is_none() && self.database.replicas.is_empty()
    }

    fn missing_ids(&self) -> Vec<Finding> {
        if self.has_allocators && !self.has_leader() {
            return vec![Finding::NoNewIds { links_last: self.links_last_without_allocators() }];
        }
        let few = self.reserved.iter().filter(|reserved| {
            let is_best = !reserved.namespace.is_links() || self.link_keys_last() == Some(reserved.lasts);
            is_best && reserved.are_few()
        });
        few.map(|few| Finding::FewIds { namespace: few.namespace.clone(), lasts: few.lasts }).collect()
    }

    /// How long this node can create links without the allocators. `None` if its link keys have another source.
    fn links_last_without_allocators(&self) -> Option<Duration> {
        let mut links = self.reserved.iter().filter(|reserved| reserved.namespace.is_links());
        self.link_keys_last().filter(|_| links.all(|reserved| reserved.from_allocators))
    }

    fn failed_allocators(&self) -> Vec<Finding> {
        let members = self.members();
        let voters = || members.iter().filter(|member| member.is_voter);
        let names = |is_wrong: fn(&Member) -> bool| -> Vec<_> {
            voters().filter(|member| is_wrong(member)).map(|member| member.name.clone()).collect()
        };
        let down = names(|member| matches!(member.state, MemberState::Silent { .. }));
        let behind = names(|member| matches!(member.state, MemberState::Follows { behind } if behind > MAX_BEHIND));
        let (spare, links_last) = (self.spare_allocators(), self.links_last_without_allocators());
        let mut findings = Vec::new();
        if !down.is_empty() {
            findings.push(Finding::AllocatorsDown { names: down, spare, links_last });
        }
        if !behind.is_empty() {
            findings.push(Finding::AllocatorsBehind(behind));
        }
        findings
    }

    fn wrong_clocks(&self) -> impl Iterator<Item = Finding> {
        let Condition { clock_offsets_ms, time_ahead_ms, .. } = &self.condition;
        let is_far = |ms: u64| ms > Condition::CLOCK_TOLERANCE_MS;
        let ahead = is_far(*time_ahead_ms).then(|| Finding::TimeAhead(Duration::from_millis(*time_ahead_ms)));
        let members = self.allocators.iter().flat_map(|status| &status.members);
        let wrong =
            members.filter(move |it| clock_offsets_ms.get(&it.node_id).is_some_and(|ms| is_far(ms.unsigned_abs())));
        wrong.map(|member| Finding::WrongClock(member.address.clone())).chain(ahead)
    }

    fn failed_replicas(&self) -> Vec<Finding> {
        let names = |is_wrong: fn(&Replica) -> bool| -> Vec<_> {
            let wrong = self.database.replicas.iter().filter(|replica| is_wrong(replica));
            wrong.map(|replica| replica.server.clone()).collect()
        };
        let unused = names(|replica| !replica.is_used);
        let behind = names(|replica| replica.is_used && replica.is_behind());
        let mut findings = Vec::new();
        if !unused.is_empty() {
            findings.push(Finding::ReplicasUnused(unused));
        }
        if !behind.is_empty() {
            findings.push(Finding::ReplicasBehind(behind));
        }
        findings
    }
}
