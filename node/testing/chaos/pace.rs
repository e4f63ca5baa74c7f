//! Waits for a fixed time, or until a condition holds, with a deadline. No other file of this program waits.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// How often a condition is checked.
const LOOKED_EVERY: Duration = Duration::from_millis(50);

/// Waits for a fixed time: for the length of a fault, or between the rounds of a loop.
pub(crate) async fn wait(duration: Duration) {
    sleep(duration).await;
}

/// Waits until a condition holds. Returns how long that took.
pub(crate) async fn until(
    what: &str,
    within: Duration,
    mut holds: impl AsyncFnMut() -> bool,
) -> anyhow::Result<Duration> {
    let began = Instant::now();
    while !holds().await {
        anyhow::ensure!(began.elapsed() < within, "timed out after {} s, waiting for: {what}", within.as_secs());
        sleep(LOOKED_EVERY).await;
    }
    Ok(began.elapsed())
}
