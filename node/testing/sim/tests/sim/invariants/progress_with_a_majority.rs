//! While a majority of the members works and can talk, every client keeps getting IDs of every kind.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use crate::history::History;
use crate::plan::Sickness;

/// How long a client may go without one kind of IDs. That includes a failover.
pub(crate) const fn longest_pause(sickness: Sickness) -> Duration {
    Duration::from_secs(if matches!(sickness, Sickness::Minority) { 8 } else { 20 })
}

/// Checks that no client has waited too long for IDs. `sick` is the time from the start of the faults until now.
pub(crate) fn check(
    history: &History,
    expected: &BTreeSet<(String, &'static str)>,
    sick: Range<Duration>,
    longest: Duration,
) {
    for (host, what) in expected {
        if sick.end > history.served(host, what).unwrap_or_default().max(sick.start) + longest {
            history.violate("progress_with_a_majority", format!("{host} has got no {what} for {longest:?}"));
        }
    }
}
