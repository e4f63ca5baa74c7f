//! The verdict as one JSON object: what was done, how long it took, and what was wrong.

pub(crate) mod console;
mod page;
mod words;

use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use serde::Serialize;

pub(crate) use self::words::number;
use crate::measurement::Measurement;
pub use crate::run::Failure;
use crate::run::{Run, Second, percentile};
use crate::verify::counts::Count;
use crate::verify::thresholds::{Measured, Thresholds};

/// The verdict on one run or several.
#[derive(Clone, Debug, Serialize)]
pub struct Summary {
    /// The scenario.
    pub scenario: &'static str,
    /// The number of requests under load.
    pub requests: u64,
    /// Requests without an answer or with a wrong one, and links that could not be created before the load.
    pub failed: u64,
    /// New links (201).
    pub created: u64,
    /// Redirects.
    pub followed: u64,
    /// How many codes, IDs and aliases were given out twice.
    pub duplicates: u64,
    /// The median response time, measured until the response headers arrive.
    pub p50_ms: f64,
    /// The 95th percentile.
    pub p95_ms: f64,
    /// The 99th percentile.
    pub p99_ms: f64,
    /// The longest response time.
    pub max_ms: f64,
    /// Existing links that were returned (200).
    pub reused: u64,
    /// The number of drawn IDs.
    pub ids: u64,
    /// The time from the start of the first request to the end of the last.
    pub seconds: f64,
    /// Requests per second.
    pub requests_per_second: f64,
    /// Whether the counts were compared with those of the servers.
    pub counts_compared: bool,
    /// Whether all checks passed.
    pub passed: bool,
    /// The checks that failed.
    pub broken: Vec<String>,
    /// The failed requests, by their cause.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<Failure>,
    /// For the scenario `visitors`: how many clicks the servers' statistics show for the test links.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clicks_counted: Option<u64>,
    #[serde(skip)]
    pub(crate) by_second: Vec<Second>,
    /// How latency, memory and reserved IDs changed between the first and the last tenth of the scenario `soak`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drift: Option<Drift>,
    /// The runs of a smoke test.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub runs: Vec<Summary>,
}

/// Values from the first and the last tenth of a long run. Values that the servers don't report are `null`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Drift {
    /// The 99th percentile of response times.
    pub p99_ms: [f64; 2],
    /// The memory of all servers, in total: of the processes in `--server-pid`, otherwise according to their metrics.
    pub resident_bytes: [Option<f64>; 2],
    /// How long the IDs reserved for new links will last at the current rate: the minimum over all servers.
    pub headroom_seconds: [Option<f64>; 2],
}

impl Drift {
    /// Combines the measurements from the first and the last tenth of a run.
    pub(crate) fn new(p99: [Duration; 2], measurements: &[Measurement; 2]) -> Self {
        Self {
            p99_ms: p99.map(milliseconds),
            resident_bytes: measurements.each_ref().map(Measurement::resident_bytes),
            headroom_seconds: measurements.each_ref().map(Measurement::headroom_seconds),
        }
    }
}

impl Summary {
    /// The verdict on one run. `broken` contains the failed checks that don't concern a single request.
    pub(crate) fn new(run: &Run, mut broken: Vec<String>, counts_compared: bool, drift: Option<Drift>) -> Self {
        let (requests, failed, duplicates) = run.totals();
        let (counts, times) = (run.counts(), run.times());
        let seconds = times.elapsed().as_secs_f64();
        let requests_per_second = if seconds > 0.0 { as_f64(requests) / seconds } else { 0.0 };
        let at = |share| percentile(&times.all, share);
        let measured = Measured { failed, p95: at(0.95), p99: at(0.99), rate: requests_per_second };
        broken.extend(thresholds(run).broken(&measured));
        if duplicates > 0 {
            broken.push(format!("{duplicates} codes or IDs were issued twice"));
        }
        if requests == 0 {
            broken.push("no request was sent".to_owned());
        }
        Self {
            scenario: run.scenario.as_str(),
            requests,
            failed,
            created: counts.get(Count::Created),
            followed: counts.get(Count::Followed),
            duplicates,
            p50_ms: milliseconds(at(0.5)),
            p95_ms: milliseconds(at(0.95)),
            p99_ms: milliseconds(at(0.99)),
            max_ms: milliseconds(Duration::from_micros(times.all.max())),
            reused: counts.get(Count::Reused),
            ids: counts.get(Count::Ids),
            seconds: rounded(seconds),
            requests_per_second: rounded(requests_per_second),
            counts_compared,
            passed: broken.is_empty(),
            broken,
            failures: run.failures(),
            clicks_counted: None,
            by_second: times.seconds,
            drift,
            runs: Vec::new(),
        }
    }

    /// Combines several runs: adds up their counts, and takes the worst value of each latency percentile.
    pub(crate) fn of_all(scenario: &'static str, runs: Vec<Self>) -> Self {
        let sum = |field: fn(&Self) -> u64| runs.iter().map(field).sum();
        let worst = |field: fn(&Self) -> f64| runs.iter().map(field).fold(0.0, f64::max);
        let seconds: f64 = runs.iter().map(|run| run.seconds).sum();
        let requests: u64 = sum(|run| run.requests);
        let broken = |run: &Self| run.broken.iter().map(|line| format!("{}: {line}", run.scenario)).collect::<Vec<_>>();
        Self {
            scenario,
            requests,
            failed: sum(|run| run.failed),
            created: sum(|run| run.created),
            followed: sum(|run| run.followed),
            duplicates: sum(|run| run.duplicates),
            p50_ms: worst(|run| run.p50_ms),
            p95_ms: worst(|run| run.p95_ms),
            p99_ms: worst(|run| run.p99_ms),
            max_ms: worst(|run| run.max_ms),
            reused: sum(|run| run.reused),
            ids: sum(|run| run.ids),
            seconds: rounded(seconds),
            requests_per_second: if seconds > 0.0 { rounded(as_f64(requests) / seconds) } else { 0.0 },
            counts_compared: runs.iter().all(|run| run.counts_compared),
            passed: runs.iter().all(|run| run.passed),
            broken: runs.iter().flat_map(broken).collect(),
            failures: Vec::new(),
            clicks_counted: None,
            by_second: Vec::new(),
            drift: None,
            runs,
        }
    }

    /// Writes the verdict to `SCENARIO.summary.json` and `SCENARIO.html`.
    pub(crate) fn write(&self, dir: &Path) -> anyhow::Result<()> {
        let json = serde_json::to_string_pretty(self).expect("numbers and texts are JSON") + "\n";
        for (extension, text) in [("summary.json", json), ("html", page::page(self))] {
            let path = dir.join(format!("{}.{extension}", self.scenario));
            std::fs::write(&path, text).with_context(|| format!("{} can't be written", path.display()))?;
        }
        Ok(())
    }
}

/// Prints JSON in one line.
impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

fn thresholds(run: &Run) -> Thresholds {
    let options = &run.options;
    Thresholds { max_failed: options.max_failed, p95: options.p95, p99: options.p99, min_rate: options.min_rate }
}

/// Milliseconds with three decimals.
fn milliseconds(time: Duration) -> f64 {
    rounded(time.as_secs_f64() * 1_000.0)
}

fn rounded(number: f64) -> f64 {
    (number * 1_000.0).round() / 1_000.0
}

#[expect(clippy::cast_precision_loss, reason = "no run makes 2^52 requests")]
fn as_f64(number: u64) -> f64 {
    number as f64
}
