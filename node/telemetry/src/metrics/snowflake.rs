//! Snowflake IDs: the lease of the worker ID, and generated IDs that were discarded.

use std::time::Duration;

use metrics::{Counter, Gauge};

use super::{IdMetrics, Registry};

/// Why a generated ID is not issued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discard {
    /// The ID's timestamp lies outside the lease's time window.
    Window,
    /// The ID contains the wrong worker ID.
    Worker,
    /// The ID isn't higher than the previous ID.
    Order,
    /// The limit of IDs per millisecond is reached.
    Rate,
    /// The number isn't a valid ID: it is 0, or has more than 63 bits.
    Layout,
}

/// Metrics of the Snowflake source.
#[derive(Clone, Debug)]
pub struct SnowflakeMetrics {
    /// The metrics that all sources have, with `source="snowflake"`.
    pub ids: IdMetrics,
    lease_remaining: Gauge,
    discarded: [(Discard, Counter); 5],
}

impl Discard {
    const ALL: [Self; 5] = [Self::Window, Self::Worker, Self::Order, Self::Rate, Self::Layout];

    /// The reason as a label value.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Window => "window",
            Self::Worker => "worker",
            Self::Order => "order",
            Self::Rate => "rate",
            Self::Layout => "layout",
        }
    }
}

impl SnowflakeMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_gauge(
            "stint_snowflake_lease_remaining_seconds",
            "How long the node can create IDs with its current worker lease. 0 without a lease.",
        );
        registry
            .describe_counter("stint_snowflake_discarded_total", "IDs that were created but not issued, by reason.");
        let counter =
            |what: Discard| (what, registry.counter("stint_snowflake_discarded_total", &[("reason", what.name())]));
        Self {
            ids: IdMetrics::new(registry, "snowflake"),
            lease_remaining: registry.gauge("stint_snowflake_lease_remaining_seconds", &[]),
            discarded: Discard::ALL.map(counter),
        }
    }

    /// `stint_snowflake_lease_remaining_seconds`: the time until the lease of this node's worker ID ends.
    pub fn set_lease_remaining(&self, remaining: Duration) {
        self.lease_remaining.set(remaining.as_secs_f64());
    }

    /// `stint_snowflake_discarded_total{reason}`: counts an ID that was generated, but failed a check.
    pub fn count_discarded(&self, what: Discard) {
        for (_, counter) in self.discarded.iter().filter(|(known, _)| *known == what) {
            counter.increment(1);
        }
    }
}
