//! Tells whether a schedule was missed because of the load tester, so that the servers aren't blamed for it.

use std::time::Duration;

use serde::Serialize;

use crate::numbers::{number, time, whole};

/// Above this share of the machine's CPU time, the load tester's tasks wait for each other, or for a server on the same
/// machine.
const BUSY_CPU: f64 = 0.4;

/// Response times vary, so requests already wait for a user when this share of the users is busy on average.
const BUSY_USERS: f64 = 0.8;

/// A mean response time that has grown by less than this factor hasn't risen. With more requests at once, batches are
/// larger, and take somewhat longer even without overload.
const SAME_RESPONSE_TIME: f64 = 1.5;

/// Timers that ring less late than this don't show a busy machine.
const PUNCTUAL: Duration = Duration::from_millis(5);

/// What kept the load tester from following its schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Limit {
    /// There were too few users for the servers' usual response time.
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
    /// The mean time from sending to the answer, of the target where it is longest.
    pub(crate) service: Duration,
    /// The lowest such mean at the earlier rates, if there were any.
    pub(crate) baseline: Option<Duration>,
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
        let Self { users, targets, rate, .. } = *self;
        if let Some(response_time) = self.time_that_exhausts_users()
            && self.cpu < BUSY_CPU
        {
            let advice = format!(
                "the users were the limit: even without overload, an answer takes {}, so {users} users can't keep up with \
                 {} a second. Raise --users to {:.0}",
                time(response_time),
                number(rate.into()),
                (2.0 * self.in_flight(response_time)).ceil() * f64::from(targets)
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

    /// The servers' usual response time, if that alone keeps the users busy.
    ///
    /// The run's own mean isn't enough to tell, because an overloaded server also keeps all users busy. It counts only
    /// if it is about as low as at the lower rates. Otherwise, only the fastest answers are certain to have no overload.
    fn time_that_exhausts_users(&self) -> Option<Duration> {
        let users = f64::from(self.users / self.targets);
        let has_not_risen = self.baseline.is_some_and(|baseline| self.service <= baseline.mul_f64(SAME_RESPONSE_TIME));
        if has_not_risen && self.in_flight(self.service) > BUSY_USERS * users {
            Some(self.service)
        } else if self.in_flight(self.unloaded) > users {
            Some(self.unloaded)
        } else {
            None
        }
    }

    /// How many requests are in flight at each target with this response time, by Little's law.
    fn in_flight(&self, response_time: Duration) -> f64 {
        f64::from(self.rate) / f64::from(self.targets) * response_time.as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn a_response_time_that_has_not_risen_is_no_limit_of_the_servers() {
        let step =
            Evidence { users: 16, targets: 1, rate: 400, unloaded: ms(5), service: ms(50), ..Evidence::default() };
        assert_eq!(Evidence { baseline: Some(ms(48)), ..step }.explanation().0, Some(Limit::Users));
        assert_eq!(Evidence { baseline: Some(ms(10)), ..step }.explanation().0, None, "the servers are overloaded");
        assert_eq!(Evidence { baseline: Some(ms(48)), users: 200, ..step }.explanation().0, None, "users were free");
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
