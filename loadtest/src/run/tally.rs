//! The counts and response times of a group of requests.

use std::time::Duration;

use hdrhistogram::Histogram;

/// A histogram of times, in microseconds. It grows with the longest time.
#[derive(Clone, Debug)]
pub(crate) struct Latencies(Histogram<u64>);

impl Latencies {
    /// A histogram with three significant digits.
    pub(crate) fn exact() -> Self {
        Self::with_digits(3)
    }

    /// A histogram with two digits, which takes a few kilobytes.
    pub(crate) fn coarse() -> Self {
        Self::with_digits(2)
    }

    fn with_digits(digits: u8) -> Self {
        Self(Histogram::new(digits).expect("up to five digits are valid"))
    }

    pub(crate) fn record(&mut self, time: Duration, count: u64) {
        let microseconds = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        self.0.record_n(microseconds, count).expect("the histogram grows");
    }

    /// The time within which this share (0 to 1) of the requests ended; zero if there were none.
    pub(crate) fn percentile(&self, share: f64) -> Duration {
        Duration::from_micros(self.0.value_at_quantile(share))
    }
}

/// How a request has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Correct,
    Failed,
    /// It was due, but no user became free before the end of the run.
    Unsent,
}

/// How many requests have ended in which way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Endings {
    pub(crate) correct: u64,
    pub(crate) failed: u64,
    pub(crate) unsent: u64,
    /// The correct answers that took too long.
    pub(crate) late: u64,
}

impl Endings {
    pub(crate) fn of(ending: Ending, is_late: bool, count: u64) -> Self {
        match ending {
            Ending::Correct => Self { correct: count, late: if is_late { count } else { 0 }, ..Self::default() },
            Ending::Failed => Self { failed: count, ..Self::default() },
            Ending::Unsent => Self { unsent: count, ..Self::default() },
        }
    }

    pub(crate) const fn add(&mut self, other: Self) {
        self.correct += other.correct;
        self.failed += other.failed;
        self.unsent += other.unsent;
        self.late += other.late;
    }

    pub(crate) const fn sent(self) -> u64 {
        self.correct + self.failed
    }

    /// The requests that were late, failed or unsent.
    pub(crate) const fn disturbed(self) -> u64 {
        self.late + self.failed + self.unsent
    }
}

/// The counts and response times of a group of requests.
#[derive(Clone, Debug)]
pub(crate) struct Tally {
    pub(crate) endings: Endings,
    pub(crate) latencies: Latencies,
}

impl Tally {
    pub(crate) fn new(latencies: Latencies) -> Self {
        Self { endings: Endings::default(), latencies }
    }

    /// Records requests that each took `latency`.
    pub(crate) fn record(&mut self, endings: Endings, latency: Duration) {
        self.endings.add(endings);
        self.latencies.record(latency, endings.sent() + endings.unsent);
    }
}
