//! Requests that failed because of their API key.

use metrics::Counter;

use super::{Port, Registry};

/// A counter with the label `port`.
///
/// Both series exist from the start, because Prometheus doesn't see the first increase of a new series. So the key's
/// name is no label: the log has it.
#[derive(Clone, Debug)]
pub struct KeyFailures {
    http: Counter,
    resp: Counter,
}

impl KeyFailures {
    /// `stint_ended_key_refusals_total{port}`.
    pub fn ended(registry: &Registry) -> Self {
        let help = "Requests and commands that were refused because their API key is revoked, has expired, or was \
                    removed from the file of keys, on the port `http` or `resp`. The log names the key. Unknown keys \
                    don't count.";
        Self::new(registry, "stint_ended_key_refusals_total", help)
    }

    /// `stint_id_stranger_failures_total{port}`.
    pub fn of_strangers(registry: &Registry) -> Self {
        let help = "Requests for IDs and sign-ins on the Redis port that got a server error because the database \
                    couldn't check an API key which this node has never seen, on the port `http` or `resp`.";
        Self::new(registry, "stint_id_stranger_failures_total", help)
    }

    fn new(registry: &Registry, name: &'static str, help: &'static str) -> Self {
        registry.describe_counter(name, help);
        let counter = |port: Port| registry.counter(name, &[("port", port.name())]);
        Self { http: counter(Port::Http), resp: counter(Port::Resp) }
    }

    pub fn count(&self, port: Port) {
        match port {
            Port::Http => self.http.increment(1),
            Port::Resp => self.resp.increment(1),
        }
    }
}
