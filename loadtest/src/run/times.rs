//! Response times of a run, as histograms with three significant digits, in microseconds.

use std::time::Duration;

use hdrhistogram::Histogram;
use tokio::time::Instant;

/// The histograms' upper bound, in microseconds. Longer response times are clamped to it.
const LONGEST_US: u64 = 600_000_000;

/// Response times of a run.
#[derive(Clone, Debug)]
pub(crate) struct Times {
    /// All requests.
    pub(crate) all: Histogram<u64>,
    /// Requests in the first tenth of the run.
    pub(crate) first_tenth: Histogram<u64>,
    /// Requests in the last tenth.
    pub(crate) last_tenth: Histogram<u64>,
    /// The statistics of each completed second of the run.
    pub(crate) seconds: Vec<Second>,
    /// The current second, and its response times.
    second: Second,
    of_second: Histogram<u64>,
    planned: Duration,
    began: Option<Instant>,
    last: Option<Instant>,
}

/// The requests that ended in one second.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Second {
    pub(crate) requests: u32,
    pub(crate) failed: u32,
    pub(crate) p50: Duration,
    pub(crate) p99: Duration,
}

impl Times {
    /// Empty histograms for a run of the `planned` duration.
    pub(crate) fn new(planned: Duration) -> Self {
        Self {
            all: histogram(),
            first_tenth: histogram(),
            last_tenth: histogram(),
            seconds: Vec::new(),
            second: Second::default(),
            of_second: histogram(),
            planned,
            began: None,
            last: None,
        }
    }

    /// Called when a user begins. Only the first call has an effect.
    pub(crate) fn begin(&mut self) {
        self.began.get_or_insert_with(Instant::now);
    }

    /// Records a request that ends now, and its response time if it was answered.
    pub(crate) fn record(&mut self, took: Option<Duration>) {
        let now = Instant::now();
        self.last = Some(now);
        let elapsed = self.elapsed();
        while (self.seconds.len() as u64) < elapsed.as_secs() {
            let [p50, p99] = [0.5, 0.99].map(|share| percentile(&self.of_second, share));
            self.seconds.push(Second { p50, p99, ..std::mem::take(&mut self.second) });
            self.of_second.reset();
        }
        self.second.requests += 1;
        let Some(took) = took else { return };
        let microseconds = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.all.saturating_record(microseconds);
        self.of_second.saturating_record(microseconds);
        if elapsed < self.planned / 10 {
            self.first_tenth.saturating_record(microseconds);
        } else if elapsed >= self.planned * 9 / 10 {
            self.last_tenth.saturating_record(microseconds);
        }
    }

    /// Records that a request has failed, if the load has begun.
    pub(crate) fn record_failure(&mut self) {
        self.second.failed += u32::from(self.began.is_some());
    }

    /// The time from the start of the first request to the end of the last.
    pub(crate) fn elapsed(&self) -> Duration {
        self.began.zip(self.last).map(|(began, last)| last - began).unwrap_or_default()
    }
}

/// The time within which this share of the requests (0 to 1) was answered; zero if there were none.
pub(crate) fn percentile(times: &Histogram<u64>, share: f64) -> Duration {
    Duration::from_micros(times.value_at_quantile(share))
}

fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, LONGEST_US, 3).expect("the bounds and digits are valid")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_first_and_the_last_tenth_are_kept_apart() {
        let mut times = Times::new(Duration::from_secs(100));
        times.begin();
        for second in 0..100_u64 {
            times.record(Some(Duration::from_millis(second + 1)));
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!((times.all.len(), times.first_tenth.len(), times.last_tenth.len()), (100, 10, 10));
        assert_eq!(times.elapsed(), Duration::from_secs(99));
        let near = |time: Duration, ms: u64| assert!(time.as_millis().abs_diff(ms.into()) <= 1, "{time:?}");
        near(percentile(&times.all, 0.5), 50);
        near(percentile(&times.first_tenth, 0.99), 10);
        near(percentile(&times.last_tenth, 0.99), 100);
        times.record(None);
        assert_eq!(
            (times.all.len(), times.elapsed()),
            (100, Duration::from_secs(100)),
            "no response time, but a later end"
        );
    }

    #[test]
    fn a_run_without_requests_has_times_of_zero() {
        let times = Times::new(Duration::from_secs(1));
        assert_eq!((percentile(&times.all, 0.99), times.elapsed()), (Duration::ZERO, Duration::ZERO));
    }
}
