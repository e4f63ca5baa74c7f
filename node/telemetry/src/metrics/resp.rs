//! Commands on the port for the Redis protocol.

use metrics::Counter;

use super::Registry;

/// `stint_resp_commands_total{outcome}`: the commands received over the Redis protocol, by outcome.
#[derive(Clone, Debug)]
pub struct RespMetrics {
    /// Commands that succeeded.
    pub ok: Counter,
    /// Commands that the client has to correct.
    pub refused: Counter,
    /// Commands that failed because of the server.
    pub failed: Counter,
}

impl RespMetrics {
    pub fn new(registry: &Registry) -> Self {
        let help =
            "Commands on the port for the Redis protocol: `ok`, `refused` (like 4xx in HTTP) or `failed` (like 5xx).";
        registry.describe_counter("stint_resp_commands_total", help);
        let counter = |outcome| registry.counter("stint_resp_commands_total", &[("outcome", outcome)]);
        Self { ok: counter("ok"), refused: counter("refused"), failed: counter("failed") }
    }
}
