//! While most clocks are nearly right, the allocators' time is never far ahead of the simulation's.

use std::time::Duration;

use crate::clock::BEGIN_UNIX_MS;
use crate::history::{History, Observation};

/// How far the allocators' time may be ahead: more than the small jumps and the drift that the simulation gives clocks.
const TOLERANCE: Duration = Duration::from_secs(5);

pub(crate) fn check(history: &History, now: Duration, member: &Observation) {
    let ahead = Duration::from_millis(member.clock_ms.saturating_sub_signed(BEGIN_UNIX_MS)).saturating_sub(now);
    if ahead > TOLERANCE {
        history.violate("time_follows_majority", format!("the time of member {} is {ahead:?} ahead", member.node_id));
    }
}
