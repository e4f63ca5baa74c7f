//! Watches one server: checks it about twice a second, and immediately after a failure was reported.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::pooler;
use super::probe::Probe;
use super::tracker::Tracker;

/// The pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long health checks reuse a connection. Reconnecting shows whether the host name now resolves to another server.
const CONNECTION_AGE: Duration = Duration::from_secs(15);
/// How long health checks reuse a connection while there is no primary.
const CONNECTION_AGE_IN_SEARCH: Duration = Duration::from_millis(900);
/// How often to check whether DNS lookups of the server's host have become slow.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);

/// Checks one server until `stop` is cancelled.
pub(super) async fn watch(tracker: Arc<Tracker>, index: usize, stop: CancellationToken) {
    let server = &tracker.servers[index];
    let mut probe = Probe::new(server);
    let mut was_short = false;
    let watching = async {
        loop {
            if server.may_be_primary {
                probe.renew(if tracker.primary().is_some() { CONNECTION_AGE } else { CONNECTION_AGE_IN_SEARCH }).await;
            } else if tracker.state().seen[index].exclusion.is_some() {
                // After a switchover, the old connection leads to the promoted server, but the name may lead to a replica.
                probe.renew(CONNECTION_AGE).await;
            }
            let check = probe.check().await;
            if let Some(budget) = check.as_ref().ok().and_then(|check| Some(check.allowance?.budget(tracker.pool_size)))
            {
                if budget.is_short() && !was_short && !pooler::detect(server).await {
                    tracing::warn!(server = %server.name, "{budget}: raise max_connections, or lower database.pool_size");
                }
                was_short = budget.is_short();
            }
            tracker.record(index, check);
            tokio::select! {
                () = sleep(CHECK_INTERVAL) => {}
                () = server.wake.notified() => probe.disconnect(),
            }
        }
    };
    let looking_up = async {
        loop {
            sleep(LOOKUP_INTERVAL).await;
            server.look_up().await;
        }
    };
    tokio::select! {
        () = watching => {}
        () = looking_up => {}
        () = stop.cancelled() => {}
    }
}
