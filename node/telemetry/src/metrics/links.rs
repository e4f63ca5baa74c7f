//! Links: created and followed.

use metrics::{Counter, Gauge, Histogram};

use super::Registry;

/// Metrics of creating and following links. All handles are registered at the start: following is the hot path.
#[derive(Clone, Debug)]
pub struct LinkMetrics {
    /// `stint_redirects_total{tier="l1", outcome="found"}`: redirects served from the node's memory.
    pub found_in_l1: Counter,
    /// `stint_redirects_total{tier="l2", outcome="found"}`: redirects served from Redis.
    pub found_in_l2: Counter,
    /// `stint_redirects_total{tier="replica", outcome="found"}`: redirects served from a database replica.
    pub found_on_replica: Counter,
    /// `stint_redirects_total{tier="primary", outcome="found"}`: redirects served from the primary database.
    pub found_on_primary: Counter,
    /// `stint_redirects_total{tier="store", outcome="found"}`: redirects served from the embedded database.
    pub found_in_store: Counter,
    /// `stint_redirects_total{tier="", outcome="missing"}`: requests for a link that doesn't exist.
    pub missing: Counter,
    /// `stint_redirects_total{tier="", outcome="gone"}`: deleted, disabled, expired, not active yet or used up.
    pub gone: Counter,
    /// `stint_redirects_total{tier="", outcome="blocked"}`: the target's domain is blocked.
    pub blocked: Counter,
    /// `stint_redirects_total{tier="", outcome="locked"}`: the password is missing or wrong.
    pub locked: Counter,
    /// `stint_redirects_total{tier="", outcome="failed"}`: redirects that failed with a server error.
    pub failed: Counter,
    /// `stint_links_created_total{outcome="created"}`: requests that created a new link.
    pub created: Counter,
    /// `stint_links_created_total{outcome="reused"}`: requests that got an existing link instead of a new one.
    pub reused: Counter,
    /// `stint_links_created_total{outcome="refused"}`: requests for a new link that failed with a client error.
    pub refused: Counter,
    /// `stint_links_created_total{outcome="failed"}`: requests for a new link that failed with a server error.
    pub create_failed: Counter,
    /// `stint_write_batch_links`: how many new links each transaction writes.
    pub batch_size: Histogram,
    /// `stint_link_reports_total`: visitors' reports of abusive links.
    pub reports: Counter,
    /// `stint_domain_lists_broken`: how many blocklist or allowlist files can't be used at the moment.
    pub broken_lists: Gauge,
}

impl LinkMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter(
            "stint_redirects_total",
            "Requests to follow a link, by outcome and by the tier that had the link.",
        );
        registry.describe_counter("stint_links_created_total", "Requests to create a link, by outcome.");
        registry.describe_histogram("stint_write_batch_links", "Links written in one transaction.");
        registry.describe_counter("stint_link_reports_total", "Reports of abusive links by visitors.");
        let broken = "Files with domains that can't be used, so that the node keeps what it read before.";
        let redirects =
            |tier, outcome| registry.counter("stint_redirects_total", &[("tier", tier), ("outcome", outcome)]);
        let created = |outcome| registry.counter("stint_links_created_total", &[("outcome", outcome)]);
        Self {
            found_in_l1: redirects("l1", "found"),
            found_in_l2: redirects("l2", "found"),
            found_on_replica: redirects("replica", "found"),
            found_on_primary: redirects("primary", "found"),
            found_in_store: redirects("store", "found"),
            missing: redirects("", "missing"),
            gone: redirects("", "gone"),
            blocked: redirects("", "blocked"),
            locked: redirects("", "locked"),
            failed: redirects("", "failed"),
            created: created("created"),
            reused: created("reused"),
            refused: created("refused"),
            create_failed: created("failed"),
            batch_size: registry.histogram("stint_write_batch_links", &[]),
            reports: registry.counter("stint_link_reports_total", &[]),
            broken_lists: registry.plain_gauge("stint_domain_lists_broken", broken),
        }
    }
}
