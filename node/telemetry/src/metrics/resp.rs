//! Commands on the port for the Redis protocol.

use std::cell::Cell;

use metrics::{Counter, Histogram};
use tokio::time::Instant;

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
    /// `stint_resp_duration_seconds`, for the reads that [`Self::start_sample`] chooses.
    pub duration: Histogram,
}

impl RespMetrics {
    pub fn new(registry: &Registry) -> Self {
        let help =
            "Commands on the port for the Redis protocol: `ok`, `refused` (like 4xx in HTTP) or `failed` (like 5xx).";
        registry.describe_counter("stint_resp_commands_total", help);
        let counter = |outcome| registry.counter("stint_resp_commands_total", &[("outcome", outcome)]);
        registry.describe_histogram("stint_resp_duration_seconds", "Time to answer a command on the Redis port, or those of a pipeline that arrive together. One in 17 is measured.");
        let duration = registry.histogram("stint_resp_duration_seconds", &[]);
        Self { duration, ok: counter("ok"), refused: counter("refused"), failed: counter("failed") }
    }

    /// Returns the time if this read's commands should be measured. Measuring all would slow `INCR` down.
    pub fn start_sample() -> Option<Instant> {
        // With a prime, a client that repeats a few commands has each of them measured.
        const ONE_IN: u8 = 17;
        thread_local!(static SKIPS: Cell<u8> = const { Cell::new(0) });
        let skips = SKIPS.get().checked_sub(1);
        SKIPS.set(skips.unwrap_or(ONE_IN - 1));
        skips.is_none().then(Instant::now)
    }
}
