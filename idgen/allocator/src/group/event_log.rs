//! Logs what an operator needs to tell the story of an incident: who leads, which members are silent, and whether this
//! member's disk is slow. Each gets at most five lines a minute. Nothing here decides anything.

mod disk;
mod leaders;
mod silence;

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep};

pub(super) use self::disk::SLOW_WRITE;
use self::disk::{DiskLog, DiskSample};
use self::leaders::{LeaderLog, Leadership};
pub(super) use self::silence::SilenceLog;
use super::Group;
use super::leader::CONTACT_TIMEOUT;

/// The time between two looks, and so the precision of the times in the log.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// After a start, other members have this long to start too, before their absence is logged.
const START_PATIENCE: Duration = Duration::from_secs(10);

impl Group {
    /// Logs changes of the leader and of the disk's speed; never returns.
    pub(super) async fn log_changes(&self) {
        let began = Instant::now();
        let mut leaders = LeaderLog::new(self.identity.node_id, self.scaled(CONTACT_TIMEOUT));
        let mut disk = DiskLog::default();
        loop {
            sleep(LOOK_EVERY).await;
            let now = began.elapsed();
            // A group of one elects itself at each start, which is no news.
            if self.raft.metrics().borrow_watched().membership_config.nodes().nth(1).is_some() {
                leaders.observe(now, self.leadership());
            }
            let (entries, waiting) = (self.disk.entries_written(), self.disk.waiting());
            disk.observe(now, DiskSample { entries, waiting, write_time: self.disk.write_time() });
        }
    }

    fn leadership(&self) -> Option<Leadership> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader.filter(|_| self.is_led(&metrics))?;
        Some(Leadership {
            leader,
            term: metrics.current_term,
            silence: self.since_contact(&metrics).unwrap_or_default(),
        })
    }
}
