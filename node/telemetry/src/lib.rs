//! What a process reports about itself.
//!
//! - [`metrics`]: declares every Prometheus metric. To add a metric, begin with [`metrics::Registry`].
//! - [`log`]: structured logging, with a filter that can be changed at run time.
//! - [`traces`]: exports the spans of requests to an OpenTelemetry collector.
//! - [`failing`]: tracks which routes and background tasks keep failing, with their latest errors.
//! - [`losses`]: tracks which work is dropped, such as connections or clicks.
//! - [`episodes`]: bounds the log lines about events that repeat.
//! - [`stalls`]: notices when the process has stood still.

pub mod episodes;
pub mod failing;
pub mod log;
pub mod losses;
pub mod metrics;
pub mod stalls;
pub mod traces;
pub mod trouble;
