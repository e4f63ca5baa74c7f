//! Knows which requests and background tasks keep failing, whatever the cause. The diagnosis reports them.
//!
//! Work *keeps failing* from its third failure on, until it has recovered or hasn't failed for a minute. It has
//! recovered after five times as many successes in a row as there usually were between its failures. So one success
//! ends a complete outage, but if every tenth request failed, it takes 46.

#[cfg(test)]
mod tests;

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metrics::Counter;
use parking_lot::Mutex;
use stint_model::ports::error_chain::Chain;

use crate::trouble::{Episode, Outage};

const MIN_FAILURES: u64 = 3;
/// A background task is reported only if its failures span this long. Tasks retry quickly, so even a harmless hiccup
/// causes several failures.
const MIN_TASK_OUTAGE: Duration = Duration::from_secs(2);
const RECOVERY_FACTOR: u64 = 5;
/// Failures come in bursts, so successes prove nothing until this long after the last failure.
const MIN_RECOVERY: Duration = Duration::from_secs(3);
/// How long failures are remembered without a recovery. Rare requests, such as edits, may be minutes apart.
const REMEMBERED_FOR: Duration = Duration::from_mins(10);
const MAX_ERROR_BYTES: usize = 1000;

/// The feature that is affected when a request or task fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Redirects,
    NewLinks,
    Ids,
    OtherRequests,
    Background,
}

/// A kind of request, or a background task. Names never come from clients, so their number is bounded.
#[derive(Clone, Copy, Debug)]
pub struct Work<'a> {
    pub purpose: Purpose,
    /// The HTTP method, such as `PATCH`. Empty for a background task.
    pub method: &'static str,
    /// A route, or what a task does, such as "count clicks".
    pub name: &'a str,
}

/// How an attempt has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// It ended with an error.
    Error,
    /// Its caller gave up waiting for the answer.
    Abandoned,
}

/// Work that keeps failing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failing {
    pub purpose: Purpose,
    /// The HTTP method and route, or the description of a background task.
    pub name: String,
    pub failures: u64,
    /// All attempts since the first failure.
    pub attempts: u64,
    /// The latest error message. It can name hosts and tables, so only operators may see it.
    pub last_error: String,
    pub last_kind: FailureKind,
    /// How long ago the latest failure was.
    pub since_last: Duration,
}

/// The recent failures of one node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct FailureTracker(Arc<[OfPurpose; 5]>);

#[derive(Debug, Default)]
struct OfPurpose {
    /// Lets successes skip the lock while nothing fails.
    has_series: AtomicBool,
    series: Mutex<Vec<Series>>,
}

/// The failures of one kind of work.
#[derive(Debug)]
struct Series {
    purpose: Purpose,
    method: &'static str,
    name: String,
    failures: Episode,
    successes_between: u64,
    successes_since: u64,
    last_error: String,
    last_kind: FailureKind,
}

/// Records the successes and failures of one background task.
#[derive(Clone, Debug)]
pub struct TaskMonitor {
    tracker: FailureTracker,
    /// What the task does, such as "count clicks". Messages use it as in "can't count clicks".
    pub job: &'static str,
    pub(crate) failures: Counter,
    outage: Outage,
}

impl FailureTracker {
    /// Creates a monitor for the task that does `job`, such as "count clicks".
    pub fn monitor(&self, job: &'static str) -> TaskMonitor {
        TaskMonitor { tracker: self.clone(), job, failures: Counter::noop(), outage: Outage::default() }
    }

    pub fn failed(&self, work: Work<'_>, error: String) {
        self.note_failure(work, FailureKind::Error, error);
    }

    /// Records a request whose caller gave up. That counts as a failure, although the request had no error.
    pub fn abandoned(&self, work: Work<'_>, message: String) {
        self.note_failure(work, FailureKind::Abandoned, message);
    }

    fn note_failure(&self, work: Work<'_>, kind: FailureKind, mut error: String) {
        error.truncate(error.floor_char_boundary(MAX_ERROR_BYTES));
        self.update(work.purpose, |all| {
            let at = all.iter().position(|series| series.is_of(work)).unwrap_or_else(|| {
                all.push(Series::begin(work));
                all.len() - 1
            });
            let series = &mut all[at];
            series.failures.add(1);
            series.successes_between += std::mem::take(&mut series.successes_since);
            series.last_error = error;
            series.last_kind = kind;
        });
    }

    #[inline]
    pub fn succeeded(&self, work: Work<'_>) {
        if self.0[work.purpose as usize].has_series.load(Ordering::Relaxed) {
            self.update(work.purpose, |all| {
                all.iter_mut().filter(|series| series.is_of(work)).for_each(|series| series.successes_since += 1);
            });
        }
    }

    /// Everything that keeps failing, in the order of [`Purpose`].
    pub fn failing(&self) -> Vec<Failing> {
        self.0.iter().flat_map(|of| of.series.lock().iter().filter_map(Series::report).collect::<Vec<_>>()).collect()
    }

    fn update(&self, purpose: Purpose, change: impl FnOnce(&mut Vec<Series>)) {
        let OfPurpose { has_series, series } = &self.0[purpose as usize];
        let mut all = series.lock();
        all.retain(|series| {
            series.failures.is_recent() || !series.has_recovered() && series.failures.last.elapsed() < REMEMBERED_FOR
        });
        change(&mut all);
        has_series.store(!all.is_empty(), Ordering::Relaxed);
    }
}

impl Series {
    fn begin(Work { purpose, method, name }: Work<'_>) -> Self {
        Self {
            purpose,
            method,
            name: name.to_owned(),
            failures: Episode::default(),
            successes_between: 0,
            successes_since: 0,
            last_error: String::new(),
            last_kind: FailureKind::Error,
        }
    }

    fn is_of(&self, work: Work<'_>) -> bool {
        self.method == work.method && self.name == work.name
    }

    fn has_recovered(&self) -> bool {
        let needed = RECOVERY_FACTOR * self.successes_between / (self.failures.count - 1).max(1);
        self.successes_since > needed && self.failures.last.elapsed() >= MIN_RECOVERY
    }

    fn report(&self) -> Option<Failing> {
        let Episode { count: failures, first, last } = self.failures;
        let is_hiccup = self.purpose == Purpose::Background && last - first < MIN_TASK_OUTAGE;
        let is_over = !self.failures.is_recent() || self.has_recovered();
        (failures >= MIN_FAILURES && !is_hiccup && !is_over).then(|| Failing {
            purpose: self.purpose,
            name: format!("{} {}", self.method, self.name).trim().to_owned(),
            failures,
            attempts: failures + self.successes_between + self.successes_since,
            last_error: self.last_error.clone(),
            last_kind: self.last_kind,
            since_last: last.elapsed(),
        })
    }
}

impl TaskMonitor {
    pub fn note<T, E: Error + 'static>(&self, outcome: &Result<T, E>) {
        self.note_error(outcome.as_ref().err().map(|error| Chain(error).to_string()));
    }

    /// Notes an attempt, which has succeeded if there is no error.
    pub fn note_error(&self, error: Option<String>) {
        let work = Work { purpose: Purpose::Background, method: "", name: self.job };
        let Some(error) = error else { return self.tracker.succeeded(work) };
        self.failures.increment(1);
        self.tracker.failed(work, error);
    }

    pub fn failed(&self, error: &(dyn Error + 'static)) {
        self.note_error(Some(Chain(error).to_string()));
    }

    pub fn succeeded(&self) {
        self.note_error(None);
    }

    /// Notes an outcome. Logs the first of several failures in a row, and the success after them.
    pub fn note_and_log<T, E: Error + 'static>(&mut self, outcome: &Result<T, E>) {
        self.note(outcome);
        match outcome {
            Err(error) if self.outage.begins() => {
                tracing::warn!(error = %Chain(error), "can't {}; trying again", self.job);
            }
            Ok(_) if self.outage.ends() => tracing::info!("can {} again", self.job),
            _ => {}
        }
    }
}
