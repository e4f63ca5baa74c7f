//! The response times of a run: in all, for each target, for each kind of request, and over time.
//!
//! A request belongs to the moment when it was due, not to that of its answer. So a stall appears where it began.

use std::collections::BTreeMap;
use std::time::Duration;

use super::disturbances::{Disturbance, Disturbances};
use super::tally::{Ending, Endings, Latencies, Tally};
use crate::numbers::as_f64;
use crate::wire::Operation;

/// A timeline has about this many rows at most. In runs of more than an hour, each has several seconds.
const MOST_ROWS: u64 = 3_600;

/// A request that was sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) target: usize,
    pub(crate) operation: Operation,
    /// When the request was due, since the start of the load. Without a schedule, that is when it was sent.
    pub(crate) due: Duration,
    /// How long the request waited to be sent.
    pub(crate) waited: Duration,
    /// The time from sending until the whole response had arrived, or until the request failed.
    pub(crate) service: Duration,
    /// Whether no user was free when the request was due.
    pub(crate) was_overdue: bool,
    pub(crate) is_correct: bool,
}

/// The response times of a run.
#[derive(Clone, Debug)]
pub(crate) struct Times {
    pub(crate) all: Tally,
    /// The times from sending.
    pub(crate) service: Latencies,
    /// The requests that were due in the first and in the last tenth of the run.
    pub(crate) tenths: [Latencies; 2],
    pub(crate) by_target: Vec<Tally>,
    pub(crate) by_operation: BTreeMap<Operation, Tally>,
    /// The requests that were due in each period of `row_seconds`.
    pub(crate) timeline: Vec<Tally>,
    pub(crate) row_seconds: u64,
    /// A correct answer that takes longer counts as late.
    pub(crate) late: Duration,
    /// The requests that were due while no user was free.
    pub(crate) overdue: u64,
    /// The time from the start of the load to the end of the last request.
    pub(crate) elapsed: Duration,
    /// The requests that ended in the second half of the planned time.
    pub(crate) ended_in_second_half: u64,
    /// When the last correct answer arrived, since the start of the load.
    pub(crate) last_correct: Option<Duration>,
    /// When the last request was due.
    pub(crate) last_due: Duration,
    /// For each target: the sum of the times from sending of its correct answers.
    service_sums: Vec<Duration>,
    /// For each target and kind of request: the number of correct answers, and the fastest of them.
    fastest: BTreeMap<(usize, Operation), (u64, Duration)>,
    disturbances: Disturbances,
    planned: Duration,
}

impl Times {
    /// Empty histograms for a run of the `planned` duration.
    pub(crate) fn new(planned: Duration, targets: usize, late: Duration) -> Self {
        Self {
            all: Tally::new(Latencies::exact()),
            service: Latencies::exact(),
            tenths: [Latencies::exact(), Latencies::exact()],
            by_target: vec![Tally::new(Latencies::exact()); targets],
            by_operation: BTreeMap::new(),
            timeline: Vec::new(),
            row_seconds: planned.as_secs().div_ceil(MOST_ROWS).max(1),
            late,
            overdue: 0,
            elapsed: Duration::ZERO,
            ended_in_second_half: 0,
            last_correct: None,
            last_due: Duration::ZERO,
            service_sums: vec![Duration::ZERO; targets],
            fastest: BTreeMap::new(),
            disturbances: Disturbances::default(),
            planned,
        }
    }

    pub(crate) fn record(&mut self, sample: &Sample) {
        let latency = sample.waited + sample.service;
        let ending = if sample.is_correct { Ending::Correct } else { Ending::Failed };
        let endings = Endings::of(ending, latency > self.late, 1);
        self.record_endings(sample.target, sample.due, latency, endings);
        let tally = self.by_operation.entry(sample.operation).or_insert_with(|| Tally::new(Latencies::exact()));
        tally.record(endings, latency);
        self.service.record(sample.service, 1);
        self.overdue += u64::from(sample.was_overdue);
        let ended = sample.due + latency;
        self.elapsed = self.elapsed.max(ended);
        self.ended_in_second_half += u64::from((self.planned / 2..=self.planned).contains(&ended));
        if sample.is_correct {
            self.last_correct = self.last_correct.max(Some(ended));
            self.service_sums[sample.target] += sample.service;
            let (count, fastest) = self.fastest.entry((sample.target, sample.operation)).or_insert((0, Duration::MAX));
            *count += 1;
            *fastest = sample.service.min(*fastest);
        }
    }

    /// Records `count` requests that were never sent. At the end of the run, they had waited for `age`.
    pub(crate) fn record_unsent(&mut self, target: usize, due: Duration, age: Duration, count: u64) {
        self.record_endings(target, due, age, Endings::of(Ending::Unsent, true, count));
        self.overdue += count;
    }

    fn record_endings(&mut self, target: usize, due: Duration, latency: Duration, endings: Endings) {
        self.last_due = self.last_due.max(due);
        let row = usize::try_from(due.as_secs() / self.row_seconds).unwrap_or_default();
        if self.timeline.len() <= row {
            self.timeline.resize_with(row + 1, || Tally::new(Latencies::coarse()));
        }
        for tally in [&mut self.all, &mut self.by_target[target], &mut self.timeline[row]] {
            tally.record(endings, latency);
        }
        let count = endings.sent() + endings.unsent;
        if due < self.planned / 10 {
            self.tenths[0].record(latency, count);
        } else if due >= self.planned * 9 / 10 {
            self.tenths[1].record(latency, count);
        }
        if endings.disturbed() > 0 {
            self.disturbances.record(target, due, latency, endings);
        }
    }

    pub(crate) fn disturbances(&self) -> Vec<Disturbance> {
        self.disturbances.largest()
    }

    /// The mean time from sending to a correct answer, for the slowest target. It leaves out waiting for a user, so it
    /// is the servers' own response time.
    pub(crate) fn mean_service(&self) -> Duration {
        let mean = |(sum, tally): (&Duration, &Tally)| sum.div_f64(as_f64(tally.endings.correct.max(1)));
        self.service_sums.iter().zip(&self.by_target).map(mean).max().unwrap_or_default()
    }

    /// The mean response time if each request were as fast as the fastest of its kind, for the slowest target.
    pub(crate) fn unloaded(&self) -> Duration {
        let mut sums = vec![Duration::ZERO; self.by_target.len()];
        for (&(target, _), &(count, fastest)) in &self.fastest {
            sums[target] += fastest.mul_f64(as_f64(count) / as_f64(self.by_target[target].endings.correct));
        }
        sums.into_iter().max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    const SAMPLE: Sample = Sample {
        target: 0,
        operation: Operation::Follow,
        due: ms(0),
        waited: ms(0),
        service: ms(1),
        was_overdue: false,
        is_correct: true,
    };

    #[test]
    fn the_first_and_the_last_tenth_are_kept_apart() {
        let mut times = Times::new(ms(100_000), 1, ms(100));
        for second in 0..100 {
            times.record(&Sample { due: ms(second * 1_000), service: ms(second + 1), ..SAMPLE });
        }
        assert_eq!((times.all.endings.sent(), times.timeline.len(), times.elapsed), (100, 100, ms(99_100)));
        let [first, last] = times.tenths.each_ref().map(|tenth| tenth.percentile(0.99).as_millis());
        assert_eq!((times.all.latencies.percentile(0.5).as_millis(), first, last), (50, 10, 100));
    }

    #[test]
    fn waiting_and_unsent_requests_count_in_the_second_in_which_they_were_due() {
        let mut times = Times::new(ms(10_000), 2, ms(100));
        times.record(&Sample { due: ms(1_500), waited: ms(2_000), ..SAMPLE });
        times.record(&Sample { due: ms(1_600), service: ms(30_000), is_correct: false, ..SAMPLE });
        times.record_unsent(1, ms(2_000), ms(8_000), 7);
        assert_eq!(times.timeline[1].endings, Endings { correct: 1, late: 1, failed: 1, unsent: 0 });
        assert_eq!((times.timeline[2].endings.unsent, times.by_target[1].endings.unsent), (7, 7));
        let seconds = [0.0, 0.5, 1.0].map(|share| times.all.latencies.percentile(share).as_secs());
        assert_eq!((seconds, times.service.percentile(0.5).as_millis()), ([2, 8, 30], 1));
    }

    #[test]
    fn the_time_without_load_weighs_each_kind_of_request() {
        let mut times = Times::new(ms(1_000), 2, ms(100));
        for service in [1, 50, 50] {
            times.record(&Sample { service: ms(service), ..SAMPLE });
        }
        times.record(&Sample { operation: Operation::Bulk, service: ms(37), ..SAMPLE });
        times.record(&Sample { target: 1, service: ms(2), ..SAMPLE });
        assert_eq!(times.unloaded(), ms(10));
    }

    #[test]
    fn a_run_of_a_day_has_as_many_rows_as_one_of_an_hour() {
        let mut times = Times::new(Duration::from_hours(24), 1, ms(100));
        assert_eq!((times.all.latencies.percentile(0.99), times.elapsed), (Duration::ZERO, Duration::ZERO));
        times.record(&Sample { due: Duration::from_secs(24 * 3_600 - 1), ..SAMPLE });
        assert_eq!(times.timeline.len(), 3_600);
    }
}
