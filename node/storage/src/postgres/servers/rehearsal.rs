//! Looks at the servers once, as a node does when it starts, but writes nothing. `stint doctor` uses this.

use std::sync::Arc;

use futures_util::future::join_all;
use stint_model::health::warning::Warning;

use super::probe::Probe;
use super::startup_check::startup_check;
use super::tracker::Tracker;
use super::{Deployment, ProbeError, ServerOptions, Servers, primary};

impl Servers {
    /// Checks the servers as a starting node would, and returns them with the warnings. `newest` is the highest
    /// timeline that the nodes have used, or 0. The primary's timeline isn't recorded, so callers must only read.
    ///
    /// # Errors
    /// If a server rejects this node, or a URL can't be used.
    pub async fn rehearse(
        options: &ServerOptions,
        code_key: String,
        newest: u32,
    ) -> Result<(Self, Vec<Warning>), ProbeError> {
        let servers = options.servers()?;
        let warnings = startup_check(&servers).await?.warnings;
        let tracker = Tracker::new(servers, options.pool_size, options.max_replica_lag, None);
        tracker.learn(newest);
        check_all(&tracker).await;
        primary::rehearse(&tracker, Deployment { code_key: Some(code_key), ..Deployment::default() }).await;
        // Now the replicas can be compared with the primary.
        check_all(&tracker).await;
        Ok((Self::watched(Arc::new(tracker)), warnings.into_iter().collect()))
    }
}

async fn check_all(tracker: &Tracker) {
    let has_failed = |index: usize| matches!(tracker.state().seen[index].check, Some(Err(_)));
    let servers = tracker.servers.iter().enumerate().filter(|(index, _)| !has_failed(*index));
    let checks = servers.map(async |(index, server)| (index, Probe::new(server).check_once().await));
    for (index, mut check) in join_all(checks).await {
        // `stint doctor` isn't a node, so it must not count as an additional one in the connection budget.
        if let Some(allowance) = check.as_mut().ok().and_then(|check| check.allowance.as_mut()) {
            allowance.other_nodes = allowance.other_nodes.saturating_sub(1);
        }
        tracker.record(index, check);
    }
}
