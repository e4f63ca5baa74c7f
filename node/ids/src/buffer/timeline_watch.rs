//! Discards reserved IDs after a database failover, which shows as a new Postgres timeline.
//!
//! A block is safe to use because the primary has recorded it. A promoted replica may lack that record, and could give
//! the same IDs to another node. So blocks from before the promotion are not used after it.

use tokio::sync::watch;

/// Reports a database failover, which shows as a new Postgres timeline.
#[derive(Debug)]
pub(crate) struct TimelineWatch {
    timelines: Option<watch::Receiver<Option<u32>>>,
    current: Option<u32>,
}

impl TimelineWatch {
    /// A watch that never fires, for sources whose blocks stay unique after a database failover.
    pub(crate) const fn disabled() -> Self {
        Self { timelines: None, current: None }
    }

    /// Follows the primary's timeline. `None` means that there is no primary at the moment, and is ignored.
    pub(crate) fn new(mut timelines: watch::Receiver<Option<u32>>) -> Self {
        let current = *timelines.borrow_and_update();
        Self { timelines: Some(timelines), current }
    }

    /// Resolves with the new timeline when it has changed. Reports each change once. Cancel safe.
    pub(super) async fn changed(&mut self) -> u32 {
        if let Some(timelines) = &mut self.timelines {
            loop {
                let now = *timelines.borrow_and_update();
                if let Some(timeline) = now
                    && now != self.current
                {
                    self.current = now;
                    return timeline;
                }
                if timelines.changed().await.is_err() {
                    break;
                }
            }
        }
        std::future::pending().await
    }
}
