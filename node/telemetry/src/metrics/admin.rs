//! Metrics of the node as a whole, from the admin port.

use std::sync::Arc;

use metrics::Gauge;
use stint_model::health::database::Cause;

use super::{Family, Registry};

/// Metrics of the node as a whole.
#[derive(Clone, Debug)]
pub struct AdminMetrics {
    registry: Registry,
    ready: Gauge,
    components: Arc<Family<&'static str, Gauge>>,
}

impl AdminMetrics {
    pub fn new(registry: &Registry) -> Self {
        let help = "1 if the node is ready for requests, otherwise 0. /readyz shows the reason.";
        let ready = registry.plain_gauge("stint_ready", help);
        registry.describe_gauge(
            "stint_component_ok",
            "0 while /readyz reports a problem with the component, even if the node is ready; otherwise 1.",
        );
        registry.describe_gauge(
            "stint_works",
            "Whether `redirects`, `new-links` and `ids` work on this node, also while nobody asks for them: 1 yes, 0.5 \
             partly, 0 no.",
        );
        registry.describe_gauge(
            "stint_db_writes_blocked",
            "1 for the cause that keeps this node from writing to the database, such as `no-primary` or \
             `no-synchronous-replica`; otherwise 0.",
        );
        registry.describe_gauge(
            "stint_db_synchronous",
            "1 if the commits of the last Postgres primary waited for a replica, otherwise 0.",
        );
        Self { registry: registry.clone(), ready, components: Arc::default() }
    }

    /// `stint_ready`: whether the node is ready for requests.
    pub fn set_ready(&self, is_ready: bool) {
        self.ready.set(f64::from(u8::from(is_ready)));
    }

    /// `stint_works{use}`: whether redirects, new links or IDs work on this node. `share` is 1 (yes), 0.5 (partly) or 0
    /// (no).
    pub fn set_works(&self, usage: &'static str, share: f64) {
        self.registry.gauge("stint_works", &[("use", usage)]).set(share);
    }

    /// `stint_db_writes_blocked{cause}`: 1 for the cause that blocks database writes, and 0 for all other causes.
    pub fn set_write_blocker(&self, current: Option<Cause>) {
        for cause in Cause::ALL {
            let gauge = self.registry.gauge("stint_db_writes_blocked", &[("cause", cause.name())]);
            gauge.set(u8::from(current == Some(cause)));
        }
    }

    /// `stint_db_synchronous`: whether commits wait for a replica.
    pub fn set_synchronous(&self, is_synchronous: bool) {
        self.registry.gauge("stint_db_synchronous", &[]).set(u8::from(is_synchronous));
    }

    /// `stint_component_ok{component}`: 0 while `/readyz` reports a problem with the component, otherwise 1.
    pub fn set_component(&self, component: &'static str, is_well: bool) {
        let register = |name: &&'static str| self.registry.gauge("stint_component_ok", &[("component", name)]);
        self.components.get(component, register).set(f64::from(u8::from(is_well)));
    }
}
