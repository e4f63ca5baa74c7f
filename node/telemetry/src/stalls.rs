//! Notices when the process has stood still: it was stopped or swapped out, its virtual machine was paused, or it got no
//! CPU time. Requests then wait in the kernel's queues, where the metrics of requests can't see them.

use std::time::Duration;

use stint_ports::throttle::Throttle;
use tokio::time::{Instant, sleep};

use crate::episodes::milliseconds;
use crate::metrics::Registry;

const TICK: Duration = Duration::from_millis(250);
/// A timer that is later than this shows a stall.
const TOO_LATE: Duration = Duration::from_secs(1);

/// Logs and counts each stall when it has ended; never returns.
pub async fn watch(registry: Registry) {
    let (began, mut throttle) = (Instant::now(), Throttle::default());
    // One reading ends a tick and begins the next, so that no stall falls between them.
    let mut last = began;
    loop {
        sleep(TICK).await;
        let now = Instant::now();
        let stall =
            Some((now - std::mem::replace(&mut last, now)).saturating_sub(TICK)).filter(|late| *late > TOO_LATE);
        if let Some(stall) = stall {
            registry.count_stall(stall);
        }
        let stall_is_new = stall.is_some();
        if let Some((stall, skipped)) = throttle.pass(now - began, stall) {
            let stalled_ms = milliseconds(stall);
            let when = if stall_is_new { "" } else { " earlier in the last minute" };
            tracing::warn!(
                stalled_ms,
                skipped,
                "this process stood still{when}: it was paused, or lacked CPU time or memory"
            );
        }
    }
}
