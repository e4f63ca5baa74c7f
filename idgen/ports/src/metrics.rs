//! The metrics of one member of the allocators' group. The process that runs the member registers them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use metrics::{Counter, Gauge, Histogram};
use parking_lot::Mutex;
use stint_idgen::allocator::NamespaceName;

/// Metrics of one member.
#[derive(Clone, Debug)]
pub struct MemberMetrics {
    /// Whether this member leads: 1 or 0.
    pub is_leader: Gauge,
    /// Whether this member knows a leader, and its entries are committed: 1 or 0.
    pub has_leader: Gauge,
    /// The Raft term.
    pub term: Gauge,
    /// The index of the last entry in the log.
    pub last_log_index: Gauge,
    /// The index of the last applied entry.
    pub applied_index: Gauge,
    /// The index of the last entry in the snapshot.
    pub snapshot_index: Gauge,
    /// The number of voters.
    pub voters: Gauge,
    /// Changes of the term that this member has seen.
    pub elections: Counter,
    /// The time to commit an entry, in seconds.
    pub commit_duration: Histogram,
    /// The time to write to the log, with the fsync, in seconds.
    pub fsync_duration: Histogram,
    /// Log entries written.
    pub entries_written: Counter,
    /// Commands committed.
    pub commands: Counter,
    /// Timestamps that were held back because the leader's clock had jumped ahead.
    pub stamps_refused: Counter,
    /// Violations that the audit has found, such as IDs that were granted twice.
    pub audit_violations: Counter,
    /// Worker leases that have neither been released nor expired.
    pub worker_leases: Gauge,
    /// For each other member, the log entries that it lacks. Only the leader knows this.
    pub lag: GaugePer<u64>,
    /// For each other member, the seconds since it last answered. Only the leader knows this.
    pub silence: GaugePer<u64>,
    /// For each namespace, the used share of its range or quota.
    pub namespace_used: GaugePer<NamespaceName>,
}

/// Metrics of the pools of worker IDs, as one member knows them.
#[derive(Clone, Debug)]
pub struct PoolMetrics {
    /// For each pool, the number of its worker IDs.
    pub workers: GaugePer<NamespaceName>,
    /// For each pool, the worker IDs whose last lease hasn't expired, released or not.
    pub blocked: GaugePer<NamespaceName>,
}

/// Metrics of the clocks and the paused namespaces, as one member knows them.
#[derive(Clone, Debug)]
pub struct ConditionMetrics {
    /// How far this member's clock is ahead of the majority's, in seconds.
    pub clock_offset: Gauge,
    /// How far the Raft log's timestamps are ahead of the majority's clocks, in seconds.
    pub time_ahead: Gauge,
    /// The number of paused namespaces.
    pub paused: Gauge,
    /// When a witness revealed a rollback, in Unix seconds. It is 0 from a day after that.
    pub rollback_noticed: Gauge,
    /// When an export of the group was last saved, in Unix seconds. It is 0 before the first one.
    pub exported: Gauge,
    /// The free space on the disk with this member's data, in bytes.
    pub free_bytes: Gauge,
}

/// A gauge for each member, namespace or pool, which is registered when it is first used.
#[derive(Clone)]
pub struct GaugePer<K> {
    register: Arc<dyn Fn(&K) -> Gauge + Send + Sync>,
    gauges: Arc<Mutex<BTreeMap<K, Gauge>>>,
}

impl<K: Ord> GaugePer<K> {
    /// `register` returns the gauge of a member or namespace.
    pub fn new(register: impl Fn(&K) -> Gauge + Send + Sync + 'static) -> Self {
        Self { register: Arc::new(register), gauges: Arc::default() }
    }

    /// Sets the gauge of `key`.
    pub fn set(&self, key: K, value: f64) {
        let mut gauges = self.gauges.lock();
        gauges.entry(key).or_insert_with_key(|key| (self.register)(key)).set(value);
    }

    /// Sets these gauges, and all others to "not a number".
    pub fn set_all(&self, values: BTreeMap<K, f64>) {
        for (_, gauge) in self.gauges.lock().iter().filter(|(key, _)| !values.contains_key(key)) {
            gauge.set(f64::NAN);
        }
        for (key, value) in values {
            self.set(key, value);
        }
    }

    /// Sets all gauges to "not a number", which means that this member doesn't know the values.
    pub fn clear(&self) {
        for gauge in self.gauges.lock().values() {
            gauge.set(f64::NAN);
        }
    }
}

impl<K> fmt::Debug for GaugePer<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GaugePer")
    }
}
