//! Rate limits.

use metrics::Counter;

use super::Registry;

/// Metrics of rate limits. All handles are registered at the start.
#[derive(Clone, Debug)]
pub struct LimitMetrics {
    /// `stint_rate_limited_total{policy="create"}`: attempts to create links with an API key.
    pub create: Counter,
    /// `stint_rate_limited_total{policy="anonymous"}`: attempts to create links without an API key.
    pub anonymous: Counter,
    /// `stint_rate_limited_total{policy="guess"}`: requests of an address that guessed too many links or API keys.
    pub guess: Counter,
    /// `stint_rate_limited_total{policy="follow"}`: redirects that the rate limit refused.
    pub follow: Counter,
}

impl LimitMetrics {
    pub fn new(registry: &Registry) -> Self {
        let name = "stint_rate_limited_total";
        let help = "Requests, and rows of bulk requests, that were refused because of a rate limit.";
        registry.describe_counter(name, help);
        let refused = |policy| registry.counter(name, &[("policy", policy)]);
        Self {
            create: refused("create"),
            anonymous: refused("anonymous"),
            guess: refused("guess"),
            follow: refused("follow"),
        }
    }
}
