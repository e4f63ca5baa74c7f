//! Limits that make a run fail when they are exceeded.

use std::time::Duration;

use serde::Serialize;

use crate::numbers::{number, time};

/// At most one in this many requests of a schedule may stay unsent, or fail at a rate that holds.
const ONE_IN: u64 = 100;

/// Limits that fail a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Thresholds {
    /// How many requests may fail.
    pub(crate) max_failed: u64,
    /// The highest 95th percentile of response times.
    pub(crate) p95: Option<Duration>,
    /// The highest 99th percentile of response times.
    pub(crate) p99: Option<Duration>,
    /// The fewest correct answers per second.
    pub(crate) min_rate: Option<f64>,
    /// Whether the run is one of several rates. Servers don't hold a rate at which they refuse many requests, whatever
    /// `max_failed` allows.
    pub(crate) finds_capacity: bool,
}

/// The results that are compared with the limits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Measured {
    pub(crate) requests: u64,
    /// Failed requests.
    pub(crate) failed: u64,
    /// Requests that were due and not sent. `None` without a schedule.
    pub(crate) unsent: Option<u64>,
    /// The 95th percentile of the response times.
    pub(crate) p95: Duration,
    /// The 99th percentile.
    pub(crate) p99: Duration,
    /// Correct answers per second.
    pub(crate) rate: f64,
    /// Only for one of several rates.
    pub(crate) second_half: Option<SecondHalf>,
}

/// The requests that were due in the second half of a run, and the answers that arrived in that time. Refusals count
/// as answers here, because they have a threshold of their own, and say nothing about speed.
///
/// Many users can hide an overload for a while: they keep sending on schedule, and their requests queue up in the
/// server. All are answered in the end, so none fails or stays unsent. Only the rate of the answers shows the limit. The
/// first half is left out, because no answer arrives before one response time has passed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SecondHalf {
    pub(crate) due: u64,
    pub(crate) answered: u64,
}

impl SecondHalf {
    fn compare(self) -> Threshold {
        let Self { due, answered } = self;
        let measured = format!("only {} % of the rate was answered in the second half", answered * 100 / due.max(1));
        // One answer is forgiven, because at a low rate, a single one just after the end would be more than 5 %.
        let met = (answered + 1) * 100 >= due * 95;
        Threshold {
            option: "--steady",
            limit: "at least 95 % of the rate answered in the second half".to_owned(),
            met,
            broken: format!("{measured}, but a rate holds only with 95 % (--steady)"),
            measured: if met { format!("{} of {} answered", number(answered), number(due)) } else { measured },
        }
    }
}

/// A limit, and how the run compares with it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Threshold {
    /// The option that sets the limit.
    pub(crate) option: &'static str,
    pub(crate) limit: String,
    pub(crate) measured: String,
    pub(crate) met: bool,
    /// The line among the failed checks, if the limit wasn't met.
    #[serde(skip)]
    pub(crate) broken: String,
}

impl Threshold {
    /// Whether the limit is about speed, so that a slow load tester can miss it too.
    pub(crate) fn is_about_speed(&self) -> bool {
        self.option != "--max-failed"
    }
}

impl Thresholds {
    /// Compares the run with each limit that was set.
    pub(crate) fn compare(&self, measured: &Measured) -> Vec<Threshold> {
        let Measured { requests, failed, rate, .. } = *measured;
        let mut all = vec![Threshold {
            option: "--max-failed",
            limit: format!("at most {} failed requests", number(self.max_failed)),
            measured: format!("{} requests failed", number(failed)),
            met: failed <= self.max_failed,
            broken: format!("{failed} requests failed, but only {} are allowed (--max-failed)", self.max_failed),
        }];
        for (option, limit, value) in [("--p99", self.p99, measured.p99), ("--p95", self.p95, measured.p95)] {
            let name = option.trim_start_matches('-');
            all.extend(limit.map(|limit| Threshold {
                option,
                limit: format!("{name} at most {}", time(limit)),
                measured: format!("{name} is {}", time(value)),
                met: value <= limit,
                broken: format!("the {name} is {value:.1?}, but only {limit:?} is allowed ({option})"),
            }));
        }
        all.extend(self.min_rate.map(|limit| Threshold {
            option: "--min-rate",
            limit: format!("at least {limit} correct answers a second"),
            measured: format!("{rate:.1} correct answers a second"),
            met: rate >= limit,
            broken: format!("{rate:.1} requests per second, but at least {limit} are required (--min-rate)"),
        }));
        all.extend(measured.unsent.map(|unsent| {
            let measured = format!("{} of {} requests stayed unsent", number(unsent), number(requests + unsent));
            Threshold {
                option: "--steady",
                limit: "at most 1 % of the requests unsent".to_owned(),
                met: unsent * ONE_IN <= requests + unsent,
                broken: format!("{measured}, because no user was free, but only 1 % are allowed (--steady)"),
                measured,
            }
        }));
        all.extend(self.finds_capacity.then(|| {
            let measured = format!("{} of {} requests failed", number(failed), number(requests));
            Threshold {
                option: "--max-failed",
                limit: "at most 1 % of the requests, for a rate to hold".to_owned(),
                met: failed * ONE_IN <= requests,
                broken: format!("{measured}, but a rate holds only if at most 1 % do"),
                measured,
            }
        }));
        all.extend(measured.second_half.map(SecondHalf::compare));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEASURED: Measured = Measured {
        requests: 990,
        failed: 3,
        unsent: Some(10),
        p95: Duration::from_millis(50),
        p99: Duration::from_millis(90),
        rate: 1_000.0,
        second_half: Some(SecondHalf { due: 1_000, answered: 949 }),
    };

    fn broken(thresholds: &Thresholds, measured: &Measured) -> Vec<String> {
        thresholds.compare(measured).into_iter().filter(|it| !it.met).map(|it| it.broken).collect()
    }

    #[test]
    fn a_value_equal_to_its_limit_passes() {
        let thresholds = Thresholds {
            max_failed: 3,
            p95: Some(Duration::from_millis(50)),
            p99: Some(Duration::from_millis(90)),
            min_rate: Some(1_000.0),
            finds_capacity: true,
        };
        assert_eq!(broken(&thresholds, &MEASURED), [""; 0]);
        assert_eq!(broken(&Thresholds { max_failed: 3, ..Thresholds::default() }, &MEASURED), [""; 0]);
    }

    #[test]
    fn each_exceeded_limit_names_its_option() {
        let thresholds = Thresholds {
            max_failed: 2,
            p95: Some(Duration::from_millis(49)),
            p99: Some(Duration::from_millis(89)),
            min_rate: Some(1_000.5),
            finds_capacity: false,
        };
        let lines = broken(&thresholds, &Measured { unsent: Some(11), ..MEASURED });
        let names = ["--max-failed", "--p99", "--p95", "--min-rate", "--steady"];
        assert_eq!(lines.len(), names.len(), "{lines:?}");
        assert!(lines.iter().zip(names).all(|(line, name)| line.contains(name)), "{lines:?}");
        let nothing = Measured { rate: f64::NAN, failed: 0, ..MEASURED };
        assert_eq!(broken(&Thresholds { min_rate: Some(1.0), ..Thresholds::default() }, &nothing).len(), 1);
    }
}
