//! The database servers: the primary, the lag of replicas, and connections.

use std::time::Duration;

use metrics::{Counter, Gauge};

use super::{Family, Registry};
use crate::failing::TaskMonitor;

/// Metrics of the database's servers. Replicas are labelled with their number, from `"1"`, and their address.
#[derive(Debug)]
pub struct DatabaseMetrics {
    pub replica_reads: TaskMonitor,
    registry: Registry,
    timeline: Gauge,
    changes: Counter,
    replicas: Family<String, Replica>,
    pools: Family<String, Pool>,
}

#[derive(Clone, Debug)]
struct Replica {
    lag: Gauge,
    in_rotation: Gauge,
}

#[derive(Clone, Debug)]
struct Pool {
    idle: Gauge,
    used: Gauge,
}

impl DatabaseMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_gauge(
            "stint_db_primary_timeline",
            "Timeline of the current primary. Each promotion of a replica raises it. 0 if there is no primary.",
        );
        registry.describe_counter(
            "stint_db_primary_changes_total",
            "How often another server or timeline became the primary since the node started.",
        );
        registry.describe_gauge(
            "stint_db_replica_lag_seconds",
            "How far the replica is behind the primary, measured by this node. If the replica is unreachable, the last \
             known value. NaN if the server is now the primary.",
        );
        registry.describe_gauge(
            "stint_db_replica_in_rotation",
            "1 while the node reads from the replica. 0 if the replica is unreachable, too far behind, or belongs to \
             another database. NaN if the server is now the primary.",
        );
        registry.describe_gauge(
            "stint_db_pool_connections",
            "Open connections, by pool (`primary`, or the number of a replica) and state (`idle`, `used`).",
        );
        Self {
            replica_reads: registry.failures.monitor("read from a replica"),
            timeline: registry.gauge("stint_db_primary_timeline", &[]),
            changes: registry.counter("stint_db_primary_changes_total", &[]),
            replicas: Family::default(),
            pools: Family::default(),
            registry: registry.clone(),
        }
    }

    /// `stint_db_primary_timeline`: the primary's Postgres timeline, which each failover raises. 0 without a primary.
    pub fn set_timeline(&self, timeline: Option<u32>) {
        self.timeline.set(timeline.map_or(0.0, f64::from));
    }

    /// `stint_db_primary_changes_total`: counts a switch to another primary, as after a failover.
    pub fn count_change(&self) {
        self.changes.increment(1);
    }

    /// Sets a replica's lag, if known (`stint_db_replica_lag_seconds`), and whether the node reads from the replica
    /// (`stint_db_replica_in_rotation`).
    pub fn set_replica(&self, replica: &str, server: &str, lag: Option<Duration>, in_rotation: bool) {
        let labels = [("replica", replica), ("server", server)];
        let handles = self.replicas.get(replica.to_owned(), |_| Replica {
            lag: self.registry.gauge("stint_db_replica_lag_seconds", &labels),
            in_rotation: self.registry.gauge("stint_db_replica_in_rotation", &labels),
        });
        if let Some(lag) = lag {
            handles.lag.set(lag.as_secs_f64());
        }
        handles.in_rotation.set(f64::from(u8::from(in_rotation)));
    }

    /// Clears the metrics of a server that is now the primary, because it has no lag.
    pub fn forget_replica(&self, replica: &str) {
        if let Some(handles) = self.replicas.find(&replica.to_owned()) {
            handles.lag.set(f64::NAN);
            handles.in_rotation.set(f64::NAN);
        }
    }

    /// `stint_db_pool_connections{pool,state}`: the idle and used connections of a pool.
    pub fn set_connections(&self, pool: &str, open: u32, idle: usize) {
        let handles = self.pools.get(pool.to_owned(), |pool| {
            let gauge = |state| self.registry.gauge("stint_db_pool_connections", &[("pool", pool), ("state", state)]);
            Pool { idle: gauge("idle"), used: gauge("used") }
        });
        let idle = u32::try_from(idle).unwrap_or(u32::MAX).min(open);
        handles.idle.set(f64::from(idle));
        handles.used.set(f64::from(open - idle));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_numbered_and_an_unknown_lag_keeps_the_last_value() {
        let registry = Registry::new().unwrap();
        let metrics = DatabaseMetrics::new(&registry);
        metrics.set_replica("1", "db", Some(Duration::from_millis(1_500)), true);
        metrics.set_replica("1", "db", None, false);
        metrics.set_replica("2", "db", Some(Duration::ZERO), true);
        metrics.forget_replica("2");
        metrics.forget_replica("3");
        metrics.set_connections("primary", 5, 2);
        metrics.set_timeline(Some(3));
        let text = registry.render();
        for line in [
            "stint_db_replica_lag_seconds{replica=\"1\",server=\"db\"} 1.5",
            "stint_db_replica_in_rotation{replica=\"1\",server=\"db\"} 0",
            "stint_db_replica_lag_seconds{replica=\"2\",server=\"db\"} NaN",
            "stint_db_replica_in_rotation{replica=\"2\",server=\"db\"} NaN",
            "stint_db_pool_connections{pool=\"primary\",state=\"used\"} 3",
            "stint_db_primary_timeline 3",
            "stint_db_primary_changes_total 0",
        ] {
            assert!(text.contains(line), "{line} is missing from {text}");
        }
        assert!(!text.contains("replica=\"3\""), "{text}");
    }
}
