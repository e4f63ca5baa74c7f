//! Declares every metric once: its name, help text and labels. Other modules use handles, not names.
//!
//! Each node has its own registry instead of a global recorder, so that a test process can run several nodes. Handles
//! are registered once and kept, because a lookup for each request would cost more than counting.

mod abandoned;
mod admin;
mod cache;
mod certificate;
mod clicks;
mod database;
mod document;
mod findings;
mod http;
mod ids;
mod key_failures;
mod keys;
mod limits;
mod links;
mod process;
mod raft;
mod resp;
mod sign_ins;
mod snowflake;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;

pub use abandoned::{AbandonedRequests, Port};
pub use admin::AdminMetrics;
pub use cache::{CacheMetrics, CacheReads};
pub use clicks::ClickMetrics;
pub use database::DatabaseMetrics;
pub use document::document;
pub use findings::{FindingLabels, FindingMetrics};
pub use http::{HttpMetrics, Method};
pub use ids::{FallbackMetrics, IdMetrics};
pub use key_failures::KeyFailures;
pub use keys::KeyMetrics;
pub use limits::LimitMetrics;
pub use links::LinkMetrics;
use metrics::{Counter, Gauge, Histogram, Key, Label, Level, Metadata, Recorder};
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle, PrometheusRecorder};
use parking_lot::{Mutex, RwLock};
use process::ProcessMetrics;
pub use raft::{condition_metrics, mark_embedded, member_metrics, pool_metrics, round_trip_metrics};
pub use resp::RespMetrics;
pub use sign_ins::SignInMetrics;
pub use snowflake::{Discard, SnowflakeMetrics};

use crate::failing::{FailureTracker, TaskMonitor};
use crate::losses::{DroppedWork, LossTracker};

/// The histogram buckets for durations, in seconds: from a cache hit to a timeout.
const DURATION_BOUNDS: [f64; 14] =
    [0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0];
/// The histogram buckets for batch sizes, in links.
const BATCH_BOUNDS: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0];

/// The registry of one node.
#[derive(Clone)]
pub struct Registry {
    recorder: Arc<PrometheusRecorder>,
    declared: Arc<Mutex<BTreeMap<&'static str, Declared>>>,
    process: Option<ProcessMetrics>,
    headroom: ids::Headrooms,
    certificates: certificate::Certificates,
    /// The requests and tasks that keep failing, with their error messages, which metrics can't carry.
    pub failures: FailureTracker,
    pub losses: LossTracker,
}

/// A metric as it was declared.
#[derive(Clone, Debug)]
struct Declared {
    kind: &'static str,
    help: &'static str,
    labels: BTreeSet<&'static str>,
}

impl std::fmt::Debug for Registry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Registry")
    }
}

/// The exporter has rejected the histogram buckets.
#[derive(Debug, thiserror::Error)]
#[error("the metrics registry can't be built")]
pub struct RegistryError(#[from] metrics_exporter_prometheus::BuildError);

impl Registry {
    /// A registry with the metrics of the build and the process.
    ///
    /// # Errors
    /// [`RegistryError`] if the histogram bounds are invalid.
    pub fn new() -> Result<Self, RegistryError> {
        let recorder = PrometheusBuilder::new()
            .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), &DURATION_BOUNDS)?
            .set_buckets_for_metric(Matcher::Suffix("_links".to_owned()), &BATCH_BOUNDS)?
            .build_recorder();
        let recorder = Arc::new(recorder);
        let mut registry = Self {
            recorder,
            declared: Arc::default(),
            process: None,
            headroom: Arc::default(),
            certificates: Arc::default(),
            failures: FailureTracker::default(),
            losses: LossTracker::default(),
        };
        registry.describe_gauge(
            "stint_build_info",
            "Always 1. The labels show this node's version, and its commit or `unknown`.",
        );
        let commit = stint_model::release::commit().unwrap_or("unknown");
        registry.gauge("stint_build_info", &[("version", env!("CARGO_PKG_VERSION")), ("commit", commit)]).set(1.0);
        registry.process = Some(ProcessMetrics::new(&registry));
        Ok(registry)
    }

    /// All metrics, in the Prometheus text format.
    pub fn render(&self) -> String {
        if let Some(process) = &self.process {
            process.update();
        }
        ProcessMetrics::correct_types(&self.handle().render())
    }

    /// Exports a number that depends on the host's name, without revealing the name.
    pub fn set_host(&self, name: &[u8]) {
        let help = "A number made from the host's name. If it changes, a new container or machine has taken over this \
                    address, and the node hasn't merely restarted.";
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(name);
        self.plain_gauge("stint_host_fingerprint", help).set(u32::try_from(hash >> 32).unwrap_or_default());
    }

    pub(crate) fn count_stall(&self, stall: std::time::Duration) {
        if let Some(process) = &self.process {
            process.count_stall(stall);
        }
    }

    /// Adds raw histogram samples to their buckets. Until this is called, they take more and more memory.
    pub fn run_upkeep(&self) {
        self.handle().run_upkeep();
    }

    /// A monitor that also counts `stint_task_failures_total{task}`.
    pub fn task(&self, task: &'static str, job: &'static str) -> TaskMonitor {
        let help =
            "Failed attempts of a background task, such as `search-index` or `bin-cleanup`. The task tries again.";
        self.describe_counter("stint_task_failures_total", help);
        let mut monitor = self.failures.monitor(job);
        monitor.failures = self.counter("stint_task_failures_total", &[("task", task)]);
        monitor
    }

    /// The counter for dropped work. It raises `stint_dropped_total{what}`, and tells the diagnosis.
    pub fn loss(&self, loss: DroppedWork) -> Counter {
        self.loss_also_in(loss, Counter::noop())
    }

    /// Like [`Self::loss`], for work that has a metric of its own too.
    fn loss_also_in(&self, loss: DroppedWork, own: Counter) -> Counter {
        let help = "Work that was dropped because a shared limit was reached or a server failed, such as `connections` \
                    or `clicks`. docs/running/failures.md lists all kinds.";
        self.describe_counter("stint_dropped_total", help);
        self.losses.counter(loss, [self.counter("stint_dropped_total", &[("what", loss.name())]), own])
    }

    fn handle(&self) -> PrometheusHandle {
        self.recorder.handle()
    }

    fn describe_counter(&self, name: &'static str, help: &'static str) {
        self.declare(name, "counter", help);
        self.recorder.describe_counter(name.into(), None, help.into());
    }

    fn describe_gauge(&self, name: &'static str, help: &'static str) {
        self.declare(name, "gauge", help);
        self.recorder.describe_gauge(name.into(), None, help.into());
    }

    fn describe_histogram(&self, name: &'static str, help: &'static str) {
        self.declare(name, "histogram", help);
        self.recorder.describe_histogram(name.into(), None, help.into());
    }

    /// Describes a gauge that has no labels, and registers it.
    fn plain_gauge(&self, name: &'static str, help: &'static str) -> Gauge {
        self.describe_gauge(name, help);
        self.gauge(name, &[])
    }

    fn counter(&self, name: &'static str, labels: &[(&'static str, &str)]) -> Counter {
        self.recorder.register_counter(&self.key(name, labels), &METADATA)
    }

    fn gauge(&self, name: &'static str, labels: &[(&'static str, &str)]) -> Gauge {
        self.recorder.register_gauge(&self.key(name, labels), &METADATA)
    }

    fn histogram(&self, name: &'static str, labels: &[(&'static str, &str)]) -> Histogram {
        self.recorder.register_histogram(&self.key(name, labels), &METADATA)
    }

    fn declare(&self, name: &'static str, kind: &'static str, help: &'static str) {
        let mut declared = self.declared.lock();
        let known = declared.entry(name).or_insert_with(|| Declared { kind, help, labels: BTreeSet::new() });
        let is_same = known.kind == kind && known.help == help;
        drop(declared);
        assert!(is_same, "{name} is declared twice, with different types or help texts");
    }

    fn key(&self, name: &'static str, labels: &[(&'static str, &str)]) -> Key {
        let mut declared = self.declared.lock();
        let known = declared.get_mut(name).expect("every metric is described before it is registered");
        known.labels.extend(labels.iter().map(|(label, _)| *label));
        drop(declared);
        let labels: Vec<Label> = labels.iter().map(|(label, value)| Label::new(*label, (*value).to_owned())).collect();
        Key::from_parts(name, labels)
    }
}

/// The trait `Recorder` requires metadata, but the Prometheus exporter ignores it.
static METADATA: Metadata<'static> = Metadata::new(module_path!(), Level::INFO, Some(module_path!()));

/// Handles of a metric whose label values are only known at run time. Each is registered when it is first used.
#[derive(Debug)]
struct Family<K, H> {
    handles: RwLock<HashMap<K, H>>,
}

impl<K, H> Default for Family<K, H> {
    fn default() -> Self {
        Self { handles: RwLock::default() }
    }
}

impl<K: Hash + Eq, H: Clone> Family<K, H> {
    fn find(&self, key: &K) -> Option<H> {
        self.handles.read().get(key).cloned()
    }

    fn get(&self, key: K, register: impl FnOnce(&K) -> H) -> H {
        if let Some(handle) = self.find(&key) {
            return handle;
        }
        let mut handles = self.handles.write();
        let handle = register(&key);
        handles.entry(key).or_insert(handle).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_registries_count_separately_and_render_help_and_type() {
        let (one, two) = (Registry::new().unwrap(), Registry::new().unwrap());
        let ids = IdMetrics::new(&one, "raft");
        let _ = IdMetrics::new(&two, "raft");
        ids.stalls.increment(3);
        assert!(one.render().contains("\nstint_id_stalls_total 3\n"), "{}", one.render());
        assert!(two.render().contains("\nstint_id_stalls_total 0\n"), "{}", two.render());
        assert!(one.render().contains("# TYPE stint_id_stalls_total counter"), "{}", one.render());
        assert!(one.render().contains("# HELP stint_id_stalls_total "), "{}", one.render());
    }
}
