//! The health of the members, and the state of the namespaces, as one member reports them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{NamespaceName, NoticedRollback, PatternStatus, Shape, State};
use stint_idgen::scramble::ScrambleKey;

use super::{NamespaceStatus, WindowStatus};

/// Details beyond [`ClusterStatus`](super::ClusterStatus), as one member knows them: the members' health, and which namespaces are paused or
/// of a special kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Condition {
    /// For each running member, how far its clock is ahead of the majority's, in milliseconds.
    pub clock_offsets_ms: BTreeMap<u64, i64>,
    /// How far the Raft log's timestamps are ahead of the majority's clocks, in milliseconds.
    pub time_ahead_ms: u64,
    /// The members whose data may lack entries, and isn't trusted until they have caught up.
    pub recovering: BTreeSet<u64>,
    /// The members that run, but store no new log entries. Only the leader knows this.
    pub stuck: BTreeSet<u64>,
    /// The members that receive the leader's entries, but whose own calls to the leader fail.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub cannot_call_leader: BTreeSet<u64>,
    /// The namespaces that grant no IDs until an operator says at which ID they can safely continue.
    pub paused: BTreeSet<NamespaceName>,
    /// The namespaces that an operator has retired.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub retired: BTreeSet<NamespaceName>,
    /// When an export of the group was last saved, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exported_at_ms: Option<u64>,
    /// For each running member, the free space on the disk with its data.
    #[serde(default)]
    pub free_bytes: BTreeMap<u64, u64>,
    /// The namespaces whose IDs aren't plain counters, but begin with a date or are scrambled.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub shapes: BTreeMap<NamespaceName, Shape>,
    /// The patterns such as `tickets.*`, from which namespaces are created at their first use. Sorted by prefix.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patterns: Vec<PatternStatus>,
    /// The namespaces that never skip IDs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub compact: BTreeSet<NamespaceName>,
    /// The prefixes of the patterns, such as `tickets.*`, that create compact namespaces, which never skip IDs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub compact_patterns: BTreeSet<NamespaceName>,
    /// The members that haven't answered this member for some seconds, and a leader that has just left a query
    /// unanswered. Unlike their lag, this is known without a leader.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unreachable: BTreeSet<u64>,
    /// Whether there is a leader that this member can call, and whose commits aren't known to be stuck.
    #[serde(default)]
    pub has_working_leader: Option<bool>,
    /// The most ordered IDs that this member commits in advance while it leads. 0 turns windows off.
    #[serde(default)]
    pub ordered_window: Option<u64>,
    /// Each member's version when it last answered.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub versions: BTreeMap<u64, String>,
    /// For each member that also served IDs when it last answered, its label in the records of grants.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<u64, String>,
    /// If this member leads: since when, in Unix milliseconds and to about a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leads_since_ms: Option<u64>,
    /// The round trip from this member to each other one that answers, in microseconds: the fastest of ten polls.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub round_trips_us: BTreeMap<u64, u64>,
    /// What `cluster.round_trip` should be, in milliseconds, if it is too short on a member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needed_round_trip_ms: Option<u64>,
    /// The members' `cluster.leader_priority` when they last answered, unless that is 0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leader_priorities: BTreeMap<u64, u32>,
    /// The members whose processes keep waiting for CPU time, usually because of a CPU limit.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lacking_cpu_time: BTreeSet<u64>,
    /// The members that would found a second group if all volumes were lost: they have a bootstrap flag, and no
    /// `cluster.id`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub may_found_again: BTreeSet<u64>,
    /// The identity of the group whose export this group has imported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<String>,
    /// The rollback that a witness has revealed in the last day, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noticed_rollback: Option<NoticedRollback>,
    /// Why the group has committed nothing although it has a leader. Only `Allocator::tested_status` finds this out.
    #[serde(skip)]
    pub commit_error: Option<String>,
}

impl Condition {
    /// The round trip to a member, in milliseconds.
    pub fn round_trip_ms(&self, member: u64) -> Option<f64> {
        self.round_trips_us.get(&member).map(|us| f64::from(u32::try_from(*us).unwrap_or(u32::MAX)) / 1e3)
    }

    /// The largest value of `cluster.round_trip`, in milliseconds.
    pub const MAX_ROUND_TRIP_MS: u64 = 500;

    /// Clocks that differ by more than this many milliseconds are wrong. The alerts have the same limit.
    pub const CLOCK_TOLERANCE_MS: u64 = stint_idgen::allocator::MAX_DRIFT.as_secs() * 1_000;

    /// Adds the patterns of `state`, and what it knows of these namespaces.
    #[doc(hidden)]
    pub fn describe(&mut self, state: &State, namespaces: &[NamespaceStatus], now_ms: u64) {
        self.patterns = state.patterns().collect();
        self.compact_patterns.clone_from(state.compact_patterns());
        self.noticed_rollback = state.noticed_rollback(now_ms).cloned();
        self.predecessor = state.predecessor().map(|cluster_id| format!("{cluster_id:032x}"));
        self.exported_at_ms = Some(state.exported_at_ms()).filter(|ms| *ms > 0);
        for NamespaceStatus { name, .. } in namespaces {
            self.retired.extend(state.is_retired(name).then(|| name.clone()));
            self.shapes.extend(state.shape(name).map(|shape| (name.clone(), shape.clone())));
            self.compact.extend(state.is_compact(name).then(|| name.clone()));
            self.paused.extend(state.is_paused(name).then(|| name.clone()));
        }
    }

    /// Adds to a namespace's status whether it is paused, its kind of IDs, and the pattern that its name matches. The
    /// scramble key is left out.
    pub fn report(&self, status: NamespaceStatus) -> NamespaceReport {
        NamespaceReport {
            paused: self.paused.contains(&status.name),
            retired: self.retired.contains(&status.name),
            shape: self.shapes.get(&status.name).cloned(),
            key: None,
            window: None,
            compact: self.compact.contains(&status.name),
            pattern: self.pattern_of(&status.name).map(|pattern| pattern.prefix.clone()),
            status,
        }
    }

    /// The paused namespaces that somebody is waiting for, because they aren't retired.
    pub fn paused_in_use(&self) -> impl Iterator<Item = &NamespaceName> {
        self.paused.difference(&self.retired)
    }

    /// The pattern, such as `tickets.*`, that matches this name.
    pub fn pattern_of(&self, name: &NamespaceName) -> Option<&PatternStatus> {
        self.patterns.iter().find(|pattern| pattern.covers(name))
    }
}

/// A namespace, and whether it grants IDs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NamespaceReport {
    /// The namespace's settings and use.
    pub status: NamespaceStatus,
    /// Whether the namespace grants no IDs until an operator says at which ID it can safely continue.
    pub paused: bool,
    /// Whether an operator has retired the namespace, so that it grants no IDs.
    #[serde(default)]
    pub retired: bool,
    /// What the namespace's IDs look like. `None` if they are plain counters.
    #[serde(default)]
    pub shape: Option<Shape>,
    /// The key that encrypts a scrambled namespace's counters into IDs. Only `Allocator::namespace` returns it.
    #[serde(default)]
    pub key: Option<ScrambleKey>,
    /// If the name matches a pattern such as `tickets.*`: its prefix, `tickets.`.
    #[serde(default)]
    pub pattern: Option<NamespaceName>,
    /// Whether the namespace never skips IDs. A restore pauses it instead.
    #[serde(default)]
    pub compact: bool,
    /// The leader's window of an ordered namespace. Only `Allocator::namespace` returns it, if the leader responds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<WindowStatus>,
}

impl NamespaceReport {
    /// What `state` knows of a namespace. `None` if there is no such namespace.
    pub fn of(state: &State, name: &NamespaceName) -> Option<Self> {
        Some(Self {
            status: NamespaceStatus::of(state, &state.namespace(name)?),
            paused: state.is_paused(name),
            retired: state.is_retired(name),
            shape: state.shape(name).cloned(),
            key: state.scramble_key(name),
            window: None,
            compact: state.is_compact(name),
            pattern: state.pattern_of(name).map(|pattern| pattern.prefix),
        })
    }
}
