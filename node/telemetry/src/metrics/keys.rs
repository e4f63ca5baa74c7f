//! API keys: how many IDs each has received, and whether the file of keys can be used.

use std::collections::BTreeMap;
use std::sync::Arc;

use metrics::{Counter, Gauge};
use parking_lot::RwLock;
use stint_idgen::allocator::NamespaceName;

use super::Registry;
use crate::failing::TaskMonitor;

/// Metrics of API keys.
#[derive(Clone, Debug)]
pub struct KeyMetrics {
    pub file_reads: TaskMonitor,
    /// `stint_keys_file_broken`: 1 while the file of API keys can't be used, and the node keeps its earlier keys.
    pub file_broken: Gauge,
    registry: Registry,
    /// The counters by namespace, then by the API key's name. With a tuple as the map's key, each lookup would copy
    /// both names.
    issued: Arc<RwLock<BTreeMap<NamespaceName, BTreeMap<String, Counter>>>>,
}

impl KeyMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter("stint_ids_issued_by_key_total", "Issued IDs, by the name of the API key.");
        let help = "1 if the file of API keys can't be used, so that the node keeps the keys that it read before.";
        let file_broken = registry.plain_gauge("stint_keys_file_broken", help);
        Self {
            file_reads: registry.failures.monitor("read the file of API keys"),
            file_broken,
            registry: registry.clone(),
            issued: Arc::default(),
        }
    }

    /// `stint_ids_issued_by_key_total{namespace, key}`: counts the IDs issued to an API key. `label` returns the
    /// namespace's name in metrics.
    pub fn count_issued(
        &self,
        namespace: &NamespaceName,
        label: impl FnOnce() -> NamespaceName,
        key: &str,
        count: u64,
    ) {
        if let Some(counter) = self.issued.read().get(namespace).and_then(|keys| keys.get(key)) {
            return counter.increment(count);
        }
        let label = label();
        let labels = [("namespace", label.as_str()), ("key", key)];
        let counter = self.registry.counter("stint_ids_issued_by_key_total", &labels);
        counter.increment(count);
        self.issued.write().entry(namespace.clone()).or_default().insert(key.to_owned(), counter);
    }
}
