//! IDs: issued, reserved, and how long requests wait for them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Gauge, Histogram};
use parking_lot::Mutex;
use stint_idgen::Lane;
use stint_idgen::allocator::NamespaceName;
use tokio::time::Instant;

use super::{Family, Registry};
use crate::episodes::LineLimit;
use crate::failing::TaskMonitor;

/// How long the reserved IDs last, by namespace and source. This copy exists because gauges can't be read back.
pub(super) type Headrooms = Arc<Mutex<BTreeMap<(NamespaceName, &'static str), Headroom>>>;

/// How long reserved IDs last.
#[derive(Clone, Copy, Debug, Default)]
pub struct Headroom {
    pub lasts: Duration,
    /// When the reserved IDs ran out. `None` while some are left.
    pub empty_since: Option<Instant>,
    /// Whether the source refuses the next block, or doesn't answer.
    pub is_starved: bool,
}

/// Limits the log lines about missing blocks, for all namespaces of a source together. Each message has its own limit,
/// so that tenants at their quota don't hide an outage.
#[derive(Debug, Default)]
pub struct RefillLines {
    /// A request for a block has failed.
    pub failed: LineLimit,
    /// The source has no block for now.
    pub refused: LineLimit,
    /// The source will never have a block again.
    pub ended: LineLimit,
}

/// Metrics of one source of IDs.
#[derive(Clone, Debug)]
pub struct IdMetrics {
    pub refills: TaskMonitor,
    pub refill_lines: Arc<RefillLines>,
    /// `stint_ids_issued_total{namespace="links"}`: issued link keys. This counter has its own field because every new
    /// link increments it.
    pub issued_to_links: Counter,
    /// `stint_id_stalls_total`: requests that had to wait for a block of IDs.
    pub stalls: Counter,
    /// `stint_id_refill_duration_seconds`: the time from requesting a block of IDs to receiving it, with retries.
    pub refill_duration: Histogram,
    /// `stint_id_source_repairs_total{source}`: how often the source had lost its count of IDs and was corrected.
    pub repairs: Counter,
    registry: Registry,
    source: &'static str,
    issued: Arc<Family<NamespaceName, Counter>>,
    headroom: Arc<Family<NamespaceName, [Gauge; 2]>>,
    lanes: Arc<Family<&'static str, Gauge>>,
}

impl IdMetrics {
    /// Registers the metrics of a source.
    pub fn new(registry: &Registry, source: &'static str) -> Self {
        registry.describe_counter("stint_ids_issued_total", "Issued IDs, including link keys.");
        registry.describe_counter("stint_id_stalls_total", "Requests that waited for a block of IDs.");
        registry.describe_histogram(
            "stint_id_refill_duration_seconds",
            "Time from requesting a block of IDs to receiving it, including retries.",
        );
        registry.describe_counter(
            "stint_id_source_repairs_total",
            "How often the source had lost its count of IDs and was corrected. No ID was issued twice.",
        );
        registry.describe_gauge(
            "stint_id_headroom_seconds",
            "How long the reserved IDs last at the current rate, at most a day.",
        );
        registry.describe_gauge(
            "stint_id_refill_failing",
            "1 while the source refuses the next block of IDs, or doesn't answer.",
        );
        registry.describe_gauge(
            "stint_id_lane_used_ratio",
            "Used share of the lane's codes with 7 characters. Above 1, new codes have 8 characters.",
        );
        Self {
            refills: registry.failures.monitor("reserve IDs"),
            refill_lines: Arc::default(),
            issued_to_links: registry.counter("stint_ids_issued_total", &[("namespace", "links"), ("source", source)]),
            stalls: registry.counter("stint_id_stalls_total", &[]),
            refill_duration: registry.histogram("stint_id_refill_duration_seconds", &[]),
            repairs: registry.counter("stint_id_source_repairs_total", &[("source", source)]),
            registry: registry.clone(),
            source,
            issued: Arc::default(),
            headroom: Arc::default(),
            lanes: Arc::default(),
        }
    }

    /// `stint_ids_issued_total{namespace, source}`: the counter of a namespace's issued IDs.
    pub fn issued(&self, namespace: &NamespaceName) -> Counter {
        self.issued.get(namespace.clone(), |name| {
            self.registry.counter("stint_ids_issued_total", &[("namespace", name.as_str()), ("source", self.source)])
        })
    }

    /// `stint_id_headroom_seconds{namespace, source}`: how long the reserved IDs last at the current rate. The source
    /// is a label because a fallback has IDs of the same namespace.
    pub fn set_headroom(&self, namespace: &NamespaceName, headroom: Duration, is_starved: bool) {
        const DAY: Duration = Duration::from_hours(24);
        let headroom = headroom.min(DAY);
        let mut latest = self.registry.headroom.lock();
        let known = latest.entry((namespace.clone(), self.source)).or_default();
        known.lasts = headroom;
        known.is_starved = is_starved;
        known.empty_since = headroom.is_zero().then(|| known.empty_since.unwrap_or_else(Instant::now));
        drop(latest);
        let [seconds, failing] = self.headroom_gauges(namespace);
        seconds.set(headroom);
        failing.set(u8::from(is_starved));
    }

    /// Withdraws what [`Self::set_headroom`] has said, because the node no longer reserves IDs of this namespace.
    pub fn forget_headroom(&self, namespace: &NamespaceName) {
        if self.registry.headroom.lock().remove(&(namespace.clone(), self.source)).is_some() {
            let [seconds, failing] = self.headroom_gauges(namespace);
            seconds.set(f64::NAN);
            failing.set(0);
        }
    }

    fn headroom_gauges(&self, namespace: &NamespaceName) -> [Gauge; 2] {
        self.headroom.get(namespace.clone(), |name| {
            let labels = [("namespace", name.as_str()), ("source", self.source)];
            ["stint_id_headroom_seconds", "stint_id_refill_failing"].map(|metric| self.registry.gauge(metric, &labels))
        })
    }

    /// `stint_id_lane_used_ratio{lane}`: the used fraction of the 7-character codes in a lane (one source's range of
    /// link keys). Also logs a warning when generated codes will soon get longer.
    pub fn set_lane_used(&self, lane: Lane, counter: u64) {
        const WARNING_THRESHOLD: f64 = 0.8;
        let name = match lane {
            Lane::Raft => "raft",
            Lane::Redis => "redis",
            Lane::Postgres => "postgres",
            Lane::Reserved => "reserved",
        };
        let used = Lane::used_ratio(counter);
        self.lanes.get(name, |name| self.registry.gauge("stint_id_lane_used_ratio", &[("lane", name)])).set(used);
        if (WARNING_THRESHOLD..1.0).contains(&used) {
            tracing::warn!(
                lane = name,
                used,
                "the lane's codes with 7 characters are nearly used up: new codes will soon have 8 characters"
            );
        }
    }
}

impl Registry {
    /// How long the reserved IDs last (`stint_id_headroom_seconds`), by namespace and source, for the operators' page.
    pub fn id_headroom(&self) -> BTreeMap<(NamespaceName, &'static str), Headroom> {
        self.headroom.lock().clone()
    }
}

/// Counts switches between the preferred source of link keys and its fallbacks.
#[derive(Clone, Debug)]
pub struct FallbackMetrics {
    registry: Registry,
    switches: Arc<Family<(&'static str, &'static str), Counter>>,
}

impl FallbackMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter(
            "stint_id_source_switches_total",
            "How often new links began to get their keys from another source.",
        );
        Self { registry: registry.clone(), switches: Arc::default() }
    }

    /// `stint_id_source_switches_total{from, to}`: counts a switch to another source of link keys.
    pub fn count_switch(&self, from: &'static str, to: &'static str) {
        let register = |(from, to): &(&'static str, &'static str)| {
            self.registry.counter("stint_id_source_switches_total", &[("from", from), ("to", to)])
        };
        self.switches.get((from, to), register).increment(1);
    }
}
