//! Generates `docs/reference/metrics.md` from the declared metrics: type, unit, labels and meaning.

use std::fmt::Write as _;
use std::time::Duration;

use stint_idgen::Lane;
use stint_idgen::allocator::NamespaceName;
use stint_model::health::certificate::{ServedCertificate, TlsPort};
use stint_model::values::timestamp::UnixMs;

use super::{
    AbandonedRequests, AdminMetrics, CacheMetrics, ClickMetrics, DatabaseMetrics, FallbackMetrics, FindingMetrics,
    HttpMetrics, IdMetrics, KeyFailures, KeyMetrics, LimitMetrics, LinkMetrics, Method, Registry, RegistryError,
    RespMetrics, SignInMetrics, SnowflakeMetrics, condition_metrics, mark_embedded, member_metrics, pool_metrics,
    round_trip_metrics,
};

const HEAD: &str = "# Metrics

For operators. Each process has its metrics at `/metrics` on the admin port, in the Prometheus text format. Which ones
it has depends on its role. Counters start at 0 with each process. Labels never contain codes, URLs or the addresses
of clients.

The [dashboards](../../dashboards/README.md) show the important metrics, and the [runbook](../runbook.md) explains the
alerts.

This page is generated from the code with `make docs`.

| metric | type | unit | labels | meaning |
|---|---|---|---|---|
";

/// Generates the page.
///
/// # Errors
/// [`RegistryError`] if no registry can be created.
pub fn document() -> Result<String, RegistryError> {
    let registry = Registry::new()?;
    register_all(&registry);
    let declared = registry.declared.lock().clone();
    let mut page = HEAD.to_owned();
    for (name, metric) in declared {
        let labels: Vec<_> = metric.labels.iter().map(|label| format!("`{label}`")).collect();
        let (kind, unit, labels, help) = (metric.kind, unit(name), labels.join(", "), metric.help);
        let _ = writeln!(page, "| `{name}` | {kind} | {unit} | {labels} | {help} |");
    }
    Ok(page)
}

/// By Prometheus's convention, a metric's name ends with its unit.
fn unit(name: &str) -> &'static str {
    ["seconds", "bytes"].into_iter().find(|unit| name.trim_end_matches("_total").ends_with(unit)).unwrap_or_default()
}

/// Registers the metrics of all roles. Metrics whose labels are only known at run time get one example.
fn register_all(registry: &Registry) {
    let links = NamespaceName::links();
    let http = HttpMetrics::new(registry);
    http.count("/{code}", Method("GET"), 302);
    http.time("/{code}", Duration::ZERO);
    let admin = AdminMetrics::new(registry);
    AbandonedRequests::new(registry);
    KeyFailures::ended(registry);
    KeyFailures::of_strangers(registry);
    admin.set_component("database", true);
    admin.set_works("redirects", 1.0);
    admin.set_write_blocker(None);
    admin.set_synchronous(true);
    FindingMetrics::new(registry).set([("redis-down", "stintredisdown")]);
    registry.set_host(b"");
    mark_embedded(registry);
    let _ = SignInMetrics::new(registry);
    let _ = (LinkMetrics::new(registry), LimitMetrics::new(registry), ClickMetrics::new(registry));
    let _ = (CacheMetrics::new(registry), SnowflakeMetrics::new(registry), RespMetrics::new(registry));
    KeyMetrics::new(registry).count_issued(&links, NamespaceName::links, "admin", 0);
    let ids = IdMetrics::new(registry, "raft");
    ids.set_headroom(&links, Duration::ZERO, false);
    ids.set_lane_used(Lane::Raft, 0);
    FallbackMetrics::new(registry).count_switch("raft", "redis");
    condition_metrics(registry);
    let pools = pool_metrics(registry);
    pools.workers.set(NamespaceName::snowflake(), 0.0);
    pools.blocked.set(NamespaceName::snowflake(), 0.0);
    let raft = member_metrics(registry);
    raft.lag.set(1, 0.0);
    raft.silence.set(1, 0.0);
    round_trip_metrics(registry).set(1, 0.0);
    raft.namespace_used.set(links, 0.0);
    registry.set_certificate(ServedCertificate {
        port: TlsPort::Cluster,
        valid_from: UnixMs::MAX,
        valid_until: UnixMs::MAX,
        issuer_ends_first: false,
        excludes_servers: false,
        expires_at: UnixMs::MAX,
        lifetime: Duration::ZERO,
        checked_at: UnixMs::MAX,
        refusal: None,
        authorities: None,
    });
    let _ = registry.failed_handshakes(TlsPort::Https);
    let database = DatabaseMetrics::new(registry);
    database.set_replica("1", "db:5432", None, false);
    database.set_connections("primary", 0, 0);
}
