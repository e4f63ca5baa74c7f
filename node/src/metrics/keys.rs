//! API keys: how many IDs each has received, and whether the file of keys can be used.

use std::sync::Arc;

use metrics::{Counter, Gauge};
use stint_idgen::allocator::NamespaceName;

use super::{Family, Registry};

/// Metrics of API keys.
#[derive(Clone, Debug)]
pub struct KeyMetrics {
    /// `stint_keys_file_broken`
    pub file_broken: Gauge,
    registry: Registry,
    issued: Arc<Family<(NamespaceName, String), Counter>>,
}

impl KeyMetrics {
    /// Registers them.
    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter("stint_ids_issued_by_key_total", "Issued IDs, by the name of the API key.");
        let help = "1 if the file of API keys can't be used, so that the node keeps the keys that it read before.";
        let file_broken = registry.plain_gauge("stint_keys_file_broken", help);
        Self { file_broken, registry: registry.clone(), issued: Arc::default() }
    }

    /// `stint_ids_issued_by_key_total{namespace, key}`
    pub fn count_issued(&self, namespace: &NamespaceName, key: &str, count: u64) {
        let labels = [("namespace", namespace.as_str()), ("key", key)];
        let register = |_: &_| self.registry.counter("stint_ids_issued_by_key_total", &labels);
        self.issued.get((namespace.clone(), key.to_owned()), register).increment(count);
    }
}
