//! The shared cache, and the delay with which the node follows changes.

use metrics::{Counter, Gauge};

use super::Registry;
use crate::failing::TaskMonitor;
use crate::losses::DroppedWork;

/// Metrics of the shared cache, and of following the change record.
#[derive(Clone, Debug)]
pub struct CacheMetrics {
    pub shared_reads: TaskMonitor,
    pub change_reads: TaskMonitor,
    /// Cache hits and misses with the label `what="link"`.
    pub links: CacheReads,
    /// Cache hits and misses with the label `what="alias"`.
    pub aliases: CacheReads,
    /// `stint_cache_errors_total`: failed requests to Redis.
    pub errors: Counter,
    /// `stint_cache_dropped_writes_total{reason="full"}`: writes to Redis that were dropped because their queue was
    /// full.
    pub dropped_full: Counter,
    /// `stint_cache_dropped_writes_total{reason="stale"}`: cache values that were outdated before they could be
    /// written.
    pub dropped_stale: Counter,
    /// `stint_cache_dropped_writes_total{reason="untrusted"}`: writes that were dropped while Redis was unreachable, or
    /// was catching up on link changes.
    pub dropped_untrusted: Counter,
    /// `stint_cache_trusted`: 1 while the node uses the values in Redis, and 0 while they may be outdated.
    pub trusted: Gauge,
    /// `stint_changes_lag_seconds`: the time since the node last read the change record (the log of link changes).
    pub changes_lag: Gauge,
    /// `stint_changes_missing`: sequence numbers that the change record has skipped, but that may still appear.
    pub changes_missing: Gauge,
}

/// The hits and misses of the shared cache, for one kind of value.
#[derive(Clone, Debug)]
pub struct CacheReads {
    /// `stint_cache_hits_total{tier="l2"}`: lookups for which Redis had a value.
    pub hits: Counter,
    /// `stint_cache_misses_total{tier="l2"}`: lookups for which Redis had no value.
    pub misses: Counter,
}

impl CacheMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter("stint_cache_hits_total", "Lookups for which the cache had a value.");
        registry.describe_counter("stint_cache_misses_total", "Lookups for which the cache had no value.");
        registry.describe_counter("stint_cache_errors_total", "Failed requests to Redis.");
        registry.describe_counter("stint_cache_dropped_writes_total", "Dropped cache writes, by reason.");
        registry.describe_gauge("stint_cache_trusted", "1 while the node uses the values in Redis.");
        registry.describe_gauge("stint_changes_lag_seconds", "Time since the change record was read.");
        registry.describe_gauge("stint_changes_missing", "Skipped numbers in the change record that may still appear.");
        let dropped = |reason| registry.counter("stint_cache_dropped_writes_total", &[("reason", reason)]);
        let reads = |what| CacheReads {
            hits: registry.counter("stint_cache_hits_total", &[("tier", "l2"), ("what", what)]),
            misses: registry.counter("stint_cache_misses_total", &[("tier", "l2"), ("what", what)]),
        };
        Self {
            shared_reads: registry.failures.monitor("use the cache in Redis"),
            change_reads: registry.failures.monitor("read the change record"),
            links: reads("link"),
            aliases: reads("alias"),
            errors: registry.counter("stint_cache_errors_total", &[]),
            dropped_full: registry.loss_also_in(DroppedWork::CacheWrites, dropped("full")),
            dropped_stale: dropped("stale"),
            dropped_untrusted: dropped("untrusted"),
            trusted: registry.gauge("stint_cache_trusted", &[]),
            changes_lag: registry.gauge("stint_changes_lag_seconds", &[]),
            changes_missing: registry.gauge("stint_changes_missing", &[]),
        }
    }
}
