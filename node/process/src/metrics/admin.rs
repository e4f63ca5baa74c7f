//! Metrics of the node as a whole, from the admin port.

use std::sync::Arc;

use metrics::Gauge;

use super::{Family, Registry};

/// Metrics of the node as a whole.
#[derive(Clone, Debug)]
pub struct AdminMetrics {
    registry: Registry,
    ready: Gauge,
    components: Arc<Family<&'static str, Gauge>>,
}

impl AdminMetrics {
    /// Registers them.
    pub fn new(registry: &Registry) -> Self {
        let help = "1 if the node is ready for requests, otherwise 0. /readyz shows the reason.";
        let ready = registry.plain_gauge("stint_ready", help);
        registry.describe_gauge(
            "stint_component_ok",
            "0 while /readyz reports a problem with the component, even if the node is ready; otherwise 1.",
        );
        Self { registry: registry.clone(), ready, components: Arc::default() }
    }

    /// `stint_ready`
    pub fn set_ready(&self, is_ready: bool) {
        self.ready.set(f64::from(u8::from(is_ready)));
    }

    /// `stint_component_ok{component}`
    pub fn set_component(&self, component: &'static str, is_well: bool) {
        let register = |name: &&'static str| self.registry.gauge("stint_component_ok", &[("component", name)]);
        self.components.get(component, register).set(f64::from(u8::from(is_well)));
    }
}
