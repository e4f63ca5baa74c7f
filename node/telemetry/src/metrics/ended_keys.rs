//! Requests that were refused because their API key no longer works.

use metrics::Counter;

use super::{Port, Registry};

const NAME: &str = "stint_ended_key_refusals_total";

/// `stint_ended_key_refusals_total{port}`.
///
/// Both series exist from the start, because Prometheus doesn't see the first increase of a new series. So the key's
/// name is no label: the log has it.
#[derive(Clone, Debug)]
pub struct EndedKeyRefusals {
    http: Counter,
    resp: Counter,
}

impl EndedKeyRefusals {
    pub fn new(registry: &Registry) -> Self {
        let help = "Requests and commands that were refused because their API key is revoked, has expired, or was \
                    removed from the file of keys, on the port `http` or `resp`. The log names the key. Unknown keys \
                    don't count.";
        registry.describe_counter(NAME, help);
        let counter = |port: Port| registry.counter(NAME, &[("port", port.name())]);
        Self { http: counter(Port::Http), resp: counter(Port::Resp) }
    }

    pub fn count(&self, port: Port) {
        match port {
            Port::Http => self.http.increment(1),
            Port::Resp => self.resp.increment(1),
        }
    }
}
