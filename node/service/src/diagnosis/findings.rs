//! Finds what is wrong with the servers. The limits are those of the alerts in `dashboards/rules/alerts.yml`, but
//! without their waiting times: the page shows the current moment.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use stint_idgen::allocator::{NamespaceName, NoticedRollback, PoolStatus};
use stint_model::health::certificate::{CertificateProblem, TlsPort};
use stint_model::health::database::{Cause, ConnectionBudget, Database, LossyFailover, WriteBlocker};
use stint_model::health::warning::Warning;
use stint_model::ports::coordination::{Condition, NamespaceStatus};
use stint_telemetry::failing::{Failing, Purpose};
use stint_telemetry::losses::DroppedWork;

use super::{Contact, Member, MemberState, Overview, ReservedIds};
use crate::ids::namespaces::Rest;

/// The reserved IDs normally last longer than this.
const MIN_HEADROOM: Duration = Duration::from_secs(150);
/// A healthy allocator lacks fewer log entries than this.
const MAX_BEHIND: u64 = 1_000;
/// A healthy disk has room for several snapshots of the largest size, and their log.
const MIN_FREE_BYTES: u64 = 200_000_000;
/// With less, the disk counts as full. Postgres needs 16 MiB for each new file of its log.
const FULL_BELOW_BYTES: u64 = 50_000_000;

/// Twice the delay that is normal under load.
const MAX_CLICK_DELAY: Duration = Duration::from_mins(1);
/// The database's time is only known to within the 2 s that a check may take.
const MAX_CLOCK_OFFSET_MS: u64 = 5000;

/// Something that an operator should look at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// According to the allocators' audit, IDs may have been granted twice.
    GrantedTwice,
    /// A witness has revealed in the last day that the allocators were rolled back.
    RolledBack(NoticedRollback),
    /// A node with these settings would exit with this message.
    CannotStart(String),
    /// Links can't be created or changed.
    Database(WriteBlocker),
    /// The allocators reject the node with this message.
    Rejected(String),
    /// The allocators grant no IDs, because a majority of them is missing.
    NoNewIds {
        /// How long this node can still create links. `None` if its link keys have another source.
        links_last: Option<Duration>,
        error: String,
    },
    /// No allocator has ever answered this node, and the last error.
    AllocatorsNeverReached(String),
    /// The allocator in the node's own process has stopped, and why.
    OwnAllocatorStopped(String),
    /// The node can't renew the lease of its Snowflake worker ID.
    LeaseEnds,
    /// Namespaces have granted their whole quota or range: `first` has reached `bound`, and `more` others are used up.
    UsedUp { first: NamespaceName, bound: Bound, more: usize },
    /// Periodic namespaces have no IDs left in the current period: the first, and how many others there are.
    PeriodFull { first: NamespaceName, more: usize },
    /// The pattern with this prefix, such as `tickets.*`, has created as many namespaces as it may.
    PatternFull(NamespaceName),
    /// A failover of the last day may have lost confirmed changes.
    LossyFailover(LossyFailover),
    /// This server accepts writes, but another one is the primary.
    SecondPrimary(String),
    /// The node has no Snowflake worker ID although the allocators work, and why.
    NoWorkerId(String),
    /// The node has no link keys, although the database and the allocators work.
    NoLinkKeys,
    /// This node has few IDs of a namespace, although the allocators work.
    FewIds {
        namespace: NamespaceName,
        /// How long the IDs last.
        lasts: Duration,
    },
    /// Some allocators don't answer.
    AllocatorsDown {
        names: Vec<String>,
        /// How many more allocators can fail before nodes get no more IDs.
        spare: usize,
        /// How long this node can create links without new IDs.
        links_last: Option<Duration>,
    },
    /// The processes of some allocators keep waiting for CPU time.
    AllocatorsLackCpuTime(Vec<String>),
    /// The allocators answer this node, but their status didn't arrive. Contains the error.
    NoClusterStatus(String),
    /// Some allocators are far behind the leader.
    AllocatorsBehind(Vec<String>),
    /// Some allocators receive the leader's entries, but can't connect to the leader.
    AllocatorsOneWay(Vec<String>),
    /// The allocators are further apart than `cluster.round_trip` allows. It should be this many milliseconds.
    AllocatorsDistant(u64),
    /// These allocators would found a second group if all their volumes were missing.
    MayFoundAgain(Vec<String>),
    /// After a restore, new namespaces with this prefix grant no IDs until an operator sets the ID at which they begin.
    PatternPaused { prefix: NamespaceName, compact: bool },
    /// After a restore, these namespaces grant no IDs until an operator sets the ID at which each continues.
    Paused {
        /// The first paused namespace, by name.
        first: NamespaceName,
        /// How many other namespaces are paused.
        more: usize,
    },
    /// The allocators' replicated time is this far ahead of their wall clocks.
    TimeAhead(Duration),
    /// The clock of this allocator differs from those of the majority.
    WrongClock(String),
    /// The disk of an allocator, or of `stint dev`, is nearly full.
    LittleSpace { name: String, free_bytes: u64 },
    /// A server doesn't answer, or can't be read for another reason.
    ReplicaUnused { server: String, error: String },
    /// The server that was the primary before a failover doesn't answer.
    FormerPrimary { server: String, error: String },
    /// These kinds of requests keep failing, with the same cause.
    RequestsFail(Vec<Failing>),
    /// These background tasks keep failing, with the same cause.
    TasksFail(Vec<Failing>),
    /// The node keeps dropping this kind of work, and has dropped so much.
    WorkDropped(DroppedWork, u64),
    /// The oldest clicks have waited this long to be counted.
    StatisticsLate(Duration),
    /// The node's clock is this many milliseconds ahead of the database's. The number is negative if it is behind.
    ClockOffset(i64),
    /// An old snapshot keeps Postgres from reusing the space of deleted rows. The text says who holds it.
    OldSnapshot(String),
    /// A replica is behind the primary, but is still read.
    ReplicaBehind(String),
    /// If one more synchronous replica fails, commits stop.
    NoSpareStandby,
    /// The primary allows fewer connections than the nodes may open.
    FewConnections(ConnectionBudget),
    /// Redis can't be used, and why.
    RedisDown(String),
    /// A problem with a certificate of this process.
    Certificate(TlsPort, CertificateProblem),
    /// A problem with a setting, a file or a server, and its cure.
    Warning(Warning),
    /// Most Snowflake worker IDs of a pool are leased, or can't be reused yet.
    FewWorkerIds(PoolStatus),
}

/// The setting that keeps a namespace from granting more IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    Quota,
    Max,
    /// The namespace's number of digits, which can't be changed.
    Digits,
}

impl Finding {
    /// Whether users notice this problem, even if redirects, new links and IDs all still work in part.
    pub const fn is_urgent(&self) -> bool {
        matches!(
            self,
            Self::GrantedTwice
                | Self::RolledBack(_)
                | Self::Rejected(_)
                | Self::NoNewIds { .. }
                | Self::AllocatorsNeverReached(_)
                | Self::OwnAllocatorStopped(_)
                | Self::NoWorkerId(_)
                | Self::PatternPaused { .. }
                | Self::Paused { .. }
                | Self::TimeAhead(_)
                | Self::RequestsFail(_)
                | Self::Certificate(_, CertificateProblem::Expired { .. } | CertificateProblem::NotValidUntil(_))
                | Self::WorkDropped(DroppedWork::Connections | DroppedWork::Accepts | DroppedWork::Clicks, _)
        )
    }

    const fn blocks_writes(&self) -> bool {
        matches!(self, Self::Database(_) | Self::NoNewIds { .. } | Self::OwnAllocatorStopped(_))
    }

    const fn is_full_disk(&self) -> bool {
        matches!(self, Self::LittleSpace { free_bytes, .. } if *free_bytes < FULL_BELOW_BYTES)
    }

    /// The check of `/health` that fails if this is the cause of an outage.
    pub(super) const fn component(&self) -> &'static str {
        match self {
            Self::Database(_) => "database",
            Self::NoWorkerId(_) => "snowflake",
            Self::NoLinkKeys => "link-keys",
            _ => "allocator",
        }
    }
}

impl ReservedIds {
    /// Whether the reserved IDs will run out soon. Small blocks last only seconds, which is fine while new blocks
    /// arrive.
    pub fn are_few(&self) -> bool {
        self.is_starved && self.end_soon()
    }

    /// Whether the reserved IDs would run out soon without a new block.
    pub fn end_soon(&self) -> bool {
        self.lasts < MIN_HEADROOM
    }
}

impl Overview {
    /// Everything that is wrong. The most important finding comes first, and a cause before its effects.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if self.allocators.as_ref().is_some_and(|status| status.audit_violations > 0) {
            findings.push(Finding::GrantedTwice);
        }
        findings.extend(self.condition.noticed_rollback.clone().map(Finding::RolledBack));
        findings.extend(self.refusals.iter().cloned().map(Finding::CannotStart));
        // Such a member also looks slow, silent or far away, and only this finding has the cause.
        findings.extend(self.addresses_of(&self.condition.lacking_cpu_time).map(Finding::AllocatorsLackCpuTime));
        // On the machine of such a member, this is why there are no new IDs.
        let mut one_way = self.addresses_of(&self.condition.cannot_call_leader).map(Finding::AllocatorsOneWay);
        findings.extend(one_way.take_if(|_| matches!(self.contact, Some(Contact::Lost(_)))));
        // A database that shares a full disk looks dead, but promoting a replica would be the wrong repair.
        let blocked_uses = self.blocked_uses();
        let mut clocks_and_disks = self.clocks_and_disks();
        if blocked_uses.iter().any(Finding::blocks_writes) {
            findings.extend(clocks_and_disks.extract_if(.., |finding| finding.is_full_disk()));
        }
        findings.extend(blocked_uses);
        findings.extend(self.paused_patterns().map(|prefix| Finding::PatternPaused {
            prefix: prefix.clone(),
            compact: self.condition.compact_patterns.contains(prefix),
        }));
        let mut paused = self.condition.paused_in_use();
        findings.extend(paused.next().map(|first| Finding::Paused { first: first.clone(), more: paused.count() }));
        findings.extend(self.time_ahead().map(Finding::TimeAhead));
        let (tasks, requests) = self.failing.iter().cloned().partition(|it| it.purpose == Purpose::Background);
        findings.extend(by_cause(requests).into_iter().map(Finding::RequestsFail));
        let losses = self.losses.iter().map(|(loss, count)| Finding::WorkDropped(*loss, *count));
        let (urgent_losses, other_losses): (Vec<_>, Vec<_>) = losses.partition(Finding::is_urgent);
        findings.extend(urgent_losses);
        let (invalid_certificates, other_certificates): (Vec<_>, Vec<_>) =
            self.certificate_problems().partition(Finding::is_urgent);
        findings.extend(invalid_certificates);
        let used_up: BTreeSet<_> = self.namespaces_in_use().filter(|it| it.left() == 0).map(|it| &it.name).collect();
        findings.extend(self.few_ids(&used_up));
        // Members that are too far away can look silent.
        findings.extend(self.condition.needed_round_trip_ms.map(Finding::AllocatorsDistant));
        findings.extend(self.status_error.clone().map(Finding::NoClusterStatus));
        findings.extend(self.failed_allocators());
        findings.extend(one_way);
        findings.extend(clocks_and_disks);
        findings.extend(self.bootstrap_flags());
        findings.extend(other_certificates);
        findings.extend(self.database.iter().flat_map(weak_spots));
        findings.extend(self.redis.clone().and_then(Result::err).map(Finding::RedisDown));
        findings.extend(self.pools.iter().filter(|pool| pool.is_nearly_blocked()).cloned().map(Finding::FewWorkerIds));
        findings.extend(self.used_up());
        findings.extend(self.full_periods());
        let full = self.condition.patterns.iter().filter(|pattern| pattern.used_ratio() >= 1.0);
        findings.extend(full.map(|pattern| Finding::PatternFull(pattern.prefix.clone())));
        for warning in self.warnings.iter().cloned().map(Finding::Warning) {
            if !findings.contains(&warning) {
                findings.push(warning);
            }
        }
        findings.extend(by_cause(tasks).into_iter().map(Finding::TasksFail));
        findings.extend((self.click_delay > MAX_CLICK_DELAY).then_some(Finding::StatisticsLate(self.click_delay)));
        findings.extend(other_losses);
        findings
    }

    /// The prefixes of the namespace patterns, such as `tickets.*`, that a restore has paused. Patterns with
    /// `max_namespaces` 0 are left out: they create no namespaces, so their pause has no effect.
    pub(super) fn paused_patterns(&self) -> impl Iterator<Item = &NamespaceName> {
        self.condition.patterns.iter().filter(|it| it.paused && it.max_namespaces > 0).map(|it| &it.prefix)
    }

    fn certificate_problems(&self) -> impl Iterator<Item = Finding> {
        self.certificates.iter().flat_map(|certificate| {
            certificate.problems().into_iter().map(|problem| Finding::Certificate(certificate.port, problem))
        })
    }

    fn namespaces_in_use(&self) -> impl Iterator<Item = &NamespaceStatus> {
        let all = self.allocators.iter().flat_map(|status| &status.namespaces);
        all.filter(|it| !self.condition.retired.contains(&it.name))
    }

    fn used_up(&self) -> Option<Finding> {
        let mut used_up = self.namespaces_in_use().filter(|it| it.left() == 0);
        let first = used_up.next()?;
        let bound = if first.floor < first.spec.counter_limit() {
            Bound::Quota
        } else if self.condition.shapes.contains_key(&first.name) {
            Bound::Digits
        } else {
            Bound::Max
        };
        Some(Finding::UsedUp { first: first.name.clone(), bound, more: used_up.count() })
    }

    fn full_periods(&self) -> Option<Finding> {
        let mut full = self
            .namespaces_in_use()
            .filter(|it| it.left() > 0 && self.condition.shapes.contains_key(&it.name))
            .map(|it| self.condition.report(it.clone()))
            .filter(|report| Rest::of(report, self.asked_at_ms).left == 0);
        let first = full.next()?.status.name;
        Some(Finding::PeriodFull { first, more: full.count() })
    }

    /// What keeps the node from writing links or from getting IDs.
    fn blocked_uses(&self) -> Vec<Finding> {
        let ids = match self.contact.clone() {
            Some(Contact::Rejected(error)) => Some(Finding::Rejected(error)),
            Some(Contact::Lost(error)) if self.is_embedded => Some(Finding::OwnAllocatorStopped(error)),
            Some(Contact::Lost(error)) if self.never_reached_allocators => Some(Finding::AllocatorsNeverReached(error)),
            Some(Contact::Lost(error)) => {
                Some(Finding::NoNewIds { links_last: self.links_last_without_allocators(), error })
            }
            Some(Contact::Works) | None => self.worker.clone().and_then(Result::err).map(Finding::NoWorkerId),
        };
        let Some(database) = self.database.as_ref().filter(|_| self.refusals.is_empty()) else {
            return Vec::from_iter(ids);
        };
        match (database.write_blocker.clone(), ids) {
            // Writes wait for the allocators to confirm that the primary is the newest, so report only their outage.
            (Some(WriteBlocker { cause: Cause::Unconfirmed, .. }), Some(ids))
            | (Some(WriteBlocker { cause: Cause::Starting, .. }), Some(ids @ Finding::Rejected(_))) => vec![ids],
            (None, None) if !self.has_link_keys() => vec![Finding::NoLinkKeys],
            (write_blocker, ids) => write_blocker.map(Finding::Database).into_iter().chain(ids).collect(),
        }
    }

    fn few_ids(&self, used_up: &BTreeSet<&NamespaceName>) -> Vec<Finding> {
        if self.contact.as_ref().is_some_and(|contact| *contact != Contact::Works) {
            return Vec::from_iter((self.worker == Some(Ok(()))).then_some(Finding::LeaseEnds));
        }
        let links_last = self.link_keys_last().filter(|_| self.has_link_keys());
        let few = self.reserved.iter().filter(|reserved| {
            let is_best = !reserved.namespace.is_links() || links_last == Some(reserved.lasts);
            is_best && reserved.are_few() && !used_up.contains(&reserved.namespace)
        });
        few.map(|few| Finding::FewIds { namespace: few.namespace.clone(), lasts: few.lasts }).collect()
    }

    /// How long this node can create links without the allocators. `None` if its link keys have another source.
    fn links_last_without_allocators(&self) -> Option<Duration> {
        let mut links = self.reserved.iter().filter(|reserved| reserved.namespace.is_links());
        self.link_keys_last().filter(|_| links.all(|reserved| reserved.from_allocators))
    }

    /// The addresses of these allocators. `None` if there are none.
    fn addresses_of(&self, numbers: &BTreeSet<u64>) -> Option<Vec<String>> {
        let all = self.allocators.iter().flat_map(|status| &status.members);
        let chosen = all.filter(|member| numbers.contains(&member.node_id));
        let addresses: Vec<_> = chosen.map(|member| member.address.clone()).collect();
        if addresses.is_empty() { None } else { Some(addresses) }
    }

    /// Members on a loopback address are a trial or a test, for which the bootstrap flags are meant.
    fn bootstrap_flags(&self) -> Option<Finding> {
        let is_local = |address: &String| {
            address.starts_with("localhost:") || address.parse::<SocketAddr>().is_ok_and(|it| it.ip().is_loopback())
        };
        let addresses = self.addresses_of(&self.condition.may_found_again)?;
        if addresses.iter().all(is_local) { None } else { Some(Finding::MayFoundAgain(addresses)) }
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
        // The warning of a further failure makes no sense beside the finding that the majority is gone.
        let is_outage = matches!(self.contact, Some(Contact::Lost(_))) && 2 * down.len() >= voters().count();
        if !down.is_empty() && !is_outage {
            findings.push(Finding::AllocatorsDown { names: down, spare, links_last });
        }
        if !behind.is_empty() {
            findings.push(Finding::AllocatorsBehind(behind));
        }
        findings
    }

    /// How far the allocators' time is ahead of their clocks, if that is too far.
    pub(super) fn time_ahead(&self) -> Option<Duration> {
        let ahead_ms = self.condition.time_ahead_ms;
        (ahead_ms > Condition::CLOCK_TOLERANCE_MS).then(|| Duration::from_millis(ahead_ms))
    }

    fn clocks_and_disks(&self) -> Vec<Finding> {
        let Condition { clock_offsets_ms, free_bytes, .. } = &self.condition;
        let own = self.free_bytes.filter(|free| *free < MIN_FREE_BYTES);
        let mut findings =
            Vec::from_iter(own.map(|free_bytes| Finding::LittleSpace { name: String::new(), free_bytes }));
        for member in self.allocators.iter().flat_map(|status| &status.members) {
            if clock_offsets_ms.get(&member.node_id).is_some_and(|ms| ms.unsigned_abs() > Condition::CLOCK_TOLERANCE_MS)
            {
                findings.push(Finding::WrongClock(member.address.clone()));
            }
            if let Some(&free_bytes) = free_bytes.get(&member.node_id).filter(|free| **free < MIN_FREE_BYTES) {
                findings.push(Finding::LittleSpace { name: member.address.clone(), free_bytes });
            }
        }
        findings
    }
}

/// Groups failing requests or tasks by the root cause in their last error, so that one outage is one finding.
fn by_cause(failing: Vec<Failing>) -> Vec<Vec<Failing>> {
    let mut groups: Vec<Vec<Failing>> = Vec::new();
    for work in failing {
        let cause = work.last_error.rsplit(": ").next();
        match groups.iter_mut().find(|group| group[0].last_error.rsplit(": ").next() == cause) {
            Some(group) => group.push(work),
            None => groups.push(vec![work]),
        }
    }
    groups
}

/// The findings about the database, other than [`Database::write_blocker`].
fn weak_spots(database: &Database) -> Vec<Finding> {
    let mut findings = Vec::from_iter(database.new_connections.clone().map(Finding::CannotStart));
    findings.extend(database.lossy_failover.map(Finding::LossyFailover));
    for replica in &database.replicas {
        let server = replica.server.clone();
        match replica.exclusion.clone() {
            // Without a primary, any of these servers may be the missing primary. `write_blocker` reports their errors.
            Some(_) if database.primary.is_none() => {}
            Some(_) if replica.takes_writes => findings.push(Finding::SecondPrimary(server)),
            Some(error) if replica.was_primary => findings.push(Finding::FormerPrimary { server, error }),
            Some(error) => findings.push(Finding::ReplicaUnused { server, error }),
            None => findings.extend(replica.is_behind().then_some(Finding::ReplicaBehind(server))),
        }
    }
    let lacks_replica =
        database.write_blocker.is_none() && database.replicas.iter().any(|replica| replica.exclusion.is_some());
    if lacks_replica && database.standbys.is_some_and(|standbys| standbys.connected == standbys.needed) {
        findings.push(Finding::NoSpareStandby);
    }
    findings.extend(database.connections.filter(|budget| budget.is_short()).map(Finding::FewConnections));
    findings.extend(
        database.clock_offset_ms.filter(|ms| ms.unsigned_abs() > MAX_CLOCK_OFFSET_MS).map(Finding::ClockOffset),
    );
    findings.extend(database.warnings.iter().cloned().map(Finding::Warning));
    findings.extend(database.old_snapshot.clone().map(Finding::OldSnapshot));
    findings
}
