//! Builds the configured rate limits. Nodes with a common Redis count together, except for redirects; other nodes count
//! alone.

use std::sync::Arc;

use stint_api::http::limits::LimitedClients;
use stint_config::{Config, RateLimit};
use stint_model::access::ports::rate_limiter::RateLimiter;
use stint_model::access::rate::{Policy, Rate};
use stint_redis::cache::redis::prefix_of;
use stint_redis::limits::{LocalLimiter, SharedLimiter};
use stint_redis::server::RedisServer;
use stint_service::access::limits::{Limit, RateLimits};
use stint_telemetry::metrics::{LimitMetrics, Registry};

use super::Runtime;

/// The rate limits of this node. `shared` is the Redis that all nodes of the deployment use.
pub(super) fn rate_limits(
    config: &Config,
    shared: Option<(&RedisServer, &str)>,
    registry: &Registry,
    runtime: &Runtime,
) -> LimitedClients {
    let limits = Policy::ALL.into_iter().filter_map(|policy| {
        let rate = rate(configured(config, policy)?);
        let local = Arc::new(LocalLimiter::new(rate, Arc::clone(&runtime.clock)));
        let limiter: Arc<dyn RateLimiter> = match shared {
            // Redirects from memory take microseconds. Asking Redis first would make them a hundred times slower.
            Some((server, deployment)) if policy != Policy::Follow => {
                Arc::new(SharedLimiter::new(server.clone(), &prefix_of(deployment), policy, rate, local))
            }
            _ => local,
        };
        Some(Limit { policy, rate, limiter })
    });
    let limits = RateLimits::new(limits.collect(), Arc::clone(&runtime.clock));
    let trusted_proxies = config.http.trusted_proxies.iter().map(|network| network.get()).collect();
    LimitedClients::new(limits, trusted_proxies, LimitMetrics::new(registry))
}

const fn configured(config: &Config, policy: Policy) -> Option<RateLimit> {
    let limits = &config.http.limits;
    match policy {
        Policy::Create => limits.create,
        Policy::Anonymous => limits.anonymous,
        Policy::Guess => limits.guess,
        Policy::Follow => limits.follow,
    }
}

const fn rate(limit: RateLimit) -> Rate {
    Rate { count: limit.count(), period: limit.period() }
}
