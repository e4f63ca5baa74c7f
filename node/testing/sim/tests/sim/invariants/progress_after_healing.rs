//! After the nemesis has stopped and all faults are fixed, every client gets answers again within [`WITHIN`], plus the
//! time that the plan adds.

use std::collections::BTreeSet;
use std::time::Duration;

pub(crate) const NAME: &str = "progress_after_healing";

/// Enough time for elections, new connections, the longest pause between retries, and the 10 s leases of killed
/// processes.
pub(crate) const WITHIN: Duration = Duration::from_secs(40);

/// The clients that are still waiting.
#[derive(Debug)]
pub(crate) struct Progress {
    waiting: BTreeSet<(String, &'static str)>,
    healed_at: Duration,
    within: Duration,
}

impl Progress {
    /// Begins when all faults are fixed. Each client in `waiting` must receive what it requests within this time.
    pub(crate) fn expect(healed_at: Duration, within: Duration, waiting: BTreeSet<(String, &'static str)>) -> Self {
        Self { waiting, healed_at, within }
    }

    /// Records when each client last received an answer. Returns `true` once all have.
    pub(crate) fn note(&mut self, served: impl Fn(&str, &'static str) -> Option<Duration>) -> bool {
        self.waiting.retain(|(host, what)| served(host, what).is_none_or(|at| at <= self.healed_at));
        self.waiting.is_empty()
    }

    /// A description of the clients that have waited too long.
    pub(crate) fn overdue(&self, now: Duration) -> Option<String> {
        let Self { waiting, healed_at, within } = self;
        (now > *healed_at + *within).then(|| format!("{waiting:?} were not served within {within:?}"))
    }
}
