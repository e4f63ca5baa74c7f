//! Limits that make a run fail when they are exceeded.

use std::time::Duration;

/// Limits that fail a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Thresholds {
    /// How many requests may fail.
    pub(crate) max_failed: u64,
    /// The highest 95th percentile of response times.
    pub(crate) p95: Option<Duration>,
    /// The highest 99th percentile of response times.
    pub(crate) p99: Option<Duration>,
    /// The fewest requests per second.
    pub(crate) min_rate: Option<f64>,
}

/// The results that are compared with the limits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Measured {
    /// Failed requests.
    pub(crate) failed: u64,
    /// The 95th percentile of the response times.
    pub(crate) p95: Duration,
    /// The 99th percentile.
    pub(crate) p99: Duration,
    /// Requests per second.
    pub(crate) rate: f64,
}

impl Thresholds {
    /// A line for each limit that was exceeded.
    pub(crate) fn broken(&self, measured: &Measured) -> Vec<String> {
        let mut broken = Vec::new();
        if measured.failed > self.max_failed {
            broken.push(format!(
                "{} requests failed, but only {} are allowed (--max-failed)",
                measured.failed, self.max_failed
            ));
        }
        for (name, limit, value) in [("p95", self.p95, measured.p95), ("p99", self.p99, measured.p99)] {
            if let Some(limit) = limit.filter(|&limit| value > limit) {
                broken.push(format!("the {name} is {value:.1?}, but only {limit:?} is allowed (--{name})"));
            }
        }
        // Written so that a rate of NaN fails too.
        if let Some(limit) = self.min_rate
            && !matches!(
                measured.rate.partial_cmp(&limit),
                Some(std::cmp::Ordering::Greater | std::cmp::Ordering::Equal)
            )
        {
            broken.push(format!(
                "{:.1} requests per second, but at least {limit} are required (--min-rate)",
                measured.rate
            ));
        }
        broken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEASURED: Measured =
        Measured { failed: 3, p95: Duration::from_millis(50), p99: Duration::from_millis(90), rate: 1_000.0 };

    #[test]
    fn a_value_equal_to_its_limit_passes() {
        let thresholds = Thresholds {
            max_failed: 3,
            p95: Some(Duration::from_millis(50)),
            p99: Some(Duration::from_millis(90)),
            min_rate: Some(1_000.0),
        };
        assert_eq!(thresholds.broken(&MEASURED), [""; 0]);
        assert_eq!(Thresholds { max_failed: 3, ..Thresholds::default() }.broken(&MEASURED), [""; 0]);
    }

    #[test]
    fn each_exceeded_limit_names_its_option() {
        let thresholds = Thresholds {
            max_failed: 2,
            p95: Some(Duration::from_millis(49)),
            p99: Some(Duration::from_millis(89)),
            min_rate: Some(1_000.5),
        };
        let broken = thresholds.broken(&MEASURED);
        let names = ["--max-failed", "--p95", "--p99", "--min-rate"];
        assert_eq!(broken.len(), names.len(), "{broken:?}");
        assert!(broken.iter().zip(names).all(|(line, name)| line.contains(name)), "{broken:?}");
        let nothing = Measured { rate: f64::NAN, failed: 0, ..MEASURED };
        assert_eq!(Thresholds { min_rate: Some(1.0), ..Thresholds::default() }.broken(&nothing).len(), 1);
    }
}
