//! Tests a group with a commit, so that a status says `healthy` only if every member has just written to its disk.

use std::time::Duration;

use stint_idgen::allocator::Command;
use tokio::time::{Instant, sleep, timeout_at};

use crate::ports::coordination::{Allocator, ClusterStatus, Condition, CoordinationError, Listed, MemberStatus};
use crate::ports::error_chain::Chain;

/// A no-op command: it raises the stored Postgres timeline to at least 0.
pub(crate) const NO_CHANGE: Command = Command::RaiseTimeline { timeline: 0 };

/// How long the commit may take, on all members.
const WRITTEN_WITHIN: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Commits a no-op to reveal hung disks, and returns the group's status. See [`Allocator::tested_status`].
pub(crate) async fn tested_status(
    group: &dyn Allocator,
    listed: &Listed,
) -> Result<(ClusterStatus, Condition), CoordinationError> {
    let (before, condition) = group.status_with(listed).await?;
    if before.leader.is_none() {
        return Ok((before, condition));
    }
    let deadline = Instant::now() + WRITTEN_WITHIN;
    let commit_error = match timeout_at(deadline, group.submit(NO_CHANGE)).await {
        Ok(committed) => committed.err().map(|error| Chain(&error).to_string()),
        Err(_) => Some(format!("a commit takes longer than {} s", WRITTEN_WITHIN.as_secs())),
    };
    // Finds members whose log index didn't move during the probe. A member without an index is already reported as
    // down, and a member that is catching up is reported for its lag.
    let has_written_nothing = |member: &MemberStatus| {
        let earlier = before.members.iter().find(|earlier| earlier.node_id == member.node_id);
        member.matched_index.is_some() && earlier.is_some_and(|earlier| earlier.matched_index == member.matched_index)
    };
    let (mut status, mut now) = group.status_with(&Listed::Nothing).await?;
    while status.members.iter().any(has_written_nothing) && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        (status, now) = group.status_with(&Listed::Nothing).await?;
    }
    let has_leader = status.leader.is_some();
    for member in status.members.iter_mut().filter(|member| has_leader && has_written_nothing(member)) {
        now.stuck.insert(member.node_id);
        member.matched_index = None;
    }
    status.namespaces = before.namespaces;
    status.activity.granted = before.activity.granted;
    status.activity.holders = before.activity.holders;
    let mut tested = now;
    tested.paused = condition.paused;
    tested.retired = condition.retired;
    tested.shapes = condition.shapes;
    tested.compact = condition.compact;
    tested.commit_error = if has_leader { commit_error } else { None };
    Ok((status, tested))
}
