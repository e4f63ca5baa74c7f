//! Tells whether a schedule was missed because of the load tester, so that the servers aren't blamed for it.

use std::time::Duration;

use serde::Serialize;

use crate::numbers::{number, time, whole};

/// Above this share of the machine's CPU time, the load tester's tasks wait for each other, or for a server on the same
/// machine.
const BUSY_CPU: f64 = 0.4;

/// Timers that ring less late than this don't show a busy machine.
const PUNCTUAL: Duration = Duration::from_millis(5);

/// What kept the load tester from following its schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Limit {
    /// There were too few users, even for the fastest answers.
    Users,
    /// The load tester had too little CPU time.
    LoadMachine,
}

/// What is known about a run that was too slow.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Evidence {
    pub(crate) users: u32,
    pub(crate) targets: u32,
    pub(crate) rate: u32,
    /// The response time without load, of the target where it is longest.
    pub(crate) unloaded: Duration,
    pub(crate) p99: Duration,
    /// The share of the requests that were due while no user was free.
    pub(crate) overdue: f64,
    /// The 99th percentile of how late the load tester's timers rang.
    pub(crate) timers_late: Duration,
    /// The load tester's share of the CPU time that its machine has.
    pub(crate) cpu: f64,
}

impl Evidence {
    /// The limit, if it was the load tester's, and advice.
    pub(crate) fn explanation(&self) -> (Option<Limit>, Option<String>) {
        let Self { users, targets, rate, unloaded, .. } = *self;
        // By Little's law, this many requests are in flight at each target.
        let in_flight = f64::from(rate) / f64::from(targets) * unloaded.as_secs_f64();
        if in_flight > f64::from(users / targets) && self.cpu < BUSY_CPU {
            let advice = format!(
                "the users were the limit: even the fastest answers took {}, so {users} users can't send {} a second. \
                 Raise --users to {:.0}",
                time(unloaded),
                number(rate.into()),
                (2.0 * in_flight).ceil() * f64::from(targets)
            );
            return (Some(Limit::Users), Some(advice));
        }
        let sign = if self.cpu >= BUSY_CPU {
            format!("the load test used {} % of its CPU time", whole(self.cpu * 100.0))
        } else if self.timers_late > PUNCTUAL.max(self.p99 / 2) {
            format!("its timers rang up to {} late", time(self.timers_late))
        } else {
            let advice = format!(
                "most requests were due while all users of their target were waiting for answers. If the servers have \
                 CPU time to spare, try more --users than {users}"
            );
            return (None, (self.overdue > 0.5).then_some(advice));
        };
        let advice = format!("the load machine is too busy: {sign}. Run the load test on a machine with idle cores");
        (Some(Limit::LoadMachine), Some(advice))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn the_load_tester_is_blamed_only_if_it_explains_the_result() {
        let slow_server =
            Evidence { users: 16, targets: 2, rate: 500, unloaded: ms(5), p99: ms(900), ..Evidence::default() };
        assert_eq!(Evidence { timers_late: ms(30), cpu: 0.3, ..slow_server }.explanation(), (None, None));
        let (limit, advice) = Evidence { overdue: 0.9, ..slow_server }.explanation();
        assert!(limit.is_none() && advice.unwrap().contains("If the servers have CPU time to spare"));

        let (limit, advice) = Evidence { unloaded: ms(40), ..slow_server }.explanation();
        assert!(limit == Some(Limit::Users) && advice.unwrap().ends_with("Raise --users to 40"));
        for busy in [Evidence { timers_late: ms(800), ..slow_server }, Evidence { cpu: 0.9, ..slow_server }] {
            assert_eq!(busy.explanation().0, Some(Limit::LoadMachine));
        }
    }
}
