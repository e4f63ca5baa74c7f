//! Exports the findings as metrics. A task of its own asks the allocators, so that a scrape never waits for them.

use std::sync::Arc;
use std::time::Duration;

use stint_service::diagnosis::InspectCluster;
use stint_telemetry::metrics::FindingMetrics;
use tokio::time::{MissedTickBehavior, interval};

use super::Diagnosis;

const REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// Keeps the metrics up to date; never returns.
pub async fn export_findings(cluster: Arc<InspectCluster>, mut metrics: FindingMetrics) {
    let mut ticks = interval(REFRESH_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let diagnosis = Diagnosis::from(&cluster.observe().await);
        metrics.set(diagnosis.findings.iter().map(|advice| (advice.kind, advice.section)));
    }
}
