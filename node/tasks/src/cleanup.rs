//! Runs the tasks that delete expired data.

use std::time::Duration;

use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use tokio::time::sleep;

use stint_telemetry::failing::TaskMonitor;

/// The pause between two batches of deletions, so that other writers can use the database.
const BETWEEN_BATCHES: Duration = Duration::from_millis(50);
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Deletes some kind of data, in batches.
pub trait Cleanup: Send {
    /// The pause between two runs.
    const EVERY: Duration = Duration::from_hours(1);

    /// Deletes a batch of what had expired at `now`, and returns whether there may be more. `now` stays the same for a
    /// whole run, so that the run ends even if something expires all the time.
    fn delete_some(&mut self, now: UnixMs) -> impl Future<Output = Result<bool, StoreError>> + Send;
}

/// Runs a cleanup regularly; never returns. The first run is at once, for nodes that restart often.
pub async fn keep_clean<C: Cleanup>(mut cleanup: C, clock: RetentionClock, mut monitor: TaskMonitor) {
    loop {
        let now = agreed_time(&clock).await;
        loop {
            let outcome = cleanup.delete_some(now).await;
            monitor.note_and_log(&outcome);
            match outcome {
                Ok(false) => break,
                Ok(true) => sleep(BETWEEN_BATCHES).await,
                Err(_) => sleep(RETRY_AFTER).await,
            }
        }
        sleep(C::EVERY).await;
    }
}

/// Waits until the database's time is known. Returns that time or the node's, whichever is earlier.
pub async fn agreed_time(clock: &RetentionClock) -> UnixMs {
    loop {
        match clock.agreed() {
            Some(now) => return now,
            None => sleep(Duration::from_millis(250)).await,
        }
    }
}
