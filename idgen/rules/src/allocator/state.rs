//! The state machine that Raft replicates: the allocator's state, and how each command changes it.
//!
//! Every member calls [`State::apply`] for each committed command, which passes it on to one of the submodules. Begin
//! with `grants`, which answers a node's request for a block. `skips`, `recovery` and `imports` continue safely after
//! log entries were lost, and `pace` limits the rate of grants so that this is possible.
//!
//! The state is deterministic: it uses ordered maps, integers, and the timestamps of the log entries. Replicas that
//! apply the same log are equal, whatever their clocks and library versions.
//!
//! **Invariant: within a namespace, granted ranges are disjoint, and each starts at or above the end of every earlier
//! one.** This holds because `floor` only rises, and each grant starts at `floor` and raises it in the same step. All
//! other code here handles retries and statistics. The module `workers` has a similar invariant for worker leases.

mod activity;
mod compact;
mod creations;
mod doubts;
mod grants;
mod holders;
mod imports;
mod members;
mod namespaces;
mod notices;
mod origins;
mod pace;
mod patterns;
mod pools;
mod records;
mod recovery;
mod retirement;
mod shapes;
mod skips;
mod snapshot;
mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Command, GrantId, NamespaceName, NamespaceSpec, NamespaceTotals, Reply, Stamped};
use compact::Compact;
use holders::Holders;
use members::Members;
use namespaces::{Namespace, Order};
use notices::Notices;
use patterns::Pattern;
use pools::Pools;
use records::Records;
use recovery::Recovery;
use shapes::Shaped;
use skips::Restores;
use workers::Workers;

pub use activity::{HolderStatus, RecentGrants};
pub use doubts::Doubts;
pub use members::MAX_MEMBERS;
pub use notices::{NoticedRollback, RevokedFloors};
pub use pace::{MAX_IDS_AT_ONCE, Pace};
pub use patterns::{MAX_PATTERNS, PatternStatus};
pub use pools::{MAX_POOLS, PoolLease, PoolStatus, WorkerPools};
pub use skips::{OLDEST_COPY_MS, forgotten_links, repaired_links};
pub use workers::{
    MAX_WORKER_HOLDERS, MAX_WORKER_LEASE, MAX_WORKER_WAIT, MIN_WORKER_LEASE, WorkerStatus, WorkerTotals,
};

/// The maximum number of namespaces.
pub const MAX_NAMESPACES: u32 = 10_000;

/// If a holder sends no request for this time, it is forgotten and its live grants count as lost.
pub const HOLDER_TTL: Duration = Duration::from_hours(7 * 24);

/// The maximum number of remembered holders. Above it, the holder that was silent longest is forgotten, as after
/// [`HOLDER_TTL`].
pub const MAX_HOLDERS: usize = 100_000;

/// The maximum number of live grants. Above it, the oldest ones count as lost.
pub const MAX_LIVE_GRANTS: usize = 100_000;

/// How many ended grants are remembered for each namespace. Above this, the one that ended first is forgotten.
pub const MAX_ENDED_PER_NAMESPACE: usize = 10_000;

/// How many ended grants are remembered in total. Above this, the grant that ended first is forgotten.
pub const MAX_ENDED_GRANTS: usize = 100_000;

/// The allocator's state. Only [`State::apply`] changes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The highest timestamp applied. It is the current time for this state.
    clock_ms: u64,
    timeline: u64,
    last_grant: u64,
    namespaces: BTreeMap<NamespaceName, Namespace>,
    holders: Holders,
    records: Records,
    /// The leases of the pool `snowflake`.
    workers: Workers,
    members: Members,
    /// The ordered namespaces, which grant no blocks. Encoded separately, in snapshots of version 3 and later.
    #[serde(skip)]
    ordered: BTreeSet<NamespaceName>,
    /// How many IDs restores have skipped. Encoded separately, in snapshots of version 4 and later.
    #[serde(skip)]
    restores: Restores,
    /// The pools of worker IDs, and the epoch. Encoded separately, in snapshots of version 5 and later.
    #[serde(skip)]
    pools: Pools,
    /// Pauses and other state of a recovery or import. Encoded separately, in snapshots of version 6 and later.
    #[serde(skip)]
    recovery: Recovery,
    /// The periodic and scrambled namespaces. Encoded separately, in snapshots of version 7 and later.
    #[serde(skip)]
    shaped: BTreeMap<NamespaceName, Shaped>,
    /// The patterns such as `tickets.*`, by prefix. Encoded separately, in snapshots of version 7 and later.
    #[serde(skip)]
    patterns: BTreeMap<NamespaceName, Pattern>,
    /// The namespaces and patterns that never skip IDs. Encoded separately, in snapshots of version 8 and later.
    #[serde(skip)]
    compact: Compact,
    /// What nodes and operators must learn. Encoded separately, in snapshots of version 9 and later.
    #[serde(skip)]
    notices: Notices,
    /// The namespaces that an operator has retired. Encoded separately, in snapshots of version 10 and later.
    #[serde(skip)]
    retired: BTreeSet<NamespaceName>,
    /// When an export was last saved, or 0. Encoded separately, in snapshots of version 10 and later.
    #[serde(skip)]
    exported_at_ms: u64,
}

/// The current state of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamespaceStatus<'a> {
    /// The namespace's name.
    pub name: &'a NamespaceName,
    /// The namespace's current settings.
    pub spec: NamespaceSpec,
    /// The next counter that can be granted.
    pub floor: u64,
    /// How the namespace's IDs were used.
    pub totals: NamespaceTotals,
}

impl State {
    /// Applies a log entry.
    ///
    /// A timestamp below the state's clock counts as equal to it, so only [`Command::ResetTime`] turns time back.
    /// Besides the command itself, this also forgets a limited number of holders that were silent for too long.
    pub fn apply(&mut self, entry: &Stamped) -> Reply {
        let last_ms = self.clock_ms;
        self.clock_ms = last_ms.max(entry.at_ms);
        self.forget();
        let outcome = match &entry.command {
            Command::CreateNamespace { name, spec } => self.create_namespace(name, *spec, Order::Blocks, None),
            Command::CreateOrderedNamespace { name, spec } => self.create_namespace(name, *spec, Order::Ordered, None),
            Command::Take { namespace, count } => self.take_plain(namespace, *count, false),
            Command::TakeCompact { namespace, count } => self.take_plain(namespace, *count, true),
            Command::Grant { namespace, want, holder, label, request } => {
                self.check_plain(namespace).and_then(|()| self.grant((namespace, *want), *holder, label, *request))
            }
            Command::Return { holder, grant, used_to } => self.record_return(*holder, *grant, *used_to),
            Command::RaiseFloor { namespace, floor } => self.raise_floor(namespace, *floor),
            Command::RaiseTimeline { timeline } => {
                self.timeline = self.timeline.max(*timeline);
                Ok(Reply::Timeline(self.timeline))
            }
            Command::LeaseWorker { .. }
            | Command::RenewWorker { .. }
            | Command::ReleaseWorker { .. }
            | Command::Pool { .. } => self.apply_to_pool(&entry.command),
            Command::MoveEpoch { epoch } => self.move_epoch(*epoch),
            Command::UpdateNamespace { name, quota, max_block } => self.update_namespace(name, *quota, *max_block),
            Command::AdmitMember { node_id, incarnation } => self.admit_member(*node_id, *incarnation),
            Command::SkipAhead { restored } => Ok(self.skip_ahead(last_ms, *restored)),
            Command::Restore => Ok(self.restore(last_ms)),
            Command::Repair => Ok(self.repair(last_ms)),
            Command::Recover(loss) => Ok(self.recover(last_ms, *loss)),
            Command::RecoverFrom { loss, witness } => Ok(self.recover_from(last_ms, *loss, witness.as_ref())),
            Command::RevokeBelow { namespace, floor, resume } => self.revoke_below(namespace, *floor, *resume),
            Command::ImportFrom { cluster_id } => Ok(self.name_predecessor(*cluster_id)),
            Command::Pause { namespace } => self.pause(namespace),
            Command::Resume { namespace, floor } => self.resume(namespace, *floor),
            Command::RaiseLimit { namespace, limit } => self.raise_limit(namespace, *limit),
            Command::LowerLimit { namespace, limit } => self.lower_limit(namespace, *limit),
            Command::SetRetired { namespace, retired } => self.set_retired(namespace, *retired),
            Command::NoteExport => Ok(self.note_export()),
            Command::ResetTime => Ok(self.reset_time(entry.at_ms)),
            Command::Import(step) => self.import(step),
            Command::CreateShapedNamespace { name, shape, key, quota, max_block } => {
                self.create_shaped(name, (shape, *key), (*quota, *max_block))
            }
            Command::GrantScrambled { namespace, want, holder, label, request, fingerprint } => self
                .check_key(namespace, *fingerprint)
                .and_then(|()| self.grant((namespace, *want), *holder, label, *request)),
            Command::TakeScrambled { namespace, count, fingerprint } => {
                self.check_key(namespace, *fingerprint).and_then(|()| self.take_exactly(namespace, *count))
            }
            Command::TakeInPeriod { namespace, count, period } => self.take_in_period(namespace, *count, *period),
            Command::Pattern { prefix, action } => self.apply_to_pattern(prefix, *action),
            Command::BeginNamespace { name } => self.begin_namespace(name),
            Command::Create { creation, never_existed } => self.create(creation, *never_existed),
        };
        outcome.unwrap_or_else(Reply::Refused)
    }

    /// The highest timestamp applied, in Unix milliseconds. It is 0 before the first one.
    pub const fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    /// The highest known Postgres timeline (failover epoch). It is 0 before the first one.
    pub const fn timeline(&self) -> u64 {
        self.timeline
    }

    /// All namespaces, sorted by name.
    pub fn namespaces(&self) -> impl Iterator<Item = NamespaceStatus<'_>> {
        self.namespaces.iter().map(|(name, namespace)| namespace.status(name))
    }

    /// The namespaces whose names come after `after`, sorted by name. With `None`, returns all namespaces.
    pub fn namespaces_after(&self, after: Option<NamespaceName>) -> impl Iterator<Item = NamespaceStatus<'_>> {
        let from = self.namespaces_from(after.as_ref().map_or("", NamespaceName::as_str));
        from.skip_while(move |namespace| Some(namespace.name) == after.as_ref())
    }

    /// The namespaces whose names are `>= from`, sorted by name.
    pub fn namespaces_from<'a>(&'a self, from: &str) -> impl Iterator<Item = NamespaceStatus<'a>> + use<'a> {
        self.namespaces.range(NamespaceName::place_of(from)..).map(|(name, namespace)| namespace.status(name))
    }

    /// The namespace with this name.
    pub fn namespace(&self, name: &NamespaceName) -> Option<NamespaceStatus<'_>> {
        self.namespaces.get_key_value(name).map(|(name, namespace)| namespace.status(name))
    }

    /// Whether the namespace is ordered: it grants no blocks, so its IDs rise in the order of the requests.
    pub fn is_ordered(&self, name: &NamespaceName) -> bool {
        self.ordered.contains(name)
    }

    /// How much of a namespace is used, from 0 to 1. For a periodic namespace, only its last period counts.
    pub fn used_ratio(&self, &NamespaceStatus { name, spec, floor, totals }: &NamespaceStatus<'_>) -> f64 {
        let (shape, granted) = (self.shape(name), totals.granted);
        shape.map_or_else(|| spec.used_ratio(floor, granted), |shape| shape.used_ratio(&spec, floor, granted))
    }

    /// The next counter that can be granted in the namespace.
    pub fn floor(&self, name: &NamespaceName) -> Option<u64> {
        self.namespaces.get(name).map(|namespace| namespace.floor)
    }

    /// The number of grants that are neither returned nor lost.
    pub fn live_grants(&self) -> usize {
        self.records.live_len()
    }

    /// The number of ended grants that are remembered.
    pub fn ended_grants(&self) -> usize {
        self.records.ended_len()
    }

    /// The number of the last grant. It is 0 before the first one.
    pub const fn last_grant(&self) -> GrantId {
        GrantId(self.last_grant)
    }

    /// The number of remembered holders.
    pub fn holders(&self) -> usize {
        self.holders.len()
    }
}

#[cfg(test)]
mod tests;
