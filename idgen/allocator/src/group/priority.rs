//! Hands the leadership over to a voter with a higher `cluster.leader_priority`. Elections ignore priorities.
//!
//! Guarantees: only a voter that has been well for a whole wait within this leader's term gets the lead, and the wait
//! grows each time it loses the lead again. Without priorities, nothing is handed over.

mod backoff;

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::sleep;

use self::backoff::TransferBackoff;
use super::Group;
use super::event_log::SLOW_WRITE;
use crate::ports::error_chain::Chain;
use crate::rpc::Hello;
use crate::types::NodeId;

/// How long a voter with a higher priority must be well before it gets the lead, unless it has lost the lead twice.
pub const LEADER_PRIORITY_WAIT: Duration = Duration::from_secs(30);

/// The time between two looks at the voters. A voter is caught up if it has all entries of the previous look.
const LOOK_EVERY: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub(super) struct Priority {
    own: u32,
    wait: Duration,
}

impl Group {
    /// Sets this member's priority, which is 0 otherwise. While this member leads, a voter with a higher one gets the
    /// lead after it has been well for `wait`, which is [`LEADER_PRIORITY_WAIT`] outside of tests.
    pub fn use_leader_priority(&self, own: u32, wait: Duration) {
        self.priority.get_or_init(|| Priority { own, wait });
    }

    pub(crate) fn leader_priority(&self) -> u32 {
        self.priority.get().map_or(0, |priority| priority.own)
    }

    /// A member's priority when it last answered.
    pub(super) fn priority_of(&self, member: NodeId) -> u32 {
        if member == self.identity.node_id { self.leader_priority() } else { self.poller.leader_priority(member) }
    }

    /// How long this process has run as a member.
    pub(crate) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// Counts who loses the lead, and hands over whenever a preferred voter is due; never returns.
    pub(crate) async fn hand_over_by_priority(&self) {
        let mut backoff = TransferBackoff::default();
        let mut last_index = None;
        loop {
            sleep(self.scaled(LOOK_EVERY)).await;
            let shortest = self.priority.get().map_or(LEADER_PRIORITY_WAIT, |priority| priority.wait);
            let (leader, index) = {
                let metrics = self.raft.metrics();
                let metrics = metrics.borrow_watched();
                (metrics.current_leader, metrics.last_log_index)
            };
            let now = self.uptime();
            backoff.note_leader(now, leader, shortest);
            let well = self.preferred_voters(std::mem::replace(&mut last_index, index));
            backoff.note_well(now, self.leading(), &well.iter().map(|hello| hello.node_id).collect());
            // A restart can be too quick for the heartbeats to notice.
            let due = well
                .iter()
                .filter(|it| backoff.well_for(now, it.node_id).min(it.uptime) >= backoff.wait(it.node_id, shortest));
            if let Some(hello) = due.max_by_key(|hello| hello.leader_priority) {
                self.hand_over_to(hello, &mut backoff, shortest).await;
            }
        }
    }

    async fn hand_over_to(&self, hello: &Hello, backoff: &mut TransferBackoff, shortest: Duration) {
        let (to, priority) = (hello.node_id, hello.leader_priority);
        let waited_s = backoff.wait(to, shortest).as_secs();
        backoff.start_again();
        if let Err(error) = self.check_transfer(Some(to)).await {
            return tracing::info!(to, error = %Chain(&error), "a member with a higher priority can't take the lead yet");
        }
        tracing::info!(to, priority, waited_s, "handing over the leadership to a member with a higher priority");
        if let Err(error) = self.transfer_to(to).await {
            tracing::warn!(to, error = %Chain(&error), "a member with a higher priority has not taken the lead");
            backoff.note_loss(to);
        }
    }

    /// If this member leads: the voters with a higher priority that are well, and have the entry at `index`. There are
    /// none during an upgrade or a change of members.
    fn preferred_voters(&self, index: Option<u64>) -> Vec<Hello> {
        let runs_this_release = |hello: &Hello| hello.version == env!("CARGO_PKG_VERSION");
        let [voters] = &self.voter_sets()[..] else { return Vec::new() };
        if self.leading().is_none() || !self.poller.last_answers().iter().all(runs_this_release) {
            return Vec::new();
        }
        let mut preferred = self.poller.current();
        preferred.retain(|hello| {
            hello.leader_priority > self.leader_priority()
                && voters.contains(&hello.node_id)
                && self.has_entry(hello.node_id, index)
                && self.is_well(hello)
        });
        preferred
    }

    fn has_entry(&self, member: NodeId, index: Option<u64>) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.replication.as_ref().and_then(|all| all.get(&member)?.as_ref()).map(|id| id.index) >= index
    }

    /// Whether the member answers, reaches a majority, and has a disk that is fast, or about as slow as this member's.
    pub(super) fn is_well(&self, hello: &Hello) -> bool {
        let reached: BTreeSet<_> = hello.healthy_peers.iter().copied().chain([hello.node_id]).collect();
        self.hears(hello.node_id)
            && self.counts(hello.node_id)
            && hello.cannot_call.is_none()
            && self.can_elect(&reached)
            && hello.write_time <= SLOW_WRITE.max(2 * self.write_time())
    }
}
